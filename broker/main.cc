// millrace-broker: a Kafka 3.9 broker in ZooKeeper mode.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "broker/admin/admin.h"
#include "broker/admin/metrics.h"
#include "broker/admin/restart_risk_route.h"
#include "broker/api/call/loggers.h"
#include "broker/cluster/coordinator_security.h"
#include "broker/network/network_threads.h"
#include "broker/network/sasl_setup.h"
#include "broker/server/existing_data.h"
#include "broker/server/exit_code.h"
#include "broker/server/ignored_settings.h"
#include "broker/server/node.h"
#include "broker/settings/broker_config.h"
#include "broker/settings/consistency.h"
#include "broker/settings/listener_limits.h"
#include "broker/settings/variables.h"
#include "lib/base/java_encoding.h"
#include "lib/base/log.h"
#include "lib/java/config_providers.h"
#include "lib/runtime/directory_spelling.h"
#include "lib/runtime/host_name.h"
#include "lib/runtime/posix_runtime.h"
#include "lib/runtime/processors.h"
#include "lib/runtime/program.h"
#include "lib/runtime/readiness.h"
#include "lib/runtime/sealed_file_system.h"
#include "lib/runtime/threaded_network.h"
#include "lib/runtime/version.h"
#include "lib/tls/admin_tls.h"

