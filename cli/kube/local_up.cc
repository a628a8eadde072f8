// millrace up: coordinators, brokers and topics on this machine, by the operator's local mode.
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <set>

#include "cli/console/local_console.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/port_user.h"
#include "cli/frame/progress.h"
#include "cli/frame/server_process.h"
#include "cli/frame/shell_words.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kube/demo.h"
#include "cli/kube/local_api.h"
#include "cli/kube/local_mode.h"
#include "cli/registry/local_registry.h"
#include "lib/base/text.h"
#include "lib/runtime/process.h"
#include "lib/runtime/program.h"

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;

constexpr Duration kListenTime = 30s;
constexpr Duration kLookInterval = 100ms;
constexpr Duration kConnectTime = 2s;
constexpr Duration kOperatorStopTime = 120s;
// So long nothing becomes ready before what is waited for is told again.
constexpr Duration kQuietTime = 5s;
constexpr std::int64_t kReadySeconds = 180;
constexpr std::int64_t kReadySecondsMax = 86'400;
constexpr std::int64_t kPortMax = 65'535;
constexpr std::array<std::uint16_t, 2> kTutorialPorts{9092, 2181};  // Kafka's and ZooKeeper's
constexpr std::string_view kQuickstart = "quickstart.yaml";

constexpr std::array kUpOptions{
    kDirectoryOption,
    Option{"demo", "", "After startup, produce to the topic 'demo' and consume the messages."},
    Option{"port", "number", "The port of the API server; default any free port."},
    Option{"timeout", "seconds", "How long to wait for all resources to be ready; default 180."},
    kConsolePortOption,
    kAllowChangesOption,
    kRegistryPortOption,
};
constexpr Usage kUpUsage{
    .program = "millrace up",
    .summary =
        "Runs the resources in the files (default: examples/quickstart.yaml) on "
        "this machine\nuntil you press Ctrl-C. All its files are written to one "
        "directory.",
    .options = kUpOptions,
    .operands = "[file.yaml ...]",
    .examples = "  millrace up --demo\n  millrace up --dir ~/clusters/a cluster.yaml\n",
};

struct Plan {
    std::string directory;
    std::vector<std::string> files;
    std::string port;
    Duration ready_time{};
    std::string demo_file;              // empty: no demo
    std::vector<std::string> expected;  // titles of resources
    LocalConsole::Plan console;
    std::uint16_t registry_port = 0;
};

// The operator reads the files, so that both programs find the same resources in them.
Result<std::vector<std::string>> resources_in(const Invocation& invocation,
                                              const std::vector<std::string>& files) {
    std::string line = quoted_for_shell(fmt::format("{}/{}", invocation.bin_directory, kOperator));
    for (const std::string& file : files) {
        line += " " + quoted_for_shell("--list-resources=" + file);
    }
    const auto output = run_shell_line(line + " 2>&1");
    if (!output) {
        return fail(Errc::io_error,
                    fmt::format("{} cannot be started: {}", kOperator, std::strerror(errno)));
    }
    if (!output->succeeded) {
        return fail(Errc::invalid_argument, std::string(trim_text(output->text, "\n")));
    }
    return declared_resources(output->text);
}

Result<Plan> plan_for(const Invocation& invocation, const Options& options) {
    Plan plan;
    plan.directory = TRY(local_directory(options));
    plan.port = std::to_string(TRY(options.number("port", 0, kPortMax)).value_or(0));
    plan.ready_time = std::chrono::seconds(
        TRY(options.number("timeout", 1, kReadySecondsMax)).value_or(kReadySeconds));
    plan.console = TRY(LocalConsole::Plan::of(options));
    plan.registry_port = TRY(LocalRegistry::port_of(options));
    plan.files = options.operands();
    if (plan.files.empty()) {
        plan.files.push_back(example_file(invocation.bin_directory, kQuickstart));
    }
    if (plan.files.front().empty()) {
        return fail(Errc::not_found, fmt::format("{} is not found; name a file", kQuickstart));
    }
    plan.expected = TRY(resources_in(invocation, plan.files));
    if (options.has("demo")) {
        plan.demo_file = example_file(invocation.bin_directory, kDemoFile);
        if (plan.demo_file.empty()) {
            return fail(Errc::not_found, fmt::format("examples/{} is not found", kDemoFile));
        }
    }
    return plan;
}

