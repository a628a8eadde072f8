// The group coordinator of one broker: which partitions of __consumer_offsets it leads, the groups in them, and the appends
// under way. Pure: requests and outcomes in, effects out. The owner
//   - performs the effects in their order,
//   - reports every Append with appended(),
//   - calls expire() when next_deadline() has come,
//   - reads the log of a partition into replay() between begin_load() and finish_load().
// Requests whose answer is known at once return it; the others answer with Respond under their token.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/group/group.h"
#include "broker/group/share_limits.h"
#include "broker/group/write_queue.h"
#include "lib/kafka/features.h"
#include "lib/kafka/hashing.h"

namespace millrace::broker::group {

struct CoordinatorConfig {
    MembershipConfig membership;
    std::int32_t offsets_topic_partitions = 50;  // offsets.topic.num.partitions
    std::size_t offset_metadata_max = 4096;      // offset.metadata.max.bytes, UTF-16 units
    Duration offsets_retention = std::chrono::minutes(10080);  // offsets.retention.minutes
    Duration retention_check_interval =
        std::chrono::minutes(10);                       // offsets.retention.check.interval.ms
    Duration commit_timeout = std::chrono::seconds(5);  // offsets.commit.timeout.ms
    // The memory for the subscriptions of all consumer groups and share groups. A load ignores it.
    std::size_t subscription_bytes_max = 512 << 20;
};

// The length of a string as Java counts it.
std::size_t utf16_length(std::string_view text);

// One record of a partition of __consumer_offsets while it is loaded.
struct LoadedRecord {
    std::int64_t batch_offset = 0;  // base offset of the batch
    bool transactional = false;
    std::int64_t producer_id = -1;  // of a transactional batch
    BytesView key;
    std::optional<BytesView> value;  // nullopt: a tombstone
    kafka::Uuid topic_id = {};       // from the header kTopicIdHeader
    std::int64_t linked = -1;        // from kLinkedHeader
};

struct GroupSummary {
    const std::string& id;
    GroupType type;
    std::string_view state;  // as ListGroups spells it
    std::size_t members;
    const Offsets& offsets;
    const ModernGroup* modern;  // null for a classic group
};

class Coordinator {
 public:
    // The random source names new members. It and the view must outlive the coordinator.
    Coordinator(const CoordinatorConfig& config, Random& random, const ClusterView& cluster);
    // Groups point to the configuration inside.
    Coordinator(const Coordinator&) = delete;
    Coordinator& operator=(const Coordinator&) = delete;

    // How many partitions __consumer_offsets has, once there is such a topic; the setting counts until then. Groups that are known
    // already would lose their place.
    void set_offsets_topic_partitions(std::int32_t count) {
        x_config.offsets_topic_partitions = count;
    }
    // The partition of __consumer_offsets that a group lives in.
    std::int32_t partition_of(std::string_view group_id) const {
        return kafka::partition_for_id(group_id, x_config.offsets_topic_partitions);
    }

    // Leadership of a partition of __consumer_offsets. Epochs are leader epochs; an older one than seen changes nothing.
    // begin_load answers whether the log is to be replayed.
    bool begin_load(std::int32_t partition, std::int32_t epoch);
    // Whether the load that began with this epoch goes on. A later epoch of the same leader does not end it.
    bool is_loading(std::int32_t partition, std::int32_t epoch) const;
    bool is_loading(std::int32_t partition) const { return x_loading.contains(partition); }
    // malformed: a record that no version of Kafka writes; the load goes on without it when the caller does.
    Status replay(std::int32_t partition, const LoadedRecord& record);
    // A transaction marker.
    void replay_marker(std::int32_t partition, std::int64_t producer_id, bool commit);
    // The log that was replayed ends at this offset, and has tombstones or has been compacted.
    void note_deletions(std::int32_t partition, std::int64_t log_end);
    // Requests are served from here on.
    std::vector<Effect> finish_load(std::int32_t partition, Moment at);
    // No epoch: the partition is gone from this broker altogether.
    std::vector<Effect> unload(std::int32_t partition, std::optional<std::int32_t> epoch,
                               Moment at);

    std::vector<Effect> join(Token token, const JoinRequest& request, Moment at);
    std::vector<Effect> sync(Token token, const SyncRequest& request, Moment at);
    std::vector<Effect> leave(Token token, const LeaveRequest& request, Moment at);
    ErrorCode heartbeat(const HeartbeatRequest& request, Moment at);
    std::vector<Effect> commit(Token token, const CommitRequest& request, Moment at);
    std::vector<Effect> commit_transactional(Token token, const TransactionalCommitRequest& request,
                                             Moment at);
    std::vector<Effect> delete_group(Token token, const std::string& group_id, Moment at,
                                     const events::Asker& by = {});
    std::vector<Effect> delete_offsets(Token token, const DeleteOffsetsRequest& request, Moment at);

    struct HeartbeatOutcome {
        std::vector<Effect> effects;
        // To be run with the rights of the sender, and reported with regexes_resolved.
        std::optional<RegexJob> regex_job = {};
    };
    HeartbeatOutcome consumer_heartbeat(Token token, const ConsumerHeartbeat& heartbeat, Moment at);
    std::vector<Effect> regexes_resolved(const std::string& group_id, RegexMatches matches,
                                         Moment at);
    // Runs `change` at once, and answers with a StoredResponse when all records of the group are
    // committed. If there is no such share group to change, the response says why. A new group for
    // which `change` writes no record is dropped again.
    std::vector<Effect> change_share_group(Token token, const std::string& group_id, bool create,
                                           Moment at,
                                           const std::function<void(ModernGroup&, Step&)>& change);

