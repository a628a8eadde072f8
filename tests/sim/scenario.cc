#include "tests/sim/scenario.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/accidents/aftermath.h"
#include "tests/sim/ensemble_checks.h"
#include "tests/sim/faults.h"
#include "tests/sim/kafka_workload.h"
#include "tests/sim/scenarios/storage_scenarios.h"
#include "tests/sim/servers.h"
#include "tests/sim/world.h"
#include "tests/sim/zk_workload.h"

namespace millrace::sim {

namespace {

constexpr Duration kRestart = 1s;  // of a server that ended by itself
constexpr Duration kStartMax = 15s;
// Election, sessions that must expire, a broker that waits for the end of its former session, back-offs.
constexpr Duration kProgressMax = 60s;
constexpr Duration kLyingFrom = 1s;
constexpr Duration kReadMax = 90s;
// Sessions of clients that lost theirs run out within this time.
constexpr Duration kExpiryMax = 25s;
// From the end of the last fault until an ensemble serves as a whole: a slow start, and elections.
constexpr Duration kUnitedMax = 40s;

class Scenario {
 public:
    explicit Scenario(const ScenarioOptions& options)
        : x_options(options),
          x_world(options.seed, options.accidents),
          x_checks(x_world),
          x_zk([this](std::string what) { x_world.violation(std::move(what)); }, options.ensemble),
          x_kafka([this](std::string what) { x_world.violation(std::move(what)); }),
          x_removals(x_world, x_kafka),
          x_replica_checks(x_world, x_kafka, x_removals),
          x_journal_checks(x_world),
          x_storage(make_storage_scenario(options.storage,
                                          {x_world, x_kafka, x_replica_checks, x_removals})),
          x_aftermath(make_aftermath({x_world, x_kafka, x_replica_checks, x_removals})) {
        x_world.trace().set_verbose(options.verbose);
        const std::uint64_t drawn = x_world.random().below(10);
        const bool needs_brokers =
            options.transactions || options.consumer_groups || options.queues;
        x_brokers = needs_brokers ? (drawn < 2 ? 1 : 3) : drawn < 2 ? 0 : drawn < 6 ? 1 : 3;
        if (options.brokers >= 0 || options.ensemble) {
            x_brokers = std::max(options.brokers, 0);
        }
        const bool is_replicated = x_brokers == 3 && x_world.random().chance(0.7);
        x_kafka.replicas = static_cast<std::int16_t>(options.replicas >= 0 ? options.replicas
                                                     : is_replicated       ? 3
                                                                           : 1);
        x_kafka.is_compacted = x_world.random().chance(0.5);
        x_kafka.is_transactional = options.transactions;
        x_kafka.uses_version_2 = options.transactions_v2;
        x_kafka.has_late_requests = options.late_requests;
        if (!options.storage.empty()) {
            x_brokers = std::ssize(kStorageBrokers);
            x_storage->choose_workload(options.replicas);
        }
    }

    Outcome run() {
        x_world.situations().provoke(x_options.situation);
        add_servers();
        if (x_storage->keeps_znodes()) {
            add_zk_clients();
        }
        if (x_brokers > 0 && x_options.transactions) {
            add_transactional_clients();
        } else if (x_brokers > 0 && (x_options.consumer_groups || x_options.queues)) {
            add_kafka_client("topics", kafka_topic_maker(x_world, "topics", x_kafka));
            draw_mover();
        } else if (x_brokers > 0) {
            add_kafka_clients();
        }
        if (x_brokers > 0 && (x_options.consumer_groups || x_options.queues)) {
            add_group_clients();
        }
        if (x_brokers > 0 && x_options.features) {
            add_kafka_client("features", kafka_feature_switcher(x_world, "features", x_kafka));
        }
        Random& random = x_world.random();
        const Duration fault_time = std::chrono::milliseconds(random.between(12'000, 30'000));
        Faults faults(x_world,
                      {x_servers, x_clients,
                       x_options.ensemble ? x_zk.coordinators : std::vector<std::string>()});
        faults.plan(2s, fault_time - 1s, x_options.lying_disks);
        x_storage->plan(fault_time);
        x_world.run_for(fault_time);
        x_zk.reconfigures = false;
        x_storage->heal();
        faults.heal();
        x_storage->when_healed();
        if (await_unity() && await_progress() && read_and_check()) {
            x_storage->finish();
            x_aftermath->finish();
        }
        return outcome(faults.planned());
    }

