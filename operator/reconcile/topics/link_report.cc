#include "operator/reconcile/topics/link_report.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/java/java_pattern.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {
namespace {

// The source decides on some figures, and the API server refuses a status with a larger one.
constexpr std::int64_t kLinkFigureShownMax = std::int64_t{1} << 62;

std::optional<std::int64_t> known_figure(std::int64_t figure) {
    return figure < 0 ? std::nullopt : std::optional(std::min(figure, kLinkFigureShownMax));
}

std::optional<std::int64_t> known_seconds(std::int64_t millis) {
    return known_figure(millis).transform(
        [](std::int64_t known) { return (known + kMillisPerSecond - 1) / kMillisPerSecond; });
}

bool selects_topic(const api::ClusterLinkSpec& spec, std::string_view topic) {
    const auto matches = [topic](std::string_view pattern) {
        const Result<kafka::JavaPattern> filter = kafka::topic_filter(pattern);
        return filter && filter->matches(topic).value_or(false);
    };
    return (matches(spec.topics) || (spec.copies_schemas && topic == kafka::kSchemasTopic)) &&
           !matches(spec.excluded_topics) && !kafka::is_left_out_by_default(topic, spec.topics);
}

bool may_create(const ObservedLink& link, const std::string& topic) {
    return !is_cut_over(kafka::link_state_of(link.state)) &&
           std::ranges::count(link.detached_topics, topic) == 0;
}

void add_stopped_partitions(const ObservedMirror& topic, api::LinkFigures& figures) {
    for (const auto& partition : topic.partitions) {
        if (!partition.is_stopped) {
            continue;
        }
        figures.stopped_count = figures.stopped_count.value_or(0) + 1;
        if (std::ssize(figures.stopped) < api::kStoppedPartitionsMax) {
            figures.stopped.push_back(
                {topic.name, partition.index, partition.problem.substr(0, api::kLinkMessageMax)});
        }
    }
}

}  // namespace

Result<Mirrors> topics_matching(const ObservedLink& link, std::string_view pattern) {
    if (const ObservedMirror* named = find_by(link.topics, pattern, &ObservedMirror::name)) {
        return Mirrors{named};
    }
    const kafka::JavaPattern filter = TRY(kafka::topic_filter(pattern));
    Mirrors topics;
    for (const ObservedMirror& topic : link.topics) {
        if (TRY(filter.matches(topic.name))) {
            topics.push_back(&topic);
        }
    }
    return topics;
}

std::string camel_case(std::string_view words) {
    std::string name;
    for (const std::string& word : words_of(words, "-_")) {
        name.append(upper_case(word.substr(0, 1))).append(lower_case(word.substr(1)));
    }
    return name;
}

api::LinkFigures figures_of(const ObservedLink& link) {
    api::LinkFigures figures{.topics = std::ssize(link.topics), .stopped_count = 0};
    std::int64_t writable = 0;
    std::int64_t aborted = 0;
    std::int64_t late = 0;  // -1 as soon as it is unknown for one topic
    for (const ObservedMirror& topic : link.topics) {
        add_stopped_partitions(topic, figures);
        if (is_cut_over(kafka::link_state_of(topic.state))) {
            ++writable;
            aborted += topic.aborted_count;
            late = late < 0 || topic.late_records < 0
                       ? -1
                       : late + std::min(topic.late_records, INT64_MAX - late);
        }
    }
    figures.writable_topics = writable;
    if (writable > 0) {
        figures.aborted_transactions = aborted;
        figures.late_records = known_figure(late);
    }
    if (!is_cut_over(kafka::link_state_of(link.state)) && !link.topics.empty()) {
        figures.lag_records = known_figure(link.lag_records);
        figures.lag_s = known_seconds(link.lag_ms);
        figures.bytes_per_second = known_figure(link.bytes_per_second);
        figures.seconds_left = known_seconds(link.time_left_ms);
    }
    return figures;
}

TopicMirroring mirroring_of(const std::string& topic, std::span<const ObservedLink> observed,
                            std::span<const api::ClusterLink> declared) {
    TopicMirroring mirroring;
    for (const ObservedLink& link : observed) {
        const auto found = std::ranges::find(link.topics, topic, &ObservedMirror::name);
        if (found != link.topics.end() && !is_cut_over(kafka::link_state_of(found->state))) {
            mirroring.mirrored_by = link.name;
            if (const auto* first =
                    find_by(found->partitions, true, &ObservedMirror::Partition::is_stopped)) {
                mirroring.stop = fmt::format("link {} no longer copies partition {}: {:.1000}",
                                             link.name, first->index, first->problem);
            }
        } else if (found == link.topics.end() && may_create(link, topic) &&
                   selects_topic(
                       {.topics = setting_of(link, kafka::link_setting::kTopics),
                        .excluded_topics = setting_of(link, kafka::link_setting::kExcludedTopics),
                        .copies_schemas = link.copies_schemas},
                       topic)) {
            mirroring.expected_from = link.name;
        }
    }
    for (api::ClusterLink link : declared) {
        const ObservedLink* known = find_by(observed, link.metadata.name, &ObservedLink::name);
        // Older brokers copy the schemas only if the pattern matches them.
        link.spec.copies_schemas &= known == nullptr || known->copies_schemas;
        if ((known == nullptr || may_create(*known, topic)) && !link.metadata.deleting() &&
            selects_topic(link.spec, topic)) {
            mirroring.expected_from = link.metadata.name;
        }
    }
    return mirroring;
}

}  // namespace millrace::kube_operator::reconcile
