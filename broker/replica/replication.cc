#include "broker/replica/replication.h"

#include "lib/wire/crc32c.h"

namespace millrace::broker::replica {

namespace {

// Followers that stand still say nothing: the leader looks for them.
constexpr Duration kFollowerCheckInterval = 1s;
constexpr Duration kHangReportPause = 10s;

// The partitions that one broker leads have numbers at regular distances, so their remainders alone would not spread them.
std::int32_t fetcher_number(const kafka::TopicPartition& id, std::int32_t fetchers) {
    const std::uint32_t mixed = wire::crc32c(as_bytes(id.topic)) +
                                static_cast<std::uint32_t>(id.partition.value()) * 0x9E3779B9U;
    return static_cast<std::int32_t>(std::int64_t{mixed} * std::max(fetchers, 1) >> 32);
}

}  // namespace

Replication::Replication(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options)
    : x_runtime(runtime),
      x_replicas(replicas),
      x_options(std::move(options)),
      x_isr_changes(
          runtime, replicas,
          {x_options.broker_id, x_options.broker_epoch, x_options.controller, x_options.client}),
      x_throttles{Throttle(x_options.throttle_window), Throttle(x_options.throttle_window)} {
    x_repairs.emplace(runtime, replicas,
                      Repairs::Options{x_options.broker_id, x_options.endpoint,
                                       x_options.notify_controller, x_options.client});
    check_followers();
}

void Replication::leader_changed(const Partition& partition) {
    if (!partition.follows() || x_stopped) {
        return;
    }
    const std::int32_t leader = partition.leadership().leader;
    const FetcherKey key{leader, runtime::parent_of(partition.log().directory()),
                         fetcher_number(partition.id(), x_options.fetchers)};
    // A replica that fetches would be taken into the ISR again, and its leader would wait for it.
    const bool hangs = x_disks.hangs(partition);
    // The partition may have moved to another log directory since it was last followed.
    for (auto at = x_fetchers.lower_bound({leader, {}});
         at != x_fetchers.end() && at->first.leader == leader; ++at) {
        if (at->first != key || hangs) {
            at->second->release(partition.id());
        }
    }
    if (hangs) {
        return;
    }
    std::unique_ptr<Fetcher>& fetcher = x_fetchers[key];
    if (fetcher == nullptr) {
        fetcher = std::make_unique<Fetcher>(
            x_runtime, x_replicas,
            Fetcher::Options{.broker_id = x_options.broker_id,
                             .leader_id = leader,
                             .number = key.number,
                             .broker_epoch = x_options.broker_epoch,
                             .endpoint = [this, leader] { return x_options.endpoint(leader); },
                             .limits = x_options.limits,
                             .protocol = x_options.protocol,
                             .throttle = x_throttles.follower,
                             .client = x_options.client,
                             .inquire = x_options.inquire});
    }
    fetcher->follow(partition.id());
}

void Replication::set_fetchers(std::int32_t count) {
    if (std::exchange(x_options.fetchers, count) != count) {
        x_fetchers.clear();
        for (const Partition* partition : x_replicas.all()) {
            leader_changed(*partition);
        }
    }
}

void Replication::stop() {
    x_stopped = true;
    x_fetchers.clear();
    x_repairs.reset();
}

void Replication::check_followers() {
    const bool has_changed = !x_stopped && x_disks.check();
    bool must_report = has_changed;
    for (Partition* partition : x_replicas.all()) {
        if (has_changed) {
            leader_changed(*partition);
        }
        // A follower may have joined the ISR since the disk began to hang.
        must_report |= partition->leads() && x_disks.gives_up(*partition) &&
                       x_runtime.loop.now() >= x_next_report;
        partition->check_followers();
    }
    if (must_report) {
        x_next_report = x_runtime.loop.now() + kHangReportPause;
        x_options.notify_controller();
    }
    x_runtime.loop.run_after(kFollowerCheckInterval, x_life.guard([this] { check_followers(); }));
}

}  // namespace millrace::broker::replica
