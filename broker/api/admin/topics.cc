#include <map>
#include <set>

#include "broker/api/call/access.h"
#include "broker/api/call/backups.h"
#include "broker/api/call/config_entries.h"
#include "broker/api/call/handlers.h"
#include "broker/api/call/links.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

// Applies controller_mutation_rate to a number of partitions. Versions before strict_from do not know THROTTLING_QUOTA_EXCEEDED (KIP-599).
template <class Request>
std::function<bool(std::size_t)> mutation_quota(Services& services, const Call<Request>& call,
                                                std::int16_t strict_from) {
    return [&services, call, strict = call.version() >= strict_from](std::size_t partitions) {
        const quota::Verdict verdict =
            services.quotas.admit_mutation(call.client(), partitions, strict, services.loop.now());
        call.throttle(verdict.throttle);
        return verdict.admitted;
    };
}

// Names that stand more than once among the topics of a request.
template <class Topics>
std::set<std::string> repeated_names(const Topics& topics) {
    std::set<std::string_view> seen;
    std::set<std::string> repeated;
    for (const auto& topic : topics) {
        if (!seen.insert(topic.name).second) {
            repeated.insert(topic.name);
        }
    }
    return repeated;
}

TopicOutcome forbidden(std::string topic, const kafka::Uuid& id = {}) {
    return {.topic = std::move(topic),
            .error = ErrorCode::topic_authorization_failed,
            .message = "Authorization failed.",
            .topic_id = id};
}

// Why a topic of a CreateTopics request is refused before anything is planned; nothing when it is not.
std::optional<TopicOutcome> refuse_topic(const Access& access,
                                         const std::set<std::string>& repeated,
                                         const kafka::CreateTopicsRequest::Topic& topic) {
    if (repeated.contains(topic.name)) {
        return TopicOutcome{.topic = topic.name,
                            .error = ErrorCode::invalid_request,
                            .message = "Found multiple entries for this topic."};
    }
    if (!access.may_create_topic(topic.name)) {
        return forbidden(topic.name);
    }
    for (const auto& config : topic.configs) {
        if (!config.value) {
            return TopicOutcome{
                .topic = topic.name,
                .error = ErrorCode::invalid_config,
                .message = "Null value not supported for topic configs: " + config.name};
        }
    }
    return std::nullopt;
}

controller::TopicSpec to_spec(const kafka::CreateTopicsRequest::Topic& topic) {
    controller::TopicSpec spec{.name = topic.name,
                               .partitions = topic.num_partitions,
                               .replication_factor = topic.replication_factor};
    for (const auto& assignment : topic.assignments) {
        spec.assignment[assignment.partition_index] = assignment.broker_ids;
    }
    for (const auto& config : topic.configs) {
        spec.configs[config.name] = config.value.value_or("");
    }
    return spec;
}

using WireConfigs = std::vector<kafka::CreateTopicsResponse::Topic::Config>;

// The settings of new topics as the answer shows them. Many topics of a request have the same ones: they are put together once.
class NewTopicConfigs {
 public:
    NewTopicConfigs(Services& services, const std::vector<controller::TopicSpec>& specs)
        : x_services(services) {
        for (const controller::TopicSpec& spec : specs) {
            x_own.emplace(spec.name, &spec.configs);
        }
    }

    const WireConfigs& of(const std::string& topic) {
        const auto own = x_own.find(topic);
        const controller::ConfigMap settings =
            own == x_own.end() ? controller::ConfigMap{} : *own->second;
        const auto [shown, is_new] = x_shown.try_emplace(settings);
        if (is_new) {
            for (const ConfigEntry& entry :
                 topic_config_entries(x_services.config, settings, x_services.features.levels())) {
                shown->second.push_back({entry.name, entry.value, entry.read_only,
                                         static_cast<std::int8_t>(entry.layer), entry.sensitive});
            }
        }
        return shown->second;
    }

 private:
    Services& x_services;
    std::map<std::string_view, const controller::ConfigMap*> x_own;
    std::map<controller::ConfigMap, WireConfigs> x_shown;
};

kafka::CreateTopicsResponse creation_answer(Services& services,
                                            const Call<kafka::CreateTopicsRequest>& call,
                                            const std::vector<controller::TopicSpec>& specs,
                                            const std::vector<TopicOutcome>& outcomes) {
    constexpr std::int16_t kConfigsFrom = 5;
    kafka::CreateTopicsResponse response;
    NewTopicConfigs configs(services, specs);
    const Access access(services, call);
    for (const TopicOutcome& outcome : outcomes) {
        auto& answer = response.topics.emplace_back();
        answer.name = outcome.topic;
        answer.error_code = wire_code(outcome.error);
        answer.error_message = message_or_null(outcome.message);
        if (!access.has(AclOperation::describe_configs, ResourceType::topic, outcome.topic)) {
            if (outcome.error == ErrorCode::none ||
                outcome.error == ErrorCode::topic_authorization_failed) {
                answer.topic_config_error_code = wire_code(ErrorCode::topic_authorization_failed);
            }
            continue;
        }
        answer.topic_id = outcome.topic_id;
        if (outcome.error != ErrorCode::none || call.version() < kConfigsFrom) {
            continue;
        }
        answer.num_partitions = outcome.partitions;
        answer.replication_factor = outcome.replication_factor;
        answer.configs = configs.of(outcome.topic);
    }
    return response;
}

