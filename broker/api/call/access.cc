#include "broker/api/call/access.h"

#include "broker/api/call/authorization.h"
#include "broker/api/call/config_entries.h"

namespace millrace::broker::api {
namespace {

// Exchange::client_host begins with a slash.
std::string_view host_of(std::string_view client_host) {
    return client_host.substr(client_host.find('/') + 1);
}

}  // namespace

bool has_group_settings(const Services& services) {
    return services.features.has(kafka::Feature::group) ||
           services.features.has(kafka::Feature::share);
}

bool Access::decide(AclOperation operation, ResourceType type, std::string_view name,
                    bool log_denial) const {
    Authorization& authorization = *x_services.authorization;
    const acl::Client client{x_principal, host_of(x_address)};
    const bool is_allowed =
        (authorization.authorizer.allowed(client, type, name) & kafka::bit_of(operation)) != 0;
    if (is_allowed || log_denial) {
        authorization.audit.record(
            {client, operation, type, name, kafka::name_of(x_api), is_allowed},
            x_services.loop.now());
    }
    return is_allowed;
}

bool Access::may_on_any(AclOperation operation, ResourceType type) const {
    if (!is_checked()) {
        return true;
    }
    Authorization& authorization = *x_services.authorization;
    const acl::Client client{x_principal, host_of(x_address)};
    const bool is_allowed = authorization.authorizer.allows_any(client, operation, type);
    authorization.audit.record(
        {client, operation, type, std::nullopt, kafka::name_of(x_api), is_allowed},
        x_services.loop.now());
    return is_allowed;
}

kafka::ErrorCode Access::check_configs(AclOperation operation, std::int8_t resource_type,
                                       std::string_view name) const {
    using enum kafka::ErrorCode;
    if (resource_type == kGroupResource) {
        return may(operation, ResourceType::group, name) ? none : group_authorization_failed;
    }
    if (resource_type == kTopicResource) {
        return may_on_topic(operation, name) ? none : topic_authorization_failed;
    }
    return may_on_cluster(operation) ? none : cluster_authorization_failed;
}

kafka::AclOperations Access::operations(ResourceType type, std::string_view name) const {
    kafka::AclOperations all = kafka::operations_of(type);
    if (type == ResourceType::group && !has_group_settings(x_services)) {
        all &= ~(kafka::bit_of(AclOperation::describe_configs) |
                 kafka::bit_of(AclOperation::alter_configs));
    }
    if (!is_checked()) {
        return all;
    }
    return all & x_services.authorization->authorizer.allowed({x_principal, host_of(x_address)},
                                                              type, name);
}

}  // namespace millrace::broker::api
