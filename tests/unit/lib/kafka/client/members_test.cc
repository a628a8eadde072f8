// The member of the consumer protocol and the share consumer, against scripted brokers.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <catch2/catch.hpp>

#include "lib/kafka/client/consumer_member.h"
#include "lib/kafka/client/share_consumer.h"
#include "tests/support/fake_brokers.h"

namespace members_test {

using namespace millrace;
using namespace millrace::kafka;
using Lines = std::vector<std::string>;
using Ranges = std::vector<Acknowledgements::Range>;

namespace {

const Uuid kTopicId{{std::byte{7}}};

std::string batches_text(const std::vector<AcknowledgementBatch>& batches) {
    std::string text;
    for (const AcknowledgementBatch& batch : batches) {
        text += fmt::format(" {}-{}:{}", batch.first_offset, batch.last_offset,
                            fmt::join(batch.acknowledge_types, ""));
    }
    return text;
}

// One broker, which coordinates every group and leads both partitions of the topic t.
struct World {
    testing::ManualLoop loop;
    testing::FakeBrokers brokers{loop};
    ClusterClient cluster{loop, brokers, {{"one", 9092}}, {}};
    Lines seen;
    std::vector<std::int32_t> target{0, 1};
    std::int32_t epoch = 1;
    ErrorCode next_error = ErrorCode::none;

    World() {
        brokers.on<FindCoordinatorRequest>([](const auto&, const auto&) {
            return FindCoordinatorResponse{.node_id = 1, .host = "one", .port = 9092};
        });
        brokers.on<MetadataRequest>([](const auto&, const auto&) {
            MetadataResponse response;
            response.brokers.push_back({1, "one", 9092, std::nullopt});
            response.topics.push_back({.name = "t",
                                       .topic_id = kTopicId,
                                       .partitions = {{.partition_index = 0, .leader_id = 1},
                                                      {.partition_index = 1, .leader_id = 1}}});
            return response;
        });
    }

    template <class Response>
    Response heartbeat_response() {
        return {.error_code = std::to_underlying(std::exchange(next_error, ErrorCode::none)),
                .member_epoch = epoch,
                .heartbeat_interval_ms = 1000,
                .assignment = HeartbeatAssignment{{{kTopicId, target}}}};
    }

    // What has happened in this time.
    Lines after(Duration time) {
        for (Duration passed{}; passed < time; passed += 50ms) {
            loop.advance(50ms);
        }
        return std::exchange(seen, {});
    }
};

struct ConsumerWorld : World {
    PartitionFetcher::Positions positions;
    Status last_commit;
    bool has_backlog = false;
    ConsumerMember member;

    explicit ConsumerWorld(std::optional<std::string> instance = std::nullopt)
        : member(loop, cluster,
                 {.group = "g", .instance = std::move(instance), .commit_interval = {}}, events()) {
        brokers.on<ConsumerGroupHeartbeatRequest>([this](const auto& request, const auto&) {
            const bool owns = request.topic_partitions && !request.topic_partitions->empty();
            seen.push_back(fmt::format(
                "epoch {} owns {}", request.member_epoch,
                owns ? request.topic_partitions->front().partitions : std::vector<int>()));
            return heartbeat_response<ConsumerGroupHeartbeatResponse>();
        });
        brokers.on<OffsetFetchRequest>([](const OffsetFetchRequest& request, const auto&) {
            REQUIRE(request.require_stable);
            OffsetFetchResponse response;
            response.topics.push_back({.name = "t"});
            for (const std::int32_t partition : request.topics->front().partition_indexes) {
                response.topics[0].partitions.push_back(
                    {.partition_index = partition, .committed_offset = 5});
            }
            return response;
        });
        brokers.on<OffsetCommitRequest>([this](const OffsetCommitRequest& request, const auto&) {
            seen.push_back(fmt::format("commit {} at epoch {}", request.topics[0].partitions.size(),
                                       request.generation_id_or_member_epoch));
            OffsetCommitResponse response;
            if (request.generation_id_or_member_epoch != epoch) {
                response.topics.push_back(
                    {.name = "t",
                     .partitions = {{0, std::to_underlying(ErrorCode::stale_member_epoch)}}});
            }
            return response;
        });
        member.subscribe({"t"});
        REQUIRE(after(500ms) == Lines{"epoch 0 owns []", "gain t-0", "gain t-1"});
    }

