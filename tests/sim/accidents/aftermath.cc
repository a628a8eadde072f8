#include "tests/sim/accidents/aftermath.h"

#include <fmt/format.h>

#include "tests/sim/accidents/accidents.h"
#include "tests/sim/servers.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

namespace {

class Aftermath : public StorageScenario {
 public:
    explicit Aftermath(Stage stage) : x_stage(stage), x_world(stage.world) {
        stage.replicas.accidents().observe_losses([this](const std::string& victim) {
            x_victim = victim;
            x_stage.removals.expect_damage(victim);
            if (x_world.has_machine("consumer") && x_world.random().chance(0.5)) {
                // It reads from the start again.
                x_world.crash("consumer", CrashKind::process);
                x_world.start("consumer");
            }
        });
    }

    void configure(ConfigSource& settings, MachineOptions&) override {
        for (Property& entry : settings.entries) {
            // Most logs need several segments.
            if (entry.key == "log.segment.bytes" && x_world.random().chance(0.7)) {
                entry.value = std::to_string(std::min(std::stoi(entry.value), 2'000));
            }
        }
        if (x_stage.kafka.replicas > 1 && !allows_reassignment() && x_world.random().chance(0.5)) {
            replace_settings(settings, {{"min.insync.replicas", "2"}});
        }
    }
    void prepare_disk(const std::string& server) override {
        if (server.starts_with("broker-")) {
            x_brokers.push_back(server);
            x_stage.removals.watch(server);
        }
    }
    // A reassignment is an order to delete copies, and may leave only that of the victim.
    bool allows_reassignment() const override { return !destroys_files(x_world); }

    // The other brokers restart together, so that the victim comes to lead.
    void when_quiet() override {
        if (x_victim.empty()) {
            return;
        }
        for (const std::string& machine : x_brokers) {
            if (machine != x_victim) {
                x_world.stop(machine);
            }
        }
        x_world.run_for(kRejoinTime);
    }

    void finish() override {
        x_stage.removals.check_all_stored();
        if (x_victim.empty()) {
            return;
        }
        const Instant deadline = x_world.now() + kRepairMax;
        x_world.jump_clock(x_victim, to_millis(kIdleTime));
        while (!defect().empty() && x_world.now() < deadline) {
            x_world.run_for(1s);
        }
        if (const std::string left = defect(); !left.empty()) {
            x_world.violation(fmt::format("{} was not repaired: {}", x_victim, left));
        }
    }

 private:
    static constexpr Duration kRejoinTime = 20s;
    static constexpr Duration kRepairMax = 60s;
    // The scrub reads an active segment only when it has been idle for an hour.
    static constexpr Duration kIdleTime = std::chrono::hours(6);

    // Empty if the victim has every committed batch, and can read its closed segments.
    std::string defect() {
        for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
            auto segments = stored_segments(x_world.disk(x_victim), "/data", partition);
            std::erase_if(segments, [](const StoredSegment& segment) {
                return !segment.name.ends_with(".log") || segment.directory.ends_with("-stray");
            });
            for (std::size_t i = 0; i + 1 < segments.size(); ++i) {
                if (!segments[i].file->unreadable.empty()) {
                    return segments[i].path() + " has an unreadable block";
                }
            }
            const bool has_replica = x_stage.removals.stored_end(x_victim, partition) > 0;
            if (const auto offset = x_stage.removals.first_missing(x_victim, partition);
                offset && has_replica) {
                return fmt::format("it lacks offset {} of partition {}", *offset, partition);
            }
        }
        return {};
    }

    Stage x_stage;
    World& x_world;
    std::vector<std::string> x_brokers;
    std::string x_victim;  // empty until it has lost something
};

}  // namespace

std::unique_ptr<StorageScenario> make_aftermath(StorageScenario::Stage stage) {
    if (stage.world.accidents().empty()) {
        return std::make_unique<StorageScenario>();
    }
    return std::make_unique<Aftermath>(stage);
}

}  // namespace millrace::sim
