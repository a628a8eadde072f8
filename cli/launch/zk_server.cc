// zkServer.sh: one coordinator with a pid file in its data directory.
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <filesystem>

#include "cli/frame/command.h"
#include "cli/frame/four_letter.h"
#include "cli/frame/port_user.h"
#include "cli/frame/server_process.h"
#include "cli/zk/connection/zk_security.h"
#include "cli/zk/connection/zoo_settings.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/version.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kSample = "zoo_sample.cfg";
constexpr Duration kZkServerStartTime = 15s;
constexpr Usage kZkServerUsage{
    .program = "zkServer.sh",
    .summary = "Starts, stops or queries a coordinator.",
    .options = {},
    .operands =
        "[--config directory] start|start-foreground|stop|version|restart|status|print-cmd [zoo.cfg]",
    .examples = "  zkServer.sh start conf/zoo.cfg\n  zkServer.sh status\n",
};
constexpr std::array<std::string_view, 7> kActions{
    "start", "start-foreground", "stop", "version", "restart", "status", "print-cmd"};

// What the script works with.
struct Settings : ZooSettings {
    std::string config;
    std::string pid_file;
};

Result<Settings> read_settings(const std::string& path) {
    const ZooSettings read = TRY(read_zoo_settings(*runtime::make_posix_file_system(), path));
    const std::string usual = read.data_directory + "/zookeeper_server.pid";
    return Settings{read, path, from_environment("ZOOPIDFILE", usual)};
}

ServerCommand server_command(const Invocation& invocation, const Settings& settings) {
    return {.binary = fmt::format("{}/{}", invocation.bin_directory, kCoordinatorProgram),
            .java_name = "org.apache.zookeeper.server.quorum.QuorumPeerMain",
            .arguments = {settings.config}};
}

std::string output_path(const Invocation& invocation) {
    std::string folder = from_environment("ZOO_LOG_DIR");
    if (folder.empty()) {
        folder = log_directory(invocation.bin_directory).value_or(".");
    }
    std::error_code ignored;
    std::filesystem::create_directories(folder, ignored);
    std::array<char, 256> host{};
    ::gethostname(host.data(), host.size() - 1);
    return fmt::format("{}/zookeeper-{}-server-{}.out", folder, from_environment("USER", "root"),
                       host.data());
}

// Of a secure port it is asked only whether it takes connections: there may be no certificate for a client here.
bool is_answered(EventRunner& runner, const Settings& settings) {
    return settings.is_secure ? runner.can_connect(settings.client, kZkServerStartTime)
                              : ask_four_letters(runner, settings.client, "srvr").has_value();
}

Result<std::string> ask_status(const Settings& settings) {
    EventRunner runner;
    if (!settings.is_secure) {
        return ask_four_letters(runner, settings.client, "srvr");
    }
    ZkSecurity security = ZkSecurity::of_zookeeper_script();
    security.properties["client.secure"] = "true";
    security.properties["sasl.client"] = "false";
    const auto loaded = TRY(security.load(runner));
    return ask_four_letters(runner, settings.client, "srvr", &loaded->network());
}

// Until the new process answers, or has ended.
bool comes_up(EventRunner& runner, int pid, const Settings& settings) {
    bool ended = false;
    runner.poll_until(
        [&] {
            ended = ::waitpid(pid, nullptr, WNOHANG) == pid;
            return ended || is_answered(runner, settings);
        },
        kZkServerStartTime);
    return !ended;
}

Status write_pid(const std::string& path, int pid) {
    std::error_code ignored;
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
    return runtime::make_posix_file_system()->replace_file(path, as_bytes(std::to_string(pid)));
}

int start(const Invocation& invocation, const Settings& settings) {
    print_flushed("Starting zookeeper ... ");
    const int present = read_pid(settings.pid_file);
    if (runs_program(present, kCoordinatorProgram) || runs_program(present, "java")) {
        fmt::print("already running as process {}.\n", present);
        return exit_failed;
    }
    if (EventRunner runner; is_answered(runner, settings)) {
        // Its answers would be taken for those of the new server.
        fmt::print(
            "FAILED TO START\nport {} is in use by {}; stop it, or set another clientPort in {}\n",
            settings.client.port, port_user(settings.client.port), settings.config);
        return exit_failed;
    }
    const std::string output = output_path(invocation);
    const auto pid = run_as_daemon(server_command(invocation, settings), output);
    if (!pid) {
        fmt::print("FAILED TO START\n{}\n", pid.error().message);
        return exit_failed;
    }
    const Status written = write_pid(settings.pid_file, *pid);
    if (!written) {
        fmt::print("FAILED TO WRITE PID\n{}\n", written.error().message);
        return exit_failed;
    }
    EventRunner runner;
    if (!comes_up(runner, *pid, settings)) {
        std::error_code ignored;
        std::filesystem::remove(settings.pid_file, ignored);
        fmt::print("FAILED TO START\n{}Its output is in {}\n", last_lines(output, kLinesShown),
                   output);
        return exit_failed;
    }
    fmt::print("STARTED\n");
    return exit_ok;
}

