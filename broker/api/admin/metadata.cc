#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "broker/api/call/access.h"
#include "broker/api/call/backups.h"
#include "broker/api/call/config_entries.h"
#include "broker/api/call/handlers.h"
#include "lib/base/collections.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

using kafka::DescribeTopicPartitionsRequest;
using kafka::MetadataRequest;
using kafka::MetadataResponse;

constexpr Duration kClusterWaitMax = 10s;
constexpr Duration kClusterCheckEvery = 20ms;

// A broker that has just started knows no brokers and no topics, and clients would believe that.
// The request waits for the controller's first metadata, with the client's later requests behind
// it. When the wait is over, the connection is closed, so that the client asks another broker.
template <class Request>
void await_cluster(Services& services, const Call<Request>& call, Instant deadline,
                   runtime::Task answer) {
    const auto check = [&services, call, deadline](runtime::Task& then) {
        if (!services.metadata.all_brokers().empty()) {
            then();
            call.hold_requests(false);
        } else if (services.loop.now() >= deadline) {
            call.refuse({Errc::busy, "no controller has told this broker of the cluster yet"});
        } else {
            await_cluster(services, call, deadline, std::move(then));
        }
    };
    const runtime::TimerId timer = services.loop.run_after(
        kClusterCheckEvery, [check, answer = std::move(answer)]() mutable { check(answer); });
    call.when_gone([&loop = services.loop, timer] { loop.cancel(timer); });
}

template <class Request>
void when_cluster_is_known(Services& services, Request request, const Call<Request>& call,
                           void (*answer)(Services&, const Request&, const Call<Request>&)) {
    if (!services.metadata.all_brokers().empty()) {
        answer(services, request, call);
        return;
    }
    call.hold_requests(true);
    await_cluster(services, call, services.loop.now() + kClusterWaitMax,
                  [&services, request = std::move(request), call, answer] {
                      answer(services, request, call);
                  });
}

MetadataResponse::Topic describe_topic(Services& services, const Call<MetadataRequest>& call,
                                       const std::string& name,
                                       const controller::CachedTopic& topic) {
    MetadataResponse::Topic answer;
    answer.name = name;
    answer.topic_id = topic.id;
    answer.is_internal = kafka::is_internal_topic(name);
    const auto partitions =
        services.metadata.view(topic, {.listener = call.listener(),
                                       .unavailable_endpoints_are_errors = call.version() == 0,
                                       .missing_listener_is_error = call.version() >= 6});
    for (const controller::PartitionView& partition : partitions) {
        answer.partitions.push_back({.error_code = wire_code(partition.error),
                                     .partition_index = partition.partition,
                                     .leader_id = partition.leader,
                                     .leader_epoch = partition.leader_epoch,
                                     .replica_nodes = partition.replicas,
                                     .isr_nodes = partition.isr,
                                     .offline_replicas = partition.offline_replicas});
    }
    return answer;
}

MetadataResponse::Topic missing(std::optional<std::string> name, const kafka::Uuid& id,
                                ErrorCode error) {
    MetadataResponse::Topic answer;
    answer.error_code = wire_code(error);
    answer.name = std::move(name);
    answer.topic_id = id;
    answer.is_internal = answer.name && kafka::is_internal_topic(*answer.name);
    return answer;
}

// The same for a topic that exists and for one that does not.
MetadataResponse::Topic refused(std::optional<std::string> name, const kafka::Uuid& id) {
    MetadataResponse::Topic answer =
        missing(std::move(name), id, ErrorCode::topic_authorization_failed);
    answer.is_internal = false;
    return answer;
}

MetadataResponse::Topic describe_by_id(Services& services, const Call<MetadataRequest>& call,
                                       const kafka::Uuid& id) {
    const std::string* name = services.metadata.topic_name(id);
    if (name == nullptr) {
        return missing(std::nullopt, id, ErrorCode::unknown_topic_id);
    }
    if (!Access(services, call).may_on_topic(AclOperation::describe, *name)) {
        return refused(std::nullopt, id);
    }
    return describe_topic(services, call, *name, *services.metadata.topic(*name));
}

