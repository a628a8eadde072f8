#include "tests/sim/tier/stages.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/tier/audit.h"

namespace millrace::sim::tier {

namespace {

using Partition = std::shared_ptr<PartitionHistory>;

Partition any_partition(TieredCluster& cluster) {
    const auto& partitions = cluster.history.partitions();
    return partitions[cluster.world.random().below(partitions.size())];
}

void kill(TieredCluster& cluster, std::int32_t broker) {
    cluster.world.crash(cluster.site.broker(broker),
                        cluster.world.random().chance(0.5) ? CrashKind::power : CrashKind::process);
}

void kill_leader(TieredCluster& cluster, const Partition& partition) {
    if (const auto leader = cluster.leader_of(partition)) {
        kill(cluster, leader->broker);
        cluster.world.events().after(
            std::chrono::milliseconds(cluster.world.random().between(10, 8'000)),
            [&cluster, id = leader->broker] { cluster.world.start(cluster.site.broker(id)); });
    }
}

// The leader goes on working with the bucket while its successor takes over.
void depose_leader(TieredCluster& cluster, const Partition& partition) {
    const auto leader = cluster.leader_of(partition);
    if (!leader) {
        return;
    }
    World& world = cluster.world;
    const std::string name = cluster.site.broker(leader->broker);
    const Duration length = std::chrono::milliseconds(world.random().between(6'000, 11'000));
    const bool hears_coordinator = world.random().chance(0.5);
    for (const std::string& other : cluster.site.servers()) {
        if (other != name && (other != cluster.site.servers().front() || !hears_coordinator)) {
            world.cut(other, name);
            world.events().after(length, [&world, other, name] { world.heal(other, name); });
        }
    }
}

// A fault may prevent the change.
void change_leader(TieredCluster& cluster, const Partition& partition) {
    const std::uint64_t way = cluster.world.random().below(4);
    if (way == 0) {
        kill_leader(cluster, partition);
        return;
    }
    if (way == 1) {
        depose_leader(cluster, partition);
    }
    const std::int32_t id = cluster.any_broker();
    (void)cluster.tier_admin.reassign(partition->place,
                                      {id, id % kBrokers + 1, (id + 1) % kBrokers + 1});
    (void)cluster.tier_admin.elect_preferred(partition->place);
}

Status await_absence(TieredCluster& cluster, std::int32_t broker) {
    return cluster.eventually("the broker is out of sync", [&]() -> Status {
        for (const auto& [place, state] : TRY(cluster.admin.partitions())) {
            if (state.leader == broker || state.in_sync != kBrokers - 1) {
                return fail(Errc::busy, place.to_string() + " still counts on it");
            }
        }
        return {};
    });
}

// A segment that has grown before the setting arrived would exceed what the audit allows on a disk.
Status await_segment_bytes(TieredCluster& cluster, const Partition& partition) {
    return cluster.eventually("every replica knows segment.bytes", [&]() -> Status {
        for (const auto& [id, replica] : partition->replicas) {
            if (replica.segment_bytes != partition->orders.segment_bytes) {
                return fail(Errc::busy, fmt::format("broker {} does not", id));
            }
        }
        return {};
    });
}

Status reassign_and_wait(TieredCluster& cluster, const Partition& partition,
                         const std::vector<std::int32_t>& brokers) {
    return cluster.eventually("the partition is reassigned", [&]() -> Status {
        TRY(cluster.tier_admin.reassign(partition->place, brokers));
        for (const auto& [id, replica] : partition->replicas) {
            if (replica.exists != (std::ranges::count(brokers, id) > 0)) {
                return fail(Errc::busy, fmt::format("broker {} has not followed", id));
            }
        }
        return {};
    });
}

// The broker is the only one that runs afterwards, and it leads whatever it lacks.
Status hand_over_uncleanly(TieredCluster& cluster, std::int32_t heir) {
    for (std::int32_t id = 1; id <= kBrokers; ++id) {
        kill(cluster, id);
    }
    for (const Partition& partition : cluster.history.partitions()) {
        partition->replicas[heir].leads = false;
    }
    cluster.world.start(cluster.site.broker(heir));
    for (const Partition& partition : cluster.history.partitions()) {
        TRY(cluster.eventually("the replica that is behind leads", [&]() -> Status {
            TRY(cluster.admin.elect_uncleanly(partition->place));
            TRY(cluster.leader_of(partition));
            return {};
        }));
    }
    cluster.site.restart_clients();  // their sequence numbers no longer fit
    return cluster.work(0, 5'000);
}

Status order_retention(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    for (const Partition& partition : cluster.history.partitions()) {
        Orders& orders = partition->orders;
        if (random.chance(0.5)) {
            orders.retention_ms = random.between(3'000, 15'000);
            TRY(cluster.set(partition->place.topic, "retention.ms",
                            std::to_string(orders.retention_ms)));
        } else {
            const std::int64_t bytes = bytes_from(line_of(partition->replicas[1].tip), 0);
            orders.retention_bytes = random.between(3'000, 4'000 + bytes);
            TRY(cluster.set(partition->place.topic, "retention.bytes",
                            std::to_string(orders.retention_bytes)));
        }
    }
    return {};
}

// What stays is read at the end of the run.
Status end_retention(TieredCluster& cluster) {
    TRY(cluster.heal());
    // Producers would pass the limit again between two runs of retention.
    const bool was_writing = std::exchange(cluster.site.workload().is_writing, false);
    TRY(cluster.eventually("retention has deleted what is due",
                           [&] { return check_retention(cluster); }));
    cluster.site.workload().is_writing = was_writing;
    TRY(cluster.set_all("retention.ms", "-1"));
    return cluster.set_all("retention.bytes", "-1");
}

// A fault may prevent it.
void delete_records(TieredCluster& cluster) {
    const Partition partition = any_partition(cluster);
    if (const auto leader = cluster.leader_of(partition)) {
        Random& random = cluster.world.random();
        const Replica& replica = leader->replica();
        const std::int64_t below = random.chance(0.1)
                                       ? replica.high_watermark
                                       : random.between(replica.start, replica.high_watermark);
        partition->deletable_end = std::max(partition->deletable_end, below);
        (void)cluster.admin.delete_records(partition->place, below);
    }
}

Status set_tiered(TieredCluster& cluster, bool is_tiered) {
    cluster.is_tiered = is_tiered;
    return cluster.set_all("remote.storage.enable", is_tiered ? "true" : "false");
}

}  // namespace

Status change_leaders(TieredCluster& cluster) {
    cluster.plan_faults(10s);
    for (std::int64_t left = cluster.world.random().between(2, 5); left > 0; --left) {
        TRY(cluster.work(500, 3'000));
        change_leader(cluster, any_partition(cluster));
    }
    return cluster.work(500, 3'000);
}

Status replace_replica(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    const std::int32_t id = cluster.any_broker();
    cluster.draw_store_faults();
    if (random.chance(0.4)) {
        const Partition partition = any_partition(cluster);
        TRY(reassign_and_wait(cluster, partition, {id % kBrokers + 1, (id + 1) % kBrokers + 1}));
        TRY(cluster.work(500, 3'000));
        cluster.plan_faults(3s);
        (void)cluster.tier_admin.reassign(partition->place, {1, 2, 3});
        TRY(cluster.work(1'000, 5'000));
        TRY(cluster.heal());
        return reassign_and_wait(cluster, partition, {1, 2, 3});
    }
    kill(cluster, id);
    TRY(await_absence(cluster, id));
    if (random.chance(0.7)) {  // otherwise it is only far behind
        cluster.erase_disk(id);
    }
    TRY(cluster.work(0, 3'000));
    cluster.world.start(cluster.site.broker(id));
    cluster.plan_faults(3s);
    if (random.chance(0.5)) {
        cluster.world.crash_in_change(
            cluster.site.broker(id), 20 + random.below(150), CrashKind::power,
            [&cluster, id] { cluster.world.start(cluster.site.broker(id)); });
    }
    return cluster.work(2'000, 6'000);
}

Status move_between_disks(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    const auto other_directory = [](const Replica& replica) -> std::string {
        return kLogDirectories[replica.directory.starts_with(kLogDirectories[0]) ? 1 : 0];
    };
    cluster.plan_faults(8s);
    for (std::int64_t left = random.between(3, 8); left > 0; --left) {
        const Source source{any_partition(cluster), cluster.any_broker()};
        (void)cluster.tier_admin.move(source.history->place, source.broker,
                                      other_directory(source.replica()));
        TRY(cluster.work(100, 2'000));
    }
    TRY(cluster.heal());
    const Source source{any_partition(cluster), cluster.any_broker()};
    const std::string directory = other_directory(source.replica());
    return cluster.eventually("the replica has moved", [&]() -> Status {
        TRY(cluster.tier_admin.move(source.history->place, source.broker, directory));
        return source.replica().directory.starts_with(directory)
                   ? Status{}
                   : fail(Errc::busy, "it is in " + source.replica().directory);
    });
}

// One broker misses what the others write and upload, and then leads. Sometimes the leadership goes
// back and forth before the logs have met.
Status elect_uncleanly(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    const bool has_retention = random.chance(0.3);
    if (has_retention) {
        TRY(order_retention(cluster));
    }
    const std::int32_t behind = cluster.any_broker();
    std::map<Place, std::int64_t> safe_ends;
    for (const Partition& partition : cluster.history.partitions()) {
        safe_ends[partition->place] = partition->replicas[behind].stable_end;
        cluster.site.replica_checks().expect_rewind(partition->place.topic);
    }
    cluster.draw_store_faults();
    kill(cluster, behind);
    TRY(await_absence(cluster, behind));
    TRY(cluster.work(500, 4'000));
    const std::int32_t ahead = behind % kBrokers + 1;
    const std::uint64_t elections = 1 + random.below(3);
    for (std::uint64_t election = 0; election < elections; ++election) {
        TRY(hand_over_uncleanly(cluster, election % 2 == 0 ? behind : ahead));
    }
    TRY(cluster.heal());
    // The cut of a follower is durable only with the next record.
    for (const Partition& partition : cluster.history.partitions()) {
        TRY(cluster.write(partition->place, 1));
    }
    cluster.site.restart_clients();
    std::erase_if(cluster.site.workload().acknowledged, [&](const link::AcknowledgedEntry& record) {
        return record.offset >= safe_ends[record.place];
    });
    cluster.site.replica_checks().end_rewinds();
    cluster.plan_faults(3s);
    TRY(cluster.work(1'000, 4'000));
    return has_retention ? end_retention(cluster) : Status{};
}

Status delete_old_records(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    const bool has_retention = random.chance(0.7);
    if (has_retention) {
        TRY(order_retention(cluster));
    }
    cluster.plan_faults(10s);
    for (std::int64_t left = random.between(3, 6); left > 0; --left) {
        TRY(cluster.work(500, 3'000));
        if (random.chance(0.3)) {
            change_leader(cluster, any_partition(cluster));
        } else if (!has_retention || random.chance(0.3)) {
            delete_records(cluster);
        }
    }
    return has_retention ? end_retention(cluster) : Status{};
}

// The store stays down until every server has forgotten what it had in memory.
Status delete_topic(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    link::SiteWorkload& workload = cluster.site.workload();
    TRY(cluster.create_topic(link::kEvents, 400));
    workload.partition_counts[link::kEvents] = 1;
    TRY(cluster.write({link::kEvents, 0}, 20));
    cluster.plan_faults(4s);
    TRY(cluster.work(1'000, 4'000));
    TRY(cluster.heal());
    cluster.take_store_down();
    cluster.history.forget(link::kEvents);
    workload.partition_counts.erase(link::kEvents);
    TRY(cluster.eventually("the topic is deleted",
                           [&] { return cluster.admin.delete_topic(link::kEvents); }));
    cluster.site.restart_clients();
    std::erase_if(workload.acknowledged, [](const link::AcknowledgedEntry& record) {
        return record.place.topic == link::kEvents;
    });
    cluster.plan_faults(3s);
    TRY(cluster.work(1'000, 4'000));
    if (random.chance(0.5)) {  // the controller tries to delete the objects
        workload.is_writing = false;
        cluster.take_store_down();
        cluster.world.run_for(cluster.delete_delay() + 90s);
        workload.is_writing = true;
    }
    if (random.chance(0.5)) {
        TRY(cluster.heal());
        TRY(cluster.create_topic(link::kEvents, 400));
        TRY(await_segment_bytes(cluster, cluster.history.partitions().back()));
        TRY(cluster.write({link::kEvents, 0}, 40));
    }
    return {};
}

// The level stays while a topic has objects, and the answer says so.
Status check_leftovers_are_named(TieredCluster& cluster) {
    return cluster.eventually("the leftovers are named", [&]() -> Status {
        if (TRY(cluster.tier_admin.znodes()).empty()) {
            return {};
        }
        const Status lowered = cluster.tier_admin.lower_level();
        const std::string answer = lowered ? "the level is lowered" : lowered.error().message;
        return answer.contains("still has objects in the bucket") ? Status{}
                                                                  : fail(Errc::conflict, answer);
    });
}

Status switch_off(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    if (cluster.tier_admin.lower_level()) {
        return fail(Errc::conflict, "the level was lowered while topics were tiered");
    }
    if (random.chance(0.35)) {
        for (const Partition& partition : cluster.history.partitions()) {
            partition->orders.deletes_remote_part = true;
        }
        TRY(cluster.set_all("remote.log.delete.on.disable", "true"));
    }
    // A replica that is away still needs the bucket.
    const std::int32_t away = random.chance(0.3) ? cluster.any_broker() : 0;
    if (away != 0) {
        kill(cluster, away);
        TRY(await_absence(cluster, away));
        cluster.draw_store_faults();
    } else {
        cluster.plan_faults(6s);
    }
    TRY(set_tiered(cluster, false));
    TRY(cluster.work(200, 6'000));
    if (random.chance(0.3)) {  // before all is done
        TRY(set_tiered(cluster, true));
        TRY(cluster.work(500, 4'000));
        if (random.chance(0.5)) {
            return {};
        }
        TRY(set_tiered(cluster, false));
        TRY(cluster.work(200, 2'000));
    }
    cluster.site.workload().is_writing = false;
    if (away != 0) {
        cluster.world.run_for(cluster.delete_delay() + 10s);
        TRY(check_leftovers_are_named(cluster));
    }
    TRY(cluster.heal());
    TRY(cluster.eventually(
        "the level is lowered", [&] { return cluster.tier_admin.lower_level(); }, 300s));
    TRY(with_context("after the level was lowered", check_bucket(cluster)));
    cluster.site.workload().is_writing = true;
    return random.chance(0.4) ? set_tiered(cluster, true) : Status{};
}

Status delete_heads(TieredCluster& cluster) {
    Random& random = cluster.world.random();
    cluster.plan_faults(8s);
    for (std::int64_t left = random.between(1, 4); left > 0; --left) {
        TRY(cluster.work(200, 3'000));
        const Partition partition = any_partition(cluster);
        if (random.chance(0.5)) {
            change_leader(cluster, partition);
        }
        cluster.world.note("operator", "delete-head", partition->place.to_string());
        (void)cluster.tier_admin.delete_head(*partition);
    }
    return cluster.work(200, 3'000);
}

// The first attempts end in the middle, with the leader or with a fault of the store.
Status upload_in_parts(TieredCluster& cluster) {
    constexpr std::size_t kValueBytes = 950'000;
    constexpr std::int64_t kBatchesPerSegment = 9;
    TRY(cluster.create_topic(link::kEvents, kBatchesPerSegment * (kValueBytes + 1'000)));
    const Partition partition = cluster.history.partitions().back();
    cluster.site.workload().is_writing = false;
    cluster.roamer.stop();
    const auto hits = std::make_shared<int>(0);
    cluster.store_faults.choose = [&cluster, partition, hits](BucketRequest kind) {
        Random& random = cluster.world.random();
        const bool is_part = kind == BucketRequest::begin_upload ||
                             kind == BucketRequest::put_part ||
                             kind == BucketRequest::complete_upload;
        if (!is_part || *hits == 2 || random.chance(0.5)) {
            return BucketFault::none;
        }
        ++*hits;
        if (random.chance(0.5)) {
            cluster.world.events().after(
                0s, [&cluster, partition] { kill_leader(cluster, partition); });
        }
        return std::array{BucketFault::none, BucketFault::lost_answer, BucketFault::late_write,
                          BucketFault::cut_body}[random.below(4)];
    };
    TRY(cluster.write(partition->place, kBatchesPerSegment + 1, kValueBytes));
    return cluster.eventually("the large segment has left a disk", [&]() -> Status {
        return partition->highest_local_start > 0 ? Status{} : fail(Errc::busy, "it has not");
    });
}

}  // namespace millrace::sim::tier