 private:
    Outcome outcome(std::size_t faults) {
        const auto made = std::ranges::count_if(
            x_kafka.topics, [](const auto& topic) { return topic.second.is_made; });
        std::size_t power_losses = 0;
        for (const std::string& server : x_servers) {
            power_losses += x_world.power_losses(server);
        }
        return {.violations = x_world.violations(),
                .trace_hash = x_world.trace_hash(),
                .events = x_world.trace().events(),
                .coordinators = x_zk.coordinators.size(),
                .brokers = static_cast<std::size_t>(x_brokers),
                .leaders = x_checks.leaders(),
                .elections = x_replica_checks.elections(),
                .writes_acknowledged = x_zk.history.acknowledged(),
                .records_acknowledged = x_kafka.history.acknowledged(),
                .records_consumed =
                    x_kafka.history.consumed_count() + x_kafka.transactions.consumed_count(),
                .commits_acknowledged = x_kafka.group.acknowledged(),
                .transactions_committed = x_kafka.transactions.committed(),
                .details = details(),
                .topics_made = static_cast<std::size_t>(made),
                .watch_events = x_zk.events,
                .sessions_expired = x_zk.expirations,
                .reconfigurations = x_zk.reconfigurations,
                .removals = x_removals.checked(),
                .faults = faults,
                .power_losses = power_losses,
                .replays = x_journal_checks.replays(),
                .situations = x_world.situations().counts(),
                .virtual_seconds = static_cast<double>(x_world.now().since_start.count()) * 1e-9};
    }

    std::string details() const {
        std::string text;
        for (const auto& [what, count] : x_kafka.counts) {
            text += fmt::format(", {} {}", count, what);
        }
        if (x_options.consumer_groups) {
            text += fmt::format(", {} owners", x_kafka.owners.confirmed_count());
        }
        if (x_options.queues) {
            text += fmt::format(", {} records accepted", x_kafka.queue.accepted());
        }
        return text;
    }

    void add_client(const std::string& name, MakeProgram make) {
        x_world.add_machine(name, {}, std::move(make));
        x_world.start(name);
        x_clients.push_back(name);
    }

    void add_server(const std::string& name, MachineOptions options, MakeProgram make) {
        x_servers.push_back(name);
        x_world.add_machine(name, std::move(options), std::move(make));
        x_storage->prepare_disk(name);
        x_aftermath->prepare_disk(name);
        x_world.start(name);
        if (x_options.lying_disks) {
            // What the first start writes is safe: the servers start again, with less than they acknowledged.
            x_world.events().after(kLyingFrom,
                                   [this, name] { x_world.disk(name).set_lying(true); });
        }
    }

    void add_coordinators(const MachineOptions& machine) {
        Random& random = x_world.random();
        if (!x_options.ensemble) {
            x_zk.coordinators.emplace_back("coordinator");
            add_server("coordinator", machine,
                       coordinator_program(draw_coordinator_options(random)));
            return;
        }
        for (const auto& [name, options] : draw_ensemble(random)) {
            x_zk.coordinators.push_back(name);
            x_zk.behind_max = options.ensemble->sync_limit + options.tick;
            x_zk.reconfigures = options.reconfig_enabled;
            add_server(name, machine, member_program(options, name, x_checks));
        }
    }

    void add_servers() {
        Random& random = x_world.random();
        MachineOptions options{.restart_after = kRestart, .start_max = kStartMax};
        add_coordinators(options);
        options.may_end = broker_may_end;
        options.tears_sectors = true;
        ConfigSource settings =
            draw_broker_settings(random, x_zk.connect_string(), x_kafka.replicas);
        x_storage->configure(settings, options);
        x_aftermath->configure(settings, options);
        // Requests of version 2 must also be safe while the level is not raised.
        if (x_options.consumer_groups || x_options.queues ||
            (x_options.transactions_v2 && random.chance(0.7))) {
            add_feature_settings(settings, random, x_kafka.replicas);
        }
        // A restore of the coordinators could take the dead-letter topic away.
        if (x_options.queues && x_options.storage.empty() && random.chance(0.7)) {
            x_kafka.has_dead_letters = true;
            settings.entries.push_back(
                {"errors.deadletterqueue.auto.create.topics.enable", "true"});
            settings.entries.push_back(
                {"default.replication.factor", std::to_string(x_kafka.replicas)});
        }
        const bool overflows = x_options.transactions_v2 && random.chance(0.7);
        const auto first_epoch =
            static_cast<std::int16_t>(overflows ? INT16_MAX - random.between(1, 12) : 0);
        for (int id = 1; id <= x_brokers; ++id) {
            const std::string name = fmt::format("broker-{}", id);
            add_server(name, options,
                       broker_program(settings, id, name, x_replica_checks, x_journal_checks,
                                      x_world.situations(), first_epoch));
            x_journal_checks.watch(name);
            x_kafka.bootstrap.push_back({name, kKafkaPort});
        }
    }

