#include "operator/clients/topic_link.h"

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/link_admin.h"
#include "lib/kafka/admin/topics.h"
#include "lib/kafka/client/metadata_request.h"
#include "lib/runtime/version.h"
#include "lib/tls/network.h"

namespace millrace::kube_operator::server {
namespace {

namespace admin = kafka::admin;
using kafka::ErrorCode;
using reconcile::ObservedTopic;

constexpr std::int8_t kSetForTopic =
    1;  // config_source of a value that was set for the topic itself
constexpr std::int32_t kTimeoutMillis = 8000;
// Each request costs the coordinators several syncs, however few topics it has.
constexpr Duration kBetweenCreations = 250ms;

std::unexpected<TopicRefusal> refused(const Error& error) {
    const ErrorCode code = admin::refusal_of(error);
    const bool is_unanswered = code == ErrorCode::none;
    return std::unexpected(TopicRefusal{
        is_unanswered, is_unanswered ? "ClusterUnreachable" : reason_of(code), error.message});
}

std::expected<void, TopicRefusal> verdict_on(const auto& result,
                                             std::optional<ErrorCode> accepted) {
    if (result || admin::refusal_of(result) == accepted) {
        return {};
    }
    return refused(result.error());
}

// The callback of a call about one item.
auto telling(TopicLink::Callback<void> then, std::optional<ErrorCode> accepted = {}) {
    return [then = std::move(then), accepted](auto results) mutable {
        then(verdict_on(admin::only(std::move(results)), accepted));
    };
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
    const auto* const found = find_by(response.topics, topic, &kafka::MetadataResponseTopic::name);
    if (found == nullptr || kafka::top_error(*found) == ErrorCode::unknown_topic_or_partition) {
        return std::nullopt;
    }
    if (const Status described = admin::check_code(found->error_code); !described) {
        return refused(described.error());
    }
    return observed_of(*found);
}

TopicLink::Observation with_config(const Result<admin::Configs>& configs, const std::string& topic,
                                   ObservedTopic observed) {
    const auto entries = admin::result_for({.name = topic}, configs);
    if (!entries) {
        return refused(entries.error());
    }
    for (const auto& entry : *entries) {
        if (entry.config_source == kSetForTopic) {
            observed.config[entry.name] = entry.value.value_or("");
            observed.types[entry.name] = static_cast<reconcile::SettingType>(entry.config_type);
        }
    }
    return observed;
}

// The controller reads its own writes, so it gets all that is not about one broker.
auto altering(const admin::ConfigOwner& owner, const reconcile::SettingsChange& change) {
    const bool is_own = std::holds_alternative<kafka::BrokerId>(owner.target());
    return admin::alter_configs({{owner, {change.begin(), change.end()}}})
        .to(is_own ? owner.target() : kafka::TheController{});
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
    return reconcile::camel_case(name_of(code));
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
    auto request = kafka::metadata_request(to_vector<std::string>(looks, &Look::name));
    x_client.call<kafka::MetadataRequest>(
        kafka::TheController{}, std::move(request),
        [self = shared_from_this(), looks = std::move(looks)](const auto& response) mutable {
            for (Look& look : looks) {
                look.found = response ? find_topic(*response, look.name)
                                      : Observation(refused(response.error()));
            }
            self->read_configs(std::move(looks));
        });
}

void TopicLink::read_configs(std::vector<Look> looks) {
    std::vector<admin::ConfigQuery> queries;
    for (const Look& look : looks) {
        if (look.found && *look.found) {
            queries.push_back({{.name = look.name}});
        }
    }
    if (queries.empty()) {
        end_looks(std::move(looks));
        return;
    }
    auto take = [self = shared_from_this(),
                 looks = std::move(looks)](const auto& response) mutable {
        for (Look& look : looks) {
            if (look.found && *look.found) {
                look.found = with_config(response, look.name, **look.found);
            }
        }
        self->end_looks(std::move(looks));
    };
    admin::describe_configs(queries).to(kafka::TheController{}).send(x_client, std::move(take));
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
    std::vector<admin::NewTopic> topics;
    for (const Creation& topic : batch) {
        admin::NewTopic& wanted = topics.emplace_back();
        wanted.name = topic.name;
        wanted.num_partitions = static_cast<std::int32_t>(topic.partitions);
        wanted.replication_factor = static_cast<std::int16_t>(topic.replicas);
        for (const auto& [key, value] : topic.config) {
            wanted.configs.emplace_back() = {.name = key, .value = value};
        }
    }
    auto take = [self = shared_from_this(),
                 batch = std::move(batch)](const auto& response) mutable {
        for (Creation& topic : batch) {
            topic.then(verdict_on(admin::result_for(topic.name, response),
                                  ErrorCode::topic_already_exists));
        }
        const bool is_full = self->x_creations.size() >= kBatchMax;
        self->x_loop.run_after(is_full ? Duration() : kBetweenCreations,
                               [weak = self->weak_from_this()] {
                                   if (const auto link = weak.lock()) {
                                       link->x_is_creating = false;
                                       link->create_next();
                                   }
                               });
    };
    // The cluster's defaults for counts can be asked for from version 4 on (KIP-464).
    admin::create_topics(std::move(topics), kTimeoutMillis)
        .since(4)
        .send(x_client, std::move(take));
}

void TopicLink::add_partitions(const reconcile::AddPartitions& change, Callback<void> then) {
    const admin::MorePartitions wanted{change.name, static_cast<std::int32_t>(change.total), {}};
    admin::create_partitions({wanted}, kTimeoutMillis).send(x_client, telling(std::move(then)));
}

void TopicLink::alter_config(const reconcile::AlterTopicConfig& change, Callback<void> then) {
    altering({.name = change.name}, change.changes).send(x_client, telling(std::move(then)));
}

void TopicLink::alter_broker_config(std::optional<std::int64_t> broker,
                                    const reconcile::SettingsChange& change, Callback<void> then) {
    altering({admin::ConfigType::broker, broker ? std::to_string(*broker) : ""}, change)
        .send(x_client, telling(std::move(then)));
}

void TopicLink::remove(const reconcile::DeleteTopic& topic, Callback<void> then) {
    admin::delete_topics({topic.name}, kTimeoutMillis)
        .send(x_client, telling(std::move(then), ErrorCode::unknown_topic_or_partition));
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
