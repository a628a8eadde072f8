#include "operator/state/console_reader.h"

#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/resources/console.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {

reconcile::ConsoleView read_console(const Caches& caches, const api::KafkaCluster& cluster) {
    const api::Metadata& own = cluster.metadata;
    const kube::ObjectName name{own.namespace_name, resources::console_name(own.name)};
    // An alias of the bootstrap Service may have the same name.
    const auto uid_of = [&](const char* kind) {
        const kube::JsonPtr object = caches.find(kind, name);
        const bool is_own =
            object &&
            kube::text_at(*object, {"metadata", "labels", resources::kLabelConsole}) == own.name;
        return is_own ? kube::text_at(*object, {"metadata", "uid"}) : "";
    };
    reconcile::ConsoleView view{.pod_uid = uid_of("Pod"),
                                .config_map_uid = uid_of("ConfigMap"),
                                .service_uid = uid_of("Service")};
    for (const char* kind : {"Pod", "ConfigMap", "Service"}) {
        if (const std::string uid = uid_of(kind);
            !uid.empty() &&
            kube::value_at(*caches.find(kind, name), {"metadata", "ownerReferences"}).empty()) {
            view.unowned[kind] = uid;
        }
    }
    if (!view.pod_uid.empty()) {
        const reconcile::PodView pod = read_pod(*caches.find("Pod", name));
        view.hash = pod.settings_hash;
        view.is_ready = pod.ready;
        view.is_deleting = pod.deleting;
        view.has_ended = pod.phase == "Failed" || pod.phase == "Succeeded";
    }
    const api::ConsoleSpec& spec = cluster.spec.console;
    const std::string identity = cluster.spec.ensemble.empty()
                                     ? reconcile::access_secret_name(own.name)
                                     : reconcile::client_secret_name(cluster.spec.ensemble);
    for (const std::string& secret :
         {spec.user, own.name + "-cluster-ca-cert", spec.uses_broker_identity ? identity : ""}) {
        const kube::JsonPtr object = caches.find("Secret", {own.namespace_name, secret});
        view.secret_versions +=
            object ? kube::text_at(*object, {"metadata", "resourceVersion"}) + "," : ",";
    }
    return view;
}

}  // namespace millrace::kube_operator::server
