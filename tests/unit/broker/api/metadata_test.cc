// Metadata of a broker that has not heard from a controller yet, pages of partitions, and topic ids.
#include <catch2/catch.hpp>

#include "broker/api/dispatch/api_dispatch.h"
#include "tests/support/lone_broker.h"

namespace metadata_test {

using namespace millrace;
using broker::testing::LoneBroker;

namespace {

void tell_of_cluster(LoneBroker& broker, const std::string& listener) {
    kafka::UpdateMetadataRequest known;
    known.controller_id = broker::testing::kLoneBrokerId;
    auto& self = known.live_brokers.emplace_back();
    self.id = broker::testing::kLoneBrokerId;
    self.endpoints.push_back({9092, "host", listener, 0});
    broker.metadata.apply(known);
}

}  // namespace

TEST_CASE("Metadata waits for the cluster, and not for ever") {
    LoneBroker broker;
    const auto exchange = broker.begin(kafka::MetadataRequest{}, 9);
    broker.loop.advance(9s);
    REQUIRE_FALSE(exchange->answer);
    REQUIRE_FALSE(exchange->refusal);
    SECTION("the controller speaks") {
        tell_of_cluster(broker, "PLAINTEXT");
        broker.loop.advance(100ms);
        REQUIRE(LoneBroker::answer_of<kafka::MetadataRequest>(*exchange)->brokers.size() == 1);
    }
    SECTION("no controller speaks") {
        broker.loop.advance(2s);
        REQUIRE_FALSE(exchange->answer);
        REQUIRE(exchange->refusal);
    }
    SECTION("the client leaves") {
        exchange->gone();
        broker.loop.advance(2s);
        REQUIRE_FALSE(exchange->refusal);
    }
}

TEST_CASE("Metadata on a listener that no broker advertises does not wait") {
    LoneBroker broker;
    tell_of_cluster(broker, "OTHER");
    REQUIRE(broker.ask(kafka::MetadataRequest{}, 9));
}

TEST_CASE("ApiVersions names DescribeTopicPartitions only while a level is raised") {
    for (const kafka::ApiInfo& info : kafka::all_apis()) {
        const bool is_listed_when_raised =
            broker::api::is_listed(info, kafka::FeatureLevels::highest());
        const bool is_listed_at_zero = broker::api::is_listed(info, kafka::FeatureLevels());
        const bool needs_level = info.key == kafka::DescribeTopicPartitionsRequest::kApiKey;
        REQUIRE((is_listed_when_raised || !needs_level));
        REQUIRE(is_listed_at_zero == (is_listed_when_raised && !needs_level));
        kafka::FeatureLevels only_backups;
        only_backups.set(kafka::Feature::backup, 1);
        REQUIRE(broker::api::is_listed(info, only_backups) == is_listed_at_zero);
    }
}

TEST_CASE("DescribeTopicPartitions returns every partition once, in pages of a bounded size") {
    LoneBroker broker({{"max.request.partition.size.limit", "4", 1}});
    broker.lead("b", 5);
    broker.lead("a", 3);
    broker.lead("c", 1);
    tell_of_cluster(broker, "PLAINTEXT");
    const auto [limit, wanted] =
        GENERATE(table<std::int32_t, std::string>({{2000, "a0a1a2b0 b1b2b3b4 c0 "},
                                                   {3, "a0a1a2 b0b1b2 b3b4c0 "},
                                                   {-1, "a0 a1 a2 b0 b1 b2 b3 b4 c0 "}}));
    kafka::DescribeTopicPartitionsRequest request{.response_partition_limit = limit};
    if (GENERATE(false, true)) {
        request.topics = {{"c"}, {"a"}, {"b"}, {"a"}};
    }
    std::string pages;
    do {
        const auto page = broker.ask(request, 0).value();
        for (const auto& topic : page.topics) {
            for (const auto& partition : topic.partitions) {
                pages += topic.name.value() + std::to_string(partition.partition_index);
            }
        }
        pages += ' ';
        request.cursor = page.next_cursor;
    } while (request.cursor && pages.size() < 100);
    REQUIRE(pages == wanted);
}

TEST_CASE("Produce refuses the id of a topic whose name a newer topic has taken") {
    LoneBroker broker;
    const auto old_id = kafka::Uuid::parse("lMt-darETGKkGf4HgNLXcg").value();
    const auto new_id = kafka::Uuid::parse("mMt-darETGKkGf4HgNLXcg").value();
    // The replica is already that of the new topic, while the metadata still shows the old one.
    REQUIRE(broker.replicas->obtain({"t", kafka::PartitionId(0)}, new_id, true));
    broker.lead("t");
    const auto produce = [&](const kafka::Uuid& known, const kafka::Uuid& sent) {
        kafka::UpdateMetadataRequest update;
        update.topic_states.push_back(
            {.topic_name = "t", .topic_id = known, .partition_states = {{}}});
        broker.metadata.apply(update);
        kafka::ProduceRequest request{.acks = 1};
        request.topics.push_back({.topic_id = sent, .partitions = {{}}});
        const auto topic = broker.ask(request, 13).value().topics.at(0);
        REQUIRE(topic.topic_id == sent);
        return kafka::error_from_wire(topic.partitions.at(0).error_code);
    };
    REQUIRE(produce(old_id, old_id) == kafka::ErrorCode::unknown_topic_id);
    REQUIRE(produce(new_id, old_id) == kafka::ErrorCode::unknown_topic_id);
    REQUIRE(produce(new_id, {}) == kafka::ErrorCode::unknown_topic_id);
    REQUIRE(produce(new_id, new_id) == kafka::ErrorCode::invalid_record);  // it has no batch
}

}  // namespace metadata_test
