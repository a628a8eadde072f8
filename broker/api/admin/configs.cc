#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "broker/api/call/access.h"
#include "broker/api/call/config_entries.h"
#include "broker/api/call/handlers.h"
#include "broker/metadata/zk_paths.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::api {
namespace {

using kafka::DescribeConfigsRequest;
using kafka::DescribeConfigsResponse;

// DYNAMIC_BROKER_LOGGER_CONFIG. The protocol has it beside the layers that settings come from.
constexpr auto kLoggerSource = static_cast<settings::ConfigLayer>(6);

// Every name is a group, so the size of the cluster does not bound the response, as it does for topics.
constexpr std::size_t kDescribedGroupsMax = 2000;

bool is_asked(const DescribeConfigsRequest::Resource& resource, const std::string& name) {
    return !resource.configuration_keys || std::ranges::find(*resource.configuration_keys, name) !=
                                               resource.configuration_keys->end();
}

DescribeConfigsResponse::Resource::Config config_to_wire(const ConfigEntry& entry,
                                                         std::int16_t version,
                                                         const DescribeConfigsRequest& request) {
    DescribeConfigsResponse::Resource::Config config;
    config.name = entry.name;
    config.value = entry.value;
    config.read_only = entry.read_only;
    config.is_default = version == 0 && entry.layer == settings::ConfigLayer::fallback;
    config.config_source = static_cast<std::int8_t>(entry.layer);
    config.is_sensitive = entry.sensitive;
    config.config_type = entry.type;
    if (request.include_documentation) {
        config.documentation = entry.doc;
    }
    for (const ConfigSynonym& synonym : entry.synonyms) {
        if (request.include_synonyms) {
            config.synonyms.push_back(
                {synonym.name, synonym.value, static_cast<std::int8_t>(synonym.layer)});
        }
    }
    return config;
}

struct Entries {
    ErrorCode error = ErrorCode::none;
    std::string message;
    std::vector<ConfigEntry> entries;
};

Entries logger_entries(const Services& services, const std::string& broker) {
    if (broker != std::to_string(services.broker_id)) {
        return {ErrorCode::invalid_request,
                fmt::format("Unexpected broker id, expected {} but received '{:.200}'",
                            services.broker_id, broker),
                {}};
    }
    Entries found;
    for (const auto& [logger, level] : services.loggers.levels()) {
        found.entries.push_back({.name = logger, .value = level, .layer = kLoggerSource});
    }
    return found;
}

Entries entries_of(Services& services, const DescribeConfigsRequest::Resource& resource) {
    const std::string& name = resource.resource_name;
    if (resource.resource_type == kTopicResource) {
        if (const Status legal = kafka::check_topic_name(name); !legal) {
            return {ErrorCode::invalid_topic_exception, legal.error().message, {}};
        }
        if (services.metadata.topic(name) == nullptr) {
            return {ErrorCode::unknown_topic_or_partition,
                    fmt::format("The topic '{}' does not exist.", name),
                    {}};
        }
        return {.entries = topic_config_entries(
                    services.config,
                    services.cluster.config_of(controller::paths::topic_entity(name)),
                    services.features.levels())};
    }
    if (resource.resource_type == kBrokerResource) {
        if (name.empty()) {
            return {.entries = all_brokers_config_entries(services.config)};
        }
        if (name != std::to_string(services.broker_id)) {
            return {ErrorCode::invalid_request,
                    fmt::format("this is broker {}: ask the other one for its own settings",
                                services.broker_id),
                    {}};
        }
        return {.entries = broker_config_entries(services.config)};
    }
    if (resource.resource_type == kBrokerLoggerResource) {
        return logger_entries(services, name);
    }
    if (resource.resource_type == kGroupResource) {
        if (name.empty()) {
            return {ErrorCode::invalid_request, "Group name must not be empty", {}};
        }
        return {.entries = group_config_entries(services.config, name)};
    }
    return {
        ErrorCode::invalid_request,
        fmt::format(
            "resource type {} has no settings here; topics (2), brokers (4), their loggers (8) and groups (32) have",
            resource.resource_type),
        {}};
}

// What is known when everything that is asked for has been read again.
void describe_resources(Services& services, const DescribeConfigsRequest& request,
                        const Call<DescribeConfigsRequest>& call,
                        DescribeConfigsResponse& response) {
    const controller::ConfigMap* previous =
        nullptr;  // of the last resource, if it was a whole topic
    for (const auto& resource : request.resources) {
        auto& result = response.results.emplace_back();
        result.resource_type = resource.resource_type;
        result.resource_name = resource.resource_name;
        const bool is_whole_topic = resource.resource_type == kTopicResource &&
                                    !resource.configuration_keys &&
                                    services.metadata.topic(resource.resource_name) != nullptr;
        const controller::ConfigMap* own =
            is_whole_topic ? &services.cluster.config_of(
                                 controller::paths::topic_entity(resource.resource_name))
                           : nullptr;
        // Many topics have the same settings, and working out their entries is costly.
        if (const auto* before = std::exchange(previous, own);
            before != nullptr && own != nullptr && *before == *own) {
            result.configs = response.results[response.results.size() - 2].configs;
            continue;
        }
        const Entries found = entries_of(services, resource);
        result.error_code = wire_code(found.error);
        if (!found.message.empty()) {
            result.error_message = found.message;
        }
        for (const ConfigEntry& entry : found.entries) {
            if (is_asked(resource, entry.name)) {
                result.configs.push_back(config_to_wire(entry, call.version(), request));
            }
        }
    }
    call.respond(response);
}

// A part at a time: beyond its limit, the coordinators' client refuses the requests of everybody.
void refresh_configs(Cluster& cluster, std::set<std::string> entities, runtime::Task then) {
    constexpr int kAtOnce = 250;
    if (entities.empty()) {
        then();
        return;
    }
    runtime::CountDown part;
    for (int i = 0; i < kAtOnce && !entities.empty(); ++i) {
        cluster.refresh_config(std::move(entities.extract(entities.begin()).value()), part.add());
    }
    std::move(part).wait([&cluster, rest = std::move(entities), then = std::move(then)]() mutable {
        refresh_configs(cluster, std::move(rest), std::move(then));
    });
}

}  // namespace

