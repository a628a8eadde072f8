// ShareFetch and ShareAcknowledge on a real log, with a share coordinator that the test controls.
#include <catch2/catch.hpp>

#include "broker/log/format/batch_header.h"
#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"

namespace share_fetch_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::KeptExchange;
using kafka::error_from_wire;
using kafka::ErrorCode;
using kafka::ShareFetchRequest;

namespace {

const kafka::Uuid kTopicId{{std::byte{7}}};
constexpr std::int8_t kAccept = 1;
constexpr std::int8_t kRelease = 2;

struct Consumer {
    std::string id;
    std::int32_t epoch = 0;
    api::ConnectionEnd connection = {};
};

struct Queueing : broker::testing::LoneBroker {
    std::map<std::int32_t, share_state::State> stored{{0, {1, -1, 0}}, {1, {1, -1, 0}}};
    ErrorCode coordinator_error = ErrorCode::none;
    Duration coordinator_delay = 0s;
    int writes = 0;
    Consumer a{"a"};
    Consumer b{"b"};

    explicit Queueing(std::vector<Property> settings = {}) : LoneBroker(std::move(settings)) {
        features.set(kafka::FeatureLevels::highest(), {}, 1);
        lead("t", 2);
        kafka::UpdateMetadataRequest known;
        known.topic_states.push_back(
            {.topic_name = "t", .topic_id = kTopicId, .partition_states = {{.leader = 1}}});
        metadata.apply(known);
        submit_share_state = [this](const share_state::Request& request, const auto& done) {
            auto answer = [this, request, done] { done(coordinate(request)); };
            if (coordinator_delay == 0s) {
                loop.post(std::move(answer));
            } else {
                loop.run_after(coordinator_delay, std::move(answer));
            }
        };
    }

    share_state::Outcome coordinate(const share_state::Request& request) {
        share_state::State& state = stored.at(request.key.partition);
        if (coordinator_error != ErrorCode::none) {
            return {coordinator_error};
        }
        if (request.operation == share_state::Operation::write) {
            if (request.state.state_epoch != state.state_epoch) {
                return {ErrorCode::fenced_state_epoch};
            }
            ++writes;
            state.start_offset = std::max(state.start_offset, request.state.start_offset);
            state.batches =
                share_state::merge(state.batches, request.state.batches, state.start_offset);
        }
        return {ErrorCode::none, state};
    }

    replica::Partition& partition(std::int32_t index = 0) { return *replicas->find("t", index); }
    void pass(Duration time) {
        loop.advance(time);
        disk.run_until_idle();
    }
    void append(int records, std::int32_t index = 0, const kafka::BatchOptions& options = {}) {
        kafka::RecordBatchBuilder builder(options);
        for (int i = 0; i < records; ++i) {
            builder.add({.timestamp = loop.wall_now().millis});
        }
        const Bytes batch = builder.build();
        REQUIRE(
            partition(index).append({.records = batch}, replica::Acks::leader, [](auto) {}).ok());
        disk.run_until_idle();
    }
    void elect(std::int32_t leader, std::int32_t epoch) {
        REQUIRE(partition().apply({.leader = leader,
                                   .leader_epoch = epoch,
                                   .partition_epoch = epoch,
                                   .isr = {leader},
                                   .replicas = {leader}}));
        disk.run_until_idle();
    }

