#include "cli/kafka/link/copy_back_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "lib/kafka/client/partition_fetcher.h"
#include "lib/kafka/record.h"

namespace millrace::cli {
namespace {

// A batch of this size keeps its records as they are compressed.
constexpr std::size_t kKeptBytes = 4 << 10;
// Sequence numbers stay far from wrapping.
constexpr std::int64_t kRunMax = 1 << 30;

// Turns batches into steps. Records that were added but are not in a step yet begin at the position.
class StepWriter {
 public:
    StepWriter(std::int64_t id_base, CopyPosition& position, std::size_t joined_bytes)
        : x_id_base(id_base), x_position(position), x_joined_bytes(joined_bytes) {}

    std::int64_t next() const {
        return x_position.offset + (x_joined ? x_joined->record_count() : 0);
    }

    Status fill_to(std::int64_t end) {
        if (end <= next()) {
            return {};
        }
        if (end - next() > kGapMax) {
            return fail(Errc::too_large,
                        fmt::format("the offsets {} to {} have no records here any more, and at "
                                    "most {} in a row can be filled",
                                    next(), end - 1, kGapMax));
        }
        flush();
        x_position.run_start = -1;
        while (x_position.offset < end) {
            if (x_steps.empty() || !x_steps.back().batch.empty() ||
                x_steps.back().count == kFillersInRequest) {
                x_steps.push_back({.offset = x_position.offset});
            }
            CopyStep& step = x_steps.back();
            const auto count = std::min(end - x_position.offset, kFillersInRequest - step.count);
            step.count += count;
            x_position.offset += count;
        }
        return {};
    }

    Status add(const kafka::BatchView& batch) {
        const bool is_large =
            batch.size() >= (batch.codec() == kafka::Codec::none ? x_joined_bytes / 4 : kKeptBytes);
        if (is_large || batch.codec() != x_codec ||
            (x_joined && x_joined->size() >= x_joined_bytes)) {
            flush();
        }
        x_codec = batch.codec();
        if (is_large && can_keep(batch)) {
            TRY(fill_to(batch.base_offset().value()));
            Bytes bytes = as_produced(batch);
            const kafka::BatchOptions own = next_batch();
            kafka::set_producer(bytes, own.producer_id, own.producer_epoch, own.base_sequence);
            add_step(std::move(bytes), batch.record_count());
            return {};
        }
        auto reader = TRY(kafka::RecordReader::open(batch, kafka::kInflatedBytesMax));
        while (reader.next()) {
            const kafka::Record& record = reader.record();
            if (record.offset < next()) {
                continue;
            }
            TRY(fill_to(record.offset));
            if (!x_joined) {
                x_joined.emplace(next_batch());
            }
            x_joined->add(record);
        }
        return reader.status();
    }

    std::vector<CopyStep> finish() {
        flush();
        return std::move(x_steps);
    }

 private:
    // Whether a producer could have sent these records as they are.
    bool can_keep(const kafka::BatchView& batch) const {
        return batch.base_offset().value() >= next() &&
               batch.record_count() - 1 == batch.last_offset_delta() &&
               batch.timestamp_type() == kafka::TimestampType::create_time &&
               !batch.has_delete_horizon();
    }

    // Without its offset and its transaction. The checksum is set with the producer.
    static Bytes as_produced(const kafka::BatchView& batch) {
        constexpr std::byte kTransactional{0x10};
        Bytes bytes(batch.bytes().begin(), batch.bytes().end());
        std::fill_n(bytes.begin(), sizeof(std::int64_t), std::byte{0});
        std::fill_n(bytes.begin() + kafka::kBatchPrefixSize, sizeof(std::int32_t), std::byte{0xff});
        bytes[kafka::kBatchAttributesAt + 1] &= ~kTransactional;
        return bytes;
    }

    void flush() {
        if (x_joined) {
            add_step(x_joined->build(), x_joined->record_count());
            x_joined.reset();
        }
    }

    // Describes the batch that begins at the position.
    kafka::BatchOptions next_batch() {
        if (x_position.run_start < 0 || x_position.offset - x_position.run_start > kRunMax) {
            x_position.run_start = x_position.offset;
        }
        kafka::BatchOptions options{.codec = x_codec};
        options.producer_id = kafka::ProducerId(x_id_base + x_position.run_start);
        options.producer_epoch = kafka::ProducerEpoch(0);
        options.base_sequence = static_cast<std::int32_t>(x_position.offset - x_position.run_start);
        return options;
    }

    void add_step(Bytes batch, std::int64_t count) {
        x_steps.push_back(
            {x_position.offset, count, std::move(batch), x_position.offset > x_position.run_start});
        x_position.offset += count;
    }

