// The share coordinator: fencing, the bytes of its records, and what survives failures and pruning.
#include "broker/queue/state/coordinator.h"

#include <algorithm>

#include "lib/base/random.h"

namespace coordinator_test {

using namespace millrace;
using namespace millrace::broker::share_state;
using kafka::ErrorCode;
using enum Operation;
using Batches = std::vector<StateBatch>;

namespace {

Key key_of(std::int32_t partition) {
    Key key{"g", {}, partition};
    key.topic_id.bytes.back() = std::byte{7};
    return key;
}

std::string hex_of(BytesView bytes) {
    std::string text;
    for (const std::byte byte : bytes) {
        text += fmt::format("{:02x}", static_cast<unsigned>(byte));
    }
    return text;
}

// A coordinator with its log.
struct Shard {
    explicit Shard(std::int32_t updates = 3) : updates_per_snapshot(updates) { load(); }

    void load() {
        core.emplace(updates_per_snapshot);
        for (std::int64_t offset = start; offset < end(); ++offset) {
            const Record& record = log[static_cast<std::size_t>(offset)];
            REQUIRE(core->replay(
                offset, record.key,
                record.value ? std::optional<BytesView>(*record.value) : std::nullopt));
        }
        appending.clear();
    }
    std::int64_t end() const { return std::ssize(log); }
    void begin_append() {
        std::ranges::move(core->next_append(WallTime{0x99}), std::back_inserter(appending));
    }
    void end_append(ErrorCode error = ErrorCode::none, bool reaches_log = true) {
        const std::int64_t base = end();
        if (reaches_log) {
            std::ranges::move(appending, std::back_inserter(log));
        }
        appending.clear();
        core->appended(error, base);
        REQUIRE(core->invariants() == std::nullopt);
    }
    Outcome ask(Operation operation, State state = {0, 0}, std::int32_t partition = 0,
                bool is_known = true) {
        core->submit(1, {operation, key_of(partition), std::move(state)}, is_known);
        begin_append();
        end_append();
        std::vector<Completion> answers = core->take_answers();
        REQUIRE(answers.size() == 1);
        return answers.front().outcome;
    }
    void prune() { start = std::max(start, core->first_needed_offset(end())); }

    std::int32_t updates_per_snapshot;
    std::optional<Coordinator> core;
    std::vector<Record> log;
    std::vector<Record> appending;
    std::int64_t start = 0;
};

// Acknowledges single offsets of three share partitions, and remembers which writes were answered.
struct Workload {
    void step(Random& random) {
        const std::uint64_t choice = random.below(20);
        if (choice < 8) {
            const auto partition = static_cast<std::int32_t>(random.below(1 + random.below(3)));
            const std::int64_t offset = random.between(0, 300);
            writes.emplace_back(partition, offset);
            shard.core->submit(writes.size() - 1,
                               {write, key_of(partition), {6, 0, 0, 0, {{offset, offset, 2, 1}}}},
                               true);
        } else if (choice < 15) {
            const bool fails = random.chance(0.25);
            shard.end_append(fails ? ErrorCode::request_timed_out : ErrorCode::none,
                             !fails || random.chance(0.5));
            shard.begin_append();
        } else if (choice < 17) {
            shard.prune();
        } else if (choice < 19) {
            shard.core->snapshot_cold_partitions();
        } else {
            shard.load();
        }
        for (const Completion& answer : shard.core->take_answers()) {
            if (answer.outcome.error == ErrorCode::none) {
                confirmed.push_back(writes[answer.token]);
            }
        }
    }