    void add_zk_clients() {
        const std::uint64_t clients = 1 + x_world.random().below(x_brokers == 0 ? 4 : 2);
        for (std::uint64_t i = 0; i < clients; ++i) {
            const std::string name = fmt::format("zk-{}", i);
            add_client(name, zk_client(x_world, name, i == 0, x_zk));
            x_zk_clients.push_back(name);
        }
        if (x_zk.reconfigures) {
            add_client("reconfigurer", zk_reconfigurer(x_zk));
        }
    }

    // One that has to make progress.
    void add_kafka_client(const std::string& name, MakeProgram make) {
        add_client(name, std::move(make));
        x_kafka_clients.push_back(name);
    }

    void draw_mover() {
        if (x_kafka.replicas == 3 && x_storage->allows_reassignment() &&
            x_aftermath->allows_reassignment() && x_world.random().chance(0.5)) {
            add_kafka_client("mover", kafka_mover(x_world, "mover", x_kafka));
        }
    }

    void add_kafka_clients() {
        Random& random = x_world.random();
        add_kafka_client("topics", kafka_topic_maker(x_world, "topics", x_kafka));
        for (const std::int16_t acks : {std::int16_t{-1}, std::int16_t{1}}) {
            const std::string name = acks == 1 ? "producer-one" : "producer-all";
            if (random.chance(0.7)) {
                add_kafka_client(name, kafka_producer(x_world, name, acks, x_kafka));
            }
        }
        draw_mover();
        if (x_storage->keeps_producer_state()) {
            add_kafka_client("idempotent",
                             kafka_idempotent_producer(x_world, "idempotent", x_kafka));
        } else {
            add_kafka_client("producer", kafka_producer(x_world, "producer", -1, x_kafka));
        }
        const std::uint64_t members = random.below(4);
        for (std::uint64_t i = 0; i < members; ++i) {
            const std::string name = fmt::format("member-{}", i);
            add_kafka_client(name, kafka_member(x_world, name, x_kafka));
        }
        add_client("consumer", kafka_consumer(x_world, x_kafka));
    }

    // Each counter has a producer, and some have a second one.
    void add_transactional_clients() {
        add_kafka_client("topics", kafka_topic_maker(x_world, "topics", x_kafka));
        draw_mover();
        const std::int64_t producers = x_world.random().between(kCounters, 2 * kCounters);
        for (std::int32_t i = 0; i < producers; ++i) {
            const std::string name = fmt::format("producer-{}", i);
            add_kafka_client(name,
                             kafka_transactional_producer(x_world, name, i % kCounters, x_kafka));
        }
        add_client("consumer", kafka_consumer(x_world, x_kafka));
    }

    // The members of a consumer group or of a share group, which must work on every partition.
    void add_group_clients() {
        Random& random = x_world.random();
        x_kafka.classic_share = random.chance(0.5) ? 0.4 : 0;
        if (x_options.queues && !x_options.transactions) {
            add_kafka_client("idempotent",
                             kafka_idempotent_producer(x_world, "idempotent", x_kafka));
        }
        const std::int64_t members = random.between(2, 4);
        for (std::int64_t i = 0; i < members; ++i) {
            const std::string name = fmt::format("member-{}", i);
            add_kafka_client(name, x_options.queues
                                       ? kafka_share_consumer(x_world, name, x_kafka)
                                       : kafka_consumer_member(x_world, name, x_kafka));
        }
        for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
            x_kafka_clients.push_back(partition_progress(partition));
        }
    }

    // Clients that got nothing answered that they asked for since then.
    std::vector<std::string> stuck(Instant since) const {
        std::vector<std::string> names;
        const auto collect = [&](const auto& clients, const auto& answered) {
            for (const std::string& name : clients) {
                const auto found = answered.find(name);
                if (found == answered.end() || found->second < since) {
                    names.push_back(name);
                }
            }
        };
        collect(x_zk_clients, x_zk.answered_since);
        collect(x_kafka_clients, x_kafka.answered_since);
        return names;
    }

    std::vector<std::string> waiting() const {
        std::vector<std::string> names;
        for (const std::string& name : x_zk_clients) {
            if (!x_zk.closed.contains(name)) {
                names.push_back(name);
            }
        }
        for (const auto& [name, outstanding] : x_kafka.outstanding) {
            if (outstanding > 0) {
                names.push_back(name);
            }
        }
        return names;
    }

    bool await_unity() {
        if (!x_options.ensemble ||
            x_world.run_until([this] { return x_checks.division().empty(); }, kUnitedMax)) {
            return true;
        }
        x_world.violation(fmt::format("{} s after the last fault {}", to_millis(kUnitedMax) / 1'000,
                                      x_checks.division()));
        return false;
    }