    GroupMember::Events events() {
        return {.on_assigned =
                    [this](const PartitionFetcher::Starts& gained) {
                        for (const auto& [partition, start] : gained) {
                            positions[partition] = start.value();
                            seen.push_back("gain " + partition.to_string());
                        }
                    },
                .on_revoked =
                    [this](const std::set<TopicPartition>& lost) {
                        for (const TopicPartition& partition : lost) {
                            positions.erase(partition);
                            seen.push_back("lose " + partition.to_string());
                        }
                    },
                .positions = [this] { return positions; },
                .on_failure =
                    [this](const Error& error) {
                        seen.push_back(error.code == Errc::unsupported ? "unsupported" : "failed");
                    },
                .on_committed = [this](const auto&, const Status& status) { last_commit = status; },
                .defers_revocation = [this] { return has_backlog; }};
    }
};

// The first fetch acquires the offsets 1 to 3 of a batch with 0 to 4. Later ones get nothing.
struct ShareWorld : World {
    Bytes log;
    std::int64_t last_taken = 99;
    bool is_written = true;
    bool has_records = true;
    ErrorCode next_fetch_error = ErrorCode::none;
    ShareConsumer consumer{loop, cluster, {.group = "g"}, {}, events()};

    ShareWorld() {
        target = {0};
        RecordBatchBuilder builder({});
        for (int i = 0; i < 5; ++i) {
            builder.add({.timestamp = 1, .value = as_bytes("v")});
        }
        log = builder.build();
        brokers.on<ShareGroupHeartbeatRequest>([this](const auto& request, const auto&) {
            if (request.member_epoch <= 0) {
                seen.push_back(fmt::format("member {}", request.member_epoch));
            }
            return heartbeat_response<ShareGroupHeartbeatResponse>();
        });
        brokers.on<ShareFetchRequest>(
            [this](const auto& request, const auto&) { return fetch(request); });
        brokers.on<ShareAcknowledgeRequest>([this](const auto& request, const auto&) {
            note("acknowledge", request.share_session_epoch, request.topics);
            return ShareAcknowledgeResponse{};
        });
    }

    void note(std::string_view what, std::int32_t session,
              const std::vector<ShareRequestTopic>& topics) {
        seen.push_back(fmt::format(
            "{} {}{}", what, session,
            topics.empty() ? "" : batches_text(topics[0].partitions[0].acknowledgement_batches)));
    }

    // Fails with the next error, or stays silent, which ends the test's conversation.
    std::optional<ShareFetchResponse> fetch(const ShareFetchRequest& request) {
        note("fetch", request.share_session_epoch, request.topics);
        ShareFetchResponse response;
        if (std::exchange(has_records, false)) {
            auto& partition =
                response.responses.emplace_back(ShareFetchResponse::Topic{.topic_id = kTopicId})
                    .partitions.emplace_back();
            partition.records.bytes = log;
            partition.acquired_records = {{1, 3, 2}};
            return response;
        }
        response.error_code = std::to_underlying(std::exchange(next_fetch_error, ErrorCode::none));
        return response.error_code == 0 ? std::nullopt : std::optional(response);
    }

    ShareFetcher::Events events() {
        return {.on_record =
                    [this](const auto&, auto, const Record& record, std::int16_t count) {
                        seen.push_back(fmt::format("record {} #{}", record.offset, count));
                        if (record.offset == last_taken) {
                            consumer.stop();
                        }
                        return std::optional(AcknowledgeType::accept);
                    },
                .on_records_end = [this] { return is_written; },
                .on_unacknowledged =
                    [this](const std::string&) { seen.emplace_back("unacknowledged"); },
                .on_failure = [this](const Error&) { seen.emplace_back("failed"); }};
    }