// Topics by name; those that are not there are put up for creation when the client and the broker allow it.
void describe_asked(Services& services, const MetadataRequest& request,
                    const Call<MetadataRequest>& call, MetadataResponse& response) {
    const bool creates = (call.version() < 4 || request.allow_auto_topic_creation) &&
                         services.config.values().create_topics;
    // A client that waits for a topic that cannot be created is told so.
    const bool has_brokers = std::cmp_greater_equal(services.metadata.all_brokers().size(),
                                                    services.config.values().replication_factor);
    const Access access(services, call);
    std::vector<controller::TopicSpec> to_create;
    std::set<std::pair<std::string_view, std::string_view>> seen;  // names and ids
    for (const auto& asked : *request.topics) {
        const std::string_view asked_name = asked.name ? std::string_view(*asked.name) : "";
        if (!seen.emplace(asked_name, as_text(asked.topic_id.bytes)).second) {
            continue;  // Kafka makes a set of them, too
        }
        const bool by_id = !asked.name.has_value() || !asked.topic_id.is_zero();
        if (by_id) {
            response.topics.push_back(describe_by_id(services, call, asked.topic_id));
            continue;
        }
        const std::string& name = *asked.name;
        if (!access.may_on_topic(AclOperation::describe, name)) {
            response.topics.push_back(refused(name, {}));
        } else if (const controller::CachedTopic* topic = services.metadata.topic(name)) {
            response.topics.push_back(describe_topic(services, call, name, *topic));
        } else if (services.backups != nullptr && services.backups->is_closed()) {
            response.topics.push_back(missing(name, {}, ErrorCode::leader_not_available));
        } else if (creates && !access.may_create_topic(name)) {
            response.topics.push_back(missing(name, {}, ErrorCode::topic_authorization_failed));
        } else if (!kafka::check_topic_name(name)) {
            response.topics.push_back(missing(name, {}, ErrorCode::invalid_topic_exception));
        } else if (creates && !kafka::is_internal_topic(name) && !has_brokers) {
            response.topics.push_back(missing(name, {}, ErrorCode::invalid_replication_factor));
        } else if (creates && !kafka::is_internal_topic(name)) {
            to_create.push_back({.name = name});
            response.topics.push_back(missing(name, {}, ErrorCode::leader_not_available));
        } else {
            response.topics.push_back(missing(name, {}, ErrorCode::unknown_topic_or_partition));
        }
    }
    if (!to_create.empty()) {
        services.cluster.create_topics(std::move(to_create),
                                       {.timeout_ms = 0, .automatic = true, .by = call.asker()},
                                       [](const std::vector<TopicOutcome>&) {});
    }
}

kafka::AclOperations cluster_operations(const Access& access) {
    return access.may_on_cluster(AclOperation::describe)
               ? access.operations(ResourceType::cluster, kafka::kClusterResource)
               : 0;
}

void add_authorized_operations(const Access& access, const MetadataRequest& request,
                               MetadataResponse& response) {
    if (request.include_cluster_authorized_operations) {
        response.cluster_authorized_operations = cluster_operations(access);
    }
    if (!request.include_topic_authorized_operations) {
        return;
    }
    for (MetadataResponse::Topic& topic : response.topics) {
        if (topic.name && topic.error_code != wire_code(ErrorCode::topic_authorization_failed)) {
            topic.topic_authorized_operations = access.operations(ResourceType::topic, *topic.name);
        }
    }
}

// A listener that no broker advertises gets the topics without brokers, as in Kafka.
void answer_metadata(Services& services, const MetadataRequest& request,
                     const Call<MetadataRequest>& call) {
    MetadataResponse response;
    for (const controller::BrokerView& broker : services.metadata.brokers(call.listener())) {
        response.brokers.push_back({broker.id, broker.host, broker.port, broker.rack});
    }
    response.cluster_id = services.cluster_id;
    response.controller_id = services.metadata.controller_id();
    const bool all = !request.topics || (call.version() == 0 && request.topics->empty());
    const Access access(services, call);
    if (all) {
        for (const auto& [name, topic] : services.metadata.topics()) {
            if (access.has(AclOperation::describe, ResourceType::topic, name)) {
                response.topics.push_back(describe_topic(services, call, name, topic));
            }
        }
    } else {
        describe_asked(services, request, call, response);
    }
    add_authorized_operations(access, request, response);
    if (call.version() < 12) {
        for (MetadataResponse::Topic& topic : response.topics) {
            topic.name = topic.name.value_or("");
        }
    }
    call.respond(response);
}

