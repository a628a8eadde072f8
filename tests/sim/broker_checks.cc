#include "tests/sim/broker_checks.h"

#include "broker/drivers/transaction_service.h"
#include "broker/metadata/history.h"
#include "lib/base/check.h"

namespace millrace::sim {

using broker::replica::Leadership;
using broker::replica::Partition;

void BrokerChecks::check_cores() const {
    const auto holds = [](std::string_view core, const std::optional<std::string>& broken) {
        if (broken) {
            check_failed(core, *broken);
        }
    };
    holds("metadata", x_node.metadata().invariants());
    if (x_node.controller() != nullptr) {
        holds("controller", x_node.controller()->core().invariants());
    }
    if (x_node.replicas() != nullptr) {
        for (const Partition* partition : x_node.replicas()->all()) {
            holds("replica", partition->invariants());
        }
    }
    if (x_node.groups() != nullptr) {
        holds("groups", x_node.groups()->core().invariants());
    }
    if (x_node.services() != nullptr) {
        holds("transactions", x_node.services()->transactions.core().invariants());
        holds("share state", x_node.services()->share.coordinator().invariants());
    }
}

void BrokerChecks::look(const std::string& machine, const ReplicaChecks& replicas) {
    CHECK(x_node.controller_epoch() >= x_controller_epoch,
          "requests of old controllers are refused");
    x_controller_epoch = x_node.controller_epoch();
    if (x_node.replicas() == nullptr) {
        return;
    }
    const broker::api::Features& features = x_node.services()->features;
    CHECK(features.levels() == x_levels || features.epoch() > x_features_epoch,
          "feature levels change only with a higher epoch");
    x_levels = features.levels();
    x_features_epoch = features.epoch();
    for (const broker::log::LogDirectory* directory : x_node.directories()) {
        directory->invariants();
    }
    std::map<std::pair<std::string, std::int32_t>, Seen> seen;
    for (const Partition* partition : x_node.replicas()->all()) {
        const broker::log::PartitionLog& log = partition->log();
        const Seen now{partition->leadership(), log.log_start_offset(), log.high_watermark(),
                       log.log_end_offset(), replicas.tiered_starts().falls(machine, *partition)};
        CHECK(
            now.log_start_offset <= now.high_watermark && now.high_watermark <= now.log_end_offset,
            "log start <= high watermark <= log end");
        CHECK(log.durability().synced_end() <= log.durability().durable_end() &&
                  log.durability().durable_end() <= now.log_end_offset,
              "recovery point <= durable end <= log end");
        const auto topic_id = log.topic_id();
        const std::pair key(topic_id ? topic_id->to_string() : partition->id().topic,
                            partition->id().partition.value());
        if (const auto before = x_seen.find(key); before != x_seen.end()) {
            compare(*partition, before->second, now,
                    replicas.rewinding().contains(partition->id().topic));
        }
        seen.emplace(key, now);
    }
    x_seen = std::move(seen);
}

void BrokerChecks::compare(const Partition& partition, const Seen& before, const Seen& now,
                           bool may_rewind) const {
    const Leadership& old = before.leadership;
    const Leadership& latest = now.leadership;
    // A replica that has left and come back between two looks begins anew.
    if (latest.leader_epoch >= old.leader_epoch + 2 && now.log_end_offset < before.log_end_offset) {
        return;
    }
    CHECK(latest.leader_epoch >= old.leader_epoch, "a leader epoch never falls");
    // The partition epoch is the version of a znode, which a restore of the coordinators takes back.
    const bool was_raised =
        latest.leader_epoch > old.leader_epoch + broker::controller::kEpochStep / 2;
    CHECK(was_raised || latest.partition_epoch >= old.partition_epoch,
          "a partition epoch falls only with a restore");
    CHECK(latest.controller_epoch >= old.controller_epoch, "a controller epoch never falls");
    // A stopped replica knows no leader.
    const bool told_both = old.leader >= 0 && latest.leader >= 0;
    CHECK(!told_both || latest.leader_epoch > old.leader_epoch || latest.leader == old.leader,
          "a leader epoch has one leader");
    if (may_rewind) {
        return;
    }
    // Between two looks it may have copied a part of what its leader has compacted.
    const bool has_started_anew = partition.log().config().cleanup_compact && partition.follows() &&
                                  std::ranges::count(latest.isr, x_node.broker_id()) == 0 &&
                                  (now.log_end_offset == now.log_start_offset ||
                                   now.log_end_offset < partition.log().compaction_reach());
    // The start of an empty mirror falls to the base of the batch that contains it, and TieredStarts
    // checks that batch.
    const bool has_begun_inside_batch = before.log_start_offset == before.log_end_offset &&
                                        now.judged_falls > before.judged_falls &&
                                        partition.follows() &&
                                        now.log_end_offset > before.log_end_offset;
    CHECK(now.high_watermark >= before.high_watermark || has_started_anew || has_begun_inside_batch,
          "a high watermark falls only when a compacted replica outside the ISR starts anew, or "
          "with the start of an empty mirror");
    CHECK(now.log_start_offset >= before.log_start_offset || now.judged_falls > before.judged_falls,
          "a log start falls only when a follower begins from the bucket");
    CHECK(!partition.leads() || latest.leader_epoch > old.leader_epoch ||
              now.log_end_offset >= before.log_end_offset,
          "the log of a leader never shrinks");
}

}  // namespace millrace::sim
