// The finalized feature levels as this broker knows them, and the services that depend on them.
// The levels are known before the broker serves its first request.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "lib/kafka/features.h"

namespace millrace::broker::api {

// A service's part in one feature. Each function may be empty.
struct FeatureUser {
    kafka::Feature feature = kafka::Feature::group;
    // Runs after the level of the feature has changed.
    std::function<void()> on_level;
    // Adds what depends on the feature in the partitions that this broker coordinates or leads.
    std::function<void(kafka::Dependents&)> report;
    // Starts to remove what Kafka 3.9 cannot use. It runs before each report for as long as the
    // feature is being lowered, so work that failed or was not loaded yet gets another turn.
    std::function<void()> clean_up;
};

class Features {
 public:
    const kafka::FeatureLevels& levels() const { return x_levels; }
    // Whether clients may use the feature's new protocol.
    bool has(kafka::Feature feature) const { return x_levels.has(feature); }
    // The level is lowered already, but something that depended on it may still exist. Brokers
    // without the feature get no partitions until that has ended.
    bool is_being_lowered(kafka::Feature feature) const {
        return x_lowered_from.of(feature) > x_levels.of(feature);
    }
    // For ApiVersions. It rises with every change of a level, and is -1 while it is unknown.
    std::int64_t epoch() const { return x_epoch; }

    // The functions are not called once the broker has begun to destroy its services.
    void add(FeatureUser user);

    void set(const kafka::FeatureLevels& levels, const kafka::FeatureLevels& lowered_from,
             std::int64_t epoch);
    // Cleans up if the feature is being lowered, and returns what depends on it on this broker.
    kafka::Dependents survey(kafka::Feature feature) const;

 private:
    kafka::FeatureLevels x_levels;
    kafka::FeatureLevels x_lowered_from;
    std::int64_t x_epoch = -1;
    std::vector<FeatureUser> x_users;
};

}  // namespace millrace::broker::api
