#include <array>

#include "lib/base/text.h"
#include "operator/local/apiserver/resource_registry.h"

namespace millrace::kube_operator::local {
namespace {

constexpr unsigned kNamespaced = 1;
constexpr unsigned kHasStatus = 2;
constexpr unsigned kAbsent = 4;  // Handling::absent
constexpr unsigned kReview = 8;  // Handling::review

// Every built-in kind is served in version v1. Lists of names are separated by spaces.
struct KindRow {
    const char* group;
    const char* plural;
    const char* kind;
    unsigned traits = 0;
    const char* short_names = "";
    const char* categories = "";
};

constexpr const char* kRbac = "rbac.authorization.k8s.io";
constexpr const char* kAuthorization = "authorization.k8s.io";

constexpr auto kKindRows = std::to_array<KindRow>({
    {"", "configmaps", "ConfigMap", kNamespaced, "cm"},
    {"", "events", "Event", kNamespaced, "ev"},
    {"", "namespaces", "Namespace", kHasStatus, "ns"},
    {"", "nodes", "Node", kHasStatus, "no"},
    {"", "persistentvolumeclaims", "PersistentVolumeClaim", kNamespaced | kHasStatus, "pvc"},
    {"", "pods", "Pod", kNamespaced | kHasStatus, "po", "all"},
    {"", "secrets", "Secret", kNamespaced},
    {"", "serviceaccounts", "ServiceAccount", kNamespaced, "sa"},
    {"", "services", "Service", kNamespaced | kHasStatus, "svc", "all"},
    {"apiextensions.k8s.io", "customresourcedefinitions", "CustomResourceDefinition", kHasStatus,
     "crd crds", "api-extensions"},
    {"coordination.k8s.io", "leases", "Lease", kNamespaced},
    {"policy", "poddisruptionbudgets", "PodDisruptionBudget", kNamespaced | kHasStatus, "pdb"},
    {"networking.k8s.io", "networkpolicies", "NetworkPolicy", kNamespaced, "netpol"},
    {"networking.k8s.io", "ingresses", "Ingress", kNamespaced | kHasStatus, "ing"},
    {kRbac, "roles", "Role", kNamespaced},
    {kRbac, "rolebindings", "RoleBinding", kNamespaced},
    {kRbac, "clusterroles", "ClusterRole"},
    {kRbac, "clusterrolebindings", "ClusterRoleBinding"},

    // Clients list these kinds in passing (apply --prune, describe, cluster-info dump).
    {"", "endpoints", "Endpoints", kAbsent | kNamespaced, "ep"},
    {"", "limitranges", "LimitRange", kAbsent | kNamespaced, "limits"},
    {"", "persistentvolumes", "PersistentVolume", kAbsent, "pv"},
    {"", "replicationcontrollers", "ReplicationController", kAbsent | kNamespaced, "rc", "all"},
    {"", "resourcequotas", "ResourceQuota", kAbsent | kNamespaced, "quota"},
    {"apps", "daemonsets", "DaemonSet", kAbsent | kNamespaced, "ds", "all"},
    {"apps", "deployments", "Deployment", kAbsent | kNamespaced, "deploy", "all"},
    {"apps", "replicasets", "ReplicaSet", kAbsent | kNamespaced, "rs", "all"},
    {"apps", "statefulsets", "StatefulSet", kAbsent | kNamespaced, "sts", "all"},
    {"batch", "cronjobs", "CronJob", kAbsent | kNamespaced, "cj", "all"},
    {"batch", "jobs", "Job", kAbsent | kNamespaced, "", "all"},
    {"storage.k8s.io", "storageclasses", "StorageClass", kAbsent, "sc"},

    {"authentication.k8s.io", "selfsubjectreviews", "SelfSubjectReview", kReview},
    {kAuthorization, "localsubjectaccessreviews", "LocalSubjectAccessReview",
     kReview | kNamespaced},
    {kAuthorization, "selfsubjectaccessreviews", "SelfSubjectAccessReview", kReview},
    {kAuthorization, "selfsubjectrulesreviews", "SelfSubjectRulesReview", kReview},
    {kAuthorization, "subjectaccessreviews", "SubjectAccessReview", kReview},
});

// The columns that follow the name. A kind that is not listed shows only its age.
struct ColumnRow {
    std::string_view kind;
    const char* name;
    const char* path;
    int priority = 0;
};

constexpr auto kColumnRows = std::to_array<ColumnRow>({
    {"ConfigMap", "Data", "@data"},
    {"ConfigMap", "Age", "@age"},
    {"Event", "Last Seen", "@last-seen"},
    {"Event", "Type", ".type"},
    {"Event", "Reason", ".reason"},
    {"Event", "Object", "@event-object"},
    {"Event", "Source", "@event-source", 1},
    {"Event", "Message", ".message"},
    {"Event", "First Seen", "@first-seen", 1},
    {"Event", "Count", "@event-count", 1},
    {"Event", "Name", ".metadata.name", 1},
    {"Namespace", "Status", ".status.phase"},
    {"Namespace", "Age", "@age"},
    {"Node", "Status", "@node-status"},
    {"Node", "Roles", "@node-roles"},
    {"Node", "Age", "@age"},
    {"Node", "Version", ".status.nodeInfo.kubeletVersion"},
    {"PersistentVolumeClaim", "Status", ".status.phase"},
    {"PersistentVolumeClaim", "Volume", ".spec.volumeName"},
    {"PersistentVolumeClaim", "Capacity", ".status.capacity.storage"},
    {"PersistentVolumeClaim", "Access Modes", "@access-modes"},
    {"PersistentVolumeClaim", "StorageClass", ".spec.storageClassName"},
    {"PersistentVolumeClaim", "Age", "@age"},
    {"Pod", "Ready", "@pod-ready"},
    {"Pod", "Status", "@pod-status"},
    {"Pod", "Restarts", "@pod-restarts"},
    {"Pod", "Age", "@age"},
    {"Pod", "IP", ".status.podIP", 1},
    {"Pod", "Node", ".spec.nodeName", 1},
    {"Secret", "Type", ".type"},
    {"Secret", "Data", "@data"},
    {"Secret", "Age", "@age"},
    {"ServiceAccount", "Secrets", "@secrets"},
    {"ServiceAccount", "Age", "@age"},
    {"Service", "Type", "@service-type"},
    {"Service", "Cluster-IP", "@cluster-ip"},
    {"Service", "External-IP", "@external-ip"},
    {"Service", "Port(s)", "@service-ports"},
    {"Service", "Age", "@age"},
    {"Service", "Selector", "@service-selector", 1},
    {"CustomResourceDefinition", "Created At", ".metadata.creationTimestamp"},
    {"Lease", "Holder", ".spec.holderIdentity"},
    {"Lease", "Age", "@age"},
    {"PodDisruptionBudget", "Min Available", "@pdb-min"},
    {"PodDisruptionBudget", "Max Unavailable", "@pdb-max"},
    {"PodDisruptionBudget", "Allowed Disruptions", "@pdb-allowed"},
    {"PodDisruptionBudget", "Age", "@age"},
    {"Role", "Created At", ".metadata.creationTimestamp"},
    {"ClusterRole", "Created At", ".metadata.creationTimestamp"},
});

// The fields that a selector may name, as in pkg/apis/core/v1/conversion.go of Kubernetes.
constexpr auto kSelectable = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"Pod",
     "spec.nodeName spec.restartPolicy spec.schedulerName spec.serviceAccountName "
     "spec.hostNetwork status.phase status.podIP status.podIPs status.nominatedNodeName"},
    {"Event",
     "involvedObject.kind involvedObject.namespace involvedObject.name involvedObject.uid "
     "involvedObject.apiVersion involvedObject.resourceVersion involvedObject.fieldPath "
     "reason reportingComponent source.component type"},
    {"Namespace", "status.phase"},
    {"Node", "spec.unschedulable"},
    {"Service", "spec.clusterIP spec.type"},
    {"Secret", "type"},
});

