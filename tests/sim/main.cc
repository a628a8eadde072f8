// sim_test: runs seeds of the simulated world, one after the other; prints how to run a failed one again.
#include <fmt/format.h>

#include <unistd.h>
#include <CLI/CLI.hpp>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <ctime>

#include "lib/base/log.h"
#include "tests/sim/accidents/accidents.h"
#include "tests/sim/backup/backup_scenario.h"
#include "tests/sim/estate/estate_scenario.h"
#include "tests/sim/link/link_scenario.h"
#include "tests/sim/registry/registry_scenario.h"
#include "tests/sim/regressions.h"
#include "tests/sim/scenario.h"
#include "tests/sim/scenarios/storage_scenarios.h"
#include "tests/sim/tier/tier_scenario.h"

namespace millrace::sim {

namespace {

constexpr std::size_t kViolationsShown = 10;

struct Arguments {
    std::optional<std::uint64_t> seed;
    std::uint64_t first = 1;
    std::uint64_t count = 20;
    std::uint64_t repeated = 1;
    bool regressions = false;
    bool stops_at_failure = false;
    bool needs_replays = false;
    bool needs_marks = false;
    bool expects_tear = false;
    std::string expected;  // a text in the loss that a negative control has to find
    ScenarioOptions scenario;

    ScenarioOptions with_seed(std::uint64_t number) const {
        ScenarioOptions options = scenario;
        options.seed = number;
        return options;
    }
};

// What to say when a broken invariant ends the process; written by a signal handler, so ready beforehand.
char replay_line[512];

void say_how_to_replay(int) {
    (void)!::write(2, replay_line, std::strlen(replay_line));
}

std::vector<std::string> possible_accidents(const ScenarioOptions& options) {
    if (!options.estate.empty()) {
        return estate::possible_accidents();
    }
    return options.backup == backup::kAccidentScenario ? bucket_accident_names() : accident_names();
}

std::string replay_command(const ScenarioOptions& options) {
    const std::string brokers =
        std::string(options.transactions_v2 ? " --transactions-v2" : "") +
        (options.late_requests ? " --late-requests" : "") +
        (options.consumer_groups ? " --consumer-groups" : "") +
        (options.queues ? " --queues" : "") + (options.features ? " --features" : "") +
        (options.brokers < 0 ? "" : fmt::format(" --brokers {}", options.brokers)) +
        (options.replicas < 0 ? "" : fmt::format(" --replicas {}", options.replicas)) +
        (options.storage.empty() ? "" : " --storage " + options.storage) +
        (options.link.empty() ? "" : " --link " + options.link) +
        (options.tier.empty() ? "" : " --tier " + options.tier) +
        (options.backup.empty() ? "" : " --backup " + options.backup) +
        (options.estate.empty() ? "" : " --estate " + options.estate) +
        (options.registry_failovers == 0
             ? ""
             : fmt::format(" --registry {}", options.registry_failovers)) +
        (options.accidents.empty()
             ? ""
             : fmt::format(" --accidents {}",
                           options.accidents == possible_accidents(options)
                               ? "all"
                               : fmt::to_string(fmt::join(options.accidents, ",")))) +
        (options.situation.empty() ? "" : " --situation " + options.situation);
    return fmt::format("build/release/tests/sim_test --seed {}{}{}{}{} --verbose", options.seed,
                       options.ensemble ? " --ensemble" : "",
                       options.transactions ? " --transactions" : "",
                       options.lying_disks ? " --lying-disks" : "", brokers);
}

Outcome run_seed(const ScenarioOptions& options) {
    const std::string line =
        fmt::format("seed {} aborted; replay: {}\n", options.seed, replay_command(options));
    std::memset(replay_line, 0, sizeof replay_line);
    std::memcpy(replay_line, line.data(), std::min(line.size(), sizeof replay_line - 1));
    if (options.registry_failovers > 0) {
        return schemas::run_registries(options);
    }
    if (!options.estate.empty()) {
        return estate::run_estate(options);
    }
    if (!options.backup.empty()) {
        return backup::run_backups(options);
    }
    if (!options.tier.empty()) {
        return tier::run_tiered_cluster(options);
    }
    return options.link.empty() ? run_scenario(options) : link::run_linked_sites(options);
}

std::string describe(const SituationCounts& situations) {
    std::string text;
    for (const auto& [name, count] : situations) {
        text += fmt::format("; {} {}", name, count);
    }
    return text;
}

bool report(const ScenarioOptions& options, const Outcome& outcome) {
    fmt::print(
        "seed {}: {:.0f} s, {} coordinators, {} leaders, {} brokers, {} elections, {} faults, {} events, hash "
        "{:016x}; acknowledged: {} "
        "writes, {} records, {} commits, {} transactions, {} topics; {} records read, {} watches told, {} sessions "
        "expired, {} reconfigurations, {} removals{}{}{}\n",
        options.seed, outcome.virtual_seconds, outcome.coordinators, outcome.leaders,
        outcome.brokers, outcome.elections, outcome.faults, outcome.events, outcome.trace_hash,
        outcome.writes_acknowledged, outcome.records_acknowledged, outcome.commits_acknowledged,
        outcome.transactions_committed, outcome.topics_made, outcome.records_consumed,
        outcome.watch_events, outcome.sessions_expired, outcome.reconfigurations, outcome.removals,
        outcome.details, describe(outcome.situations),
        outcome.violations.empty() ? "" : "; FAILED");
    for (std::size_t i = 0; i < std::min(outcome.violations.size(), kViolationsShown); ++i) {
        fmt::print("  {}\n", outcome.violations[i]);
    }
    if (outcome.violations.size() > kViolationsShown) {
        fmt::print("  and {} more\n", outcome.violations.size() - kViolationsShown);
    }
    std::fflush(stdout);
    return outcome.violations.empty();
}

// Committed records of an aborted transaction, or a committed transaction without some records.
bool is_torn_transaction(const std::string& violation) {
    return violation.starts_with("aborted read: ") || violation.contains(" records of t");
}

// A negative control passes when the checks find what was planted.
int run_control(const Arguments& arguments) {
    for (std::uint64_t i = 0; i < arguments.count; ++i) {
        const ScenarioOptions options = arguments.with_seed(arguments.first + i);
        const Outcome outcome = run_seed(options);
        report(options, outcome);
        for (const std::string& violation : outcome.violations) {
            const bool is_loss = violation.starts_with("lost: ");
            if (arguments.expects_tear ? is_torn_transaction(violation)
                                       : is_loss && violation.contains(arguments.expected)) {
                fmt::print("the checks noticed the planted fault: {}\n", violation);
                return 0;
            }
        }
    }
    fmt::print("no check noticed the planted fault in {} seeds\n", arguments.count);
    return 1;
}

// Runs the seed once more if asked to, and compares.
bool passes(const ScenarioOptions& options, const Outcome& outcome, bool twice) {
    bool passed = report(options, outcome);
    if (twice) {
        const Outcome again = run_seed(options);
        if (again.trace_hash != outcome.trace_hash || again.events != outcome.events) {
            fmt::print("  the same seed ran differently: {} events, hash {:016x}\n", again.events,
                       again.trace_hash);
            passed = false;
        }
    }
    if (!passed) {
        fmt::print("  replay: {}\n", replay_command(options));
    }
    return passed;
}

double cpu_seconds() {
    return static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
}

// Prints how often each mark was reached.
bool has_all_marks(const SituationCounts& reached) {
    std::vector<std::string> missing = estate::mark_names();
    std::erase_if(missing, [&](const std::string& name) { return reached.contains(name); });
    fmt::print("{} marks were reached{}\n", reached.size(), describe(reached));
    if (!missing.empty()) {
        fmt::print("no seed has reached {}\n", fmt::join(missing, ", "));
    }
    return missing.empty();
}

int run_all(const Arguments& arguments) {
    std::vector<std::uint64_t> seeds;
    if (arguments.regressions) {
        seeds.assign(std::begin(kRegressions), std::end(kRegressions));
    } else {
        for (std::uint64_t i = 0; i < arguments.count; ++i) {
            seeds.push_back(arguments.first + i);
        }
    }
    std::uint64_t run = 0;
    std::uint64_t failed = 0;
    std::size_t power_losses = 0;
    std::size_t replays = 0;
    SituationCounts reached;
    for (const std::uint64_t seed : seeds) {
        const ScenarioOptions options = arguments.with_seed(seed);
        const Outcome outcome = run_seed(options);
        failed += passes(options, outcome, run < arguments.repeated) ? 0 : 1;
        power_losses += outcome.power_losses;
        replays += outcome.replays;
        for (const auto& [name, count] : outcome.situations) {
            reached[name] += count;
        }
        ++run;
        if (failed > 0 && arguments.stops_at_failure) {
            break;
        }
    }
    fmt::print(
        "{} of {} seeds passed, through {} power losses of servers and {} replays of journals, {:.1f} s of CPU\n",
        run - failed, run, power_losses, replays, cpu_seconds());
    if (arguments.needs_replays && !arguments.seed && replays == 0) {
        fmt::print("no start needed the records of a journal\n");
        return 1;
    }
    if (arguments.needs_marks && !has_all_marks(reached)) {
        return 1;
    }
    const bool has_accident =
        std::ranges::any_of(arguments.scenario.accidents,
                            [&](const std::string& name) { return reached.contains(name); });
    if (!arguments.scenario.accidents.empty() && !arguments.seed && !has_accident) {
        fmt::print("no accident was possible; run more seeds, or a world with several replicas\n");
        return 1;
    }
    if (!arguments.scenario.situation.empty() && !reached.contains(arguments.scenario.situation)) {
        fmt::print(
            "the situation {} did not occur; run more seeds, and choose some whose line names it\n",
            arguments.scenario.situation);
        return 1;
    }
    return failed == 0 ? 0 : 1;
}

// Returns false if a name is not that of an accident of the chosen world.
bool resolve_accidents(ScenarioOptions& scenario) {
    const std::vector<std::string> possible = possible_accidents(scenario);
    for (const std::string& name : scenario.accidents) {
        if (name != "all" && std::ranges::count(possible, name) == 0) {
            fmt::print(stderr, "this world has no accident '{}'; choose all, or some of {}\n", name,
                       fmt::join(possible, ","));
            return false;
        }
    }
    if (std::ranges::count(scenario.accidents, "all") > 0 ||
        (scenario.accidents.empty() && scenario.backup == backup::kAccidentScenario)) {
        scenario.accidents = possible;
    }
    return true;
}

// These worlds choose their own servers and clients.
void add_worlds(CLI::App& app, ScenarioOptions& scenario) {
    const std::array worlds{
        app.add_option("--link", scenario.link,
                       "a scenario with two clusters and a link between them")
            ->check(CLI::IsMember(link::scenario_names())),
        app.add_option("--tier", scenario.tier, "a scenario with three brokers and a bucket")
            ->check(CLI::IsMember(tier::scenario_names())),
        app.add_option("--backup", scenario.backup,
                       "a scenario with a backup, whose cuts are restored")
            ->check(CLI::IsMember(backup::scenario_names())),
        app.add_option("--estate", scenario.estate,
                       "two sites with all features, and an operator's commands in any order")
            ->check(CLI::IsMember(estate::scenario_names())),
        app.add_option("--registry", scenario.registry_failovers,
                       "schema registries, whose writer changes so often in each seed")
            ->check(CLI::PositiveNumber)};
    for (CLI::Option* const world : worlds) {
        world->excludes("--ensemble", "--transactions", "--transactions-v2", "--queues",
                        "--consumer-groups", "--features", "--brokers", "--replicas", "--storage");
        for (CLI::Option* const other : worlds) {
            if (other != world) {
                world->excludes(other);
            }
        }
    }
}

}  // namespace

}  // namespace millrace::sim

