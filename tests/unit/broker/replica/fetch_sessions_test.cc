// What clients need not say again, and what they are not told again: both ends of fetch sessions.
#include "broker/replica/fetch_sessions.h"

#include <catch2/catch.hpp>

#include <numeric>
#include <set>

#include "broker/replica/leader_session.h"

namespace fetch_sessions_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::replica;
using kafka::ErrorCode;
using kafka::FetchRequest;
using kafka::FetchResponse;

namespace {

constexpr std::int16_t kByName = 12;
constexpr Duration kRestMax = 1s;
using Partitions = std::vector<std::int32_t>;

std::shared_ptr<void> never_rests(std::size_t, const std::function<void()>&) {
    return nullptr;
}

// A server with what its partitions would answer. Topic "t" throughout.
struct World {
    explicit World(std::size_t slots = 10) : sessions(slots, random) {}

    static FetchRequest request(const Partitions& partitions, std::int32_t id = 0,
                                std::int32_t epoch = 0) {
        FetchRequest request;
        request.session_id = id;
        request.session_epoch = epoch;
        for (const std::int32_t partition : partitions) {
            if (request.topics.empty()) {
                request.topics.emplace_back().topic = "t";
            }
            request.topics.back().partitions.emplace_back().partition = partition;
        }
        return request;
    }

    FetchResponse read(const FetchRequest& request) {
        FetchResponse response;
        for (const auto& topic : request.topics) {
            auto& answers = response.topics.emplace_back();
            answers.topic = topic.topic;
            answers.topic_id = topic.topic_id;
            for (const auto& asked : topic.partitions) {
                auto& answer = answers.partitions.emplace_back();
                answer.partition_index = asked.partition;
                answer.error_code = kafka::to_wire(errors[asked.partition]);
                answer.high_watermark = high_watermarks[asked.partition];
                answer.records.external_size = records[asked.partition];
            }
        }
        return response;
    }

    FetchResponse fetch(FetchRequest request, std::int16_t version = kByName) {
        const FetchSessions::Use use = sessions.open(request, version, now, kRestMax);
        FetchResponse response;
        if (use.error != ErrorCode::none) {
            response.error_code = kafka::to_wire(use.error);
            return response;
        }
        read_last.clear();
        for (const auto& topic : request.topics) {
            for (const auto& asked : topic.partitions) {
                read_last.push_back(asked.partition);
            }
        }
        response = read(request);
        sessions.answer(use, request, response, now,
                        [this](std::size_t place, const std::function<void()>& wake) {
                            wakes[read_last.at(place)] = wake;
                            return may_rest ? std::make_shared<int>() : nullptr;
                        });
        return response;
    }
    // Begins a session; its id, or 0.
    std::int32_t begin(const Partitions& partitions, std::int32_t follower = -1) {
        FetchRequest first = request(partitions);
        first.replica_id = follower;
        return fetch(first).session_id;
    }

    Random random{1};
    FetchSessions sessions;
    Instant now{.since_start = 1s};
    std::map<std::int32_t, ErrorCode> errors;
    std::map<std::int32_t, std::int64_t> high_watermarks;
    std::map<std::int32_t, std::uint32_t> records;
    Partitions read_last;  // in their order
    bool may_rest = false;
    std::map<std::int32_t, std::function<void()>> wakes;
};

Partitions told(const FetchResponse& response) {
    REQUIRE(response.error_code == 0);
    Partitions partitions;
    for (const auto& topic : response.topics) {
        REQUIRE_FALSE(topic.partitions.empty());
        for (const auto& partition : topic.partitions) {
            partitions.push_back(partition.partition_index);
        }
    }
    return partitions;
}

ErrorCode error_of(const FetchResponse& response) {
    return kafka::error_from_wire(response.error_code);
}

}  // namespace

TEST_CASE("a client names its partitions once, and hears of those that have news") {
    World world;
    const FetchResponse first = world.fetch(World::request({0, 1, 2}));
    REQUIRE(told(first) == Partitions{0, 1, 2});
    const std::int32_t id = first.session_id;
    REQUIRE(id > 0);
    REQUIRE(told(world.fetch(World::request({}, id, 1))).empty());
    REQUIRE(world.read_last == Partitions{0, 1, 2});
    world.high_watermarks[1] = 5;
    REQUIRE(told(world.fetch(World::request({}, id, 2))) == Partitions{1});
    // What the client changes is no news to it.
    REQUIRE(told(world.fetch(World::request({2}, id, 3))).empty());
    world.errors[2] = ErrorCode::not_leader_or_follower;
    REQUIRE(told(world.fetch(World::request({}, id, 4))) == Partitions{2});
    REQUIRE(told(world.fetch(World::request({}, id, 5))) == Partitions{2});
    world.errors.clear();
    REQUIRE(told(world.fetch(World::request({}, id, 6))) == Partitions{2});
    REQUIRE(told(world.fetch(World::request({}, id, 7))).empty());
}

