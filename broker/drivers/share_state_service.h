// Runs the share coordinators of the partitions of __share_group_state that this broker leads: it
// loads them, performs their appends, delivers their answers and prunes their logs.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "broker/drivers/coordinator_logs.h"
#include "broker/metadata/metadata_cache.h"
#include "broker/queue/state/coordinator.h"
#include "broker/settings/broker_settings.h"
#include "lib/kafka/features.h"

namespace millrace::broker::api {

class ShareStateService {
 public:
    // All references outlive the service.
    ShareStateService(runtime::Loop& loop, const settings::BrokerSettings& settings,
                      replica::ReplicaSet& replicas, const controller::MetadataCache& metadata);
    ~ShareStateService();
    ShareStateService(const ShareStateService&) = delete;
    ShareStateService& operator=(const ShareStateService&) = delete;

    // The partition of __share_group_state that holds the key; -1 while there is no such topic.
    std::int32_t partition_of(const share_state::Key& key) const;
    // Whether the metadata show the key's topic and partition.
    bool is_known(const share_state::Key& key) const;

    using Done = std::function<void(share_state::Outcome)>;
    // done runs once, possibly inside this call, and never after the destructor. Errors besides the
    // core's: not_coordinator, coordinator_load_in_progress, coordinator_not_available.
    void submit(const share_state::Request& request, Done done);

    // This broker has begun to lead a partition of __share_group_state, or leads it no more.
    void lead(const replica::Partition& partition);
    void resign(std::int32_t partition);
    void forget_topics(const std::set<kafka::Uuid>& topic_ids);

    // Visits the share partitions of all loaded partitions.
    void for_each(const share_state::Coordinator::Visitor& visit) const;
    // Adds the share partitions with records that wait for their dead letters.
    void report_archiving(kafka::Dependents& out) const;
    std::optional<std::string> invariants() const;

 private:
    struct Led {
        explicit Led(std::int32_t updates_per_snapshot) : core(updates_per_snapshot) {}

        share_state::Coordinator core;
        std::uint64_t serial = 0;  // tells it from an earlier leadership of the partition
        std::optional<kafka::Uuid> topic_id;
        bool is_loaded = false;
        bool is_due = false;
        std::set<kafka::Uuid> deleted_while_loading;
    };

    // Null if that leadership has ended.
    Led* find(std::int32_t partition, std::uint64_t serial);
    // Appends and answers in the next turn, so that the requests of this turn share one append.
    void schedule(std::int32_t partition, Led& led);
    void append(std::int32_t partition, Led& led);
    void deliver(std::vector<share_state::Completion> answers);
    void prune();
    void snapshot_cold_partitions();

    runtime::Loop& x_loop;
    const settings::BrokerSettings& x_settings;
    replica::ReplicaSet& x_replicas;
    const controller::MetadataCache& x_metadata;
    CoordinatorLogs x_logs;
    std::map<std::int32_t, Led> x_led;
    std::map<share_state::Token, Done> x_waiting;
    std::uint64_t x_last_serial = 0;  // of leaderships and tokens
    runtime::TimerId x_prune_timer = runtime::TimerId::none;
    runtime::TimerId x_snapshot_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
