#include "tests/sim/replica_checks.h"

#include <fmt/format.h>

#include "lib/kafka/record_batch.h"
#include "lib/kafka/topic_name.h"
#include "lib/wire/crc32c.h"
#include "tests/support/log_reader.h"

namespace millrace::sim {

using broker::replica::Partition;

void ReplicaChecks::begins(const std::string& machine) {
    x_running_since.erase(machine);
    x_reported_losses.forget(machine);
    x_tiered_starts.forget(machine);
    x_accidents->begins(machine);
    if (!x_damaged.contains(machine) && !x_accidents->has_harmed(machine)) {
        x_seen[machine].clear();
    }
}

void ReplicaChecks::end_rewinds() {
    if (!std::exchange(x_rewinding, {}).empty()) {
        x_committed.clear();
        x_seen.clear();
    }
}

void ReplicaChecks::look(const std::string& machine, broker::server::Node& node) {
    // A fault of the disk is meant for the broker, not for whoever looks over its shoulder.
    if (x_has_ended || node.replicas() == nullptr || x_world.disk(machine).is_sick()) {
        return;
    }
    for (Partition* partition : node.replicas()->all()) {
        const auto topic_id = partition->log().topic_id();
        if (!topic_id || partition->log().failed()) {
            continue;
        }
        const Key key{topic_id->to_string(), partition->id().partition.value()};
        if (partition->leads()) {
            const std::int32_t epoch = partition->leadership().leader_epoch;
            const auto [leader, is_new] = x_leaders.try_emplace({key, epoch}, node.broker_id());
            if (leader->second != node.broker_id()) {
                x_world.violation(fmt::format("brokers {} and {} lead {} in epoch {}",
                                              leader->second, node.broker_id(),
                                              partition->id().to_string(), epoch));
            }
        }
        if (!x_rewinding.contains(partition->id().topic)) {
            x_world.disk(machine).observe([&] { read(machine, key, *partition); });
        }
        x_removals.stored(
            machine, partition->id(),
            std::min(partition->high_watermark(), partition->log().durability().durable_end()));
    }
    (void)x_world.disk(machine).take_wait_time();  // these reads are not the broker's
}

void ReplicaChecks::note_starts(const std::string& machine, broker::server::Node& node) {
    if (node.state() == broker::server::BrokerState::running) {
        x_running_since.try_emplace(machine, x_world.now());
    }
    if (x_observer) {
        x_observer(machine, node);
    }
    if (node.replicas() == nullptr) {
        return;
    }
    x_accidents->look(machine, node);
    if (!x_has_ended) {
        x_reported_losses.look(machine, node);
    }
    x_tiered_starts.look(machine, *node.replicas(), x_rewinding);
    for (std::int32_t number = 0; number < kPartitions; ++number) {
        Partition* const partition = node.replicas()->find(kTopic, number);
        if (partition != nullptr && partition->leads()) {
            auto& latest = x_workload.latest_leaders[number];
            latest = std::max(
                latest, {partition->leadership().leader_epoch, kafka::BrokerId(node.broker_id())});
        }
        if (partition != nullptr && x_removals.has_retention()) {
            x_removals.starts_at(machine, number, partition->log());
        }
    }
}

Duration ReplicaChecks::running_time(const std::string& machine) const {
    const auto since = x_running_since.find(machine);
    return since == x_running_since.end() ? 0s : x_world.now() - since->second;
}

void ReplicaChecks::read(const std::string& machine, const Key& key, Partition& partition) {
    constexpr std::uint32_t kPiece = 1 << 20;
    constexpr std::size_t kProducerAt = 43;  // its id, epoch and sequence in a batch
    constexpr std::size_t kProducerBytes = 14;
    const std::int64_t committed = partition.high_watermark();
    std::int64_t& seen = x_seen[machine][key];
    seen = std::max(seen, partition.log().local_start_offset());
    while (seen < committed) {
        const auto found =
            broker::log::testing::Reader(partition.log()).read({seen, committed, kPiece, true});
        if (!found || found->size == 0) {
            return;
        }
        Bytes bytes(found->size);
        const auto got = found->file->read_at(found->position, bytes);
        if (!got || *got != bytes.size()) {
            return;
        }
        kafka::BatchReader batches(bytes);
        while (batches.next()) {
            const kafka::BatchView& batch = batches.batch();
            if (!batch.checksum_holds()) {
                if (std::ranges::count(partition.log().damage(), batch.base_offset().value(),
                                       &broker::log::SegmentDamage::offset) > 0) {
                    return;  // the broker has reported it, and it is read again after the repair
                }
                x_world.violation(fmt::format("{} holds a damaged batch at offset {} of {}",
                                              machine, batch.base_offset().value(),
                                              partition.id().to_string()));
            }
            // Compaction changes the batches of coordinators and of transactions, save for their producer; other records have
            // keys of their own, unless a scenario says otherwise.
            const bool may_change = kafka::is_internal_topic(partition.id().topic) ||
                                    batch.is_transactional() ||
                                    x_compacted.contains(partition.id().topic);
            const std::uint32_t crc =
                wire::crc32c(may_change ? batch.bytes().subspan(kProducerAt, kProducerBytes)
                                        : batch.bytes().subspan(17));
            take(key, batch.base_offset().value(), {batch.last_offset().value(), crc}, machine);
            x_removals.committed(partition.id(), batch);
        }
        seen = std::max(found->end_offset, seen + 1);
    }
}

void ReplicaChecks::take(const Key& key, std::int64_t base_offset, const Batch& batch,
                         const std::string& machine) {
    auto& known = x_committed[key];
    const auto behind = known.upper_bound(batch.last_offset);
    const auto last = behind == known.begin() ? known.end() : std::prev(behind);
    if (last == known.end() || last->second.last_offset < base_offset) {
        known.emplace(base_offset, batch);
    } else if (last->first != base_offset || last->second != batch) {
        x_world.violation(
            fmt::format("{} has committed another batch at offset {} of partition {} than was "
                        "committed there before",
                        machine, base_offset, key.second));
    }
}

}  // namespace millrace::sim
