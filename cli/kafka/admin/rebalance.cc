// millrace rebalance: plans how to even out the partitions of a cluster, and carries the plan out.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <cstdio>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"
#include "lib/rebalance/admin.h"
#include "lib/rebalance/planner.h"

namespace millrace::cli {
namespace {

using rebalance::bytes_text;
using rebalance::Mode;
using rebalance::Snapshot;
using Moves = std::vector<rebalance::Move>;

constexpr std::array kRebalanceOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"add-brokers", "id,...", "Move replicas only to these brokers."},
    Option{"remove-brokers", "id,...", "Move all replicas off these brokers, and no others."},
    Option{"leaders", "", "Balance only the leaders; no data is moved."},
    Option{"disks", "", "Balance the log directories of each broker."},
    Option{"exclude-topics", "name,...", "Leave these topics as they are; name* is a prefix."},
    Option{"max-bytes", "bytes", "The maximum amount of data to copy."},
    Option{"execute", "", "Execute the plan. Ctrl-C cancels the active moves."},
    Option{
        "throttle", "bytes",
        "The replication throttle of each broker in bytes per second; 0: no limit. Default: 100000000, adapted to the load."},
    Option{"max-moves-per-broker", "count",
           "Partitions that a broker sends or receives at once; default: 5."},
};
constexpr Usage kRebalanceUsage{
    .program = "millrace rebalance",
    .summary =
        "Balances disk usage, traffic, replicas and leaders. Without --execute it prints the plan.",
    .options = kRebalanceOptions,
    .operands = "",
    .examples =
        "  millrace rebalance --bootstrap-server localhost:9092\n"
        "  millrace rebalance --bootstrap-server localhost:9092 --remove-brokers 3 --execute\n",
};

constexpr std::int64_t kDefaultThrottle = 100'000'000;
constexpr int kFailuresMax = 10;  // steps in a row

struct Task {
    Mode mode = Mode::full;
    rebalance::BrokerIds brokers;
    bool evens_disks = false;  // in place of the mode
    rebalance::Restrictions restrictions;
    rebalance::Limits limits;
    bool executes = false;
};

Result<Task> task_of(const Options& options) {
    if (!options.has("bootstrap-server")) {
        return invalid("--bootstrap-server is needed");
    }
    Task task{.mode = options.has("leaders") ? Mode::leaders : Mode::full,
              .evens_disks = options.has("disks"),
              .executes = options.has("execute")};
    for (const auto& [name, mode] :
         {std::pair("add-brokers", Mode::add), std::pair("remove-brokers", Mode::remove)}) {
        const std::optional<std::string> list = options.text(name);
        if (!list) {
            continue;
        }
        if (std::exchange(task.mode, mode) != Mode::full) {
            return invalid("give at most one of --add-brokers, --remove-brokers and --leaders");
        }
        for (const std::string_view word : java::parse_list(*list)) {
            task.brokers.push_back(java::parse_int32(word).value_or(-1));
        }
        if (task.brokers.empty() || std::ranges::min(task.brokers) < 0) {
            return invalid("--{} takes broker ids such as 3,4, not '{}'", name, *list);
        }
    }
    if (task.evens_disks && task.mode != Mode::full) {
        return invalid("--disks cannot be used with --add-brokers, --remove-brokers or --leaders");
    }
    const std::string excluded = options.text("exclude-topics").value_or("");
    for (const std::string_view name : java::parse_list(excluded)) {
        task.restrictions.excluded_topics.emplace_back(name);
    }
    task.restrictions.bytes_max = TRY(options.number("max-bytes", 0, INT64_MAX));
    if (task.restrictions.bytes_max && task.mode == Mode::remove) {
        return invalid(
            "--max-bytes cannot be used with --remove-brokers: all their replicas have to move");
    }
    task.limits.throttle = TRY(options.number("throttle", 0, INT64_MAX)).value_or(kDefaultThrottle);
    task.limits.adapts = !options.has("throttle");
    task.limits.moves_per_broker =
        TRY(options.number("max-moves-per-broker", 1, rebalance::kBatchMax))
            .value_or(task.limits.moves_per_broker);
    return task;
}

void print_brokers(const rebalance::Plan& plan, const Snapshot& snapshot) {
    constexpr std::string_view kRow = "{:<7}{:<7}{:>9}{:>9}{:>10}{:>6}{:>10}{:>10}{:>12}{:>6}\n";
    const auto share = [](std::optional<double> value) {
        return value ? fmt::format("{:.0f}%", *value * 100) : "-";
    };
    const auto rate = [&](std::int64_t bytes) {
        return snapshot.has_traffic ? bytes_text(bytes) : "-";
    };
    const auto row = [&](std::int32_t id, const char* when, const rebalance::Figures& one) {
        fmt::print(kRow, id, when, one.replicas, one.leaders, bytes_text(one.bytes),
                   share(one.fill), rate(one.bytes_in), rate(one.bytes_out),
                   snapshot.is_measured ? std::to_string(one.requests) : "-", share(one.busy));
    };
    fmt::print(kRow, "BROKER", "", "REPLICAS", "LEADERS", "DISK", "FILL", "IN/S", "OUT/S",
               "REQUESTS/S", "LOOP");
    for (const auto& [id, before] : plan.brokers_before) {
        row(id, plan.moves.empty() ? "now" : "before", before);
        if (!plan.moves.empty()) {
            row(id, "after",
                plan.brokers_after.contains(id) ? plan.brokers_after.at(id) : rebalance::Figures());
        }
    }
    fmt::print("The load is {}\n", plan.load);
    for (const kafka::TopicPartition& name : plan.too_hot) {
        fmt::print(
            "Partition {} alone has more than a broker's share of the load. Spread its records over more partitions.\n",
            name.to_string());
    }
}

