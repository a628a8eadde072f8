#include "broker/log/append.h"

#include <fmt/format.h>

#include "broker/log/active_segment.h"
#include "broker/log/file_names.h"
#include "broker/log/journal_link.h"
#include "broker/log/log_state.h"
#include "broker/log/replay.h"
#include "broker/log/state_rebuild.h"
#include "lib/base/check.h"
#include "lib/kafka/record_batch.h"
#include "lib/wire/crc32c.h"

namespace millrace::broker::log {

using kafka::ErrorCode;

namespace {

constexpr std::int64_t kRelativeOffsetMax = std::numeric_limits<std::int32_t>::max();

// A batch of an append: as it came, and as it will be written.
struct Incoming {
    BatchHeader header;
    BytesView bytes;
    std::optional<TransactionMarker> marker;
    // The header as a leader writes it. A follower changes nothing.
    std::optional<std::array<std::byte, kBatchHeaderBytes>> patched;
};

AppendResult refuse_append(const LogState& state, ErrorCode error, std::string message) {
    AppendResult result;
    result.error = error;
    result.message = std::move(message);
    result.log_start_offset = state.log_start;
    return result;
}

template <class Integer>
void put(std::span<std::byte> at, Integer value) {
    const auto bits = static_cast<std::make_unsigned_t<Integer>>(value);
    for (std::size_t i = 0; i < sizeof(Integer); ++i) {
        at[i] = static_cast<std::byte>((bits >> (8 * (sizeof(Integer) - 1 - i))) & 0xff);
    }
}

Incoming take_batch(const BatchHeader& header, BytesView bytes) {
    Incoming batch{header, bytes.first(header.size), std::nullopt, std::nullopt};
    if (header.control()) {
        batch.marker = parse_marker(batch.bytes);
    }
    return batch;
}

// Splits what a leader sent into batches and checks what every batch must fulfil.
AppendResult split(const LogState& state, BytesView records, std::int32_t leader_epoch,
                   std::size_t checked_bytes, std::vector<Incoming>& batches) {
    std::size_t end = 0;
    while (const auto prefix = kafka::peek_batch(records)) {
        if (prefix->size > records.size()) {
            break;
        }
        const auto header = parse_batch_header(records);
        if (!header) {
            return refuse_append(state, ErrorCode::corrupt_message, "a batch is damaged");
        }
        if (header->leader_epoch > leader_epoch) {
            break;
        }
        if (header->leader_epoch < -1) {
            return refuse_append(state, ErrorCode::corrupt_message, std::string(kWrongEpoch));
        }
        const Incoming batch = take_batch(*header, records);
        end += header->size;
        if (end > checked_bytes && !batch_checksum_ok(batch.bytes)) {
            return refuse_append(state, ErrorCode::corrupt_message, "a batch has a wrong checksum");
        }
        records = records.subspan(header->size);
        batches.push_back(batch);
    }
    return {};
}

AppendResult repeated(const LogState& state, const ProducerBatch& known) {
    AppendResult result;
    result.duplicate = true;
    result.first_offset = known.first_offset();
    result.last_offset = known.last_offset;
    result.log_start_offset = state.log_start;
    result.log_append_time = known.timestamp;  // as in Kafka, even with CreateTime
    return result;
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

// Whether a segment that begins at an offset can hold these.
bool has_room(std::int64_t base_offset, std::span<const Incoming> batches) {
    return batches.back().header.last_offset() - base_offset <= kRelativeOffsetMax;
}

bool must_roll(const LogState& state, std::span<const Incoming> batches, std::uint64_t bytes) {
    const Segment& active = state.active();
    if (!has_room(active.base_offset(), batches) || !active.is_appendable()) {
        return true;
    }
    if (active.size() == 0) {
        return false;
    }
    const LogConfig& config = state.config;
    const auto index_bytes = static_cast<std::size_t>(config.segment_index_bytes);
    if (active.size() + bytes > static_cast<std::uint64_t>(config.segment_bytes) ||
        active.offset_index_entries() >= index_bytes / OffsetIndex::kEntryBytes ||
        active.time_index_entries() >= index_bytes / TimeIndex::kEntryBytes) {
        return true;
    }
    std::int64_t newest = -1;
    for (const Incoming& batch : batches) {
        newest = std::max(newest, batch.header.max_timestamp);
    }
    const std::int64_t first = active.known_first_timestamp().value_or(-1);
    // Less than the age itself, or every append would begin a segment.
    const std::int64_t age_max = config.segment_ms_max();
    const std::int64_t jitter_max = std::min(config.segment_jitter_ms, age_max);
    const std::int64_t jitter =
        jitter_max <= 0 ? 0
                        : static_cast<std::int64_t>(state.segment_jitter_seed %
                                                    static_cast<std::uint64_t>(jitter_max));
    const std::int64_t waited = newest >= 0 && first >= 0 ? newest - first
                                : active.created_millis() >= 0
                                    ? state.now_millis() - active.created_millis()
                                    : 0;
    return waited > age_max - jitter;
}

// Rolls if need be. A segment whose indexes are not loaded is closed rather than read on the loop.
Status prepare_segment(LogState& state, std::span<const Incoming> batches, std::uint64_t bytes) {
    Segment& active = state.active();
    if (!active.is_appendable() && active.size() == 0 && active.base_offset() == state.log_end) {
        TRY(active.reset_indexes());
    }
    if (!must_roll(state, batches, bytes)) {
        if (active.size() > 0 && !active.known_first_timestamp()) {
            load_active_end(state, nullptr);  // its age counts from the next append on
        }
        return {};
    }
    // A segment begins where the one before it ends, whatever compaction has taken out, so that
    // recovery can tell a lost end by the gap.
    const std::int64_t end = state.log_end;
    if (!has_room(end, batches)) {
        state.log_end = batches.front().header.base_offset;
    }
    const Status rolled = roll_segment(state);
    if (!rolled) {
        state.log_end = end;
    }
    return rolled;
}

// Queues checked batches for the segment, and notes them in all that the log keeps beside it.
Status store(LogState& state, std::span<Incoming> batches, const SharedBytes& owner) {
    std::uint64_t bytes = 0;
    std::vector<BatchPieces> pieces;
    pieces.reserve(batches.size());
    for (const Incoming& batch : batches) {
        const BytesView patched = batch.patched ? BytesView(*batch.patched) : BytesView();
        pieces.push_back({batch.header, patched, batch.bytes.subspan(patched.size())});
        bytes += batch.header.size;
    }
    TRY(prepare_segment(state, batches, bytes));
    Segment& active = state.active();
    std::uint64_t position = active.size();
    const bool is_leader = batches.front().patched.has_value();  // its end has readers
    std::vector<SharedBytes> appended;
    TRY(active.append(pieces, state.config.index_interval_bytes, state.now_millis(), owner,
                      is_leader, state.context.journal ? &appended : nullptr));
    journal_append(state, std::move(appended), position, batches.back().header.next_offset());
    state.flushing.has_appended = true;
    state.flushing.is_following = !is_leader;
    if (durable_end(state) >= state.log_end) {
        state.unsynced_since = state.context.loop.now();
    }
    const std::vector<EpochStart>& epochs = state.epochs.entries();
    bool new_epoch = !epochs.empty() && epochs.back().start_offset >= state.log_end;
    const std::shared_ptr<AppendTrail> trail = state.append_trail.lock();
    for (const Incoming& batch : batches) {
        new_epoch |= state.epochs.assign(batch.header.leader_epoch, batch.header.base_offset);
        if (const auto aborted = apply_batch(state.producers, batch.header, batch.marker)) {
            TRY(active.txn_index().append(*aborted));
        }
        if (trail) {
            trail->note(batch.header, batch.marker);
        }
        position += batch.header.size;
    }
    state.fresh.note_append(state.log_end, state.context.loop.now());
    state.log_end = batches.back().header.next_offset();
    state.positions.note({state.log_end, active.base_offset(), position});
    state.flushing.epochs_dirty |= new_epoch;
    want_turn(state);
    const std::int64_t unsynced = state.log_end - durable_end(state);
    if (unsynced >= state.config.flush_messages) {
        want_durable(state);
    }
    return {};
}

AppendResult not_stored(LogState& state, const Status& done) {
    (void)fail_log(state, done.error());
    return refuse_append(state, ErrorCode::kafka_storage_error, done.error().to_string());
}

AppendResult stored(const LogState& state, std::span<const Incoming> batches) {
    AppendResult result;
    result.first_offset = batches.front().header.base_offset;
    result.last_offset = batches.back().header.last_offset();
    result.log_start_offset = state.log_start;
    return result;
}

}  // namespace

AppendResult append_records(LogState& state, const LeaderAppend& append) {
    if (state.failure) {
        return refuse_append(state, ErrorCode::kafka_storage_error, state.failure->to_string());
    }
    if (state.is_closed) {
        return refuse_append(state, ErrorCode::not_leader_or_follower, "the broker is stopping");
    }
    const std::int64_t now = state.now_millis();
    const bool is_client = append.origin == AppendOrigin::client;
    ValidBatch valid_now;
    if (is_client && append.validated == nullptr) {
        valid_now = validate_batch(append.records, state.partition, state.config, now);
    }
    const ValidBatch& valid = append.validated == nullptr ? valid_now : *append.validated;
    if (valid.error != ErrorCode::none) {
        AppendResult result = refuse_append(state, valid.error, valid.message);
        result.record_errors = valid.record_errors;
        return result;
    }
    const BytesView records = is_client ? valid.bytes : append.records;
    const auto header = parse_batch_header(records);
    if (!header || header->magic != 2 || header->size != records.size() ||
        header->record_count < 1 || header->last_offset_delta != header->record_count - 1) {
        return refuse_append(state, ErrorCode::corrupt_message, "an append is one whole batch");
    }
    // No setting may refuse a marker: its transaction could never end.
    const std::size_t limited_bytes = header->control() ? 0 : records.size();
    if (limited_bytes > static_cast<std::uint64_t>(state.config.max_message_bytes)) {
        return refuse_append(state, ErrorCode::message_too_large,
                             fmt::format("a batch of {} bytes is above max.message.bytes, {}",
                                         records.size(), state.config.max_message_bytes));
    }
    if (limited_bytes > static_cast<std::uint64_t>(state.config.segment_bytes)) {
        return refuse_append(state, ErrorCode::record_list_too_large,
                             fmt::format("an append of {} bytes is above segment.bytes, {}",
                                         records.size(), state.config.segment_bytes));
    }
    Incoming batch = take_batch(*header, records);
    if (header->has_producer()) {
        BatchHeader checked = *header;
        if (!is_client) {
            checked.base_sequence = kafka::kNoSequence;  // a coordinator writes 0 every time
        }
        const ProducerVerdict verdict =
            state.producers.check(checked, batch.marker, append.bumps_epoch);
        if (verdict.error == ErrorCode::out_of_order_sequence_number &&
            is_recalling(state, checked)) {
            return refuse_append(state, ErrorCode::request_timed_out,
                                 "the producer's batches from before the restart are being read");
        }
        if (verdict.error != ErrorCode::none) {
            return refuse_append(state, verdict.error, verdict.message);
        }
        if (verdict.duplicate) {
            return repeated(state, *verdict.duplicate);
        }
    }
    std::copy_n(records.begin(), kBatchHeaderBytes, batch.patched.emplace().begin());
    const bool append_time = state.config.timestamp_type == TimestampType::log_append_time;
    if (is_client || append_time) {
        assign_times(batch, state.config, append_time ? now : valid.max_timestamp);
    }
    assign_offset(batch, state.log_end, append.leader_epoch);
    if (const Status done = store(state, std::span(&batch, 1), append.owner); !done) {
        return not_stored(state, done);
    }
    AppendResult result = stored(state, std::span(&batch, 1));
    result.log_append_time = append_time ? now : -1;
    return result;
}

AppendResult append_replicated(LogState& state, BytesView records, std::int32_t leader_epoch,
                               const SharedBytes& owner, std::size_t checked_bytes) {
    if (state.failure) {
        return refuse_append(state, ErrorCode::kafka_storage_error, state.failure->to_string());
    }
    std::vector<Incoming> batches;
    if (AppendResult result = split(state, records, leader_epoch, checked_bytes, batches);
        !result.ok()) {
        return result;
    }
    std::erase_if(
        batches, [&](const Incoming& batch) { return batch.header.last_offset() < state.log_end; });
    if (batches.empty()) {
        AppendResult result;
        result.duplicate = true;
        result.log_start_offset = state.log_start;
        return result;
    }
    std::int64_t expected = state.log_end;
    for (const Incoming& batch : batches) {
        if (batch.header.base_offset < expected) {
            return refuse_append(state, ErrorCode::offset_out_of_range,
                                 fmt::format("batch at offset {} where at least {} was expected",
                                             batch.header.base_offset, expected));
        }
        expected = batch.header.next_offset();
    }
    const std::int64_t first = batches.front().header.base_offset;
    if (expected - 1 - first > kRelativeOffsetMax) {
        return refuse_append(
            state, ErrorCode::offset_out_of_range,
            fmt::format("no segment holds batches from offset {} to {}", first, expected));
    }
    if (const Status done = store(state, batches, owner); !done) {
        return not_stored(state, done);
    }
    return stored(state, batches);
}

Status roll_segment(LogState& state) {
    Segment& closed = state.active();
    if (closed.size() > 0 && closed.base_offset() == state.log_end) {
        return fail(Errc::malformed,
                    fmt::format("{} has {} bytes but no offsets, and a new segment would replace "
                                "it; check the log directory with `millrace verify`",
                                closed.path(kLogSuffix), closed.size()));
    }
    TRY(closed.seal());
    state.flushing.folder_dirty = true;
    if (state.producers.has_transactions()) {
        // An empty index spares the next start the search for aborted transactions.
        TRY(closed.txn_index().create_if_empty());
    }
    auto segment = TRY(Segment::create(*state.queue, state.log_end, state.now_millis()));
    // The snapshot of the producers goes out with the sync of the closed segment.
    TRY(save_snapshot_now(state, state.log_end));
    state.segments[state.log_end] = std::move(segment);
    state.segment_jitter_seed = state.context.loop.random().next();
    want_sync(state);
    return {};
}

}  // namespace millrace::broker::log
