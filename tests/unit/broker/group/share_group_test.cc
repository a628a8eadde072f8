// The members of a share group, the initialization of its partitions, and its records.
#include "broker/group/share_group.h"

#include "broker/group/records.h"
#include "lib/kafka/share.h"
#include "lib/kafka/versioned.h"
#include "tests/support/fixed_cluster.h"
#include "tests/unit/broker/group/consumer_world.h"

namespace share_group_test {

using namespace millrace;
using namespace millrace::broker::group;
using Kind = ShareStateChange::Kind;
using Names = std::vector<std::string>;

namespace {

// One group, the cluster around it, and the compacted log of its records.
struct Queue {
    Queue() { cluster.set_topic("jobs", 2); }

    void pass(Duration time) {
        at = {at.now + time, WallTime{at.wall.millis + to_millis(time)}};
        if (group->next_deadline() && *group->next_deadline() <= at.now) {
            run([this](Step& step) { group->expire(step); });
        }
    }
    void run(const std::function<void(Step&)>& work) {
        Step step{at, random, out, cluster};
        step.share_partition_room = room;
        work(step);
        reported = step.events;
        written = step.records.size();
        for (const GroupRecord& record : step.records) {
            const ModernKey key = std::get<ModernGroupKey>(*decode_key(record.key)).key;
            log.erase(key);
            if (record.value) {
                log[key] = *record.value;
            }
        }
        REQUIRE(group->invariants() == std::nullopt);
    }
    void reload() {
        group.emplace("q");
        run([this](Step& step) {
            group->restore(log, step);
            group->start_sessions(step);
        });
    }
    // Returns the error, or the epoch with the number of partitions if the response has them.
    std::string beat(const std::string& member, std::int32_t epoch,
                     std::optional<Names> names = {}) {
        kafka::ShareGroupHeartbeatResponse response;
        run([&](Step& step) {
            response =
                group->heartbeat({"q", member, epoch, {}, std::move(names)}, "c", "/h", step);
            if (auto begun =
                    response.error_code == 0 ? group->begin_initialization(step) : std::nullopt) {
                REQUIRE(!change);
                change = std::move(begun);
            }
        });
        if (response.error_code != 0) {
            return std::string(name_of(kafka::error_from_wire(response.error_code)));
        }
        std::size_t count = 0;
        for (const auto& one :
             response.assignment.value_or(kafka::HeartbeatAssignment()).topic_partitions) {
            count += one.partitions.size();
        }
        return fmt::format("{}{}", response.member_epoch,
                           response.assignment ? fmt::format(" has {}", count) : "");
    }
    std::string join(const std::string& member) { return beat(member, 0, Names{"jobs"}); }
    void begin(Kind kind) {
        run([&](Step& step) {
            change = group->begin_change(
                kind, group->topics().all_of(group->topics().ids(), cluster), step);
        });
    }
    // The share coordinators answer, and the assignment interval passes.
    void finish(ErrorCode first = ErrorCode::none) {
        REQUIRE(change);
        for (ShareStateChange::Partition& partition : change->partitions) {
            partition.error = std::exchange(first, ErrorCode::none);
        }
        run([this](Step& step) { group->finish_change(*change, step); });
        change.reset();
        pass(1s);
    }