void answer_describe_cluster(Services& services, const kafka::DescribeClusterRequest& request,
                             const Call<kafka::DescribeClusterRequest>& call) {
    kafka::DescribeClusterResponse response;
    response.endpoint_type = request.endpoint_type;
    if (request.endpoint_type != 1) {
        response.error_code =
            wire_code(request.endpoint_type == 2 ? ErrorCode::mismatched_endpoint_type
                                                 : ErrorCode::unsupported_endpoint_type);
        response.error_message = "only brokers (endpoint type 1) are known here";
        call.respond(response);
        return;
    }
    for (const controller::BrokerView& broker : services.metadata.brokers(call.listener())) {
        response.brokers.push_back({broker.id, broker.host, broker.port, broker.rack});
    }
    response.cluster_id = services.cluster_id;
    response.controller_id = services.metadata.controller_id();
    if (request.include_cluster_authorized_operations) {
        response.cluster_authorized_operations = cluster_operations(Access(services, call));
    }
    call.respond(response);
}

// One response to DescribeTopicPartitions. Topics are added in the order of their names.
class PartitionPage {
 public:
    PartitionPage(const Services& services, const DescribeTopicPartitionsRequest& request,
                  const Call<DescribeTopicPartitionsRequest>& call)
        : x_services(services),
          x_call(call),
          x_start(request.cursor.value_or(kafka::PartitionCursor())),
          x_room(static_cast<std::size_t>(
              std::clamp(request.response_partition_limit, 1,
                         services.config.values().described_partitions_max))) {}

    const kafka::PartitionCursor& start() const { return x_start; }
    bool is_full() const { return x_response.next_cursor.has_value(); }
    // Adds as many partitions as fit, of a topic that the client may describe.
    void add(const std::string& name);
    void refuse(const std::string& name, ErrorCode error) {
        x_response.topics.push_back({.error_code = wire_code(error), .name = name});
    }
    void send() { x_call.respond(x_response); }

 private:
    const Services& x_services;
    const Call<DescribeTopicPartitionsRequest>& x_call;
    kafka::PartitionCursor x_start;
    std::size_t x_room;
    kafka::DescribeTopicPartitionsResponse x_response;
};

void PartitionPage::add(const std::string& name) {
    if (x_room == 0) {
        x_response.next_cursor = kafka::PartitionCursor{name, 0};
        return;
    }
    auto& answer = x_response.topics.emplace_back();
    answer.name = name;
    answer.is_internal = kafka::is_internal_topic(name);
    answer.topic_authorized_operations =
        Access(x_services, x_call).operations(ResourceType::topic, name);
    const controller::CachedTopic* topic = x_services.metadata.topic(name);
    if (topic == nullptr) {
        answer.error_code =
            wire_code(kafka::check_topic_name(name) ? ErrorCode::unknown_topic_or_partition
                                                    : ErrorCode::invalid_topic_exception);
        return;
    }
    answer.topic_id = topic->id;
    // One partition more than fits is where the next page begins.
    auto partitions = x_services.metadata.view(
        *topic, {.listener = x_call.listener(),
                 .first_partition = name == x_start.topic_name ? x_start.partition_index : 0,
                 .partitions_max = x_room + 1});
    if (partitions.size() > x_room) {
        x_response.next_cursor = kafka::PartitionCursor{name, partitions.back().partition};
        partitions.pop_back();
    }
    x_room -= partitions.size();
    for (controller::PartitionView& partition : partitions) {
        // The znodes have no place for eligible leader replicas, so there are none.
        answer.partitions.push_back({.partition_index = partition.partition,
                                     .leader_id = partition.leader,
                                     .leader_epoch = partition.leader_epoch,
                                     .replica_nodes = std::move(partition.replicas),
                                     .isr_nodes = std::move(partition.isr),
                                     .eligible_leader_replicas = std::vector<std::int32_t>(),
                                     .last_known_elr = std::vector<std::int32_t>(),
                                     .offline_replicas = std::move(partition.offline_replicas)});
    }
}