// Settings are shown as they stand in the coordinators: who changed one through another broker asks this one next.
void handle_describe_configs(Services& services, DescribeConfigsRequest request,
                             Call<DescribeConfigsRequest> call) {
    std::set<std::pair<std::int8_t, std::string>> seen;
    std::erase_if(request.resources, [&](const auto& resource) {
        return !seen.emplace(resource.resource_type, resource.resource_name).second;
    });
    const auto response = std::make_shared<DescribeConfigsResponse>();
    const Access access(services, call);
    std::size_t groups = 0;
    std::erase_if(request.resources, [&](const auto& resource) {
        const bool is_excess =
            resource.resource_type == kGroupResource && ++groups > kDescribedGroupsMax;
        const ErrorCode error =
            is_excess ? ErrorCode::invalid_request
                      : access.check_configs(AclOperation::describe_configs, resource.resource_type,
                                             resource.resource_name);
        if (error != ErrorCode::none) {
            response->results.push_back(
                {wire_code(error),
                 is_excess
                     ? fmt::format("Ask for at most {} groups at a time.", kDescribedGroupsMax)
                     : std::string(message_of(error)),
                 resource.resource_type,
                 resource.resource_name,
                 {}});
        }
        return error != ErrorCode::none;
    });
    std::set<std::string> entities;
    for (const auto& resource : request.resources) {
        if (resource.resource_type == kBrokerResource) {
            entities.insert(controller::paths::broker_entity(services.broker_id));
            entities.emplace(controller::paths::kAllBrokersEntity);
        } else if (resource.resource_type == kTopicResource &&
                   services.metadata.topic(resource.resource_name) != nullptr) {
            entities.insert(controller::paths::topic_entity(resource.resource_name));
        } else if (resource.resource_type == kGroupResource && !resource.resource_name.empty()) {
            entities.insert(group_entity(resource.resource_name));
        }
    }
    refresh_configs(services.cluster, std::move(entities),
                    [&services, request = std::move(request), call, response] {
                        describe_resources(services, request, call, *response);
                    });
}

}  // namespace millrace::broker::api
