#include "operator/api/node_templates.h"

#include <array>

namespace millrace::kube_operator::api {
namespace {

struct PodField {
    std::string_view name;
    std::string_view type;
    std::string_view doc;
};

// The server's security context and the namespaces of the host are left out on purpose: the right
// to edit a resource must not become the right to run a privileged pod.
constexpr auto kPodFields = std::to_array<PodField>({
    {"nodeSelector", "object", "The node selector of the pods."},
    {"affinity", "object",
     "The affinity rules of the pods. Unless podAntiAffinity is set, pods of "
     "the same role prefer different Kubernetes nodes."},
    {"tolerations", "array", "The tolerations of the pods."},
    {"topologySpreadConstraints", "array", "The topology spread constraints of the pods."},
    {"priorityClassName", "string", "The name of the PriorityClass of the pods."},
    {"schedulerName", "string", "The scheduler that places the pods."},
    {"runtimeClassName", "string", "The name of the RuntimeClass of the pods."},
    {"imagePullSecrets", "array", "The Secrets that are used to pull the container image."},
    {"serviceAccountName", "string",
     "The service account of the pods. Its token is never mounted."},
    {"securityContext", "object",
     "The security context of the pods. It is merged with the default, which meets the Pod "
     "Security Standard restricted and runs the pods as user and group 10001."},
    {"hostUsers", "boolean", "If false, the pods run in a user namespace of their own."},
    {"hostAliases", "array", "Additional entries for the hosts file of the pods."},
    {"dnsPolicy", "string", "The DNS policy of the pods. They must be able to resolve Services."},
    {"dnsConfig", "object", "The DNS parameters of the pods."},
    {"terminationGracePeriodSeconds", "integer",
     "The number of seconds that a server has to shut down cleanly, at least 1. Defaults to 60."},
    {"env", "array",
     "Additional environment variables. Those that the operator sets, and those that the servers "
     "read as settings, are rejected."},
    {"volumes", "array",
     "Additional volumes, of the types secret, configMap, emptyDir, persistentVolumeClaim, csi, "
     "image and downwardAPI."},
    {"volumeMounts", "array",
     "Where the additional volumes are mounted. They cannot cover the operator's directories."},
    {"initContainers", "array",
     "Containers that run before the server starts. They get no privileges or capabilities."},
    {"sidecars", "array",
     "Containers that run beside the server. They get no privileges or capabilities, and a pod "
     "is ready only while they are."},
    {"startupProbe", "object",
     "The timing of the startup probe. By default it allows 120 failures, 1 second apart."},
    {"livenessProbe", "object",
     "The timing of the liveness probe. By default it allows 6 failures, 10 seconds apart."},
    {"readinessProbe", "object",
     "The timing of the readiness probe. By default it allows 3 failures, 1 second apart."},
});

}  // namespace

void describe(FieldVisitor& v, PodTemplate& pod, LogLevelField level) {
    MetadataTemplate metadata{std::move(pod.labels), std::move(pod.annotations)};
    begin_template(v, "podTemplate", metadata,
                   "Customizations for the pods. A change triggers a rolling restart.");
    pod.labels = std::move(metadata.labels);
    pod.annotations = std::move(metadata.annotations);
    for (const PodField& field : kPodFields) {
        v.passthrough(field.name, pod.spec[std::string(field.name)], field.type, field.doc);
    }
    if (level == LogLevelField::present) {
        v.text("logLevel", pod.log_level,
               {.doc = "The level at which the servers log when they start. Defaults to INFO.",
                .allowed = {"DEBUG", "INFO", "WARN", "ERROR"}});
    }
    v.text("userIds", pod.user_ids,
           {.doc = "Where the user and group IDs come from that securityContext does not set. "
                   "Fixed uses 10001. Platform leaves them to the platform, as OpenShift requires. "
                   "Defaults to Fixed, unless the operator runs with --platform-user-ids.",
            .allowed = {"Fixed", "Platform"}});
    v.end_object();
}

void describe(FieldVisitor& v, ClaimTemplate& claim) {
    begin_template(v, "claimTemplate", claim.metadata,
                   "Customizations for all PersistentVolumeClaims of the nodes. A change restarts "
                   "no pod.");
    v.passthrough("selector", claim.selector, "object",
                  "A label selector for the PersistentVolumes that new claims may bind to.");
    v.text("volumeAttributesClassName", claim.attributes_class,
           {.doc = "The VolumeAttributesClass of the claims. If it is removed, existing claims "
                   "keep theirs.",
            .pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"});
    v.text("snapshotName", claim.snapshot_name,
           {.doc = "The VolumeSnapshot from which a claim is created if its node has never been "
                   "ready. It must contain {claimName}, which stands for the name of the claim.",
            .pattern = "^[-a-z0-9.]*[{]claimName[}][-a-z0-9.]*$"});
    v.end_object();
}

}  // namespace millrace::kube_operator::api
