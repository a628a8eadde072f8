// Keeps this broker's feature levels current, and answers the controller's surveys.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "broker/cluster/znodes.h"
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
    FeatureWatch(Znodes znodes, std::int32_t broker_id, api::Features& features,
                 replica::ReplicaSet& replicas, Hooks hooks)
        : x_znodes(std::move(znodes)),
          x_broker_id(broker_id),
          x_features(features),
          x_replicas(replicas),
          x_hooks(std::move(hooks)) {}

    // The Znodes have got a session.
    void attach();
    // Runs `then` as soon as the levels have been read once, unless the session ends before.
    void when_known(std::function<void()> then);

 private:
    void levels_read(const Znodes::Node& node);
    // Returns false if the broker cannot start.
    bool take_levels(const Znodes::Node& node);
    void publish();
    jobs::Job<> report(std::int64_t survey);
    jobs::Job<> remove_group_notices();
    jobs::Job<> remove_if_of_group(std::string notice);

    Znodes x_znodes;
    std::int32_t x_broker_id;
    api::Features& x_features;
    replica::ReplicaSet& x_replicas;
    Hooks x_hooks;
    bool x_has_read_levels = false;  // in this session
    bool x_knows_levels = false;
    std::function<void()> x_when_known;
    controller::LevelsRecord x_record;
    std::int64_t x_kafka_epoch = -1;  // the version of /feature
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::server