namespace millrace::broker {
namespace {

constexpr std::string_view kBinary = "millrace-broker";
constexpr runtime::Program kProgram{kBinary};

constexpr std::string_view kFooter = R"(
Examples:
  millrace-broker server.properties
  millrace-broker server.properties --override broker.id=1 --override listeners=PLAINTEXT://:9093
  millrace-broker --check-config server.properties
  KAFKA_ZOOKEEPER_CONNECT=zoo:2181 KAFKA_BROKER_ID=1 millrace-broker

Variables that begin with KAFKA_ are settings (KAFKA_LOG_DIRS is log.dirs); the file overrides
them, and --override overrides both. MILLRACE_LOG_LEVEL is DEBUG, INFO, WARN or ERROR.
SIGTERM and SIGINT shut the broker down cleanly.

Exit codes: 0 clean shutdown; 2 invalid configuration or usage; 3 cannot start (port or log
directory in use, another broker has the id); 4 disk failure or damaged data; 5 no session with the
coordinators.)";

struct Arguments {
    std::string config_file;
    std::vector<std::string> overrides;
    std::vector<std::string> existing_log_directories;
    bool check_config = false;
    bool isolated = false;
    bool print_config = false;
    bool help_config = false;
};

int exit_code_of(const Error& error) {
    const bool is_disk = error.code == Errc::io_error || error.code == Errc::disk_full ||
                         error.code == Errc::malformed;
    return error.code == Errc::invalid_argument ? server::kExitConfig
           : is_disk                            ? server::kExitDisk
                                                : server::kExitStart;
}

// The layers of the configuration, as they are written.
Result<std::vector<ConfigSource>> load_sources(runtime::FileSystem& files,
                                               const Arguments& arguments) {
    std::vector<ConfigSource> sources{settings::environment_source(runtime::read_environment())};
    if (!arguments.config_file.empty()) {
        auto bytes = files.read_file(arguments.config_file, kPropertiesBytesMax);
        if (!bytes) {
            return fail(Errc::invalid_argument, bytes.error().message);
        }
        auto entries = TRY(with_context(arguments.config_file, parse_properties(as_text(*bytes))));
        for (const std::string& warning :
             encoding_warnings(arguments.config_file, as_text(*bytes))) {
            log_warning("config", "{}", warning);
        }
        sources.push_back(
            {.name = arguments.config_file, .entries = std::move(entries), .origin = ""});
    }
    ConfigSource overrides{.name = "", .entries = {}, .origin = "--override"};
    for (const std::string& text : arguments.overrides) {
        const std::size_t equals = text.find('=');
        if (equals == std::string::npos || equals == 0) {
            return fail(Errc::invalid_argument,
                        fmt::format("--override: '{}' is not of the form key=value", text));
        }
        overrides.entries.push_back({text.substr(0, equals), text.substr(equals + 1), 0});
    }
    sources.push_back(std::move(overrides));
    return sources;
}

Status ask_providers(runtime::FileSystem& files, std::span<ConfigSource> sources) {
    const auto read_file = [&files](const std::string& path) -> Result<std::string> {
        return to_text(TRY(files.read_file(path, kPropertiesBytesMax)));
    };
    return kafka::resolve_variables(sources, {read_file, runtime::read_environment()});
}

// Removes the config providers and the settings that need them. Returns the keys of those settings.
std::vector<std::string> skip_provided(std::span<ConfigSource> sources) {
    std::vector<std::string> skipped;
    for (ConfigSource& source : sources) {
        std::erase_if(source.entries, [&skipped](const Property& entry) {
            if (entry.value.contains("${")) {
                skipped.push_back(entry.key);
                return true;
            }
            return entry.key.starts_with("config.providers");
        });
    }
    return skipped;
}

// Whether check_settings() may refuse correct settings if this one is missing, as it refuses a
// certificate without its key.
bool is_needed_by_others(std::string_view key) {
    return key.contains("ssl.") || key.contains("listener") || key.starts_with("zookeeper.") ||
           key == "security.inter.broker.protocol" || key == "password.encoder.secret" ||
           settings::is_checked_with_others(key);
}

// Whether check_logins() may refuse correct settings if this one is missing. A mechanism whose JAAS
// entry is missing is not checked at all.
bool is_needed_by_logins(std::string_view key) {
    return (key.contains("sasl.") && !key.ends_with("sasl.jaas.config")) ||
           key.ends_with("listeners") || key.contains("inter.broker.") ||
           key == "listener.security.protocol.map" || key == "password.encoder.secret";
}

Error without_provided_values(const Error& error, std::span<const ConfigSource> sources) {
    return {error.code, kafka::hide_provided_values(error.message, sources)};
}

std::unexpected<Error> refuse(const Config& config, std::string_view key, std::string_view why,
                              Errc code = Errc::invalid_argument) {
    const auto found = config.values().find(key);
    return fail(code,
                fmt::format("{}: {}: {}",
                            found == config.values().end() ? "configuration" : found->second.origin,
                            key, why));
}

// The stores of the admin listener; null when it has none.
Result<std::shared_ptr<const tls::Context>> load_admin_stores(runtime::FileSystem& files,
                                                              const Config& config) {
    constexpr std::string_view kKeys = "millrace.admin.ssl.keystore.location";
    constexpr std::string_view kTrusted = "millrace.admin.ssl.truststore.location";
    const auto path_of = [&config](std::string_view key) {
        return config.has(key) ? config.text(key) : std::string();
    };
    tls::Settings settings;
    settings.key_store.path = path_of(kKeys);
    settings.trust_store.path = path_of(kTrusted);
    settings.client_auth = tls::ClientAuth::requested;
    if (settings.key_store.empty() != settings.trust_store.empty()) {
        return refuse(config, settings.key_store.empty() ? kTrusted : kKeys,
                      fmt::format("it needs {}", settings.key_store.empty() ? kKeys : kTrusted));
    }
    if (settings.key_store.empty()) {
        return std::shared_ptr<const tls::Context>();
    }
    auto context = tls::Context::load(files, settings);
    if (!context) {
        return refuse(config, kKeys, context.error().message,
                      runtime::refusal_code(context.error()));
    }
    return context;
}

// What the type of a key does not say.
Status check_settings(const runtime::Runtime& runtime, const Config& config,
                      const Arguments& arguments) {
    const settings::BrokerSettings settings = settings::fill(config);
    if (settings.coordinators.empty()) {
        return refuse(config, "zookeeper.connect",
                      "it is missing; allowed: host:port[,host:port][/chroot]");
    }
    if (const auto parsed = zk::ConnectString::parse(settings.coordinators); !parsed) {
        return refuse(config, "zookeeper.connect",
                      parsed.error().message + "; allowed: host:port[,host:port][/chroot]");
    }
    if (settings.log_directories.empty()) {
        return refuse(config, "log.dirs", "at least one directory is needed");
    }
    TRY(settings::check_consistency(config));
    for (const std::string& directory : settings.log_directories) {
        if (const Status same = runtime::check_directory_spelling(runtime.files, directory);
            !same) {
            return refuse(config, "log.dirs", same.error().message);
        }
    }
    const std::string& admin = settings.admin_listener;
    if (const auto parsed = runtime::Endpoint::parse(admin); !admin.empty() && !parsed) {
        return refuse(config, "millrace.admin.listener", parsed.error().message);
    }
    TRY(load_admin_stores(runtime.files, config));
    TRY(settings::check_retention(config));
    TRY(settings::read_listener_limits(config));
    const server::Listeners listeners =
        TRY(server::read_listeners(config, runtime::canonical_host_name));
    for (const std::string& warning : server::ignored_settings(config, listeners)) {
        log_warning("config", "{}", warning);
    }
    if (const auto stores = server::ListenerTls::check(runtime.files, config, listeners); !stores) {
        return refuse(config, "listeners", stores.error().message,
                      runtime::refusal_code(stores.error()));
    }
    if (arguments.check_config) {   // a start makes the logins itself, and would warn twice
        if (!arguments.isolated) {  // check_isolated() does this itself
            TRY(server::check_logins(runtime, config, listeners));
        }
        TRY(server::load_coordinator_security(runtime, config));
    }
    return {};
}

// Returns the exit status. The check succeeds as soon as it would need a file or a skipped value.
int check_isolated(const runtime::Runtime& runtime, const Config& config,
                   const Arguments& arguments, std::span<const std::string> skipped) {
    const runtime::Runtime sealed{runtime.loop, runtime.network, runtime::sealed_file_system(),
                                  runtime.disk};
    // Logins come first, since the other checks end at the first file. Those also report bad listeners.
    const auto listeners = server::read_listeners(config, runtime::canonical_host_name);
    if (listeners && std::ranges::none_of(skipped, is_needed_by_logins)) {
        if (const Status logins = server::check_logins(sealed, config, *listeners); !logins) {
            return kProgram.report(logins.error(), server::kExitConfig);
        }
    }
    const Status checked = check_settings(sealed, config, arguments);
    if (!checked && !runtime::is_from_sealed_file_system(checked.error())) {
        const auto needed = std::ranges::find_if(skipped, is_needed_by_others);
        if (needed == skipped.end()) {
            return kProgram.report(checked.error(), server::kExitConfig);
        }
        log_warning("config", "without {}, which is skipped, the check ends here: {}", *needed,
                    checked.error().message);
    }
    fmt::print("{}: the configuration is valid\n", kBinary);
    return server::kExitOk;
}

// The HTTP side: health, metrics and status; absent when millrace.admin.listener is empty. Opened before the node starts, so that
// a long recovery is seen to be alive.
class Surface {
 public:
    Surface(server::Node& node, runtime::Network& network)
        : x_node(node), x_metrics(node, network, std::string(kBinary)) {}