    // What happens after the first three lines, which are the same in every case.
    Lines run() {
        consumer.subscribe({"t"});
        Lines lines = after(900ms);
        REQUIRE(lines.size() >= 3);
        REQUIRE(Lines(lines.begin(), lines.begin() + 3) ==
                Lines{"member 0", "fetch 0", "record 1 #2"});
        return {lines.begin() + 3, lines.end()};
    }
};

}  // namespace

TEST_CASE("a member commits before it reports a revocation, and keeps its other partitions") {
    ConsumerWorld world;
    world.target = {1};
    REQUIRE(world.after(1s) ==
            Lines{"epoch 1 owns [0, 1]", "lose t-0", "commit 2 at epoch 1", "epoch 1 owns [1]"});
    world.target = {0, 1};
    world.epoch = 2;
    REQUIRE(world.after(1s) == Lines{"epoch 1 owns [1]", "gain t-0"});
    world.member.leave([&world] { world.seen.emplace_back("left"); });
    REQUIRE(world.after(5s) == Lines{"commit 2 at epoch 2", "epoch -1 owns []", "left"});
}

TEST_CASE("a member gives a partition up only when it can commit all that it has read") {
    ConsumerWorld world;
    world.has_backlog = true;
    world.target = {1};
    REQUIRE(world.after(2s) == Lines{"epoch 1 owns [0, 1]", "epoch 1 owns [0, 1]"});
    world.has_backlog = false;
    REQUIRE(world.after(1s) ==
            Lines{"epoch 1 owns [0, 1]", "lose t-0", "commit 2 at epoch 1", "epoch 1 owns [1]"});
}

TEST_CASE("a member waits for the offsets of an open transaction as long as it takes") {
    ConsumerWorld world;
    world.target = {1};
    world.after(1s);
    ErrorCode error = ErrorCode::unstable_offset_commit;
    world.brokers.on<OffsetFetchRequest>([&error](const auto&, const auto&) {
        return OffsetFetchResponse{
            .topics = {{.name = "t",
                        .partitions = {
                            {.committed_offset = 5, .error_code = std::to_underlying(error)}}}}};
    });
    world.target = {0, 1};
    REQUIRE(std::ranges::count(world.after(130s), "failed") == 0);
    error = ErrorCode::none;
    REQUIRE(std::ranges::count(world.after(2s), "gain t-0") == 1);
}

TEST_CASE("a member gives up on offsets that no open transaction holds back") {
    ConsumerWorld world;
    world.target = {1};
    world.after(1s);
    world.brokers.on<OffsetFetchRequest>([](const auto&, const auto&) {
        return OffsetFetchResponse{.error_code = std::to_underlying(ErrorCode::not_coordinator)};
    });
    world.target = {0, 1};
    REQUIRE(std::ranges::count(world.after(130s), "failed") == 1);
}

TEST_CASE("a member that is fenced or unknown commits nothing and joins again") {
    ConsumerWorld world;
    world.next_error = GENERATE(ErrorCode::fenced_member_epoch, ErrorCode::unknown_member_id);
    REQUIRE(world.after(1s) == Lines{"epoch 1 owns [0, 1]", "lose t-0", "lose t-1",
                                     "epoch 0 owns []", "gain t-0", "gain t-1"});
}

TEST_CASE("a member stops after an error that no retry can fix") {
    ConsumerWorld world;
    world.next_error = ErrorCode::unsupported_version;
    REQUIRE(world.after(5s) == Lines{"epoch 1 owns [0, 1]", "unsupported"});
}

TEST_CASE("a commit that a heartbeat in flight has made stale is repeated") {
    ConsumerWorld world;
    world.brokers.on<ConsumerGroupHeartbeatRequest>([&world](const auto& request, const auto&) {
        if (request.member_epoch == 1) {
            world.epoch = 2;
            world.member.leave([] {});
        }
        return world.heartbeat_response<ConsumerGroupHeartbeatResponse>();
    });
    REQUIRE(world.after(1s) == Lines{"commit 2 at epoch 1", "commit 2 at epoch 2"});
}

TEST_CASE("a static member says that it will return") {
    ConsumerWorld world("first");
    world.member.leave([] {});
    REQUIRE(world.after(1s) == Lines{"commit 2 at epoch 1", "epoch -2 owns []"});
}

TEST_CASE("acquired offsets without a record are gaps, and others are not acknowledged") {
    struct Case {
        Ranges acquired;
        std::vector<std::int64_t> records;
        std::int64_t end;  // of the batches that were read
        std::string_view batches;
    };
    const std::vector<Case> cases{
        {{{2, 4, 1}}, {0, 1, 2, 3, 4, 5}, 6, " 2-4:1"},
        {{{0, 5, 1}}, {1, 2, 4}, 6, " 0-0:0 1-2:1 3-3:0 4-4:1 5-5:0"},
        {{{0, 1, 1}, {2, 3, 2}, {6, 6, 1}}, {0, 1, 2, 3, 4, 5, 6}, 7, " 0-3:1 6-6:1"},
        {{{0, 1, 1}, {4, 5, 1}}, {5}, 6, " 0-1:0 4-4:0 5-5:1"},
        {{{0, 9, 1}}, {0, 1}, 2, " 0-1:1"},  // the rest was cut off, and must not be archived
        {{}, {0}, 1, ""},
    };
    for (const Case& one : cases) {
        Acknowledgements acknowledgements(one.acquired);
        for (const std::int64_t offset : one.records) {
            if (acknowledgements.advance_to(offset)) {
                acknowledgements.acknowledge(AcknowledgeType::accept);
            }
        }
        acknowledgements.advance_to(one.end);
        REQUIRE(batches_text(acknowledgements.take()) == one.batches);
    }
}

TEST_CASE("a share consumer acknowledges what it has processed, and nothing else") {
    ShareWorld world;
    SECTION("in the next fetch") {
        REQUIRE(world.run() == Lines{"record 2 #2", "record 3 #2", "fetch 1 1-3:1"});
    }
    SECTION("when it stops in the middle of a batch") {
        world.last_taken = 1;
        REQUIRE(world.run() == Lines{"acknowledge -1 1-1:1"});
        world.consumer.close([&world] { world.seen.emplace_back("closed"); });
        REQUIRE(world.after(5s) == Lines{"member -1", "closed"});
    }
    SECTION("when the output fails") {
        world.is_written = false;
        REQUIRE(world.run() == Lines{"record 2 #2", "record 3 #2", "acknowledge -1"});
    }
    SECTION("when its session is lost") {
        world.next_fetch_error = ErrorCode::share_session_not_found;
        REQUIRE(world.run() ==
                Lines{"record 2 #2", "record 3 #2", "fetch 1 1-3:1", "unacknowledged", "fetch 0"});
    }
}

TEST_CASE("a share consumer without partitions does not wait a whole interval for them") {
    ShareWorld world;
    world.target.clear();
    world.consumer.subscribe({"t"});
    REQUIRE(world.after(400ms) == Lines{"member 0"});
    world.target = {0};
    REQUIRE(std::ranges::count(world.after(550ms), "record 1 #2") == 1);
}

TEST_CASE("a member that leaves reports a last commit without an answer") {
    ConsumerWorld world;
    world.brokers.on<OffsetCommitRequest>(
        [](const auto&, const auto&) { return std::optional<OffsetCommitResponse>(); });
    bool has_left = false;
    world.member.leave([&has_left] { has_left = true; });
    world.after(4s);
    REQUIRE(has_left);
    REQUIRE_FALSE(world.last_commit);
}

}  // namespace members_test
