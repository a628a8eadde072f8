#include "tests/sim/servers.h"

#include <fmt/format.h>

#include "broker/drivers/transaction_service.h"
#include "broker/server/node.h"
#include "coordinator/admin/four_letter.h"
#include "coordinator/server/node.h"
#include "coordinator/settings/config.h"
#include "lib/base/check.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "tests/sim/broker_checks.h"
#include "tests/sim/checks/queue_history.h"

namespace millrace::sim {

namespace {

// Shorter than a controller's change of a partition takes, over a network with its delays.
constexpr Duration kBrokerCheckPeriod = 20ms;

class CoordinatorProgram : public Program {
 public:
    CoordinatorProgram(const runtime::Runtime& runtime, coordinator::server::ServerOptions options,
                       const std::function<void(std::string)>& ended)
        : x_runtime(runtime), x_options(std::move(options)), x_ended(ended) {}

    Status start() override {
        TRY(read_files(x_runtime.files, x_options));
        x_node = std::make_unique<coordinator::server::Node>(
            x_runtime, x_options, coordinator::server::answer_four_letter_word,
            [ended = x_ended](const Error& error) { ended("failed: " + error.to_string()); });
        TRY(x_node->start());
        look();
        return {};
    }
    bool stop() override {
        if (x_node == nullptr) {
            return false;
        }
        x_node->stop([this] { x_ended("stopped"); });
        return true;
    }

 protected:
    // What a server finds in its files before it starts.
    virtual Status read_files(runtime::FileSystem&, coordinator::server::ServerOptions&) {
        return {};
    }
    const coordinator::server::Node* node() const { return x_node.get(); }

 private:
    void look() {
        x_node->invariants();
        x_runtime.loop.run_after(250ms, [this] { look(); });
    }

    runtime::Runtime x_runtime;
    coordinator::server::ServerOptions x_options;
    std::function<void(std::string)> x_ended;
    std::unique_ptr<coordinator::server::Node> x_node;
};

class MemberProgram : public CoordinatorProgram {
 public:
    MemberProgram(const runtime::Runtime& runtime, coordinator::server::ServerOptions options,
                  const std::function<void(std::string)>& ended, std::string name,
                  EnsembleChecks& checks)
        : CoordinatorProgram(runtime, std::move(options), ended),
          x_name(std::move(name)),
          x_checks(checks) {
        x_checks.begins(x_name);
    }
    void check() override {
        if (node() != nullptr) {
            x_checks.look(x_name, *node());
        }
    }

 private:
    // Reconfigurations change zoo.cfg and what lies beside it.
    Status read_files(runtime::FileSystem& files,
                      coordinator::server::ServerOptions& options) override {
        coordinator::server::EnsembleOptions& ensemble = *options.ensemble;
        if (!options.reconfig_enabled) {
            return {};
        }
        const std::string& path = ensemble.config_file;
        if (!TRY(files.is_present(path))) {
            TRY(files.make_durable_directories(runtime::parent_of(path)));
            std::string first = ensemble.view.to_string();
            first.erase(first.rfind("version="));
            first +=
                "dataDir=/data/zk\nclientPort=2181\ninitLimit=5\nsyncLimit=2\n"
                "reconfigEnabled=true\nstandaloneEnabled=false\n";
            TRY(files.replace_file(path, as_bytes(first)));
        }
        const Bytes text = TRY(files.read_file(path, kPropertiesBytesMax));
        Config config = TRY(
            coordinator::read_config({.file_name = path,
                                      .file_text = to_text(text),
                                      .environment = {{"ZOO_MY_ID", std::to_string(ensemble.me)}},
                                      .properties = {}}));
        const coordinator::server::ServerOptions found =
            TRY(coordinator::server_options(config, path, files));
        options.client = found.client;
        ensemble.view = found.ensemble->view;
        ensemble.proposed_view = found.ensemble->proposed_view;
        return {};
    }