int stop(const Invocation& invocation, const Settings& settings) {
    print_flushed("Stopping zookeeper ... ");
    const int pid = read_pid(settings.pid_file);
    if (pid == 0) {
        fmt::print("no zookeeper to stop (could not find file {})\n", settings.pid_file);
        return exit_ok;
    }
    std::error_code ignored;
    if (!runs_program(pid, kCoordinatorProgram) && !runs_program(pid, "java")) {
        std::filesystem::remove(settings.pid_file, ignored);
        fmt::print("no zookeeper to stop (process {} is gone)\n", pid);
        return exit_ok;
    }
    EventRunner runner;
    const Status ended = terminate(runner, pid, kServerStopTime);
    if (!ended) {
        fmt::print("\n");
        return failure(invocation, ended.error().message);
    }
    std::filesystem::remove(settings.pid_file, ignored);
    fmt::print("STOPPED\n");
    return exit_ok;
}

int status(const Settings& settings) {
    print_flushed("Client port found: {}. Client address: {}. Client SSL: {}.\n",
                  settings.client.port, settings.client.host, settings.is_secure);
    const auto answer = ask_status(settings);
    if (!answer && settings.is_secure) {
        fmt::print(
            "Note: {}. The stores for secureClientPort are named in CLIENT_JVMFLAGS: "
            "-Dzookeeper.ssl.trustStore.location=FILE -Dzookeeper.ssl.keyStore.location=FILE, "
            "and their passwords.\n",
            answer.error().message);
    }
    const std::size_t mode = answer ? answer->find("Mode: ") : std::string::npos;
    if (mode == std::string::npos) {
        if (answer && answer->contains("not currently serving requests")) {
            fmt::print(
                "Note: the server is running and waits for a quorum. Start a majority of the "
                "ensemble, and check that the members reach each other.\n");
        }
        // Scripts look for this last line, whatever the cause is.
        fmt::print("Error contacting service. It is probably not running.\n");
        return exit_failed;
    }
    fmt::print("{}\n", std::string_view(*answer).substr(mode, answer->find('\n', mode) - mode));
    return exit_ok;
}

int run_action(const Invocation& invocation, const std::string& action, const Settings& settings) {
    if (action == "start") {
        return start(invocation, settings);
    }
    if (action == "start-foreground") {
        return failure(invocation,
                       run_in_place(server_command(invocation, settings)).error().message);
    }
    if (action == "print-cmd") {
        const ServerCommand command = server_command(invocation, settings);
        fmt::print("\"{}\" \"{}\" > \"{}\" 2>&1 < /dev/null\n", command.binary, settings.config,
                   output_path(invocation));
        return exit_ok;
    }
    if (action == "stop" || action == "restart") {
        const int stopped = stop(invocation, settings);
        return stopped == exit_ok && action == "restart" ? start(invocation, settings) : stopped;
    }
    return status(settings);
}

}  // namespace

Result<int> zk_server(const Invocation& invocation) {
    const auto options = read_options(kZkServerUsage, invocation);
    if (!options) {
        return options.error();
    }
    const std::string action = options->operands().empty() ? "" : options->operands().front();
    if (std::ranges::find(kActions, action) == kActions.end()) {
        fmt::print(stderr, "Usage: {} [--config <conf-dir>] {{{}}} [zoo.cfg]\n", invocation.program,
                   fmt::join(kActions, "|"));
        return exit_usage;
    }
    TRY(read_environment_files(invocation.bin_directory));
    // Monitoring that reads the output of the Java script expects these lines.
    const bool has_jmx = from_environment("JMXDISABLE", "false") == "false";
    fmt::print(stderr, "{}\n",
               has_jmx ? "ZooKeeper JMX enabled by default" : "JMX disabled by user request");
    const auto& operands = options->operands();
    const std::string path =
        zoo_config_path(invocation.bin_directory, operands.size() > 1 ? operands[1] : "");
    fmt::print(stderr, "Using config: {}\n", path);
    if (action == "version") {
        fmt::print("Apache ZooKeeper, version 3.9.0 (millrace {}, {})\n", runtime::version(),
                   runtime::revision());
        return exit_ok;
    }
    const std::filesystem::path sample = std::filesystem::path(path).parent_path() / kSample;
    const bool is_missing = !std::filesystem::exists(path) && std::filesystem::exists(sample);
    if (is_missing && action != "status") {
        return failure(invocation, fmt::format("{} is missing; copy {} to that name, and edit it",
                                               path, sample.string()));
    }
    // A server that runs without a file has the port of the sample.
    const auto settings = TRY(read_settings(is_missing ? sample.string() : path));
    return run_action(invocation, action, settings);
}

}  // namespace millrace::cli
