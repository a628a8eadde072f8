#include "broker/link/model/topic_choice.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/features.h"
#include "lib/kafka/link_terms.h"

namespace millrace::broker::link {
namespace {

using SourceLink = kafka::DescribeLinksResponse::Link;

struct Origin {
    const SourceLink* link = nullptr;
    const SourceLink::Topic* topic = nullptr;
};

// The topics that the source has, or has had, from this cluster.
std::map<std::string_view, Origin> copied_from(const std::string& cluster_id,
                                               const SourceLinks& links) {
    std::map<std::string_view, Origin> origins;
    for (const SourceLink& link : links) {
        if (std::ranges::count(link.upstream_cluster_ids, cluster_id) > 0) {
            for (const SourceLink::Topic& topic : link.topics) {
                origins[topic.name] = {&link, &topic};
            }
        }
    }
    return origins;
}

}  // namespace

TopicChoice choose_topics(const std::string& link, const LinkSettings& settings,
                          const mirror::SourceMetadata& source, const SourceLinks& source_links,
                          const Destination& here) {
    const auto origins = copied_from(here.cluster_id, source_links);
    TopicChoice choice;
    for (const auto& [name, topic] : source.topics) {
        const controller::CachedTopic* own = here.metadata.topic(name);
        const auto known = own == nullptr ? here.records.end() : here.records.find(name);
        const mirror::MirrorRecord* record =
            known == here.records.end() ? nullptr : &*known->second;
        if ((record != nullptr && record->link == link) || topic.is_internal ||
            topic.partitions.empty() || !settings.takes_topic(name)) {
            continue;
        }
        const Origin origin = origins.contains(name) ? origins.at(name) : Origin();
        if (origin.topic != nullptr && !has_ended(origin.topic->state)) {
            choice.refusals.push_back(fmt::format(
                "the topic {} would be copied in a circle: at the source it is a mirror of this "
                "cluster, by the link {:.64}; promote it there first",
                name, origin.link->name));
        } else if (own == nullptr) {
            choice.created.push_back(name);
        } else if (record != nullptr && record->phase != mirror::Phase::promoted) {
            choice.refusals.push_back(
                fmt::format("the topic {} exists here already, as a mirror of the link {}", name,
                            record->link));
        } else if (origin.topic == nullptr || origin.topic->source_topic_id != own->id ||
                   origin.topic->topic_id != topic.id) {
            choice.refusals.push_back(fmt::format(
                "the topic {} exists here already{}; delete it here, or leave it out of the pattern",
                name,
                settings.is_reverse ? ", and no link of the source has promoted it from here"
                                    : ""));
        } else if (!settings.is_reverse) {
            choice.refusals.push_back(
                fmt::format("the topic {} exists here already, and the source has promoted it from "
                            "here; give --reverse to make it a mirror of the source",
                            name));
        } else if (own->partitions.size() > topic.partitions.size()) {
            choice.refusals.push_back(
                fmt::format("the topic {} has {} partitions here and {} at the source; add "
                            "partitions there",
                            name, own->partitions.size(), topic.partitions.size()));
        } else {
            choice.reversed.push_back({name, origin.topic});
        }
    }
    return choice;
}

bool has_ended(std::string_view state) {
    return is_cut_over(kafka::link_state_of(state));
}

bool leads_back(const kafka::DescribeLinksResponse::Link& link, const std::string& cluster_id) {
    return !has_ended(link.state) && std::ranges::count(link.upstream_cluster_ids, cluster_id) > 0;
}

std::string summary_of(const std::vector<std::string>& sentences) {
    kafka::Dependents::List list;
    for (const std::string& sentence : sentences) {
        list.add(sentence);
    }
    return list.to_string();
}

}  // namespace millrace::broker::link