    Shard shard;
    std::vector<std::pair<std::int32_t, std::int64_t>> writes;
    std::vector<std::pair<std::int32_t, std::int64_t>> confirmed;
};

}  // namespace

TEST_CASE("State batches merge by precedence, whatever their order") {
    REQUIRE(merge(Batches{{0, 9, 0, 1}}, Batches{{3, 4, 2, 1}}, 2) ==
            Batches{{2, 2, 0, 1}, {3, 4, 2, 1}, {5, 9, 0, 1}});
    REQUIRE(merge(Batches{{0, 4, 0, 2}}, Batches{{5, 6, 0, 2}, {0, 5, 0, 1}, {9, 9, 4, 1}}, -1) ==
            Batches{{0, 6, 0, 2}, {9, 9, 4, 1}});
    // An accepted record stays accepted when the release of an earlier delivery arrives late.
    REQUIRE(merge(Batches{{0, 0, 2, 1}}, Batches{{0, 0, 0, 2}}, 0) == Batches{{0, 0, 2, 1}});
    REQUIRE(merge(Batches{{0, 4, 2, 1}}, {}, 5).empty());
    REQUIRE(merge({}, Batches{{0, INT64_MAX - 1, 2, 1}}, INT64_MAX).empty());
}

TEST_CASE("The key of FindCoordinator names a share partition") {
    const Key key{"a:b", key_of(0).topic_id, 12};
    REQUIRE(key.to_string() == "a:b:AAAAAAAAAAAAAAAAAAAABw:12");
    REQUIRE(Key::parse(key.to_string()) == key);
    for (const char* wrong : {"", "g", "g:1", " :AAAAAAAAAAAAAAAAAAAABw:1", "g:id:1",
                              "g:AAAAAAAAAAAAAAAAAAAABw:", "g:AAAAAAAAAAAAAAAAAAAABw:1x"}) {
        REQUIRE(!Key::parse(wrong));
    }
}

TEST_CASE("The share coordinator writes the records of Kafka 4") {
    Shard shard(1);
    shard.ask(initialize, {.state_epoch = 2});
    shard.ask(write, {2, 0, 5, 1, {{6, 6, 2, 1}}});
    shard.ask(write, {2, 0, 7, 0});
    shard.ask(Operation::remove);
    const std::string key = "0001670000000000000000000000000000000700000000";
    const std::string times = "00000000000000990000000000000099";
    REQUIRE(shard.log.size() == 4);
    REQUIRE(hex_of(shard.log[0].key) == "0000" + key);
    REQUIRE(hex_of(*shard.log[0].value) ==
            "0000000000000000000200000000ffffffffffffffff" + times + "0100");
    REQUIRE(hex_of(shard.log[1].key) == "0001" + key);
    REQUIRE(hex_of(*shard.log[1].value) ==
            "00000000000000000000000000000000000502"
            "0000000000000006000000000000000602000100"
            "01000400000001");
    REQUIRE(hex_of(*shard.log[2].value) ==
            "00000000000100000002000000000000000000000007" + times + "0101000400000000");
    REQUIRE((hex_of(shard.log[3].key) == "0000" + key && !shard.log[3].value));
}

TEST_CASE("The share coordinator fences old leaders and old state, also after a load") {
    Shard shard;
    REQUIRE(shard.ask(read).error == ErrorCode::invalid_request);
    REQUIRE(shard.ask(write).error == ErrorCode::invalid_request);
    REQUIRE(shard.ask(summarize).state.start_offset == -1);
    REQUIRE(shard.ask(initialize, {0}, 0, false).error == ErrorCode::unknown_topic_or_partition);
    REQUIRE(shard.ask(initialize, {0}, -1).error == ErrorCode::invalid_request);
    REQUIRE(shard.ask(initialize, {-1}).error == ErrorCode::invalid_request);
    REQUIRE(shard.log.empty());

    shard.ask(initialize, {.state_epoch = 4});
    REQUIRE(shard.ask(read, {.leader_epoch = 3}).state.state_epoch == 4);
    shard.load();
    REQUIRE(shard.ask(read, {.leader_epoch = 2}).error == ErrorCode::fenced_leader_epoch);
    REQUIRE(shard.ask(write, {4, 2, 10}).error == ErrorCode::fenced_leader_epoch);
    REQUIRE(shard.ask(write, {3, 3, 10}).error == ErrorCode::fenced_state_epoch);
    REQUIRE(shard.ask(write, {5, 3, 10}).error == ErrorCode::fenced_state_epoch);
    REQUIRE(shard.ask(write, {4, 3, 10, 0, {{9, 8, 2, 1}}}).error == ErrorCode::invalid_request);
    REQUIRE(shard.ask(write, {4, 3, 10, 2}).error == ErrorCode::none);

    // Neither a late write nor a repeated initialization takes the start offset back.
    shard.ask(write, {4, 3, 8, 5});
    shard.ask(write, {4, 3, 10, 1});
    REQUIRE(shard.ask(initialize, {.state_epoch = 4}).error == ErrorCode::none);
    REQUIRE(shard.ask(initialize, {.state_epoch = 3}).error == ErrorCode::fenced_state_epoch);
    const State summary = shard.ask(summarize).state;
    REQUIRE((summary.start_offset == 10 && summary.delivery_complete_count == 2));

    shard.ask(initialize, {.state_epoch = 5, .start_offset = 1});
    shard.load();
    REQUIRE(shard.ask(write, {4, 3, 11}).error == ErrorCode::fenced_state_epoch);
    REQUIRE(shard.ask(read, {.leader_epoch = 3}).state.start_offset == 1);

    shard.core->forget_topics({key_of(0).topic_id});
    REQUIRE(shard.ask(read).error == ErrorCode::invalid_request);
    shard.load();
    REQUIRE(shard.ask(read).error == ErrorCode::invalid_request);
}

TEST_CASE("The share coordinator answers nothing that is not committed") {
    Shard shard;
    shard.ask(initialize);
    shard.core->submit(1, {write, key_of(0), {0, 0, 5}}, true);
    shard.begin_append();
    shard.core->submit(2, {read, key_of(0), {0, 0}}, true);
    shard.core->submit(3, {write, key_of(0), {0, 0, 6}}, true);
    shard.core->submit(4, {write, key_of(0), {0, 0, 7}}, true);
    shard.begin_append();
    REQUIRE((shard.appending.size() == 1 && shard.core->take_answers().empty()));
    shard.end_append();
    REQUIRE(shard.core->take_answers().size() == 2);
    shard.begin_append();
    REQUIRE(shard.appending.size() == 1);  // for both writes
    shard.end_append(ErrorCode::not_enough_replicas, false);
    REQUIRE(shard.core->take_answers().at(1).outcome.error == ErrorCode::coordinator_not_available);
    // A read shows the failed write only after storing it.
    REQUIRE(shard.ask(read).state.start_offset == 7);
    shard.load();
    REQUIRE(shard.ask(read).state.start_offset == 7);
    // After a load, even a request that changes nothing waits for an append.
    shard.load();
    shard.core->submit(6, {initialize, key_of(0), {0}}, true);
    REQUIRE(shard.core->take_answers().empty());
    shard.begin_append();
    shard.end_append();
    REQUIRE(shard.core->take_answers().size() == 1);
    shard.core->submit(5, {Operation::remove, key_of(0)}, true);
    shard.core->resign();
    REQUIRE(shard.core->take_answers().at(0).outcome.error == ErrorCode::not_coordinator);
}

TEST_CASE("A removal that is repeated after a load waits until a tombstone is committed") {
    Shard shard;
    shard.ask(initialize);
    shard.ask(Operation::remove);
    shard.load();
    shard.core->submit(1, {Operation::remove, key_of(0)}, true);
    REQUIRE(shard.core->take_answers().empty());
    shard.begin_append();
    REQUIRE((shard.appending.size() == 1 && !shard.appending.front().value));
    shard.end_append();
    REQUIRE(shard.core->take_answers().at(0).outcome.error == ErrorCode::none);
}

TEST_CASE("Pruning passes an idle share partition only after its new snapshot is committed") {
    Shard shard;
    shard.ask(initialize, {0, 0, 42}, 1);
    shard.ask(initialize);
    for (std::int64_t offset = 1; offset <= 8; ++offset) {
        shard.ask(write, {0, 0, offset});
    }
    shard.core->snapshot_cold_partitions();
    shard.ask(write, {0, 0, 9});
    shard.core->snapshot_cold_partitions();
    shard.begin_append();
    REQUIRE(shard.core->first_needed_offset(shard.end()) == 0);
    const std::int64_t snapshots = shard.end();
    shard.end_append();
    REQUIRE(shard.core->first_needed_offset(shard.end()) == snapshots);
    shard.load();
    REQUIRE(shard.core->first_needed_offset(snapshots) == 0);
    shard.prune();
    shard.load();
    REQUIRE(shard.ask(read, {0, 0}, 1).state.start_offset == 42);
    // An idle log does not grow.
    const std::int64_t end = shard.end();
    shard.core->snapshot_cold_partitions();
    REQUIRE((shard.ask(read).state.start_offset == 9 && shard.end() == end));
}

TEST_CASE("No confirmed write is lost to failed appends, pruning and reloads") {
    for (std::uint64_t seed = 0; seed < 30; ++seed) {
        CAPTURE(seed);
        Random random(seed);
        Workload work;
        for (std::int32_t partition = 0; partition < 3; ++partition) {
            work.shard.ask(initialize, {.state_epoch = 6, .start_offset = 0}, partition);
        }
        for (int i = 0; i < 200; ++i) {
            work.step(random);
        }
        work.shard.load();
        REQUIRE(work.shard.start > 0);
        for (const auto& [partition, offset] : work.confirmed) {
            const State state = work.shard.ask(read, {0, 0}, partition).state;
            REQUIRE((state.state_epoch == 6 &&
                     merge(state.batches, Batches{{offset, offset, 2, 1}}, 0) == state.batches));
        }
    }
}

}  // namespace coordinator_test
