// Consumer groups (KIP-848): heartbeats, offsets, records, and classic members among them.
#include "broker/group/consumer_checks.h"
#include "tests/unit/broker/group/consumer_world.h"

namespace consumer_group_test {

using namespace millrace;
using namespace millrace::broker::group;
using namespace millrace::broker::group::testing;

namespace {

// Member a has [0, 1] since epoch 2 and b has [2, 3] since epoch 3. Both are at epoch 3.
void join_two(ConsumerWorld& world) {
    REQUIRE(world.join("a") == "2 [0, 1, 2, 3]");
    REQUIRE(world.join("b") == "3 []");
    REQUIRE(world.beat("a", 2) == "2 [0, 1]");
    REQUIRE(world.beat("a", 2, Numbers{0, 1}) == "3");
    REQUIRE(world.beat("b", 3) == "3 [2, 3]");
}

ErrorCode commit(ConsumerWorld& world, CommitRequest request, std::int32_t partition,
                 bool transactional = false) {
    request.group_id = "g";
    request.offsets = {{.at = {"t", kafka::PartitionId(partition)}, .offset = 7}};
    const Token token = world.token();
    return world
        .answer<CommitResponse>(
            transactional ? world.core->commit_transactional(token, {request, 9, 0}, world.at)
                          : world.core->commit(token, request, world.at))
        .offsets.at(0);
}

std::int64_t committed(const ConsumerWorld& world) {
    const FetchResponse all = world.core->fetch({.group_id = "g"});
    return all.offsets.empty() ? -1 : all.offsets[0].offset;
}

JoinResponse join_classic(ConsumerWorld& world, const JoinRequest& request) {
    return world.answer<JoinResponse>(world.core->join(world.token(), request, world.at));
}

SyncResponse sync_classic(ConsumerWorld& world, const JoinResponse& joined, Bytes own = {}) {
    const SyncRequest request{.group_id = "g",
                              .generation = joined.generation,
                              .member_id = joined.member_id,
                              .protocol_name = joined.protocol_name,
                              .assignments = {{joined.member_id, std::move(own)}}};
    return world.answer<SyncResponse>(world.core->sync(world.token(), request, world.at));
}

ErrorCode beat_classic(ConsumerWorld& world, const JoinResponse& joined) {
    return world.core->heartbeat({"g", joined.generation, joined.member_id, {}}, world.at);
}

// A stable classic group of generation 1 whose only member has all partitions.
JoinResponse start_classic(ConsumerWorld& world) {
    JoinResponse joined = join_classic(world, ConsumerWorld::classic(""));
    sync_classic(world, joined, ConsumerWorld::classic_assignment({0, 1, 2, 3}));
    world.written();
    return joined;
}

HeartbeatFields with_regex(std::string id, std::string regex) {
    HeartbeatFields request = ConsumerWorld::joining(std::move(id));
    request.subscribed_topic_names.reset();
    request.subscribed_topic_regex = std::move(regex);
    return request;
}

void resolve(ConsumerWorld& world, RegexMatches matches) {
    REQUIRE(std::exchange(world.job, std::nullopt));
    world.take(world.core->regexes_resolved("g", std::move(matches), world.at));
    world.persist();
}

}  // namespace

TEST_CASE("A partition moves only after its owner has revoked it") {
    ConsumerWorld world;
    REQUIRE(world.join("a") == "2 [0, 1, 2, 3]");
    REQUIRE(world.written() == Numbers{5, 3, 7, 6, 8});
    REQUIRE(world.join("b") == "3 []");
    REQUIRE(world.beat("a", 2) == "2 [0, 1]");
    REQUIRE(world.beat("a", 2) == "2");
    REQUIRE(world.beat("a", 2, Numbers{0, 1, 2}) == "2");
    REQUIRE(world.beat("b", 3, Numbers{2, 3}) == "3");  // a claim gives it nothing
    REQUIRE(world.summary() == "consumer Reconciling 2");
    REQUIRE(world.beat("a", 2, Numbers{0, 1}) == "3");
    REQUIRE(world.beat("b", 3) == "3 [2, 3]");
    REQUIRE(world.summary() == "consumer Stable 2");
    world.written();
    REQUIRE(world.beat("a", -1) == "-1");
    REQUIRE(world.written() == Numbers{-8, -7, -5, 3});
    REQUIRE(world.summary() == "consumer Assigning 1");
    REQUIRE(world.beat("b", 3) == "4 [0, 1, 2, 3]");
    world.written();
    REQUIRE(world.beat("b", -1) == "-1");
    REQUIRE(world.written() == Numbers{-8, -7, -5, 3, 6});
    REQUIRE(world.summary() == "consumer Empty 0");
}

TEST_CASE("A heartbeat with another epoch is fenced unless its answer was lost") {
    ConsumerWorld world;
    REQUIRE(world.beat("a", 1) == "GROUP_ID_NOT_FOUND");
    join_two(world);
    world.written();
    REQUIRE(world.beat("a", 4, Numbers{0, 1}) == "FENCED_MEMBER_EPOCH");
    REQUIRE(world.beat("a", 1, Numbers{0, 1}) == "FENCED_MEMBER_EPOCH");
    REQUIRE(world.beat("a", 2) == "FENCED_MEMBER_EPOCH");
    REQUIRE(world.beat("a", 2, Numbers{0, 2}) == "FENCED_MEMBER_EPOCH");
    REQUIRE(world.beat("a", 2, Numbers{0}) == "3");
    REQUIRE(world.beat("c", 3) == "UNKNOWN_MEMBER_ID");
    REQUIRE(world.join("a") == "3 [0, 1]");
    HeartbeatFields full = ConsumerWorld::joining("b");
    full.member_epoch = 3;
    REQUIRE(world.ask(full) == "3 [2, 3]");
    REQUIRE(world.written().empty());
}

TEST_CASE("A heartbeat that is refused creates no group") {
    using Change = void (*)(HeartbeatFields&);
    const std::pair<Change, std::string> cases[] = {
        {[](auto& request) { request.member_id = " "; }, "INVALID_REQUEST"},
        {[](auto& request) { request.instance_id = ""; }, "INVALID_REQUEST"},
        {[](auto& request) { request.rack_id = ""; }, "INVALID_REQUEST"},
        {[](auto& request) { request.member_epoch = -2; }, "INVALID_REQUEST"},
        {[](auto& request) { request.member_epoch = -3; }, "INVALID_REQUEST"},
        {[](auto& request) { request.rebalance_timeout_ms = -1; }, "INVALID_REQUEST"},
        {[](auto& request) { request.topic_partitions->emplace_back(); }, "INVALID_REQUEST"},
        {[](auto& request) { request.subscribed_topic_names.reset(); }, "INVALID_REQUEST"},
        {[](auto& request) { request.subscribed_topic_names->emplace_back(800'000, 'x'); },
         "INVALID_REQUEST"},
        {[](auto& request) { request.server_assignor = "sticky"; }, "UNSUPPORTED_ASSIGNOR"},
        {[](auto& request) { request.subscribed_topic_regex = "("; }, "INVALID_REGULAR_EXPRESSION"},
    };
    ConsumerWorld world;
    for (const auto& [change, error] : cases) {
        HeartbeatFields request = ConsumerWorld::joining("a");
        change(request);
        REQUIRE(world.ask(request) == error);
    }
    world.cluster.has_topics = false;
    REQUIRE(world.join("a") == "COORDINATOR_LOAD_IN_PROGRESS");
    REQUIRE(world.summary() == "none");
    REQUIRE(world.log.empty());
}

TEST_CASE("A member is removed after its session timeout or its rebalance timeout") {
    ConsumerWorld world;
    world.cluster.settings.by_group["g"] = {.consumer_session_timeout = 50s,
                                            .consumer_assignment_interval = {}};
    world.join("a");
    world.join("b");
    REQUIRE(world.beat("a", 2) == "2 [0, 1]");
    world.pass(19s);
    REQUIRE(world.beat("a", 2, Numbers{0, 1, 2, 3}) == "2");
    world.pass(1s);
    REQUIRE(world.beat("a", 2) == "UNKNOWN_MEMBER_ID");
    REQUIRE(world.beat("b", 3) == "4 [0, 1, 2, 3]");
    world.cluster.has_topics = false;  // heartbeats are refused, so no session may end
    world.pass(120s);
    world.cluster.has_topics = true;
    REQUIRE(world.beat("b", 4) == "4");
    world.pass(49s);
    REQUIRE(world.summary() == "consumer Stable 1");
    world.pass(1s);
    JoinRequest invalid = ConsumerWorld::classic("");
    invalid.session_timeout = 1ms;
    REQUIRE(join_classic(world, invalid).error == ErrorCode::invalid_session_timeout);
    REQUIRE(world.summary() == "consumer Empty 0");
}

TEST_CASE("Topics, subscriptions and the assignor raise the group epoch") {
    ConsumerWorld world;
    world.cluster.settings.defaults.consumer_assignment_interval = 1s;
    world.join("a");
    world.cluster.set_topic("other", 1);
    world.pass(1s);
    REQUIRE(world.beat("a", 2) == "2");
    world.cluster.set_topic("t", 5);
    REQUIRE(world.beat("a", 2) == "3 [0, 1, 2, 3, 4]");
    REQUIRE(world.ask({.member_id = "a", .member_epoch = 3, .server_assignor = "range"}) == "3");
    REQUIRE(world.summary() == "consumer Assigning 1");
    world.pass(1s);
    REQUIRE(world.beat("a", 3) == "4");
    // The old topic is revoked at once, although the target waits for the interval.
    REQUIRE(world.ask({.member_id = "a",
                       .member_epoch = 4,
                       .subscribed_topic_names = std::vector<std::string>{"other"}}) == "4 []");
    world.pass(1s);
    REQUIRE(world.beat("a", 4, Numbers{}) == "5 [0]");
    world.cluster.delete_topic("other");
    world.cluster.set_topic("other", 1);
    world.pass(1s);
    REQUIRE(world.beat("a", 5, Numbers{}) == "6 [0]");
}

TEST_CASE("A static member's successor gets its partitions without a rebalance") {
    ConsumerWorld world;
    world.cluster.settings.consumer_size_max = 1;
    REQUIRE(world.join("a", "i") == "2 [0, 1, 2, 3]");
    REQUIRE(world.join("x") == "GROUP_MAX_SIZE_REACHED");
    REQUIRE(world.join("b", "i") == "UNRELEASED_INSTANCE_ID");
    REQUIRE(world.join("a", "i") == "UNRELEASED_INSTANCE_ID");
    world.load();
    REQUIRE(world.join("b", "i") == "UNRELEASED_INSTANCE_ID");
    REQUIRE(world.join("a", "i") == "2 [0, 1, 2, 3]");  // the failover may have cost it the answer
    REQUIRE(world.ask({.member_id = "a", .member_epoch = -2, .instance_id = "i"}) == "-2");
    world.written();
    REQUIRE(world.join("b", "i") == "2 [0, 1, 2, 3]");
    REQUIRE(world.written() == Numbers{-8, -7, -5, 5, 7, 8, 8});
    REQUIRE(commit(world, {.generation = 0, .member_id = "b", .knows_member_epochs = true}, 0) ==
            ErrorCode::none);
    REQUIRE(world.ask({.member_id = "a", .member_epoch = 2, .instance_id = "i"}) ==
            "FENCED_INSTANCE_ID");
}

TEST_CASE("A regular expression is resolved outside the heartbeat, and again for new topics") {
    ConsumerWorld world;
    REQUIRE(world.ask(with_regex("a", "t.*")) == "1 []");
    REQUIRE(world.job->regexes == std::vector<std::string>{"t.*"});
    resolve(world, {{"t.*", {"t"}}, {"unused", {"t"}}});
    REQUIRE(world.written() == Numbers{5, 8, 16, 3});
    world.cluster.set_topic("t2", 1);
    REQUIRE(world.beat("a", 1) == "2 [0, 1, 2, 3]");
    REQUIRE_FALSE(world.job);
    world.pass(11s);
    world.beat("a", 2);
    resolve(world, {{"t.*", {"t", "t2"}}});
    REQUIRE(world.beat("a", 2) == "3 [0, 1, 2, 3, 0]");
    world.pass(11s);
    world.beat("a", 3);
    REQUIRE_FALSE(world.job);
    world.load();
    REQUIRE(world.beat("a", 3) == "3");
    resolve(world, {{"t.*", {"t", "t2"}}});
    REQUIRE(world.summary() == "consumer Stable 1");
    world.written();
    world.beat("a", -1);
    REQUIRE(world.written() == Numbers{-8, -7, -5, -16, 3, 6});

    world.is_checked = false;
    world.cluster.settings.defaults.consumer_assignment_interval = 1s;
    for (std::size_t i = 0; i < Subscriptions::kWithRegexMax; ++i) {
        world.send(with_regex(std::to_string(i), std::to_string(i)));
    }
    REQUIRE(world.ask(with_regex("x", "x")) == "GROUP_MAX_SIZE_REACHED");
}

TEST_CASE("A commit with an older epoch passes for partitions held since then (KIP-1251)") {
    using enum ErrorCode;
    struct Case {
        std::string member;
        std::int32_t epoch;
        std::int32_t partition;
        bool knows_epochs;
        bool transactional;
        ErrorCode error;
    };
    ConsumerWorld world;
    REQUIRE(commit(world, {.generation = 1, .knows_member_epochs = true}, 0) == group_id_not_found);
    join_two(world);
    for (const Case& each :
         {Case{"a", 3, 2, true, false, none}, Case{"a", 2, 0, true, false, none},
          Case{"a", 1, 0, true, false, stale_member_epoch},
          Case{"a", 2, 2, true, false, stale_member_epoch},
          Case{"b", 2, 2, true, false, stale_member_epoch},
          Case{"a", 4, 0, true, false, stale_member_epoch},
          Case{"a", 3, 0, false, false, unsupported_version}, Case{"a", 3, 0, false, true, none},
          Case{"b", 2, 2, false, true, illegal_generation},
          Case{"", -1, 0, true, false, unknown_member_id}, Case{"", -1, 0, false, true, none}}) {
        CAPTURE(each.member, each.epoch, each.partition);
        const CommitRequest request{.generation = each.epoch,
                                    .member_id = each.member,
                                    .knows_member_epochs = each.knows_epochs};
        REQUIRE(commit(world, request, each.partition, each.transactional) == each.error);
    }
    const auto fetch = [&](const char* member, std::int32_t epoch) {
        return world.core->fetch({.group_id = "g", .member_id = member, .member_epoch = epoch});
    };
    REQUIRE(fetch("a", 2).error == stale_member_epoch);
    REQUIRE(fetch("c", 3).error == unknown_member_id);
    world.load();
    REQUIRE(fetch("a", 3).offsets.at(0).topic_id == world.topic_id);
}

TEST_CASE("Offsets of subscribed topics stay, and an empty group goes with its last offset") {
    ConsumerWorld world;
    world.config.offsets_retention = world.config.retention_check_interval = 10s;
    world.load();
    world.join("a");
    commit(world, {.generation = 2, .member_id = "a", .knows_member_epochs = true}, 0);
    const DeleteOffsetsRequest request{"g", {{"t", kafka::PartitionId(0)}}};
    REQUIRE(world
                .answer<DeleteOffsetsResponse>(
                    world.core->delete_offsets(world.token(), request, world.at))
                .partitions.at(0) == ErrorCode::group_subscribed_to_topic);
    const auto remove = [&] {
        return world.answer<DeleteGroupResponse>(
            world.core->delete_group(world.token(), "g", world.at));
    };
    REQUIRE(remove().error == ErrorCode::non_empty_group);
    world.pass(30s);
    REQUIRE(committed(world) == 7);
    world.beat("a", -1);
    SECTION("by expiry") {
        world.pass(10s);
        world.persist();
    }
    SECTION("on request") {
        REQUIRE(remove().error == ErrorCode::none);
    }
    REQUIRE(world.summary() == "none");
    world.compact();
    REQUIRE(world.log.empty());
}

TEST_CASE("No answer leaves before its records are committed, and a failed append is repeated") {
    ConsumerWorld world;
    const Token first = world.send(ConsumerWorld::joining("a"));
    const Token second = world.send(ConsumerWorld::joining("b"));
    REQUIRE(world.appends.size() == 1);
    world.finish_append();
    REQUIRE(world.answers.contains(first));
    REQUIRE_FALSE(world.answers.contains(second));
    world.finish_append(ErrorCode::not_enough_replicas);
    REQUIRE(std::get<ConsumerHeartbeatResponse>(world.answers.at(second)).error ==
            ErrorCode::coordinator_not_available);
    REQUIRE(world.join("c") == "COORDINATOR_NOT_AVAILABLE");
    world.pass(100s);
    world.persist();
    world.pass(44s);
    REQUIRE(world.summary() == "consumer Reconciling 2");
    world.load();
    REQUIRE(world.summary() == "consumer Reconciling 2");
    // The load may have read records that are not committed, so the first answer waits for one more.
    const Token third = world.send({.member_id = "b", .member_epoch = 3});
    world.load();
    REQUIRE(std::get<ConsumerHeartbeatResponse>(world.answers.at(third)).error ==
            ErrorCode::not_coordinator);
    world.beat("a", -1);
    world.beat("b", 3);
    world.load();
    REQUIRE_FALSE(world.answers.contains(world.send({.member_id = "b", .member_epoch = 4})));
}

TEST_CASE("Batches shrink to what the log takes, and the queue of records is bounded") {
    ConsumerWorld world;
    world.batch_bytes_max = 100;
    join_two(world);
    HeartbeatFields large = ConsumerWorld::joining("c");
    for (char letter = 'a'; letter < 'z'; ++letter) {
        large.subscribed_topic_names->emplace_back(28'000, letter);
    }
    REQUIRE(world.ask(large) == "COORDINATOR_NOT_AVAILABLE");
    world.load();
    REQUIRE(world.summary() == "consumer Assigning 2");
    for (int i = 0; i < 30; ++i) {
        large.rack_id = std::to_string(i);
        world.send(large);
    }
    REQUIRE(std::get<ConsumerHeartbeatResponse>(world.answers.at(world.last_token)).error ==
            ErrorCode::coordinator_load_in_progress);
}

TEST_CASE("The values of records are those of Kafka 4.4") {
    ConsumerWorld world;
    world.join("a", "i");
    const std::string topic =
        "02" + to_hex(world.topic_id.bytes) + "05" + "00000000000000010000000200000003";
    REQUIRE(to_hex(world.log[0].key) == "0005000167000161");
    REQUIRE(to_hex(*world.log[0].value) ==
            "0000026900026303"
            "2f6802027401"
            "00004e2000"
            "01000100");
    REQUIRE(to_hex(world.log[1].key) == "0003000167");
    REQUIRE(to_hex(*world.log[1].value).starts_with("000000000002010008"));
    REQUIRE(to_hex(*world.log[2].value) == "0000" + topic + "0000");
    REQUIRE(to_hex(*world.log[3].value) == "0000000000020100080000018bcfe56800");
    REQUIRE(to_hex(*world.log[4].value) ==
            "0000000000020000000000" + topic + "01001105000000020000000200000002000000020100");
}

TEST_CASE("A load repairs what compaction, a torn write or Kafka 3.9 has left") {
    ConsumerWorld world;
    join_two(world);
    const auto put = [&](const ModernKey& key, std::optional<Bytes> value) {
        world.log.push_back({encode_modern_key("g", key), std::move(value)});
    };
    SECTION("two owners of a partition") {
        put({8, "a"}, encode_current_assignment({2, 0, {}, {{{world.topic_id, 2}, 2}}}));
        world.load();
        REQUIRE(world.join("b") == "3 [2, 3]");
    }
    SECTION("a member that is gone while the epoch has not risen") {
        put({8, "a"}, std::nullopt);
        put({5, "a"}, std::nullopt);
        world.load();
        REQUIRE(world.beat("b", 3) == "4 [0, 1, 2, 3]");
        world.compact();
        REQUIRE(world.log.size() == 5);
    }
    SECTION("unreadable epochs, and a state of a newer version") {
        put({3}, Bytes(1));
        put({6}, Bytes(1));
        put({8, "a"}, encode_current_assignment({3, 2, MemberState::unknown}));
        world.load();
        REQUIRE(world.beat("a", 3) == "FENCED_MEMBER_EPOCH");
        REQUIRE(world.join("a") == "4 [0, 1]");
    }
    SECTION("classic members without a generation or a protocol") {
        GroupValue value;
        value.members.emplace_back().member_id = "m";
        world.log.push_back({encode_group_key("g"), encode_group_value(value)});
        world.load();
        REQUIRE(world.summary() == "classic Stable 1");
    }
    SECTION("a classic group that Kafka 3.9 wrote afterwards") {
        world.log.push_back({encode_group_key("g"), encode_group_value({.generation = 1})});
        world.load();
        REQUIRE(world.summary() == "classic Empty 0");
        world.persist();
        world.compact();
        REQUIRE(world.log.size() == 1);
    }
}

TEST_CASE("A static member that has left keeps a partition that an older record also claims") {
    const std::int32_t other_epoch = GENERATE(2, 3);
    ConsumerWorld world;
    join_two(world);
    const HeldPartitions claimed{{{world.topic_id, 2}, 0}};
    world.log.push_back({encode_modern_key("g", {8, "a"}),
                         encode_current_assignment({other_epoch, 2, {}, claimed})});
    world.log.push_back({encode_modern_key("g", {8, "b"}),
                         encode_current_assignment({kStaticLeaveEpoch, 3, {}, claimed})});
    world.load();
    const auto* group =
        static_cast<const ConsumerGroup*>(world.core->find("g", GroupType::consumer).group);
    // If the epochs do not tell, the member that may be consuming keeps the partition.
    REQUIRE(group->roster().find(other_epoch == 2 ? "b" : "a")->current.assigned.size() == 1);
}

TEST_CASE("A classic group is converted up and down while its member keeps consuming") {
    ConsumerWorld world;
    JoinResponse old = start_classic(world);
    REQUIRE(world.join("a") == "2 []");
    REQUIRE(world.written().at(0) == -2);
    REQUIRE(world.core->describe("g").state == "Dead");
    REQUIRE(world.core->list({" reconciling"}, {"Consumer"}).groups.size() == 1);
    REQUIRE(world.core->list({}, {"classic"}).groups.empty());
    world.load();
    REQUIRE(beat_classic(world, old) == ErrorCode::rebalance_in_progress);
    REQUIRE(sync_classic(world, old).error == ErrorCode::rebalance_in_progress);
    old = join_classic(world, ConsumerWorld::classic(old.member_id, {0, 1, 2, 3}));
    REQUIRE((old.generation == 1 && old.leader.empty()));
    REQUIRE(sync_classic(world, old).assignment == ConsumerWorld::classic_assignment({0, 1}));
    REQUIRE(world.beat("a", 2) == "2");
    REQUIRE(beat_classic(world, old) == ErrorCode::rebalance_in_progress);
    old = join_classic(world, ConsumerWorld::classic(old.member_id, {0, 1}));
    REQUIRE(sync_classic(world, old).error == ErrorCode::none);
    REQUIRE(beat_classic(world, old) == ErrorCode::none);
    REQUIRE(world.beat("a", 2) == "2 [2, 3]");
    REQUIRE(commit(world, {.generation = 2, .member_id = old.member_id}, 0) == ErrorCode::none);

    // The classic round ends while the conversion still waits for the log.
    world.send({.member_id = "a", .member_epoch = -1});
    REQUIRE(world.summary() == "classic PreparingRebalance 1");
    REQUIRE(beat_classic(world, old) == ErrorCode::rebalance_in_progress);
    world.take(world.core->leave(world.token(), {"g", {{old.member_id, {}}}}, world.at));
    REQUIRE(world.appends.size() == 1);
    world.persist();
    world.compact();
    world.load();
    REQUIRE(world.log.size() == 2);
    REQUIRE(world.summary() == "classic Empty 0");
    REQUIRE(committed(world) == 7);
}

TEST_CASE("In a conversion, an assignment goes before the claim of a classic newcomer") {
    ConsumerWorld world;
    JoinRequest owner = ConsumerWorld::classic("");
    owner.client_id = "m";
    const JoinResponse old = join_classic(world, owner);
    sync_classic(world, old, ConsumerWorld::classic_assignment({0, 1, 2, 3}));
    JoinRequest newcomer = ConsumerWorld::classic("", {0});
    newcomer.client_id = GENERATE("a", "z");
    world.take(world.core->join(world.token(), newcomer, world.at));
    REQUIRE(world.join("c") == "2 []");
    const auto* group =
        static_cast<const ConsumerGroup*>(world.core->find("g", GroupType::consumer).group);
    REQUIRE(group->roster().find(old.member_id)->current.assigned.size() == 4);
}

TEST_CASE("A classic group that cannot be converted stays as it is") {
    ConsumerWorld world;
    JoinRequest request = ConsumerWorld::classic("");
    kafka::ConsumerProtocolAssignment assignment;
    SECTION("the policy") {
        world.cluster.settings.may_upgrade = false;
    }
    SECTION("another protocol type") {
        request.protocol_type = "connect";
    }
    SECTION("a malformed subscription") {
        request.protocols[0].metadata.resize(3);
    }
    SECTION("more topics than the broker has room for") {
        world.config.subscription_bytes_max = 100'000;
        world.load();
        kafka::ConsumerProtocolSubscription subscription;
        for (int i = 0; i < 1000; ++i) {
            subscription.topics.push_back(std::to_string(i));
        }
        request.protocols[0].metadata = kafka::encode_versioned(subscription, 1);
    }
    SECTION("user data in an assignment") {
        assignment.user_data = to_bytes("x");
    }
    const JoinResponse old = join_classic(world, request);
    sync_classic(world, old, kafka::encode_versioned(assignment, 0));
    world.written();
    REQUIRE(world.join("a") == "GROUP_ID_NOT_FOUND");
    REQUIRE(world.written().empty());
    REQUIRE(beat_classic(world, old) == ErrorCode::none);
}

TEST_CASE("A classic static member that replaces the last new one needs no rebalance") {
    ConsumerWorld world;
    world.join("a", "i");
    JoinRequest request = ConsumerWorld::classic("");
    request.group_instance_id = "i";
    world.cluster.settings.may_upgrade = world.cluster.settings.may_downgrade = false;
    REQUIRE(join_classic(world, request).error == ErrorCode::inconsistent_group_protocol);
    world.cluster.settings.may_downgrade = true;
    const JoinResponse joined = join_classic(world, request);
    REQUIRE(world.summary() == "classic Stable 1");
    REQUIRE(sync_classic(world, joined).assignment ==
            ConsumerWorld::classic_assignment({0, 1, 2, 3}));
}

TEST_CASE("Lowering group.version names the members, and leaves only classic records") {
    ConsumerWorld world;
    world.cluster.settings.may_downgrade = false;
    const auto report = [&] {
        kafka::Dependents found;
        world.core->report_consumer_groups(found);
        return std::pair(found.clients.to_string(), found.leftovers.count);
    };
    const bool has_classic_member = GENERATE(false, true);
    commit(world, {}, 0);
    if (has_classic_member) {
        start_classic(world);
    }
    world.join("a");
    REQUIRE(report().first == "consumer group g has 1 member that uses the consumer protocol");
    world.beat("a", -1);
    REQUIRE(report().second == 1);
    world.take(world.core->force_classic(world.at));
    REQUIRE(report().second == 1);
    world.persist();
    REQUIRE(report().second == 0);
    world.compact();
    world.load();
    REQUIRE(world.log.size() == (has_classic_member ? 2 : 1));
    REQUIRE(world.summary() == (has_classic_member ? "classic Stable 1" : "classic Empty 0"));
    REQUIRE(committed(world) == 7);
}

TEST_CASE("In a group of 10,000 members an idle heartbeat writes and looks up nothing") {
    ConsumerWorld world;
    world.is_checked = false;
    world.cluster.settings.defaults.consumer_assignment_interval = 1s;
    for (int i = 0; i < 10'000; ++i) {
        world.send(ConsumerWorld::joining(std::to_string(i)));
    }
    REQUIRE(world.cluster.lookups <= 2);
    world.persist();
    world.pass(1s);
    REQUIRE(world.beat("9999", 2) == "10001");
    world.written();
    REQUIRE(world.beat("9999", 10'001) == "10001");
    REQUIRE((world.written().empty() && world.cluster.lookups <= 2));
    world.pass(46s);
    world.persist();
    REQUIRE(world.summary() == "consumer Empty 0");
    REQUIRE_FALSE(world.core->invariants());
}

}  // namespace consumer_group_test
