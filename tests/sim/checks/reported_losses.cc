#include "tests/sim/checks/reported_losses.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/topic_name.h"

namespace millrace::sim {

std::set<kafka::TopicPartition> ReportedLosses::read_events(Broker& known,
                                                            const broker::server::Node& node) {
    using broker::events::Weight;
    std::set<kafka::TopicPartition> explained;
    const auto& all = node.recent_events().all();
    for (auto at = all.upper_bound(known.position); at != all.end(); ++at) {
        const broker::events::Summary& summary = at->second;
        known.position = at->first;
        if (summary.kind.weight == Weight::change || summary.why.empty()) {
            continue;
        }
        for (const auto& [subject, detail] : summary.items) {
            if (subject.scope == broker::events::Scope::topic) {
                const kafka::TopicPartition id{subject.topic,
                                               kafka::PartitionId(subject.partition)};
                explained.insert(id);
                if (summary.kind.weight == Weight::loss) {
                    x_last_loss[id] = x_world.now();
                }
            }
        }
    }
    return explained;
}

void ReportedLosses::look(const std::string& machine, broker::server::Node& node) {
    Broker& known = x_brokers[machine];
    const std::set<kafka::TopicPartition> explained = read_events(known, node);
    const auto require_event = [&](const kafka::TopicPartition& id, const Replica& before,
                                   std::string_view what) {
        if (before.end > std::max(before.start, before.bounds->start) && !explained.contains(id)) {
            x_world.violation(
                fmt::format("no event says why {} {} {}, which had the offsets {} to {}", machine,
                            what, id.to_string(), before.start, before.end - 1));
        }
    };
    ++x_turn;
    for (const broker::replica::Partition* partition : node.replicas()->all()) {
        const broker::log::PartitionLog& log = partition->log();
        const kafka::TopicPartition& id = partition->id();
        const auto topic_id = log.topic_id();
        // A log that is being restored has no records of clients yet.
        if (!topic_id || log.failed() ||
            log.config().mirror == broker::log::MirrorRole::restoring ||
            kafka::is_internal_topic(id.topic)) {
            known.replicas.erase(id);
            continue;
        }
        Bounds& bounds = x_bounds[{*topic_id, id.partition}];
        const Replica now{&bounds, *topic_id, log.log_start_offset(), log.log_end_offset(), x_turn};
        const Replica before =
            std::exchange(known.replicas.try_emplace(id, now).first->second, now);
        if (before.topic_id != now.topic_id) {
            require_event(id, before, "replaces");
        } else if (now.start > std::max(before.start, bounds.start)) {
            require_event(id, before, "raises the start of");
        } else if (now.end < before.end) {
            known.truncations.try_emplace(id, Truncation{before});
        }
        bounds.start = std::max(bounds.start, now.start);
        if (partition->leads() && partition->leadership().leader_epoch >= bounds.leader_epoch) {
            look_at_leader(*partition, bounds);
        }
    }
    for (auto& [id, truncation] : known.truncations) {
        if (--truncation.turns_left == 0) {
            require_event(id, truncation.before, "has truncated");
        }
    }
    std::erase_if(known.truncations,
                  [&](const auto& entry) { return explained.contains(entry.first); });
    std::erase_if(known.replicas, [&](const auto& entry) {
        if (entry.second.turn != x_turn) {
            require_event(entry.first, entry.second, "removes");
        }
        return entry.second.turn != x_turn;
    });
}

// Committed records are gone once a leader has committed others at their offsets.
void ReportedLosses::look_at_leader(const broker::replica::Partition& partition, Bounds& bounds) {
    constexpr Duration kOutageMax = 60s;  // between an election and the first commit
    const std::int32_t epoch = partition.leadership().leader_epoch;
    if (std::exchange(bounds.leader_epoch, epoch) != epoch) {
        const std::int64_t end = partition.log().log_end_offset();
        // A mirror or a restore copies the same records again.
        const bool is_short = end < bounds.committed &&
                              partition.log().config().mirror == broker::log::MirrorRole::none;
        bounds.short_end = is_short ? std::optional(end) : std::nullopt;
    }
    if (partition.log().config().mirror != broker::log::MirrorRole::none) {
        bounds.committed = 0;
    } else if (bounds.short_end && partition.high_watermark() > *bounds.short_end) {
        const auto reported = x_last_loss.find(partition.id());
        if (reported == x_last_loss.end() || x_world.now() - reported->second > kOutageMax) {
            x_world.violation(fmt::format("no event says why {} has lost the offsets {} to {}",
                                          partition.id().to_string(), *bounds.short_end,
                                          bounds.committed - 1));
        }
        bounds.short_end.reset();
        bounds.committed = 0;
    }
    bounds.committed = std::max(bounds.committed, partition.high_watermark());
}

}  // namespace millrace::sim