    Random random{1};
    Outbox out;
    broker::group::testing::FixedCluster cluster;
    Moment at{Instant{}, WallTime{1'700'000'000'000}};
    std::optional<ShareGroup> group{"q"};
    StoredRecords log;
    std::vector<broker::events::Event> reported;  // by the latest step
    std::size_t room = 100;                       // for share partitions
    std::size_t written = 0;                      // by the latest step
    std::optional<ShareStateChange> change;
};

}  // namespace

TEST_CASE("An audit does not create state that was changed or deleted since it began") {
    Queue queue;
    queue.join("a");
    const ShareTopics::Partitions lost = queue.change->partitions;
    queue.finish();
    std::optional<std::uint64_t> audit;
    queue.run([&](Step& step) { audit = queue.group->begin_audit(step); });
    REQUIRE(audit);
    queue.beat("a", -1);
    const bool is_reset = GENERATE(true, false);
    if (is_reset) {
        queue.begin(Kind::alter);
        queue.finish();
    }
    queue.run(
        [&](Step& step) { queue.change = queue.group->finish_audit(*audit, lost, true, step); });
    REQUIRE(queue.change.has_value() == !is_reset);
}

TEST_CASE("A partition whose state was lost is read from its beginning") {
    Queue queue;
    queue.join("a");
    const ShareTopics::Partitions lost = queue.change->partitions;
    REQUIRE(lost.front().start_offset == -1);
    queue.finish();
    std::optional<std::uint64_t> audit;
    queue.run([&](Step& step) { audit = queue.group->begin_audit(step); });
    REQUIRE(audit);
    queue.run(
        [&](Step& step) { queue.change = queue.group->finish_audit(*audit, lost, true, step); });
    REQUIRE(queue.change);
    REQUIRE(queue.change->partitions.size() == lost.size());
    for (const auto& partition : queue.change->partitions) {
        REQUIRE(partition.start_offset == 0);
    }
}

TEST_CASE("Partitions that are added above the broker's limit wait until there is room") {
    Queue queue;
    queue.join("a");
    queue.finish();
    queue.cluster.set_topic("jobs", 4);
    queue.room = 1;
    REQUIRE(queue.join("b").ends_with("has 1"));
    REQUIRE(!queue.change);
    queue.room = 2;
    queue.pass(10s);
    queue.join("b");
    REQUIRE(queue.change->partitions.size() == 2);
}

TEST_CASE("A restarted consumer is admitted although one of its topics waits for room") {
    Queue queue;
    const Names both{"jobs", "later"};
    queue.beat("a", 0, both);
    queue.finish();
    queue.cluster.set_topic("later", 3);
    queue.room = 0;
    queue.beat("a", -1);
    REQUIRE(queue.beat("b", 0, both).ends_with("has 2"));
    REQUIRE(!queue.change);
    REQUIRE(queue.beat("c", 0, Names{"later"}) == "GROUP_MAX_SIZE_REACHED");
}

TEST_CASE("A topic that does not fit holds up no other, and added partitions come first") {
    Queue queue;
    const Names all{"huge", "jobs", "small"};
    queue.beat("a", 0, all);
    queue.finish();
    queue.cluster.set_topic("huge", 100);
    queue.cluster.set_topic("jobs", 3);
    queue.cluster.set_topic("small", 2);
    queue.room = 2;
    for (const auto& [name, count] : {std::pair("jobs", 1UZ), std::pair("small", 2UZ)}) {
        queue.beat("a", 0, all);
        REQUIRE(queue.change);
        REQUIRE(queue.change->partitions.size() == count);
        REQUIRE(queue.change->partitions.front().topic_id == queue.cluster.topic(name)->id);
        queue.finish();
    }
    queue.beat("a", 0, all);
    REQUIRE(!queue.change);
}

TEST_CASE("A share group assigns a partition only when its state exists") {
    Queue queue;
    REQUIRE(queue.join("a") == "2 has 0");
    REQUIRE((queue.change->state_epoch == 2 && queue.change->partitions.size() == 2));
    queue.pass(1s);
    REQUIRE(queue.beat("a", 2) == "2");
    queue.finish(ErrorCode::coordinator_not_available);
    REQUIRE(queue.beat("a", 2) == "2");
    REQUIRE(queue.change->partitions.at(1).start_offset == -1);

    // The next coordinator initializes what is missing, and ignores the answer to its predecessor.
    const ShareStateChange earlier = *std::exchange(queue.change, {});
    queue.reload();
    REQUIRE(queue.beat("a", 2) == "2");
    queue.run([&](Step& step) { queue.group->finish_change(earlier, step); });
    REQUIRE(queue.group->is_changing_state());
    queue.finish();
    queue.reload();
    REQUIRE(queue.beat("a", 2) == "3 has 2");
    REQUIRE(!queue.change);

    // The topic grows, and is then deleted and created again.
    queue.cluster.set_topic("jobs", 3);
    queue.pass(1s);
    REQUIRE(queue.beat("a", 3) == "4");
    REQUIRE(
        (queue.change->partitions.size() == 1 && queue.change->partitions[0].start_offset == 0));
    queue.finish();
    REQUIRE(queue.beat("a", 4) == "5 has 3");
    queue.cluster.delete_topic("jobs");
    queue.cluster.set_topic("jobs", 1);
    queue.pass(1s);
    REQUIRE(queue.beat("a", 5) == "6 has 0");
    queue.finish();
    REQUIRE(queue.beat("a", 6) == "7 has 1");
}

TEST_CASE("Members of a share group share partitions, and are fenced and expired") {
    Queue queue;
    queue.cluster.settings.share_size_max = 4;
    queue.join("a");
    queue.finish();
    REQUIRE(queue.join("b") == "3 has 1");
    // Within the assignment interval, a new member gets the epoch of the present assignment.
    REQUIRE(queue.join("c") == "3 has 0");
    queue.pass(1s);
    REQUIRE(queue.join("d") == "5 has 1");
    REQUIRE(queue.join("e") == "GROUP_MAX_SIZE_REACHED");
    REQUIRE(queue.beat("a", 2) == "5 has 1");
    const auto described = queue.group->describe();
    queue.reload();
    REQUIRE(queue.group->describe() == described);

    // The first answer after a load waits for a record, because the loaded ones may be uncommitted.
    REQUIRE(queue.beat("a", 2) == "5");
    REQUIRE(queue.written == 1);
    REQUIRE(queue.beat("a", 2, Names{"jobs"}) == "5 has 1");
    REQUIRE(queue.written == 0);
    REQUIRE(queue.beat("a", 4) == "FENCED_MEMBER_EPOCH");
    REQUIRE(queue.beat("a", 6) == "FENCED_MEMBER_EPOCH");
    REQUIRE(queue.join("a") == "5 has 1");
    REQUIRE(queue.beat("a", 5, Names{"missing"}) == "5 has 0");
    REQUIRE(queue.beat("a", -1) == "-1");
    REQUIRE(queue.beat("a", 5) == "UNKNOWN_MEMBER_ID");

    queue.pass(44s);
    REQUIRE(queue.beat("b", 3).starts_with("7"));
    queue.pass(1s);
    REQUIRE(queue.group->size() == 1);
    REQUIRE(queue.beat("b", 7, Names{"jobs"}) == "9 has 2");
    queue.run([&](Step& step) { queue.group->write_tombstones(step); });
    REQUIRE(queue.log.empty());
}

TEST_CASE("Changing the offsets of a share group fences leaders and keeps members out") {
    Queue queue;
    queue.join("a");
    queue.finish();
    queue.beat("a", -1);
    queue.begin(Kind::alter);
    REQUIRE(queue.change->state_epoch == 3);
    queue.finish();
    queue.begin(Kind::alter);
    REQUIRE(queue.change->state_epoch == 4);
    queue.finish();
    queue.reload();
    queue.begin(Kind::alter);
    REQUIRE(queue.change->state_epoch == 5);
    REQUIRE(queue.join("a") == "COORDINATOR_LOAD_IN_PROGRESS");
    queue.finish();

    // A deletion that fails can be repeated, also by the next coordinator.
    queue.begin(Kind::remove);
    queue.finish(ErrorCode::coordinator_not_available);
    queue.reload();
    REQUIRE(queue.group->topics().initialized().empty());
    queue.begin(Kind::remove);
    REQUIRE((queue.change->partitions.size() == 2 && queue.written == 1));
    queue.finish();
    queue.reload();
    REQUIRE(queue.group->topics().ids().empty());
    REQUIRE(queue.join("a") == "6 has 0");
    REQUIRE(queue.change->partitions.size() == 2);
}

TEST_CASE("A share group that starts above epoch 1 stores that epoch before anything else") {
    Queue queue;
    queue.group.emplace("q", 8);
    SECTION("so that a load of its first record alone finds it") {
        queue.run([&queue](Step& step) {
            queue.group->heartbeat({"q", "a", 0, {}, Names{"jobs"}}, "c", "/h", step);
            step.records.resize(1);
        });
        queue.reload();
        REQUIRE(queue.group->epoch() == 8);
    }
    SECTION("but not for a reset without partitions, which must leave no group behind") {
        queue.begin(Kind::alter);
        REQUIRE(queue.written == 0);
    }
}

TEST_CASE("A coordinator starts a share group above the epochs of the deleted ones") {
    broker::group::testing::ConsumerWorld world;
    const auto use_and_delete = [&world] {
        std::int32_t joined_at = 0;
        const auto join_and_leave = [&joined_at](ModernGroup& modern, Step& step) {
            auto& group = static_cast<ShareGroup&>(modern);
            joined_at =
                group.heartbeat({"g", "a", 0, {}, Names{"t"}}, "c", "/h", step).member_epoch;
            group.dismiss_members(step);
        };
        world.answer<StoredResponse>(
            world.core->change_share_group(world.token(), "g", true, world.at, join_and_leave));
        const auto deleted = world.answer<DeleteGroupResponse>(
            world.core->delete_group(world.token(), "g", world.at));
        REQUIRE(deleted.error == ErrorCode::none);
        return joined_at;
    };
    REQUIRE(use_and_delete() == 2);
    REQUIRE(use_and_delete() == 5);
    world.load();
    REQUIRE(use_and_delete() == 8);
    const std::int64_t log_end = std::ssize(world.log);
    world.compact();
    world.load();
    world.core->note_deletions(0, log_end);
    REQUIRE(use_and_delete() > 9);

    // Earlier releases stored epochs far above the end of the log.
    const Bytes key = encode_modern_key("g", {kShareEpochRecord});
    world.log.push_back({key, kafka::encode_versioned(kafka::ShareGroupMetadataValue{500, 0}, 0)});
    world.log.push_back({key, std::nullopt});
    world.load();
    world.core->note_deletions(0, std::ssize(world.log));
    REQUIRE(use_and_delete() == 502);
}

TEST_CASE("A share group drops what the log cannot hold or cannot give back") {
    REQUIRE(check_share_request({"q", "a", 0, {}, Names(3000, std::string(249, 't'))}).empty());
    REQUIRE(!check_share_request({"q", "a", 0, {}, Names(4000, std::string(249, 't'))}).empty());
    Queue queue;
    queue.join("a");
    queue.run([&](Step& step) { queue.group->on_record_too_large({15}, step); });
    queue.finish();
    REQUIRE(queue.beat("a", 2) == "2");
    queue.join("b");
    queue.run([&](Step& step) { queue.group->on_record_too_large({10, "b"}, step); });
    REQUIRE(queue.group->size() == 1);
    queue.log[{10, "a"}].resize(3);
    queue.reload();
    REQUIRE(queue.group->size() == 0);
    REQUIRE(queue.log.size() == 3);  // the epochs and the topics
}

TEST_CASE("A share group reports each rebalance with its member") {
    Queue queue;
    queue.join("a");
    REQUIRE(queue.reported.at(0).why == "member a (client id c, host h) has joined");
    queue.finish();
    queue.pass(60s);
    REQUIRE(queue.reported.at(0).why.ends_with("within its session timeout"));
    REQUIRE(queue.reported.at(1).detail == "epoch 3 with 0 members");
}

}  // namespace share_group_test