TEST_CASE("partitions join a session and leave it; without any it ends") {
    World world;
    const std::int32_t id = world.begin({0, 1});
    FetchRequest next = World::request({7}, id, 1);
    next.forgotten_topics_data.push_back({.topic = "t", .topic_id = {}, .partitions = {0, 5}});
    REQUIRE(told(world.fetch(next)) == Partitions{7});
    REQUIRE(world.read_last == Partitions{1, 7});
    REQUIRE(world.sessions.partitions() == 2);
    next = World::request({}, id, 2);
    next.forgotten_topics_data.push_back({.topic = "t", .topic_id = {}, .partitions = {1, 7}});
    REQUIRE(world.fetch(next).session_id == 0);
    REQUIRE(world.sessions.size() == 0);
    REQUIRE(world.sessions.partitions() == 0);
}

TEST_CASE("a partition that brought records is read last the next time") {
    World world;
    const std::int32_t id = world.begin({0, 1, 2});
    world.records = {{0, 100}, {2, 100}};
    REQUIRE(told(world.fetch(World::request({}, id, 1))) == Partitions{0, 2});
    world.records.clear();
    world.fetch(World::request({}, id, 2));
    REQUIRE(world.read_last == Partitions{1, 0, 2});
}

TEST_CASE("a partition without news rests until it changes or is named") {
    World world;
    world.may_rest = true;
    const std::int32_t id = world.begin({0, 1, 2});
    world.fetch(World::request({}, id, 1));
    world.fetch(World::request({}, id, 2));
    REQUIRE(world.read_last.empty());
    world.high_watermarks[1] = 5;
    world.wakes.at(1)();
    REQUIRE(told(world.fetch(World::request({2}, id, 3))) == Partitions{1});
    REQUIRE(world.read_last == Partitions{1, 2});
    world.fetch(World::request({}, id, 4));
    REQUIRE(world.read_last == Partitions{1});
    FetchRequest last = World::request({}, id, 5);
    last.forgotten_topics_data.push_back({.topic = "t", .topic_id = {}, .partitions = {0}});
    world.fetch(last);
    REQUIRE(world.read_last.empty());
    REQUIRE(world.sessions.partitions() == 2);
}

TEST_CASE("partitions that rest are read in turn, a few by each request") {
    World world;
    world.may_rest = true;
    const std::int32_t id = world.begin({0, 1, 2, 3});
    std::int32_t epoch = 1;
    world.fetch(World::request({}, id, epoch++));
    for (const Partitions& turn : std::vector<Partitions>{{}, {0}, {}, {1}, {}, {2}, {}, {3}}) {
        world.now = world.now + kRestMax / 8;
        world.fetch(World::request({}, id, epoch++));
        REQUIRE(world.read_last == turn);
    }
    world.now = world.now + 100 * kRestMax;
    world.fetch(World::request({}, id, epoch++));
    REQUIRE(world.read_last == Partitions{0, 1, 2, 3});
    world.fetch(World::request({}, id, epoch++));
    REQUIRE(world.read_last.empty());
}

TEST_CASE("a request that does not continue its session is refused") {
    World world;
    const std::int32_t id = world.begin({0});
    REQUIRE(error_of(world.fetch(World::request({}, id + 1, 1))) ==
            ErrorCode::fetch_session_id_not_found);
    REQUIRE(error_of(world.fetch(World::request({}, 0, 1))) ==
            ErrorCode::fetch_session_id_not_found);
    REQUIRE(error_of(world.fetch(World::request({}, id, 2))) ==
            ErrorCode::invalid_fetch_session_epoch);
    REQUIRE(error_of(world.fetch(World::request({}, id, 1), 13)) ==
            ErrorCode::fetch_session_topic_id_error);
    REQUIRE(told(world.fetch(World::request({}, id, 1))).empty());
    // The final request, and one that begins anew, end the old session.
    REQUIRE(world.fetch(World::request({0}, id, -1)).session_id == 0);
    REQUIRE(world.sessions.size() == 0);
    const std::int32_t second = world.begin({0});
    REQUIRE(world.fetch(World::request({0}, second, 0)).session_id != second);
    REQUIRE(world.sessions.size() == 1);
}

