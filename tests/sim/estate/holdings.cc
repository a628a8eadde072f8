#include "tests/sim/estate/holdings.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::sim::estate {

namespace {

// The marker may lie behind another producer's open transaction, where nothing was read.
std::int64_t deciding_offset(const LogImage& log, std::int64_t offset) {
    const auto later = log.batches.upper_bound(offset);
    const kafka::BatchView own = link::view_of(std::prev(later)->second);
    if (!own.is_transactional()) {
        return offset;
    }
    const auto marker = std::find_if(later, log.batches.end(), [&](const auto& other) {
        const kafka::BatchView batch = link::view_of(other.second);
        return batch.is_control() && batch.producer_id() == own.producer_id();
    });
    return marker == log.batches.end() ? log.end : marker->first;
}

bool has_key(const LogImage& log, const std::string& key) {
    return std::ranges::any_of(log.committed,
                               [&](const auto& record) { return record.second.key == key; });
}

}  // namespace

void Holdings::take_acknowledged(const link::SiteWorkload& workload) {
    for (const link::AcknowledgedEntry& record : workload.acknowledged) {
        if (record.fate == nullptr || *record.fate == link::Fate::committed) {
            const Instant since = record.fate == nullptr
                                      ? record.time
                                      : workload.commit_times.at(record.fate).acknowledged.value();
            x_records[record.place].try_emplace(record.offset,
                                                Held{record.entry, since, record.offset});
        }
    }
}

void Holdings::take_served(const LogImage& log, Instant now) {
    Records& held = x_records[log.place];
    // The check has accepted that these are gone, and their offsets may be used again.
    std::erase_if(held, [&](const auto& record) {
        return log.is_compacted()
                   ? record.first < log.stable_end && !has_key(log, record.second.entry.key)
                   : record.first < log.start;
    });
    for (const auto& [offset, entry] : log.committed) {
        held.try_emplace(offset, Held{entry, now}).first->second.decided_at =
            deciding_offset(log, offset);
    }
    drop_released();
}

// Whether the key's last record is a tombstone, which compaction has removed with all others.
bool Holdings::has_expired(const Records& held, const LogImage& log, const std::string& key) {
    const auto last = std::find_if(held.rbegin(), held.rend(), [&](const auto& record) {
        return record.second.entry.key == key;
    });
    return !last->second.entry.value && last->first < log.end && !has_key(log, key);
}

Status Holdings::check(const LogImage& log, const Values& deleted) const {
    if (!x_records.contains(log.place)) {
        return {};
    }
    const Records& all = x_records.at(log.place);
    for (const auto& [offset, held] : all) {
        const auto& [key, value] = held.entry;
        const auto found = log.committed.find(offset);
        const bool is_kept = found != log.committed.end()
                                 ? found->second == held.entry
                                 : (offset >= log.stable_end && offset < log.end) ||
                                       log.supersedes(offset, key) || has_expired(all, log, key);
        if (!is_kept && !deleted.contains(value.value_or(""))) {
            return fail(Errc::conflict,
                        fmt::format("{}={:.20} at offset {} of {} is gone, and no command has said "
                                    "so; the log has the offsets {} to {}",
                                    key, value.value_or("null"), offset, log.place.to_string(),
                                    log.start, log.end));
        }
    }
    return {};
}

void Holdings::release(const Place& place, std::int64_t from, std::int64_t end) {
    x_releases.push_back({place, from, end});
    drop_released();
}

void Holdings::drop_released() {
    for (const Release& release : x_releases) {
        std::erase_if(x_records[release.place], [&](const auto& record) {
            return release.until == backup::kNever && record.second.decided_at >= release.from &&
                   record.first < release.end;
        });
    }
}

void Holdings::end_releases(const std::string& topic, Instant now) {
    for (Release& release : x_releases) {
        if (release.place.topic == topic) {
            release.until = std::min(release.until, now);
        }
    }
}

// A command that was under way at that time is carried out again.
void Holdings::go_back_to(Instant time) {
    for (auto& [place, held] : x_records) {
        std::erase_if(held, [&](const auto& record) { return record.second.since >= time; });
    }
    for (Release& release : x_releases) {
        release.until = release.until >= time ? backup::kNever : release.until;
    }
}

}  // namespace millrace::sim::estate
