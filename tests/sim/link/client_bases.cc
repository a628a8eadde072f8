#include "tests/sim/link/client_bases.h"

#include <fmt/format.h>

#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record.h"
#include "lib/kafka/transactions.h"

namespace millrace::sim::link {

namespace {

using kafka::ErrorCode;

constexpr std::uint64_t kTableKeys = 12;
constexpr std::int32_t kTransactionTimeoutMillis = 5'000;

}  // namespace

void SiteWriter::ask_for_id(const Step& then) {
    ask<kafka::InitProducerIdRequest>(
        kafka::AnyBroker{}, {.transactional_id = std::nullopt}, 4,
        [this, then](ErrorCode error, const kafka::InitProducerIdResponse& response) {
            if (error == ErrorCode::none) {
                take_id(response.producer_id, response.producer_epoch);
                then();
            } else {
                after_up_to(500, [this, then] { ask_for_id(then); });
            }
        });
}

void SiteWriter::take_id(std::int64_t id, std::int16_t epoch) {
    x_workload.producer_ids.insert(id);
    x_producer_id = id;
    x_epoch = epoch;
    x_sequences.clear();
}

Place SiteWriter::draw_partition(const std::string& topic) {
    return {topic, static_cast<std::int32_t>(
                       x_random.between(0, x_workload.partition_counts.at(topic) - 1))};
}

std::vector<Entry> SiteWriter::draw_entries(const Place& place) {
    std::vector<Entry> entries(1 + x_random.below(3));
    for (Entry& entry : entries) {
        entry.key = fmt::format("key-{}", x_random.below(kTableKeys));
        if (place.topic != kTable || x_random.chance(0.8)) {
            entry.value = fmt::format("{}.{}", x_site.name(), ++x_workload.values);
        }
    }
    return entries;
}

void SiteWriter::build(const Place& place, std::vector<Entry> entries,
                       std::shared_ptr<const Fate> fate) {
    kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(x_producer_id),
                                       .producer_epoch = kafka::ProducerEpoch(x_epoch),
                                       .base_sequence = x_sequences[place],
                                       .transactional = fate != nullptr});
    for (const Entry& entry : entries) {
        kafka::Record record{.timestamp = x_loop.wall_now().millis, .key = as_bytes(entry.key)};
        if (entry.value) {
            record.value = as_bytes(*entry.value);
        }
        builder.add(record);
    }
    x_batch = {place, std::move(entries), builder.build(), std::move(fate)};
}

void SiteWriter::produce(std::optional<std::string> transactional_id,
                         std::function<void(ErrorCode)> then) {
    kafka::ProduceRequest request{
        .transactional_id = std::move(transactional_id), .acks = -1, .timeout_ms = 5'000};
    request.topics.push_back(
        {.name = x_batch.place.topic,
         .partitions = {{x_batch.place.partition, kafka::Records{.bytes = x_batch.bytes}}}});
    ask<kafka::ProduceRequest>(
        x_batch.place.leader(), std::move(request), 9,
        [this, was_mirror = x_workload.is_mirror, then = std::move(then)](
            ErrorCode error, const kafka::ProduceResponse& response) {
            if (error == ErrorCode::none) {
                take_acknowledgement(response.topics[0].partitions[0].base_offset, was_mirror);
            }
            x_workload.refusals += error == ErrorCode::policy_violation ? 1 : 0;
            then(error);
        });
}

void SiteWriter::take_acknowledgement(std::int64_t offset, bool was_mirror) {
    if (was_mirror && x_workload.is_mirror) {
        x_world.violation(fmt::format("the mirror {} of {} accepted a write at offset {}",
                                      x_batch.place.to_string(), x_site.name(), offset));
    }
    for (const Entry& entry : x_batch.entries) {
        x_workload.acknowledged.push_back(
            {x_batch.place, offset++, entry, x_batch.fate, x_world.now()});
        ++x_sequences[x_batch.place];
        ++x_workload.records;
    }
    x_workload.latest_ends[x_batch.place] = offset;
}

Status TransactionalClient::start() {
    initialize();
    return {};
}

kafka::Target TransactionalClient::coordinator() const {
    return kafka::CoordinatorOf{kafka::CoordinatorType::transaction, x_name};
}

void TransactionalClient::initialize() {
    ask<kafka::InitProducerIdRequest>(
        coordinator(),
        {.transactional_id = x_name, .transaction_timeout_ms = kTransactionTimeoutMillis}, 4,
        [this](ErrorCode error, const kafka::InitProducerIdResponse& response) {
            if (!starts_over(error)) {
                take_id(response.producer_id, response.producer_epoch);
                plan();
            }
        });
}

bool TransactionalClient::starts_over(ErrorCode error) {
    if (error != ErrorCode::none) {
        after_up_to(x_workload.is_mirror ? 3'000 : 300, [this] { initialize(); });
    }
    return error != ErrorCode::none;
}

void TransactionalClient::plan() {
    when_writing(400, [this] {
        x_fate = std::make_shared<Fate>(Fate::aborted);
        begin();
    });
}

void TransactionalClient::add(const Place& place, const Step& then) {
    ask<kafka::AddPartitionsToTxnRequest>(
        coordinator(),
        {.v3_and_below_transactional_id = x_name,
         .v3_and_below_producer_id = x_producer_id,
         .v3_and_below_producer_epoch = x_epoch,
         .v3_and_below_topics = {{place.topic, {place.partition}}}},
        3, [this, then](ErrorCode error, const kafka::AddPartitionsToTxnResponse&) {
            if (!starts_over(error)) {
                then();
            }
        });
}

void TransactionalClient::write(const Place& place, std::vector<Entry> entries, const Step& then) {
    build(place, std::move(entries), x_fate);
    produce(x_name, [this, then](ErrorCode error) {
        if (!starts_over(error)) {
            then();
        }
    });
}

void TransactionalClient::end(bool commits) {
    if (commits) {
        *x_fate = Fate::unknown;
        x_workload.commit_times[x_fate] = {x_world.now()};
    }
    ask<kafka::EndTxnRequest>(coordinator(), {x_name, x_producer_id, x_epoch, commits}, 3,
                              [this, commits](ErrorCode error, const kafka::EndTxnResponse&) {
                                  if (starts_over(error)) {
                                      return;
                                  }
                                  if (commits) {
                                      *x_fate = Fate::committed;
                                      x_workload.commit_times[x_fate].acknowledged = x_world.now();
                                      ++x_workload.transactions;
                                  }
                                  plan();
                              });
}

}  // namespace millrace::sim::link
