// The part of a KafkaCluster that asks for a schema registry.
#pragma once

#include <string>

#include "operator/api/listener.h"
#include "operator/api/node_templates.h"

namespace millrace::kube_operator::api {

inline constexpr std::int64_t kRegistryReplicasMax = 16;
inline constexpr const char* kSchemasTopic = "_schemas";
inline constexpr const char* kSchemaIdsTopic = "__millrace-registry-_schemas";

struct RegistrySpec {
    bool is_given = false;
    bool is_enabled = true;
    std::int64_t replicas = 2;
    std::string compatibility;  // empty: BACKWARD
    std::string listener;       // whose logins callers use; empty: the first that has any
    bool allows_anonymous = false;
    bool is_plaintext = false;
    std::string peers;      // JSON list of NetworkPolicyPeer; empty: everybody
    std::string resources;  // JSON; empty: the defaults
    PodTemplate pod;
    bool takes_certificates = false;  // of clients, besides the logins of the listener
    ListenerCertificate certificate{};
    std::vector<std::string> alternative_names{};
    std::string route_type{};  // as ListenerSpec::type; empty: there is no route
    ListenerRoutes route{};    // only the part for the bootstrap Service is used

    bool is_wanted() const { return is_given && is_enabled; }
};

struct RegistryStatus {
    std::string url;
    std::string replicas_summary;  // "2/2"
    std::string listener{};
};

void describe(FieldVisitor& visitor, RegistrySpec& registry);
void describe(FieldVisitor& visitor, RegistryStatus& registry);
void describe_compatibility(FieldVisitor& visitor, std::string& level, std::string_view doc);

}  // namespace millrace::kube_operator::api
