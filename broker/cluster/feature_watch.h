// Keeps this broker's feature levels current, and answers the controller's surveys.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "broker/cluster/coordinator_reads.h"
#include "broker/drivers/features.h"
#include "broker/metadata/feature_records.h"
#include "broker/replica/replica_set.h"

namespace millrace::broker::server {

class FeatureWatch {
 public:
    struct Hooks {
        // The znode of the levels has changed.
        std::function<void()> on_change;
        // transaction.version was lowered, which producers learn only when they connect.
        std::function<void()> on_producers_outdated;
        // The broker cannot start with the stored levels. The reason has been logged.
        std::function<void()> on_fatal;
    };

    // All references outlive this object.
    FeatureWatch(std::int32_t broker_id, api::Features& features, replica::ReplicaSet& replicas,
                 Hooks hooks)
        : x_broker_id(broker_id),
          x_features(features),
          x_replicas(replicas),
          x_hooks(std::move(hooks)) {}

    // Begins a session. Both references stay valid until detach().
    void attach(zk::Client& client, CoordinatorReads& reads);
    void detach();
    // Runs `then` as soon as the levels have been read once, unless the session ends before.
    void when_known(std::function<void()> then);

 private:
    void watch(std::string_view path, void (FeatureWatch::*read)());
    void read_kafka_epoch();
    void levels_changed();
    void read_levels(std::function<void()> then);
    // Returns false if the broker cannot start.
    bool take_levels(const zk::Answer<zk::NodeData>& answer);
    void publish();
    void read_survey();
    void report(std::int64_t survey);
    void remove_group_notices();

    std::int32_t x_broker_id;
    api::Features& x_features;
    replica::ReplicaSet& x_replicas;
    Hooks x_hooks;
    zk::Client* x_client = nullptr;
    CoordinatorReads* x_reads = nullptr;  // null without a session
    bool x_knows_levels = false;
    std::function<void()> x_when_known;
    controller::LevelsRecord x_record;
    std::int64_t x_kafka_epoch = -1;  // the version of /feature
};

}  // namespace millrace::broker::server
