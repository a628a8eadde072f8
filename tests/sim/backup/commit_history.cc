#include "tests/sim/backup/commit_history.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/record.h"
#include "lib/kafka/topic_name.h"
#include "tests/sim/tier/history.h"

namespace millrace::sim::backup {

namespace {

std::set<std::int64_t> offsets_in(const Bytes& batch) {
    std::set<std::int64_t> offsets;
    if (!batch.empty()) {
        auto records = kafka::RecordReader::open(link::view_of(batch), 1 << 20).value();
        while (records.next()) {
            offsets.insert(records.record().offset);
        }
    }
    return offsets;
}

// Whether a follower's log lacks a marker from this offset on, or a tombstone that still counts.
bool has_skipped(SimDisk& disk, broker::log::PartitionLog& log, const Line& line,
                 std::int64_t from) {
    const auto lacks = [&](std::int64_t offset) {
        return offset >= from && offset < log.high_watermark() &&
               !offsets_in(tier::read_local_batch(disk, log, offset)).contains(offset);
    };
    std::map<std::string, std::int64_t> tombstones;
    for (const auto& [offset, entry] : committed_in(line.batches)) {
        tombstones[entry.key] = entry.value ? -1 : offset;
    }
    return std::ranges::any_of(tombstones, [&](const auto& last) { return lacks(last.second); }) ||
           std::any_of(line.batches.lower_bound(from), line.batches.end(), [&](const auto& batch) {
               return link::view_of(batch.second).is_control() && lacks(batch.first);
           });
}

// A former leader may have records of its own that were never committed.
std::int64_t common_end(const broker::log::PartitionLog& log, const Line& line) {
    const auto parts = [&](const auto& batch) {
        return batch.first >= log.log_end_offset() ||
               log.epochs().epoch_at(batch.first) !=
                   link::view_of(batch.second).partition_leader_epoch().value();
    };
    const auto first =
        std::find_if(line.batches.lower_bound(log.local_start_offset()), line.batches.end(), parts);
    return std::min(log.log_end_offset(), first == line.batches.end() ? INT64_MAX : first->first);
}

void watch_replica(World& world, const std::string& machine, std::int32_t id,
                   broker::replica::Partition& replica, PartitionPast& past) {
    std::int64_t& followed = past.followed[id];
    if (replica.high_watermark() > followed &&
        has_skipped(world.disk(machine), replica.log(), past.lines.back(), followed)) {
        past.forgetful.insert(id);
    }
    followed = std::max(followed, replica.high_watermark());
    if (replica.leads() && past.forgetful.contains(id)) {
        past.spoiled_at = std::min(past.spoiled_at, world.now());
    }
}

}  // namespace

std::int64_t Line::end_at(Instant time) const {
    const auto last = std::find_if(ends.rbegin(), ends.rend(),
                                   [time](const auto& rise) { return rise.second <= time; });
    return last == ends.rend() ? 0 : last->first;
}

Result<Period> Line::period_of(std::int64_t high_watermark) const {
    const auto reached = ends.find(high_watermark);
    if (reached == ends.end() && high_watermark != 0) {
        return fail(Errc::conflict, fmt::format("no leader had high watermark {}", high_watermark));
    }
    const auto passed = ends.upper_bound(high_watermark);
    return Period{high_watermark == 0 ? Instant{} : reached->second,
                  passed == ends.end() ? kNever : passed->second};
}

const Line& PartitionPast::line_at(Instant time) const {
    return *std::prev(std::ranges::upper_bound(lines, time, {}, &Line::since));
}

// A new leader may not have heard of the last deletion, so an earlier leader's start may be higher.
bool PartitionPast::may_start_at(std::int64_t start, Period during) const {
    bool was_reached = false;
    bool is_current = false;
    for (const auto& [broker, changes] : starts) {
        for (auto at = changes.begin(); at != changes.upper_bound(during.to); ++at) {
            const bool lasted =
                std::next(at) == changes.end() || std::next(at)->first >= during.from;
            was_reached |= at->second == start;
            is_current |= lasted && at->second >= 0 && at->second <= start;
        }
    }
    return was_reached && is_current;
}

void CommitHistory::look(const std::string& machine, broker::server::Node& node) {
    const Instant now = x_world.now();
    if (node.controller() != nullptr && node.controller()->core().is_active()) {
        const std::int64_t at_start = x_world.wall_millis(machine) - to_millis(now.since_start);
        const std::pair term{at_start, node.controller()->core().epoch()};
        x_controllers.try_emplace(term, Period{now}).first->second.to = now;
    }
    if (node.replicas() == nullptr) {
        return;
    }
    for (broker::replica::Partition* partition : node.replicas()->all()) {
        if (partition->id().topic == kafka::kTransactionTopic) {
            continue;
        }
        PartitionPast& past =
            x_partitions[{partition->id().topic, partition->id().partition.value()}];
        const std::int64_t start = partition->leads() ? partition->log().log_start_offset() : -1;
        auto& starts = past.starts[node.broker_id()];
        if (starts.empty() || starts.rbegin()->second != start) {
            starts[now] = start;
        }
        if (partition->leads()) {
            follow(machine, *partition, past);
        }
        past.local_starts[node.broker_id()] = partition->log().local_start_offset();
        if (partition->id().topic == link::kTable) {
            watch_replica(x_world, machine, node.broker_id(), *partition, past);
        }
    }
}

void CommitHistory::follow(const std::string& machine, broker::replica::Partition& leader,
                           PartitionPast& past) {
    broker::log::PartitionLog& log = leader.log();
    const std::int64_t kept =
        leader.leadership().leader_epoch > past.epoch && std::exchange(past.expects_loss, false)
            ? common_end(log, past.lines.back())
            : INT64_MAX;
    if (kept < past.lines.back().end()) {
        Line& next = past.lines.emplace_back(Line(past.lines.back()));
        next.since = x_world.now();
        next.batches.erase(next.batches.lower_bound(kept), next.batches.end());
        next.ends.erase(next.ends.upper_bound(kept), next.ends.end());
        past.learned = std::min(past.learned, kept);
    }
    past.epoch = std::max(past.epoch, leader.leadership().leader_epoch);
    Line& line = past.lines.back();
    if (leader.high_watermark() > line.end()) {
        line.ends[leader.high_watermark()] = x_world.now();
    }
    past.local_start = std::max(past.local_start, log.local_start_offset());
    // A leader that was behind has taken the records of its twin or its predecessor from the bucket.
    if ((x_twin != nullptr || past.lines.size() > 1) && past.learned < log.local_start_offset()) {
        const Place place{leader.id().topic, leader.id().partition.value()};
        const auto& uploaded = x_twin != nullptr
                                   ? x_twin->x_partitions.at(place).lines.back().batches
                                   : past.lines.rbegin()[1].batches;
        line.batches.insert(uploaded.lower_bound(past.learned),
                            uploaded.lower_bound(log.local_start_offset()));
    }
    past.learned = std::max(past.learned, log.local_start_offset());
    while (past.learned < leader.high_watermark()) {
        Bytes bytes = tier::read_local_batch(x_world.disk(machine), log, past.learned);
        if (bytes.empty()) {
            return;
        }
        const kafka::BatchView batch = link::view_of(bytes);
        past.learned = batch.next_offset().value();
        line.batches[batch.base_offset().value()] = std::move(bytes);
    }
}

void CommitHistory::expect_losses() {
    for (auto& [place, past] : x_partitions) {
        past.expects_loss = true;
    }
}

void CommitHistory::inherit(const Place& place, const std::map<std::int64_t, Bytes>& batches) {
    for (Line& line : x_partitions[place].lines) {
        for (const auto& [base, bytes] : batches) {
            line.batches[base] = bytes;
        }
    }
}

std::vector<Period> CommitHistory::when_controller_read(std::int64_t wall_millis) const {
    std::vector<Period> periods;
    for (const auto& [controller, term] : x_controllers) {
        const Instant from{std::chrono::milliseconds(wall_millis - controller.first)};
        if (from + 1ms >= term.from && from <= term.to) {
            periods.push_back({from, from + 1ms});
        }
    }
    return periods;
}

std::map<std::int64_t, link::Entry> committed_in(const std::map<std::int64_t, Bytes>& batches) {
    std::map<std::int64_t, link::Entry> committed;
    std::map<std::int64_t, std::map<std::int64_t, link::Entry>> open;  // by producer
    for (const auto& [base, bytes] : batches) {
        const kafka::BatchView batch = link::view_of(bytes);
        const std::int64_t producer = batch.producer_id().value();
        if (batch.is_control()) {
            if (const auto marker = kafka::read_end_transaction(batch); marker && marker->commit) {
                committed.merge(open[producer]);
            }
            open.erase(producer);
            continue;
        }
        kafka::RecordReader records = kafka::RecordReader::open(batch, 1 << 20).value();
        while (records.next()) {
            (batch.is_transactional() ? open[producer] : committed)[records.record().offset] =
                link::entry_of(records.record());
        }
    }
    return committed;
}

}  // namespace millrace::sim::backup