int main(int argc, char** argv) {
    millrace::sim::Arguments arguments;
    millrace::sim::ScenarioOptions& scenario = arguments.scenario;
    CLI::App app("Runs the servers in a simulated world.");
    app.add_option("--seed", arguments.seed, "run this seed alone, once");
    app.add_option("--first", arguments.first, "the first seed of a series");
    app.add_option("--seeds", arguments.count, "how many seeds");
    app.add_option("--repeated", arguments.repeated, "run so many of them twice and compare");
    app.add_flag("--ensemble", scenario.ensemble, "several coordinators instead of one");
    app.add_flag("--transactions", scenario.transactions, "producers write in transactions");
    app.add_flag("--transactions-v2", scenario.transactions_v2,
                 "the same with version 2 of the protocol, late requests and overflowing epochs");
    app.add_flag("--late-requests", scenario.late_requests,
                 "requests of the old transaction protocol are delayed and repeated too")
        ->needs("--transactions");
    app.add_flag("--queues", scenario.queues, "a share group consumes the records");
    app.add_flag("--consumer-groups", scenario.consumer_groups, "members use the consumer protocol")
        ->excludes("--transactions", "--transactions-v2", "--queues");
    app.add_flag("--features", scenario.features, "the feature levels are raised and lowered")
        ->excludes("--transactions-v2", "--queues", "--consumer-groups");
    app.add_option("--brokers", scenario.brokers, "how many brokers; -1: drawn from the seed");
    app.add_option("--replicas", scenario.replicas,
                   "how many replicas a partition has; -1: drawn from the seed");
    app.add_option("--storage", scenario.storage, "a storage scenario with three brokers")
        ->check(CLI::IsMember(millrace::sim::storage_scenario_names()))
        ->excludes("--ensemble", "--brokers");
    millrace::sim::add_worlds(app, scenario);
    app.add_option("--accidents", scenario.accidents,
                   "what people do to the disks or to the bucket: all, or names from the README")
        ->delimiter(',');
    app.add_option("--expect-loss", arguments.expected,
                   "passes when a check reports a loss with this text");
    app.add_flag("--expect-torn", arguments.expects_tear,
                 "passes when a check reports a torn transaction");
    app.add_flag("--expect-replays", arguments.needs_replays,
                 "a series fails unless some start needs the records of a journal");
    app.add_flag("--expect-marks", arguments.needs_marks,
                 "a series fails unless it reaches every command, stop and accident")
        ->needs("--estate");
    app.add_option("--situation", scenario.situation,
                   "provokes a rare situation, and fails unless it occurs in some seed")
        ->check(CLI::IsMember(millrace::sim::situation_names()));
    app.add_flag("--abort", arguments.stops_at_failure, "end a series at its first failed seed");
    app.add_flag("--regressions", arguments.regressions, "the seeds that failed once");
    app.add_flag("--lying-disks", scenario.lying_disks,
                 "disks make nothing durable; passes when a check notices")
        ->excludes("--link", "--tier", "--backup", "--estate", "--registry");
    app.add_flag("--verbose", scenario.verbose, "print every event and the servers' log");
    CLI11_PARSE(app, argc, argv);
    if (!millrace::sim::resolve_accidents(scenario)) {
        return 2;
    }
    scenario.transactions = scenario.transactions || scenario.transactions_v2;
    if (arguments.seed) {
        arguments.first = *arguments.seed;
        arguments.count = 1;
        arguments.repeated = 0;
    }
    std::signal(SIGABRT, millrace::sim::say_how_to_replay);
    millrace::configure_log(
        scenario.verbose ? millrace::LogLevel::debug : millrace::LogLevel::error,
        millrace::LogFormat::text);
    const bool is_control =
        scenario.lying_disks || arguments.expects_tear || !arguments.expected.empty();
    return is_control ? millrace::sim::run_control(arguments) : millrace::sim::run_all(arguments);
}