void answer_describe_topic_partitions(Services& services,
                                      const DescribeTopicPartitionsRequest& request,
                                      const Call<DescribeTopicPartitionsRequest>& call) {
    PartitionPage page(services, request, call);
    const Access access(services, call);
    const auto named =
        to_set<std::string>(request.topics, [](const auto& topic) { return topic.name; });
    const std::string& first = page.start().topic_name;
    if (page.start().partition_index < 0 ||
        (request.cursor && !named.empty() && !named.contains(first))) {
        for (const std::string& name : named) {
            page.refuse(name, ErrorCode::invalid_request);
        }
    } else if (named.empty()) {
        const auto& topics = services.metadata.topics();
        for (auto at = topics.lower_bound(first); at != topics.end() && !page.is_full(); ++at) {
            if (access.has(AclOperation::describe, ResourceType::topic, at->first)) {
                page.add(at->first);
            }
        }
    } else {
        // Forbidden topics are reported from the cursor on, even beyond the end of the page, as in Kafka.
        for (auto at = named.lower_bound(first); at != named.end(); ++at) {
            if (!access.may_on_topic(AclOperation::describe, *at)) {
                page.refuse(*at, ErrorCode::topic_authorization_failed);
            } else if (!page.is_full()) {
                page.add(*at);
            }
        }
    }
    page.send();
}

void answer_list_config_resources(Services& services,
                                  const kafka::ListConfigResourcesRequest& request,
                                  const Call<kafka::ListConfigResourcesRequest>& call) {
    constexpr std::int8_t kClientMetricsResource = 16;  // of which this broker has none
    constexpr std::array kListedTypes{kGroupResource, kClientMetricsResource, kBrokerLoggerResource,
                                      kBrokerResource, kTopicResource};
    const auto is_known = [&](std::int8_t type) {
        return std::ranges::count(kListedTypes, type) > 0;
    };
    const auto is_wanted = [&](std::int8_t type) {
        return call.version() > 0 && (request.resource_types.empty() ||
                                      std::ranges::count(request.resource_types, type) > 0);
    };
    kafka::ListConfigResourcesResponse response;
    if (!std::ranges::all_of(request.resource_types, is_known)) {
        response.error_code = wire_code(ErrorCode::unsupported_version);
        call.respond(response);
        return;
    }
    if (is_wanted(kGroupResource)) {
        for (const auto& [group_id, own] : services.config.group_overrides()) {
            response.config_resources.push_back({group_id, kGroupResource});
        }
    }
    for (const std::int8_t type : {kBrokerLoggerResource, kBrokerResource}) {
        if (is_wanted(type)) {
            for (const controller::BrokerView& broker :
                 services.metadata.brokers(call.listener())) {
                response.config_resources.push_back({std::to_string(broker.id), type});
            }
        }
    }
    if (is_wanted(kTopicResource)) {
        for (const auto& [name, topic] : services.metadata.topics()) {
            response.config_resources.push_back({name, kTopicResource});
        }
    }
    call.respond(response);
}

}  // namespace

void handle_list_config_resources(Services& services, kafka::ListConfigResourcesRequest request,
                                  Call<kafka::ListConfigResourcesRequest> call) {
    when_cluster_is_known(services, std::move(request), call, answer_list_config_resources);
}

void handle_describe_topic_partitions(Services& services, DescribeTopicPartitionsRequest request,
                                      Call<DescribeTopicPartitionsRequest> call) {
    when_cluster_is_known(services, std::move(request), call, answer_describe_topic_partitions);
}

void handle_metadata(Services& services, MetadataRequest request, Call<MetadataRequest> call) {
    when_cluster_is_known(services, std::move(request), call, answer_metadata);
}

void handle_describe_cluster(Services& services, kafka::DescribeClusterRequest request,
                             Call<kafka::DescribeClusterRequest> call) {
    when_cluster_is_known(services, request, call, answer_describe_cluster);
}

}  // namespace millrace::broker::api
