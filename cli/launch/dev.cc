// millrace dev: one coordinator and one broker on this machine, for development. Both are processes of their own that end with
// this command.
#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <utility>

#include "cli/console/local_console.h"
#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/input_file.h"
#include "cli/frame/server_process.h"
#include "cli/frame/shell_words.h"
#include "cli/kube/local_mode.h"
#include "cli/registry/local_registry.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/runtime/address.h"
#include "lib/runtime/local_users.h"
#include "lib/runtime/posix/owned_descriptor.h"
#include "lib/runtime/posix/posix_error.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/process.h"
#include "lib/runtime/program.h"
#include "lib/sasl/crypto.h"

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;

constexpr std::int64_t kBrokerPort = 9092;
constexpr std::int64_t kCoordinatorPort = 2181;
constexpr std::int64_t kPortMax = 65'535;
constexpr Duration kDevStartTime = 120s;  // a large log directory may need it after a crash
constexpr Duration kSlowStart = 2s;
constexpr Duration kConnectTime = 1s;
constexpr Duration kLookInterval = 1ms;

constexpr std::array kDevOptions{
    Option{"port", "number", "Port of the broker; default 9092."},
    Option{"zookeeper-port", "number", "Port of the coordinator; default 2181."},
    Option{"listen", "address",
           "The address of both servers; default localhost. With 0.0.0.0, anyone who "
           "can reach this machine can read and write."},
    Option{"override", "property=value", "Override a broker setting.", true},
    Option{"dir", "directory",
           "The directory for data, settings and logs; default ./millrace-dev."},
    Option{"fresh", "", "Remove the data of earlier runs first."},
    kConsolePortOption,
    kAllowChangesOption,
    kRegistryPortOption,
};
constexpr Usage kDevUsage{
    .program = "millrace dev",
    .summary =
        "Runs one coordinator and one broker until you press Ctrl-C. The data is "
        "kept, and `millrace backup restore` gets a topic back as it was in the last hour.",
    .options = kDevOptions,
    .operands = "",
    .examples =
        "  millrace dev\n"
        "  millrace dev --fresh --port 9093 --zookeeper-port 2182\n"
        "  millrace dev --override num.partitions=3\n",
};

struct Plan {
    std::string directory;
    std::string host;
    runtime::Endpoint broker;
    runtime::Endpoint coordinator;
    std::vector<std::string> overrides;
    LocalConsole::Plan console;
    std::uint16_t registry_port = 0;

    std::string broker_data() const { return directory + "/kafka-data"; }
    std::string coordinator_data() const { return directory + "/zookeeper-data"; }
    std::string bucket_data() const { return directory + "/bucket-data"; }
    std::string backup_key() const { return directory + "/backup-key"; }
    std::string broker_file() const { return directory + "/server.properties"; }
    std::string coordinator_file() const { return directory + "/zookeeper.properties"; }
};

// The address of the first "NAME://host:port".
Result<runtime::Endpoint> first_listener(std::string_view listeners) {
    const std::string_view first = listeners.substr(0, listeners.find(','));
    const std::size_t mark = first.find("://");
    if (mark == std::string_view::npos) {
        return fail(Errc::invalid_argument,
                    fmt::format("listeners: '{}' is not of the form NAME://host:port", first));
    }
    return runtime::Endpoint::parse(with_brackets(first.substr(mark + 3)));
}

Result<Plan> plan_for(const Options& options) {
    Plan plan;
    plan.directory = TRY(chosen_directory(options, kDevDirectory));
    const std::string listen = options.text_or("listen", "localhost");
    plan.host = runtime::canonical_address(listen).value_or(listen);
    const auto port = [&](std::string_view name, std::int64_t otherwise) -> Result<std::uint16_t> {
        return static_cast<std::uint16_t>(
            TRY(options.number(name, 1, kPortMax)).value_or(otherwise));
    };
    plan.broker = {.host = plan.host, .port = TRY(port("port", kBrokerPort))};
    plan.coordinator = {.host = plan.host, .port = TRY(port("zookeeper-port", kCoordinatorPort))};
    plan.console = TRY(LocalConsole::Plan::of(options));
    plan.registry_port = TRY(LocalRegistry::port_of(options));
    plan.overrides = options.all("override");
    for (const std::string& pair : plan.overrides) {
        const auto [key, value] = split_pair(pair);
        if (key == "listeners") {
            if (options.has("port")) {
                return fail(Errc::invalid_argument,
                            "--port and --override listeners=... exclude each other");
            }
            plan.broker = TRY(first_listener(value));
        }
    }
    return plan;
}