    std::int64_t x_id_base;
    CopyPosition& x_position;
    std::size_t x_joined_bytes;
    kafka::Codec x_codec = kafka::Codec::none;
    std::optional<kafka::RecordBatchBuilder> x_joined;
    std::vector<CopyStep> x_steps;
};

// Tells for the batches of one fetch, in their order, whether a consumer of committed records
// would show them.
class CommittedFilter {
 public:
    explicit CommittedFilter(std::vector<FetchedLog::Aborted> aborted)
        : x_coming(std::move(aborted)) {
        std::ranges::sort(x_coming, std::greater(), &FetchedLog::Aborted::first_offset);
    }

    bool shows(const kafka::BatchView& batch) {
        while (!x_coming.empty() && x_coming.back().first_offset <= batch.last_offset().value()) {
            x_aborting.insert(x_coming.back().producer_id);
            x_coming.pop_back();
        }
        if (!batch.is_control()) {
            return !batch.is_transactional() || !x_aborting.contains(batch.producer_id().value());
        }
        if (const auto marker = kafka::read_end_transaction(batch); marker && !marker->commit) {
            x_aborting.erase(batch.producer_id().value());
        }
        return false;
    }

 private:
    std::vector<FetchedLog::Aborted> x_coming;  // the next one last
    std::set<std::int64_t> x_aborting;
};

// The position after a batch that copy-back has written at the offset that it meant.
std::optional<CopyPosition> after_own_batch(const CutOver& cut, const SourceTail& tail) {
    const auto batch = kafka::BatchView::parse(tail.last_batch);
    if (!batch || batch->next_offset().value() != tail.end ||
        batch->producer_id().value() < cut.id_base) {
        return std::nullopt;
    }
    const std::int64_t meant = batch->producer_id().value() - cut.id_base;
    const std::int64_t found = batch->base_offset().value();
    // A filler comes early if one before it in its request has failed, which does no harm.
    if (batch->is_control() && meant >= found && meant - found < kFillersInRequest) {
        return CopyPosition{tail.end};
    }
    if (!batch->is_control() && meant == found - batch->base_sequence()) {
        return CopyPosition{tail.end, meant};
    }
    return std::nullopt;
}

}  // namespace

std::int64_t producer_id_base(const kafka::Uuid& topic_id) {
    std::uint64_t bits = 0;
    for (const std::byte byte : topic_id.bytes) {
        bits = bits * 257 + std::to_integer<std::uint64_t>(byte);
    }
    constexpr std::uint64_t kLowest = 1ULL << 62;
    return static_cast<std::int64_t>(kLowest + bits % (kLowest / 2));
}

Result<CopyPosition> resume_position(const CutOver& cut, const SourceTail& tail) {
    if (tail.end < cut.offset) {
        return fail(Errc::conflict,
                    fmt::format("the source has lost records: it ends at offset {}, and the "
                                "cut-over was at {}",
                                tail.end, cut.offset));
    }
    if (cut.epoch >= 0 && (tail.epoch != cut.epoch || tail.epoch_end < cut.offset)) {
        return fail(
            Errc::conflict,
            fmt::format("the source has diverged: its records before the cut-over at offset "
                        "{} are no longer those of leader epoch {}",
                        cut.offset, cut.epoch));
    }
    if (tail.end == cut.offset) {
        return CopyPosition{tail.end};
    }
    if (const auto position = after_own_batch(cut, tail)) {
        return *position;
    }
    return fail(
        Errc::conflict,
        fmt::format("the source has diverged: it ends at offset {}, the cut-over was at {}, "
                    "and {}. Apache Kafka cannot drop the end of a log",
                    tail.end, cut.offset,
                    tail.last_batch.empty()
                        ? "the records in between are deleted, so their origin is unknown"
                        : "another producer has written in between"));
}

Result<std::vector<CopyStep>> plan_copy(const CutOver& cut, CopyPosition& position,
                                        const FetchedLog& log, std::int64_t end,
                                        std::size_t joined_bytes) {
    StepWriter writer(cut.id_base, position, joined_bytes);
    CommittedFilter filter(log.aborted);
    kafka::BatchReader reader(log.batches);
    while (writer.next() < end && reader.next()) {
        const kafka::BatchView& batch = reader.batch();
        if (!batch.checksum_holds()) {
            return fail(Errc::malformed, fmt::format("the batch at offset {} has a wrong checksum",
                                                     batch.base_offset().value()));
        }
        if (filter.shows(batch) && batch.base_offset().value() < end) {
            TRY(writer.add(batch));
        }
        TRY(writer.fill_to(std::min(batch.next_offset().value(), end)));
    }
    TRY(reader.status());
    return writer.finish();
}

Result<std::vector<CopyStep>> plan_gap(CopyPosition& position, std::int64_t end) {
    StepWriter writer(0, position, 0);
    TRY(writer.fill_to(end));
    return writer.finish();
}

}  // namespace millrace::cli
