// millrace-coordinator: a ZooKeeper 3.9 server, alone or as a member of an ensemble.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>

#include "coordinator/admin/admin.h"
#include "coordinator/admin/bucket_pages.h"
#include "coordinator/admin/four_letter.h"
#include "coordinator/admin/monitor.h"
#include "coordinator/backup/bucket_backup.h"
#include "coordinator/server/exposure.h"
#include "coordinator/server/node.h"
#include "coordinator/settings/config.h"
#include "coordinator/storage/existing_data.h"
#include "lib/base/log.h"
#include "lib/base/log_levels.h"
#include "lib/http/admin_http.h"
#include "lib/metrics/metrics.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/posix_runtime.h"
#include "lib/runtime/program.h"
#include "lib/runtime/readiness.h"
#include "lib/runtime/sealed_file_system.h"
#include "lib/runtime/version.h"
#include "lib/runtime/waiting_file_system.h"
#include "lib/tls/admin_tls.h"

namespace millrace::coordinator {
namespace {

constexpr std::uint64_t kConfigBytesMax = 1 << 20;
// How long a stop waits for the file descriptor that a last write to the log needs.
constexpr Duration kDescriptorWaitAtStop = 5s;
constexpr std::string_view kBinary = "millrace-coordinator";
constexpr runtime::Program kProgram{kBinary};

enum ExitCode : int {
    exit_ok = 0,
    exit_config = 2,
    exit_start = 3,
    exit_disk = 4,
};

constexpr std::string_view kFooter = R"(
Examples:
  millrace-coordinator zoo.cfg
  millrace-coordinator zoo.cfg -D snapCount=10000 -D zookeeper.admin.enableServer=false
  millrace-coordinator --check-config zoo.cfg
  ZOO_DATA_DIR=/data ZOO_CFG_EXTRA="clientPort=2181" millrace-coordinator
  ZOO_DATA_DIR=/data millrace-coordinator --write-config /conf/zoo.cfg

The server reads the environment variables of ZooKeeper's Docker image (ZOO_TICK_TIME,
ZOO_CFG_EXTRA, ZOO_4LW_COMMANDS_WHITELIST, ...) and the -D options in JVMFLAGS, SERVER_JVMFLAGS
and KAFKA_OPTS. zoo.cfg overrides them, and -D overrides both.
MILLRACE_LOG_LEVEL is DEBUG, INFO, WARN or ERROR.
On SIGTERM or SIGINT the server finishes outstanding requests and exits with status 0.

Exit codes: 0 clean shutdown; 2 invalid configuration or usage; 3 cannot start (port or data
directory in use), or no file descriptor was free during the shutdown; 4 disk failure or
damaged data.)";

struct Arguments {
    std::string config_file;
    std::vector<std::string> properties;
    std::int64_t existing_id = -1;
    bool check_config = false;
    bool isolated = false;
    bool print_config = false;
    bool write_config = false;
    bool help_config = false;
};

std::map<std::string, std::string> own_variables() {
    std::map<std::string, std::string> variables = runtime::read_environment();
    std::erase_if(variables, [](const auto& variable) {
        const std::string_view name = variable.first;
        return !name.starts_with("ZOO_") && !name.starts_with("ZOOKEEPER_") &&
               name != "ALLOW_ANONYMOUS_LOGIN" &&
               std::ranges::find(kJvmVariables, name) == kJvmVariables.end();
    });
    return variables;
}

int exit_code_of(const Error& error) {
    switch (error.code) {
        case Errc::address_in_use:
        case Errc::busy:
        case Errc::invalid_argument:
            return exit_start;
        case Errc::malformed:
        case Errc::not_found:
        case Errc::already_exists:
        case Errc::io_error:
        case Errc::disk_full:
        case Errc::connection_lost:
        case Errc::timed_out:
        case Errc::too_large:
        case Errc::unsupported:
        case Errc::conflict:
        case Errc::shutting_down:
        case Errc::sealed:
        case Errc::overloaded:
        case Errc::would_block:
            break;
    }
    return exit_disk;
}

// A file that a failing disk hides must not be replaced, because it may name the members.
bool lacks_config(runtime::FileSystem& files, const std::string& path) {
    const Result<bool> is_present = files.is_present(path);
    return is_present ? !*is_present : is_present.error().is_denied;
}

