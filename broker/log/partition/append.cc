#include "broker/log/partition/append.h"

#include <fmt/format.h>

#include "broker/log/files/file_writer.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/log_parts.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/topic_name.h"
#include "lib/wire/crc32c.h"
#include "lib/wire/fixed_writer.h"

namespace millrace::broker::log {

using kafka::ErrorCode;

namespace {

// A batch of an append: as it came, and as it will be written.
struct Incoming {
    BatchHeader header;
    BytesView bytes;
    std::optional<TransactionMarker> marker;
    // The header as a leader writes it. A follower changes nothing.
    std::optional<std::array<std::byte, kBatchHeaderBytes>> patched;
};

AppendResult refuse_append(const LogParts& log, ErrorCode error, std::string message) {
    return {.error = error,
            .message = std::move(message),
            .log_start_offset = log.segments().start_offset()};
}

template <class Integer>
void put(std::span<std::byte> at, Integer value) {
    std::ranges::copy(wire::FixedWriter<sizeof(Integer)>().put(value).view(), at.begin());
}

Incoming take_batch(const BatchHeader& header, BytesView bytes) {
    Incoming batch{header, bytes.first(header.size), std::nullopt, std::nullopt};
    if (header.control()) {
        batch.marker = parse_marker(batch.bytes);
    }
    return batch;
}

// Splits what a leader sent into batches and checks what every batch must fulfil.
AppendResult split(const LogParts& log, BytesView records, std::int32_t leader_epoch,
                   std::size_t checked_bytes, std::vector<Incoming>& batches) {
    std::size_t end = 0;
    while (const auto prefix = kafka::peek_batch(records)) {
        if (prefix->size > records.size()) {
            break;
        }
        const auto header = parse_batch_header(records);
        if (!header) {
            return refuse_append(log, ErrorCode::corrupt_message, "a batch is damaged");
        }
        if (header->leader_epoch > leader_epoch) {
            break;
        }
        if (header->leader_epoch < -1) {
            return refuse_append(log, ErrorCode::corrupt_message, std::string(kWrongEpoch));
        }
        const Incoming batch = take_batch(*header, records);
        end += header->size;
        if (end > checked_bytes && !batch_checksum_ok(batch.bytes)) {
            return refuse_append(log, ErrorCode::corrupt_message, "a batch has a wrong checksum");
        }
        records = records.subspan(header->size);
        batches.push_back(batch);
    }
    return {};
}

AppendResult repeated(const LogParts& log, const ProducerBatch& known) {
    return {.first_offset = known.first_offset(),
            .last_offset = known.last_offset,
            .log_append_time = known.timestamp,  // as in Kafka, even with CreateTime
            .log_start_offset = log.segments().start_offset(),
            .duplicate = true};
}

void assign_offset(Incoming& batch, std::int64_t offset, std::int32_t leader_epoch) {
    batch.header.base_offset = offset;
    batch.header.leader_epoch = leader_epoch;
    put(std::span(*batch.patched).subspan(0), offset);
    put(std::span(*batch.patched).subspan(12), leader_epoch);
}

// Attributes and the greatest time lie inside the checksum.
void write_attributes(Incoming& batch) {
    const std::span<std::byte> bytes(*batch.patched);
    put(bytes.subspan(21), batch.header.attributes);
    put(bytes.subspan(35), batch.header.max_timestamp);
    std::uint32_t crc = wire::crc32c(bytes.subspan(kCrcCoveredFrom));
    crc = wire::crc32c(batch.bytes.subspan(kBatchHeaderBytes), crc);
    batch.header.crc = crc;
    put(bytes.subspan(17), crc);
}

// What stands in the header of a producer's batch about its times gives way to what is true.
void assign_times(Incoming& batch, const LogConfig& config, std::int64_t max_timestamp) {
    const BatchHeader before = batch.header;
    batch.header.attributes &= ~kLogAppendTimeBit;
    if (config.timestamp_type == TimestampType::log_append_time) {
        batch.header.attributes |= kLogAppendTimeBit;
    }
    batch.header.max_timestamp = max_timestamp;
    if (before.attributes != batch.header.attributes || before.max_timestamp != max_timestamp) {
        write_attributes(batch);
    }
}

Status note_epochs(LogParts& log, std::span<const Incoming> batches) {
    LeaderEpochs& epochs = log.epochs();
    const std::int64_t end = log.segments().end_offset();
    const bool is_first = epochs.entries().empty() || epochs.entries().front().start_offset >= end;
    bool is_new = !epochs.entries().empty() && epochs.entries().back().start_offset >= end;
    bool has_fallen = false;
    for (const Incoming& batch : batches) {
        has_fallen |= batch.header.leader_epoch < epochs.latest();
        is_new |= epochs.assign(batch.header.leader_epoch, batch.header.base_offset);
    }
    if (!is_new) {
        return {};
    }
    // Kafka's recovery takes only higher epochs from the batches. Ours writes the file without a
    // sync, which is safe only if the batches on the disk tell all epochs.
    if (has_fallen || log.config().has_remote_storage || log.tier().is_marked() ||
        (is_first && end > 0)) {
        log.durability().note_unsynced({.epochs = true});
        return {};
    }
    log.durability().note_new_epoch(end);
    // The first epoch confirms the log start after a kill. The file has nothing to lose yet.
    return is_first ? log.queue()->write_file(std::string(kLeaderEpochFile),
                                              to_bytes(encode_leader_epochs(epochs)))
                    : Status{};
}

// Queues checked batches for the segment, and notes them in all that the log keeps beside it.
Status store(LogParts& log, std::span<Incoming> batches, const SharedBytes& owner) {
    SegmentRoller::Appended all{.first_offset = batches.front().header.base_offset,
                                .last_offset = batches.back().header.last_offset()};
    std::vector<BatchPieces> pieces;
    pieces.reserve(batches.size());
    for (const Incoming& batch : batches) {
        const BytesView patched = batch.patched ? BytesView(*batch.patched) : BytesView();
        pieces.push_back({batch.header, patched, batch.bytes.subspan(patched.size())});
        all.bytes += batch.header.size;
        all.max_timestamp = std::max(all.max_timestamp, batch.header.max_timestamp);
    }
    log.context().writer.space()->charge(all.bytes);
    TRY(log.roller().make_room(all));
    SegmentSet& segments = log.segments();
    Segment& active = segments.active();
    const std::uint64_t position = active.size();
    const std::int64_t former_end = segments.end_offset();
    const bool is_leader = batches.front().patched.has_value();  // its end has readers
    std::vector<SharedBytes> appended;
    TRY(active.append(pieces, log.config().index_interval_bytes, log.now_millis(), owner, is_leader,
                      log.context().journal ? &appended : nullptr));
    TRY(note_epochs(log, batches));
    for (const Incoming& batch : batches) {
        if (const auto aborted = log.producers().apply(batch.header, batch.marker)) {
            TRY(active.txn_index().append(*aborted));
        }
    }
    log.fresh().note_append(former_end, log.loop().now());
    segments.set_end(all.last_offset + 1);
    segments.positions().note({segments.end_offset(), active.base_offset(), active.size()});
    log.durability().note_append(std::move(appended), position, former_end, batches.size(),
                                 !is_leader);
    return {};
}

// Returns nothing if the log takes appends.
std::optional<AppendResult> begin_append(LogParts& log) {
    if (log.life().is_paused()) {
        return AppendResult{.error = ErrorCode::kafka_storage_error, .message = kPausedLog};
    }
    log.truncations().cancel();
    if (const auto& failure = log.life().failure()) {
        return refuse_append(log, ErrorCode::kafka_storage_error, failure->to_string());
    }
    return std::nullopt;
}

std::optional<AppendResult> refuse_by_size(const LogParts& log, const BatchHeader& header,
                                           bool is_client) {
    // No setting may refuse a marker: its transaction could never end.
    const std::size_t limited_bytes = header.control() ? 0 : header.size;
    if (limited_bytes > static_cast<std::uint64_t>(log.config().max_message_bytes)) {
        return refuse_append(log, ErrorCode::message_too_large,
                             fmt::format("a batch of {} bytes is above max.message.bytes, {}",
                                         header.size, log.config().max_message_bytes));
    }
    // The snapshot of a queue cannot be split, and the queue would stop for ever without it.
    if (limited_bytes > static_cast<std::uint64_t>(log.config().segment_bytes) &&
        (is_client || log.partition().topic != kafka::kShareTopic)) {
        return refuse_append(log, ErrorCode::record_list_too_large,
                             fmt::format("an append of {} bytes is above segment.bytes, {}",
                                         header.size, log.config().segment_bytes));
    }
    // The broker's own records may use the reserve, and then wait in memory until that is full too.
    const FileWriter& writer = log.context().writer;
    if (is_client || (writer.space()->is_stalled() && writer.budget()->is_backlogged())) {
        if (const Status room = writer.space()->check(SpaceUse::producer, header.size); !room) {
            return refuse_append(log, ErrorCode::kafka_storage_error, room.error().message);
        }
    }
    return std::nullopt;
}

// A restore can take a log past the epochs of a cut-over before it has a batch in them. It then still
// knows the producers of the link's source, whose low ids this cluster may use too. Only then does
// the time count, which LogAppendTime and compaction change. A deleted batch has no epoch.
bool is_retry_of(const ProducerBatch& known, LogParts& log, const BatchHeader& batch,
                 std::int64_t timestamp) {
    constexpr std::int64_t kApartIdMin = std::int64_t{1} << 48;  // see ProducerIdBlocks::keep_apart
    const std::int32_t epoch = log.epochs().epoch_at(known.last_offset);
    const auto cut_over =
        epoch < 0 ? log.producers().state().cut_over() : epoch / kafka::kCutOverStep;
    return batch.producer_id >= kApartIdMin ||
           cut_over == batch.leader_epoch / kafka::kCutOverStep || known.timestamp == timestamp;
}

AppendResult store_and_answer(LogParts& log, std::span<Incoming> batches,
                              const SharedBytes& owner) {
    if (const Status done = store(log, batches, owner); !done) {
        (void)log.life().take_offline(done.error());
        return refuse_append(log, ErrorCode::kafka_storage_error, done.error().to_string());
    }
    return {.first_offset = batches.front().header.base_offset,
            .last_offset = batches.back().header.last_offset(),
            .log_start_offset = log.segments().start_offset()};
}

}  // namespace

AppendResult append_records(LogParts& log, const LeaderAppend& append) {
    if (auto refusal = begin_append(log)) {
        return *std::move(refusal);
    }
    if (log.life().is_closed()) {
        return refuse_append(log, ErrorCode::not_leader_or_follower, "the broker is stopping");
    }
    const bool stamps_time = log.config().timestamp_type == TimestampType::log_append_time;
    const std::int64_t now = stamps_time ? log.loop().stamp_now().millis : log.now_millis();
    const bool is_client = append.origin == AppendOrigin::client;
    ValidBatch valid_now;
    if (is_client && append.validated == nullptr) {
        valid_now = validate_batch(append.records, log.partition(), log.config(), now);
    }
    const ValidBatch& valid = append.validated == nullptr ? valid_now : *append.validated;
    if (valid.error != ErrorCode::none) {
        AppendResult result = refuse_append(log, valid.error, valid.message);
        result.record_errors = valid.record_errors;
        return result;
    }
    const BytesView records = is_client ? valid.bytes : append.records;
    const auto header = parse_batch_header(records);
    if (!header || header->magic != 2 || header->size != records.size() ||
        header->record_count < 1 || header->last_offset_delta != header->record_count - 1) {
        return refuse_append(log, ErrorCode::corrupt_message, "an append is one whole batch");
    }
    if (auto refusal = refuse_by_size(log, *header, is_client)) {
        return *std::move(refusal);
    }
    Incoming batch = take_batch(*header, records);
    if (header->has_producer()) {
        BatchHeader checked = *header;
        checked.leader_epoch = append.leader_epoch;
        if (!is_client) {
            checked.base_sequence = kafka::kNoSequence;  // a coordinator writes 0 every time
        }
        const ProducerVerdict verdict =
            log.producers().state().check(checked, batch.marker, append.bumps_epoch);
        if (verdict.error == ErrorCode::out_of_order_sequence_number &&
            log.producers().is_reloading(checked)) {
            return refuse_append(log, ErrorCode::request_timed_out,
                                 "the producer's earlier batches are being read or repaired");
        }
        if (verdict.error != ErrorCode::none) {
            return refuse_append(log, verdict.error, verdict.message);
        }
        if (verdict.duplicate &&
            is_retry_of(*verdict.duplicate, log, checked, valid.max_timestamp)) {
            return repeated(log, *verdict.duplicate);
        }
    }
    std::copy_n(records.begin(), kBatchHeaderBytes, batch.patched.emplace().begin());
    if (is_client || stamps_time) {
        assign_times(batch, log.config(), stamps_time ? now : valid.max_timestamp);
    }
    assign_offset(batch, log.segments().end_offset(), append.leader_epoch);
    AppendResult result = store_and_answer(log, std::span(&batch, 1), append.owner);
    result.log_append_time = stamps_time && result.ok() ? now : -1;
    return result;
}

AppendResult append_replicated(LogParts& log, BytesView records, std::int32_t leader_epoch,
                               const SharedBytes& owner, std::size_t checked_bytes) {
    if (auto refusal = begin_append(log)) {
        return *std::move(refusal);
    }
    std::vector<Incoming> batches;
    if (AppendResult result = split(log, records, leader_epoch, checked_bytes, batches);
        !result.ok()) {
        return result;
    }
    std::erase_if(batches, [&](const Incoming& batch) {
        return batch.header.last_offset() < log.segments().end_offset();
    });
    if (batches.empty()) {
        return {.log_start_offset = log.segments().start_offset(), .duplicate = true};
    }
    std::int64_t expected = log.segments().end_offset();
    for (const Incoming& batch : batches) {
        if (batch.header.base_offset < expected) {
            return refuse_append(log, ErrorCode::offset_out_of_range,
                                 fmt::format("batch at offset {} where at least {} was expected",
                                             batch.header.base_offset, expected));
        }
        expected = batch.header.next_offset();
    }
    const std::int64_t first = batches.front().header.base_offset;
    if (expected - 1 - first > SegmentRoller::kRelativeOffsetMax) {
        return refuse_append(
            log, ErrorCode::offset_out_of_range,
            fmt::format("no segment holds batches from offset {} to {}", first, expected));
    }
    return store_and_answer(log, batches, owner);
}

}  // namespace millrace::broker::log
