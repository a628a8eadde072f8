// The requests that manage cluster links, for the command line, the operator and the console.
#pragma once

#include <functional>

#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/link_terms.h"
#include "lib/kafka/links.h"

namespace millrace::kafka {

struct LinkChange {
    std::vector<std::string> topics;  // those that the action concerns
    bool has_raised_level = false;    // millrace.link.version was 0 before a creation
    std::string note = {};            // what is set aside or detached
};

// The creation of a link raises the feature level if necessary. All actions may be repeated.
// Errors: those of the client; unsupported (the cluster has no links); not_found (no such link);
// invalid_argument (the cluster refuses, and the message says why).
void alter_link(ClusterClient& client, AlterLinkRequest request,
                const std::function<void(Result<LinkChange>)>& then);

// Errors: as above.
void describe_links(
    ClusterClient& client, DescribeLinksRequest request,
    const std::function<void(Result<std::vector<DescribeLinksResponse::Link>>)>& then);

}  // namespace millrace::kafka
