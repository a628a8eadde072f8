#include "operator/state/network_reader.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/state/resource_reader.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

std::string listing_problem(const kube::ResourceType& type, const Error& error) {
    if (error.code == Errc::not_found) {
        return fmt::format(
            "this Kubernetes cluster has no kind {} in {}, so the listener cannot be reached: "
            "install its CRD, or choose another type in spec.listeners",
            type.kind, type.group);
    }
    return fmt::format("the operator cannot list {}.{}, so it creates and deletes none{}: {}",
                       type.plural, type.group,
                       error.code == Errc::invalid_argument
                           ? "; the chart's rbac.routes grants the permission"
                           : "",
                       error.message);
}

// One call of list_routes, kept alive by the request under way.
struct RouteListing : std::enable_shared_from_this<RouteListing> {
    RouteListing(kube::Client& client, kube::ListScope scope, RoutesListed then)
        : client(client), scope(std::move(scope)), then(std::move(then)) {}

    // Asks for each version of a kind until the API server knows one.
    void next() {
        while (!types.empty() && listed.by_kind.contains(types.front()->kind) &&
               !listed.by_kind.at(types.front()->kind).is_absent) {
            types.erase(types.begin());
        }
        if (types.empty()) {
            then(std::move(listed));
            return;
        }
        const kube::ResourceType* type = types.front();
        types.erase(types.begin());
        client.list(*type, scope,
                    [self = shared_from_this(), type](const Result<kube::JsonPtr>& list) {
                        self->take(*type, list);
                    });
    }

    void take(const kube::ResourceType& type, const Result<kube::JsonPtr>& list) {
        if (!list && kube::is_overload(list.error())) {
            then(fail(list.error()));
            return;
        }
        reconcile::RoutesOfKind& routes = listed.by_kind[type.kind];
        routes = {.api_version = type.api_version()};
        if (!list) {
            routes.problem = listing_problem(type, list.error());
            routes.is_absent = list.error().code == Errc::not_found;
            next();
            return;
        }
        for (nlohmann::json object : kube::value_at(**list, {"items"})) {
            reconcile::ServiceView& view = routes.objects[kube::name_of(object).name];
            view = read_service(object);
            view.ingress = kube::text_at(object, {"spec", "host"});
            object["apiVersion"] = routes.api_version;
            object["kind"] = type.kind;
            listed.objects.push_back(std::make_shared<const nlohmann::json>(std::move(object)));
        }
        next();
    }

    kube::Client& client;
    kube::ListScope scope;
    RoutesListed then;
    std::vector<const kube::ResourceType*> types;  // not asked for yet
    ListedRoutes listed;
};

}  // namespace

reconcile::NetworkObjects network_objects(const Caches& caches, const kube::ObjectName& cluster,
                                          resources::Role role) {
    const auto label = [](const kube::JsonPtr& object, std::string_view key) {
        return kube::text_at(*object, {"metadata", "labels", key});
    };
    const auto is_of_nodes = [&](const kube::JsonPtr& object) {
        return object && label(object, resources::kLabelCluster) == cluster.name &&
               label(object, resources::kLabelRole) == name_of(role);
    };
    reconcile::NetworkObjects objects;
    for (const kube::JsonPtr& service : caches.all("Service", cluster.name_space, cluster.name)) {
        if (is_of_nodes(service) && !label(service, resources::kLabelAlias).empty()) {
            objects.aliases[kube::name_of(*service).name] =
                kube::text_at(*service, {"metadata", "uid"});
        }
    }
    const kube::JsonPtr policy = caches.find(
        "NetworkPolicy", {cluster.name_space, resources::nodes_service(cluster.name, role)});
    if (is_of_nodes(policy)) {
        objects.policy_uid = kube::text_at(*policy, {"metadata", "uid"});
    }
    return objects;
}

void list_routes(kube::Client& client, const kube::ObjectName& cluster,
                 const std::set<std::string>& kinds, RoutesListed then) {
    const std::string selector =
        fmt::format("{},{}={},{}", kManagedSelector, resources::kLabelCluster, cluster.name,
                    resources::kLabelListener);
    const auto listing = std::make_shared<RouteListing>(
        client, kube::ListScope{.name_space = cluster.name_space, .label_selector = selector},
        std::move(then));
    for (const std::string& kind : kinds) {
        std::ranges::copy(versions_of(kind), std::back_inserter(listing->types));
    }
    listing->next();
}

}  // namespace millrace::kube_operator::server
