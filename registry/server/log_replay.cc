#include "registry/server/log_replay.h"

#include <algorithm>
#include <set>

#include "lib/base/limited_log.h"
#include "lib/kafka/record.h"
#include "registry/server/options.h"

namespace millrace::registry {

void LogReplay::restart(std::int64_t start_offset, const kafka::Uuid& topic_id) {
    std::uint32_t site = 0;
    for (const std::byte part : topic_id.bytes) {
        site = (site << 8U) | std::to_integer<std::uint32_t>(part);  // the last four are random
    }
    x_state = State(x_state.marks().for_reload(site));
    x_position = start_offset;
    x_last_epoch = -1;
}

Status LogReplay::take(const kafka::FetchResponseTopicPartition& fetched, Instant now) {
    std::set<std::pair<std::int64_t, std::int64_t>> coming;  // first offset and producer
    if (fetched.aborted_transactions) {
        for (const auto& transaction : *fetched.aborted_transactions) {
            coming.emplace(transaction.first_offset, transaction.producer_id);
        }
    }
    std::set<std::int64_t> aborting;
    kafka::BatchReader batches(fetched.records.bytes);
    while (batches.next()) {
        const kafka::BatchView& batch = batches.batch();
        if (!batch.checksum_holds()) {
            return fail(Errc::malformed, "the checksum of a batch is wrong");
        }
        while (!coming.empty() && coming.begin()->first <= batch.last_offset().value()) {
            aborting.insert(coming.extract(coming.begin()).value().second);
        }
        const std::int64_t producer = batch.producer_id().value();
        if (batch.is_control()) {
            aborting.erase(producer);
        } else if (batch.next_offset().value() > x_position) {
            TRY(take_records(batch, batch.is_transactional() && aborting.contains(producer), now));
        }
        x_position = std::max(x_position, batch.next_offset().value());
        x_last_epoch = batch.partition_leader_epoch().value();
    }
    return batches.status();
}

Status LogReplay::take_records(const kafka::BatchView& batch, bool is_aborted, Instant now) {
    constexpr std::size_t kInflatedBytesMax = 64 << 20;
    auto records = TRY(kafka::RecordReader::open(batch, kInflatedBytesMax));
    x_state.take_epoch(batch.partition_leader_epoch().value());
    while (records.next()) {
        const kafka::Record& record = records.record();
        if (record.offset < x_position) {
            continue;
        }
        x_position = record.offset + 1;
        const std::string_view key = as_text(record.key.value_or(BytesView()));
        const auto value = record.value ? std::optional(as_text(*record.value)) : std::nullopt;
        if (is_aborted) {
            x_state.take_aborted(key, value);
        } else if (const Status applied = x_state.apply(key, value); !applied) {
            log_limited(LogLevel::warning, kLogComponent, now,
                        "The record at offset {} is skipped: {}", record.offset,
                        applied.error().message);
        }
    }
    return records.status();
}

}  // namespace millrace::registry
