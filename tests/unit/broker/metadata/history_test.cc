#include "broker/metadata/history.h"

#include <catch2/catch.hpp>

#include "tests/unit/broker/controller/zookeeper.h"

namespace millrace::broker::controller::history_test {
namespace {

using Restore = HistoryPlan::Restore;

const std::string kDefaults = paths::config(paths::kAllBrokersEntity);

// Brokers that run their rounds on one ZooKeeper, which can be set back.
struct Rounds {
    Rounds() {
        for (const std::string& path : paths::persistent()) {
            zk.put(path, {});
        }
        zk.put("/cluster", {});
        zk.put("/controller_epoch", encode_controller_epoch(3));
        zk.put("/controller", encode(ControllerRecord{.broker_id = 1}));
        give_out_ids(1'000);
    }
    std::optional<zk::NodeData> node(std::string_view path) const {
        const auto found = zk.nodes.find(std::string(path));
        if (found == zk.nodes.end()) {
            return std::nullopt;
        }
        zk::NodeData read{.data = found->second.data};
        read.stat.version = found->second.version;
        return read;
    }
    Result<HistoryPlan> plan(std::int32_t id, HistoryInput input = {}) const {
        input.broker_id = id;
        input.cluster_id = cluster_id;
        if (memories.contains(id)) {
            input.memory = memories.at(id);
        }
        return plan_history(
            {node(paths::kHistory), node(paths::kControllerEpoch), node(paths::kController),
             node(paths::kProducerIdBlock), node(paths::kLevels), node(kDefaults)},
            input);
    }
    zk::ErrorCode apply(const HistoryPlan& planned) {
        zk.nodes.erase(std::string(paths::kConfigChangePrefix));  // it has no sequence numbers
        zk::MultiResults results;
        return zk.apply(planned.ops, 1, results);
    }
    Restore run(std::int32_t id, HistoryInput input = {}) {
        const HistoryPlan planned = *plan(id, std::move(input));
        REQUIRE(apply(planned) == zk::ErrorCode::ok);
        memories[id] = *decode_memory(encode(planned.memory));
        REQUIRE(memories[id] == planned.memory);
        return planned.restore;
    }
    void give_out_ids(std::int64_t next) {
        zk.put(std::string(paths::kProducerIdBlock),
               encode(ProducerIdBlock{1, next - 1'000, next - 1}));
    }
    void set_levels(const LevelsRecord& levels) {
        zk.put(std::string(paths::kLevels), encode(levels));
        zk.put("/controller_epoch", encode_controller_epoch(3, levels.required().is_any_raised()));
    }
    std::int64_t next_id() const {
        return *first_free_producer_id(node(paths::kProducerIdBlock)->data);
    }
    std::int32_t controller_epoch() const {
        return *decode_controller_epoch(node(paths::kControllerEpoch)->data);
    }
    HistoryRecord record() const { return *decode_history(node(paths::kHistory)->data); }
    ConfigMap defaults() const {
        return node(kDefaults) ? *decode_config(node(kDefaults)->data) : ConfigMap();
    }

    Zookeeper zk;
    std::string cluster_id = "one";
    std::map<std::int32_t, BrokerMemory> memories;
};

}  // namespace

TEST_CASE("without a restore, a round writes only its own record") {
    Rounds rounds;
    for (const std::int32_t id : {1, 2, 1, 1, 2}) {
        REQUIRE(rounds.plan(id)->ops.size() == 1);
        REQUIRE(rounds.run(id, {.seen = {.leader_epoch = 7}}) == Restore::none);
    }
    REQUIRE(rounds.record().floors == EpochFloors());
    // A broker that was killed between the write and its files has an older memory.
    REQUIRE(rounds.apply(*rounds.plan(1)) == zk::ErrorCode::ok);
    REQUIRE(rounds.run(1) == Restore::none);
}

TEST_CASE("a log directory is old if it lacks a number that it is known to have stored") {
    using Indexes = std::vector<std::size_t>;
    Rounds rounds;
    const auto old_of = [&](std::vector<std::int64_t> stored) {
        return rounds.plan(1, {.stored = std::move(stored)})->old_directories;
    };
    rounds.run(1, {.stored = {0, 0}});
    REQUIRE(old_of({0, 0}).empty());  // a crash before the files were written
    rounds.run(1, {.stored = {1, 1}});
    rounds.run(1, {.stored = {2, 1}});  // the second disk is full
    rounds.run(2, {.stored = {0}});
    REQUIRE(old_of({2, 1}).empty());
    REQUIRE(old_of({3, 3}).empty());
    REQUIRE(old_of({1, 1}) == Indexes{0});
    REQUIRE(old_of({2, 0}) == Indexes{1});
    REQUIRE(old_of({1}).empty());  // the first one has left log.dirs
    rounds.run(1, {.stored = {1, 0}});
    REQUIRE(old_of({1, 0}) == Indexes{0, 1});
    rounds.run(1, {.stored = {900, 900}});  // files of another cluster
    REQUIRE(old_of({6, 6}).empty());
}

TEST_CASE("the known memory ends the evidence against a directory without a write of the record") {
    Rounds rounds;
    rounds.run(1, {.stored = {0}});
    const BrokerMemory first = rounds.memories.at(1);
    rounds.run(1, {.stored = {1}});
    rounds.run(1, {.stored = {2}});
    rounds.memories.at(1) = first;
    if (GENERATE(false, true)) {
        rounds.memories.clear();
    }
    const HistoryPlan old = *rounds.plan(1, {.stored = {1}});
    REQUIRE(old.old_directories.size() == 1);
    rounds.memories[1] = old.known;
    const HistoryPlan next = *rounds.plan(1, {.stored = {old.known.write}});
    REQUIRE(next.old_directories.empty());
    REQUIRE(next.restore == Restore::none);
}

TEST_CASE("after a restore one multi raises all numbers, holds retention and ends the term") {
    Rounds rounds;
    rounds.zk.put(kDefaults, encode_config({{"log.retention.ms", "5"}}));
    if (GENERATE(false, true)) {
        rounds.run(1);
        rounds.run(2);
    }
    const Zookeeper backup = rounds.zk;
    rounds.give_out_ids(9'000);
    rounds.zk.put("/controller_epoch", encode_controller_epoch(8));
    rounds.run(1, {.seen = {.leader_epoch = 40}});
    rounds.run(2);
    rounds.zk = backup;

    const HistoryPlan late = *rounds.plan(2);
    REQUIRE(rounds.run(1) == Restore::found);
    REQUIRE(rounds.next_id() == 9'000 + kProducerIdStep);
    REQUIRE(rounds.controller_epoch() == 8 + kEpochStep);
    REQUIRE(rounds.record().floors ==
            EpochFloors{40 + kEpochStep + kWaitingEpochs, 40 + kEpochStep, 8 + kEpochStep});
    REQUIRE(!rounds.node(paths::kController));
    REQUIRE(rounds.defaults() ==
            ConfigMap{{"log.retention.ms", "5"}, {"millrace.retention.hold", "true"}});

    // A broker that comes after the confirmation does not hold retention again.
    REQUIRE(rounds.apply(late) != zk::ErrorCode::ok);
    rounds.zk.nodes.erase(kDefaults);
    REQUIRE(rounds.run(2) == Restore::answered);
    REQUIRE(rounds.run(2) == Restore::none);
    REQUIRE(rounds.run(1) == Restore::none);
    REQUIRE(rounds.defaults().empty());
}

TEST_CASE("a broker that was down since the backup does not hide the restore from the others") {
    Rounds rounds;
    rounds.run(1);
    const Zookeeper backup = rounds.zk;
    rounds.run(2);
    rounds.zk = backup;
    for (int round = 0; round < 5; ++round) {
        REQUIRE(rounds.run(1) == Restore::none);
    }
    REQUIRE(rounds.run(2) == Restore::found);
    REQUIRE(rounds.run(1) == Restore::answered);
}

TEST_CASE("a second restore of the same backup goes above the first, whichever broker finds it") {
    Rounds rounds;
    const Zookeeper backup = rounds.zk;
    rounds.run(1);
    rounds.run(2);
    rounds.zk = backup;
    REQUIRE(rounds.run(1) == Restore::found);
    const EpochFloors first = rounds.record().floors;
    const std::int64_t first_id = rounds.next_id();
    rounds.zk = backup;
    if (GENERATE(false, true)) {
        REQUIRE(rounds.run(2) == Restore::found);  // it has missed the first restore
    }
    REQUIRE(rounds.run(1) == Restore::found);
    REQUIRE(rounds.record().floors.waiting_epoch > first.leader_epoch);
    REQUIRE(rounds.next_id() >= first_id + kProducerIdStep);
    REQUIRE(rounds.run(2) == Restore::answered);
}

TEST_CASE("feature levels are those of before the restore, also if a later broker knows them") {
    Rounds rounds;
    const Zookeeper backup = rounds.zk;
    rounds.run(1);
    const LevelsRecord raised{.epoch = 1, .levels = kafka::FeatureLevels::highest()};
    rounds.set_levels(raised);
    rounds.run(2);
    rounds.zk = backup;
    REQUIRE(rounds.run(1) == Restore::found);
    REQUIRE(rounds.run(2) == Restore::found);
    REQUIRE(*rounds.zk.levels() == raised);
    REQUIRE(is_controller_epoch_marked(rounds.node(paths::kControllerEpoch)->data));
    REQUIRE(rounds.run(1) == Restore::answered);

    const Zookeeper while_raised = rounds.zk;
    rounds.set_levels({.epoch = 2});
    rounds.run(1);
    rounds.zk = while_raised;
    REQUIRE(rounds.run(1) == Restore::found);
    REQUIRE(*rounds.zk.levels() == LevelsRecord{.epoch = 2, .lowered_from = raised.levels});
}

TEST_CASE("numbers in the logs raise the floors without holding retention") {
    Rounds rounds;
    rounds.run(1, {.seen = {.next_producer_id = 5'000}});
    REQUIRE(rounds.next_id() == 5'000 + kProducerIdStep);
    REQUIRE(rounds.node(paths::kController));
    rounds.run(1, {.raise_above = 12});
    REQUIRE(rounds.record().floors == EpochFloors{.leader_epoch = 12 + kEpochStep});
    rounds.run(2, {.raise_above = 12});
    REQUIRE(rounds.record().floors == EpochFloors{.leader_epoch = 12 + kEpochStep});
    REQUIRE(!rounds.node(paths::kController));
    REQUIRE(rounds.defaults().empty());
}

TEST_CASE("a producer id in a log is no sign of a fault in a cluster with links") {
    Rounds rounds;
    const HistoryInput copied{.seen = {.next_producer_id = 5'000}};
    REQUIRE(!rounds.plan(1, copied)->passes_foreign_ids);
    LevelsRecord linked{.epoch = 1};
    linked.levels.set(kafka::Feature::link, 1);
    rounds.set_levels(linked);
    rounds.give_out_ids(3'000);
    rounds.run(1);
    REQUIRE(rounds.plan(1, copied)->passes_foreign_ids);
    // A block that has gone back is one.
    rounds.give_out_ids(2'000);
    REQUIRE(rounds.plan(1, copied)->raises_producer_ids);
    REQUIRE(!rounds.plan(1, copied)->passes_foreign_ids);
}

TEST_CASE("the memory of another cluster or broker is no sign of a restore") {
    Rounds rounds;
    const Zookeeper fresh = rounds.zk;
    rounds.run(1);
    rounds.memories[2] = rounds.memories[1];
    REQUIRE(rounds.run(2) == Restore::none);
    rounds.zk = fresh;
    rounds.cluster_id = "two";
    REQUIRE(rounds.run(1) == Restore::none);
}

TEST_CASE("the record stays small, and a broker that it has dropped sees no restore") {
    Rounds rounds;
    rounds.run(1);
    HistoryRecord record = rounds.record();
    for (std::int32_t id = 2; id < 3'000; ++id) {
        record.writes[id] = id;
    }
    rounds.zk.put(std::string(paths::kHistory), encode(record));
    rounds.run(2);
    REQUIRE(rounds.record().writes.size() == 2'000);
    REQUIRE(!rounds.record().writes.contains(1));
    REQUIRE(rounds.run(1) == Restore::none);
}

TEST_CASE("a damaged record counts as a restore, and that of a later release is left alone") {
    Rounds rounds;
    rounds.run(1);
    rounds.zk.put(std::string(paths::kHistory), to_bytes(R"({"version":2})"));
    REQUIRE(rounds.plan(1).error().code == Errc::unsupported);
    REQUIRE(decode_memory(to_bytes(R"({"version":2})")).error().code == Errc::unsupported);
    rounds.zk.put(std::string(paths::kHistory), to_bytes("restored"));
    REQUIRE(rounds.run(1) == Restore::found);
}

TEST_CASE("version 1 of the record and of the memory can be read") {
    REQUIRE(*decode_history(to_bytes(
                R"({"forgotten":2,"leader_epoch_floor":11007,"waiting_epoch":10007,"restores":1,)"
                R"("controller_epoch":10004,)"
                R"("version":1,"writes":[{"broker":0,"write":9}]})")) ==
            HistoryRecord{1, {11'007, 10'007, 10'004}, {{0, 9}}, 2});
    REQUIRE(*decode_memory(
                to_bytes(R"({"broker":0,"cluster_id":"c","controller_epoch":4,"leader_epoch":7,)"
                         R"("next_producer_id":2000,"restores":1,"version":1,"write":9})")) ==
            BrokerMemory{"c", 0, 9, 1, {4, 7, 2'000}, {}});
}

}  // namespace millrace::broker::controller::history_test