// Makes a zoo.cfg of the variables, as the images of ZooKeeper do, so that tools find it and the members may change. The options of a JVM
// stay where they are. Errors: invalid_argument, io_error, disk_full.
Status write_config(runtime::FileSystem& files, const std::string& path) {
    ConfigInput input;
    input.environment = own_variables();
    for (const std::string_view name : kJvmVariables) {
        input.environment.erase(std::string(name));
    }
    const Config config = TRY(read_config(input));
    return files.replace_file(path, as_bytes(to_zoo_config(config)));
}

Result<Config> load_config(runtime::FileSystem& files, const Arguments& arguments) {
    ConfigInput input;
    input.environment = own_variables();
    input.properties = arguments.properties;
    if (!arguments.config_file.empty()) {
        const Result<Bytes> bytes = files.read_file(arguments.config_file, kConfigBytesMax);
        if (!bytes) {
            return fail(Errc::invalid_argument, bytes.error().message);
        }
        input.file_name = arguments.config_file;
        input.file_text = to_text(*bytes);
    }
    return read_config(input);
}

// The HTTP side of a server: the admin port, and the port of the Prometheus provider. Opened before the node starts, so that a
// long recovery is seen to be alive.
class Surface {
 public:
    Surface(server::Node& node, const backup::BucketBackup& bucket)
        : x_metrics(std::string(kBinary)), x_node(node), x_bucket(bucket) {}

    Status open(runtime::FileSystem& files) {
        const server::ServerOptions& options = x_node.options();
        if (options.admin) {
            const server::TlsOptions& secure = options.admin_tls;
            x_admin = make(tls::make_admin_tls(
                files, {secure.context, secure.allows_plaintext, secure.reloads}));
            server::add_admin_routes(x_node, *x_admin);
            server::add_bucket_routes(x_node, x_bucket, *x_admin);
            const Status opened = x_admin->start(*options.admin);
            if (opened) {
                log_info("admin", "listening on {}", x_admin->local().to_string());
                if (const std::optional<std::string> exposure = server::admin_exposure(options)) {
                    log_info("admin", "{}", *exposure);
                }
            } else {
                const std::string why = fmt::format(
                    "the AdminServer {}; set admin.serverPort to a free port, or "
                    "admin.enableServer=false",
                    opened.error().message);
                if (!options.ensemble) {
                    return fail(opened.error().code, why);
                }
                // As in Java: several members on one machine have one port for it, and the first one gets it.
                log_warning("admin", "{}; this server runs without the AdminServer", why);
                x_admin.reset();
            }
        }
        if (options.metrics && options.metrics != options.admin) {
            x_prometheus = make({});
            TRY(x_prometheus->start(*options.metrics));
            log_info("admin", "metrics on {}", x_prometheus->local().to_string());
        }
        return {};
    }

    void set_progress(const std::string& progress) {
        for (const auto& http : {x_admin.get(), x_prometheus.get()}) {
            if (http != nullptr) {
                http->set_progress(progress);
            }
        }
    }
    // Once the node has started: before, it has no figures.
    void register_metrics() {
        server::register_metrics(x_node, x_metrics);
        server::register_bucket_metrics(x_node, x_bucket, x_metrics);
    }

 private:
    std::unique_ptr<runtime::AdminHttp> make(runtime::AdminTls tls) {
        auto http = runtime::make_admin_http(
            x_node.loop(), std::string(kBinary), [this]() -> Status { return x_node.ready(); },
            std::move(tls));
        runtime::add_metrics_route(*http, x_metrics);
        return http;
    }

    runtime::Metrics x_metrics;
    server::Node& x_node;
    const backup::BucketBackup& x_bucket;
    std::unique_ptr<runtime::AdminHttp> x_admin;
    std::unique_ptr<runtime::AdminHttp> x_prometheus;
};

