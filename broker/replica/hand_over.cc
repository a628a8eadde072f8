#include "broker/replica/hand_over.h"

#include "broker/events/event.h"

namespace millrace::broker::replica {

namespace {

constexpr events::Kind kLeadershipGivenUp{"leadership_given_up", "replica", LogLevel::warning};

constexpr Duration kHandOverMax = 5s;
// A report makes the controller send all partitions of the broker, so partitions share one.
constexpr Duration kHandOverCheckInterval = 200ms;

}  // namespace

void HandOver::begin(Partition& partition, std::string_view reason) {
    if (!partition.leads() || x_pending.contains(partition.id())) {
        return;
    }
    x_replicas.surroundings().events.emit({kLeadershipGivenUp, events::of_partition(partition.id()),
                                           "this broker gives up the leadership", "",
                                           std::string(reason)});
    partition.set_handing_over(true);
    x_pending[partition.id()] = {.deadline = x_loop.now() + kHandOverMax};
    if (x_pending.size() == 1) {
        check();
    }
}

void HandOver::check() {
    bool must_report = false;
    for (auto at = x_pending.begin(); at != x_pending.end();) {
        auto& [id, pending] = *at;
        Partition* partition = x_replicas.find(id);
        if (partition != nullptr && partition->leads() && x_loop.now() < pending.deadline) {
            if (partition->can_hand_over() && !std::exchange(pending.is_reported, true)) {
                must_report = true;
            }
            ++at;
            continue;
        }
        if (partition != nullptr) {
            partition->set_handing_over(false);
        }
        must_report = true;  // any LeaderAndIsr meanwhile may have taken the replica offline
        at = x_pending.erase(at);
    }
    if (!x_pending.empty()) {
        x_loop.run_after(kHandOverCheckInterval, x_life.guard([this] { check(); }));
    }
    if (must_report) {
        x_notify_controller();
    }
}

}  // namespace millrace::broker::replica
