// Where the objects of a cluster come from: what a restore or an earlier release has left in them.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::kube_operator::reconcile {

// Annotations of a claim. They hold what a restore needs of the status, which it does not bring back.
inline constexpr std::string_view kAnnotationChroot = "millrace.dev/chroot";
inline constexpr std::string_view kAnnotationImage = "millrace.dev/image";
// The UIDs of the KafkaCluster and of the claim itself. A restore changes at least one of them.
inline constexpr std::string_view kAnnotationKnownTo = "millrace.dev/known-to";
// The ClusterNode's status.liveKeys: the overrides of the broker that the operator has set.
inline constexpr std::string_view kAnnotationLiveKeys = "millrace.dev/live-keys";
// Of a pod that was restored from another namespace. It outlasts the ConfigMap that showed this.
inline constexpr std::string_view kAnnotationCopied = "millrace.dev/copied";

struct PodOrigin {
    std::string image{};
    bool has_owner = true;
    bool is_being_filled = false;  // Velero's init container still waits for its volumes' data
    bool is_copy = false;          // it was made for another namespace, whose servers it calls
    bool lacks_eviction_annotation = false;  // it has claims, and no kAnnotationSafeToEvict
};

// An object with the operator's labels that has no owner and is not being deleted.
struct UnownedObject {
    std::string kind;
    std::string name;
    std::string uid;
    std::string pool{};       // empty for coordinators
    bool is_tracked = false;  // it has the operator's resources::kLabelInstance
};

struct Origins {
    std::vector<UnownedObject> unowned{};
    std::set<std::string> copied_settings{};  // nodes whose ConfigMap is from another namespace
};

}  // namespace millrace::kube_operator::reconcile
