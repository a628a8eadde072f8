#include "tests/sim/checks/removal_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tests/sim/checks/stored_journal.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

void RemovalChecks::watch(const std::string& broker) {
    if (!x_brokers.insert(broker).second) {
        return;
    }
    x_world.disk(broker).observe_removals(
        [this, broker](const Removal& removal) { before_removal(broker, removal); });
}

void RemovalChecks::committed(const kafka::TopicPartition& partition,
                              const kafka::BatchView& batch) {
    // Compaction removes aborted transactions, and only their history knows which ones these are.
    const bool may_be_compacted = x_workload.is_compacted && batch.is_transactional();
    if (!x_brokers.empty() && partition.topic == kTopic && !may_be_compacted) {
        x_committed[partition.partition.value()].try_emplace(
            batch.base_offset().value(), Batch{batch.next_offset().value(), batch.checksum()});
    }
}

void RemovalChecks::stored(const std::string& broker, const kafka::TopicPartition& partition,
                           std::int64_t end) {
    if (partition.topic == kTopic) {
        std::int64_t& known = x_stored_ends[broker][partition.partition.value()];
        known = std::max(known, end);
    }
}

void RemovalChecks::starts_at(const std::string& broker, std::int32_t partition,
                              const broker::log::PartitionLog& log) {
    const std::int64_t start = log.log_start_offset();
    if (std::exchange(x_starts[broker][partition], start) == start ||
        start <= x_workload.deletable_end[partition]) {
        return;
    }
    const std::vector<StoredSegment> segments =
        stored_segments(x_world.disk(broker), "/data", partition);
    const auto is_dropped = [&](const StoredSegment& segment) {
        return segment.base_offset < log.ends().first_segment;
    };
    // If an accident has removed the files, only the open log knows how many bytes are left.
    if (std::ranges::none_of(segments, is_dropped) && start == log.ends().first_segment &&
        x_retention.bytes >= 0 && std::cmp_greater_equal(log.size_bytes(), x_retention.bytes)) {
        x_workload.allow_deletion(partition, start);
    }
    std::uint64_t unwritten =
        log.durability().written_end() < log.log_end_offset() ? log.size_bytes() : 0;
    for (const StoredSegment& segment : segments) {
        if (!is_dropped(segment)) {
            unwritten -= std::min<std::uint64_t>(unwritten, segment.file->bytes.size());
        }
    }
    for (const StoredSegment& segment : segments) {
        const std::vector<kafka::BatchView> batches = segment.batches();
        const std::int64_t end = batches.empty() ? 0 : batches.back().next_offset().value();
        if (end <= start && is_expired(broker, segment, 0s, is_dropped(segment) ? unwritten : 0)) {
            if (end > x_workload.deletable_end[partition]) {
                x_world.situations().count(kStartBeforeRename);
            }
            x_workload.allow_deletion(partition, end);
        }
    }
}

bool RemovalChecks::is_expired(const std::string& broker, const StoredSegment& segment,
                               Duration ago, std::uint64_t unwritten_bytes) const {
    if (x_retention.millis >= 0) {
        const std::int64_t oldest =
            x_world.wall_millis(broker) - to_millis(ago) - x_retention.millis;
        return std::ranges::all_of(segment.batches(), [&](const kafka::BatchView& batch) {
            return batch.max_timestamp() < oldest;
        });
    }
    if (x_retention.bytes < 0) {
        return false;
    }
    std::uint64_t bytes_behind = unwritten_bytes;
    for (const StoredSegment& other : stored_segments(x_world.disk(broker), segment.directory)) {
        if (other.base_offset > segment.base_offset && !other.is_replaced()) {
            bytes_behind += other.file->bytes.size();
        }
    }
    return std::cmp_greater_equal(bytes_behind, x_retention.bytes);
}

void RemovalChecks::before_removal(const std::string& broker, const Removal& removal) {
    if (!removal.new_path.empty() && !is_marked_for_deletion(removal.new_path)) {
        return;
    }
    for (const StoredSegment& segment : stored_segments(x_world.disk(broker), removal.path)) {
        judge(broker, removal, segment);
    }
}

