#include "tests/sim/tier/history.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/partition/local_part.h"
#include "broker/server/node.h"
#include "broker/tier/format/layout.h"
#include "lib/kafka/record.h"
#include "tests/support/log_reader.h"

namespace millrace::sim::tier {

namespace {

constexpr std::int64_t kBytesPerRecordMax = 100;

// The batch that holds the offset, or null. Without an epoch it is the latest one that ends there, or
// else the longest: after an unclean election, a batch of another leader may reach across the offset.
const Batch* find_batch(const PartitionHistory& history, std::int64_t offset, std::int32_t epoch) {
    constexpr std::int64_t kRecordsPerBatchMax = 3;
    const Batch* found = nullptr;
    for (auto at = history.batches.lower_bound({offset + 1, 0});
         at != history.batches.end() && at->first.first <= offset + kRecordsPerBatchMax; ++at) {
        if (found != nullptr && found->end == offset + 1 && at->second.end > found->end) {
            break;
        }
        if (at->second.base <= offset && (epoch < 0 || at->first.second == epoch)) {
            found = &at->second;
        }
    }
    return found;
}

const Batch* ancestor_at(const Batch* tip, std::int64_t offset) {
    while (tip != nullptr && tip->base > offset) {
        tip = tip->parent;
    }
    return tip;
}

}  // namespace

Bytes read_local_batch(SimDisk& disk, broker::log::PartitionLog& log, std::int64_t offset) {
    Bytes bytes;
    disk.observe([&] {
        const auto found =
            broker::log::testing::Reader(log).read({offset, log.high_watermark(), 1, true});
        bytes.resize(found ? found->size : 0);
        if (!bytes.empty() &&
            found->file->read_at(found->position, bytes).value_or(0) != bytes.size()) {
            bytes.clear();
        }
    });
    return bytes;
}

Line line_of(const Batch* tip) {
    Line line;
    for (; tip != nullptr; tip = tip->parent) {
        line.push_back(tip);
    }
    std::ranges::reverse(line);
    return line;
}

std::span<const Batch* const> batches_from(const Line& line, std::int64_t offset) {
    return {std::ranges::upper_bound(line, offset, {}, &Batch::end), line.end()};
}

std::int64_t bytes_from(const Line& line, std::int64_t offset) {
    std::int64_t bytes = 0;
    for (const Batch* batch : batches_from(line, offset)) {
        bytes += std::ssize(batch->bytes);
    }
    return bytes;
}

std::vector<Line> Replica::lines_since(Instant time) const {
    std::vector<Line> lines{line_of(tip)};
    for (const auto& [left_at, past] : past_tips) {
        if (left_at >= time) {
            lines.push_back(line_of(past));
        }
    }
    return lines;
}

std::string PartitionHistory::prefix() const {
    return broker::bucket::partition_prefix(cluster_id, topic_id, place.partition);
}

void History::watch(const std::string& topic, std::int64_t segment_bytes) {
    x_watched.push_back(std::make_shared<PartitionHistory>());
    x_watched.back()->place = {topic, 0};
    x_watched.back()->orders.segment_bytes = segment_bytes;
}

void History::forget(const std::string& topic) {
    std::erase_if(x_watched, [&](const std::shared_ptr<PartitionHistory>& history) {
        if (history->place.topic == topic) {
            history->is_deleted = true;
            x_deleted.insert(history->topic_id);
        }
        return history->is_deleted;
    });
}

void History::look(const std::string& machine, broker::server::Node& node) {
    if (node.replicas() == nullptr) {
        return;
    }
    for (const auto& history : x_watched) {
        Replica& replica = history->replicas[node.broker_id()];
        auto* held = node.replicas()->find(history->place.topic, history->place.partition);
        const auto id = held == nullptr ? std::nullopt : held->log().topic_id();
        replica.exists = id && !x_deleted.contains(*id) && !held->log().failed();
        replica.leads = replica.exists && held->leads();
        if (!id || !replica.exists) {
            continue;
        }
        if (history->topic_id.is_zero()) {
            history->topic_id = *id;
            history->cluster_id = node.cluster_id();
        }
        Log& log = held->log();
        if (node.state() != broker::server::BrokerState::running) {
            replica.loaded_end = {log.log_end_offset(),
                                  log.epochs().epoch_at(log.log_end_offset() - 1)};
        }
        const auto loaded = history->batches.find(replica.loaded_end);
        replica.loaded_tip = loaded == history->batches.end() ? nullptr : &loaded->second;
        replica.is_marked = broker::log::is_marked_as_tiered(log);
        replica.directory = log.directory();
        replica.segment_bytes = log.config().segment_bytes;
        replica.stable_end = log.last_stable_offset();
        replica.high_watermark = log.high_watermark();
        follow_tip(machine, log, *history, replica);
        check_starts(machine, log, *history, replica);
    }
}

void History::follow_tip(const std::string& machine, Log& log, PartitionHistory& history,
                         Replica& replica) {
    // A replica that begins from the bucket learns its high watermark with the next fetch.
    const std::int64_t end = std::max(log.high_watermark(), log.local_start_offset());
    if (end <= log.log_start_offset()) {
        return;
    }
    const Batch* last = learn(machine, log, history, end - 1);
    if (last == nullptr || ancestor_at(replica.tip, last->base) == last) {
        return;
    }
    if (replica.tip != nullptr && ancestor_at(last, replica.tip->base) != replica.tip) {
        replica.past_tips.emplace_back(x_world.now(), replica.tip);
    }
    replica.tip = last;
}

// Returns the batch that the log has at the offset, or null while it cannot be read.
const Batch* History::learn(const std::string& machine, Log& log, PartitionHistory& history,
                            std::int64_t offset) {
    const std::int32_t epoch = log.epochs().epoch_at(offset);
    if (const Batch* known = find_batch(history, offset, epoch); known != nullptr || offset < 0) {
        return known;
    }
    if (offset < log.local_start_offset()) {
        x_world.violation(fmt::format("{} has offset {} of {} in epoch {}, where nobody wrote it",
                                      machine, offset, history.place.to_string(), epoch));
        return nullptr;
    }
    const Bytes bytes = read_local_batch(x_world.disk(machine), log, offset);
    kafka::BatchReader reader(bytes);
    if (!reader.next()) {
        return nullptr;
    }
    const kafka::BatchView& view = reader.batch();
    Batch batch{nullptr, view.base_offset().value(), view.next_offset().value(),
                view.max_timestamp()};
    batch.bytes.assign(view.bytes().begin(), view.bytes().end());
    batch.parent = learn(machine, log, history, batch.base - 1);
    if (batch.parent == nullptr && batch.base > 0) {
        return nullptr;
    }
    const std::pair key(batch.end, view.partition_leader_epoch().value());
    return &history.batches.try_emplace(key, std::move(batch)).first->second;
}

// Sizes are estimated where a segment of the bucket ends inside a local one, or has been cut.
bool History::is_ordered(const std::string& machine, const Log& log,
                         const PartitionHistory& history, const Replica& replica) const {
    const Orders& orders = history.orders;
    const std::int64_t start = log.log_start_offset();
    if (orders.deletes_remote_part && start <= history.highest_local_start) {
        return true;
    }
    const Line line = line_of(replica.tip);
    const std::int64_t bytes_left =
        bytes_from(line, start) + 2 * orders.segment_bytes +
        (log.log_end_offset() - log.high_watermark()) * kBytesPerRecordMax;
    if (orders.retention_bytes >= 0) {
        return bytes_left >= orders.retention_bytes;
    }
    const std::int64_t oldest = x_world.wall_millis(machine) - orders.retention_ms;
    return orders.retention_ms >= 0 &&
           std::ranges::all_of(batches_from(line, history.deletable_end), [&](const Batch* batch) {
               return batch->base >= start || batch->timestamp < oldest;
           });
}

bool History::is_in_bucket(const PartitionHistory& history, const Batch& batch) const {
    const std::string prefix = fmt::format("{}/{}segments/", kBucketPrefix, history.prefix());
    auto at = x_bucket.objects.lower_bound(fmt::format("{}{:020}", prefix, batch.end));
    while (at != x_bucket.objects.begin() && std::prev(at)->first.starts_with(prefix)) {
        --at;
        if (at->second.contains(as_text(batch.bytes))) {
            return true;
        }
    }
    return false;
}

void History::check_starts(const std::string& machine, const Log& log, PartitionHistory& history,
                           Replica& replica) {
    replica.start = log.log_start_offset();
    if (replica.start > history.deletable_end) {
        if (!is_ordered(machine, log, history, replica)) {
            x_world.violation(fmt::format("lost: {} begins at offset {} on {} without an order",
                                          history.place.to_string(), replica.start, machine));
        }
        history.deletable_end = replica.start;
    }
    const std::int64_t local_start = log.local_start_offset();
    history.highest_local_start = std::max(history.highest_local_start, local_start);
    if (std::exchange(replica.local_start, local_start) >= local_start ||
        local_start <= history.deletable_end) {
        return;
    }
    const Batch* last = ancestor_at(replica.tip, local_start - 1);
    if (last == nullptr || last->end < local_start || !is_in_bucket(history, *last)) {
        x_world.violation(fmt::format("lost: offset {} of {} is neither on {} nor in the bucket",
                                      local_start - 1, history.place.to_string(), machine));
    }
}

}  // namespace millrace::sim::tier