    static ShareFetchRequest request_of(Consumer& consumer, std::int32_t records = 500) {
        return {.group_id = "g",
                .member_id = consumer.id,
                .share_session_epoch = consumer.epoch++,
                .max_wait_ms = 500,
                .min_bytes = 1,
                .max_records = records,
                .batch_size = 500,
                .topics = {{kTopicId, {{0, {}}, {1, {}}}}}};
    }
    std::shared_ptr<KeptExchange> send(Consumer& consumer, const ShareFetchRequest& request) {
        connection_end = &consumer.connection;
        return begin(request, 2);
    }
    std::shared_ptr<KeptExchange> poll(Consumer& consumer, std::int32_t records = 500) {
        return send(consumer, request_of(consumer, records));
    }
    // "PARTITION:FIRST-LASTxCOUNT " for each acquired range, and the names of errors.
    static std::string shown(const std::shared_ptr<KeptExchange>& exchange) {
        const auto response = answer_of<ShareFetchRequest>(*exchange);
        if (!response || response->error_code != 0) {
            return response ? std::string(name_of(error_from_wire(response->error_code))) : "waits";
        }
        std::string text;
        for (const auto& topic : response->responses) {
            for (const auto& answer : topic.partitions) {
                for (const auto& [first, last, count] : answer.acquired_records) {
                    text += fmt::format("{}:{}-{}x{} ", answer.partition_index, first, last, count);
                }
                check_records(answer);
                for (const std::int16_t code : {answer.error_code, answer.acknowledge_error_code}) {
                    text += code == 0 ? "" : name_of(error_from_wire(code));
                }
            }
        }
        return text;
    }
    // The records are the whole batches from the first acquired offset to the last.
    static void check_records(const kafka::ShareFetchResponse::Topic::Partition& answer) {
        REQUIRE(answer.records.bytes.empty() == answer.acquired_records.empty());
        for (BytesView rest = answer.records.bytes; !rest.empty();) {
            const log::BatchHeader header = log::parse_batch_header(rest).value();
            REQUIRE(header.last_offset() >= answer.acquired_records.front().first_offset);
            REQUIRE(header.base_offset <= answer.acquired_records.back().last_offset);
            rest = rest.subspan(header.size);
            REQUIRE((!rest.empty() ||
                     header.last_offset() >= answer.acquired_records.back().last_offset));
        }
    }
    ErrorCode say(Consumer& consumer, std::int64_t first, std::int64_t last, std::int8_t type) {
        const kafka::ShareAcknowledgeRequest request{"g",
                                                     consumer.id,
                                                     consumer.epoch++,
                                                     false,
                                                     {{kTopicId, {{0, {{first, last, {type}}}}}}}};
        const auto response = ask(request, 2).value();
        return error_from_wire(response.error_code != 0
                                   ? response.error_code
                                   : response.responses.at(0).partitions.at(0).error_code);
    }
};

}  // namespace

TEST_CASE_METHOD(Queueing, "Share fetches cut one read, fresh or old, and partitions take turns") {
    for (int i = 0; i < 3; ++i) {
        append(10, 0);
        append(10, 1);
    }
    pass(GENERATE(0s, 60s));
    REQUIRE(shown(poll(a, 10)) == "0:0-9x1 ");
    REQUIRE(shown(poll(a, 10)) == "1:0-9x1 ");
    ShareFetchRequest one_byte = request_of(b);
    one_byte.max_bytes = 1;
    REQUIRE(shown(send(b, one_byte)) == "0:10-19x1 ");
    pass(1ms);
    append(10, 0);
    pass(1ms);
    REQUIRE(shown(poll(a)) == "0:20-39x1 1:10-29x1 ");
}

