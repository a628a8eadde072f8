// What a broker does with other brokers for its partitions: it fetches what they lead, and has the ISRs of its own changed.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "broker/replica/fetcher.h"
#include "broker/replica/hung_disks.h"
#include "broker/replica/isr_changes.h"
#include "broker/replica/repairs.h"
#include "broker/replica/throttle.h"
#include "lib/runtime/life.h"

namespace millrace::broker::replica {

class Replication {
 public:
    struct Options {
        std::int32_t broker_id = -1;
        std::function<std::int64_t()> broker_epoch;
        // Where other brokers and the controller are, as known now.
        std::function<std::optional<runtime::Endpoint>(std::int32_t broker_id)> endpoint;
        std::function<std::optional<runtime::Endpoint>()> controller;
        // Makes the controller send LeaderAndIsr for the partitions of this broker.
        std::function<void()> notify_controller = [] {};
        std::int32_t fetchers = 1;  // num.replica.fetchers
        FetchLimits limits;
        kafka::BrokerProtocol protocol;
        Throttle::Window throttle_window;
        kafka::ClientOptions client = {};  // what connections start from: TLS and login
        ElectionInquiry inquire = nullptr;
    };
    // All references outlive it.
    Replication(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options);

    // The controller has named a leader: it is fetched from, unless it is this broker.
    void leader_changed(const Partition& partition);
    // Whether the controller is to take this replica offline (hand_over.h, hung_disks.h).
    bool gives_up(const Partition& partition) const {
        return partition.can_hand_over() || x_disks.gives_up(partition);
    }
    void notify_controller() const { x_options.notify_controller(); }
    // Changes the number of fetchers for each leader and log directory.
    void set_fetchers(std::int32_t count);
    // Nothing is fetched any more: the logs are about to be closed.
    void stop();
    Throttles& throttles() { return x_throttles; }
    void propose(const Partition& partition, const IsrProposal& proposal) {
        x_isr_changes.propose(partition, proposal);
    }

 private:
    // Each log directory has fetchers of its own, so that a slow disk delays only its own partitions.
    struct FetcherKey {
        std::int32_t leader = -1;
        std::string log_directory;
        std::int32_t number = 0;

        auto operator<=>(const FetcherKey&) const = default;
    };

    void check_followers();

    runtime::Runtime x_runtime;
    ReplicaSet& x_replicas;
    Options x_options;
    IsrChanges x_isr_changes;
    Throttles x_throttles;
    HungDisks x_disks{x_replicas, x_options.notify_controller};
    std::map<FetcherKey, std::unique_ptr<Fetcher>> x_fetchers;
    std::optional<Repairs> x_repairs;
    Instant x_next_report{};  // of a disk that still hangs
    bool x_stopped = false;
    runtime::Life x_life;
};

}  // namespace millrace::broker::replica
