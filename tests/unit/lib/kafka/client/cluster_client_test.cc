#include <catch2/catch.hpp>

#include "lib/kafka/client/cluster_client.h"
#include "tests/support/fake_brokers.h"

namespace cluster_client_test {

using namespace millrace;
using namespace millrace::kafka;
using millrace::testing::FakeBrokers;
using millrace::testing::ManualLoop;

namespace {

const runtime::Endpoint kOne{"one", 9092};
const runtime::Endpoint kTwo{"two", 9092};

// Two brokers, 1 and 2; topic "t" has one partition.
struct World {
    ManualLoop loop;
    FakeBrokers brokers{loop};
    std::int32_t controller = 1;
    std::int32_t leader = 1;
    std::unique_ptr<ClusterClient> client;
    std::string outcome;

    explicit World(std::vector<runtime::Endpoint> bootstrap = {kOne}) {
        brokers.on<MetadataRequest>(
            [this](const MetadataRequest& request, const FakeBrokers::Seen&) {
                MetadataResponse response;
                response.brokers.push_back({1, kOne.host, kOne.port, std::nullopt});
                response.brokers.push_back({2, kTwo.host, kTwo.port, std::nullopt});
                response.controller_id = controller;
                response.cluster_id = "c";
                for (const auto& wanted :
                     request.topics.value_or(std::vector<MetadataRequest::Topic>{})) {
                    auto& topic = response.topics.emplace_back();
                    topic.name = wanted.name;
                    if (topic.name != "t") {
                        topic.error_code = to_wire(ErrorCode::unknown_topic_or_partition);
                        continue;
                    }
                    auto& partition = topic.partitions.emplace_back();
                    partition.leader_id = leader;
                    partition.leader_epoch = 5;
                }
                return response;
            });
        client = std::make_unique<ClusterClient>(loop, brokers, std::move(bootstrap),
                                                 ClusterClientOptions{});
    }

