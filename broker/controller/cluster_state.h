// The controller's picture of the cluster: what it has read from ZooKeeper and what it has written there. Memory follows
// ZooKeeper, never the other way round.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/controller/log_comparison.h"
#include "broker/metadata/history_records.h"
#include "broker/metadata/zk_records.h"

namespace millrace::broker::controller {

struct LiveBroker {
    BrokerRegistration registration;
    std::int64_t epoch = -1;  // czxid of its node

    // A Java broker takes its first LeaderAndIsr and UpdateMetadata for the complete state.
    bool needs_whole_requests() const { return !registration.millrace; }
    bool supports(const kafka::FeatureLevels& levels) const {
        return registration.millrace ? registration.millrace->supported.covers(levels)
                                     : !levels.is_any_raised();
    }
    // For messages.
    std::string software() const {
        return registration.millrace ? "an earlier release of Millrace" : "Apache Kafka";
    }
    bool operator==(const LiveBroker&) const = default;
};

struct PartitionInfo {
    PartitionAssignment assignment;
    std::optional<PartitionState> state;    // nullopt: never had a leader
    std::optional<PartitionState> writing;  // on its way to ZooKeeper
    bool node_exists = false;               // …/partitions/P
    bool is_unreadable = false;             // nobody knows its state: it is left alone
    // The zxid of the state when it was read. What this controller writes is later than the start of every broker that it knows.
    std::int64_t written_at = INT64_MAX;
    // Replicas on live brokers whose log directory has failed. Not in ZooKeeper: a new controller learns them from the brokers.
    std::vector<std::int32_t> offline = {};
    std::optional<LogComparison> comparison;  // while its election waits for one
    std::int32_t epoch_floor = 0;             // that of its topic
    // The leader epoch and the leader of the last event about an unclean election.
    std::pair<std::int32_t, std::int32_t> reported_unclean{-1, -1};
    // The leader epochs of the unanswered and of the finished read of staying_replicas.h.
    std::int32_t read_asked_in_epoch = -1;
    std::int32_t read_in_epoch = -1;

    bool is_compared() const {
        return comparison && state && comparison->leader_epoch() == state->leader_epoch;
    }
    // The replicas without which the comparison in the present leader epoch cannot elect cleanly.
    std::vector<std::int32_t> missing_replicas() const;
    // Whether the next state elects a leader that may lack committed records.
    bool is_unclean(const PartitionState& next) const;
};

// A topic whose writes are refused so often in a row no longer keeps a restarted broker waiting.
inline constexpr int kRefusedWritesMax = 3;

struct TopicInfo {
    TopicRecord record;
    bool lacks_id = false;  // an older tool has written the record without its id
    std::int32_t node_version = 0;
    bool partitions_node_exists = false;  // …/partitions
    bool node_being_written = false;
    bool is_unreadable = false;  // its node holds something else now
    bool unclean_election = false;
    std::int32_t epoch_floor = 0;
    bool has_untold_partitions = false;  // the brokers' metadata lacks some of them
    // Lowered when a write for this topic exceeds jute.maxbuffer.
    std::size_t partitions_per_write = SIZE_MAX;
    bool is_node_too_large = false;  // the last write of its node was refused for its size
    int refused_writes = 0;          // in a row, each followed by a read
    std::map<std::int32_t, PartitionInfo> partitions;
};

// A topic as one read found it.
struct TopicView {
    TopicRecord record;
    std::int32_t node_version = 0;
    bool partitions_node_exists = false;
    std::set<std::int32_t> partition_nodes;
    std::map<std::int32_t, PartitionState> states;
    std::map<std::int32_t, std::int64_t> written_at;  // mzxid of each state
    std::set<std::int32_t> unreadable_states;
    bool unclean_election = false;  // the topic's setting, or the broker's
    std::int32_t epoch_floor = 0;   // the least leader epoch of a mirror topic
};

class ClusterState {
 public:
    using Topics = std::map<std::string, TopicInfo, std::less<>>;

    std::map<std::int32_t, LiveBroker> brokers;  // shutting down or not
    std::set<std::int32_t> shutting_down;
    EpochFloors floors;
    // The backup's level was already raised, or unknown, when this controller began. It sees later restarts itself.
    bool has_backup = false;

