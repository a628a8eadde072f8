#include "operator/clients/topic_link.h"

#include <algorithm>
#include <span>

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/kafka/admin/link_admin.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/metadata.h"
#include "lib/kafka/topics.h"
#include "lib/runtime/version.h"
#include "lib/tls/network.h"

namespace millrace::kube_operator::server {
namespace {

using kafka::ErrorCode;
using reconcile::ObservedTopic;

constexpr std::int8_t kTopicResource = 2;
constexpr std::int8_t kBrokerResource = 4;
constexpr std::int8_t kSetForTopic =
    1;  // config_source of a value that was set for the topic itself
constexpr std::int8_t kOperationSet = 0;
constexpr std::int8_t kOperationDelete = 1;
constexpr std::int32_t kTimeoutMillis = 8000;
// Each request costs the coordinators several syncs, however few topics it has.
constexpr Duration kBetweenCreations = 250ms;

std::unexpected<TopicRefusal> unreachable(const Error& error) {
    return std::unexpected(TopicRefusal{true, "ClusterUnreachable", error.message});
}

std::unexpected<TopicRefusal> refused(ErrorCode code, const std::optional<std::string>& message) {
    const bool has_message = message && !message->empty();
    return std::unexpected(TopicRefusal{false, reason_of(code),
                                        has_message ? *message : std::string(message_of(code))});
}

// The error of the one topic that was asked about.
template <class Items>
std::expected<void, TopicRefusal> topic_verdict(const Items& items,
                                                ErrorCode accepted = ErrorCode::none) {
    if (items.empty()) {
        return refused(ErrorCode::unknown_server_error, "the broker said nothing about the topic");
    }
    const ErrorCode code = kafka::error_from_wire(items.front().error_code);
    if (code == ErrorCode::none || code == accepted) {
        return {};
    }
    return refused(code, items.front().error_message);
}

// The item of a response that is about a topic; empty when there is none.
template <class Item, class Name>
std::span<const Item> about(const std::vector<Item>& items, const std::string& topic,
                            Name Item::* name) {
    const auto found =
        std::ranges::find_if(items, [&](const Item& item) { return item.*name == topic; });
    return {found, found == items.end() ? found : found + 1};
}

// The items at the front that go into one request, which names no topic twice.
template <class Item>
std::vector<Item> take_batch(std::deque<Item>& waiting) {
    std::vector<Item> batch;
    std::set<std::string> names;
    while (!waiting.empty() && batch.size() < TopicLink::kBatchMax &&
           names.insert(waiting.front().name).second) {
        batch.push_back(std::move(waiting.front()));
        waiting.pop_front();
    }
    return batch;
}

// Makes the client look for the controller again when the broker asked is none.
template <class Items>
ErrorCode controller_error(const Items& items) {
    for (const auto& item : items) {
        if (kafka::error_from_wire(item.error_code) == ErrorCode::not_controller) {
            return ErrorCode::not_controller;
        }
    }
    return ErrorCode::none;
}

ObservedTopic observed_of(const kafka::MetadataResponseTopic& topic) {
    ObservedTopic observed;
    observed.topic_id = topic.topic_id.is_zero() ? "" : topic.topic_id.to_string();
    observed.partitions = static_cast<std::int64_t>(topic.partitions.size());
    for (const auto& partition : topic.partitions) {
        observed.replicas =
            std::max(observed.replicas, static_cast<std::int64_t>(partition.replica_nodes.size()));
        observed.is_uneven = observed.is_uneven || partition.replica_nodes.size() !=
                                                       topic.partitions[0].replica_nodes.size();
    }
    return observed;
}

TopicLink::Observation find_topic(const kafka::MetadataResponse& response,
                                  const std::string& topic) {
    const auto found = about(response.topics, topic, &kafka::MetadataResponseTopic::name);
    const ErrorCode code = found.empty() ? ErrorCode::unknown_topic_or_partition
                                         : kafka::error_from_wire(found.front().error_code);
    if (code == ErrorCode::unknown_topic_or_partition) {
        return std::nullopt;
    }
    if (code != ErrorCode::none) {
        return refused(code, std::nullopt);
    }
    return observed_of(found.front());
}

TopicLink::Observation with_config(const kafka::DescribeConfigsResponse& response,
                                   const std::string& topic, ObservedTopic observed) {
    const auto found =
        about(response.results, topic, &kafka::DescribeConfigsResponseResource::resource_name);
    if (const auto verdict = topic_verdict(found); !verdict) {
        return std::unexpected(verdict.error());
    }
    for (const auto& entry : found.front().configs) {
        if (entry.config_source == kSetForTopic) {
            observed.config[entry.name] = entry.value.value_or("");
            observed.types[entry.name] = static_cast<reconcile::SettingType>(entry.config_type);
        }
    }
    return observed;
}

void alter(kafka::ClusterClient& client, const kafka::Target& target, std::int8_t type,
           const std::string& name, const reconcile::SettingsChange& change,
           TopicLink::Callback<void> then) {
    kafka::IncrementalAlterConfigsRequest request;
    kafka::IncrementalAlterConfigsRequestResource& resource = request.resources.emplace_back();
    resource.resource_type = type;
    resource.resource_name = name;
    for (const auto& [key, value] : change) {
        resource.configs.emplace_back() = {
            .name = key,
            .config_operation = value ? kOperationSet : kOperationDelete,
            .value = value};
    }
    client.call<kafka::IncrementalAlterConfigsRequest>(
        target, std::move(request), [then = std::move(then)](const auto& response) mutable {
            response ? then(topic_verdict(response->responses))
                     : then(unreachable(response.error()));
        });
}

kafka::ClusterClientOptions client_options() {
    kafka::ClusterClientOptions options;
    options.connection.client_id = "millrace-operator";
    options.connection.software_version = std::string(runtime::version());
    options.connection.connect_timeout = 2s;
    options.connection.request_timeout = 10s;
    options.call_timeout = 12s;
    return options;
}

}  // namespace

std::string reason_of(ErrorCode code) {
    std::string reason;
    for (const std::string_view word : split_text(name_of(code), '_')) {
        if (!word.empty()) {
            reason += word.front() + lower_case(word.substr(1));
        }
    }
    return reason;
}

std::size_t digest_of(const std::optional<ObservedTopic>& topic) {
    std::string text;
    if (topic) {
        text = fmt::format("{} {} {} {}", topic->topic_id, topic->partitions, topic->replicas,
                           topic->is_uneven);
        for (const auto& [key, value] : topic->config) {
            text += fmt::format("\n{}={}", key, value);
        }
    }
    return std::hash<std::string>()(text);
}

TopicLink::TopicLink(runtime::Loop& loop, runtime::Network& network,
                     const std::vector<runtime::Endpoint>& bootstrap,
                     std::unique_ptr<runtime::Network> secure)
    : x_loop(loop),
      x_secure(std::move(secure)),
      x_client(loop, x_secure ? *x_secure : network, bootstrap, client_options()) {}

void TopicLink::observe(const std::string& topic, Callback<std::optional<ObservedTopic>> then) {
    x_looks.push_back({topic, std::move(then)});
    look_at_next();
}

void TopicLink::observe_links(std::move_only_function<void(const Links&)> then) {
    x_link_looks.push_back(std::move(then));
    observe_links_next();
}

void TopicLink::observe_links_next() {
    if (x_link_looks.empty() || std::exchange(x_is_observing_links, true)) {
        return;
    }
    auto looks = std::make_shared<decltype(x_link_looks)>(std::exchange(x_link_looks, {}));
    kafka::describe_links(x_client, {}, [self = shared_from_this(), looks](const Links& links) {
        for (auto& then : *looks) {
            then(links);
        }
        self->x_is_observing_links = false;
        self->observe_links_next();
    });
}

void TopicLink::look_at_next() {
    if (x_looks.empty() || std::exchange(x_is_looking, true)) {
        return;
    }
    std::vector<Look> looks = take_batch(x_looks);
    kafka::MetadataRequest request;
    request.topics.emplace();
    for (const Look& look : looks) {
        request.topics->emplace_back().name = look.name;
    }
    request.allow_auto_topic_creation = false;
    x_client.call<kafka::MetadataRequest>(
        kafka::TheController{}, std::move(request),
        [self = shared_from_this(), looks = std::move(looks)](const auto& response) mutable {
            for (Look& look : looks) {
                look.found = response ? find_topic(*response, look.name)
                                      : Observation(unreachable(response.error()));
            }
            self->read_configs(std::move(looks));
        });
}

void TopicLink::read_configs(std::vector<Look> looks) {
    kafka::DescribeConfigsRequest request;
    for (const Look& look : looks) {
        if (look.found && *look.found) {
            kafka::DescribeConfigsRequestResource& resource = request.resources.emplace_back();
            resource.resource_type = kTopicResource;
            resource.resource_name = look.name;
            resource.configuration_keys = std::nullopt;
        }
    }
    if (request.resources.empty()) {
        end_looks(std::move(looks));
        return;
    }
    x_client.call<kafka::DescribeConfigsRequest>(
        kafka::TheController{}, std::move(request),
        [self = shared_from_this(), looks = std::move(looks)](const auto& response) mutable {
            for (Look& look : looks) {
                if (look.found && *look.found) {
                    look.found = response ? with_config(*response, look.name, **look.found)
                                          : Observation(unreachable(response.error()));
                }
            }
            self->end_looks(std::move(looks));
        },
        // Whether an entry was set for the topic itself is told from version 1 on.
        {.versions = {1, kafka::DescribeConfigsRequest::kMaxVersion}});
}

// What the callbacks ask for goes into one request.
void TopicLink::end_looks(std::vector<Look> looks) {
    for (Look& look : looks) {
        look.then(std::move(look.found));
    }
    x_is_looking = false;
    look_at_next();
}

void TopicLink::create(const reconcile::CreateTopic& topic, Callback<void> then) {
    x_creations.push_back({topic, std::move(then)});
    create_next();
}

void TopicLink::create_next() {
    if (x_creations.empty() || std::exchange(x_is_creating, true)) {
        return;
    }
    std::vector<Creation> batch = take_batch(x_creations);
    kafka::CreateTopicsRequest request;
    request.timeout_ms = kTimeoutMillis;
    for (const Creation& topic : batch) {
        kafka::CreateTopicsRequestTopic& wanted = request.topics.emplace_back();
        wanted.name = topic.name;
        wanted.num_partitions = static_cast<std::int32_t>(topic.partitions);
        wanted.replication_factor = static_cast<std::int16_t>(topic.replicas);
        for (const auto& [key, value] : topic.config) {
            wanted.configs.emplace_back() = {.name = key, .value = value};
        }
    }
    x_client.call<kafka::CreateTopicsRequest>(
        kafka::TheController{}, std::move(request),
        [self = shared_from_this(), batch = std::move(batch)](const auto& response) mutable {
            for (Creation& topic : batch) {
                response ? topic.then(topic_verdict(about(response->topics, topic.name,
                                                          &kafka::CreateTopicsResponseTopic::name),
                                                    ErrorCode::topic_already_exists))
                         : topic.then(unreachable(response.error()));
            }
            const bool is_full = self->x_creations.size() >= kBatchMax;
            self->x_loop.run_after(is_full ? Duration() : kBetweenCreations,
                                   [weak = self->weak_from_this()] {
                                       if (const auto link = weak.lock()) {
                                           link->x_is_creating = false;
                                           link->create_next();
                                       }
                                   });
        },
        // The cluster's defaults for counts can be asked for from version 4 on (KIP-464).
        {.versions = {4, kafka::CreateTopicsRequest::kMaxVersion},
         .error_of = [](const auto& response) { return controller_error(response.topics); }});
}

void TopicLink::add_partitions(const reconcile::AddPartitions& change, Callback<void> then) {
    kafka::CreatePartitionsRequest request;
    request.timeout_ms = kTimeoutMillis;
    kafka::CreatePartitionsRequestTopic& wanted = request.topics.emplace_back();
    wanted.name = change.name;
    wanted.count = static_cast<std::int32_t>(change.total);
    wanted.assignments = std::nullopt;
    x_client.call<kafka::CreatePartitionsRequest>(
        kafka::TheController{}, std::move(request),
        [then = std::move(then)](const auto& response) mutable {
            response ? then(topic_verdict(response->results)) : then(unreachable(response.error()));
        },
        {.error_of = [](const auto& response) { return controller_error(response.results); }});
}

void TopicLink::alter_config(const reconcile::AlterTopicConfig& change, Callback<void> then) {
    alter(x_client, kafka::TheController{}, kTopicResource, change.name, change.changes,
          std::move(then));
}

void TopicLink::alter_broker_config(std::optional<std::int64_t> broker,
                                    const reconcile::SettingsChange& change, Callback<void> then) {
    alter(x_client,
          broker ? kafka::Target(kafka::BrokerId(static_cast<std::int32_t>(*broker)))
                 : kafka::Target(kafka::TheController{}),
          kBrokerResource, broker ? std::to_string(*broker) : "", change, std::move(then));
}

void TopicLink::remove(const reconcile::DeleteTopic& topic, Callback<void> then) {
    constexpr std::int16_t kNamesUpTo = 5;  // later versions name topics in another way
    kafka::DeleteTopicsRequest request;
    request.topic_names = {topic.name};
    request.timeout_ms = kTimeoutMillis;
    x_client.call<kafka::DeleteTopicsRequest>(
        kafka::TheController{}, std::move(request),
        [then = std::move(then)](const auto& response) mutable {
            response
                ? then(topic_verdict(response->responses, ErrorCode::unknown_topic_or_partition))
                : then(unreachable(response.error()));
        },
        {.versions = {kafka::DeleteTopicsRequest::kMinVersion, kNamesUpTo},
         .error_of = [](const auto& response) { return controller_error(response.responses); }});
}

Result<std::unique_ptr<runtime::Network>> secure_network(const runtime::Runtime& runtime,
                                                         const LinkCredentials& credentials,
                                                         bool checks_names) {
    if (credentials == LinkCredentials()) {
        return std::unique_ptr<runtime::Network>();
    }
    tls::Settings settings;
    settings.key_store.text = credentials.key_store;
    settings.trust_store.text = credentials.trusted;
    settings.verify_server_name = checks_names;
    auto context = TRY(tls::Context::load(runtime.files, settings));
    return tls::make_network(
        runtime.loop, runtime.network,
        std::make_shared<tls::ReloadingContext>("the operator", std::move(context)));
}

std::shared_ptr<TopicLink> TopicLinks::find(const kube::ObjectName& cluster,
                                            const std::vector<runtime::Endpoint>& bootstrap,
                                            const LinkCredentials& credentials) {
    Entry& entry = x_links[cluster];
    if (entry.bootstrap == bootstrap && entry.credentials == credentials) {
        return entry.link;
    }
    entry = {bootstrap, credentials, nullptr, std::move(entry.seen)};
    auto secure = secure_network(x_runtime, credentials, true);
    if (!secure) {
        log_warning("operator", "KafkaCluster {}: the operator's certificate cannot be used: {}",
                    cluster.to_string(), secure.error().message);
        return nullptr;
    }
    entry.link = std::make_shared<TopicLink>(x_runtime.loop, x_runtime.network, bootstrap,
                                             std::move(*secure));
    return entry.link;
}

}  // namespace millrace::kube_operator::server