// The operator as a child: from its start to its end.
class LocalCluster {
 public:
    LocalCluster(const Invocation& invocation, const Plan& plan)
        : x_invocation(invocation), x_plan(plan) {
        // Before the first thread.
        x_runner.take_signals();
        x_processes = runtime::make_process_runner(x_runner.loop());
    }

    int run() {
        const int code = serve();
        stop();
        return code;
    }

 private:
    bool ended() const { return x_end.has_value(); }
    bool interrupted() const { return x_runner.interrupted() != 0; }
    std::string log_path() const { return x_plan.directory + "/operator.log"; }
    Duration elapsed() { return x_runner.loop().now() - x_started; }

    Status start() {
        std::error_code error;
        fs::create_directories(x_plan.directory, error);
        fs::remove(x_plan.directory + "/api-server.url", error);
        fs::remove(x_plan.directory + kDevFile, error);
        // The log tells of this run; the one before it is kept.
        fs::rename(log_path(), log_path() + ".1", error);
        runtime::ProcessOptions options;
        options.argv = {fmt::format("{}/{}", x_invocation.bin_directory, kOperator), "--local",
                        x_plan.directory, "--port", x_plan.port};
        for (const std::string& file : x_plan.files) {
            options.argv.insert(options.argv.end(), {"--apply", fs::absolute(file).string()});
        }
        for (const std::uint16_t port : kTutorialPorts) {
            // Somebody else's server may have it.
            if (x_runner.network().listen({"127.0.0.1", port}, {}, [](auto) {})) {
                options.argv.insert(options.argv.end(), {"--forward", std::to_string(port)});
                x_forwarded.push_back(port);
            }
        }
        options.environment = runtime::read_environment();
        options.output_path = log_path();
        x_started = x_runner.loop().now();
        x_operator = TRY(
            x_processes->spawn(options, [this](const runtime::ProcessEnd& end) { x_end = end; }));
        return {};
    }

    int serve() {
        const Status started = start();
        if (!started) {
            return failure(x_invocation, started.error().message);
        }
        print_flushed("All files of this run are in {}\nWaiting for the resources of {}\n",
                      x_plan.directory, fmt::join(x_plan.files, ", "));
        const bool listens = x_runner.poll_until(
            [this] {
                return ended() || interrupted() || !api_server_url(x_plan.directory).empty();
            },
            kListenTime);
        if (!listens || ended() || interrupted()) {
            return gave_up("the API server is not listening");
        }
        LocalApi api(x_runner, api_server_url(x_plan.directory));
        if (!all_become_ready(api)) {
            return gave_up(why_not_ready());
        }
        const bool shows = !x_plan.demo_file.empty();
        if (shows) {
            const Status shown =
                run_demo(x_runner, x_invocation.bin_directory, x_kafka.address,
                         {.lines = x_plan.demo_file, .directory = x_plan.directory});
            if (!shown) {
                return gave_up(shown.error().message);
            }
        }
        const bool on_terminal = ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
        const bool stays = !shows || on_terminal;
        const bool serves = stays && !x_kafka.is_stopped;
        const std::string absent =
            stays ? "not started, because the KafkaCluster has spec.stopped"
                  : "not started, because this run is not on a terminal and ends now";
        const std::string registry = serves ? start_registry() : absent;
        print_addresses(serves ? start_console(registry) : absent, registry);
        return stays ? stay() : exit_ok;
    }

    std::string why_not_ready() const {
        const std::string said = last_server_error(x_plan.directory);
        return said.empty() ? x_last_reason : fmt::format("{} ({})", x_last_reason, said);
    }

    // Looks until every declared resource is ready, and says so for each.
    bool all_become_ready(LocalApi& api) {
        ReadyProgress progress(x_plan.expected);
        Instant quiet_since = x_started;
        const Instant end = x_started + x_plan.ready_time;
        while (!ended() && !interrupted() && x_runner.loop().now() < end) {
            const auto resources = api.resources();
            if (!resources) {
                x_last_reason = resources.error().message;
            } else {
                note_addresses(*resources);
                const bool served = all_serve(*resources);
                // Resources in different namespaces can have the same title. All must be ready.
                std::set<std::string> unready;
                for (const ResourceState& resource : *resources) {
                    if (!resource.ready) {
                        unready.insert(resource.title());
                    }
                }
                for (const ResourceState& resource : *resources) {
                    if (resource.ready && unready.contains(resource.title())) {
                        continue;
                    }
                    const std::string news = progress.note(
                        resource.title(), resource.ready && served, resource.message, elapsed());
                    quiet_since = news.empty() ? quiet_since : x_runner.loop().now();
                    fmt::print("{}", news);
                }
                if (progress.complete()) {
                    fmt::print("All ready after {:.1f} s.\n", seconds_of(elapsed()));
                    return true;
                }
                x_last_reason = progress.waiting_for();
            }
            if (x_runner.loop().now() - quiet_since >= kQuietTime) {
                quiet_since = x_runner.loop().now();
                fmt::print("  after {:.0f} s: {}\n", seconds_of(elapsed()), why_not_ready());
            }
            std::fflush(stdout);
            x_runner.run_until([this] { return ended() || interrupted(); }, kLookInterval);
        }
        return false;
    }