    Status open(runtime::FileSystem& files) {
        const std::string& address = x_node.settings().admin_listener;
        if (address.empty()) {
            return {};
        }
        const runtime::Endpoint at = TRY(runtime::Endpoint::parse(address));
        auto stores = TRY(load_admin_stores(files, x_node.config()));
        x_http = runtime::make_admin_http(
            x_node.loop(), std::string(kBinary), [this] { return x_node.ready(); },
            tls::make_admin_tls(files, {.context = std::move(stores), .allows_plaintext = true}));
        x_metrics.add_route(*x_http);
        server::add_status_route(x_node, *x_http);
        server::add_restart_risk_route(x_node, *x_http);
        const Status started = x_http->start(at);
        const bool is_default = !x_node.config().is_set("millrace.admin.listener");
        if (!started && started.error().code == Errc::address_in_use && is_default) {
            // Several brokers on one machine: the first one has the port, the others are told to be given theirs.
            log_warning("admin", "no health, metrics and status: {}; set millrace.admin.listener",
                        started.error().message);
            x_http.reset();
            return {};
        }
        TRY(Status(started));
        log_info("admin", "listening on {}", x_http->local().to_string());
        return {};
    }

    void set_progress(std::string progress) {
        if (x_http) {
            x_http->set_progress(std::move(progress));
        }
    }

