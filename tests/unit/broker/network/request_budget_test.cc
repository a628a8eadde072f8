// Small requests that would become large in memory, and large ones that are honest.
#include "broker/api/call/request_budget.h"

#include "broker/api/call/authorization.h"
#include "broker/group/records.h"
#include "broker/log/format/validation.h"
#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"
#include "tests/support/no_acl_store.h"

namespace millrace::broker::api::request_budget_test {
namespace {

using Catch::Contains;

constexpr std::size_t kDefaultRequestBytes = 100 << 20;

// Why the broker closes the connection for this request; empty if it does not.
template <class Request>
std::string refusal_of(const Request& request, std::int16_t version) {
    testing::LoneBroker broker;
    const auto exchange = broker.begin(request, version);
    return exchange->refusal ? exchange->refusal->message : "";
}

// Whether a request fits its budget with 200,000 times the one topic that it has.
template <class Request>
bool fits_with_many_topics(const Request& request, std::int16_t version, bool is_between_brokers) {
    constexpr std::size_t kTopics = 200'000;
    const RequestBudget budget = RequestBudget::of(is_between_brokers, kDefaultRequestBytes);
    wire::Writer encoded;
    request.encode(encoded, version);
    const Bytes bytes = encoded.take();
    wire::Reader body(bytes);
    body.limit_memory(budget.decoded_bytes / kTopics);
    const Result<Request> decoded = Request::decode(body, version);
    RequestCost cost;
    cost.add(request);
    REQUIRE(cost.entries == 2);
    return decoded && check_cost(kafka::ApiKey::fetch,
                                 {cost.entries * kTopics, cost.name_bytes * kTopics}, budget);
}

}  // namespace

TEST_CASE("a request that would decode to more than its budget closes the connection") {
    constexpr std::int32_t kNames = 1'000'000;
    wire::Writer body;
    body.int32(kNames);
    body.bytes(Bytes(2 * std::size_t{kNames}));
    const Bytes bytes = body.take();
    testing::LoneBroker broker;
    const auto exchange = std::make_shared<testing::KeptExchange>();
    exchange->header = {kafka::ApiKey::metadata, 1, 0, "c"};
    dispatch(*broker.services, exchange, wire::Reader(bytes));
    REQUIRE_THAT(exchange->refusal.value().message, Contains("Metadata") && Contains("48 MiB") &&
                                                        Contains("socket.request.max.bytes"));
}

TEST_CASE("a request with too many entries, or names that multiply, closes the connection") {
    kafka::OffsetFetchRequest request;
    auto& topic = request.topics.emplace().emplace_back();
    topic.partition_indexes.resize(500'000);
    REQUIRE_THAT(refusal_of(request, 1), Contains("500001 entries"));
    topic.partition_indexes.resize(3'000);
    REQUIRE(refusal_of(request, 1).empty());
    (GENERATE(true, false) ? topic.name : request.group_id).assign(30'000, 'x');
    REQUIRE_THAT(refusal_of(request, 1), Contains("for the names of its partitions"));
}

TEST_CASE("the limits grow with socket.request.max.bytes, and do not shrink with it") {
    const std::size_t usual = RequestBudget::of(false, kDefaultRequestBytes).entries;
    REQUIRE(RequestBudget::of(false, 3 * kDefaultRequestBytes).entries == 3 * usual);
    REQUIRE(RequestBudget::of(false, 1000).entries == usual);
}

TEST_CASE("requests for 200,000 topics with the longest names are within the budget") {
    const std::string name(249, 't');
    const std::vector<std::int32_t> replicas{1, 2, 3, 4, 5};
    kafka::FetchRequest fetch;
    fetch.topics.push_back({.topic = name, .partitions = {{}}});
    REQUIRE(fits_with_many_topics(fetch, 12, false));
    kafka::OffsetCommitRequest commit;
    commit.topics.push_back({.name = name, .partitions = {{}}});
    REQUIRE(fits_with_many_topics(commit, 8, false));
    kafka::AlterPartitionReassignmentsRequest plan;
    plan.topics.push_back({.name = name, .partitions = {{.replicas = replicas}}});
    REQUIRE(fits_with_many_topics(plan, 0, false));
    kafka::LeaderAndIsrRequest leaders;
    leaders.topic_states.push_back(
        {.topic_name = name, .partition_states = {{.isr = replicas, .replicas = replicas}}});
    REQUIRE(fits_with_many_topics(leaders, 7, true));
    kafka::UpdateMetadataRequest metadata;
    metadata.topic_states.push_back(
        {.topic_name = name, .partition_states = {{.isr = replicas, .replicas = replicas}}});
    REQUIRE(fits_with_many_topics(metadata, 8, true));
}

TEST_CASE("the producers of a partition that is named many times are described once") {
    testing::LoneBroker broker;
    broker.lead("t");
    kafka::DescribeProducersRequest request;
    request.topics.assign(2, {.name = "t", .partition_indexes = {0, 0}});
    const auto response = broker.ask(request, 0).value();
    REQUIRE(response.topics.at(0).partitions.size() == 1);
    REQUIRE(response.topics.at(1).partitions.empty());
}

TEST_CASE("the offset of a partition that is named many times is answered once") {
    testing::LoneBroker broker;
    kafka::OffsetFetchRequest request;
    request.topics.emplace().assign(2, {.name = "t", .partition_indexes = {0, 0, 1}});
    std::size_t answers = 0;
    const auto response = broker.ask(request, 1).value();
    for (const auto& topic : response.topics) {
        answers += topic.partitions.size();
    }
    REQUIRE(answers == 2);
}

TEST_CASE("a subscription is decoded within a limit") {
    wire::Writer subscription;
    subscription.int16(0);
    subscription.int32(600'000);
    subscription.bytes(Bytes(1'200'000));
    subscription.int32(-1);
    REQUIRE_FALSE(group::decode_subscribed_topics(subscription.take()));
}

TEST_CASE("the limit on headers refuses a new record, and leaves a stored one readable") {
    const std::size_t count = GENERATE(1'000'000U, 1'000'001U);
    kafka::RecordBatchBuilder builder({});
    builder.add({.timestamp = 1,
                 .key = {},
                 .value = {},
                 .headers = std::vector<kafka::RecordHeader>(count)});
    const Bytes batch = builder.build();
    auto reader = kafka::RecordReader::open(kafka::BatchView::parse(batch).value(), 0);
    REQUIRE(reader->next());
    REQUIRE(reader->record().headers.size() == count);

    log::LogConfig config;
    config.max_message_bytes = 4 << 20;
    const log::ValidBatch checked = log::validate_batch(batch, {}, config, 1);
    if (count > 1'000'000) {
        REQUIRE(checked.error == kafka::ErrorCode::invalid_record);
        REQUIRE_THAT(checked.message, Contains("more than 1000000 headers"));
    } else {
        REQUIRE(checked.error == kafka::ErrorCode::none);
    }
}

TEST_CASE("a request between brokers is exempt from the request quota only if it is allowed") {
    testing::LoneBroker broker;
    broker.services->quotas.set({.client = "c"}, {{"request_percentage", "1"}});
    broker.services->quotas.record_request_time({"ANONYMOUS", "c"}, 10s, broker.loop.now());
    const acl::Authorizer denies_all({});
    testing::NoAclStore store;
    Authorization authorization{denies_all, store};
    const bool is_allowed = GENERATE(true, false);
    broker.services->authorization = is_allowed ? nullptr : &authorization;
    wire::Writer body;
    kafka::StopReplicaRequest{}.encode(body, 3);
    const Bytes bytes = body.take();
    const auto exchange = std::make_shared<testing::KeptExchange>();
    exchange->header = {kafka::ApiKey::stop_replica, 3, 0, "c"};
    dispatch(*broker.services, exchange, wire::Reader(bytes));
    REQUIRE(exchange->is_exempt == is_allowed);
    REQUIRE((exchange->throttle == 0s) == is_allowed);
}

}  // namespace millrace::broker::api::request_budget_test
