// The topics and leaders of a link's source, and the client that asks for them.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/link/partition/mirror_record.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::mirror {

struct SourceLeader {
    std::optional<runtime::Endpoint> address = std::nullopt;
    std::int32_t broker = -1;
    std::int32_t epoch = -1;
    // Why there is no address. At most one of the two is set.
    StopCause stop = StopCause::none;
    std::string problem = {};
};

struct SourceMetadata {
    struct Partition {
        std::int32_t leader = -1;
        std::int32_t epoch = -1;
    };
    struct Topic {
        kafka::ErrorCode error = kafka::ErrorCode::none;
        kafka::Uuid id = {};
        bool is_internal = false;
        std::size_t replicas = 0;
        std::map<std::int32_t, Partition> partitions = {};

        std::int32_t highest_epoch() const;
    };

    std::string cluster_id;
    std::map<std::int32_t, runtime::Endpoint> brokers;
    std::map<std::string, Topic, std::less<>> topics;

    static SourceMetadata of(const kafka::MetadataResponse& response);
    // Null if the source has no such topic, or another one of that name.
    const Topic* topic(std::string_view name, const kafka::Uuid& id) const;
    SourceLeader leader_of(const kafka::TopicPartition& partition,
                           const kafka::Uuid& topic_id) const;
};

class SourceClient {
 public:
    // The callers repeat their work anyway, so a call is tried only a few times.
    static constexpr std::int32_t kRetriesMax = 2;

    SourceClient(const runtime::Runtime& runtime, std::vector<runtime::Endpoint> bootstrap,
                 const kafka::ClientOptions& options);

    // Asks for all topics if none are given. The brokers take turns, since one may be cut off from
    // its controller. Errors: those of kafka::Client.
    void ask_metadata(std::optional<std::vector<std::string>> topics,
                      const std::function<void(const Result<SourceMetadata>&)>& then);

    // The broker that has given the latest metadata, and so knows the topics in it.
    const kafka::Target& informed() const { return x_informed; }

    kafka::ClusterClient& cluster() { return x_client; }

 private:
    kafka::ClusterClient x_client;
    std::vector<std::int32_t> x_brokers;
    std::size_t x_turn = 0;
    kafka::Target x_informed = kafka::AnyBroker{};
};

}  // namespace millrace::broker::mirror
