// Follows the brokers that register and fail, and the replicas in failed log directories (KIP-112).
#pragma once

#include <map>
#include <optional>

#include "broker/controller/briefings.h"
#include "broker/controller/shutdown_requests.h"

namespace millrace::broker::controller {

class LiveBrokers {
 public:
    LiveBrokers(ControlContext& context, PartitionStates& partitions,
                const TopicDeletions& deletions, Briefings& briefings, ShutdownRequests& shutdowns)
        : x_context(context),
          x_partitions(partitions),
          x_deletions(deletions),
          x_briefings(briefings),
          x_shutdowns(shutdowns) {}

    void brokers_read(std::map<std::int32_t, LiveBroker> brokers);
    bool is_loaded() const { return x_read_brokers.has_value(); }
    // Includes the brokers that count as down because they lack a feature. Valid once loaded.
    const std::map<std::int32_t, LiveBroker>& registered() const { return *x_read_brokers; }
    // Connects to all brokers that were read while the controller was loading.
    void activate();
    void remove_dead_brokers();
    void add_fresh_brokers();
    void resign() { x_read_brokers.reset(); }

    // A notification names only the broker. Its answers to LeaderAndIsr name the replicas.
    void log_dir_events_read(const LogDirEvents& events);
    // Returns whether a replica went offline or came back online.
    bool leader_and_isr_answered(std::int32_t broker_id,
                                 const kafka::LeaderAndIsrResponse& response);

 private:
    void connect(std::int32_t broker_id);
    // Whether the broker supports the feature levels. One that does not is logged once.
    bool admits(std::int32_t broker_id, const LiveBroker& broker);
    void report_departure(std::int32_t broker_id);
    bool has_unsettled_partitions(std::int32_t broker_id) const;

    ControlContext& x_context;
    PartitionStates& x_partitions;
    const TopicDeletions& x_deletions;
    Briefings& x_briefings;
    ShutdownRequests& x_shutdowns;
    std::optional<std::map<std::int32_t, LiveBroker>> x_read_brokers;  // as last read
    std::map<std::int32_t, std::int64_t> x_kept_out;  // the epoch that was logged, by broker
};

}  // namespace millrace::broker::controller
