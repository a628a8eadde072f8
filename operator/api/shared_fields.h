// Pieces that several kinds have in common.
#pragma once

#include <string>

#include "operator/api/node_templates.h"

namespace millrace::kube_operator::api {

// A claim for one data directory.
struct Storage {
    std::string type;           // PersistentClaim or Ephemeral
    std::string size;           // Kubernetes quantity
    std::string storage_class;  // empty: the default class
    bool delete_claim = false;  // true: the claim goes with the resource
    ClaimTemplate claim{};      // spec.claimTemplate
    std::string grow_limit{};   // a quantity; empty: claims do not grow by themselves
};

inline constexpr std::int64_t kVolumesMax = 9;

// A further claim of each broker, with a log directory of its own.
struct Volume {
    std::int64_t id = 0;        // 1 to kVolumesMax
    std::string size;           // Kubernetes quantity
    std::string storage_class;  // empty: that of the Storage
};

// Asks for a restart, through the same gates as a roll. On a pod any value asks for it. On a BrokerPool, a KafkaCluster or a
// CoordinatorEnsemble each new value, such as the time, restarts all its nodes once.
inline constexpr std::string_view kAnnotationRestart = "millrace.dev/restart";

// A time in which a roll may restart nodes. It comes again every week.
struct MaintenanceWindow {
    std::string days;   // on which it opens, "Sat,Sun"; empty: every day
    std::string start;  // "02:30", UTC
    std::int64_t minutes = 0;
};

// How nodes are restarted when a setting changes.
struct Rollout {
    std::string strategy;              // Auto, Supervised or OnDelete
    std::int64_t stall_timeout_s = 0;  // seconds without progress until the roll counts as stalled
    std::vector<MaintenanceWindow> windows{};  // empty: any time
};

// What is done about a node whose machine is lost.
struct LostNodes {
    std::string policy = "Replace";  // or Wait
    std::int64_t after_s = 600;      // seconds for which the machine may come back
};

// Progress of a roll as status shows it.
struct RolloutStatus {
    std::string phase;  // Idle, Rolling, Waiting, Deferred, Stalled
    std::string reason;
    std::int64_t total = 0;
    std::int64_t done = 0;
    std::string waiting_for;
    std::string last_progress;  // RFC 3339; empty when nothing rolls

    // "2/3", or "-" when nothing rolls.
    std::string summary;
};

inline constexpr std::int64_t kDefaultThrottle = 100'000'000;

// How fast partitions move.
struct MoveLimits {
    std::int64_t throttle = 0;  // bytes a second for each broker; 0: no limit
    std::int64_t moves_per_broker = 5;
};

// The fields of the first two go into the object that is open.
void describe(FieldVisitor& visitor, MoveLimits& limits);
void describe(FieldVisitor& visitor, Volume& volume);
void describe(FieldVisitor& visitor, Storage& storage, bool can_grow = false);
void describe(FieldVisitor& visitor, Rollout& rollout);
void describe(FieldVisitor& visitor, LostNodes& lost);
void describe(FieldVisitor& visitor, RolloutStatus& rollout);
void describe_resources(FieldVisitor& visitor, std::string& resources);
void describe_excluded_topics(FieldVisitor& visitor, std::vector<std::string>& topics);
void describe_image(FieldVisitor& visitor, std::string& image);
void describe_paused(FieldVisitor& visitor, bool& paused);
void describe_reference(FieldVisitor& visitor, std::string_view field, std::string& name,
                        std::string_view doc, bool required);

}  // namespace millrace::kube_operator::api