 private:
    server::Node& x_node;
    server::MetricsPage x_metrics;
    std::unique_ptr<runtime::AdminHttp> x_http;
};

int serve(runtime::PosixRuntime& posix, const Config& config,
          std::span<const ConfigSource> sources) {
    const runtime::Runtime& plain = posix.get();
    const server::Node* running = nullptr;  // set before the first connection
    const auto thread_count = [&running, processors = runtime::available_processors()] {
        return server::network_thread_count(running->settings().network_threads,
                                            running->config().is_set("num.network.threads"),
                                            processors);
    };
    const auto network = runtime::make_threaded_network(plain.loop, plain.network, thread_count);
    server::Node node({plain.loop, *network, plain.files, plain.disk}, config,
                      [&posix](int exit_code) { posix.stop(exit_code); });
    running = &node;
    Surface surface(node, plain.network);
    const Status opened = surface.open(plain.files);
    if (!opened) {
        return runtime::log_failed_start("broker", without_provided_values(opened.error(), sources),
                                         server::kExitStart);
    }
    const Status started =
        node.start([&surface](std::string progress) { surface.set_progress(std::move(progress)); },
                   runtime::available_processors());
    if (!started) {
        return runtime::log_failed_start("broker",
                                         without_provided_values(started.error(), sources),
                                         exit_code_of(started.error()));
    }
    runtime::notify_when_ready(plain.loop, [&node] { return node.ready().has_value(); });
    posix.on_terminate([&node] { node.stop(); });
    return posix.run();
}

int run(const Arguments& arguments) {
    if (arguments.help_config) {
        fmt::print("{}", describe_keys(settings::schema()));
        return server::kExitOk;
    }
    if (const Status level = configure_initial_log_level(runtime::read_environment()); !level) {
        return kProgram.report(level.error(), server::kExitConfig);
    }
    if (initial_log_level() != "INFO") {
        set_log_thresholds(api::Loggers().thresholds());
    }
    // Syncs of different partitions run side by side, and compressed records are validated there, too.
    const auto posix = runtime::make_posix_runtime({.disk_threads = 8});
    auto sources = load_sources(posix->get().files, arguments);
    if (!sources) {
        return kProgram.report(sources.error(), server::kExitConfig);
    }
    std::vector<std::string> skipped;
    if (arguments.isolated) {
        skipped = skip_provided(*sources);
    } else if (const Status asked = ask_providers(posix->get().files, *sources); !asked) {
        return kProgram.report(asked.error(), server::kExitConfig);
    }
    const Result<Config> config = settings::read_config(*sources);
    if (!config) {
        return kProgram.report(config.error(), server::kExitConfig);
    }
    for (const std::string& warning : config->warnings()) {
        log_warning("config", "{}", warning);
    }
    if (arguments.isolated) {
        return check_isolated(posix->get(), *config, arguments, skipped);
    }
    if (const Status settings = check_settings(posix->get(), *config, arguments); !settings) {
        return kProgram.report(without_provided_values(settings.error(), *sources),
                               server::kExitConfig);
    }
    if (arguments.print_config) {
        fmt::print("{}", config->to_string());
        return server::kExitOk;
    }
    if (arguments.check_config) {
        fmt::print("{}: the configuration is valid\n", kBinary);
        return server::kExitOk;
    }
    for (const std::string& directory : arguments.existing_log_directories) {
        if (const Status found = server::check_existing_log_directory(posix->get().files, directory,
                                                                      config->int32("broker.id"));
            !found) {
            return kProgram.report(found.error(), server::kExitConfig);
        }
    }
    return serve(*posix, *config, *sources);
}

int parse_and_run(int argc, char** argv) {
    Arguments arguments;
    CLI::App app("A Kafka 3.9 broker in ZooKeeper mode.", std::string(kBinary));
    app.footer(std::string(kFooter));
    app.add_option("config", arguments.config_file, "server.properties, in the syntax of Kafka");
    app.add_option("--override", arguments.overrides, "key=value; overrides the file")
        ->allow_extra_args(false);
    app.add_option("--existing-log-dir", arguments.existing_log_directories,
                   "start only if this log directory holds the data of this broker")
        ->type_name("DIR")
        ->allow_extra_args(false);
    app.add_flag("--check-config", arguments.check_config, "check the configuration and exit");
    app.add_flag("--isolated", arguments.isolated,
                 "open no file or URL that a setting names; skip values with ${...}")
        ->needs("--check-config");
    app.add_flag("--print-config", arguments.print_config, "print every key, value and origin");
    app.add_flag("--help-config", arguments.help_config, "print all keys");
    app.set_version_flag("--version", runtime::version_line(kBinary));
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? server::kExitOk : server::kExitConfig;
    }
    return run(arguments);
}

}  // namespace
}  // namespace millrace::broker

int main(int argc, char** argv) {
    using namespace millrace::broker;
    return kProgram.run(parse_and_run, argc, argv);
}
