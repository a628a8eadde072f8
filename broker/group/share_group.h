// The members of one share group (KIP-932). Members do not own partitions, so nothing is revoked: a
// heartbeat takes its member straight to the target assignment. Only partitions whose state exists
// at the share coordinator are assigned.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "broker/group/consumer_checks.h"
#include "broker/group/share_topics.h"
#include "broker/group/state_audit.h"
#include "broker/group/subscriptions.h"
#include "lib/kafka/groups.h"

namespace millrace::broker::group {

inline constexpr std::int16_t kShareEpochRecord = 11;

class ShareGroup final : public ModernGroup {
 public:
    explicit ShareGroup(std::string id, std::int32_t first_epoch = 1)
        : x_id(std::move(id)),
          x_epoch(first_epoch),
          x_target_epoch(first_epoch),
          x_is_epoch_unconfirmed(first_epoch > 1) {}

    std::int32_t epoch() const { return x_epoch; }

    kafka::ShareGroupHeartbeatResponse heartbeat(const kafka::ShareGroupHeartbeatRequest& request,
                                                 const std::string& client_id,
                                                 const std::string& client_host, Step& step);
    // Topics have their ids, and no names yet.
    kafka::ShareGroupDescribeResponse::Group describe() const;
    void dismiss_members(Step& step, Cause cause = Cause::level_lowered);

    const ShareTopics& topics() const { return x_topics; }
    void forget_topics(const std::set<kafka::Uuid>& topic_ids, Step& step);

    // One change of the state at the share coordinators runs at a time, and each that has begun
    // must be finished, also after an error.
    bool is_changing_state() const { return x_change.has_value(); }
    bool awaits(const ShareStateChange& change) const {
        return x_change && x_change->id == change.id;
    }
    // Begins to initialize the subscribed partitions that have no state, if there are any.
    std::optional<ShareStateChange> begin_initialization(Step& step);
    // For a group without members. No member can join until the change is finished.
    ShareStateChange begin_change(ShareStateChange::Kind kind, ShareTopics::Partitions partitions,
                                  Step& step);
    void finish_change(const ShareStateChange& change, Step& step);
    // Why the broker's limit forbids state for these partitions; empty if it does not.
    std::string refusal_of_state(const ShareTopics::Partitions& partitions, const Step& step) const;

    // If it is time to ask for the state of the initialized partitions, returns the id of that audit.
    std::optional<std::uint64_t> begin_audit(Step& step);
    // Begins to create the state that the audit has found lost. is_complete: all were answered.
    std::optional<ShareStateChange> finish_audit(std::uint64_t id, ShareTopics::Partitions lost,
                                                 bool is_complete, Step& step);

    GroupType type() const override { return GroupType::share; }
    std::string_view state() const override { return x_members.empty() ? "Empty" : "Stable"; }
    std::size_t size() const override { return x_members.size(); }
    std::size_t subscription_bytes() const override { return x_subscriptions.bytes(); }
    void restore(const StoredRecords& records, Step& step) override;
    void start_sessions(Step& step) override;
    std::optional<Instant> next_deadline() const override { return x_deadline; }
    void expire(Step& step) override;
    void on_record_too_large(const ModernKey& key, Step& step) override;
    void write_tombstones(Step& step) const override;
    std::optional<std::string> invariants() const override;

 private:
    struct Member {
        std::optional<std::string> rack_id;
        std::string client_id;
        std::string client_host;
        Subscriptions::Handle subscription;
        std::int32_t epoch = 0;
        std::int32_t previous_epoch = -1;
        Assignment assigned;
        std::optional<Assignment> target;  // nullopt: it has no record of one
        Instant deadline;
    };
    using Members = std::map<std::string, Member>;

    kafka::ShareGroupHeartbeatResponse refusal(const kafka::ShareGroupHeartbeatRequest& request,
                                               const Step& step) const;
    GroupError check_topics(const std::vector<std::string>& names, const Member* member,
                            const Step& step) const;
    bool update_member(Members::iterator member, bool is_new,
                       const kafka::ShareGroupHeartbeatRequest& request,
                       const std::string& client_id, const std::string& client_host, Step& step);
    void refresh(bool has_new_subscription, Step& step);
    Assignment assignable(const ClusterView& cluster);
    void compute_target(Step& step);
    void set_target_epoch(WallTime time, Step& step);
    bool reconcile(Members::iterator member, Step& step);
    void extend_session(Member& member, const Step& step);
    Members::iterator remove_member(Members::iterator member, Cause cause, Step& step);
    void raise_epoch(Step& step);
    void write_epoch(Step& step);
    void confirm_epoch(Step& step);
    Status restore_record(const ModernKey& key, BytesView value, Step& step);
    void write(const ModernKey& key, std::optional<Bytes> value, Step& step) const;
    void write_topics(Step& step);

    std::string x_id;
    std::int32_t x_epoch;
    std::uint64_t x_metadata_hash = 0;  // of the subscribed topics when the epoch was raised
    std::int32_t x_target_epoch;
    WallTime x_target_time;
    Members x_members;
    Subscriptions x_subscriptions;
    std::optional<Instant> x_deadline;  // no member expires before it
    ShareTopics x_topics;
    std::int32_t x_last_state_epoch = 0;  // no share coordinator has been sent a higher one
    bool x_must_check_target = true;      // whether it has all assignable partitions
    bool x_is_epoch_unconfirmed;          // a load might find a lower one
    // When a heartbeat is to look for partitions without state; nullopt: all have state.
    std::optional<Instant> x_initialize_at = Instant();
    std::optional<ShareStateChange> x_change;  // without its partitions
    StateAudit x_audit;
};

}  // namespace millrace::broker::group
