// What the controller does for tiered storage: it raises the feature level for the first tiered
// topic, deletes the objects of deleted topics, and tells what keeps the level from being lowered.
#pragma once

#include <map>

#include "broker/api/call/services.h"
#include "broker/tier/format/store_access.h"
#include "broker/tier/service/head_store.h"
#include "lib/jobs/turns.h"

namespace millrace::broker::tier {

// Runs on the controller. Errors: unsupported.
Future<> raise_feature(api::Cluster& cluster, kafka::Feature feature, std::int16_t level);

struct TierContext;

class ControllerDuties {
 public:
    // The context is null on a broker without a bucket.
    ControllerDuties(api::Services& services, HeadStore& heads, TierContext* context)
        : x_services(services), x_heads(heads), x_context(context) {}

    // Does nothing unless this broker is the controller.
    void tick();
    void report(kafka::Dependents& out) const;

 private:
    bool is_in_charge() const;
    bool is_tiered(const std::string& topic) const;
    Job<> pass();
    Job<> raise_level();
    Job<> forget_topic(kafka::Uuid id);
    Job<> purge(kafka::Uuid id);

    api::Services& x_services;
    HeadStore& x_heads;
    TierContext* x_context;
    Instant x_due{};
    std::map<kafka::Uuid, Instant> x_deleted_since;
    std::string x_problem;
    jobs::Jobs x_pass;
};

}  // namespace millrace::broker::tier
