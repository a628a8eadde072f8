// ACLs and their filters in the messages of DescribeAcls, CreateAcls and DeleteAcls. A number that means nothing becomes unknown.
#pragma once

#include <utility>

#include "lib/kafka/acl.h"
#include "lib/kafka/security.h"

namespace millrace::kafka {

// Wire: DescribeAclsRequest or DeleteAclsRequest::Filter.
template <class Wire>
AclFilter filter_of(const Wire& wire) {
    return {.type = acl_word<ResourceType>(wire.resource_type_filter),
            .pattern_type = acl_word<PatternType>(wire.pattern_type_filter),
            .name = wire.resource_name_filter,
            .principal = wire.principal_filter,
            .host = wire.host_filter,
            .operation = acl_word<AclOperation>(wire.operation),
            .permission = acl_word<AclPermission>(wire.permission_type)};
}
template <class Wire>
Wire to_wire_filter(const AclFilter& filter) {
    return {.resource_type_filter = std::to_underlying(filter.type),
            .resource_name_filter = filter.name,
            .pattern_type_filter = std::to_underlying(filter.pattern_type),
            .principal_filter = filter.principal,
            .host_filter = filter.host,
            .operation = std::to_underlying(filter.operation),
            .permission_type = std::to_underlying(filter.permission)};
}

// Of any part of a message that has principal, host, operation and permission_type.
template <class Wire>
AclEntry entry_of(const Wire& wire) {
    return {wire.principal, wire.host, acl_word<AclOperation>(wire.operation),
            acl_word<AclPermission>(wire.permission_type)};
}

inline ResourcePattern pattern_of(const DescribeAclsResponse::Resource& resource) {
    return {acl_word<ResourceType>(resource.resource_type),
            acl_word<PatternType>(resource.pattern_type), resource.resource_name};
}

inline AclBinding binding_of(const CreateAclsRequest::Creation& creation) {
    return {{acl_word<ResourceType>(creation.resource_type),
             acl_word<PatternType>(creation.resource_pattern_type), creation.resource_name},
            entry_of(creation)};
}

inline CreateAclsRequest::Creation to_creation(const AclBinding& binding) {
    const auto& [pattern, entry] = binding;
    return {.resource_type = std::to_underlying(pattern.type),
            .resource_name = pattern.name,
            .resource_pattern_type = std::to_underlying(pattern.pattern_type),
            .principal = entry.principal,
            .host = entry.host,
            .operation = std::to_underlying(entry.operation),
            .permission_type = std::to_underlying(entry.permission)};
}

inline DeleteAclsResponse::FilterResult::MatchingAcl to_matching_acl(const AclBinding& binding) {
    CreateAclsRequest::Creation same = to_creation(binding);
    return {0,
            std::nullopt,
            same.resource_type,
            std::move(same.resource_name),
            same.resource_pattern_type,
            std::move(same.principal),
            std::move(same.host),
            same.operation,
            same.permission_type};
}

}  // namespace millrace::kafka