int serve(runtime::PosixRuntime& posix, runtime::WaitingFileSystem& files,
          server::ServerOptions options) {
    const runtime::Runtime& system = posix.get();
    server::Node node({system.loop, system.network, files, system.disk}, std::move(options),
                      server::answer_four_letter_word, [&posix](const Error& error) {
                          log_error("server", "{}; the server stops, nothing more is acknowledged",
                                    error.message);
                          posix.stop(exit_code_of(error));
                      });
    backup::BucketBackup bucket(node);
    if (const Status usable = bucket.open(system); !usable) {
        return runtime::log_failed_start("backup", usable.error(), exit_config);
    }
    Surface surface(node, bucket);
    const Status opened = surface.open(posix.get().files);
    if (!opened) {
        return runtime::log_failed_start("server", opened.error(), exit_start);
    }
    const Status started =
        node.start([&surface](const std::string& progress) { surface.set_progress(progress); });
    if (!started) {
        return runtime::log_failed_start("server", started.error(), exit_code_of(started.error()));
    }
    bucket.start();
    surface.register_metrics();
    runtime::notify_ready();
    posix.on_terminate([&node, &posix, &files] {
        log_info("server", "finishing the requests under way");
        files.stop_waiting(kDescriptorWaitAtStop);
        node.stop([&posix] { posix.stop(exit_ok); });
    });
    return posix.run();
}

int run(Arguments arguments) {
    if (arguments.help_config) {
        fmt::print("{}", describe_keys(config_schema()));
        return exit_ok;
    }
    if (const Status level = configure_initial_log_level(runtime::read_environment()); !level) {
        return kProgram.report(level.error(), exit_config);
    }
    // The disk threads use these files, so they have to outlive the runtime.
    const auto data_files = runtime::make_waiting_file_system(runtime::make_posix_file_system());
    const auto posix = runtime::make_posix_runtime({.disk_threads = server::kDiskLanes});
    runtime::FileSystem& files = posix->get().files;
    if (arguments.write_config && lacks_config(files, arguments.config_file)) {
        const Status written = write_config(files, arguments.config_file);
        if (!written && written.error().code == Errc::invalid_argument) {
            return kProgram.report(written.error(), exit_config);
        }
        if (!written) {
            log_info("config", "{}; the server uses only its environment variables",
                     written.error().message);
            arguments.config_file.clear();
        }
    }
    Result<Config> config = load_config(files, arguments);
    if (!config) {
        return kProgram.report(config.error(), exit_config);
    }
    auto options =
        server_options(*config, arguments.config_file,
                       arguments.isolated ? runtime::sealed_file_system() : files, own_variables());
    // An isolated check ends without an error at the first file that it would need.
    if (!options && !(arguments.isolated && runtime::is_from_sealed_file_system(options.error()))) {
        return kProgram.report(options.error(), exit_config);
    }
    for (const std::string& warning : config->warnings()) {
        log_warning("config", "{}", warning);
    }
    if (arguments.print_config) {
        fmt::print("{}", config->to_string());
        return exit_ok;
    }
    if (arguments.check_config) {
        fmt::print("{}: the configuration is valid\n", kBinary);
        return exit_ok;
    }
    if (arguments.existing_id >= 0) {
        if (const Status found = storage::check_existing_data(
                files, options->data_dir, options->data_log_dir, arguments.existing_id);
            !found) {
            return kProgram.report(found.error(), exit_config);
        }
    }
    const int exit_code = serve(*posix, *data_files, std::move(*options));
    data_files->stop_waiting(Duration::zero());
    return exit_code;
}

int parse_and_run(int argc, char** argv) {
    Arguments arguments;
    CLI::App app("A ZooKeeper 3.9 server, alone or as a member of an ensemble.",
                 std::string(kBinary));
    app.footer(std::string(kFooter));
    CLI::Option* const file =
        app.add_option("config", arguments.config_file, "zoo.cfg, in the syntax of ZooKeeper");
    app.add_option("-D", arguments.properties, "key=value; overrides the file")
        ->allow_extra_args(false);
    app.add_option("--existing-id", arguments.existing_id,
                   "start only if dataDir holds the data of the server with this myid")
        ->check(CLI::NonNegativeNumber);
    app.add_flag("--check-config", arguments.check_config, "check the configuration and exit");
    app.add_flag("--isolated", arguments.isolated, "do not open files that settings refer to")
        ->needs("--check-config");
    app.add_flag("--print-config", arguments.print_config, "print every key, value and origin");
    app.add_flag("--write-config", arguments.write_config,
                 "if zoo.cfg is missing, create it from the environment")
        ->needs(file);
    app.add_flag("--help-config", arguments.help_config, "describe all settings");
    app.set_version_flag("--version", runtime::version_line(kBinary));
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? exit_ok : exit_config;
    }
    return run(std::move(arguments));
}

}  // namespace
}  // namespace millrace::coordinator

int main(int argc, char** argv) {
    using namespace millrace::coordinator;
    return kProgram.run(parse_and_run, argc, argv);
}
