// Which topics of a source a link takes, and which of them it has to refuse. Pure.
#pragma once

#include <string>
#include <vector>

#include "broker/link/model/link_settings.h"
#include "broker/link/partition/mirror_set.h"
#include "broker/metadata/metadata_cache.h"
#include "lib/kafka/links.h"

namespace millrace::broker::link {

// The links of the source, if that is a Millrace cluster.
using SourceLinks = std::vector<kafka::DescribeLinksResponse::Link>;

struct Destination {
    const std::string& cluster_id;
    const controller::MetadataCache& metadata;
    const mirror::MirrorRecords& records;
};

struct TopicChoice {
    struct Reversal {
        std::string name;
        const kafka::DescribeLinksResponse::Link::Topic* promoted = nullptr;
    };

    std::vector<std::string> created;
    std::vector<Reversal> reversed;
    std::vector<std::string> refusals;  // sentences that name a topic

    bool empty() const { return created.empty() && reversed.empty() && refusals.empty(); }
};

// Looks at the topics of the source that match and that are not the link's yet.
TopicChoice choose_topics(const std::string& link, const LinkSettings& settings,
                          const mirror::SourceMetadata& source, const SourceLinks& source_links,
                          const Destination& here);

// For the state of a link or of a topic.
bool has_ended(std::string_view state);
// A link of the source that copies from this cluster, directly or not, and that has not ended.
bool leads_back(const kafka::DescribeLinksResponse::Link& link, const std::string& cluster_id);

// The first few sentences, and the number of the others.
std::string summary_of(const std::vector<std::string>& sentences);

}  // namespace millrace::broker::link
