#include "cli/kafka/records/internal_records.h"

#include <catch2/catch.hpp>

#include "lib/kafka/group_records.h"
#include "lib/kafka/transaction_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::cli::internal_records_test {
namespace {

// All forms were printed by the formatters of Kafka 3.9.2 for the same records.

template <class Key>
std::string json(InternalRecords kind, const Key& key, std::int16_t version,
                 const std::optional<Bytes>& value) {
    std::string out;
    REQUIRE(append_internal_json(out, kind, kafka::encode_versioned(key, version), value));
    return out;
}

template <class Key>
std::string text(InternalRecords kind, const Key& key, std::int16_t version,
                 const std::optional<Bytes>& value) {
    std::string out;
    REQUIRE(append_internal_text(out, kind, kafka::encode_versioned(key, version), value));
    return out;
}

const kafka::OffsetCommitKey kOffsetKey{.group = "g\"\xc3\xa9", .topic = "t", .partition = 3};
const kafka::GroupMetadataKey kGroupKey{.group = "grp"};

kafka::OffsetCommitValue committed() {
    return {.offset = 5, .leader_epoch = 7, .metadata = "m", .commit_timestamp = 1700000000000};
}

TEST_CASE("a committed offset as JSON has the fields of its version") {
    REQUIRE(
        json(InternalRecords::offsets, kOffsetKey, 1, kafka::encode_versioned(committed(), 3)) ==
        "{\"key\":{\"version\":1,\"data\":{\"group\":\"g\\\"\xc3\xa9\",\"topic\":\"t\",\"partition\":3}},"
        "\"value\":{\"version\":3,\"data\":{\"offset\":5,\"leaderEpoch\":7,\"metadata\":\"m\","
        "\"commitTimestamp\":1700000000000}}}");
    auto old = committed();
    old.leader_epoch = -1;
    old.expire_timestamp = 99;
    REQUIRE(json(InternalRecords::offsets, kOffsetKey, 1, kafka::encode_versioned(old, 1))
                .ends_with("{\"offset\":5,\"metadata\":\"m\",\"commitTimestamp\":1700000000000,"
                           "\"expireTimestamp\":99}}}"));
    REQUIRE(
        json(InternalRecords::offsets, kOffsetKey, 0, std::nullopt).ends_with("},\"value\":null}"));
}

TEST_CASE("a committed offset in the older form") {
    REQUIRE(
        text(InternalRecords::offsets, kOffsetKey, 1, kafka::encode_versioned(committed(), 3)) ==
        "[g\"\xc3\xa9,t,3]::OffsetAndMetadata(offset=5, leaderEpoch=Optional[7], metadata=m, "
        "commitTimestamp=1700000000000, expireTimestamp=None)\n");
    REQUIRE(text(InternalRecords::offsets, kOffsetKey, 1, std::nullopt) ==
            "[g\"\xc3\xa9,t,3]::NULL\n");
}

TEST_CASE("each formatter leaves out the records of the other") {
    REQUIRE(json(InternalRecords::offsets, kGroupKey, 2, std::nullopt).empty());
    REQUIRE(text(InternalRecords::offsets, kGroupKey, 2, std::nullopt).empty());
    REQUIRE(json(InternalRecords::groups, kOffsetKey, 1, std::nullopt).empty());
    REQUIRE(text(InternalRecords::groups, kOffsetKey, 1, std::nullopt).empty());
}

TEST_CASE("a group in both forms") {
    kafka::GroupMetadataValue group{.protocol_type = "consumer",
                                    .generation = 2,
                                    .protocol = "range",
                                    .leader = "m1",
                                    .current_state_timestamp = 17};
    group.members.push_back({.member_id = "m1",
                             .client_id = "c1",
                             .client_host = "/127.0.0.1",
                             .rebalance_timeout = 300000,
                             .session_timeout = 45000,
                             .subscription = to_bytes("\x01\x02\x03\x01"),
                             .assignment = to_bytes("\x04\x05")});
    const Bytes value = kafka::encode_versioned(group, 3);
    REQUIRE(
        json(InternalRecords::groups, kGroupKey, 2, value) ==
        "{\"key\":{\"version\":2,\"data\":{\"group\":\"grp\"}},\"value\":{\"version\":3,\"data\":{"
        "\"protocolType\":\"consumer\",\"generation\":2,\"protocol\":\"range\",\"leader\":\"m1\","
        "\"currentStateTimestamp\":17,\"members\":[{\"memberId\":\"m1\",\"groupInstanceId\":null,"
        "\"clientId\":\"c1\",\"clientHost\":\"/127.0.0.1\",\"rebalanceTimeout\":300000,"
        "\"sessionTimeout\":45000,\"subscription\":\"AQIDAQ==\",\"assignment\":\"BAU=\"}]}}}");
    REQUIRE(text(InternalRecords::groups, kGroupKey, 2, value) ==
            "grp::GroupMetadata(groupId=grp, generation=2, protocolType=Some(consumer), "
            "currentState=Stable, members=HashMap(m1 -> MemberMetadata(memberId=m1, "
            "groupInstanceId=None, clientId=c1, clientHost=/127.0.0.1, sessionTimeoutMs=45000, "
            "rebalanceTimeoutMs=300000, supportedProtocols=List(range))))\n");
}

TEST_CASE("a transaction in both forms") {
    const kafka::TransactionLogKey key{.transactional_id = "tx"};
    kafka::TransactionLogValue transaction{.producer_id = 11,
                                           .producer_epoch = 2,
                                           .transaction_timeout_ms = 60000,
                                           .transaction_status = 1,
                                           .transaction_last_update_timestamp_ms = 123,
                                           .transaction_start_timestamp_ms = 100};
    transaction.transaction_partitions.emplace();
    transaction.transaction_partitions->push_back({.topic = "b", .partition_ids = {5}});
    const Bytes value = kafka::encode_versioned(transaction, 0);
    REQUIRE(
        json(InternalRecords::transactions, key, 0, value) ==
        "{\"key\":{\"version\":0,\"data\":{\"transactionalId\":\"tx\"}},\"value\":{\"version\":0,"
        "\"data\":{\"producerId\":11,\"producerEpoch\":2,\"transactionTimeoutMs\":60000,"
        "\"transactionStatus\":1,\"transactionPartitions\":[{\"topic\":\"b\",\"partitionIds\":[5]}],"
        "\"transactionLastUpdateTimestampMs\":123,\"transactionStartTimestampMs\":100}}}");
    REQUIRE(text(InternalRecords::transactions, key, 0, value) ==
            "tx::TransactionMetadata(transactionalId=tx, producerId=11, producerEpoch=2, "
            "txnTimeoutMs=60000, state=Ongoing, pendingState=None, topicPartitions=HashSet(b-5), "
            "txnStartTimestamp=100, txnLastUpdateTimestamp=123)\n");
}

TEST_CASE("the formatters skip the records of consumer groups, and a dump names their group") {
    const Bytes key = to_bytes(std::string_view("\0\x05\0\x01g\0\x01m", 8));
    const Bytes value = to_bytes("abc");
    std::string out;
    REQUIRE(append_internal_json(out, InternalRecords::offsets, key, value));
    REQUIRE(append_internal_json(out, InternalRecords::groups, key, value));
    REQUIRE(out.empty());
    REQUIRE(decoded_contents(InternalRecords::offsets, key, value) ==
            R"( key: {"type":"5","data":{"groupId":"g"}} payload: <3 bytes, not decoded>)");
}

TEST_CASE("a key of an unknown version is unknown, and damaged bytes are an error") {
    const Bytes key = to_bytes(std::string_view("\0\x09\x01", 3));
    std::string out;
    REQUIRE(append_internal_json(out, InternalRecords::offsets, key, std::nullopt));
    REQUIRE(out == "{\"key\":{\"version\":9,\"data\":\"unknown\"},\"value\":null}");
    REQUIRE_FALSE(append_internal_json(out, InternalRecords::offsets, to_bytes("x"), std::nullopt));
}

}  // namespace
}  // namespace millrace::cli::internal_records_test
