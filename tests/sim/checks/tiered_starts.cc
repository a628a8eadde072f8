#include "tests/sim/checks/tiered_starts.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/partition/local_part.h"
#include "tests/support/log_reader.h"

namespace millrace::sim {

using broker::log::MirrorRole;
using broker::replica::Partition;

void TieredStarts::look(const std::string& machine, broker::replica::ReplicaSet& held,
                        const std::set<std::string>& rewinding) {
    std::map<Key, Replica>& replicas = x_replicas[machine];
    const std::map<Key, Replica> earlier = std::exchange(replicas, {});
    for (Partition* partition : held.all()) {
        const broker::log::PartitionLog& log = partition->log();
        const auto topic_id = log.topic_id();
        const MirrorRole role = log.config().mirror;
        const bool keeps_whole_batches = role != MirrorRole::none && role != MirrorRole::restoring;
        if (!topic_id || !(log.config().has_bucket || keeps_whole_batches)) {
            continue;
        }
        const Key key{*topic_id, partition->id().partition.value()};
        Replica now{partition->leadership().leader_epoch, log.log_start_offset(),
                    log.high_watermark(), log.log_end_offset()};
        if (partition->leads()) {
            std::int64_t& lowest =
                x_lowest_starts.try_emplace({key, now.leader_epoch}, now.start).first->second;
            lowest = std::min(lowest, now.start);
        }
        if (const auto found = earlier.find(key); found != earlier.end()) {
            const Replica& before = found->second;
            now.start_epoch = now.start == before.start ? before.start_epoch : before.leader_epoch;
            if (now.start < before.start && !rewinding.contains(partition->id().topic)) {
                ++x_falls[{key, machine}];
                if (const auto fault = fault_of_fall(key, before, *partition);
                    !fault.empty() && !has_begun_inside_batch(machine, key, before, *partition)) {
                    x_world.violation(fmt::format(
                        "the start of {} fell from {} to {} on {}, but {}",
                        partition->id().to_string(), before.start, now.start, machine, fault));
                }
            } else if (partition->follows() && log.ends().first_segment > before.end &&
                       now.start < log.ends().first_segment && !had_leader_start(key, *partition)) {
                x_world.violation(fmt::format(
                    "{} began from the bucket on {} with the start {}, below that of its leader",
                    partition->id().to_string(), machine, now.start));
            }
        }
        replicas.emplace(key, now);
    }
}

int TieredStarts::falls(const std::string& machine, const Partition& partition) const {
    const Key key{partition.log().topic_id().value_or(kafka::Uuid()),
                  partition.id().partition.value()};
    const auto found = x_falls.find({key, machine});
    return found == x_falls.end() ? 0 : found->second;
}

bool TieredStarts::has_begun_inside_batch(const std::string& machine, const Key& key,
                                          const Replica& before, Partition& partition) const {
    broker::log::PartitionLog& log = partition.log();
    using enum MirrorRole;
    if (log.config().mirror == none || before.start != before.end) {
        return false;
    }
    if (log.config().mirror == restoring) {
        return true;  // the restore raises the start before it ends, which its checks verify
    }
    std::int64_t end_of_first_batch = -1;
    x_world.disk(machine).observe([&] {
        const auto first =
            broker::log::testing::Reader(log).read({.offset = log.log_start_offset(),
                                                    .upper_bound = log.log_end_offset(),
                                                    .max_bytes = 1,
                                                    .whole_batch_min = true});
        end_of_first_batch = first && first->size > 0 ? first->end_offset : -1;
    });
    return end_of_first_batch > before.start && had_leader_start(key, partition);
}

bool TieredStarts::had_leader_start(const Key& key, const Partition& partition) const {
    const auto lowest = x_lowest_starts.find({key, partition.leadership().leader_epoch});
    return lowest != x_lowest_starts.end() && partition.log().log_start_offset() >= lowest->second;
}

std::string_view TieredStarts::fault_of_fall(const Key& key, const Replica& before,
                                             const Partition& partition) const {
    const broker::log::PartitionLog& log = partition.log();
    const std::int32_t epoch = partition.leadership().leader_epoch;
    if (!partition.follows() || !broker::log::is_marked_as_tiered(log) ||
        log.ends().first_segment <= before.high_watermark) {
        return "the replica has not begun from the bucket";
    }
    if (before.start_epoch >= epoch) {
        return "it had already changed in this leader epoch";
    }
    if (!had_leader_start(key, partition)) {
        return "the leader's start was never that low";
    }
    return {};
}

}  // namespace millrace::sim
