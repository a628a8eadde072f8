#include "tests/sim/link/log_image.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/kafka/record.h"
#include "tests/sim/checks/abort_filter.h"

namespace millrace::sim::link {

namespace {

std::unexpected<Error> difference(const LogImage& log, std::int64_t offset, std::string_view what) {
    return fail(Errc::conflict,
                fmt::format("{} at offset {}: {}", log.place.to_string(), offset, what));
}

Status check_has_batches(const LogImage& log, const LogImage& of, std::int64_t end,
                         std::string_view complaint) {
    for (const auto& [base, bytes] : of.batches) {
        const auto found = log.batches.find(base);
        const bool is_due = base < end && view_of(bytes).next_offset().value() > log.start;
        // A broker passes over an empty batch that would be a consumer's whole answer.
        const bool may_lack = view_of(bytes).record_count() == 0;
        if (is_due && (found == log.batches.end() ? !may_lack : found->second != bytes)) {
            return difference(log, base, complaint);
        }
    }
    return {};
}

bool has_or_supersedes(const LogImage& log, std::int64_t offset, const Entry& entry) {
    const auto found = log.committed.find(offset);
    return found != log.committed.end() ? found->second == entry
                                        : offset < log.start || log.supersedes(offset, entry.key);
}

bool is_among(const std::vector<kafka::AbortedByLink>& aborted, const LogImage& log,
              std::int64_t offset) {
    const kafka::BatchView batch = view_of(std::prev(log.batches.upper_bound(offset))->second);
    return std::ranges::any_of(aborted, [&](const kafka::AbortedByLink& transaction) {
        return batch.producer_id().value() == transaction.producer_id &&
               offset >= transaction.first_offset;
    });
}

// The producers whose transactions are open at the offset.
std::set<std::int64_t> open_at(const LogImage& log, std::int64_t offset) {
    std::set<std::int64_t> open;
    for (auto at = log.batches.begin(); at != log.batches.lower_bound(offset); ++at) {
        const kafka::BatchView batch = view_of(at->second);
        if (batch.is_control()) {
            open.erase(batch.producer_id().value());
        } else if (batch.is_transactional()) {
            open.insert(batch.producer_id().value());
        }
    }
    return open;
}

Status check_seal(const LogImage& log, const CutOver& cut) {
    std::set<std::int64_t> open = open_at(log, cut.cut_over_offset);
    std::set<std::int64_t> listed;
    for (const kafka::AbortedByLink& transaction : cut.aborted) {
        listed.insert(transaction.producer_id);
    }
    if (listed != open) {
        return difference(log, cut.cut_over_offset,
                          fmt::format("the transactions of {} are open, and those of {} are listed",
                                      open, listed));
    }
    for (auto at = log.batches.find(cut.cut_over_offset); at != log.batches.end(); ++at) {
        const kafka::BatchView batch = view_of(at->second);
        const auto marker = kafka::read_end_transaction(batch);
        if (batch.is_control() && (!batch.has_producer() || !marker)) {
            return difference(log, at->first, "the log has a control record that is no marker");
        }
        if (!open.empty() && (!batch.is_control() || marker->commit)) {
            break;
        }
        open.erase(batch.producer_id().value());
    }
    return open.empty() ? Status{}
                        : difference(log, cut.cut_over_offset,
                                     "the cut-over is not followed by abort markers");
}

}  // namespace

kafka::BatchView view_of(const Bytes& batch) {
    return kafka::BatchView::parse(batch).value();
}

Entry entry_of(const kafka::Record& record) {
    return {to_text(record.key.value()),
            record.value ? std::optional(to_text(*record.value)) : std::nullopt};
}

Result<std::int64_t> LogImage::add(const kafka::FetchResponseTopicPartition& fetched,
                                   std::int64_t from) {
    AbortFilter filter(fetched);
    kafka::BatchReader reader(fetched.records.bytes);
    std::int64_t next = from;
    while (reader.next() && reader.batch().base_offset().value() < stable_end) {
        const kafka::BatchView& batch = reader.batch();
        if (!batch.checksum_holds()) {
            return difference(*this, batch.base_offset().value(), "the batch is damaged");
        }
        batches[batch.base_offset().value()].assign(batch.bytes().begin(), batch.bytes().end());
        next = batch.next_offset().value();
        if (filter.hides(batch)) {
            continue;
        }
        kafka::RecordReader records = TRY(kafka::RecordReader::open(batch, 1 << 20));
        while (records.next()) {
            const kafka::Record& record = records.record();
            if (record.offset >= from) {
                committed[record.offset] = entry_of(record);
            }
        }
    }
    return next;
}

bool LogImage::supersedes(std::int64_t offset, const std::string& key) const {
    return is_compacted() &&
           std::any_of(committed.upper_bound(offset), committed.end(),
                       [&](const auto& later) { return later.second.key == key; });
}

Status check_same_below(const LogImage& source, const LogImage& copy, std::int64_t end,
                        const std::vector<kafka::AbortedByLink>& aborted) {
    if (std::min(source.stable_end, copy.stable_end) < end) {
        return difference(copy, end,
                          fmt::format("the source is stable up to {}, and the copy up to {}",
                                      source.stable_end, copy.stable_end));
    }
    if (!source.is_compacted()) {
        TRY(check_has_batches(copy, source, end, "the copy lacks a batch of the source"));
        TRY(check_has_batches(source, copy, end, "the source lacks a batch of the copy"));
    }
    // One side may have removed a tombstone already, together with the older values of its key.
    const auto is_forgotten = [end](const LogImage& log, const LogImage& of,
                                    const std::string& key) {
        const auto has_key = [&](const auto& record) { return record.second.key == key; };
        const auto last = std::find_if(std::reverse_iterator(of.committed.lower_bound(end)),
                                       of.committed.rend(), has_key);
        return log.is_compacted() && !last->second.value &&
               std::ranges::none_of(log.committed, has_key);
    };
    for (const auto& [offset, entry] : source.committed) {
        if (offset < end && !has_or_supersedes(copy, offset, entry) &&
            !is_among(aborted, source, offset) && !is_forgotten(copy, source, entry.key)) {
            return difference(copy, offset, "the copy lacks a committed record of " + entry.key);
        }
    }
    for (const auto& [offset, entry] : copy.committed) {
        if (offset < end && !has_or_supersedes(source, offset, entry) &&
            !is_forgotten(source, copy, entry.key)) {
            return difference(copy, offset, "the source lacks a committed record of " + entry.key);
        }
    }
    return {};
}

Status check_acknowledged(const LogImage& log, const std::vector<AcknowledgedEntry>& acknowledged) {
    for (const AcknowledgedEntry& record : acknowledged) {
        if (record.place != log.place) {
            continue;
        }
        const Fate fate = record.fate == nullptr ? Fate::committed : *record.fate;
        if (fate == Fate::committed && !has_or_supersedes(log, record.offset, record.entry)) {
            return difference(log, record.offset,
                              fmt::format("the acknowledged record {} is lost",
                                          record.entry.value.value_or("null")));
        }
        if (fate == Fate::aborted && log.committed.contains(record.offset)) {
            return difference(log, record.offset, "an aborted record is read as committed");
        }
    }
    return {};
}

Status check_cut_over(const LogImage& log, const CutOver& cut) {
    std::int32_t latest_epoch = -1;
    for (const auto& [base, bytes] : log.batches) {
        const std::int32_t epoch = view_of(bytes).partition_leader_epoch().value();
        if (epoch < std::exchange(latest_epoch, epoch) ||
            (base >= cut.cut_over_offset) != (epoch > cut.cut_over_epoch)) {
            return difference(log, base,
                              fmt::format("the batch has epoch {}, and the copy ends at {} in {}",
                                          epoch, cut.cut_over_offset, cut.cut_over_epoch));
        }
    }
    std::set<std::string> values;
    for (const auto& [offset, entry] : log.committed) {
        if (offset >= cut.cut_over_offset && entry.value && !values.insert(*entry.value).second) {
            return difference(log, offset, *entry.value + " is stored twice");
        }
    }
    return log.is_compacted() ? Status{} : check_seal(log, cut);
}

}  // namespace millrace::sim::link