TEST_CASE("of a request that comes again while the first one waits, the later one counts") {
    World world;
    const std::int32_t id = world.begin({0});
    FetchRequest first = World::request({}, id, 1);
    const FetchSessions::Use waits = world.sessions.open(first, kByName, world.now, kRestMax);
    REQUIRE(told(world.fetch(World::request({}, id, 2))).empty());
    FetchResponse late = world.read(first);
    world.sessions.answer(waits, first, late, world.now, never_rests);
    REQUIRE(error_of(late) == ErrorCode::invalid_fetch_session_epoch);
    REQUIRE(late.topics.empty());
}

TEST_CASE("a full cache makes room as Kafka's does") {
    constexpr std::int32_t kFollower = 2;
    World world(2);
    const std::int32_t small = world.begin({0});
    const std::int32_t large = world.begin({0, 1, 2});
    // New sessions stay, whoever is larger; but followers come first.
    REQUIRE(world.begin({0, 1, 2, 3}) == 0);
    const std::int32_t follower = world.begin({0}, kFollower);
    REQUIRE(follower != 0);
    REQUIRE(error_of(world.fetch(World::request({}, small, 1))) ==
            ErrorCode::fetch_session_id_not_found);
    const std::int32_t other = world.begin({0}, kFollower);
    REQUIRE(other != 0);
    REQUIRE(error_of(world.fetch(World::request({}, large, 1))) ==
            ErrorCode::fetch_session_id_not_found);
    REQUIRE(world.begin({0, 1, 2}, kFollower) == 0);
    // Two minutes later larger ones take the place of those in use, and nobody's place is kept.
    world.now = world.now + 121s;
    REQUIRE(told(world.fetch(World::request({}, follower, 1))).empty());
    REQUIRE(told(world.fetch(World::request({}, other, 1))).empty());
    REQUIRE(world.begin({0, 1, 2}) == 0);
    REQUIRE(world.begin({0, 1, 2}, kFollower) != 0);
    world.now = world.now + 121s;
    REQUIRE(world.begin({0}) != 0);
    REQUIRE(world.sessions.size() == 2);
    REQUIRE(World(0).begin({0}) == 0);
}

