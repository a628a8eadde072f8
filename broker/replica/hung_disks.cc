#include "broker/replica/hung_disks.h"

#include <algorithm>

#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::replica {

DiskState next_disk_state(DiskState state, Duration oldest_write, Duration lag_max) {
    if (oldest_write <= lag_max / 2) {
        return DiskState::answering;
    }
    if (state == DiskState::answering) {
        return DiskState::slow;
    }
    return oldest_write > lag_max ? DiskState::hanging : state;
}

HungDisks::HungDisks(ReplicaSet& replicas, std::function<void()> notify_controller)
    : x_replicas(replicas),
      x_hand_over(replicas.surroundings().loop, replicas, std::move(notify_controller)) {
    replicas.set_hang_check([this](const log::LogDirectory& directory) {
        const auto disk = x_disks.find(&directory);
        return disk != x_disks.end() && disk->second.state == DiskState::hanging;
    });
}

bool HungDisks::check() {
    bool has_changed = false;
    for (log::LogDirectory* directory : x_replicas.directories()) {
        if (!directory->online()) {
            continue;
        }
        Disk& disk = x_disks[directory];
        hand_over_if_full(*directory, disk);
        const Instant now = x_replicas.surroundings().loop.now();
        disk.stalled_since = directory->ledger()->is_stalled()
                                 ? std::optional(disk.stalled_since.value_or(now))
                                 : std::nullopt;
        const Duration age = std::max<Duration>(directory->oldest_write_age(),
                                                now - disk.stalled_since.value_or(now));
        const DiskState before = disk.state;
        const DiskState state = next_disk_state(before, age, x_replicas.surroundings().lag_max);
        if (state == before) {
            continue;
        }
        disk.state = state;
        has_changed |= state == DiskState::hanging || before == DiskState::hanging;
        if (state == DiskState::answering) {
            log_info("log", "log directory {} answers again", directory->path());
        } else {
            log_warning(
                "log",
                "log directory {} has not finished a write or sync for {} ms; check its disk{}",
                directory->path(), to_millis(age),
                state == DiskState::slow
                    ? ""
                    : ". While it hangs, its partitions are left to their other in-sync replicas");
        }
    }
    return has_changed;
}

void HungDisks::hand_over_if_full(log::LogDirectory& directory, Disk& disk) {
    constexpr Duration kPause = 60s;  // the other brokers may be full too
    const Instant now = x_replicas.surroundings().loop.now();
    if (directory.space().level != log::SpaceLevel::exhausted) {
        return;
    }
    std::erase_if(disk.next_hand_over, [now](const auto& next) { return next.second <= now; });
    for (const log::PartitionLog* log : directory.all()) {
        Partition* partition = x_replicas.find(log->partition());
        if (partition != nullptr && partition->leadership().isr.size() > 1 &&
            !kafka::is_internal_topic(partition->id().topic) &&
            disk.next_hand_over.try_emplace(partition->id(), now + kPause).second) {
            x_hand_over.begin(*partition, "its disk is full");
        }
    }
}

bool HungDisks::hangs(const Partition& partition) const {
    return std::ranges::any_of(x_disks, [&](const auto& entry) {
        return entry.second.state == DiskState::hanging &&
               entry.first->find(partition.id()) != nullptr;
    });
}

bool HungDisks::gives_up(const Partition& partition) const {
    return hangs(partition) && std::ranges::any_of(partition.leadership().isr, [this](auto id) {
               return id != x_replicas.surroundings().broker_id;
           });
}

}  // namespace millrace::broker::replica