    template <class Request>
    void call(Target target, Request request, ClusterClient::Plan<Request> plan = {}) {
        client->call<Request>(
            std::move(target), std::move(request),
            [this](const Result<ResponseOf<Request>>& response) {
                outcome = response ? "answered" : response.error().to_string();
            },
            std::move(plan));
    }
    // Which brokers saw the API, in order.
    std::string who_saw(ApiKey key) const {
        std::string hosts;
        for (const FakeBrokers::Seen& seen : brokers.seen()) {
            hosts += seen.header.key == key ? (hosts.empty() ? "" : " ") + seen.at.host : "";
        }
        return hosts;
    }
};

const LeaderOf kPartition{TopicPartition{"t", PartitionId(0)}};

ListOffsetsResponse offsets_answer(std::int32_t leader, const FakeBrokers::Seen& seen) {
    ListOffsetsResponse response;
    auto& partition = response.topics.emplace_back().partitions.emplace_back();
    const bool right = seen.at == (leader == 1 ? kOne : kTwo);
    partition.error_code = right ? std::int16_t{0} : to_wire(ErrorCode::not_leader_or_follower);
    return response;
}

ClusterClient::Plan<ListOffsetsRequest> first_partition_decides() {
    ClusterClient::Plan<ListOffsetsRequest> plan;
    plan.error_of = [](const ListOffsetsResponse& response) {
        return error_from_wire(response.topics.at(0).partitions.at(0).error_code);
    };
    return plan;
}

}  // namespace

TEST_CASE("a request for a leader goes to the leader that the metadata names") {
    World world;
    world.leader = 2;
    world.brokers.on<ListOffsetsRequest>(
        [&](const ListOffsetsRequest&, const FakeBrokers::Seen& seen) {
            return offsets_answer(world.leader, seen);
        });
    world.call(kPartition, ListOffsetsRequest{}, first_partition_decides());
    world.loop.run_until_idle();
    REQUIRE(world.outcome == "answered");
    REQUIRE(world.who_saw(ApiKey::list_offsets) == "two");
    REQUIRE(world.client->view().topic("t")->partitions.at(PartitionId(0)).leader_epoch ==
            LeaderEpoch(5));
}

TEST_CASE("a leader that has moved is found again") {
    World world;
    world.brokers.on<ListOffsetsRequest>(
        [&](const ListOffsetsRequest&, const FakeBrokers::Seen& seen) {
            return offsets_answer(world.leader, seen);
        });
    world.call(kPartition, ListOffsetsRequest{}, first_partition_decides());
    world.loop.run_until_idle();
    world.leader = 2;
    world.outcome.clear();
    world.call(kPartition, ListOffsetsRequest{}, first_partition_decides());
    world.loop.run_until_idle();
    REQUIRE(world.outcome.empty());
    world.loop.advance(1s);
    REQUIRE(world.outcome == "answered");
    REQUIRE(world.who_saw(ApiKey::list_offsets) == "one one two");
}

TEST_CASE("a request for the controller follows it") {
    World world;
    world.brokers.on<CreateTopicsRequest>([&](const CreateTopicsRequest&,
                                              const FakeBrokers::Seen& seen) {
        CreateTopicsResponse response;
        auto& topic = response.topics.emplace_back();
        topic.error_code = seen.at == kTwo ? std::int16_t{0} : to_wire(ErrorCode::not_controller);
        if (seen.at == kOne) {
            world.controller = 2;
        }
        return response;
    });
    ClusterClient::Plan<CreateTopicsRequest> plan;
    plan.error_of = [](const CreateTopicsResponse& response) {
        return error_from_wire(response.topics.at(0).error_code);
    };
    world.call(TheController{}, CreateTopicsRequest{}, std::move(plan));
    world.loop.advance(1s);
    REQUIRE(world.outcome == "answered");
    REQUIRE(world.who_saw(ApiKey::create_topics) == "one two");
}

TEST_CASE("a coordinator is looked up, remembered, and looked up again when it has moved") {
    World world;
    std::int32_t coordinator = 2;
    world.brokers.on<FindCoordinatorRequest>(
        [&](const FindCoordinatorRequest& request, const FakeBrokers::Seen&) {
            REQUIRE(request.key == "g");
            FindCoordinatorResponse response;
            response.node_id = coordinator;
            response.host = coordinator == 1 ? kOne.host : kTwo.host;
            response.port = 9092;
            return response;
        });
    world.brokers.on<HeartbeatRequest>([&](const HeartbeatRequest&, const FakeBrokers::Seen& seen) {
        HeartbeatResponse response;
        const bool right = seen.at == (coordinator == 1 ? kOne : kTwo);
        response.error_code = right ? std::int16_t{0} : to_wire(ErrorCode::not_coordinator);
        return response;
    });
    const CoordinatorOf group{CoordinatorType::group, "g"};
    for (int i = 0; i < 2; ++i) {
        world.call(group, HeartbeatRequest{});
        world.loop.run_until_idle();
    }
    REQUIRE(world.brokers.count(ApiKey::find_coordinator) == 1);
    coordinator = 1;
    world.call(group, HeartbeatRequest{});
    world.loop.advance(1s);
    REQUIRE(world.outcome == "answered");
    REQUIRE(world.who_saw(ApiKey::heartbeat) == "two two two one");
    REQUIRE(world.brokers.count(ApiKey::find_coordinator) == 2);
}

TEST_CASE("a bootstrap address that refuses is passed over") {
    World world({kOne, kTwo});
    world.brokers.refuse(GENERATE(kOne, kTwo));
    Status status = fail(Errc::busy, "not called");
    world.client->refresh(std::nullopt, [&](const Status& done) { status = done; });
    world.loop.advance(2s);
    REQUIRE(status.has_value());
    REQUIRE(world.client->view().brokers().size() == 2);
}

TEST_CASE("calls that fail together do not return to the address that refuses") {
    World world({kOne, kTwo});
    world.brokers.refuse(GENERATE(kOne, kTwo));
    for (int i = 0; i < 2; ++i) {
        world.call(AnyBroker{}, MetadataRequest{}, {.retries_most = 1});
    }
    world.loop.advance(1s);
    REQUIRE(world.brokers.count(ApiKey::metadata) == 2);
}

TEST_CASE("a bootstrap address that does not answer delays a call by one second") {
    World world({kOne, kOne, kOne, kTwo, kTwo, kTwo});
    const runtime::Endpoint hung = GENERATE(kOne, kTwo);
    world.brokers.on<ApiVersionsRequest>(
        [&](const ApiVersionsRequest&, const FakeBrokers::Seen& seen) {
            return seen.at == hung ? std::nullopt : std::optional(ApiVersionsResponse{});
        });
    world.call(AnyBroker{}, MetadataRequest{}, {.retries_most = 0});
    if (GENERATE(false, true)) {  // the other broker restarts meanwhile
        const runtime::Endpoint other = hung == kOne ? kTwo : kOne;
        world.brokers.refuse(other);
        world.loop.advance(5s);
        REQUIRE(world.brokers.connections_made() <= 7);
        world.brokers.accept(other);
    }
    world.loop.advance(1s);
    REQUIRE(world.outcome == "answered");
    world.loop.advance(100s);
    REQUIRE(world.outcome == "answered");
    REQUIRE(world.brokers.count(ApiKey::metadata) == 1);
}

TEST_CASE("a bootstrap address that answers is the only one that is tried") {
    World world({kOne, kTwo});
    world.call(AnyBroker{}, MetadataRequest{});
    world.loop.advance(100s);
    REQUIRE(world.outcome == "answered");
    REQUIRE(world.brokers.connections_made() == 1);
}

TEST_CASE("a bootstrap broker that has not heard from the controller is passed over") {
    World world({kOne, kTwo});
    const runtime::Endpoint informed = GENERATE(kOne, kTwo);
    if (GENERATE(false, true)) {  // the client has known the brokers before
        world.controller = -1;
        world.client->refresh(std::nullopt, [](const Status&) {});
        world.loop.run_until_idle();
    }
    world.brokers.on<MetadataRequest>([&](const MetadataRequest&, const FakeBrokers::Seen& seen) {
        MetadataResponse response;
        if (seen.at == informed) {
            response.brokers.push_back({1, informed.host, informed.port, std::nullopt});
            response.controller_id = 1;
        }
        return response;
    });
    const auto error_at = [&](const FakeBrokers::Seen& seen) {
        return to_wire(seen.at == informed ? ErrorCode::none
                                           : ErrorCode::coordinator_not_available);
    };
    world.brokers.on<FindCoordinatorRequest>(
        [&](const FindCoordinatorRequest&, const FakeBrokers::Seen& seen) {
            return FindCoordinatorResponse{
                .error_code = error_at(seen), .host = informed.host, .port = informed.port};
        });
    world.brokers.on<ListGroupsRequest>(
        [&](const ListGroupsRequest&, const FakeBrokers::Seen& seen) {
            return ListGroupsResponse{.error_code = error_at(seen)};
        });
    SECTION("by a retry") {
        world.call(GENERATE(as<Target>{}, AnyBroker{}, TheController{}, CoordinatorOf{.key = "g"}),
                   ListGroupsRequest{});
        world.loop.advance(1s);
        REQUIRE(world.outcome == "answered");
    }
    SECTION("by a caller that repeats a request for metadata") {
        for (int i = 0; i < 2; ++i) {
            world.call(AnyBroker{}, MetadataRequest{});
            world.loop.run_until_idle();
        }
        REQUIRE(world.brokers.seen().back().at == informed);
    }
}

TEST_CASE("a retriable error of a broker that has metadata costs no new connection") {
    World world({kOne, kTwo});
    world.brokers.on<ListGroupsRequest>([](const ListGroupsRequest&, const FakeBrokers::Seen&) {
        return ListGroupsResponse{.error_code = to_wire(ErrorCode::coordinator_load_in_progress)};
    });
    world.call(AnyBroker{}, ListGroupsRequest{});
    world.loop.advance(5s);
    REQUIRE(world.brokers.count(ApiKey::list_groups) > 1);
    REQUIRE(world.brokers.connections_made() == 1);
}

TEST_CASE("a callback may destroy the client while other calls wait for a bootstrap address") {
    World world;
    world.brokers.refuse(kOne);
    world.client->call<MetadataRequest>(AnyBroker{}, {}, [&](const auto&) { world.client.reset(); },
                                        {.retries_most = 0});
    world.call(AnyBroker{}, MetadataRequest{}, {.retries_most = 0});
    world.loop.advance(100s);
    REQUIRE(world.client == nullptr);
    REQUIRE(world.outcome.empty());
}

TEST_CASE("a call ends at its deadline with the last reason") {
    World world;
    world.brokers.refuse(kOne);
    world.call(AnyBroker{}, ListGroupsRequest{});
    world.loop.advance(59s);
    REQUIRE(world.outcome.empty());
    const std::size_t tries = world.brokers.connections_made();
    REQUIRE(tries > 30);  // about one a second
    REQUIRE(tries < 200);
    world.loop.advance(2s);
    REQUIRE(world.outcome == "gave up after 60000 ms: connection refused (timed_out)");
}

TEST_CASE("a partition that does not exist is named in the failure") {
    World world;
    world.call(LeaderOf{{"none", PartitionId(0)}}, ListOffsetsRequest{});
    world.loop.advance(61s);
    REQUIRE(world.outcome ==
            "gave up after 60000 ms: no leader for none-0: UNKNOWN_TOPIC_OR_PARTITION (timed_out)");
}

TEST_CASE("a timeout keeps the code of the last error that was retried") {
    World world;
    world.brokers.on<ListGroupsRequest>([](const ListGroupsRequest&, const FakeBrokers::Seen&) {
        return ListGroupsResponse{.error_code = to_wire(ErrorCode::coordinator_load_in_progress)};
    });
    Error error;
    world.client->call<ListGroupsRequest>(AnyBroker{}, {},
                                          [&](const auto& response) { error = response.error(); });
    world.loop.advance(61s);
    REQUIRE(error.code == Errc::timed_out);
    REQUIRE(peer_code_of(error) == ErrorCode::coordinator_load_in_progress);
}

TEST_CASE("an answer with a final error is delivered at once") {
    World world;
    world.brokers.on<ListGroupsRequest>([](const ListGroupsRequest&, const FakeBrokers::Seen&) {
        ListGroupsResponse response;
        response.error_code = to_wire(ErrorCode::cluster_authorization_failed);
        return response;
    });
    world.call(AnyBroker{}, ListGroupsRequest{});
    world.loop.run_until_idle();
    REQUIRE(world.outcome == "answered");
    REQUIRE(world.brokers.count(ApiKey::list_groups) == 1);
}

TEST_CASE("no callback runs after the client is gone") {
    World world;
    world.call(kPartition, ListOffsetsRequest{});
    world.client.reset();
    world.loop.advance(100s);
    REQUIRE(world.outcome.empty());
}

TEST_CASE("Requests never return to the leader of an earlier epoch of the same topic") {
    ClusterView view;
    const auto leader_after = [&view](std::int32_t leader, std::int32_t epoch, std::uint8_t id) {
        MetadataResponse response;
        auto& topic = response.topics.emplace_back();
        topic.name = "t";
        topic.topic_id.bytes[0] = std::byte{id};
        topic.partitions.emplace_back().leader_id = leader;
        topic.partitions.back().leader_epoch = epoch;
        view.forget_topic("t");
        REQUIRE(view.topic("t") == nullptr);
        view.merge(response);
        return view.leader({"t", PartitionId(0)}).value();
    };
    REQUIRE(leader_after(1, 5, 7) == 1);
    REQUIRE(leader_after(2, 3, 7) == 1);
    REQUIRE(leader_after(2, 4, 7) == 1);
    REQUIRE(leader_after(3, 6, 7) == 3);
    REQUIRE(leader_after(2, 0, 8) == 2);
}

TEST_CASE("An earlier epoch is accepted only when every broker names one, as after a restore") {
    World world;
    // Broker 1 leads before epoch 5, and then broker 2 or none. Refreshes go to broker 1.
    std::map<std::string, std::int32_t> epochs{{"one", 5}, {"two", 5}};
    bool lists_second = true;
    const std::int32_t later_leader = GENERATE(2, -1);
    world.brokers.on<MetadataRequest>([&](const MetadataRequest&, const FakeBrokers::Seen& seen) {
        MetadataResponse response;
        response.brokers.push_back({1, kOne.host, kOne.port, std::nullopt});
        if (lists_second) {
            response.brokers.push_back({2, kTwo.host, kTwo.port, std::nullopt});
        }
        response.controller_id = 1;
        auto& topic = response.topics.emplace_back();
        topic.name = "t";
        if (const auto epoch = epochs.find(seen.at.host); epoch != epochs.end()) {
            topic.topic_id.bytes[0] = std::byte{7};
            topic.partitions.emplace_back().leader_id = epoch->second >= 5 ? later_leader : 1;
            topic.partitions.back().replica_nodes = {1, 2};
            topic.partitions.back().leader_epoch = epoch->second;
        }
        return response;
    });
    const auto leader_after_refresh = [&world] {
        world.client->refresh(std::vector<std::string>{"t"}, [](const Status&) {});
        world.loop.run_until_idle();
        return world.client->view().leader(kPartition.partition).value();
    };
    REQUIRE(leader_after_refresh() == later_leader);
    REQUIRE(world.who_saw(ApiKey::metadata) == "one");
    epochs["one"] = 3;
    REQUIRE(leader_after_refresh() == later_leader);
    lists_second = false;  // broker 1 was cut off while broker 2 was down
    REQUIRE(leader_after_refresh() == later_leader);
    lists_second = true;
    epochs.erase("two");  // it has restarted, and knows nothing yet
    REQUIRE(leader_after_refresh() == later_leader);
    epochs["two"] = 3;
    REQUIRE(leader_after_refresh() == 1);
}

}  // namespace cluster_client_test
