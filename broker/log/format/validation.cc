#include "broker/log/format/validation.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "broker/log/format/batch_header.h"
#include "lib/kafka/record.h"
#include "lib/kafka/record_scan.h"

namespace millrace::broker::log {

using kafka::ErrorCode;

namespace {

constexpr std::size_t kRecordBytesMin = 7;
// Setting up a codec takes about as long as inflating this much.
constexpr std::size_t kCodecSetupBytes = 1024;
// validate_quickly gives up on a batch that inflates to more, and does not try one above a quarter.
constexpr std::size_t kQuickInflatedMax = std::size_t{64} * 1024;

ValidBatch refuse_batch(ErrorCode error, std::string message) {
    return {.error = error, .message = std::move(message)};
}

ValidBatch check_header(const BatchHeader& header, const LogConfig& config) {
    const auto invalid = [](std::string message) {
        return refuse_batch(ErrorCode::invalid_record, std::move(message));
    };
    if (header.record_count < 1 || header.last_offset_delta != header.record_count - 1) {
        return invalid(fmt::format("a batch counts {} records and ends at offset delta {}",
                                   header.record_count, header.last_offset_delta));
    }
    // Found before anything is inflated.
    const std::size_t bytes_max = header.compressed() ? kInflatedBytesMax : header.size;
    if (static_cast<std::size_t>(header.record_count) > bytes_max / kRecordBytesMin) {
        return invalid(fmt::format("a batch of {} bytes cannot hold {} records", header.size,
                                   header.record_count));
    }
    if (header.control()) {
        return invalid("clients must not write control batches");
    }
    if ((header.attributes & kDeleteHorizonBit) != 0) {
        return invalid("clients must not say when tombstones go");
    }
    if (header.base_offset != 0) {
        return invalid(fmt::format("a producer's batch with base offset {}", header.base_offset));
    }
    if (header.has_producer() && (header.base_sequence < 0 || header.producer_epoch < 0)) {
        return invalid("a producer id without epoch and sequence");
    }
    const bool claims_append_time = (header.attributes & kLogAppendTimeBit) != 0;
    if (claims_append_time &&
        (config.timestamp_type == TimestampType::log_append_time || header.max_timestamp == -1)) {
        return refuse_batch(ErrorCode::invalid_timestamp,
                            "a producer must not mark its times as those of the append");
    }
    if (header.size > static_cast<std::uint32_t>(config.max_message_bytes)) {
        return refuse_batch(ErrorCode::message_too_large,
                            fmt::format("a batch of {} bytes is above max.message.bytes, {}",
                                        header.size, config.max_message_bytes));
    }
    return {};
}

// KIP-32, KIP-937: how far a record's time may be from the broker's.
kafka::RecordRules rules_of(const BatchHeader& header, const LogConfig& config, std::int64_t now) {
    kafka::RecordRules rules{.base_timestamp = header.base_timestamp,
                             .key_required = config.cleanup_compact};
    if (config.timestamp_type == TimestampType::create_time) {
        if (config.timestamp_before_max_ms <= now) {
            rules.earliest = now - config.timestamp_before_max_ms;
        }
        if (config.timestamp_after_max_ms < std::numeric_limits<std::int64_t>::max() - now) {
            rules.latest = now + config.timestamp_after_max_ms;
        }
    }
    return rules;
}

std::string describe(const kafka::BrokenRule& broken, const TopicPartition& partition,
                     const kafka::RecordRules& rules) {
    if (broken.key_is_missing) {
        return fmt::format(
            "Compacted topic cannot accept message without key in topic partition {}",
            partition.to_string());
    }
    return fmt::format(
        "Timestamp {} of message with offset {} is out of range. The timestamp should be within "
        "[{}, {}]",
        broken.timestamp, broken.index, rules.earliest, rules.latest);
}

// Tools and logs of Java producers show these texts, so they are worded as Kafka's.
ValidBatch refuse_records(const std::vector<kafka::BrokenRule>& broken,
                          const TopicPartition& partition, const kafka::RecordRules& rules) {
    constexpr std::size_t kShown = 3;
    ValidBatch refused;
    std::string shown;
    for (const kafka::BrokenRule& one : broken) {
        refused.record_errors.push_back({one.index, describe(one, partition, rules)});
        if (refused.record_errors.size() <= kShown) {
            shown +=
                fmt::format("{}RecordError(batchIndex={}, message='{}')", shown.empty() ? "" : ", ",
                            one.index, refused.record_errors.back().message);
        }
    }
    if (std::ranges::all_of(broken, &kafka::BrokenRule::key_is_missing)) {
        refused.error = ErrorCode::invalid_record;
        refused.message = fmt::format(
            "One or more records have been rejected due to {} record errors in total, and only "
            "showing the first three errors at most: [{}]",
            broken.size(), shown);
    } else {
        refused.error = ErrorCode::invalid_timestamp;
        refused.message = "One or more records have been rejected due to invalid timestamp";
    }
    return refused;
}

// Of an error in the records. A producer that hears that a batch is too large splits it, and the parts may fit.
ValidBatch refuse_content(const Error& error) {
    return refuse_batch(
        error.code == Errc::too_large ? ErrorCode::message_too_large : ErrorCode::invalid_record,
        error.message);
}

ValidBatch rewrite(const kafka::BatchView& batch, kafka::Codec codec, const LogConfig& config) {
    Result<Bytes> written = kafka::recompress(batch, {.codec = codec,
                                                      .level = config.compression_level,
                                                      .inflated_bytes_max = kInflatedBytesMax});
    if (!written) {
        return refuse_content(written.error());
    }
    ValidBatch valid;
    valid.rewritten = std::move(*written);
    valid.bytes = valid.rewritten;
    return valid;
}

ValidBatch check_records(const kafka::BatchView& batch, const TopicPartition& partition,
                         const LogConfig& config, const kafka::RecordRules& rules) {
    Bytes inflated;
    BytesView records = batch.records();
    if (batch.codec() != kafka::Codec::none) {
        Result<Bytes> out = kafka::decompress(batch.codec(), records, kInflatedBytesMax);
        if (!out) {
            return refuse_content(out.error());
        }
        inflated = std::move(*out);
        records = inflated;
    }
    const kafka::RecordScan scan = kafka::scan_records(records, batch.record_count(), rules);
    if (!scan.damage.empty()) {
        return refuse_batch(
            ErrorCode::invalid_record,
            fmt::format("a batch of {} records: {}", batch.record_count(), scan.damage));
    }
    if (!scan.broken.empty()) {
        return refuse_records(scan.broken, partition, rules);
    }
    const kafka::Codec codec = config.compression.value_or(batch.codec());
    ValidBatch valid;
    if (codec != batch.codec() || !scan.is_numbered) {
        valid = rewrite(batch, codec, config);
    } else {
        valid.bytes = batch.bytes();
    }
    valid.max_timestamp = scan.max_timestamp;
    return valid;
}

bool suits_topic(const BatchScan& scan, const kafka::RecordRules& rules) {
    return !(rules.key_required && scan.has_null_key) && scan.min_timestamp >= rules.earliest &&
           scan.max_timestamp <= rules.latest;
}

std::optional<BatchScan> scan_small_batch(BytesView records, std::size_t& inflate_budget) {
    if (records.size() > kQuickInflatedMax / 4) {
        return std::nullopt;
    }
    const std::size_t granted = std::min(inflate_budget, kQuickInflatedMax);
    std::size_t left = granted;
    const std::optional<BatchScan> scan = scan_batch(records, left);
    inflate_budget -= granted - left;
    return scan;
}

}  // namespace

ValidBatch validate_batch(BytesView records, const TopicPartition& partition,
                          const LogConfig& config, std::int64_t now_millis) {
    const auto header = parse_batch_header(records);
    if (!header || header->size > records.size()) {
        return refuse_batch(ErrorCode::corrupt_message, "a batch is cut short or damaged");
    }
    if (header->magic != kafka::kMagicNow || header->size != records.size()) {
        return refuse_batch(ErrorCode::invalid_record, "an append is one record batch of magic 2");
    }
    if (ValidBatch checked = check_header(*header, config); checked.error != ErrorCode::none) {
        return checked;
    }
    const auto batch = kafka::BatchView::parse(records);
    if (!batch) {
        return refuse_batch(ErrorCode::invalid_record, batch.error().message);
    }
    if (!batch->checksum_holds()) {
        return refuse_batch(ErrorCode::corrupt_message, "a batch has a wrong checksum");
    }
    return check_records(*batch, partition, config, rules_of(*header, config, now_millis));
}

std::optional<BatchScan> scan_batch(BytesView records, std::size_t& inflate_budget) {
    const auto batch = kafka::BatchView::parse(records);
    const bool is_compressed = batch && batch->codec() != kafka::Codec::none;
    if (!batch || (is_compressed && inflate_budget <= kCodecSetupBytes) ||
        !batch->checksum_holds()) {
        return std::nullopt;
    }
    Bytes inflated;
    if (is_compressed) {
        inflate_budget -= kCodecSetupBytes;
        Result<Bytes> out = kafka::decompress(batch->codec(), batch->records(), inflate_budget);
        inflate_budget -= out ? out->size() : inflate_budget;
        if (!out) {
            return std::nullopt;
        }
        inflated = std::move(*out);
    }
    const kafka::RecordScan scan =
        kafka::scan_records(is_compressed ? inflated : batch->records(), batch->record_count(),
                            {.base_timestamp = batch->base_timestamp()});
    if (!scan.damage.empty() || !scan.is_numbered) {
        return std::nullopt;
    }
    return BatchScan{batch->bytes(), scan.min_timestamp, scan.max_timestamp, scan.has_null_key};
}

std::optional<ValidBatch> validate_quickly(BytesView records, const TopicPartition& partition,
                                           const LogConfig& config, std::int64_t now_millis,
                                           const BatchScan* scan, std::size_t& inflate_budget) {
    const auto batch = kafka::BatchView::parse(records);
    if (!batch || config.compression.value_or(batch->codec()) != batch->codec()) {
        return std::nullopt;
    }
    const bool is_compressed = batch->codec() != kafka::Codec::none;
    std::optional<BatchScan> own_scan;
    if (scan == nullptr && is_compressed) {
        own_scan = scan_small_batch(records, inflate_budget);
        scan = own_scan ? &*own_scan : nullptr;
    }
    const auto header = scan != nullptr ? parse_batch_header(records) : std::nullopt;
    if (header && header->size == records.size() &&
        check_header(*header, config).error == ErrorCode::none &&
        suits_topic(*scan, rules_of(*header, config, now_millis))) {
        return ValidBatch{.bytes = records, .max_timestamp = scan->max_timestamp};
    }
    if (is_compressed) {
        return std::nullopt;
    }
    return validate_batch(records, partition, config, now_millis);
}

}  // namespace millrace::broker::log
