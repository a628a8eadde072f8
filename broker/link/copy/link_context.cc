#include "broker/link/copy/link_context.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/admin/make_call.h"

namespace millrace::broker::link {

std::vector<MirrorTopic> topics_of(const Controls& controls, std::string_view link) {
    std::vector<MirrorTopic> topics;
    for (const auto& [name, record] : controls.records) {
        if (record->link == link && controls.services.metadata.topic(name) != nullptr) {
            topics.push_back({name, record});
        }
    }
    return topics;
}

const mirror::SourceMetadata::Topic* LinkContext::at_source(const MirrorTopic& topic) const {
    return metadata ? metadata->topic(topic.name, topic.record->source_topic_id) : nullptr;
}

std::vector<MirrorTopic> LinkContext::unmatched_topics() const {
    std::vector<MirrorTopic> found = topics();
    std::erase_if(found, [this](const MirrorTopic& topic) {
        return topic.record->phase >= mirror::Phase::stopping || at_source(topic) != nullptr;
    });
    return found;
}

bool LinkContext::has_fetching_topics() const {
    return std::ranges::any_of(topics(),
                               [](const MirrorTopic& topic) { return topic.record->fetches(); });
}

bool LinkContext::have_schemas_left() const {
    return std::ranges::any_of(topics(), [this](const MirrorTopic& topic) {
        return topic.record->phase >= mirror::Phase::stopping &&
               settings.takes_schemas(topic.name) && !record.detached.contains(topic.name);
    });
}

std::set<std::string> LinkContext::promoted_topics() const {
    std::set<std::string> names;
    for (const auto& [topic, state] : topics()) {
        if (state->phase >= mirror::Phase::draining && !state->is_failover) {
            names.insert(topic);
        }
    }
    return names;
}

std::vector<std::string> LinkContext::all_differences() const {
    std::vector<std::string> all;
    for (const auto& [subject, sentences] : differences) {
        for (const std::string& sentence : sentences) {
            all.push_back(fmt::format("{}: {}", subject, sentence));
        }
    }
    return all;
}

TopicFacts LinkContext::facts_of(const MirrorTopic& topic) const {
    TopicFacts facts = controls.reports.facts_of(topic.name, *topic.record);
    if (const auto* theirs = at_source(topic)) {
        facts.source_epoch = theirs->highest_epoch();
    }
    return facts;
}

Job<kafka::DescribeLinksResponse> LinkContext::ask_opposite_links(bool with_grants) const {
    using Response = kafka::DescribeLinksResponse;
    const kafka::DescribeLinksRequest request{.with_grants = with_grants};
    auto call = admin::make_call<Response>(kafka::TheController{}, request, std::identity());
    call.envelope.needs = kafka::Feature::link;
    const Result<Response> got = co_await ask_source(std::move(call));
    Response told = CO_TRY(!got && got.error().code == Errc::unsupported ? Response() : got);
    const auto& own_id = controls.services.cluster_id;
    std::erase_if(told.links, [&](const auto& other) { return other.source_cluster_id != own_id; });
    co_return told;
}

Future<> LinkContext::alter_config(std::string entity, api::ConfigChanges changes) const {
    return Future<>([&](const auto& done) {
        const auto take = [done](kafka::ErrorCode error, std::string why) {
            done(check_code(std::to_underlying(error), std::move(why)));
        };
        controls.services.cluster.alter_config(std::move(entity), std::move(changes), false, take,
                                               asker());
    });
}

std::unexpected<Error> worded(const Error& error) {
    const kafka::ErrorCode code = admin::refusal_of(error);
    return code == kafka::ErrorCode::none
               ? fail(error)
               : fail(kafka::is_retriable(code) ? Errc::busy : Errc::conflict,
                      fmt::format("{}: {:.300}", name_of(code), error.message));
}

Status check_code(std::int16_t error_code, const std::optional<std::string>& message) {
    const Status status = admin::check_code(error_code, message);
    return status ? status : worded(status.error());
}

}  // namespace millrace::broker::link