    std::string x_name;
    EnsembleChecks& x_checks;
};

class BrokerProgram : public Program {
 public:
    BrokerProgram(const runtime::Runtime& runtime, Config config,
                  const std::function<void(std::string)>& ended, std::string name,
                  ReplicaChecks& replica_checks, Situations& situations, std::int16_t first_epoch)
        : x_loop(runtime.loop),
          x_config(std::move(config)),
          x_node(runtime, x_config,
                 [ended](int exit_code) { ended(fmt::format("exit code {}", exit_code)); }),
          x_checks(x_node),
          x_name(std::move(name)),
          x_replica_checks(replica_checks),
          x_situations(situations),
          x_first_epoch(first_epoch) {
        x_replica_checks.begins(x_name);
    }

    Status start() override {
        TRY(x_node.start());
        look();
        return {};
    }
    bool stop() override {
        x_node.stop();
        return true;
    }
    void check() override {
        x_checks.check_cores();
        x_replica_checks.note_starts(x_name, x_node);
        if (x_node.services() != nullptr) {
            x_node.services()->transactions.core().set_first_epoch(x_first_epoch);
            const std::int32_t epoch = x_node.services()->controller_epoch;
            if (std::exchange(x_controller_epoch, epoch) < epoch &&
                x_node.services()->broker_epoch() == 0) {
                x_situations.count(kLowerBrokerEpoch);
            }
        }
    }

 private:
    void look() {
        const runtime::LoopMonitor::Scope may_block(nullptr);  // the checks read the logs
        x_checks.look(x_name, x_replica_checks);
        x_replica_checks.look(x_name, x_node);
        x_loop.run_after(kBrokerCheckPeriod, [this] { look(); });
    }

