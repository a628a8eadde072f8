#include "broker/log/segment/survivors.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <set>

#include "broker/log/format/batch_records.h"

namespace millrace::broker::log {

namespace {

// KIP-534: a batch with tombstones or a spent marker says itself from when on they may go.
std::optional<std::int64_t> horizon_of(const BatchHeader& header) {
    return (header.attributes & kDeleteHorizonBit) != 0 ? std::optional(header.base_timestamp)
                                                        : std::nullopt;
}

kafka::TimestampType timestamp_type_of(const BatchHeader& header) {
    return (header.attributes & kLogAppendTimeBit) != 0 ? kafka::TimestampType::log_append_time
                                                        : kafka::TimestampType::create_time;
}

// Of a batch that is made anew with fewer records.
kafka::BatchOptions options_of(const BatchHeader& header) {
    const bool has_append_time = timestamp_type_of(header) == kafka::TimestampType::log_append_time;
    return {
        .codec = static_cast<kafka::Codec>(header.attributes & kCompressionMask),
        .base_offset = kafka::Offset(header.base_offset),
        .last_offset = kafka::Offset(header.last_offset()),
        .partition_leader_epoch = kafka::LeaderEpoch(header.leader_epoch),
        .producer_id = kafka::ProducerId(header.producer_id),
        .producer_epoch = kafka::ProducerEpoch(header.producer_epoch),
        .base_sequence = header.base_sequence,
        .transactional = header.transactional(),
        .control = header.control(),
        .log_append_time = has_append_time ? std::optional(header.max_timestamp) : std::nullopt};
}

std::int64_t add_clamped(std::int64_t time, std::int64_t more) {
    return time + std::min(more, INT64_MAX - time);
}

Bytes build_empty(const BatchHeader& header, kafka::BatchOptions options) {
    options.codec = kafka::Codec::none;
    Bytes empty = kafka::RecordBatchBuilder(options).build();
    kafka::set_max_timestamp(empty, timestamp_type_of(header), header.max_timestamp);
    return empty;
}

// `stays` has an element for each record, and first_offset is the offset of the first record.
Result<Bytes> build_from(const BatchHeader& header, BytesView batch, kafka::BatchOptions options,
                         const std::vector<bool>& stays, std::int64_t first_offset) {
    if (header.magic < 2) {
        // The header of such a set says its last offset.
        constexpr std::int64_t kDeltaMax = std::numeric_limits<std::int32_t>::max();
        const std::int64_t least = std::max<std::int64_t>(header.base_offset - kDeltaMax, 0);
        options.base_offset = kafka::Offset(std::clamp(first_offset, least, header.base_offset));
    }
    kafka::RecordBatchBuilder builder(options);
    std::int64_t next_offset = options.base_offset.value();
    auto is_kept = stays.begin();
    const bool is_in_order = TRY(visit_records(header, batch, [&](const kafka::Record& record) {
        if (!*is_kept++) {
            return true;
        }
        if (record.offset < next_offset || record.offset > header.last_offset()) {
            return false;
        }
        next_offset = record.offset + 1;
        builder.add_at(record);
        return true;
    }));
    if (!is_in_order) {
        return fail(
            Errc::malformed,
            fmt::format("the offsets of the batch at offset {} do not rise", header.base_offset));
    }
    return builder.build();
}

}  // namespace

bool Survivors::must_stay(const BatchHeader& header) const {
    if (header.next_offset() == x_segment_end) {
        return true;
    }
    const auto last = x_last_batches.find(header.producer_id);
    if (!header.has_producer() || last == x_last_batches.end()) {
        return false;
    }
    return last->second.offset >= 0
               ? last->second.offset == header.last_offset()
               : header.control() && last->second.epoch == header.producer_epoch;
}

bool Survivors::is_last(const kafka::Record& record) const {
    return record.offset >= x_rules.keys_end ||
           (record.key && record.offset >= x_keys.find(*record.key));
}

Result<Survivors::Selection> Survivors::select(const BatchHeader& header, BytesView batch) const {
    const auto horizon = horizon_of(header);
    const bool drops_tombstones = horizon && *horizon <= x_rules.now_millis;
    Selection selection;
    TRY(visit_records(header, batch, [&](const kafka::Record& record) {
        // Behind the noted keys it is a record like others: the values before it are still there.
        const bool is_tombstone = !record.value && record.offset < x_rules.keys_end;
        const bool stays = is_last(record) && !(is_tombstone && drops_tombstones);
        if (selection.stays.empty()) {
            selection.first_offset = record.offset;
        }
        selection.stays.push_back(stays);
        selection.count += stays ? 1 : 0;
        selection.is_whole &= stays;
        selection.has_tombstones |= stays && is_tombstone;
        selection.inflated_bytes += kafka::record_size_max(record);
        return true;
    }));
    return selection;
}

Result<BytesView> Survivors::write_again(const BatchHeader& header, BytesView batch,
                                         const Selection& selection, bool begins_horizon) {
    if (!batch_checksum_ok(batch)) {
        // A new checksum would hide the damage.
        return fail(Errc::malformed,
                    fmt::format("the batch at offset {} has a wrong checksum", header.base_offset));
    }
    kafka::BatchOptions options = options_of(header);
    if (header.leader_epoch < 0) {
        // Sets of magic 0 and 1 have none. Followers take no batch of magic 2 without one, and cut their log where epochs fall.
        options.partition_leader_epoch = kafka::LeaderEpoch(x_epoch);
    }
    if (selection.count == 0) {
        x_written = build_empty(header, options);
        return BytesView(x_written);
    }
    options.delete_horizon = begins_horizon
                                 ? add_clamped(x_rules.now_millis, x_rules.delete_retention_ms)
                                 : horizon_of(header);
    x_written = TRY(build_from(header, batch, options, selection.stays, selection.first_offset));
    return BytesView(x_written);
}

Result<Survivors::Kept> Survivors::keep(const BatchHeader& header, BytesView batch) {
    x_epoch = std::max(x_epoch, header.leader_epoch);
    Kept kept;
    bool is_spent = false;  // the marker
    bool is_gone = false;   // all records, whatever their keys
    if (header.control()) {
        const auto marker = x_transactions.passes_marker(header, parse_marker(batch));
        const auto horizon = horizon_of(header);
        kept.aborted = marker.aborted;
        is_spent = marker.is_spent;
        is_gone = is_spent && horizon && *horizon <= x_rules.now_millis;
    } else {
        is_gone = x_transactions.passes_aborted(header);
    }
    Selection selection;
    if (is_gone) {
        selection.is_whole = header.record_count == 0;
    } else if (header.control()) {
        selection.count = static_cast<std::size_t>(header.record_count);
        selection.stays.assign(selection.count, true);
    } else {
        selection = TRY(select(header, batch));
    }
    kept.inflated_bytes = selection.inflated_bytes;
    if (selection.count == 0 && !must_stay(header)) {
        return kept;
    }
    const bool begins_horizon =
        selection.count > 0 && (selection.has_tombstones || is_spent) && !horizon_of(header);
    kept.bytes = selection.is_whole && !begins_horizon
                     ? batch
                     : TRY(write_again(header, batch, selection, begins_horizon));
    return kept;
}

Result<Bytes> thin_out(const BatchHeader& header, BytesView batch,
                       const std::function<bool(std::int64_t offset)>& stays, bool keeps_producer) {
    std::vector<bool> selection;
    std::int64_t first_offset = header.base_offset;
    TRY(visit_records(header, batch, [&](const kafka::Record& record) {
        first_offset = std::min(first_offset, record.offset);
        selection.push_back(stays(record.offset));
        return true;
    }));
    kafka::BatchOptions options = options_of(header);
    if (!keeps_producer) {
        options = {.codec = options.codec,
                   .base_offset = options.base_offset,
                   .last_offset = options.last_offset,
                   .partition_leader_epoch = options.partition_leader_epoch,
                   .log_append_time = options.log_append_time};
    }
    if (std::ranges::none_of(selection, std::identity{})) {
        return build_empty(header, options);
    }
    options.delete_horizon = horizon_of(header);
    return build_from(header, batch, options, selection, first_offset);
}

Bytes empty_aborted_batches(BytesView batches, std::vector<AbortedTransaction> aborted) {
    std::ranges::sort(aborted, {}, &AbortedTransaction::first_offset);
    auto next = aborted.begin();
    std::set<std::int64_t> aborting;  // producer ids
    Bytes result;
    while (const auto header = parse_intact_batch(batches)) {
        BytesView batch = batches.first(header->size);
        batches = batches.subspan(header->size);
        for (; next != aborted.end() && next->first_offset <= header->last_offset(); ++next) {
            aborting.insert(next->producer_id);
        }
        Bytes empty;
        if (header->control()) {
            aborting.erase(header->producer_id);
        } else if (header->transactional() && aborting.contains(header->producer_id)) {
            empty = build_empty(*header, options_of(*header));
            batch = empty;
        }
        result.insert(result.end(), batch.begin(), batch.end());
    }
    return result;
}

}  // namespace millrace::broker::log