    struct Found {
        ErrorCode error = ErrorCode::none;
        std::string message = {};
        const ModernGroup* group = nullptr;
    };
    // A consumer group or a share group, or the error for a request to describe it.
    Found find(const std::string& group_id, GroupType type) const;
    FetchResponse fetch(const FetchRequest& request) const;
    DescribeResponse describe(const std::string& group_id) const;
    // Empty filters let everything through; states and types compare without case.
    ListResponse list(const std::set<std::string>& states,
                      const std::set<std::string>& types) const;

    // The outcome of an Append: base_offset is where the batch stands in the log.
    std::vector<Effect> appended(Ticket ticket, ErrorCode error, std::int64_t base_offset,
                                 Moment at);
    // A marker of a transaction has been written to a partition of __consumer_offsets that this broker leads.
    void end_transaction(std::int32_t partition, std::int64_t producer_id, bool commit);
    // Topics are gone: their offsets go with them.
    std::vector<Effect> forget_topics(const std::set<std::string>& topics, Moment at);

    // Adds the partitions that are being loaded, and the groups that have uncommitted records or
    // tombstones of this type.
    void report_writes(GroupType type, kafka::Dependents& out) const;
    // Adds all that depends on group.version.
    void report_consumer_groups(kafka::Dependents& out) const;
    // Turns every consumer group into a classic one, because group.version is being lowered.
    std::vector<Effect> force_classic(Moment at);

    // Early at times: expire() then finds nothing to do.
    std::optional<Instant> next_deadline() const;
    std::vector<Effect> expire(Moment at);

    std::size_t group_count() const { return x_groups.size(); }
    const RebalanceCounts& rebalances() const { return x_out.rebalances; }
    // In the order of the ids.
    void for_each_group(const std::function<void(const GroupSummary&)>& visit) const;
    std::optional<std::string> invariants() const;

 private:
    using Groups = std::map<std::string, Group, std::less<>>;
    using Queues = std::map<std::string, WriteQueue>;

    // What is being read from one partition.
    struct Loading {
        std::int32_t epoch = 0;  // of the leader when it began
        std::map<std::string, LoadedGroup> groups;
        std::map<OffsetKey, CommittedOffset> offsets;
        std::map<std::int64_t, std::map<OffsetKey, CommittedOffset>> transactional;
        std::set<std::string> deleted_topics;  // since the load began
    };
    struct PendingCommit {
        Token token;
        std::vector<ErrorCode> errors;  // of each offset asked, before the append
        Offsets::Staged staged;
        std::int64_t producer_id = -1;
        std::vector<events::Event> resets = {};  // reported when the append succeeds
    };
    struct PendingStore {};  // the membership knows what for
    struct PendingQueue {};  // a batch of the group's WriteQueue
    struct PendingDeletion {
        std::optional<Token> token;  // nullopt: nobody waits
        Response response;           // when the append succeeds
        Removal removal;
    };
    struct Pending {
        std::string group_id;
        std::variant<PendingCommit, PendingStore, PendingQueue, PendingDeletion> what;
    };

    bool update_epoch(std::int32_t partition, std::optional<std::int32_t> epoch);
    ErrorCode check_group(const std::string& group_id, bool empty_allowed) const;
    ErrorCode check_change(const std::string& group_id, bool is_modern) const;
    bool is_modern(const std::string& group_id) const;
    Step step(Moment at);
    std::vector<Effect> finish(const std::string& group_id, Step& step);
    void send_queued(Queues::iterator queue, Moment at, std::vector<Effect>& effects);
    std::vector<Effect> queue_appended(const std::string& group_id, Ticket ticket, ErrorCode error,
                                       Moment at);
    void file_deadline(Groups::iterator group);
    Groups::iterator find_or_create(const std::string& group_id, Moment at);
    std::vector<Effect> commit_checked(Token token, const CommitRequest& request,
                                       std::int64_t producer_id, std::int16_t producer_epoch,
                                       Moment at);
    void store_commit(Token token, const CommitRequest& request, Append append, Group& group);
    void commit_appended(const std::string& group_id, PendingCommit commit, ErrorCode error,
                         std::int64_t base_offset);
    std::vector<Effect> delete_offsets_of(Groups::iterator group,
                                          const std::set<std::string>& topics, Moment at);
    std::vector<Effect> delete_with_tombstones(Groups::iterator group,
                                               const std::vector<TopicPartition>& offsets,
                                               PendingDeletion pending, bool may_remove_group,
                                               Moment at);
    std::vector<Effect> expire_offsets(Moment at);
    void erase_group(Groups::iterator group);

    CoordinatorConfig x_config;
    Random& x_random;
    const ClusterView& x_cluster;
    Outbox x_out;
    Groups x_groups;
    std::size_t x_subscription_bytes = 0;  // of x_groups
    Queues x_queues;                      // only those that hold records; one can outlive its group
    std::optional<Instant> x_retry_at;    // of the queues that are failing
    std::optional<Instant> x_linger_end;  // of the queues that linger
    std::set<std::pair<Instant, std::string>> x_deadlines;
    // The groups that a marker concerns, by partition and producer id. An entry goes with the marker or the partition.
    std::map<std::pair<std::int32_t, std::int64_t>, std::set<std::string>> x_in_transaction;
    std::set<std::int32_t> x_owned;
    std::map<std::int32_t, Loading> x_loading;
    std::map<std::int32_t, std::int32_t> x_epochs;  // highest leader epoch seen, by partition
    std::map<Ticket, Pending> x_pending;
    std::optional<Instant> x_next_expiry;
    ShareLimits x_share_limits;
    // By partition: no deleted share group had a higher epoch. A partition's leader may still hold
    // the state of such a group, and only another state epoch keeps it out of a new group.
    std::map<std::int32_t, std::int32_t> x_past_share_epochs;
};

}  // namespace millrace::broker::group
