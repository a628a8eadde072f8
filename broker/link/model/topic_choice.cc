#include "broker/link/model/topic_choice.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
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

// The side that has cut over last has the higher epochs.
Attachment attachment_of(const std::string& name, const mirror::SourceMetadata::Topic& theirs,
                         const SourceLink::Topic* promoted, const Destination& here) {
    const controller::CachedTopic& own = *here.metadata.topic(name);
    Attachment topic{name, own.id, theirs.id, value_or(here.records, name, nullptr)};
    topic.is_reversal = promoted != nullptr && promoted->source_topic_id == own.id &&
                        promoted->topic_id == theirs.id;
    const std::int32_t source_epoch = theirs.highest_epoch();
    for (const auto& [index, partition] : own.partitions) {
        topic.partitions[index] = {};
        topic.is_reversal &= partition.leader_epoch < source_epoch;
    }
    if (topic.is_reversal) {
        for (const auto& one : promoted->partitions) {
            topic.cut_overs[one.index] = {one.cut_over_offset, std::max(one.cut_over_epoch, -1)};
        }
        const std::int64_t age = promoted->cut_over_age_ms;
        topic.complete_at = age < 0 ? -1 : here.now_millis - age;
    } else if (topic.before != nullptr && topic.before->source_topic_id == theirs.id) {
        topic.cut_overs = topic.before->cut_overs;
        std::erase_if(topic.cut_overs, [&](const auto& cut) {
            return value_or(topic.before->stops, cut.first, {}).is_divergence();
        });
        topic.complete_at = topic.before->behind_since;
    }
    return topic;
}

void choose_topic(const std::string& link, const std::string& name,
                  const mirror::SourceMetadata::Topic& theirs, const Origin& origin,
                  const Destination& here, TopicChoice& choice) {
    const controller::CachedTopic* own = here.metadata.topic(name);
    const auto record = value_or(here.records, name, nullptr);
    if (origin.topic != nullptr && !has_ended(origin.topic->state)) {
        choice.refusals[name] = fmt::format(
            "the topic {} would be copied in a circle: at the source it is a mirror of this "
            "cluster, by the link {:.64}; promote it there first",
            name, origin.link->name);
    } else if (own == nullptr) {
        choice.created.push_back(name);
    } else if (record != nullptr && record->link != link &&
               record->phase != mirror::Phase::promoted) {
        choice.refusals[name] = fmt::format(
            "the topic {} exists here already, as a mirror of the link {}; detach it there first",
            name, record->link);
    } else if (own->partitions.size() > theirs.partitions.size()) {
        choice.refusals[name] = fmt::format(
            "the topic {} has {} partitions here and {} at the source; add partitions there", name,
            own->partitions.size(), theirs.partitions.size());
    } else {
        choice.refusals[name] = fmt::format("the topic {} exists here already", name);
        choice.existing.push_back(attachment_of(name, theirs, origin.topic, here));
    }
}

}  // namespace

bool Attachment::is_empty() const {
    return std::ranges::all_of(partitions, [](const auto& one) { return one.second.own_end == 0; });
}

bool Attachment::needs_cut() const {
    return std::ranges::any_of(partitions, [](const auto& one) {
        return one.second.common_end < one.second.own_end || one.second.head > 0;
    });
}

TopicChoice choose_topics(const std::string& link, const LinkSettings& settings,
                          const mirror::SourceMetadata& source, const SourceLinks& source_links,
                          const Destination& here) {
    const auto origins = copied_from(here.cluster_id, source_links);
    TopicChoice choice;
    for (const auto& [name, topic] : source.topics) {
        const auto record =
            here.metadata.topic(name) == nullptr ? nullptr : value_or(here.records, name, nullptr);
        const Origin origin = value_or(origins, name, {});
        // Another link between the two clusters may bring the schemas already.
        const bool is_shared = origin.topic != nullptr
                                   ? !has_ended(origin.topic->state)
                                   : record != nullptr && record->phase < mirror::Phase::stopping &&
                                         record->source_topic_id == topic.id;
        const bool is_settled = (record != nullptr && record->link == link) ||
                                here.detached.contains(name) ||
                                (is_shared && settings.implies_topic(name));
        if ((!is_settled || here.recalled.contains(name)) && !topic.is_internal &&
            !topic.partitions.empty() && settings.takes_topic(name)) {
            choose_topic(link, name, topic, origin, here, choice);
        }
    }
    return choice;
}

std::string describe_tails(const std::vector<Attachment>& topics) {
    std::int64_t count = 0;
    std::vector<std::string> tails;
    for (const Attachment& topic : topics) {
        for (const auto& [index, found] : topic.partitions) {
            if (found.common_end < found.own_end) {
                count += std::min(found.tail, INT64_MAX - count);
                tails.push_back(fmt::format("{}-{} ({} from offset {})", topic.name, index,
                                            found.tail, found.own_end - found.tail));
            }
        }
    }
    return tails.empty() ? ""
                         : fmt::format(
                               "{} offsets that do not match the source's log: {}; a compacted "
                               "partition may be set aside as a whole and copied again",
                               count, summary_of(tails));
}

Result<std::set<std::string>> names_matching(std::set<std::string> names,
                                             const std::string& pattern, const std::string& link) {
    if (names.contains(pattern)) {
        return std::set{pattern};
    }
    const kafka::JavaPattern filter = TRY(kafka::topic_filter(pattern));
    std::erase_if(names, [&](const auto& name) { return !filter.matches(name).value_or(false); });
    if (names.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("no topic of the link {} matches {:.300}", link, pattern));
    }
    return names;
}

bool has_ended(std::string_view state) {
    return is_cut_over(kafka::link_state_of(state));
}

bool leads_back(const kafka::DescribeLinksResponse::Link& link, const std::string& cluster_id) {
    return !has_ended(link.state) && std::ranges::count(link.upstream_cluster_ids, cluster_id) > 0;
}

// A sentence may end with a command, so it is cut only if it is very long. The result fits into a
// string of the protocol.
std::string summary_of(const std::vector<std::string>& sentences, std::string_view separator,
                       std::size_t most) {
    std::string text;
    for (std::size_t i = 0; i < sentences.size(); ++i) {
        if (i == most || text.size() > 20'000) {
            return fmt::format("{}{}and {} more", text, separator, sentences.size() - i);
        }
        text += fmt::format("{}{:.2000}", i == 0 ? "" : separator, sentences[i]);
    }
    return text;
}

}  // namespace millrace::broker::link