template <class Response>
Response partitions_answer(const std::vector<TopicOutcome>& outcomes) {
    Response response;
    for (const TopicOutcome& outcome : outcomes) {
        response.results.push_back(
            {outcome.topic, wire_code(outcome.error), message_or_null(outcome.message)});
    }
    return response;
}

// The topics of a DeleteTopics request: those that may go, by name, and the others.
struct ToDelete {
    std::vector<std::string> names;
    std::vector<TopicOutcome> refused;
};

// Why this broker deletes no topic at all; none when it does.
ErrorCode blanket_refusal(const Services& services, std::int16_t version) {
    if (!services.cluster.is_controller()) {
        return ErrorCode::not_controller;
    }
    if (!services.config.values().delete_topics) {
        return version < 3 ? ErrorCode::invalid_request : ErrorCode::topic_deletion_disabled;
    }
    return ErrorCode::none;
}

// The name behind a topic id is told only to a client that may describe the topic.
ToDelete names_to_delete(const Services& services, const Access& access,
                         kafka::DeleteTopicsRequest request, ErrorCode blanket) {
    for (std::string& name : request.topic_names) {
        request.topics.push_back({.name = std::move(name)});
    }
    ToDelete result;
    for (const auto& topic : request.topics) {
        const std::string* name =
            topic.name ? &*topic.name : services.metadata.topic_name(topic.topic_id);
        if (blanket != ErrorCode::none) {
            result.refused.push_back(
                {.topic = topic.name.value_or(""), .error = blanket, .topic_id = topic.topic_id});
        } else if (name == nullptr) {
            result.refused.push_back({.topic = "",
                                      .error = ErrorCode::unknown_topic_id,
                                      .message = "no topic has this id",
                                      .topic_id = topic.topic_id});
        } else if (!topic.name && !access.may_on_topic(AclOperation::describe, *name)) {
            result.refused.push_back(forbidden("", topic.topic_id));
        } else if (!access.may_on_topic(AclOperation::remove, *name)) {
            result.refused.push_back(forbidden(*name, topic.topic_id));
        } else if (*name == kafka::kShareTopic && services.features.has(kafka::Feature::share)) {
            result.refused.push_back(
                {.topic = *name,
                 .error = ErrorCode::invalid_request,
                 .message = "Without this topic, share groups would lose their offsets. Lowering "
                            "share.version with kafka-features.sh deletes it.",
                 .topic_id = topic.topic_id});
        } else {
            result.names.push_back(*name);
        }
    }
    return result;
}

}  // namespace

void handle_create_topics(Services& services, kafka::CreateTopicsRequest request,
                          Call<kafka::CreateTopicsRequest> call) {
    std::vector<controller::TopicSpec> specs;
    std::vector<TopicOutcome> refused;
    if (!services.cluster.is_controller()) {
        std::vector<TopicOutcome> outcomes;
        outcomes.reserve(request.topics.size());
        for (const auto& topic : request.topics) {
            outcomes.push_back({.topic = topic.name,
                                .error = ErrorCode::not_controller,
                                .message = "this broker is not the controller"});
        }
        call.respond(creation_answer(services, call, specs, outcomes));
        return;
    }
    const std::set<std::string> repeated = repeated_names(request.topics);
    for (const auto& topic : request.topics) {
        if (auto refusal = refuse_topic(Access(services, call), repeated, topic)) {
            refused.push_back(*std::move(refusal));
        } else {
            specs.push_back(to_spec(topic));
        }
    }
    const CreateOptions options{.validate_only = request.validate_only,
                                .timeout_ms = request.timeout_ms,
                                .admit = mutation_quota(services, call, 6),
                                .by = call.asker()};
    services.cluster.create_topics(
        specs, options,
        [&services, call, specs, refused = std::move(refused)](std::vector<TopicOutcome> outcomes) {
            outcomes.insert(outcomes.end(), refused.begin(), refused.end());
            call.respond(creation_answer(services, call, specs, outcomes));
        });
}

