#include "tests/sim/scenarios/storage_scenarios.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/checkpoints.h"
#include "lib/base/check.h"
#include "tests/sim/accidents/damaged_batch.h"
#include "tests/sim/scenarios/rollback_scenario.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

namespace {

const std::string kLogDirectory = "/data/kafka";

void set(ConfigSource& settings, const std::string& key, const std::string& value) {
    std::erase_if(settings.entries, [&](const auto& entry) { return entry.key == key; });
    settings.entries.push_back({key, value, 0});
}

void set(ConfigSource& settings, const std::string& key, std::int64_t value) {
    set(settings, key, std::to_string(value));
}

// What all storage scenarios share.
class WatchedScenario : public StorageScenario {
 public:
    explicit WatchedScenario(Stage stage)
        : x_world(stage.world),
          x_kafka(stage.kafka),
          x_replicas(stage.replicas),
          x_removals(stage.removals) {}

    void choose_workload(int replicas) override {
        x_kafka.replicas = static_cast<std::int16_t>(replicas >= 0 ? replicas : usual_replicas());
        // Compaction removes aborted transactions, which the removal checks would take for a loss.
        x_kafka.is_compacted = x_kafka.is_compacted && !x_kafka.is_transactional;
    }
    void configure(ConfigSource& settings, MachineOptions&) override {
        set(settings, "log.segment.delete.delay.ms", one_of(0, 1'000));
    }
    void prepare_disk(const std::string& server) final {
        if (std::ranges::find(kStorageBrokers, server) != kStorageBrokers.end()) {
            x_removals.watch(server);
            prepare_broker(server);
        }
    }
    void heal() override { x_is_healed = true; }
    void finish() override { x_removals.check_all_stored(); }

 protected:
    virtual int usual_replicas() { return one_of(1, 3); }
    virtual void prepare_broker(const std::string&) {}

    int one_of(int first, int second) { return x_world.random().chance(0.5) ? first : second; }
    std::string any_broker() {
        return kStorageBrokers[x_world.random().below(kStorageBrokers.size())];
    }
    // Without the records that the broker has set aside.
    std::vector<StoredSegment> segments_of_log(const std::string& broker, std::int32_t partition) {
        auto all = stored_segments(x_world.disk(broker),
                                   fmt::format("{}/{}-{}", kLogDirectory, kTopic, partition));
        std::erase_if(all, std::mem_fn(&StoredSegment::is_replaced));
        return all;
    }
    void add_client(const std::string& name, MakeProgram make) {
        x_world.add_machine(name, {}, std::move(make));
        x_world.start(name);
    }
    // Runs the fault after the delay, unless the faults have ended by then.
    void later(Duration delay, std::function<void()> fault) {
        x_world.events().after(delay, [this, fault = std::move(fault)] {
            if (!x_is_healed) {
                fault();
            }
        });
    }
    // Runs the fault two to four times in the last two thirds of the time, when there are records.
    void repeat(Duration fault_time, const std::function<void()>& fault) {
        for (std::int64_t left = x_world.random().between(2, 4); left > 0; --left) {
            later(Duration(x_world.random().between(fault_time.count() / 3, fault_time.count())),
                  fault);
        }
    }

    World& x_world;
    KafkaWorkload& x_kafka;
    ReplicaChecks& x_replicas;
    RemovalChecks& x_removals;

 private:
    bool x_is_healed = false;
};

// Retention by size or by time, and DeleteRecords. Hundreds of segments may be due in one check.
class RetentionScenario : public WatchedScenario {
 public:
    using WatchedScenario::WatchedScenario;

    void choose_workload(int replicas) override {
        CHECK(!x_kafka.is_transactional, "the history of transactions knows no retention");
        WatchedScenario::choose_workload(replicas);
        x_kafka.is_compacted = false;
    }
    void configure(ConfigSource& settings, MachineOptions& broker) override {
        WatchedScenario::configure(settings, broker);
        const Retention retention = !cuts_leader_off() && x_world.random().chance(0.6)
                                        ? Retention{.bytes = one_of(1'000, 10'000)}
                                        : Retention{.millis = 5'000};
        x_removals.set_retention(retention);
        set(settings, "log.retention.bytes", retention.bytes);
        set(settings, "log.retention.ms", retention.millis);
        const bool has_backlog = cuts_leader_off() || x_world.random().chance(0.5);
        const std::int64_t interval = has_backlog ? to_millis(kCheckIntervalMax) : 500;
        set(settings, "log.segment.bytes", has_backlog ? 300 : one_of(300, 2'000));
        set(settings, "log.initial.task.delay.ms", interval);
        set(settings, "log.retention.check.interval.ms", interval);
    }
    bool allows_reassignment() const override { return false; }
    bool keeps_producer_state() const override { return false; }
    void plan(Duration) override {
        if (x_world.random().chance(0.5)) {
            add_client("admin", kafka_record_deleter(x_world, x_kafka));
        }
        if (cuts_leader_off()) {
            for (const std::string other : {"coordinator", "broker-2", "broker-3"}) {
                later(3s, [this, other] { x_world.cut("broker-1", other); });
                later(16s, [this, other] { x_world.heal("broker-1", other); });
            }
        }
    }
    void heal() override {
        WatchedScenario::heal();
        x_world.correct_clock("coordinator");
        for (const std::string broker : kStorageBrokers) {
            x_world.correct_clock(broker);
            for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
                x_starts_at_healing[{broker, partition}] = start_of(broker, partition);
            }
        }
    }
    void when_quiet() override {
        for (const std::string broker : kStorageBrokers) {
            for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
                await_first_check(broker, partition);
                if (is_overdue(broker, partition)) {
                    const auto segments = segments_of_log(broker, partition);
                    x_world.violation(fmt::format("retention has not deleted {} of {}; {} segments",
                                                  segments.front().path(), broker,
                                                  segments.size()));
                }
            }
        }
    }

 private:
    static constexpr Duration kCheckIntervalMax = 20s;
    static constexpr Duration kCheckTime = 400ms;  // until a check has renamed its files

    // What it appends meanwhile expires before its first retention check, and is then truncated.
    bool cuts_leader_off() { return x_world.situations().is_provoked(kExpiredTruncation); }
    std::int64_t start_of(const std::string& broker, std::int32_t partition) {
        const auto segments = segments_of_log(broker, partition);
        return segments.empty() ? -1 : segments.front().base_offset;
    }
    bool is_overdue(const std::string& broker, std::int32_t partition) {
        const auto segments = segments_of_log(broker, partition);
        return segments.size() > 1 &&
               x_removals.is_expired(broker, segments.front(), kCheckIntervalMax);
    }
    // The clients may be served before a restarted broker has registered, and its first check comes
    // an interval after that.
    void await_first_check(const std::string& broker, std::int32_t partition) {
        if (is_overdue(broker, partition)) {
            // A follower that starts its log anew has moved its start without a check.
            const Duration first_check = kCheckIntervalMax + kCheckTime;
            x_world.run_until([&] { return x_replicas.running_time(broker) >= first_check; },
                              first_check);
        }
        // A log that one check has shortened gets no second one.
        const std::int64_t start = x_starts_at_healing[{broker, partition}];
        const auto is_checked = [&] { return start_of(broker, partition) != start; };
        if (!is_checked() && is_overdue(broker, partition)) {
            x_world.run_until(is_checked, kCheckIntervalMax);
            x_world.run_for(kCheckTime);
        }
    }

    std::map<std::pair<std::string, std::int32_t>, std::int64_t> x_starts_at_healing;
};

// The negative control of the removal checks: the brokers have a retention that nobody ordered.
class UnorderedDeletionScenario : public RetentionScenario {
 public:
    using RetentionScenario::RetentionScenario;

    void configure(ConfigSource& settings, MachineOptions& broker) override {
        RetentionScenario::configure(settings, broker);
        x_removals.set_retention({});
    }
    void plan(Duration) override {}
};

// Each broker has two disks, between which replicas move. A failed disk stays offline until the
// broker is restarted. Now and then a disk hangs, at times for longer than a session lasts.
class TwoDisksScenario : public WatchedScenario {
 public:
    using WatchedScenario::WatchedScenario;

    void configure(ConfigSource& settings, MachineOptions& broker) override {
        WatchedScenario::configure(settings, broker);
        set(settings, "log.dirs", "/data/disk1/kafka,/data/disk2/kafka");
        broker.has_spare_disk = true;
    }
    void plan(Duration fault_time) override {
        repeat(fault_time, [this] {
            const std::string broker = any_broker();
            const std::string mount = fmt::format("disk{}", one_of(1, 2));
            x_world.note(broker, "hangs", mount);
            x_world.disk(broker).hang(mount, std::chrono::milliseconds(one_of(500, 7'000)));
        });
        add_client("admin",
                   kafka_disk_mover(x_world, x_kafka, {"/data/disk1/kafka", "/data/disk2/kafka"}));
    }
    // A reassignment may create a replica again whose disk is offline. An operator then has to
    // remove one of the two (docs/operations/disks.md).
    bool allows_reassignment() const override { return false; }
    void heal() override {
        WatchedScenario::heal();
        for (const std::string broker : kStorageBrokers) {
            if (x_world.disk(broker).failed_at() > Instant{}) {
                x_world.crash(broker, CrashKind::process);
            }
        }
    }

 private:
    void prepare_broker(const std::string& broker) override {
        x_world.disk(broker).add_mount("disk1");
        x_world.disk(broker).add_mount("disk2");
    }
};

// Somebody deletes indexes or checkpoints of a broker that is down. No record is in those files.
class MissingFilesScenario : public WatchedScenario {
 public:
    using WatchedScenario::WatchedScenario;

    void configure(ConfigSource& settings, MachineOptions& broker) override {
        WatchedScenario::configure(settings, broker);
        set(settings, "log.segment.bytes", one_of(600, 5'000));
        set(settings, "offsets.topic.segment.bytes", 1'000);
        set(settings, "log.initial.task.delay.ms", 500);
    }
    void plan(Duration fault_time) override {
        repeat(fault_time, [this] {
            const std::string broker = any_broker();
            if (x_world.random().chance(0.6)) {
                x_world.stop(broker);
            } else {
                x_world.crash(broker, CrashKind::power);
            }
            delete_when_down(broker);
        });
    }
    // Once more on all brokers, so that no intact replica and no later write hides the effect.
    void when_quiet() override {
        const auto& endings = draw_endings();
        for (const std::string broker : kStorageBrokers) {
            x_world.crash(broker, CrashKind::process);
            delete_files(broker, endings);
            x_world.start(broker);
        }
    }

 private:
    void delete_when_down(const std::string& broker) {
        if (x_world.running(broker)) {
            later(100ms, [this, broker] { delete_when_down(broker); });
            return;
        }
        if (x_world.situations().is_provoked(kCrashWhileDown)) {
            x_world.crash_in_change(broker, 1, CrashKind::process,
                                    [this, broker] { x_world.start(broker); });
        }
        delete_files(broker, draw_endings());
        later(200ms, [this, broker] { x_world.start(broker); });
    }

    const std::vector<std::string>& draw_endings() {
        static const std::vector<std::vector<std::string>> choices = {
            {"index"},  // all three kinds
            {".index"},
            {"cleaner-offset-checkpoint"},
            {"-offset-checkpoint"},
            {"index", "-offset-checkpoint", ".snapshot"},
        };
        return choices[x_world.random().below(choices.size())];
    }

    void delete_files(const std::string& broker, const std::vector<std::string>& endings) {
        x_world.note(broker, "rm", fmt::format("{}", fmt::join(endings, " ")));
        SimFileSystem files(x_world.disk(broker));
        excuse_gaps(broker);
        delete_below(files, kLogDirectory, endings);
    }

    // A power failure may have taken the unsynced end of a segment and left the next one. Without the
    // recovery point or the indexes, the broker cannot tell that from compaction, and keeps the gap.
    void excuse_gaps(const std::string& broker) {
        for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
            std::optional<std::int64_t> end;
            for (const StoredSegment& segment : segments_of_log(broker, partition)) {
                if (end && *end < segment.base_offset) {
                    x_kafka.history.excuse_gap(partition, segment.base_offset);
                }
                const auto batches = segment.batches();
                end = batches.empty() ? segment.base_offset : batches.back().next_offset().value();
            }
        }
    }

    // A fault of the disk may hit this work too, and then some of the files stay.
    static void delete_below(SimFileSystem& files, const std::string& directory,
                             const std::vector<std::string>& endings) {
        for (const auto& entry :
             files.list(directory).value_or(std::vector<runtime::DirectoryEntry>{})) {
            const std::string path = directory + "/" + entry.name;
            if (entry.is_directory) {
                delete_below(files, path, endings);
            } else if (std::ranges::any_of(endings,
                                           [&](const auto& end) { return path.ends_with(end); })) {
                (void)files.remove(path);
            }
        }
        (void)files.sync_directory(directory);
    }
};

// Pages in closed segments of one broker turn into zeros. The other two replicas are intact, so
// consumers have to get every record in the end.
class ZeroedPagesScenario : public WatchedScenario {
 public:
    using WatchedScenario::WatchedScenario;

    void configure(ConfigSource& settings, MachineOptions& broker) override {
        WatchedScenario::configure(settings, broker);
        set(settings, "log.segment.bytes", one_of(2'000, 8'000));
        set(settings, "log.flush.offset.checkpoint.interval.ms", 500);
        set(settings, "log.initial.task.delay.ms", 500);
        x_victim = any_broker();
        x_replicas.accidents().set_victim(x_victim);
        x_kafka.expects_damage = true;
        x_replicas.expect_damage(x_victim);
        x_removals.expect_damage(x_victim);
    }
    bool allows_reassignment() const override { return false; }
    void plan(Duration fault_time) override {
        repeat(fault_time, [this] { harm(); });
    }

 protected:
    int usual_replicas() override { return 3; }

    // All brokers have stored the offsets below the result, and the victim has a checkpoint of
    // that: it cannot take damage there for a write that a crash has torn.
    std::int64_t settled_end(std::int32_t partition) {
        const auto file = x_world.disk(x_victim).find(kLogDirectory + "/" +
                                                      std::string(broker::log::kRecoveryPointFile));
        if (file == nullptr) {
            return 0;
        }
        auto points = broker::log::decode_offset_checkpoint(to_text(file->durable));
        std::int64_t end =
            points ? (*points)[{std::string(kTopic), kafka::PartitionId(partition)}] : 0;
        for (const std::string broker : kStorageBrokers) {
            end = std::min(end, x_removals.stored_end(broker, partition));
        }
        return end;
    }

    virtual void harm() {
        Random& random = x_world.random();
        const auto partition = static_cast<std::int32_t>(random.below(kPartitions));
        const std::int64_t end = settled_end(partition);
        auto segments = segments_of_log(x_victim, partition);
        std::erase_if(segments, [&](const auto& segment) {
            return segment.base_offset >= end || !segment.name.ends_with(".log");
        });
        if (segments.size() < 2) {
            return;
        }
        const StoredSegment& segment = segments[random.below(segments.size() - 1)];
        const std::size_t page_bytes = static_cast<std::size_t>(one_of(512, 4'096));
        const std::size_t size = segment.file->bytes.size();
        // A page that ends with a full sector covers a header. The broker does not check the bytes
        // of records that it sends, so it could not notice less.
        if (size < SimDisk::kSectorBytes) {
            return;
        }
        const std::size_t from =
            random.below((size - SimDisk::kSectorBytes) / page_bytes + 1) * page_bytes;
        x_world.note(x_victim, "zeroed", fmt::format("{} at {}", segment.path(), from));
        for (Bytes* image : {&segment.file->bytes, &segment.file->durable}) {
            for (std::size_t at = from; at < std::min(from + page_bytes, image->size()); ++at) {
                (*image)[at] = std::byte{0};
            }
        }
        // It reads from the start again.
        x_world.crash("consumer", CrashKind::process);
        x_world.start("consumer");
    }

    std::string x_victim;
};

// Single batches of one broker are damaged, above all markers, in a log with transactions that is
// usually compacted. The broker often crashes then, and builds its state across the damage.
class DamagedBatchesScenario : public ZeroedPagesScenario {
 public:
    using ZeroedPagesScenario::ZeroedPagesScenario;

    void choose_workload(int replicas) override {
        CHECK(x_kafka.is_transactional, "damaged-batches needs --transactions");
        ZeroedPagesScenario::choose_workload(replicas);
        x_kafka.is_compacted = x_world.random().chance(0.7);
    }
    void configure(ConfigSource& settings, MachineOptions& broker) override {
        ZeroedPagesScenario::configure(settings, broker);
        set(settings, "log.cleaner.backoff.ms", one_of(500, 5'000));
    }
    // The other brokers restart in turn, so that the victim comes to lead and is read.
    void when_quiet() override {
        for (const std::string broker : kStorageBrokers) {
            if (broker != x_victim) {
                x_world.crash(broker, CrashKind::process);
                x_world.start(broker);
                x_world.run_for(kRejoinTime);
            }
        }
    }

 private:
    static constexpr Duration kRejoinTime = 15s;

    void harm() override {
        Random& random = x_world.random();
        const auto partition = static_cast<std::int32_t>(random.below(kPartitions));
        const auto place =
            damage_a_batch(segments_of_log(x_victim, partition), settled_end(partition), random);
        if (!place) {
            return;
        }
        x_world.note(x_victim, "damaged", *place);
        if (random.chance(0.7)) {
            x_world.crash(x_victim, CrashKind::process);
            later(200ms, [this] { x_world.start(x_victim); });
        }
        x_world.crash("consumer", CrashKind::process);
        x_world.start("consumer");
    }
};

// Some reads miss the page cache. They hold up the thread that makes them.
class SlowReadsScenario : public WatchedScenario {
 public:
    using WatchedScenario::WatchedScenario;

 private:
    void prepare_broker(const std::string& broker) override {
        x_world.disk(broker).set_cold_read_max(std::chrono::milliseconds(one_of(5, 50)));
    }
};

// Records are acknowledged from the page cache of at least two brokers, as in Kafka. One broker
// loses its page cache again and again; the others never do. Nothing acknowledged may be lost.
class PageCacheScenario : public WatchedScenario {
 public:
    using WatchedScenario::WatchedScenario;

    void configure(ConfigSource& settings, MachineOptions& broker) override {
        WatchedScenario::configure(settings, broker);
        set(settings, "millrace.flush.before.ack", "false");
        set(settings, "min.insync.replicas", 2);
        x_victim = any_broker();
        x_replicas.accidents().set_victim(x_victim);
    }
    bool allows_reassignment() const override { return false; }
    void plan(Duration fault_time) override {
        repeat(fault_time, [this] {
            x_world.crash(x_victim, CrashKind::power);
            later(std::chrono::milliseconds(one_of(100, 8'000)),
                  [this] { x_world.start(x_victim); });
        });
    }

 private:
    int usual_replicas() override { return 3; }
    void prepare_broker(const std::string& broker) override {
        x_world.disk(broker).set_battery(broker != x_victim);
    }

    std::string x_victim;
};

// The coordinator is backed up, partitions move, and in the end the backup is restored. The
// assignment is then out of date, but every record must stay on some disk.
class RestoreScenario : public WatchedScenario {
 public:
    using WatchedScenario::WatchedScenario;

    bool allows_reassignment() const override { return false; }
    void plan(Duration) override {
        x_kafka.gains_replicas = true;
        x_replicas.accidents().set_victim("");
        back_up_when_written();
    }
    void finish() override {
        if (x_backup != nullptr) {
            restore();
            x_world.run_for(kSettleTime);
        }
        WatchedScenario::finish();
    }

 private:
    static constexpr Duration kSettleTime = 40s;  // for sessions to expire and a controller to act

    int usual_replicas() override { return 1; }

    // The backup holds no reassignment, which would be an order when it is restored.
    void back_up_when_written() {
        if (x_kafka.history.acknowledged() == 0 && x_kafka.transactions.committed() == 0) {
            later(500ms, [this] { back_up_when_written(); });
            return;
        }
        x_world.note("coordinator", "backup", "");
        x_backup = back_up_coordinator(x_world);
        add_client("mover", kafka_mover(x_world, "mover", x_kafka));
    }

    void restore() {
        x_replicas.end();
        x_world.crash("mover", CrashKind::power);
        restore_coordinator(x_world, *x_backup);
        for (const std::string broker : kStorageBrokers) {
            x_world.crash(broker, CrashKind::process);
        }
        x_world.start("coordinator");
        for (const std::string broker : kStorageBrokers) {
            x_world.start(broker);
        }
    }

    SimDisk::InodePtr x_backup;
};

using Make = std::unique_ptr<StorageScenario> (*)(StorageScenario::Stage);

template <class Scenario>
std::unique_ptr<StorageScenario> make(StorageScenario::Stage stage) {
    return std::make_unique<Scenario>(stage);
}

const std::map<std::string, Make> kScenarios = {
    {"retention", make<RetentionScenario>},
    {"two-disks", make<TwoDisksScenario>},
    {"missing-files", make<MissingFilesScenario>},
    {"zeroed-pages", make<ZeroedPagesScenario>},
    {"damaged-batches", make<DamagedBatchesScenario>},
    {"slow-reads", make<SlowReadsScenario>},
    {"page-cache", make<PageCacheScenario>},
    {"restore", make<RestoreScenario>},
    {"rollback", make_rollback_scenario},
    {"unordered-deletion", make<UnorderedDeletionScenario>},
};

}  // namespace

std::vector<std::string> storage_scenario_names() {
    std::vector<std::string> names;
    names.reserve(kScenarios.size());
    for (const auto& [name, make] : kScenarios) {
        names.push_back(name);
    }
    return names;
}

std::unique_ptr<StorageScenario> make_storage_scenario(const std::string& name,
                                                       StorageScenario::Stage stage) {
    return name.empty() ? std::make_unique<StorageScenario>() : kScenarios.at(name)(stage);
}

}  // namespace millrace::sim