TEST_CASE_METHOD(Queueing, "Waiting members take turns, and get released and expired records") {
    auto first = poll(a);
    auto second = poll(b);
    append(1);
    REQUIRE(shown(first) + shown(second) == "0:0-0x1 waits");
    first = poll(a);
    append(1);
    REQUIRE(shown(second) + shown(first) == "0:1-1x1 waits");
    REQUIRE(say(b, 1, 1, kRelease) == ErrorCode::none);
    REQUIRE(shown(first) == "0:1-1x2 ");
    pass(29'900ms);
    second = poll(b);
    pass(100ms);
    REQUIRE(shown(second) == "0:0-0x2 0:1-1x3 ");
    first = poll(a);
    b.connection.then();
    disk.run_until_idle();
    REQUIRE(shown(first) == "0:0-0x3 ");
    REQUIRE(shown(poll(b)) == "SHARE_SESSION_NOT_FOUND");
}

TEST_CASE_METHOD(Queueing, "A share fetch waits for MinBytes, and ends at the next request") {
    ShareFetchRequest request = request_of(a);
    request.min_bytes = 100;
    auto waiting = send(a, request);
    append(1);
    REQUIRE(shown(waiting) == "waits");
    append(1);
    REQUIRE(shown(waiting) == "0:0-1x1 ");
    waiting = poll(a);
    REQUIRE(say(a, 0, 1, kAccept) == ErrorCode::none);
    REQUIRE(shown(waiting).empty());
}

TEST_CASE_METHOD(Queueing, "An acknowledgement is undone if it cannot be stored") {
    append(2);
    REQUIRE(shown(poll(a)) == "0:0-1x1 ");
    coordinator_error = ErrorCode::coordinator_not_available;
    REQUIRE(say(a, 0, 0, kAccept) == ErrorCode::coordinator_not_available);
    coordinator_error = ErrorCode::none;
    ShareFetchRequest closing = request_of(a);
    closing.share_session_epoch = -1;
    closing.topics[0].partitions[0].acknowledgement_batches = {{0, 0, {kAccept}}};
    REQUIRE(shown(send(a, closing)).empty());
    REQUIRE(queues->find("g", {kTopicId, 0}) == nullptr);
    REQUIRE(shown(poll(b)) == "0:1-1x2 ");
    const std::uint64_t accepted = queues->context().acknowledged[kAccept];
    REQUIRE(say(b, 0, 1, kAccept) == ErrorCode::none);
    REQUIRE(queues->context().acknowledged[kAccept] == accepted + 1);
}

TEST_CASE_METHOD(Queueing, "An outage of the share coordinator uses up no deliveries") {
    append(1);
    REQUIRE(shown(poll(a)) == "0:0-0x1 ");
    coordinator_error = ErrorCode::coordinator_not_available;
    pass(30s);
    const auto waiting = poll(a);
    REQUIRE(shown(waiting) == "waits");
    coordinator_error = ErrorCode::none;
    pass(200ms);
    REQUIRE(shown(waiting) == "0:0-0x2 ");
}

TEST_CASE_METHOD(Queueing, "Locks last only while no other broker can have led") {
    append(3);
    poll(a);
    elect(1, 1);
    REQUIRE(say(a, 0, 0, kAccept) == ErrorCode::none);
    elect(1, 3);
    REQUIRE(say(a, 1, 1, kAccept) != ErrorCode::none);
    const auto reloading = poll(a);
    pass(queue::Lease::kTakeoverWait);
    REQUIRE(shown(reloading) == "0:1-2x1 ");
    const auto waiting = poll(b);
    elect(2, 4);
    REQUIRE(shown(waiting) == "NOT_LEADER_OR_FOLLOWER");
    REQUIRE(say(a, 1, 1, kAccept) == ErrorCode::not_leader_or_follower);
}

TEST_CASE_METHOD(Queueing, "A deposed leader delivers nothing once its lease has ended") {
    append(1);
    REQUIRE(shown(poll(a)) == "0:0-0x1 ");
    append(1);
    SECTION("if the share coordinator has fenced it") {
        pass(queue::Lease::kDuration);
        coordinator_error = ErrorCode::fenced_leader_epoch;
        REQUIRE(shown(poll(a)) == "NOT_LEADER_OR_FOLLOWER");
    }
    SECTION("if it was paused in the turn in which the fetch arrived") {
        loop.at_turn_end([this] { loop.stand_still(queue::Lease::kDuration); });
        coordinator_error = ErrorCode::fenced_leader_epoch;
        REQUIRE(shown(poll(a)).empty());
    }
    SECTION("if the share coordinator does not answer, which holds up only the first fetch") {
        pass(queue::Lease::kDuration);
        coordinator_delay = 15s;
        const auto first = poll(a);
        pass(7500ms);
        REQUIRE(shown(first).empty());
        const auto second = poll(a);
        pass(500ms);
        REQUIRE(shown(second).empty());
    }
}

TEST_CASE_METHOD(Queueing, "A new leader delivers nothing while a previous one may have a lease") {
    append(1);
    elect(1, 1);
    auto waiting = poll(a);
    pass(queue::Lease::kDuration);
    REQUIRE(shown(waiting) == "waits");
    SECTION("for the same consumer") {}
    SECTION("for a consumer that comes after the queue was dropped") {
        a.connection.then();
        disk.run_until_idle();
        REQUIRE(queues->find("g", {kTopicId, 0}) == nullptr);
        waiting = poll(b);
    }
    SECTION("and waits again if the offsets were reset meanwhile") {
        ++stored[0].state_epoch;
        pass(queue::Lease::kTakeoverWait);
        REQUIRE(shown(waiting) == "waits");
    }
    pass(queue::Lease::kTakeoverWait - queue::Lease::kDuration);
    REQUIRE(shown(waiting) == "0:0-0x1 ");
}

TEST_CASE_METHOD(Queueing, "A fetch does not wait for long for a takeover that hangs") {
    append(1);
    elect(1, 1);
    const auto waiting = poll(a);
    coordinator_delay = 15s;
    pass(queue::Lease::kTakeoverWait);
    REQUIRE(shown(waiting) == "waits");
    pass(queue::Lease::kDuration);
    REQUIRE(shown(waiting).empty());
}

TEST_CASE("The fences of dropped queues take bounded memory") {
    queue::PastFences fences;
    const std::string group(queue::PastFences::kBytesMax / 8, 'g');
    for (std::int32_t index = 0; index <= 8; ++index) {
        REQUIRE(fences.find(group, {kTopicId, 0}).leader_epoch == (index == 0 ? -1 : 3));
        fences.keep(group, {kTopicId, index}, {.leader_epoch = 3});
    }
    REQUIRE(fences.find(group, {kTopicId, 0}).leader_epoch == -1);
    REQUIRE(fences.find(group, {kTopicId, 8}).leader_epoch == 3);
}

TEST_CASE_METHOD(Queueing,
                 "A partition with a slow share coordinator is served beside a quick one") {
    append(1, 1);
    REQUIRE(shown(poll(a)) == "1:0-0x1 ");
    coordinator_delay = 2s;
    append(1, 0);
    append(1, 1);
    const auto waiting = poll(a);
    pass(2s);
    REQUIRE(shown(waiting) == "0:0-0x1 1:1-1x1 ");
}

TEST_CASE_METHOD(Queueing,
                 "Acknowledgements renew the lease, and an idle queue writes only to deliver") {
    for (int offset = 0; offset < 5; ++offset) {
        append(1);
        REQUIRE(shown(poll(a)) == fmt::format("0:{0}-{0}x1 ", offset));
        pass(600ms);
        REQUIRE(say(a, offset, offset, kAccept) == ErrorCode::none);
    }
    REQUIRE(writes == 6);
    pass(10s);
    const auto waiting = poll(a);
    REQUIRE(writes == 6);
    const std::int64_t start = stored[0].start_offset;
    coordinator_delay = GENERATE(1ms, 3000ms);
    append(1);
    pass(coordinator_delay - 1ms);
    REQUIRE(shown(waiting) == "waits");
    pass(1ms);
    REQUIRE(shown(waiting) == "0:5-5x1 ");
    REQUIRE(writes == 7);
    REQUIRE(stored[0].start_offset == start);
}

TEST_CASE_METHOD(Queueing, "The first start offset is stored before any record goes out") {
    append(5);
    stored[0].start_offset = -1;
    coordinator_error = ErrorCode::coordinator_not_available;
    const auto waiting = poll(a);
    coordinator_error = ErrorCode::none;
    pass(200ms);
    REQUIRE(stored[0].start_offset == 5);
    append(1);
    REQUIRE(shown(waiting) == "0:5-5x1 ");
}

TEST_CASE_METHOD(Queueing, "A first start offset that was not stored ends with its state epoch") {
    append(5);
    stored[0].start_offset = -1;
    coordinator_delay = 10ms;
    const auto waiting = poll(a);
    pass(10ms);
    coordinator_error = ErrorCode::coordinator_not_available;
    pass(10ms);
    coordinator_error = ErrorCode::none;
    const bool is_same_group = GENERATE(true, false);
    stored[0].state_epoch += is_same_group ? 0 : 1;
    append(2);
    for (const Duration time : {200ms, 10ms, 10ms}) {
        pass(time);
    }
    REQUIRE(stored[0].start_offset == (is_same_group ? 5 : 7));
}

TEST_CASE_METHOD(Queueing, "A queue that has finished offsets beyond its log is counted") {
    append(3);
    const std::int64_t start = GENERATE(3, 5);
    stored[0].start_offset = start;
    REQUIRE(shown(poll(a)) == "waits");
    REQUIRE(queues->context().loads_beyond_end == (start > 3 ? 1 : 0));
}

TEST_CASE_METHOD(Queueing, "A queue stores at once that it has passed a late transaction marker") {
    append(1, 0,
           {.producer_id = kafka::ProducerId(9),
            .producer_epoch = kafka::ProducerEpoch(0),
            .base_sequence = 0,
            .transactional = true});
    REQUIRE(shown(poll(a)) == "0:0-0x1 ");
    REQUIRE(say(a, 0, 0, kAccept) == ErrorCode::none);
    kafka::WriteTxnMarkersRequest commit;
    commit.markers.push_back(
        {.producer_id = 9, .transaction_result = true, .topics = {{"t", {0}}}});
    REQUIRE(ask(commit, 1));
    REQUIRE(shown(poll(a)) == "waits");
    REQUIRE(stored[0].start_offset == 2);
}

TEST_CASE_METHOD(Queueing, "A queue follows retention and an administrator's reset") {
    append(10);
    REQUIRE(partition().delete_records_before(4));
    REQUIRE(shown(poll(a)) == "0:4-9x1 ");
    REQUIRE(stored[0].start_offset == 4);
    stored[0] = {2, -1, 7};
    SECTION("by a fenced write") {
        REQUIRE(say(a, 4, 9, kAccept) == ErrorCode::not_leader_or_follower);
        REQUIRE(shown(poll(a)) == "0:7-9x1 ");
    }
    SECTION("by a new session") {
        REQUIRE(shown(poll(b)) == "0:7-9x1 ");
    }
}

TEST_CASE_METHOD(Queueing, "A group that is created again does not inherit a loaded queue") {
    append(10);
    REQUIRE(shown(poll(a)) == "0:0-9x1 ");
    REQUIRE(say(a, 0, 4, kAccept) == ErrorCode::none);
    SECTION("with the same state epoch") {
        const std::int64_t start = GENERATE(0, 7);
        stored[0] = {stored[0].state_epoch, -1, start};
        REQUIRE(shown(poll(b)) == fmt::format("0:{}-9x1 ", start));
    }
    SECTION("whereas the same group keeps its locks") {
        REQUIRE(shown(poll(b)) == "waits");
        REQUIRE(say(a, 5, 9, kAccept) == ErrorCode::none);
    }
}

TEST_CASE_METHOD(Queueing, "Groups can start at a time, and leave out aborted transactions") {
    config.set_group("g", {{"share.isolation.level", "read_committed"},
                           {"share.auto.offset.reset", "by_duration:PT1M"}});
    stored[0].start_offset = -1;
    append(1);
    pass(120s);
    const auto transact = [&](std::int32_t sequence) {
        append(2, 0,
               {.producer_id = kafka::ProducerId(9),
                .producer_epoch = kafka::ProducerEpoch(0),
                .base_sequence = sequence,
                .transactional = true});
    };
    const auto end = [&](bool commit) {
        kafka::WriteTxnMarkersRequest request;
        request.markers.push_back(
            {.producer_id = 9, .transaction_result = commit, .topics = {{"t", {0}}}});
        REQUIRE(ask(request, 1));
    };
    transact(0);
    const auto waiting = poll(a);
    REQUIRE(shown(waiting) == "waits");
    end(false);
    // A marker is acquired only behind records, since Java's consumer stalls on one that is alone.
    REQUIRE(shown(waiting) == "waits");
    transact(2);
    end(true);
    REQUIRE(shown(waiting) == "0:4-6x1 ");
    REQUIRE(say(a, 6, 6, kRelease) == ErrorCode::none);
    REQUIRE(shown(poll(a)) == "waits");
}

TEST_CASE_METHOD(Queueing, "A slow disk holds up other partitions of a share fetch only briefly") {
    append(10, 0);
    pass(60s);
    append(1, 1);
    disk.hold(partition().log().threads().reads);
    const auto waiting = poll(a, 5);
    REQUIRE(shown(waiting) == "waits");
    pass(100ms);
    REQUIRE(shown(waiting) == "1:0-0x1 ");
    disk.release(partition().log().threads().reads);
    REQUIRE(shown(poll(a, 5)) == "0:0-9x1 ");
}

TEST_CASE_METHOD(Queueing, "A share fetch over its quota gets its records, and is throttled") {
    services->quotas.set({.user = "ANONYMOUS"}, {{"consumer_byte_rate", "1"}});
    append(10);
    const auto exchange = poll(a);
    REQUIRE(shown(exchange) == "0:0-9x1 ");
    REQUIRE(exchange->throttle > 0s);
}

TEST_CASE("Share sessions are bounded, and count the requests of both APIs") {
    Queueing world({{"group.share.max.share.sessions", "1", 0}});
    world.poll(world.a);
    const auto refused = world.poll(world.b);
    REQUIRE(Queueing::shown(refused) == "waits");
    world.pass(500ms);
    REQUIRE(Queueing::shown(refused) == "SHARE_SESSION_LIMIT_REACHED");
    REQUIRE(world.say(world.a, 0, INT64_MAX, kAccept) == ErrorCode::invalid_record_state);
    world.a.epoch = 1;
    REQUIRE(Queueing::shown(world.poll(world.a)) == "INVALID_SHARE_SESSION_EPOCH");
    ShareFetchRequest wide = Queueing::request_of(world.a);
    wide.max_wait_ms = 0;
    wide.topics[0].partitions.resize(queue::ShareSessions::kPartitionsOfSessionMax + 1);
    REQUIRE(Queueing::shown(world.send(world.a, wide)) == "SHARE_SESSION_LIMIT_REACHED");
    REQUIRE(world.queues->sessions().partitions() == 0);
}

}  // namespace share_fetch_test