    // The conditions of an earlier life of the directory stand until the operator has looked: an address counts when
    // something accepts connections there.
    bool all_serve(const std::vector<ResourceState>& resources) {
        return std::ranges::all_of(resources, [this](const ResourceState& resource) {
            const bool has_address =
                resource.kind == "CoordinatorEnsemble" || resource.kind == "KafkaCluster";
            return !resource.ready || resource.is_stopped || !has_address ||
                   accepts_connections(resource.address);
        });
    }

    bool accepts_connections(const std::string& addresses) {
        const auto endpoints = parse_bootstrap(addresses);
        return endpoints && std::ranges::all_of(*endpoints, [this](const auto& endpoint) {
                   return x_runner.can_connect(endpoint, kConnectTime);
               });
    }

    void note_addresses(const std::vector<ResourceState>& resources) {
        for (const ResourceState& resource : resources) {
            if (resource.kind == "CoordinatorEnsemble") {
                x_coordinator = resource;
            } else if (resource.kind == "KafkaCluster") {
                x_kafka = resource;
            }
        }
    }

    std::string remark_on(std::uint16_t port) const {
        for (const ResourceState* resource : {&x_kafka, &x_coordinator}) {
            if (resource->address.ends_with(fmt::format(":{}", port))) {
                return resource->remark();
            }
        }
        return "";
    }

    std::optional<std::string> why_not_started(std::string_view command) const {
        if (x_kafka.address.empty()) {
            return "not started, because there is no KafkaCluster";
        }
        return x_kafka.demands.empty()
                   ? std::nullopt
                   : std::optional(fmt::format(
                         "not started; give `millrace {}` the listener's settings with --command-config",
                         command));
    }

    // Returns its address, or why it is not there.
    std::string start_console(const std::string& registry) {
        if (auto why = why_not_started("console")) {
            return *why;
        }
        const bool sees_ensemble = x_coordinator.demands.empty() &&
                                   x_coordinator.name == x_kafka.ensemble &&
                                   x_coordinator.namespace_name == x_kafka.namespace_name;
        return x_console.start(
            x_runner, x_plan.console,
            {x_kafka.address, sees_ensemble ? x_coordinator.address : "",
             api_server_url(x_plan.directory), x_kafka.namespace_name, x_kafka.name, registry});
    }

    std::string start_registry() {
        if (!x_kafka.registry.empty()) {
            return x_kafka.registry;
        }
        const auto why = why_not_started("registry");
        return why ? *why : x_registry.start(x_runner, x_plan.registry_port, x_kafka.address);
    }

    void print_addresses(const std::string& console, const std::string& registry) const {
        const std::string bin = shown_path(x_invocation.bin_directory);
        const std::string first = x_kafka.address.substr(0, x_kafka.address.find(','));
        const std::string url = api_server_url(x_plan.directory);
        fmt::print(
            "\n  Kafka       {}\n  ZooKeeper   {}\n  Kubernetes  {}\n  Registry    {}\n"
            "  Console     {}\n\n",
            x_kafka.address + x_kafka.remark(), x_coordinator.address + x_coordinator.remark(), url,
            registry, console);
        for (const std::uint16_t port : kTutorialPorts) {
            if (std::ranges::find(x_forwarded, port) != x_forwarded.end()) {
                fmt::print("  localhost:{} leads there too{}\n", port, remark_on(port));
                continue;
            }
            const std::string user = port_user(port);
            fmt::print("  localhost:{} does not lead to this cluster, because it is in use by {}\n",
                       port, user.empty() ? "another program" : user);
        }
        fmt::print("\nNext, in another terminal:\n");
        if (x_kafka.demands.empty()) {
            fmt::print("  kcat -b {} -L\n", first);
            fmt::print("  {}/kafka-topics.sh --bootstrap-server {} --describe\n", bin, first);
            fmt::print("  {}/millrace consume demo -b {}\n", bin, first);
        }
        if (x_coordinator.demands.empty()) {
            fmt::print("  {}/zkCli.sh -server {} ls /brokers/ids\n", bin, x_coordinator.address);
        } else {
            fmt::print(
                "  kubectl --server {} get secret {}-client-tls   # the certificate for ZooKeeper\n",
                url, x_coordinator.name);
        }
        fmt::print("  kubectl --server {} get millrace\n", url);
        print_flushed("  {}/millrace status --dir {}\n\n", bin, shown_path(x_plan.directory));
    }