void RemovalChecks::judge(const std::string& broker, const Removal& removal,
                          const StoredSegment& segment) {
    const std::int32_t partition = segment.partition;
    const std::vector<kafka::BatchView> batches = segment.batches();
    if (batches.empty()) {
        return;
    }
    const std::int64_t end = batches.back().next_offset().value();
    // Retention never removes the last segment. A truncation does, and its offsets are used again.
    const auto has_successor = [&] {
        return std::ranges::any_of(
            stored_segments(x_world.disk(broker), segment.directory),
            [&](const StoredSegment& other) { return other.base_offset > segment.base_offset; });
    };
    if (removal.kept_bytes == 0 && end > x_workload.deletable_end[partition] &&
        is_expired(broker, segment, 0s)) {
        if (has_successor()) {
            x_workload.allow_deletion(partition, end);
        } else {
            x_world.situations().count(kExpiredTruncation);
        }
    }
    Batches leaving;
    for (const kafka::BatchView& batch : batches) {
        const auto known = x_committed[partition].find(batch.base_offset().value());
        const std::byte* kept_end = segment.file->bytes.data() + removal.kept_bytes;
        if (batch.bytes().data() + batch.size() > kept_end &&
            known != x_committed[partition].end() && known->second.checksum == batch.checksum()) {
            ++x_checked;
            if (known->second.end_offset > x_workload.deletable_end[partition]) {
                leaving.insert(*known);
            }
        }
    }
    erase_held(leaving, broker, partition, removal.path);
    if (leaving.empty()) {
        return;
    }
    const std::int64_t first = leaving.begin()->first;
    for (const std::string& other : x_brokers) {
        if (other != broker) {
            erase_held(leaving, other, partition, "");
        }
    }
    if (!leaving.empty()) {
        x_world.violation(
            fmt::format("lost: {} removes the last copy of offset {} from {} without an order",
                        broker, leaving.begin()->first, segment.path()));
    } else if (first < stored_end(broker, partition) && !x_damaged.contains(broker) &&
               !x_workload.reassigned.contains(partition)) {
        x_world.violation(
            fmt::format("lost: {} removes its copy of offset {} from {} without an order", broker,
                        first, segment.path()));
    }
}

void RemovalChecks::erase_held(Batches& batches, const std::string& broker, std::int32_t partition,
                               const std::string& outside) {
    if (batches.empty()) {
        return;
    }
    const auto erase = [&](const kafka::BatchView& batch) {
        const auto found = batches.find(batch.base_offset().value());
        if (found != batches.end() && found->second.checksum == batch.checksum()) {
            batches.erase(found);
        }
    };
    const std::vector<StoredSegment> segments =
        stored_segments(x_world.disk(broker), "/data", partition);
    // Backwards, because the copy is mostly in the last segment that begins at or below the batch.
    for (auto at = segments.rbegin(); at != segments.rend() && !batches.empty(); ++at) {
        if (at->base_offset > batches.rbegin()->first || at->path() == outside ||
            at->directory == outside) {
            continue;
        }
        std::ranges::for_each(at->batches(), erase);
    }
    if (batches.empty()) {
        return;
    }
    // A replay restores only the records of a segment that is still there.
    for (const JournaledRecords& records : journaled_records(x_world.disk(broker))) {
        if (std::ranges::count(segments, records.segment, &StoredSegment::path) > 0 &&
            records.segment != outside && records.directory != outside) {
            for (kafka::BatchReader reader(records.bytes); reader.next();) {
                erase(reader.batch());
            }
        }
    }
}

RemovalChecks::Batches RemovalChecks::needed(std::int32_t partition) {
    Batches batches = x_committed[partition];
    const std::int64_t deletable_end = x_workload.deletable_end[partition];
    std::erase_if(batches,
                  [&](const auto& batch) { return batch.second.end_offset <= deletable_end; });
    return batches;
}

std::optional<std::int64_t> RemovalChecks::first_missing(const std::string& broker,
                                                         std::int32_t partition) {
    Batches missing = needed(partition);
    erase_held(missing, broker, partition, "");
    return missing.empty() ? std::nullopt : std::optional(missing.begin()->first);
}

void RemovalChecks::check_all_stored() {
    for (const auto& [partition, committed] : x_committed) {
        Batches missing = needed(partition);
        for (const std::string& broker : x_brokers) {
            erase_held(missing, broker, partition, "");
        }
        if (!missing.empty()) {
            x_world.violation(fmt::format(
                "lost: {} batches of partition {} are on no disk, the first at offset {}",
                missing.size(), partition, missing.begin()->first));
        }
    }
}

}  // namespace millrace::sim