Status write_settings(const std::string& path, std::string_view lines) {
    std::ofstream file(path, std::ios::trunc);
    file << "# Written by each start of `millrace dev`.\n" << lines;
    file.close();
    return file ? Status{} : runtime::fail_errno(errno, "write", path);
}

// Replaces the file with an empty one that only this user can read.
Status make_private_file(const std::string& path) {
    std::error_code ignored;
    fs::remove(path, ignored);
    const runtime::OwnedDescriptor file(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
    return file.get() >= 0 ? Status{} : runtime::fail_errno(errno, "create", path);
}

// Generates the secret at the first start. Its directory is private.
Result<std::string> lasting_secret(const std::string& path) {
    constexpr std::size_t kSecretBytes = 32;
    const auto files = runtime::make_posix_file_system();
    if (!TRY(files->is_present(path))) {
        const std::string secret = to_hex(as_bytes(sasl::random_bytes(kSecretBytes)));
        TRY(files->replace_file(path, as_bytes(secret)));
    }
    return read_text_file(path);
}

std::string coordinator_settings(const Plan& plan) {
    return fmt::format(
        "dataDir={}\n"
        "clientPort={}\n"
        "clientPortAddress={}\n"
        "maxClientCnxns=0\n"
        "snapCount=10000\n"
        "autopurge.purgeInterval=1\n"
        "4lw.commands.whitelist=*\n"
        "admin.enableServer=false\n",
        plan.coordinator_data(), plan.coordinator.port, plan.host);
}

std::string broker_settings(const Plan& plan, std::string_view secret) {
    return fmt::format(
        "broker.id=0\n"
        "listeners=PLAINTEXT://{}\n"
        "advertised.listeners=PLAINTEXT://{}\n"
        "zookeeper.connect={}\n"
        "log.dirs={}\n"
        "offsets.topic.replication.factor=1\n"
        "transaction.state.log.replication.factor=1\n"
        "transaction.state.log.min.isr=1\n"
        "group.initial.rebalance.delay.ms=0\n"
        "millrace.new.cluster.features=true\n"
        "remote.log.storage.system.enable=true\n"
        "remote.log.manager.task.interval.ms=10000\n"
        "millrace.bucket.url=file://{}\n"
        "password.encoder.secret={}\n",
        plan.broker.to_string(), seen_from_here(plan.broker).to_string(),
        seen_from_here(plan.coordinator).to_string(), plan.broker_data(), plan.bucket_data(),
        secret);
}

// The file would win over a variable, so it leaves out what the user has set in that way.
std::string unless_in_environment(std::string_view key, std::string_view value) {
    std::string name = upper_case(key);
    std::ranges::replace(name, '.', '_');
    const auto variables = runtime::read_environment();
    return variables.contains("KAFKA_" + name) || variables.contains("KAFKA_CFG_" + name)
               ? ""
               : fmt::format("{}={}\n", key, value);
}

// A bucket of the user's may charge for requests, so nothing is written to it unasked.
std::string backup_settings(const Plan& plan, std::string_view secret) {
    std::string lines = unless_in_environment("millrace.backup.secret", secret);
    const auto names_bucket = [](const std::string& pair) {
        return split_pair(pair).first == "millrace.bucket.url";
    };
    if (std::ranges::none_of(plan.overrides, names_bucket)) {
        lines += unless_in_environment("millrace.backup.enable", "true");
        lines += unless_in_environment("millrace.backup.ends.with.level", "true");
        lines += unless_in_environment("millrace.backup.interval.ms", "1000");
        lines += unless_in_environment("millrace.backup.retention.ms", "3600000");
    }
    return lines;
}

// One of the two servers.
struct Server {
    std::string_view program;
    runtime::Endpoint at;
    std::string log_path;
    std::optional<runtime::ProcessId> process;
    std::optional<runtime::ProcessEnd> end;
};

class DevServers {
 public:
    DevServers(const Invocation& invocation, const Plan& plan)
        : x_invocation(invocation), x_plan(plan) {
        // Before the first thread.
        x_runner.take_signals();
        x_processes = runtime::make_process_runner(x_runner.loop());
        x_coordinator = {.program = "millrace-coordinator",
                         .at = plan.coordinator,
                         .log_path = plan.directory + "/zookeeper.log"};
        x_broker = {.program = "millrace-broker",
                    .at = plan.broker,
                    .log_path = plan.directory + "/kafka.log"};
    }

    int run() {
        const Instant began = x_runner.loop().now();
        const Status started = start_all();
        if (started) {
            print_ready(x_runner.loop().now() - began);
            x_runner.run_until([this] { return over(); });
        }
        const Status outcome = started ? why_over() : started;
        if (outcome) {
            x_registry.stop(x_runner);
        }
        stop(x_broker);
        stop(x_coordinator);
        if (!outcome && x_runner.interrupted() == 0) {
            return failure(x_invocation, outcome.error().message);
        }
        fmt::print("\nEnded. The data stays in {}\n", x_plan.directory);
        return started ? exit_ok : exit_of_signals + x_runner.interrupted();
    }

 private:
    bool over() const { return x_runner.interrupted() != 0 || x_coordinator.end || x_broker.end; }

    Status why_over() const {
        for (const Server* const server : {&x_coordinator, &x_broker}) {
            if (server->end) {
                return fail(
                    Errc::connection_lost,
                    fmt::format("{} ended with {}\n{}Its output is in {}", server->program,
                                server->end->to_string(), last_lines(server->log_path, kLinesShown),
                                server->log_path));
            }
        }
        return {};
    }

    // Both before anything starts, so that whoever has one is named and nothing is left half started.
    Status check_ports() {
        for (const auto& [at, option] : {std::pair{x_plan.broker, "--port"},
                                         std::pair{x_plan.coordinator, "--zookeeper-port"}}) {
            const auto probe = x_runner.network().listen(at, {}, [](auto) {});
            if (!probe) {
                return fail(probe.error().code == Errc::address_in_use
                                ? port_in_use(at.port, option)
                                : probe.error());
            }
        }
        return {};
    }

    Status start_all() {
        TRY(check_ports());
        TRY(start(x_coordinator, {x_plan.coordinator_file()}));
        std::vector<std::string> arguments{x_plan.broker_file()};
        for (const std::string& pair : x_plan.overrides) {
            arguments.insert(arguments.end(), {"--override", pair});
        }
        return start(x_broker, arguments);
    }

    // Returns when it takes connections.
    Status start(Server& server, const std::vector<std::string>& arguments) {
        runtime::ProcessOptions options;
        options.argv = {fmt::format("{}/{}", x_invocation.bin_directory, server.program)};
        options.argv.insert(options.argv.end(), arguments.begin(), arguments.end());
        options.environment = runtime::read_environment();
        options.output_path = server.log_path;
        std::error_code ignored;
        fs::rename(server.log_path, server.log_path + ".1", ignored);
        server.process = TRY(x_processes->spawn(
            options, [&server](const runtime::ProcessEnd& end) { server.end = end; }));
        const Instant began = x_runner.loop().now();
        bool is_told = false;
        while (!x_runner.can_connect(seen_from_here(server.at), kConnectTime)) {
            if (over()) {
                return x_runner.interrupted() != 0 ? fail(Errc::shutting_down, "interrupted")
                                                   : why_over();
            }
            const Duration taken = x_runner.loop().now() - began;
            if (taken > kSlowStart && !std::exchange(is_told, true)) {
                fmt::print(stderr, "Waiting for {}. Its last line in {}:\n{}", server.program,
                           server.log_path, last_lines(server.log_path, 1));
            }
            if (taken > kDevStartTime) {
                return fail(
                    Errc::timed_out,
                    fmt::format("{} is not accepting connections after {} s; see {}",
                                server.program, to_millis(kDevStartTime) / 1000, server.log_path));
            }
            x_runner.run_until([this] { return over(); }, kLookInterval);
        }
        return {};
    }

    void print_ready(Duration taken) {
        const std::string broker = seen_from_here(x_plan.broker).to_string();
        const std::string coordinator = seen_from_here(x_plan.coordinator).to_string();
        const std::string registry = x_registry.start(x_runner, x_plan.registry_port, broker);
        const std::string console =
            x_console.start(x_runner, x_plan.console,
                            {.bootstrap = broker, .zookeeper = coordinator, .registry = registry});
        const std::string bin = shown_path(x_invocation.bin_directory);
        print_flushed(
            "Ready after {} ms. Data, settings and logs are in {}\n\n"
            "  Kafka      {}\n  ZooKeeper  {}\n  Registry   {}\n  Console    {}\n\n"
            "Try in another terminal:\n"
            "  echo hello | {}/millrace produce test -b {}\n"
            "  {}/millrace consume test -b {}\n"
            "  {}/millrace status -b {}\n\n"
            "Ctrl-C ends both servers.\n",
            to_millis(taken), x_plan.directory, broker, coordinator, registry, console, bin, broker,
            bin, broker, bin, broker);
    }

    void stop(Server& server) {
        if (!server.process || server.end) {
            return;
        }
        (void)x_processes->signal(*server.process, SIGTERM);
        if (!x_runner.run_until([&server] { return server.end.has_value(); }, kServerStopTime)) {
            fmt::print(stderr, "{} (process {}) has not exited yet; see {}\n", server.program,
                       server.process->pid, server.log_path);
        }
    }

    const Invocation& x_invocation;
    const Plan& x_plan;
    EventRunner x_runner;
    std::unique_ptr<runtime::ProcessRunner> x_processes;
    Server x_coordinator;
    Server x_broker;
    LocalConsole x_console;
    LocalRegistry x_registry;
};

// Only what these servers wrote: the directory may be any folder of the user.
Status prepare_directory(const Plan& plan, bool fresh) {
    std::error_code error;
    if (fresh) {
        for (const std::string& data :
             {plan.broker_data(), plan.coordinator_data(), plan.bucket_data()}) {
            fs::remove_all(data, error);
            if (error) {
                return fail(Errc::io_error,
                            fmt::format("cannot remove {}: {}", data, error.message()));
            }
        }
    }
    fs::create_directories(plan.directory, error);
    if (error) {
        return fail(Errc::io_error,
                    fmt::format("cannot make {}: {}", plan.directory, error.message()));
    }
    // They hold the records, and the credentials of SCRAM users and delegation tokens.
    TRY(runtime::make_private_directory(plan.broker_data()));
    TRY(runtime::make_private_directory(plan.coordinator_data()));
    TRY(runtime::make_private_directory(plan.bucket_data()));
    TRY(write_settings(plan.coordinator_file(), coordinator_settings(plan)));
    // Each secret lasts as long as what it encrypts: the passwords that the coordinator stores, and
    // a backup that has to outlive the data of both servers.
    const std::string secret =
        TRY(lasting_secret(plan.coordinator_data() + "/password.encoder.secret"));
    TRY(runtime::make_private_directory(plan.backup_key()));
    const std::string backup_secret = TRY(lasting_secret(plan.backup_key() + "/secret"));
    TRY(make_private_file(plan.broker_file()));
    return write_settings(plan.broker_file(),
                          broker_settings(plan, secret) + backup_settings(plan, backup_secret));
}

}  // namespace

Result<int> dev(const Invocation& invocation) {
    const auto options = read_options(kDevUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto plan = plan_for(*options);
    if (!plan) {
        return usage_error(invocation, plan.error().message);
    }
    if (const std::vector<int> others = orphans(plan->directory); !others.empty()) {
        return failure(
            invocation,
            fmt::format("servers work in {} already (processes {}); end them with "
                        "'kill {}', or name another directory with --dir",
                        plan->directory, fmt::join(others, ", "), fmt::join(others, " ")));
    }
    TRY(prepare_directory(*plan, options->has("fresh")));
    const auto files = runtime::make_posix_file_system();
    const std::string mark =
        fmt::format("{}\n{}\n", ::getpid(), seen_from_here(plan->broker).to_string());
    TRY(files->replace_file(plan->directory + kDevFile, as_bytes(mark)));
    const int code = DevServers(invocation, *plan).run();
    (void)files->remove(plan->directory + kDevFile);
    return code;
}

}  // namespace millrace::cli