    bool await_progress() {
        const Instant since = x_world.now();
        if (!x_world.run_until([&] { return stuck(since).empty(); }, kProgressMax)) {
            x_world.violation(fmt::format("no progress within {} s after the last fault: {}",
                                          to_millis(kProgressMax) / 1'000,
                                          fmt::join(stuck(since), ", ")));
            return false;
        }
        x_zk.issuing = false;
        x_kafka.issuing = false;
        if (!x_world.run_until([&] { return waiting().empty(); }, kProgressMax)) {
            x_world.violation(
                fmt::format("requests stayed without an answer: {}", fmt::join(waiting(), ", ")));
            return false;
        }
        return true;
    }

    // Returns false when the final state cannot be read. All clients are down afterwards.
    bool read_and_check() {
        x_world.run_for(kExpiryMax);
        x_storage->when_quiet();
        x_aftermath->when_quiet();
        if (x_options.ensemble && x_checks.division() + x_checks.difference() != "") {
            x_world.violation(
                fmt::format("all is quiet: {} {}", x_checks.division(), x_checks.difference()));
        }
        if (x_kafka.has_dead_letters) {
            check_dead_letters();
        }
        ZkFinal zk;
        KafkaFinal kafka;
        zk.done = !x_storage->keeps_znodes();
        if (!zk.done) {
            add_client("zk-reader", zk_reader(x_zk, zk));
        }
        if (x_brokers > 0) {
            add_client("reader", kafka_reader(x_world, x_kafka, kafka));
        }
        const bool is_read = x_world.run_until(
            [&] { return zk.done && (x_brokers == 0 || kafka.done()); }, kReadMax);
        for (const std::string& name : x_clients) {
            x_world.crash(name, CrashKind::power);  // the readers refer to zk and kafka
        }
        if (!is_read) {
            x_world.violation(fmt::format(
                "the final state could not be read: {} of {} partitions, offsets {}, topics {}",
                kafka.ends.size(), kPartitions, kafka.is_committed_read, kafka.are_topics_read));
            return false;
        }
        if (x_storage->keeps_znodes()) {
            x_zk.history.check_final(zk.nodes, zk_paths_together());
        }
        for (const std::string& name : zk.ephemerals) {
            x_world.violation("an ephemeral node outlived its session: /w/eph/" + name);
        }
        if (x_brokers > 0) {
            check_records(kafka);
            check_topics(kafka);
        }
        return true;
    }

    void check_dead_letters() {
        add_client("letters", kafka_letter_reader(x_world, x_kafka));
        const Instant deadline = x_world.now() + kReadMax;
        while (x_kafka.queue.missing_letter() && x_world.now() < deadline) {
            x_world.run_for(1s);
        }
        if (const auto place = x_kafka.queue.missing_letter()) {
            x_world.violation(fmt::format("lost: offset {} of partition {} has no dead letter",
                                          place->second, place->first));
        }
    }

    void check_records(KafkaFinal& kafka) {
        if (x_options.queues) {
            x_kafka.queue.check_final(kafka.logs);
        }
        if (x_options.transactions) {
            x_kafka.transactions.check_final(kafka.logs, kafka.committed);
            return;
        }
        for (std::int32_t i = 0; i < kPartitions; ++i) {
            x_kafka.history.check_final(i, kafka.logs[i], x_kafka.deletable_end[i]);
            x_kafka.group.offset_read(i, x_kafka.group.floor(i), kafka.committed[i]);
        }
    }

    void check_topics(const KafkaFinal& kafka) {
        for (const auto& [name, made] : x_kafka.topics) {
            const auto found = kafka.topics.find(name);
            if (made.is_made && !made.is_deletion_asked && found == kafka.topics.end()) {
                x_world.violation(fmt::format("lost: topic {} was created and is gone", name));
            }
            if (made.is_deleted && found != kafka.topics.end()) {
                x_world.violation(fmt::format("topic {} was deleted and is there", name));
            }
            if (found != kafka.topics.end() && found->second != made.partitions) {
                x_world.violation(fmt::format("topic {} has {} partitions and was made with {}",
                                              name, found->second, made.partitions));
            }
        }
    }

    ScenarioOptions x_options;
    World x_world;
    EnsembleChecks x_checks;
    ZkWorkload x_zk;
    KafkaWorkload x_kafka;
    RemovalChecks x_removals;
    ReplicaChecks x_replica_checks;
    JournalChecks x_journal_checks;
    std::unique_ptr<StorageScenario> x_storage;
    std::unique_ptr<StorageScenario> x_aftermath;
    int x_brokers = 0;
    std::vector<std::string> x_servers;
    std::vector<std::string> x_clients;
    std::vector<std::string> x_zk_clients;
    std::vector<std::string> x_kafka_clients;
};

}  // namespace

Outcome run_scenario(const ScenarioOptions& options) {
    return Scenario(options).run();
}

}  // namespace millrace::sim
