// Which topics of a source a link takes, and which of them it has to refuse. Pure.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/link/model/link_settings.h"
#include "broker/link/model/log_comparison.h"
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
    const std::set<std::string>& detached;
    std::int64_t now_millis = 0;
    std::set<std::string> recalled = {};  // looked at even if they are the link's or detached
};

// A topic that exists on both sides, and that could become a mirror.
struct Attachment {
    std::string name;
    kafka::Uuid own_id = {};
    kafka::Uuid source_id = {};
    std::shared_ptr<const mirror::MirrorRecord> before = nullptr;
    bool is_reversal = false;  // the source has promoted it from this cluster
    // Of the last link between the two, in either direction, as far as they are still recorded.
    std::map<std::int32_t, mirror::CutOver> cut_overs = {};
    std::int64_t complete_at = -1;  // the wall time at which it had all that the source had
    std::map<std::int32_t, Comparison> partitions = {};
    std::string failure = {};  // why it could not be compared

    bool is_empty() const;
    bool needs_cut() const;
};

struct TopicChoice {
    std::vector<std::string> created;
    std::vector<Attachment> existing;  // they are among the refusals until they are attached
    std::map<std::string, std::string, std::less<>> refusals;  // a sentence for each topic
};

// Looks at the topics of the source that match and that are not the link's yet.
TopicChoice choose_topics(const std::string& link, const LinkSettings& settings,
                          const mirror::SourceMetadata& source, const SourceLinks& source_links,
                          const Destination& here);

// "3 offsets that do not match the source's log: t-0 (3 from offset 10)";
// empty if no log needs a cut.
std::string describe_tails(const std::vector<Attachment>& topics);

// The name of a topic stands for that topic alone, although its dots would match others too.
// Errors: invalid_argument, also if none matches.
Result<std::set<std::string>> names_matching(std::set<std::string> names,
                                             const std::string& pattern, const std::string& link);

// For the state of a link or of a topic.
bool has_ended(std::string_view state);
// A link of the source that copies from this cluster, directly or not, and that has not ended.
bool leads_back(const kafka::DescribeLinksResponse::Link& link, const std::string& cluster_id);

// The first few sentences, and the number of the others.
std::string summary_of(const std::vector<std::string>& sentences, std::string_view separator = "; ",
                       std::size_t most = 8);

}  // namespace millrace::broker::link
