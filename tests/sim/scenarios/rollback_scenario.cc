#include "tests/sim/scenarios/rollback_scenario.h"

#include <algorithm>
#include <map>
#include <set>

#include "broker/metadata/history_records.h"
#include "broker/server/memory_files.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

namespace {

class RollbackScenario : public StorageScenario {
 public:
    explicit RollbackScenario(Stage stage) : x_world(stage.world), x_kafka(stage.kafka) {}

    void choose_workload(int replicas) override {
        x_kafka.replicas = static_cast<std::int16_t>(replicas >= 0 ? replicas : 3);
        x_kafka.makes_topics = false;
    }
    bool allows_reassignment() const override { return false; }
    bool keeps_znodes() const override { return false; }
    void plan(Duration) override {
        if (!x_world.situations().is_provoked(kLowerBrokerEpoch)) {
            look_again();
        }
    }
    void heal() override { x_is_healed = true; }
    // A run with many faults may have had no chance before.
    void when_healed() override {
        if (x_world.situations().is_provoked(kLowerBrokerEpoch)) {
            lower_broker_epoch();
        }
        for (int step = 0; step < kStepsAfterHealing && x_kafka.counts["restores"] == 0; ++step) {
            x_world.run_for(kStep);
            act();
            if (x_backup != nullptr && step % 20 == 19) {
                x_world.stop(kStorageBrokers[0]);  // gives all brokers something to remember
            }
        }
        if (x_kafka.counts["restores"] == 0) {
            x_world.violation("the coordinator was never restored");
        }
    }

 private:
    static constexpr Duration kStep = 500ms;
    static constexpr int kStepsAfterHealing = 400;

    void look_again() {
        x_world.events().after(kStep, [this] {
            if (!x_is_healed) {
                act();
                look_again();
            }
        });
    }

    // One broker registers long after the backup, and later gets the coordinator's answers late.
    void lower_broker_epoch() {
        const std::string broker = kStorageBrokers[0];
        x_world.run_for(30s);
        act();
        for (int restarts = 0; restarts < 5; ++restarts) {
            x_world.stop(broker);
            x_world.run_for(5s);
        }
        x_world.run_for(15s);
        if (x_backup == nullptr || partitions() != x_partitions || !have_all_written()) {
            return;
        }
        restore(true);
        for (const Instant end = x_world.now() + 20s; x_world.now() < end;) {
            x_world.cut("coordinator", broker);
            x_world.run_for(2ms);
            x_world.heal("coordinator", broker);
            x_world.run_for(1ms);
        }
    }

    // A topic that is newer than the backup needs the steps of the manual, so it renews the backup.
    void act() {
        const std::set<std::string> now = partitions();
        if (now.empty()) {
            return;
        }
        if (x_backup == nullptr || now != x_partitions) {
            x_world.note("coordinator", "backup", "");
            x_backup = back_up_coordinator(x_world);
            x_partitions = now;
            x_last_write = 0;
            for (const std::string broker : kStorageBrokers) {
                x_last_write = std::max(x_last_write, remembered_write(broker));
            }
        } else if (have_all_written() && x_world.random().chance(0.2)) {
            restore(false);
        }
    }

    // Each broker may have had one write under way that its disk did not show at the backup.
    bool have_all_written() {
        return std::ranges::all_of(kStorageBrokers, [this](const std::string& broker) {
            return remembered_write(broker) > x_last_write + 2 * std::ssize(kStorageBrokers);
        });
    }

    void restore(bool spares_brokers) {
        ++x_kafka.counts["restores"];
        restore_coordinator(x_world, *std::exchange(x_backup, nullptr));
        x_world.start("coordinator");
        if (spares_brokers || x_world.random().chance(0.3)) {
            return;  // the brokers keep running
        }
        for (const std::string broker : kStorageBrokers) {
            x_world.crash(broker, CrashKind::process);
            x_world.events().after(std::chrono::milliseconds(x_world.random().between(0, 3'000)),
                                   [this, broker] { x_world.start(broker); });
        }
    }

    std::int64_t remembered_write(const std::string& broker) {
        const auto directory = x_world.disk(broker).find("/data/kafka");
        const std::string name(broker::server::kMemoryFile);
        if (directory == nullptr || !directory->durable_entries.contains(name)) {
            return 0;
        }
        const auto memory =
            broker::controller::decode_memory(directory->durable_entries.at(name)->durable);
        return memory ? memory->write : 0;
    }

    std::set<std::string> partitions() {
        std::set<std::string> names;
        for (const std::string broker : kStorageBrokers) {
            const auto directory = x_world.disk(broker).find("/data/kafka");
            if (directory == nullptr) {
                continue;
            }
            for (const auto& [name, entry] : directory->entries) {
                if (entry->is_directory && !name.starts_with("millrace.")) {
                    names.insert(name);
                }
            }
        }
        return names;
    }

    World& x_world;
    KafkaWorkload& x_kafka;
    bool x_is_healed = false;
    SimDisk::InodePtr x_backup;
    std::set<std::string> x_partitions;  // at the time of the backup
    std::int64_t x_last_write = 0;       // likewise
};

}  // namespace

std::unique_ptr<StorageScenario> make_rollback_scenario(StorageScenario::Stage stage) {
    return std::make_unique<RollbackScenario>(stage);
}

SimDisk::InodePtr back_up_coordinator(World& world) {
    return world.disk("coordinator").find("/data/zk")->durable_copy();
}

void restore_coordinator(World& world, const SimDisk::Inode& backup) {
    world.note("coordinator", "restore", "");
    world.crash("coordinator", CrashKind::power);
    const SimDisk::InodePtr data = world.disk("coordinator").find("/data");
    data->entries["zk"] = data->durable_entries["zk"] = backup.durable_copy();
}

}  // namespace millrace::sim
