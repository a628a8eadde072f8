// What the console knows of the links by which this cluster copies others. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "console/call.h"
#include "lib/base/time.h"
#include "lib/kafka/links.h"

namespace millrace::console {

using ClusterLink = kafka::DescribeLinksResponse::Link;

std::int64_t stopped_partitions(const ClusterLink::Topic& topic);
std::int64_t stopped_partitions(const ClusterLink& link);

class ClusterLinks {
 public:
    // A cluster that has no links, or does not show them, is asked only this often.
    static constexpr Duration kPauseWithoutLinks = 5s;

    void take(std::vector<ClusterLink> links, Instant now);
    // The links stay, without their figures, unless the login may no longer see them.
    void take(Trouble trouble, Instant now);
    // Forgets the figures if they were read before `stale`.
    void expire(Instant stale);

    bool is_due(Instant now) const;
    bool is_read() const { return x_answered_at.has_value(); }
    // Why the links are missing or out of date.
    const Trouble& trouble() const { return x_trouble; }
    const std::vector<ClusterLink>& all() const { return x_links; }
    // The name of the link that copies a topic. A topic after its cut-over has none.
    std::optional<std::string> link_of(const std::string& topic) const;

 private:
    void forget_figures();

    std::vector<ClusterLink> x_links;
    std::map<std::string, std::size_t> x_mirrors;  // by topic, the index of its link
    Trouble x_trouble;
    std::optional<Instant> x_answered_at;
};

}  // namespace millrace::console