void handle_create_partitions(Services& services, kafka::CreatePartitionsRequest request,
                              Call<kafka::CreatePartitionsRequest> call) {
    std::vector<TopicOutcome> refused;
    if (!services.cluster.is_controller()) {
        for (const auto& topic : request.topics) {
            refused.push_back({.topic = topic.name,
                               .error = ErrorCode::not_controller,
                               .message = "this broker is not the controller"});
        }
        call.respond(partitions_answer<kafka::CreatePartitionsResponse>(refused));
        return;
    }
    std::vector<controller::MorePartitions> wanted;
    const std::set<std::string> repeated = repeated_names(request.topics);
    for (const std::string& name : repeated) {
        refused.push_back({.topic = name,
                           .error = ErrorCode::invalid_request,
                           .message = "Duplicate topic in request."});
    }
    for (const auto& topic : request.topics) {
        if (repeated.contains(topic.name)) {
            continue;
        }
        if (!Access(services, call).may_on_topic(AclOperation::alter, topic.name)) {
            refused.push_back(forbidden(topic.name));
            continue;
        }
        if (topic.name == kafka::kShareTopic) {
            refused.push_back(
                {.topic = topic.name,
                 .error = ErrorCode::invalid_request,
                 .message =
                     "With more partitions in this topic, share groups would lose their offsets."});
            continue;
        }
        if (services.links != nullptr && services.links->is_mirror(topic.name)) {
            refused.push_back({.topic = topic.name,
                               .error = ErrorCode::policy_violation,
                               .message = "The topic is a mirror; add partitions at its source."});
            continue;
        }
        controller::MorePartitions more{.topic = topic.name, .count = topic.count};
        if (topic.assignments) {
            more.assignments.emplace();
            for (const auto& assignment : *topic.assignments) {
                more.assignments->push_back(assignment.broker_ids);
            }
        }
        wanted.push_back(std::move(more));
    }
    services.cluster.add_partitions(
        std::move(wanted),
        {.validate_only = request.validate_only,
         .timeout_ms = request.timeout_ms,
         .admit = mutation_quota(services, call, 3),
         .by = call.asker()},
        [call, refused = std::move(refused)](std::vector<TopicOutcome> outcomes) {
            outcomes.insert(outcomes.end(), refused.begin(), refused.end());
            call.respond(partitions_answer<kafka::CreatePartitionsResponse>(outcomes));
        });
}

namespace {

// The last cut of a topic that is deleted by mistake is to have all its records. Meanwhile a name
// may pass to another topic, which stays.
void delete_after_cut(Services& services, const std::vector<std::string>& names,
                      std::int32_t timeout_ms, const events::Asker& by, const TopicOutcomes& then) {
    const auto id_of = [&services](const std::string& name) {
        const controller::CachedTopic* topic = services.metadata.topic(name);
        return topic == nullptr ? kafka::Uuid() : topic->id;
    };
    std::vector<TopicOutcome> wanted;
    for (const std::string& name : names) {
        wanted.push_back({name, ErrorCode::unknown_topic_or_partition, "", id_of(name)});
    }
    const auto go_on = [&services, id_of, wanted, timeout_ms, by, then] {
        std::vector<std::string> same;
        std::vector<TopicOutcome> gone;
        for (const TopicOutcome& topic : wanted) {
            if (topic.topic_id.is_zero() || id_of(topic.topic) == topic.topic_id) {
                same.push_back(topic.topic);
            } else {
                gone.push_back(topic);
            }
        }
        services.cluster.delete_topics(
            std::move(same), timeout_ms,
            [gone, then](std::vector<TopicOutcome> outcomes) {
                outcomes.insert(outcomes.end(), gone.begin(), gone.end());
                then(std::move(outcomes));
            },
            by);
    };
    services.backups == nullptr ? go_on() : services.backups->after_next_cut(go_on);
}

}  // namespace

void handle_delete_topics(Services& services, kafka::DeleteTopicsRequest request,
                          Call<kafka::DeleteTopicsRequest> call) {
    const std::int32_t timeout_ms = request.timeout_ms;
    ToDelete wanted = names_to_delete(services, Access(services, call), std::move(request),
                                      blanket_refusal(services, call.version()));
    const auto answer = [call,
                         refused = std::move(wanted.refused)](std::vector<TopicOutcome> outcomes) {
        outcomes.insert(outcomes.end(), refused.begin(), refused.end());
        kafka::DeleteTopicsResponse response;
        for (const TopicOutcome& outcome : outcomes) {
            const bool nameless = outcome.topic.empty() && call.version() >= 6;
            response.responses.push_back(
                {.name = nameless ? std::nullopt : std::optional(outcome.topic),
                 .topic_id = outcome.topic_id,
                 .error_code = wire_code(outcome.error),
                 .error_message = message_or_null(outcome.message)});
        }
        call.respond(response);
    };
    if (wanted.names.empty()) {
        answer({});
        return;
    }
    const auto admit = mutation_quota(services, call, 5);
    std::vector<std::string> admitted;
    std::vector<TopicOutcome> throttled;
    for (const std::string& name : wanted.names) {
        const controller::CachedTopic* topic = services.metadata.topic(name);
        if (topic == nullptr || admit(topic->partitions.size())) {
            admitted.push_back(name);
        } else {
            throttled.push_back({.topic = name,
                                 .error = ErrorCode::throttling_quota_exceeded,
                                 .message = kMutationQuotaExceeded,
                                 .topic_id = topic->id});
        }
    }
    delete_after_cut(services, admitted, timeout_ms, call.asker(),
                     [answer, throttled](std::vector<TopicOutcome> outcomes) {
                         outcomes.insert(outcomes.end(), throttled.begin(), throttled.end());
                         answer(std::move(outcomes));
                     });
}

}  // namespace millrace::broker::api
