// Requests to a Kafka cluster, with every kind of failure turned into a Trouble.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "console/call.h"
#include "lib/kafka/client/cluster_client.h"

namespace millrace::console {

// An empty Trouble for the code 0. `message` is the broker's own text, if it has sent one.
Trouble kafka_trouble(std::int16_t code, const std::optional<std::string>& message = {});

// The trouble of a request that changes the cluster. It says so if the change may have been made.
Trouble of_change(Trouble trouble);

// Names the right, such as "Read on the topic orders", if the trouble is that it is missing.
Trouble needing(std::string_view right, Trouble trouble);

// A partition with its offsets as its leader has just reported them.
struct Extent {
    std::int32_t partition = 0;
    std::int32_t leader = -1;
    std::int64_t start = kUnknown;
    std::int64_t end = kUnknown;
    std::int64_t at_time =
        kUnknown;  // the first offset from the requested time on, or else the end
    Trouble trouble{};
    std::int64_t stable = kUnknown;  // the last stable offset
};

// Adds a partition to a ListOffsets request. Partitions of one topic must follow each other.
void add_partition(kafka::ListOffsetsRequest& request, const std::string& topic,
                   std::int32_t partition, std::int64_t timestamp);

class KafkaClient {
 public:
    static constexpr std::int64_t kLatest = -1;
    static constexpr std::int64_t kEarliest = -2;

    // `response` is null if there is trouble, which includes an error at the top of the response.
    template <class Request>
    using Then = std::function<void(const kafka::ResponseOf<Request>* response, const Trouble&)>;
    using Located = std::function<void(std::vector<Extent>&)>;

    KafkaClient(runtime::Loop& loop, runtime::Network& network,
                std::vector<runtime::Endpoint> bootstrap, kafka::ClusterClientOptions options);

    // A request that changes the cluster is sent once, because a lost answer leaves it in doubt.
    template <class Request>
    void ask(const kafka::Target& target, Request request, Then<Request> then);

    // Finds one partition of the topic, or all for kUnknown, in the order of their numbers. `time`
    // may be kUnknown. If the topic or the partition is not there, it fails the call instead.
    void locate(const CallPtr& call, const std::string& topic, std::int64_t partition,
                std::int64_t time, Located then);

    // A cluster that cannot have links, such as Apache Kafka, has an empty list and no trouble.
    void describe_links(
        std::function<void(std::vector<kafka::DescribeLinksResponse::Link>, const Trouble&)> then);
    // A cluster that cannot have a backup has one that is off, and no trouble.
    void describe_backup(const Then<kafka::DescribeBackupRequest>& then);

    // Whether a connected broker knows this version of an API.
    bool offers(std::int32_t broker, kafka::ApiKey key, std::int16_t version);
    const std::string& bootstrap() const { return x_bootstrap; }

 private:
    Trouble trouble_of(const Error& error, const std::string& peer);
    std::string name_of(const kafka::Target& target) const;
    void list_offsets(const std::string& topic, std::int64_t timestamp,
                      std::int64_t Extent::* field,
                      const std::shared_ptr<std::vector<Extent>>& extents, std::int32_t leader,
                      const std::function<void()>& done);

    std::string x_bootstrap;
    kafka::ClusterClient x_cluster;
    bool x_is_refreshing = false;
};

template <class Request>
void KafkaClient::ask(const kafka::Target& target, Request request, Then<Request> then) {
    using kafka::ApiKey;
    constexpr auto kKey = static_cast<ApiKey>(Request::kApiKey);
    kafka::ClusterClient::Plan<Request> plan;
    constexpr bool kDeletes = kKey == ApiKey::delete_topics || kKey == ApiKey::delete_groups ||
                              kKey == ApiKey::offset_delete ||
                              kKey == ApiKey::delete_share_group_offsets;
    plan.retries_most =
        kDeletes || kKey == ApiKey::produce || kKey == ApiKey::create_topics ? 0 : 3;
    if constexpr (kKey == ApiKey::metadata || kKey == ApiKey::create_topics) {
        plan.versions.least = 4;  // earlier ones create topics unasked, or lack default values
    } else if constexpr (kKey == ApiKey::fetch) {
        plan.versions = {4, 12};  // later ones name topics by their IDs
    } else if constexpr (kKey == ApiKey::produce) {
        plan.versions.least = 3;  // earlier ones have no record batches
    } else if constexpr (kKey == ApiKey::list_offsets || kKey == ApiKey::describe_configs ||
                         kKey == ApiKey::describe_acls) {
        plan.versions.least = 1;  // version 0 has other fields
    } else if constexpr (kKey == ApiKey::delete_topics) {
        // Only version 6 names topics by their IDs.
        plan.versions =
            request.topics.empty() ? kafka::VersionRange{0, 5} : kafka::VersionRange{6, 6};
    }
    x_cluster.call(
        target, std::move(request),
        [this, peer = name_of(target),
         then = std::move(then)](const Result<kafka::ResponseOf<Request>>& response) {
            const Trouble trouble =
                response ? kafka_trouble(std::to_underlying(kafka::top_error(*response)))
                         : trouble_of(response.error(), peer);
            then(trouble ? nullptr : &*response, trouble);
        },
        plan);
}

}  // namespace millrace::console
