// What DescribeConfigs costs when a tool asks for every topic at once, and the settings of groups.
#include <malloc.h>

#include <catch2/catch.hpp>

#include "broker/api/call/config_entries.h"
#include "tests/support/lone_broker.h"

namespace configs_test {

using namespace millrace;
using namespace millrace::broker;

TEST_CASE("to describe many topics takes memory for each of them once") {
    constexpr int kTopics = 1000;
    broker::testing::LoneBroker broker;
    kafka::UpdateMetadataRequest known;
    kafka::DescribeConfigsRequest request;
    for (int i = 0; i < kTopics; ++i) {
        const std::string name = std::string(100, 't') + std::to_string(i);
        known.topic_states.emplace_back().topic_name = name;
        known.topic_states.back().partition_states.emplace_back().leader = 1;
        auto& resource = request.resources.emplace_back();
        resource.resource_type = 2;
        resource.resource_name = name;
    }
    broker.metadata.apply(known);
    wire::Writer body;
    request.encode(body, 4);
    const Bytes bytes = body.take();
    auto exchange = std::make_shared<broker::testing::KeptExchange>();
    exchange->header.key = kafka::ApiKey::describe_configs;
    exchange->header.version = 4;

    const std::size_t before = ::mallinfo2().uordblks;
    api::dispatch(*broker.services, exchange, wire::Reader(bytes));
    // The coordinators have not answered yet.
    REQUIRE(::mallinfo2().uordblks < before + 20'000'000);
    REQUIRE(broker.cluster.refreshes == 250);
    broker.loop.run_until_idle();
    REQUIRE(broker.cluster.refreshes == kTopics);
    REQUIRE(exchange->answer);
}

TEST_CASE("the settings of groups are described up to a limit, and altered only with a feature") {
    broker::testing::LoneBroker broker;
    kafka::DescribeConfigsRequest request;
    for (int i = 0; i <= 2000; ++i) {
        request.resources.push_back({32, std::to_string(i), std::nullopt});
    }
    const auto described = broker.ask(request, 4).value().results;
    REQUIRE(described.size() == 2001);
    REQUIRE(std::ranges::count(described, 0,
                               &kafka::DescribeConfigsResponse::Resource::error_code) == 2000);

    kafka::IncrementalAlterConfigsRequest change;
    change.resources.push_back({32, "g", {{"share.auto.offset.reset", 0, "earliest"}}});
    const auto alter = [&] {
        return kafka::error_from_wire(broker.ask(change, 1).value().responses.at(0).error_code);
    };
    REQUIRE(alter() == kafka::ErrorCode::invalid_config);
    broker.features.set(kafka::FeatureLevels::highest(), {}, 1);
    REQUIRE(alter() == kafka::ErrorCode::none);
    change.resources[0].resource_name.assign(256, 'g');
    REQUIRE(alter() == kafka::ErrorCode::invalid_config);
}

TEST_CASE("an alteration refuses the combinations that a creation refuses") {
    broker::testing::LoneBroker broker;
    broker.lead("t");
    using Configs = std::vector<kafka::IncrementalAlterConfigsRequest::Resource::Config>;
    const auto is_accepted = [&](Configs configs) {
        kafka::IncrementalAlterConfigsRequest change;
        change.resources.push_back({2, "t", std::move(configs)});
        return broker.ask(change, 1).value().responses.at(0).error_code == 0;
    };
    REQUIRE(is_accepted({{"remote.storage.enable", 0, "false"}}));
    REQUIRE_FALSE(is_accepted({{"remote.storage.enable", 0, "true"}}));
    REQUIRE(is_accepted({{"min.compaction.lag.ms", 0, "5"}, {"max.compaction.lag.ms", 0, "5"}}));
    REQUIRE_FALSE(
        is_accepted({{"min.compaction.lag.ms", 0, "6"}, {"max.compaction.lag.ms", 0, "5"}}));
}

TEST_CASE("every group id has a znode of its own") {
    for (const std::string id : {"g", ".", "..", "%2E", "a/b", "<default>"}) {
        const std::string entity = api::group_entity(id);
        REQUIRE(api::group_of_entity(entity) == id);
        REQUIRE(std::ranges::count(entity, '/') == 1);
        REQUIRE_FALSE((entity.ends_with("/.") || entity.ends_with("/..")));
    }
    for (const char* other :
         {"groups", "groups/", "groups/a/b", "groups/%67", "topics/g", "groupsXg"}) {
        REQUIRE_FALSE(api::group_of_entity(other));
    }
}

}  // namespace configs_test
