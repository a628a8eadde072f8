#include "broker/backup/restore/endings.h"

#include <catch2/catch.hpp>

#include "broker/backup/restore/intact_reader.h"
#include "broker/backup/restore/restore_plan.h"
#include "broker/link/partition/mirror_record.h"
#include "broker/metadata/history.h"
#include "lib/kafka/record.h"

namespace endings_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::backup;

Bytes batch_of(const Bytes& key, const std::optional<Bytes>& value,
               const kafka::BatchOptions& options = {}) {
    kafka::RecordBatchBuilder builder(options);
    builder.add({.timestamp = 1, .key = key, .value = value});
    return builder.build();
}

OpenTransactions transactions_in(const std::vector<std::pair<std::string, txn::State>>& changes) {
    OpenTransactions open;
    for (std::int64_t id = 0; const auto& [name, state] : changes) {
        const txn::Transaction transaction{
            .producer = {++id, 0}, .state = state, .partitions = {{"t", kafka::PartitionId(1)}}};
        REQUIRE(open.replay(batch_of(txn::encode_key(name), txn::encode_value(transaction))));
    }
    return open;
}

TEST_CASE(
    "Only transactions that were prepared to commit are committed, and the report names all") {
    using enum txn::State;
    const OpenTransactions open = transactions_in({{"done", prepare_commit},
                                                   {"done", complete_commit},
                                                   {"half\n", ongoing},
                                                   {"whole", prepare_commit},
                                                   {"undone", prepare_abort}});
    const auto image = std::make_shared<const archive::Image>(archive::Image{.is_missed = false});
    const RestoredTopics topics{
        {{}, std::make_shared<const archive::Topic>(archive::Topic{"t", 1, {}, {image, image}})}};
    const kafka::RestoreOrder order{.brokers = {0}};
    REQUIRE(copy_orders(order, topics, open).restores.at(0).topics.at(0).commits ==
            std::vector(1, kafka::PreparedCommit(1, 4)));
    const auto report = restore_report(order, {1, 0}, topics, open, {});
    REQUIRE(report.at(1) == R"(Transactions that were open and are aborted: "half\n"; "undone".)");
    REQUIRE(report.at(2).contains("whole"));
}

TEST_CASE("Open transactions get their markers once") {
    log::ProducerState producers;
    const auto apply = [&](const Bytes& batch, std::int64_t offset) {
        log::BatchHeader header = log::parse_batch_header(batch).value();
        header.base_offset = offset;
        return producers.apply(header, header.control() ? log::parse_marker(batch) : std::nullopt);
    };
    for (const std::int64_t id : {1, 2}) {
        apply(batch_of({}, std::nullopt,
                       {.producer_id = kafka::ProducerId(id),
                        .producer_epoch = kafka::ProducerEpoch(3),
                        .base_sequence = 0,
                        .transactional = true}),
              id);
    }
    const auto markers = ending_markers(producers, 3, {2}, 0);
    REQUIRE(markers.size() == 2);
    REQUIRE(apply(markers[0], 3).value().aborted);
    REQUIRE(!apply(markers[1], 4).value().aborted);
    REQUIRE(producers.find(1)->epoch == 4);
    REQUIRE(ending_markers(producers, 3, {2}, 0).empty());
}