std::vector<PrinterColumn> columns_of(std::string_view kind) {
    std::vector<PrinterColumn> columns;
    // The columns of an Event begin with its age, and its name comes last.
    if (kind != "Event") {
        columns.push_back({"Name", "string", ".metadata.name", 0, {}, "name"});
    }
    for (const ColumnRow& row : kColumnRows) {
        if (row.kind == kind) {
            columns.push_back({row.name, "string", row.path, row.priority});
        }
    }
    if (columns.size() == 1) {
        columns.push_back({"Age", "string", "@age"});
    }
    return columns;
}

}  // namespace

std::vector<ResourceInfo> built_in_resources() {
    std::vector<ResourceInfo> all;
    for (const KindRow& row : kKindRows) {
        ResourceInfo& info = all.emplace_back();
        info.group = row.group;
        info.version = "v1";
        info.plural = row.plural;
        info.kind = row.kind;
        info.singular = lower_case(info.kind);
        info.list_kind = info.kind + "List";
        info.namespaced = (row.traits & kNamespaced) != 0;
        info.has_status = (row.traits & kHasStatus) != 0;
        info.handling = (row.traits & kAbsent) != 0   ? Handling::absent
                        : (row.traits & kReview) != 0 ? Handling::review
                                                      : Handling::stored;
        info.short_names = words_of(row.short_names, " ");
        info.categories = words_of(row.categories, " ");
        info.columns = columns_of(info.kind);
        for (const auto& [kind, fields] : kSelectable) {
            if (kind == info.kind) {
                info.selectable = words_of(fields, " ");
            }
        }
    }
    return all;
}

}  // namespace millrace::kube_operator::local