    const Topics& topics() const { return x_topics; }
    // Assignments and writes are changed by the functions below only: the partitions of a broker are found by an index.
    TopicInfo* topic(std::string_view name);
    const TopicInfo* topic(std::string_view name) const;
    const PartitionInfo* partition(const kafka::TopicPartition& at) const;
    std::set<std::int32_t> live_ids() const;
    // Null when no topic has the id.
    const std::string* topic_name(const kafka::Uuid& id) const;
    // Partitions with a replica on the broker.
    const std::set<kafka::TopicPartition>& partitions_on(std::int32_t broker_id) const;
    const std::map<std::int32_t, std::set<kafka::TopicPartition>>& partitions_by_broker() const {
        return x_hosted;
    }
    // Whether the state of one of the broker's partitions is on its way to ZooKeeper.
    bool is_writing_for(std::int32_t broker_id) const { return x_writes.contains(broker_id); }

    // The leader was started after it had been elected, and no controller saw it: it may have lost records that its followers or
    // the backup have. In the same leader epoch others would take their place unnoticed.
    bool has_restarted_leader(const PartitionInfo& partition) const;
    // The partition has had no leader since the coordinators were restored, and has several logs.
    bool is_restored(const PartitionInfo& partition) const;
    bool is_below_floor(const PartitionInfo& partition) const;
    // Whether brokers must not act on the state, because the controller is about to replace it.
    bool is_withheld(const PartitionInfo& partition) const;
    // What has to be written for the next state, so that it keeps to the floors.
    PartitionState lifted(const PartitionInfo& partition, PartitionState next) const;
    // Whether the broker has registered after the state of the partition was written.
    bool has_restarted(std::int32_t broker_id, const PartitionInfo& partition) const;
    // Null where no logs are being compared.
    LogComparison* comparison(const kafka::TopicPartition& at);

    // Both return whether that is news. A replica also ceases to be offline when its broker goes or
    // the assignment drops it.
    bool set_offline(const kafka::TopicPartition& at, std::int32_t broker_id);
    bool set_online(const kafka::TopicPartition& at, std::int32_t broker_id);
    void forget_offline(std::int32_t broker_id);

    struct Taken {
        // The former states and assignments of the partitions that have new ones.
        std::map<std::int32_t, std::optional<PartitionState>> changed;
        std::map<std::int32_t, PartitionAssignment> reassigned;
        // Brokers that are replicas no more, by partition.
        std::map<std::int32_t, std::vector<std::int32_t>> left;
    };
    // Takes over what a read found; what is older than the known is ignored.
    Taken take(const std::string& name, const TopicView& view);
    // A new assignment has been written. Returns the brokers that are replicas no more.
    std::vector<std::int32_t> assign(const std::string& topic, std::int32_t partition,
                                     const PartitionAssignment& assignment);
    void erase(const std::string& name);
    void set_id(const std::string& topic, const kafka::Uuid& id);
    struct Difference {
        std::vector<std::string> unknown;  // listed, and not known here
        std::vector<std::string> gone;     // known here, and not listed
    };
    Difference compare(const std::set<std::string>& listed) const;
    void begin_write(const std::string& topic, std::int32_t partition, PartitionState state);
    // What was being written; nullopt: nothing, or the partition is gone.
    std::optional<PartitionState> end_write(const std::string& name, std::int32_t partition);

    std::optional<std::string> invariants() const;

 private:
    void count_writes(const PartitionInfo& partition, int change);
    std::vector<std::int32_t> set_assignment(const kafka::TopicPartition& at,
                                             PartitionInfo& partition,
                                             const PartitionAssignment& assignment);
    // A partition enters the index, or leaves it.
    void add(const kafka::TopicPartition& at, const PartitionInfo& partition);
    void remove(const kafka::TopicPartition& at, const PartitionInfo& partition);
    void forget_id(const std::string& name, const kafka::Uuid& id);

    Topics x_topics;
    std::map<kafka::Uuid, std::string> x_names;
    std::map<std::int32_t, std::set<kafka::TopicPartition>> x_hosted;
    std::map<std::int32_t, std::int64_t> x_writes;  // under way, by broker; none is 0
};

}  // namespace millrace::broker::controller
