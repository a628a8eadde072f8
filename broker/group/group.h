// One name in the coordinator's name space: its committed offsets, and its members under whichever
// protocol they use at present. It passes each request on, and converts the group when that is due.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "broker/group/consumer_group.h"
#include "broker/group/membership.h"
#include "broker/group/offsets.h"

namespace millrace::broker::group {

class ShareGroup;

// What the log holds about the members of one group.
struct LoadedGroup {
    std::optional<GroupValue> classic;
    StoredRecords consumer;
    StoredRecords share;
    GroupType latest = GroupType::classic;  // of the last record that is no tombstone
};

class Group {
 public:
    // An empty classic group. The configuration must outlive it.
    Group(std::string id, std::int32_t partition, const MembershipConfig& config, WallTime created);

    // The type that was written last wins, and the records of the others get tombstones. Kafka 3.9
    // leaves such records behind, because it neither reads nor deletes them.
    // Returns false if no records remain.
    bool restore(const LoadedGroup& loaded, Step& step);
    // Makes a new group a share group.
    void become_share_group(std::int32_t first_epoch);

    const std::string& id() const { return x_id; }
    GroupType type() const { return x_modern ? x_modern->type() : GroupType::classic; }
    std::string_view state() const;
    std::size_t size() const { return x_modern ? x_modern->size() : x_classic->roster().size(); }
    bool is_empty() const;
    // Each is null if the group is of another type.
    Membership* classic() { return x_classic ? &*x_classic : nullptr; }
    const Membership* classic() const { return x_classic ? &*x_classic : nullptr; }
    ModernGroup* modern() const { return x_modern.get(); }
    ConsumerGroup* consumer() const;
    const ShareGroup* share() const;
    Offsets& offsets() { return x_offsets; }
    const Offsets& offsets() const { return x_offsets; }

    void join(Token token, const JoinRequest& request, Step& step);
    void sync(Token token, const SyncRequest& request, Step& step);
    ErrorCode heartbeat(const HeartbeatRequest& request, Step& step);
    LeaveResponse leave(const LeaveRequest& request, Step& step);
    // is_new: the group was created for this request.
    ConsumerHeartbeatResponse consumer_heartbeat(const ConsumerHeartbeat& heartbeat, bool is_new,
                                                 Step& step);
    ErrorCode check_commit(const CommitRequest& request, bool transactional, Step& step);
    // Whether members may still need the offsets of the topic.
    bool is_subscribed_to(const std::string& topic) const;
    // nullopt: no offset may expire now.
    std::optional<ExpiryRule> expiry_rule() const;

    std::optional<Instant> next_deadline() const;
    void expire(Step& step);
    void on_record_too_large(const ModernKey& key, Step& step);
    // Turns a consumer group into a classic one, whatever the migration policy says. Members that
    // use the consumer protocol are removed. Offsets stay.
    void force_classic(Step& step);

    std::optional<std::string> invariants() const;

    std::optional<Instant> filed;   // the deadline under which the coordinator has filed the group
    std::size_t counted_bytes = 0;  // its share of the coordinator's sum of subscriptions
    Instant busy_until{};           // until then its appends linger
    bool has_outside_commits = false;  // the last commit came from no member

 private:
    ConsumerHeartbeatResponse upgrade(const ConsumerHeartbeat& heartbeat, bool is_new, Step& step);
    void downgrade(bool needs_rebalance, Step& step);
    void finish_removals(Step& step);

    std::string x_id;
    std::int32_t x_partition;
    const MembershipConfig& x_config;
    // Exactly one of these two is set.
    std::optional<Membership> x_classic;
    std::unique_ptr<ModernGroup> x_modern;
    Offsets x_offsets;
};

}  // namespace millrace::broker::group