    runtime::Loop& x_loop;
    Config x_config;
    broker::server::Node x_node;
    BrokerChecks x_checks;
    std::string x_name;
    ReplicaChecks& x_replica_checks;
    Situations& x_situations;
    std::int16_t x_first_epoch;
    std::int32_t x_controller_epoch = 0;  // at the last check
};

// The journals are so small that they wrap, and are often removed and created again.
ConfigSource with_journal_settings(ConfigSource settings, Random& random) {
    const auto draw = [&](const std::string& key, std::initializer_list<std::string> values) {
        settings.entries.push_back(
            {"millrace.journal." + key, values.begin()[random.below(values.size())], 0});
    };
    draw("enable", {"false", "true", "true", "true"});
    draw("bytes", {"32768", "65536", "262144"});
    draw("activation.ms", {"0", "0", "20"});
    draw("idle.ms", {"200", "3000", "30000"});
    return settings;
}

}  // namespace

coordinator::server::ServerOptions draw_coordinator_options(Random& random) {
    coordinator::server::ServerOptions options;
    options.data_dir = "/data/zk";
    options.data_log_dir = "/data/zk";
    options.client = {"", kZkPort};
    options.tick = 1s;
    options.session_timeout_min_ms = 2'000;
    options.session_timeout_max_ms = 20'000;
    options.snap_count = std::array{10, 60, 400, 100'000}[random.below(4)];
    options.snapshots_by_growth = random.chance(0.3);
    options.log_file_bytes_max = random.chance(0.5) ? 0 : 16 * 1024;
    options.purge_interval = random.chance(0.5) ? Duration{} : Duration{5s};
    return options;
}

MakeProgram coordinator_program(coordinator::server::ServerOptions options) {
    return [options](const runtime::Runtime& runtime, std::function<void(std::string)> ended) {
        return std::make_unique<CoordinatorProgram>(runtime, options, ended);
    };
}

std::map<std::string, coordinator::server::ServerOptions> draw_ensemble(Random& random) {
    const int servers = std::array{3, 3, 3, 4, 5}[random.below(5)];
    coordinator::server::ServerOptions common = draw_coordinator_options(random);
    if (common.snap_count < 50) {
        common.purge_interval = 1s;  // or the many small files fill the memory
    }
    common.tick = std::array{200ms, 500ms, 1'000ms}[random.below(3)];
    coordinator::server::EnsembleOptions ensemble;
    // The others join later, if reconfigurations bring them in.
    common.reconfig_enabled = random.chance(0.5);
    common.access.skip_acl = true;
    const int founders = common.reconfig_enabled ? 1 + static_cast<int>(random.below(3)) : servers;
    ensemble.config_file = "/data/conf/zoo.cfg";
    ensemble.reconfig.standalone = false;
    std::vector<std::string> lines;
    for (int id = 1; id <= servers; ++id) {
        const bool observes = id == 4 && (servers == 4 || random.chance(0.3));
        lines.push_back(fmt::format("server.{}=coordinator-{}:2888:3888:{}\n", id, id,
                                    observes ? "observer" : "participant"));
    }
    ensemble.init_limit = common.tick * std::array{5, 10}[random.below(2)];
    ensemble.sync_limit = common.tick * std::array{2, 5}[random.below(2)];
    ensemble.busy_txns = std::array<std::size_t, 3>{1, 3, 32}[random.below(3)];
    ensemble.leader_connect_max = ensemble.init_limit;
    ensemble.introduction_max = ensemble.sync_limit;
    // With few of them learners need snapshots.
    ensemble.committed_kept = std::array{1UL, 10UL, 100UL, 500UL}[random.below(4)];
    ensemble.log_share_max = std::array{0.0, 0.33, -1.0}[random.below(3)];
    ensemble.observer_master_port = random.chance(0.5) ? 2889 : 0;
    std::map<std::string, coordinator::server::ServerOptions> options;
    for (int id = 1; id <= servers; ++id) {
        coordinator::server::ServerOptions& own = options[fmt::format("coordinator-{}", id)];
        own = common;
        own.server_id = static_cast<std::uint8_t>(id);
        own.ensemble = ensemble;
        own.ensemble->me = id;
        std::string view;
        for (int other = 1; other <= servers; ++other) {
            view +=
                other <= founders || other == id ? lines[static_cast<std::size_t>(other - 1)] : "";
        }
        own.ensemble->view = coordinator::zab::QuorumView::parse(view).value();
    }
    return options;
}

MakeProgram member_program(coordinator::server::ServerOptions options, std::string name,
                           EnsembleChecks& checks) {
    return [options = std::move(options), name = std::move(name), &checks](
               const runtime::Runtime& runtime, const std::function<void(std::string)>& ended) {
        return std::make_unique<MemberProgram>(runtime, options, ended, name, checks);
    };
}

ConfigSource draw_broker_settings(Random& random, const std::string& coordinators, int replicas) {
    const auto text = [](std::int64_t value) { return std::to_string(value); };
    ConfigSource source{.name = "", .entries = {}, .origin = "simulation"};
    const auto set = [&](std::string key, std::string value) {
        source.entries.push_back({std::move(key), std::move(value), 0});
    };
    set("zookeeper.connect", coordinators + "/kafka");
    set("zookeeper.session.timeout.ms", "6000");
    set("listeners", "PLAINTEXT://:9092");
    set("log.dirs", "/data/kafka");
    set("offsets.topic.num.partitions", "2");
    set("offsets.topic.replication.factor", text(replicas));
    set("transaction.state.log.num.partitions", "2");
    set("transaction.state.log.replication.factor", text(replicas));
    set("transaction.state.log.segment.bytes", "3000");
    set("transaction.abort.timed.out.transaction.cleanup.interval.ms", "300");
    set("replica.lag.time.max.ms", text(std::array{1'000, 5'000, 30'000}[random.below(3)]));
    set("num.replica.fetchers", text(std::array{1, 3}[random.below(2)]));
    // Small responses leave records waiting at the leader, so that followers run ahead.
    set("replica.fetch.max.bytes", text(std::array{300, 1'048'576}[random.below(2)]));
    // What is written to has its own setting; a broker that takes this one for it refuses records.
    set("log.message.timestamp.before.max.ms", "1");
    set("group.initial.rebalance.delay.ms", text(std::array{0, 500}[random.below(2)]));
    set("log.segment.bytes", text(std::array{2'000, 20'000, 1'000'000}[random.below(3)]));
    set("log.index.interval.bytes", text(std::array{0, 200, 4'096}[random.below(3)]));
    set("offsets.topic.segment.bytes", text(std::array{3'000, 100'000'000}[random.below(2)]));
    set("log.cleaner.backoff.ms", text(std::array{20, 500, 15'000}[random.below(3)]));
    set("log.cleaner.min.cleanable.ratio", random.chance(0.7) ? "0" : "0.5");
    set("log.cleaner.io.buffer.size", "8192");
    set("log.flush.offset.checkpoint.interval.ms",
        text(std::array{500, 5'000, 60'000}[random.below(3)]));
    set("replica.high.watermark.checkpoint.interval.ms",
        text(std::array{300, 5'000}[random.below(2)]));
    return source;
}

void replace_settings(ConfigSource& settings, const std::map<std::string, std::string>& own) {
    std::erase_if(settings.entries, [&](const Property& entry) { return own.contains(entry.key); });
    for (const auto& [key, value] : own) {
        settings.entries.push_back({key, value, 0});
    }
}

void add_feature_settings(ConfigSource& settings, Random& random, int replicas) {
    const auto set = [&](const std::string& key, std::initializer_list<int> values) {
        settings.entries.push_back(
            {key, std::to_string(values.begin()[random.below(values.size())]), 0});
    };
    settings.entries.push_back({"millrace.new.cluster.features", "true", 0});
    set("group.min.session.timeout.ms", {1'000});
    for (const std::string group : {"group.consumer.", "group.share."}) {
        set(group + "min.session.timeout.ms", {1'000});
        set(group + "session.timeout.ms", {2'000, 8'000});
        set(group + "min.heartbeat.interval.ms", {100});
        set(group + "heartbeat.interval.ms", {300});
        set(group + "assignment.interval.ms", {0, 500});
    }
    set("group.share.min.record.lock.duration.ms", {1'000});
    set("group.share.record.lock.duration.ms", {1'000, 3'000});
    set("group.share.delivery.count.limit", {QueueHistory::kDeliveryLimit});
    set("group.share.partition.max.record.locks", {100, 2'000});
    set("share.coordinator.state.topic.num.partitions", {2});
    set("share.coordinator.state.topic.replication.factor", {replicas});
    set("share.coordinator.state.topic.segment.bytes", {3'000, 100'000'000});
    set("share.coordinator.state.topic.prune.interval.ms", {1'000, 300'000});
    set("share.coordinator.snapshot.update.records.per.snapshot", {3, 500});
}

MakeProgram broker_program(ConfigSource settings, std::int32_t id, std::string name,
                           ReplicaChecks& replicas, JournalChecks& journals, Situations& situations,
                           std::int16_t first_epoch) {
    if (has_disk_accidents(replicas.world())) {
        replace_settings(settings, {{"millrace.log.scrub.interval.ms", "10000"}});
    }
    settings.entries.push_back({"broker.id", std::to_string(id), 0});
    settings.entries.push_back(
        {"advertised.listeners", fmt::format("PLAINTEXT://{}:{}", name, kKafkaPort), 0});
    return [settings = std::move(settings), name = std::move(name), &replicas, &journals,
            &situations, first_epoch](const runtime::Runtime& runtime,
                                      const std::function<void(std::string)>& ended) {
        const ConfigSource own = with_journal_settings(settings, runtime.loop.random());
        auto config = Config::build(broker::settings::schema(), std::span(&own, 1));
        CHECK(config.has_value(), "the settings of the simulated broker are allowed");
        journals.before_start(name, java::parse_list(config->text("log.dirs")));
        return std::make_unique<BrokerProgram>(runtime, std::move(*config), ended, name, replicas,
                                               situations, first_epoch);
    };
}

bool broker_may_end(const std::string& why) {
    constexpr std::string_view kNoCoordinators = "exit code 5";
    constexpr std::string_view kNoRegistration = "exit code 3";
    return why == kNoCoordinators || why == kNoRegistration;
}

}  // namespace millrace::sim