class Rebalancer {
 public:
    Rebalancer(AdminSession& session, Task task) : x_session(session), x_task(std::move(task)) {}

    // Brokers that are emptied may get new partitions meanwhile: they are planned for until nothing is left.
    Status run() {
        rebalance::Plan plan = TRY(propose());
        while (x_task.executes && !plan.moves.empty()) {
            TRY(execute(plan.moves));
            if (x_task.mode != Mode::remove) {
                break;
            }
            plan = TRY(propose());
        }
        if (!x_task.executes && !plan.moves.empty()) {
            fmt::print("Nothing was changed; --execute carries the plan out.\n");
        }
        if (!plan.blocked.empty()) {
            return fail(Errc::conflict,
                        fmt::format("{} partitions cannot move:\n{}", plan.blocked.size(),
                                    fmt::join(plan.blocked, "\n")));
        }
        return {};
    }

 private:
    Result<Snapshot> observe() {
        return x_session.runner().await<Result<Snapshot>>([this](auto then) {
            rebalance::observe(x_session.cluster(), then, x_task.evens_disks);
        });
    }
    Snapshot with_load(Snapshot snapshot) {
        return x_session.runner().await<Snapshot>([&](const auto& then) {
            observe_load(x_session.cluster(), std::move(snapshot), then);
        });
    }
    Status apply(const rebalance::Changes& changes) {
        return x_session.runner().await<Status>(
            [&](auto then) { rebalance::apply(x_session.cluster(), changes, then); });
    }

    Result<rebalance::Plan> propose() {
        Snapshot snapshot = TRY(observe());
        if (x_task.mode == Mode::remove) {
            snapshot = with_load(std::move(snapshot));
        } else if (!x_task.evens_disks) {
            snapshot = x_session.runner().await<Snapshot>([&](auto then) {
                observe_traffic(x_session.cluster(), std::move(snapshot),
                                x_session.runner().loop().wall_now(), then);
            });
        }
        rebalance::Plan plan =
            TRY(x_task.evens_disks
                    ? plan_directories(snapshot, x_task.restrictions)
                    : rebalance::plan(snapshot, x_task.mode, x_task.brokers, x_task.restrictions));
        for (const rebalance::Move& move : plan.moves) {
            fmt::print(
                "{}: {} -> {}\n", move.partition.to_string(), fmt::join(move.from, ","),
                move.directory.empty() ? fmt::to_string(fmt::join(move.to, ",")) : move.directory);
        }
        if (plan.moves.empty()) {
            fmt::print("{}. Per broker: {}\n",
                       plan.blocked.empty() ? "Nothing to move" : "No move is possible",
                       plan.after);
        } else {
            fmt::print("{} moves, {} to copy\nPer broker before: {}\nPer broker after:  {}\n",
                       plan.moves.size(),
                       bytes_text(next_step(snapshot, plan.moves, {}, 0).bytes_left), plan.before,
                       plan.after);
        }
        if (!x_task.evens_disks) {
            print_brokers(plan, snapshot);
        }
        return plan;
    }

    // True when the plan is complete.
    Result<bool> step(const Moves& moves) {
        const Snapshot snapshot = with_load(TRY(observe()));
        const rebalance::Step next = next_step(snapshot, moves, x_task.limits, x_throttle_set);
        TRY(apply(next.changes));
        x_throttle_set = next.changes.throttle ? next.changes.throttle->rate : x_throttle_set;
        x_pause = rebalance::step_pause(snapshot);
        const std::string progress = progress_text(next, moves.size());
        if (std::exchange(x_shown, progress) != progress) {
            fmt::print("{}\n", progress);
            std::fflush(stdout);
        }
        return next.done == moves.size();
    }

    Status execute(const Moves& moves) {
        EventRunner& runner = x_session.runner();
        for (int failures = 0; failures < kFailuresMax && runner.interrupted() == 0;) {
            const Result<bool> is_complete = step(moves);
            if (!is_complete) {
                fmt::print(stderr, "{}\n", is_complete.error().message);
            } else if (*is_complete) {
                return {};
            }
            failures = is_complete ? 0 : failures + 1;
            runner.run_until([&runner] { return runner.interrupted() != 0; }, x_pause);
        }
        const Status stopped = cancel(moves);
        return fail(
            Errc::conflict,
            stopped
                ? "stopped: the moves under way are cancelled and the throttle is removed"
                : "moves and their throttle may be left (see kafka-reassign-partitions.sh --list): " +
                      stopped.error().message);
    }

    Status cancel(const Moves& moves) {
        const Snapshot snapshot = TRY(observe());
        return apply(stop(snapshot, moves, x_task.limits.throttle > 0));
    }

    AdminSession& x_session;
    Task x_task;
    std::int64_t x_throttle_set = 0;
    Duration x_pause = 1s;
    std::string x_shown;  // the last line of progress
};

}  // namespace

int rebalance_cluster(const Invocation& invocation) {
    const auto options = read_options(kRebalanceUsage, invocation);
    if (!options) {
        return options.error();
    }
    const Result<Task> task = task_of(*options);
    if (!task) {
        return usage_error(invocation, task.error().message);
    }
    const auto session = AdminSession::open(*options);
    if (!session) {
        return usage_error(invocation, session.error().message);
    }
    EventRunner& runner = (*session)->runner();
    if (task->executes) {
        runner.take_signals();
    }
    const Status done = Rebalancer(**session, *task).run();
    const int code = done ? exit_ok : failure(invocation, done.error().message);
    return runner.interrupted() == 0 ? code : exit_of_signals + runner.interrupted();
}

}  // namespace millrace::cli
