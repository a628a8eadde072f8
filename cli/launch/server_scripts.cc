// kafka-server-start.sh, kafka-server-stop.sh, zookeeper-server-start.sh, zookeeper-server-stop.sh.
#include <fmt/format.h>
#include <signal.h>

#include <array>
#include <filesystem>
#include <vector>

#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/server_process.h"
#include "cli/launch/daemon.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kBroker = "millrace-broker";

constexpr std::array kBrokerOptions{
    Option{"daemon", "", "Run in the background; output goes to $LOG_DIR/kafkaServer.out."},
    Option{"override", "property=value", "Override a setting of the file.", true},
    Option{"name", "name", "No effect: there is no Java process to name."},
    Option{"loggc", "", "No effect: there is no garbage collector."},
};
constexpr Usage kBrokerUsage{
    .program = "kafka-server-start.sh",
    .summary = "Starts a broker.",
    .options = kBrokerOptions,
    .operands = "server.properties",
    .examples =
        "  kafka-server-start.sh config/server.properties\n"
        "  kafka-server-start.sh -daemon config/server.properties --override broker.id=1\n",
};
constexpr std::array kCoordinatorOptions{
    Option{"daemon", "", "Run in the background; output goes to $LOG_DIR/zookeeper.out."},
    Option{"name", "name", "No effect: there is no Java process to name."},
    Option{"loggc", "", "No effect: there is no garbage collector."},
};
constexpr Usage kCoordinatorUsage{
    .program = "zookeeper-server-start.sh",
    .summary = "Starts a coordinator.",
    .options = kCoordinatorOptions,
    .operands = "zookeeper.properties",
    .examples = "  zookeeper-server-start.sh -daemon config/zookeeper.properties\n",
};
constexpr Usage kStopUsage{
    .program = "kafka-server-stop.sh",
    .summary = "Stops this user's servers and waits until they have exited.",
    .options = {},
    .operands = "",
    .examples = "",
};

Result<int> start_server(const Invocation& invocation, const Options& options,
                         ServerCommand command, std::string_view output_name) {
    if (options.operands().size() != 1) {
        fmt::print("USAGE: {} [-daemon] {}\n", invocation.program,
                   output_name == "kafkaServer.out"
                       ? "server.properties [--override property=value]*"
                       : "zookeeper.properties");
        return exit_failed;
    }
    if (!std::filesystem::exists(command.binary)) {
        return failure(invocation, fmt::format("{} is missing", command.binary));
    }
    command.arguments.insert(command.arguments.begin(), options.operands().front());
    if (!options.has("daemon")) {
        return fail(run_in_place(command).error());
    }
    return start_daemon(invocation, command, output_name);
}

int stop_servers(const Invocation& invocation, std::string_view program, std::string_view what) {
    const auto options = read_options(kStopUsage, invocation);
    if (!options) {
        return options.error();
    }
    std::vector<int> left = own_processes(program);
    if (left.empty()) {
        fmt::print("No {} server to stop\n", what);
        return exit_failed;
    }
    for (const int pid : left) {
        ::kill(pid, SIGTERM);
    }
    // Until they have let go of ports and data: init scripts start the next one as soon as this returns.
    EventRunner runner;
    const auto all_gone = [&left, program] {
        std::erase_if(left, [program](int pid) { return !runs_program(pid, program); });
        return left.empty();
    };
    if (!runner.poll_until(all_gone, kServerStopTime)) {
        return failure(invocation,
                       fmt::format("{} server (process {}) has not exited after {} s; its log says "
                                   "what it waits for",
                                   what, fmt::join(left, ", "), to_millis(kServerStopTime) / 1000));
    }
    return exit_ok;
}

}  // namespace

Result<int> kafka_server_start(const Invocation& invocation) {
    const auto options = read_options(kBrokerUsage, invocation);
    if (!options) {
        return options.error();
    }
    ServerCommand command{.binary = fmt::format("{}/{}", invocation.bin_directory, kBroker),
                          .java_name = "kafka.Kafka",
                          .arguments = {}};
    for (const std::string& pair : options->all("override")) {
        command.arguments.insert(command.arguments.end(), {"--override", pair});
    }
    return start_server(invocation, *options, std::move(command), "kafkaServer.out");
}

Result<int> zookeeper_server_start(const Invocation& invocation) {
    const auto options = read_options(kCoordinatorUsage, invocation);
    if (!options) {
        return options.error();
    }
    ServerCommand command{
        .binary = fmt::format("{}/{}", invocation.bin_directory, kCoordinatorProgram),
        .java_name = "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        .arguments = {}};
    return start_server(invocation, *options, std::move(command), "zookeeper.out");
}

int kafka_server_stop(const Invocation& invocation) {
    return stop_servers(invocation, kBroker, "kafka");
}

int zookeeper_server_stop(const Invocation& invocation) {
    return stop_servers(invocation, kCoordinatorProgram, "zookeeper");
}

}  // namespace millrace::cli
