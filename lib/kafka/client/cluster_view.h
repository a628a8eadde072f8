// What a client knows of a cluster: the brokers and leaders that Metadata responses told.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/kafka/error_code.h"
#include "lib/kafka/ids.h"
#include "lib/kafka/metadata.h"
#include "lib/runtime/network.h"

namespace millrace::kafka {

class ClusterView {
 public:
    // Topics kept at most; above, all are forgotten and asked for again.
    static constexpr std::size_t kTopicsMax = 4096;

    struct Partition {
        BrokerId leader = kNoBroker;
        LeaderEpoch leader_epoch = kNoLeaderEpoch;
        std::vector<BrokerId> replicas;
        std::vector<BrokerId> isr;
        // From the response with the highest epoch, which need not be the latest response.
        BrokerId newest_leader = leader;
        LeaderEpoch newest_epoch = leader_epoch;
    };
    struct Topic {
        ErrorCode error = ErrorCode::none;
        Uuid id;
        std::map<PartitionId, Partition> partitions;
        bool is_forgotten = false;  // kept only for its epochs
    };

    // An epoch that is higher than the one in the latest response.
    struct KeptEpoch {
        TopicPartition of;
        Uuid topic_id;
        LeaderEpoch epoch = kNoLeaderEpoch;
    };

    // Takes brokers, controller and cluster id as they are, and replaces the topics named.
    void merge(const MetadataResponse& response);

    const std::map<BrokerId, runtime::Endpoint>& brokers() const { return x_brokers; }
    BrokerId controller() const { return x_controller; }
    void forget_controller() { x_controller = kNoBroker; }
    void forget_topic(const std::string& topic);

    // Null when unknown.
    const Topic* topic(const std::string& name) const;
    // Null when no known topic has the id. It looks at every topic.
    const std::string* name_of(const Uuid& topic_id) const;
    // kNoBroker when unknown or when there is none. It keeps the leader of the highest epoch: a
    // broker that is cut off from the controller still names itself, and lacks later records.
    BrokerId leader(const TopicPartition& of) const;
    // The epochs that were kept against a response that has just been merged.
    std::vector<KeptEpoch> kept_against(const MetadataResponse& response) const;
    // Whether the latest response names a lower epoch for that partition of the same topic.
    bool is_behind(const KeptEpoch& kept) const;
    // Returns to the leader of the latest response, unless another epoch is kept by now.
    void give_up(const KeptEpoch& kept);
    std::optional<runtime::Endpoint> endpoint(BrokerId broker) const;

 private:
    std::map<BrokerId, runtime::Endpoint> x_brokers;
    BrokerId x_controller = kNoBroker;
    std::map<std::string, Topic> x_topics;
};

}  // namespace millrace::kafka