    int stay() {
        print_flushed("It runs until Ctrl-C, or until you run: millrace down --dir {}\n",
                      shown_path(x_plan.directory));
        x_runner.run_until([this] { return ended() || interrupted(); });
        if (!ended()) {
            x_registry.stop(x_runner);
        }
        // 0: somebody asked it to end, as `millrace down` does.
        return interrupted() || (x_end->signal == 0 && x_end->exit_code == 0)
                   ? exit_ok
                   : gave_up("the operator ended");
    }

    int gave_up(std::string_view reason) {
        if (interrupted()) {
            fmt::print("\nInterrupted\n");
            return exit_of_signals + x_runner.interrupted();
        }
        if (!ended()) {
            return failure(x_invocation, fmt::format("{}\nThe output of the operator is in {}",
                                                     reason, log_path()));
        }
        return failure(x_invocation,
                       fmt::format("the operator ended with {}\n{}Its output is in {}",
                                   x_end->to_string(), reason_for_end(), log_path()));
    }

    // The error that the operator has reported. It goes on logging while it stops its servers, so
    // that report need not be at the end of its output.
    std::string reason_for_end() const {
        constexpr int kLinesSearched = 10'000;
        constexpr std::string_view kReport = "millrace-operator: ";
        if (x_end->signal != 0) {
            return "";
        }
        const std::string output = last_lines(log_path(), kLinesSearched);
        std::string report;
        bool is_in_report = false;
        for (const std::string_view line : split_text(output, '\n')) {
            if (line.starts_with(kReport)) {
                report = fmt::format("{}\n", line.substr(kReport.size()));
                is_in_report = true;
            } else if (line.empty() || line.starts_with('{')) {
                is_in_report = false;
            } else if (is_in_report) {
                report += fmt::format("{}\n", line);
            }
        }
        return report.empty() ? last_lines(log_path(), kLinesShown) : report;
    }

    void stop() {
        if (!x_operator || ended()) {
            return;
        }
        print_flushed("Stopping\n");
        (void)x_processes->signal(*x_operator, SIGTERM);
        if (x_runner.run_until([this] { return ended(); }, kOperatorStopTime)) {
            fmt::print("Stopped in order. The data stays in {}\n", x_plan.directory);
        } else {
            fmt::print("The operator (process {}) has not exited yet; see {}.\n", x_operator->pid,
                       log_path());
        }
    }

    const Invocation& x_invocation;
    const Plan& x_plan;
    EventRunner x_runner;
    std::unique_ptr<runtime::ProcessRunner> x_processes;
    std::optional<runtime::ProcessId> x_operator;
    std::optional<runtime::ProcessEnd> x_end;
    Instant x_started;
    std::vector<std::uint16_t> x_forwarded;  // ports of localhost that lead into the cluster
    ResourceState x_coordinator;
    ResourceState x_kafka;
    LocalConsole x_console;
    LocalRegistry x_registry;
    std::string x_last_reason = "nothing is declared";
};

}  // namespace

int local_up(const Invocation& invocation) {
    const auto options = read_options(kUpUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto plan = plan_for(invocation, *options);
    if (!plan) {
        return usage_error(invocation, plan.error().message);
    }
    if (const int pid = operator_pid(plan->directory); pid != 0) {
        return failure(invocation,
                       fmt::format("a cluster runs in {} already (operator process {}); see "
                                   "'millrace status' and 'millrace down'",
                                   plan->directory, pid));
    }
    if (dev_address(plan->directory)) {
        return failure(
            invocation,
            fmt::format(
                "the servers of 'millrace dev' run in {0}; name another directory, or stop them with: millrace down --dir {0}",
                shown_path(plan->directory)));
    }
    return LocalCluster(invocation, *plan).run();
}

}  // namespace millrace::cli
