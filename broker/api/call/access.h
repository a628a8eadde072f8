// How a handler asks whether its client may do something. Without an authorizer the answer is always yes.
#pragma once

#include <string_view>

#include "broker/api/call/exchange.h"
#include "broker/api/call/services.h"
#include "lib/kafka/acl.h"

namespace millrace::broker::api {

using kafka::AclOperation;
using kafka::ResourceType;

// Whether the feature levels allow groups to have settings, and so rights to read and alter them.
bool has_group_settings(const Services& services);

// The rights of the client of one call. It refers to the services and the call, and must not outlive them.
class Access {
 public:
    template <class Request>
    Access(const Services& services, const Call<Request>& call)
        : x_services(services),
          x_principal(call.principal()),
          x_address(call.client_host()),
          x_api(static_cast<kafka::ApiKey>(Request::kApiKey)) {}

    // For work that goes on after the call has been answered.
    Access(const Services& services, const kafka::Principal& principal, const std::string& address,
           kafka::ApiKey api)
        : x_services(services), x_principal(principal), x_address(address), x_api(api) {}

    // False when the broker has no authorizer.
    bool is_checked() const { return x_services.authorization != nullptr; }

    // For what the client has asked for: a denial goes to the audit log.
    bool may(AclOperation operation, ResourceType type, std::string_view name) const {
        return !is_checked() || decide(operation, type, name, true);
    }
    bool may_on_cluster(AclOperation operation) const {
        return may(operation, ResourceType::cluster, kafka::kClusterResource);
    }
    bool may_on_topic(AclOperation operation, std::string_view topic) const {
        return may(operation, ResourceType::topic, topic);
    }
    // For a topic that the request may have named by its id: none, or the error to answer. The name
    // of an unknown id is empty.
    kafka::ErrorCode check_topic(AclOperation operation, std::string_view topic,
                                 bool is_by_id) const {
        if (is_by_id && topic.empty()) {
            return kafka::ErrorCode::unknown_topic_id;
        }
        return may_on_topic(operation, topic) ? kafka::ErrorCode::none
                                              : kafka::ErrorCode::topic_authorization_failed;
    }
    // For filtering a listing, and for a right that another one can stand in for: a denial is not logged.
    bool has(AclOperation operation, ResourceType type, std::string_view name) const {
        return !is_checked() || decide(operation, type, name, false);
    }
    bool has_on_cluster(AclOperation operation) const {
        return has(operation, ResourceType::cluster, kafka::kClusterResource);
    }
    // CREATE on the cluster stands for CREATE on every topic.
    bool may_create_topic(std::string_view topic) const {
        return has_on_cluster(AclOperation::create) || may_on_topic(AclOperation::create, topic);
    }
    // Whether it may do this with some resource of the type.
    bool may_on_any(AclOperation operation, ResourceType type) const;
    // For the settings of a resource of DescribeConfigs and AlterConfigs: none, or the error to answer. Those of a topic or a
    // group need the right on that resource, all others the right on the cluster.
    kafka::ErrorCode check_configs(AclOperation operation, std::int8_t resource_type,
                                   std::string_view name) const;
    // The authorized operations of Metadata, DescribeCluster and DescribeGroups (KIP-430).
    kafka::AclOperations operations(ResourceType type, std::string_view name) const;

 private:
    bool decide(AclOperation operation, ResourceType type, std::string_view name,
                bool log_denial) const;

    const Services& x_services;
    const kafka::Principal& x_principal;
    const std::string& x_address;
    kafka::ApiKey x_api;
};

}  // namespace millrace::broker::api
