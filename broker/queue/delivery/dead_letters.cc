#include "broker/queue/delivery/dead_letters.h"

#include <algorithm>
#include <span>

#include "broker/log/format/validation.h"
#include "lib/kafka/message_set.h"
#include "lib/kafka/record.h"

namespace millrace::broker::queue {
namespace {

// Is shown what the log holds in ascending order, and makes letters until the batch is full.
class LetterBatch {
 public:
    LetterBatch(const DeadRecords& records, const LetterRules& rules)
        : x_records(records),
          x_rules(rules),
          x_ranges(records.ranges),
          x_next(records.ranges.front().first_offset) {}

    void take_batch(const kafka::BatchView& batch) {
        pass(batch.base_offset().value());
        const std::int64_t end = batch.next_offset().value();
        while (batch.is_control() && wants_below(end)) {
            advance();
        }
        if (x_rules.copies_records && wants_below(end)) {
            auto reader = kafka::RecordReader::open(batch, log::kInflatedBytesMax);
            while (reader && wants_below(end) && reader->next()) {
                take_record(reader->record());
            }
        }
    }

    void take_record(const kafka::Record& record) {
        pass(record.offset);
        if (x_rules.copies_records && wants_below(record.offset + 1) && !add(record, "")) {
            add({}, "too large");
        }
    }

    // No record will be shown for the remaining offsets below the end.
    void pass(std::int64_t end) {
        while (wants_below(end)) {
            add({}, x_rules.copies_records ? "not available" : "");
        }
    }

    Letters finish() {
        if (!x_builder.empty()) {
            x_letters.batch = x_builder.build();
        }
        return std::move(x_letters);
    }

 private:
    bool wants_below(std::int64_t end) const {
        return !x_is_full && !x_ranges.empty() && x_next < end;
    }

    void advance() {
        x_letters.end_offset = ++x_next;
        if (x_next == x_ranges.front().end_offset) {
            x_ranges = x_ranges.subspan(1);
            x_next = x_ranges.empty() ? x_next : x_ranges.front().first_offset;
        }
    }

    // Adds the next letter or ends the batch. Returns false if the copy fits into no batch.
    bool add(const kafka::Record& original, std::string_view omission) {
        const DeadRange& range = x_ranges.front();
        const std::string partition = std::to_string(x_records.source.partition.value());
        const std::string offset = std::to_string(x_next);
        const std::string deliveries = std::to_string(range.delivery_count);
        const std::string_view cause = range.is_rejected
                                           ? "Offset rejected by client."
                                           : "Offset delivery count exceeded the threshold.";
        kafka::Record letter{.timestamp = x_rules.timestamp,
                             .key = original.key,
                             .value = original.value,
                             .headers = {{"__dlq.errors.topic", as_bytes(x_records.source.topic)},
                                         {"__dlq.errors.partition", as_bytes(partition)},
                                         {"__dlq.errors.offset", as_bytes(offset)},
                                         {"__dlq.errors.group", as_bytes(x_records.group)},
                                         {"__dlq.errors.delivery.count", as_bytes(deliveries)},
                                         {"__dlq.errors.message", as_bytes(cause)}}};
        for (const auto& header : original.headers) {
            // Without these, nobody could decode the copy.
            if ((header.key == "__key_schema_id" && letter.key) ||
                (header.key == "__value_schema_id" && letter.value)) {
                letter.headers.push_back(header);
            }
        }
        if (!omission.empty()) {
            letter.headers.push_back({"millrace.dlq.copy.omitted", as_bytes(omission)});
        }
        const std::size_t size = x_builder.size() + kafka::record_size_max(letter);
        if (!x_builder.empty() &&
            size > std::min(x_rules.batch_bytes_max, x_rules.shared_bytes_max)) {
            x_is_full = true;
            return true;
        }
        if (size <= x_rules.batch_bytes_max || (!letter.key && !letter.value)) {
            x_builder.add(letter);
        } else if (!add_alone(letter, kafka::Codec::none) &&
                   !add_alone(letter, kafka::Codec::gzip)) {
            return false;
        }
        ++x_letters.count;
        x_letters.without_copy += omission.empty() ? 0 : 1;
        advance();
        return true;
    }

    // A record may have fitted into its own topic only because it was compressed.
    bool add_alone(const kafka::Record& letter, kafka::Codec codec) {
        kafka::RecordBatchBuilder builder({.codec = codec});
        builder.add(letter);
        if (builder.size() > log::kInflatedBytesMax) {
            return false;
        }
        if (Bytes batch = builder.build(); batch.size() <= x_rules.batch_bytes_max) {
            x_letters.batch = std::move(batch);
            x_is_full = true;
        }
        return x_is_full;
    }

    const DeadRecords& x_records;
    const LetterRules& x_rules;
    std::span<const DeadRange> x_ranges;  // the first one holds x_next
    std::int64_t x_next;
    kafka::RecordBatchBuilder x_builder{kafka::BatchOptions{}};
    bool x_is_full = false;
    Letters x_letters;
};

}  // namespace

bool LetterRules::shrink_below(const Letters& refused) {
    if (refused.batch.size() > batch_bytes_max) {
        return false;
    }
    if (refused.count > 1) {
        shared_bytes_max = refused.batch.size() / 2;
    } else {
        // A single letter has only three forms: plain, compressed, and without its copy.
        batch_bytes_max = refused.batch.size() - 1;
    }
    return true;
}

Letters make_letters(const DeadRecords& records, BytesView stored, std::int64_t stored_end,
                     const LetterRules& rules) {
    LetterBatch letters(records, rules);
    for (auto run = kafka::first_format_run(stored); !run.bytes.empty();
         run = kafka::first_format_run(stored)) {
        if (run.is_message_set) {
            for (kafka::MessageSetReader set(run.bytes, log::kInflatedBytesMax); set.next();) {
                letters.take_record(set.record());
            }
        } else {
            for (kafka::BatchReader batches(run.bytes); batches.next();) {
                letters.take_batch(batches.batch());
            }
        }
        stored = stored.subspan(run.bytes.size());
    }
    letters.pass(stored_end);
    return letters.finish();
}

}  // namespace millrace::broker::queue