TEST_CASE("One append spans no more offsets than a segment can") {
    Bytes batches = batch_of({}, std::nullopt);
    const std::size_t size = batches.size();
    for (const std::int64_t offset : {std::int64_t{INT32_MAX}, std::int64_t{3'000'000'000}}) {
        const Bytes next = batch_of({}, std::nullopt, {.base_offset = kafka::Offset(offset)});
        batches.insert(batches.end(), next.begin(), next.end());
    }
    REQUIRE(first_append(batches, 1 << 20).size == 2 * size);
    REQUIRE(first_append(batches, 1).end_offset == 1);
}

TEST_CASE("A topic under a new name has producer ids that no cluster gives out") {
    const Bytes plain = batch_of({}, std::nullopt);
    REQUIRE(retire_producers(plain) == plain);
    const Bytes retired =
        retire_producers(batch_of({}, std::nullopt, {.producer_id = kafka::ProducerId(0)}));
    REQUIRE(log::parse_batch_header(retired).value().producer_id >
            controller::kPlausibleProducerIdMax);
    REQUIRE(log::batch_checksum_ok(retired));
}

TEST_CASE("The transactions of a promoted mirror are the cluster's own") {
    const auto topic_in = [](mirror::Phase phase) {
        const mirror::MirrorRecord record{.link = "l", .phase = phase};
        return archive::Topic{"t", 1, {{to_bytes("millrace.mirror"), to_bytes(encode(record))}}};
    };
    REQUIRE(is_mirror(topic_in(mirror::Phase::mirroring)));
    REQUIRE(!is_mirror(topic_in(mirror::Phase::promoted)));
}

TEST_CASE("Groups lose their members and nothing else") {
    GroupMembers members;
    const group::GroupValue classic{
        .protocol_type = "consumer", .generation = 7, .members = {{.member_id = "m"}}};
    REQUIRE(members.replay(
        batch_of(group::encode_group_key("old"), group::encode_group_value(classic))));
    REQUIRE(members.replay(batch_of(group::encode_offset_key({"old", {"t", {}}}), Bytes(1))));
    for (const group::ModernKey& key :
         std::vector<group::ModernKey>{{3}, {5, "m"}, {16, "t.*"}, {8, "m"}}) {
        REQUIRE(members.replay(batch_of(group::encode_modern_key("new", key), Bytes(1))));
    }
    const auto batches = members.dismissals(9);
    REQUIRE(batches.size() == 1);
    auto reader = kafka::RecordReader::open(kafka::BatchView::parse(batches[0]).value(), 0).value();
    REQUIRE(reader.next());
    const auto emptied = group::decode_group_value(reader.record().value.value()).value();
    REQUIRE((emptied.members.empty() && emptied.generation == 8 &&
             emptied.protocol_type == "consumer"));
    std::vector<int> removed;
    while (reader.next()) {
        REQUIRE(!reader.record().value);
        removed.push_back(
            std::get<group::ModernGroupKey>(group::decode_key(*reader.record().key).value())
                .key.type);
    }
    REQUIRE(removed == std::vector({8, 5, 16}));
    REQUIRE(members.replay(batches[0]));
    REQUIRE(members.dismissals(9).empty());
}

TEST_CASE("Restored topics are closed, and spread over the brokers that there are") {
    RestoredTopics topics;
    for (const std::byte id : {std::byte{1}, std::byte{2}}) {
        topics[{{id}}] = std::make_shared<const archive::Topic>(
            archive::Topic{"t",
                           3,
                           {{to_bytes("millrace.mirror"), to_bytes("m")},
                            {to_bytes("retention.ms"), to_bytes("5")}},
                           {nullptr}});
    }
    const auto plans = plan_topics({.epoch_floor = 10'000}, topics, {{7, ""}, {8, ""}});
    REQUIRE(plans.at(0).record.partitions.at(0).replicas == std::vector({7, 8}));
    REQUIRE(plans.at(1).record.partitions.at(0).replicas == std::vector({8, 7}));
    REQUIRE(plans[0].configs ==
            controller::ConfigMap({{"millrace.restore", "10000"}, {"retention.ms", "5"}}));
    const kafka::RestoreOrder one{.source_topic_id = topics.begin()->first, .new_name = "again"};
    REQUIRE(plan_topics(one, topics, {{7, ""}}).at(0).configs.at("retention.ms") == "-1");
}

TEST_CASE("A topic's offsets are the latest ones that were committed") {
    TopicOffsets offsets("t");
    const group::OffsetKey key{"g", {"t", kafka::PartitionId(0)}};
    const auto commit = [&](std::int64_t offset, std::int64_t producer = -1) {
        REQUIRE(offsets.replay(batch_of(
            group::encode_offset_key(key), group::encode_offset_value({.offset = offset}),
            {.producer_id = kafka::ProducerId(producer), .transactional = producer >= 0})));
        return offsets.committed().at(key).offset;
    };
    const auto end = [&](std::int64_t producer, bool commits) {
        REQUIRE(offsets.replay(kafka::end_transaction_batch(
            {.producer_id = kafka::ProducerId(producer), .commit = commits})));
        return offsets.committed().at(key).offset;
    };
    REQUIRE(commit(1) == 1);
    REQUIRE(commit(2, 7) == 1);
    REQUIRE(end(7, false) == 1);
    REQUIRE(commit(3, 7) == 1);
    REQUIRE(end(7, true) == 3);
    REQUIRE(commit(4, 7) == 3);
    REQUIRE(commit(5) == 5);
    REQUIRE(end(7, true) == 5);
    REQUIRE(offsets.replay(batch_of(group::encode_offset_key(key), std::nullopt)));
    REQUIRE(offsets.committed().at(key).offset == -1);
}

TEST_CASE("Lost ranges are joined within their partitions") {
    const LostRanges all = joined({{{}, 1, 9, 12}, {{}, 0, 5, 9}, {{}, 0, 2, 5}, {{}, 0, 20, 20}});
    REQUIRE(all == LostRanges{{{}, 0, 2, 9}, {{}, 1, 9, 12}});
    REQUIRE(lost_in(all, {{}, 1}) == LostRanges{all.back()});
    REQUIRE(lost_in(all, {{}, 2}).empty());
}

TEST_CASE("A topic keeps the original's default only where the new one deletes more") {
    const auto retention_with = [](const char* was, const char* is, const archive::Topic& topic) {
        const archive::Cut cut{
            .topics = {{kafka::Uuid(), std::make_shared<const archive::Topic>(topic)}}};
        const auto topics =
            topics_to_restore({}, cut, {ChangedDefault{"log.retention.ms", was, is}});
        return std::string(topics.begin()->second->setting("retention.ms").value_or("none"));
    };
    REQUIRE(retention_with("-1", "5", {"t"}) == "-1");
    REQUIRE(retention_with("9", "5", {"t"}) == "9");
    REQUIRE(retention_with("5", "9", {"t"}) == "none");
    REQUIRE(retention_with("5", "-1", {"t"}) == "none");
    REQUIRE(retention_with("9", "5", {"t", 1, {{to_bytes("retention.ms"), to_bytes("2")}}}) == "2");
}

}  // namespace endings_test
