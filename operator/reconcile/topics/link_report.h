// What the brokers report about a cluster link, for the ClusterLink's status and for KafkaTopics.
#pragma once

#include <span>

#include "lib/kafka/link_terms.h"
#include "operator/api/cluster_link.h"

namespace millrace::kube_operator::reconcile {

using ObservedLink = kafka::DescribeLinksResponse::Link;
using ObservedMirror = ObservedLink::Topic;

// The topics that a request with this pattern concerns. As in the brokers, the name of a topic
// stands for that topic alone. Errors: invalid_argument.
using Mirrors = std::vector<const ObservedMirror*>;
Result<Mirrors> topics_matching(const ObservedLink& link, std::string_view pattern);

// "failed-over" or "FAILED_OVER" as a status spells it: "FailedOver".
std::string camel_case(std::string_view words);

api::LinkFigures figures_of(const ObservedLink& link);

// The link that a topic belongs to. If neither name is set, it is an ordinary topic.
struct TopicMirroring {
    std::string mirrored_by;
    std::string expected_from;  // this link creates the topic if the source has it
    std::string stop{};         // why the mirror no longer follows; empty: it does
};
// declared: the cluster's ClusterLinks, of which the brokers may not know yet.
TopicMirroring mirroring_of(const std::string& topic, std::span<const ObservedLink> observed,
                            std::span<const api::ClusterLink> declared);

}  // namespace millrace::kube_operator::reconcile
