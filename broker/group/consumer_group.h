// One consumer group (KIP-848). Three epochs drive it:
//
//   group epoch       rises when the members, their subscriptions or the subscribed topics change
//   assignment epoch  the group epoch for which the target assignment was computed
//   member epoch      the assignment epoch that a member has reached (reconciliation.h)
//
// A heartbeat moves only the member that sent it. Members that use the classic protocol reach the
// group through classic_members.h.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/group/consumer_roster.h"
#include "broker/group/modern_group.h"

namespace millrace::broker::group {

// Regular expressions that are to be matched against the names of all topics.
struct RegexJob {
    std::string group_id;
    std::vector<std::string> regexes;
};

class ConsumerGroup final : public ModernGroup {
 public:
    explicit ConsumerGroup(std::string id) : x_roster(std::move(id)) {}

    GroupType type() const override { return GroupType::consumer; }
    std::string_view state() const override;
    std::size_t size() const override { return x_roster.members().size(); }
    std::size_t subscription_bytes() const override { return x_roster.subscriptions().bytes(); }
    void restore(const StoredRecords& records, Step& step) override;
    void start_sessions(Step& step) override;
    std::optional<Instant> next_deadline() const override { return x_wake; }
    void expire(Step& step) override;
    void on_record_too_large(const ModernKey& key, Step& step) override;
    void write_tombstones(Step& step) const override;
    std::optional<std::string> invariants() const override;

    // The request has passed check_heartbeat. One that is refused changes nothing.
    ConsumerHeartbeatResponse heartbeat(const ConsumerHeartbeat& heartbeat, Step& step);
    // A job, if the regular expressions are due to be resolved. None follows until its result.
    std::optional<RegexJob> begin_resolving(Step& step);
    void finish_resolving(RegexMatches matches, Step& step);

    kafka::ConsumerGroupDescribeResponse::Group describe(const ClusterView& cluster) const;

    ConsumerRoster& roster() { return x_roster; }
    const ConsumerRoster& roster() const { return x_roster; }
    std::int32_t epoch() const { return x_epoch; }
    std::int32_t assignment_epoch() const { return x_assignment_epoch; }
    // Whether all members have reached a target assignment that is up to date.
    bool is_stable() const;

    // The steps that a heartbeat and a classic member's requests have in common.

    // Returns the member that joins: a new one, a known one, or a static one under its new id.
    // `change` names the sender, and gets its cause here.
    ConsumerMember& admit(const std::string& member_id,
                          const std::optional<std::string>& instance_id, MemberChange change,
                          Step& step);
    // Stores what has changed, and raises the group epoch if that or the topics call for it.
    void update(ConsumerMember& member, MemberProfile profile,
                std::optional<Subscription> subscription, Step& step);
    // Computes the target assignment if it is out of date and the assignment interval allows.
    void maybe_assign(Step& step);
    // Moves the member toward its target. True if its assigned partitions have changed.
    bool reconcile_member(ConsumerMember& member, const OwnedPartitions& owned,
                          bool has_subscription_changed, Step& step);
    void remove_member(ConsumerMember& member, MemberChange why, Step& step);
    // A step that has removed members must end with raise_epoch, or with a downgrade.
    bool has_removals() const { return x_has_removals; }
    void raise_epoch(Step& step);
    void extend_session(ConsumerMember& member, Step& step);
    void start_rebalance_timer(ConsumerMember& member, Step& step);
    // A load also reads records that are not committed yet. The first answer after it waits for a
    // new record, and so for all before it.
    void confirm_load(Step& step);
    // For a group made of a classic one: its members' assignments become the target of this epoch.
    void start_at(std::int32_t epoch, Step& step);

 private:
    ConsumerHeartbeatResponse leave(const kafka::ConsumerGroupHeartbeatRequest& request,
                                    Step& step);
    bool is_target_complete(const ClusterView& cluster);
    void report_if_stable(Step& step);
    void write_epoch(Step& step);
    void write_assignment_epoch(Step& step) const;
    Status restore_epoch(const ModernKey& key, BytesView value);
    const std::string& assignor(const GroupConfigs& configs) const;
    void wake_by(Instant deadline);

    ConsumerRoster x_roster;
    std::int32_t x_epoch = 1;
    std::uint64_t x_metadata_hash = 0;  // of the subscribed topics at x_epoch
    std::int32_t x_assignment_epoch = 1;
    WallTime x_assigned_at{0};
    std::optional<std::uint64_t> x_checked_version;  // the topics_version of the last hash
    bool x_is_target_unchecked = false;  // it comes from the log or from a classic leader
    bool x_is_load_unconfirmed = false;
    bool x_is_rebalancing = false;  // its end has not been reported
    bool x_has_removals = false;
    std::optional<Instant> x_wake;

    struct Resolution {
        Instant begun;
        std::uint64_t topics_version = 0;
        bool is_running = true;
    };
    std::optional<Resolution> x_resolution;  // the latest one
};

}  // namespace millrace::broker::group
