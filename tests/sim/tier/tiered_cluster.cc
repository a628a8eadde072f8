#include "tests/sim/tier/tiered_cluster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/tier/format/manifest.h"
#include "tests/sim/servers.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim::tier {

TieredCluster::TieredCluster(const ScenarioOptions& options, Shape shape)
    : BucketWorld(options),
      x_shape(shape),
      x_delete_delay(shape.has_long_delay ? 30s : draw_from(world.random(), {100ms, 1'000ms})),
      x_local_bytes(draw_from(world.random(), {1, 400, 1'500})),
      x_works_before_pages(1 + world.random().below(2)) {
    start_store(shape.has_pages ? 100 : draw_from(world.random(), {7UL, 1'000UL}));
    site.replica_checks().observe_turns(
        [this](const std::string& machine, auto& node) { history.look(machine, node); });
    install_brokers();
}

// The site has started brokers without a bucket. These take their place before any time has passed.
void TieredCluster::install_brokers() {
    Random& random = world.random();
    std::map<std::string, std::string> own = bucket.settings(kBucketPrefix);
    own["remote.log.storage.system.enable"] = "true";
    own["remote.log.manager.task.interval.ms"] = draw_from(random, {"200", "1000"});
    own["millrace.tier.delete.delay.ms"] = std::to_string(to_millis(x_delete_delay));
    own["log.retention.check.interval.ms"] = "1000";
    own["auto.create.topics.enable"] = "false";
    own["log.dirs"] = fmt::format(
        "{}", fmt::join(std::span(kLogDirectories).first(x_shape.has_two_disks ? 2 : 1), ","));
    ConfigSource settings = draw_broker_settings(
        random, fmt::format("{}:{}", site.servers().front(), kZkPort), kBrokers);
    replace_settings(settings, own);
    for (std::int32_t id = 1; id <= kBrokers; ++id) {
        const std::string name = site.broker(id);
        erase_disk(id);
        world.options_of(name).has_spare_disk = x_shape.has_two_disks;
        world.install(name, broker_program(settings, id, name, site.replica_checks(), journals,
                                           world.situations(), 0));
        world.start(name);
    }
}

void TieredCluster::erase_disk(std::int32_t broker) {
    world.crash(site.broker(broker), CrashKind::power);
    world.note(site.broker(broker), "erased", "");
    if (const SimDisk::InodePtr data = world.disk(site.broker(broker)).find("/data")) {
        data->entries.clear();
        data->durable_entries.clear();
    }
}

Status TieredCluster::work(std::int64_t least_millis, std::int64_t most_millis) {
    if (x_shape.has_pages && --x_works_before_pages == 0) {
        TRY(write({link::kLedger, 0}, broker::bucket::kSegmentsPerPage + 20));
    }
    world.run_for(std::chrono::milliseconds(world.random().between(least_millis, most_millis)));
    return {};
}

Status TieredCluster::create_topic(const std::string& topic, std::int64_t segment_bytes) {
    history.watch(topic, segment_bytes);
    TRY(eventually("the topic exists", [&]() -> Status {
        TRY(admin.create_topic(topic, 1));
        TRY(leader_of(history.partitions().back()));
        return {};
    }));
    TRY(set(topic, "cleanup.policy", "delete"));
    TRY(set(topic, "segment.bytes", std::to_string(segment_bytes)));
    TRY(set(topic, "remote.storage.enable", "true"));
    if (segment_bytes < 1 << 20 && world.random().chance(0.3)) {
        TRY(set(topic, "local.retention.ms", "1500"));
    }
    return set(topic, "local.retention.bytes", std::to_string(x_local_bytes));
}

Status TieredCluster::set(const std::string& topic, const std::string& name,
                          const std::string& value) {
    return eventually(fmt::format("{} has {}={}", topic, name, value),
                      [&] { return admin.set_topic_setting(topic, name, value); });
}

Status TieredCluster::set_all(const std::string& name, const std::string& value) {
    for (const auto& partition : history.partitions()) {
        TRY(set(partition->place.topic, name, value));
    }
    return {};
}

Status TieredCluster::write(const Place& place, std::int64_t batches, std::size_t value_bytes) {
    link::SiteWorkload& workload = site.workload();
    for (; batches > 0; --batches) {
        const link::Entry entry{
            "filler", fmt::format("filler.{}", ++workload.values) + std::string(value_bytes, '.')};
        TRY(eventually("a record is written", [&]() -> Status {
            workload.acknowledged.push_back(
                {place, TRY(admin.write(place, entry)), entry, nullptr});
            return {};
        }));
        ++workload.records;
    }
    return {};
}

Result<Source> TieredCluster::leader_of(const std::shared_ptr<PartitionHistory>& partition) {
    for (const auto& [id, replica] : partition->replicas) {
        if (replica.leads && world.running(site.broker(id))) {
            return Source{partition, id};
        }
    }
    return fail(Errc::busy, partition->place.to_string() + " has no leader");
}

Status TieredCluster::make_leader(const Source& source) {
    const std::int32_t id = source.broker;
    return eventually(source.to_string() + " leads", [&]() -> Status {
        const Place& place = source.history->place;
        TRY(tier_admin.reassign(place, {id, id % kBrokers + 1, (id + 1) % kBrokers + 1}));
        TRY(tier_admin.elect_preferred(place));
        return TRY(leader_of(source.history)).broker == id ? Status{}
                                                           : fail(Errc::busy, "another one does");
    });
}

std::int32_t TieredCluster::any_broker() {
    return static_cast<std::int32_t>(world.random().between(1, kBrokers));
}

Status TieredCluster::heal() {
    // A failed disk stays offline.
    for (const std::string& server : servers_with(site)) {
        if (x_shape.has_two_disks && has_planned_faults() &&
            world.disk(server).failed_at() > Instant{}) {
            world.crash(server, CrashKind::process);
        }
    }
    end_faults(site);
    return eventually("all replicas are in sync", [this]() -> Status {
        TRY(admin.partitions(true));
        return {};
    });
}

}  // namespace millrace::sim::tier