TEST_CASE(
    "sessions go on when as many partitions are held as there can be, and followers find room") {
    constexpr std::int32_t kFollower = 2;
    Partitions many(50'000);
    std::iota(many.begin(), many.end(), 0);
    World world(1'000);
    const std::int32_t small = world.begin({0, 1, 2});
    std::vector<std::int32_t> large;
    for (int i = 0; i < 3; ++i) {
        large.push_back(world.begin(many));
        REQUIRE(large.back() != 0);
    }
    many.resize(many.size() - 3);
    large.push_back(world.begin(many));
    REQUIRE(world.sessions.partitions() == 200'000);
    REQUIRE(world.begin({0}) == 0);
    // What the client names is in the session already.
    REQUIRE(told(world.fetch(World::request({0, 1, 2}, small, 1))).empty());
    REQUIRE(error_of(world.fetch(World::request({3}, small, 2))) ==
            ErrorCode::fetch_session_id_not_found);
    // Consumers make way for followers, as far as it takes.
    const std::int32_t follower = world.begin(many, kFollower);
    REQUIRE(follower != 0);
    REQUIRE(world.sessions.size() == 4);
    REQUIRE(told(world.fetch(World::request({}, follower, 1))).empty());
    // Nobody loses a session for one that finds no room in the end.
    Partitions too_many(160'000);
    std::iota(too_many.begin(), too_many.end(), 0);
    REQUIRE(world.begin(too_many, kFollower) == 0);
    REQUIRE(world.sessions.size() == 4);
}

TEST_CASE("a follower and its leader agree on what is asked, whatever is lost between them") {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        INFO(seed);
        Random random(seed);
        World world(1);
        LeaderSession session;
        const bool by_id = random.chance(0.5);
        for (int i = 0; i < 60; ++i) {
            std::set<std::tuple<kafka::Uuid, std::int32_t, std::int64_t>> expected;
            for (std::int32_t partition = 0; partition < 6; ++partition) {
                const kafka::TopicPartition id{partition < 3 ? "a" : "b",
                                               kafka::PartitionId(partition)};
                if (random.chance(0.3)) {
                    session.want(id, std::nullopt);
                    continue;
                }
                LeaderSession::Wanted wanted;
                if (by_id) {
                    // A topic that was deleted and made again has another id.
                    wanted.topic_id.bytes[0] =
                        std::byte{partition < 3 ? std::uint8_t{1} : std::uint8_t{2}};
                    wanted.topic_id.bytes[1] = std::byte{static_cast<std::uint8_t>(i / 30)};
                }
                wanted.position.partition = partition;
                wanted.position.fetch_offset = static_cast<std::int64_t>(random.below(3));
                session.want(id, wanted);
                expected.emplace(wanted.topic_id, partition, wanted.position.fetch_offset);
            }
            REQUIRE(session.wants_nothing() == expected.empty());
            if (expected.empty()) {
                continue;
            }
            FetchRequest request;
            session.ask(by_id, request);
            if (by_id) {
                for (auto& topic : request.topics) {
                    topic.topic.clear();
                }
                for (auto& topic : request.forgotten_topics_data) {
                    topic.topic.clear();
                }
            }
            const std::int16_t version = by_id ? 17 : kByName;
            const FetchSessions::Use use =
                world.sessions.open(request, version, world.now, kRestMax);
            FetchResponse response;
            response.error_code = kafka::to_wire(use.error);
            if (use.error == ErrorCode::none) {
                std::set<std::tuple<kafka::Uuid, std::int32_t, std::int64_t>> found;
                for (const auto& topic : request.topics) {
                    for (const auto& asked : topic.partitions) {
                        found.emplace(topic.topic_id, asked.partition, asked.fetch_offset);
                    }
                }
                REQUIRE(found == expected);
                response = world.read(request);
                world.sessions.answer(use, request, response, world.now, never_rests);
            }
            if (random.chance(0.1)) {
                session.lost();
            } else {
                (void)session.answered(response);
            }
            if (random.chance(0.1)) {
                world.begin({0, 1, 2, 3, 4, 5, 6, 7}, 9);  // takes the only place at times
                world.now = world.now + 70s;
            }
        }
    }
}

TEST_CASE(
    "a leader that knows the session no more is asked for all again at once, but not for ever") {
    LeaderSession session;
    LeaderSession::Wanted wanted;
    session.want({"t", kafka::PartitionId(0)}, wanted);
    FetchRequest first;
    session.ask(false, first);
    REQUIRE(first.session_epoch == 0);
    FetchResponse begun;
    begun.session_id = 7;
    REQUIRE(session.answered(begun));
    FetchRequest second;
    session.ask(false, second);
    REQUIRE(second.session_id == 7);
    REQUIRE(second.session_epoch == 1);
    REQUIRE(second.topics.empty());
    FetchResponse gone;
    gone.error_code = kafka::to_wire(ErrorCode::fetch_session_id_not_found);
    REQUIRE_FALSE(session.answered(gone));
    FetchRequest third;
    session.ask(false, third);
    REQUIRE(third.session_epoch == 0);
    REQUIRE(third.topics.size() == 1);
    REQUIRE(session.answered(gone));
}

TEST_CASE("a request whose session has lost its partitions meanwhile is refused") {
    World world;
    const std::int32_t id = world.begin({0});
    FetchRequest first = World::request({}, id, 1);
    const FetchSessions::Use waits = world.sessions.open(first, kByName, world.now, kRestMax);
    FetchRequest second = World::request({}, id, 2);
    second.forgotten_topics_data.push_back({.topic = "t", .topic_id = {}, .partitions = {0}});
    REQUIRE(world.fetch(second).session_id == 0);
    FetchResponse late = world.read(first);
    world.sessions.answer(waits, first, late, world.now, never_rests);
    REQUIRE(error_of(late) == ErrorCode::invalid_fetch_session_epoch);
}

TEST_CASE("sessions hold so many partitions, of topics that can be; old ones make room") {
    constexpr std::int32_t kMost = 200'000;
    World world;
    FetchRequest impossible = World::request({0});
    impossible.topics[0].topic = std::string(250, 'x');
    REQUIRE(world.fetch(impossible).session_id == 0);
    Partitions many(kMost - 1);
    std::iota(many.begin(), many.end(), 0);
    REQUIRE(world.begin(many) != 0);
    REQUIRE(world.begin({0, 1}) == 0);
    const std::int32_t small = world.begin({0});
    REQUIRE(small != 0);
    REQUIRE(error_of(world.fetch(World::request({1}, small, 1))) ==
            ErrorCode::fetch_session_id_not_found);
    world.now = world.now + 121s;
    REQUIRE(world.begin({0, 1}) != 0);
    REQUIRE(world.sessions.partitions() == 2);
}

}  // namespace fetch_sessions_test
