// The request for the brokers of a cluster and the leaders of topics.
#pragma once

#include "lib/kafka/client/client.h"

namespace millrace::kafka {

// Below version 4 of Metadata, a request cannot forbid the creation of its topics.
inline constexpr VersionRange kWithoutCreation{4, kDefaultMaxVersion<MetadataRequest>};

// It creates no topic. Without a list, it asks for all topics.
inline MetadataRequest metadata_request(std::optional<std::vector<std::string>> topics) {
    MetadataRequest request{.topics = std::nullopt, .allow_auto_topic_creation = false};
    if (topics) {
        request.topics.emplace();
        for (std::string& name : *topics) {
            request.topics->emplace_back().name = std::move(name);
        }
    }
    return request;
}

}  // namespace millrace::kafka
