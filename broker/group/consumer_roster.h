// The members of one consumer group and the indexes over them. Each change also adds its record to
// the step, so memory and log cannot differ. The roster makes no decisions.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/group/consumer_records.h"

namespace millrace::broker::group {

// The epochs with which a member leaves: for good, or as a static member that will return.
inline constexpr std::int32_t kLeaveEpoch = -1;
inline constexpr std::int32_t kStaticLeaveEpoch = -2;

// Only the roster changes the fields before the deadlines.
struct ConsumerMember {
    std::string id;
    MemberProfile profile = {};
    Subscriptions::Handle subscription = {};
    Assignment target = {};
    bool has_target = false;  // whether there is a record of it
    CurrentAssignment current = {};

    Instant session_deadline = {};
    // When it must have revoked its partitions or, if it is classic, joined or synced.
    std::optional<Instant> rebalance_deadline = {};
    // It has not been heard since a load or a failed append, which may have cost it an answer.
    bool may_repeat_join = false;
};

class ConsumerRoster {
 public:
    using Members = std::map<std::string, ConsumerMember, std::less<>>;

    explicit ConsumerRoster(std::string group_id) : x_group_id(std::move(group_id)) {}
    // Members hold handles into the subscriptions.
    ConsumerRoster(const ConsumerRoster&) = delete;
    ConsumerRoster& operator=(const ConsumerRoster&) = delete;

    const std::string& group_id() const { return x_group_id; }
    Members& members() { return x_members; }
    const Members& members() const { return x_members; }
    Subscriptions& subscriptions() { return x_subscriptions; }
    const Subscriptions& subscriptions() const { return x_subscriptions; }
    // The partitions that are assigned to a member or that a member must still revoke.
    const std::set<PartitionKey>& taken() const { return x_taken; }
    std::size_t classic_count() const { return x_classic_count; }
    // The one that most members name. A tie goes to the one that comes first.
    const std::string& preferred_assignor(const std::vector<std::string>& assignors) const;

    ConsumerMember* find(std::string_view id);
    const ConsumerMember* find(std::string_view id) const;
    ConsumerMember* find_static(const std::optional<std::string>& instance_id);
    // Whether one of these protocols is known to every classic member.
    bool any_common(const std::vector<Protocol>& protocols) const;

    // A member without subscription and partitions. It has no record until set_metadata.
    ConsumerMember& add(std::string id, Step& step);
    void remove(ConsumerMember& member, Step& step);
    // Gives a member an id that no other has, and sets its epochs to 0. It keeps its partitions.
    ConsumerMember& replace(ConsumerMember& member, std::string id, Step& step);
    // No other member may have the instance id. Without a subscription, the present one stays.
    void set_metadata(ConsumerMember& member, MemberProfile profile,
                      std::optional<Subscription> subscription, Step& step);
    void set_target(ConsumerMember& member, Assignment target, Step& step);
    // Partitions that another member holds are left out.
    void set_current(ConsumerMember& member, CurrentAssignment current, Step& step);

    // Fills an empty roster from the log. Records that belong to no member get tombstones.
    void restore(const StoredRecords& records, Step& step);
    // Adds a record of this group to the step. No value makes a tombstone.
    void write(const ModernKey& key, std::optional<Bytes> value, Step& step) const;

    std::optional<std::string> invariants() const;

 private:
    Status restore_metadata(const std::string& id, BytesView value, Step& step);
    void index(const ConsumerMember& member, bool is_added);
    void release_partitions(const ConsumerMember& member);
    void release_subscription(Subscriptions::Handle handle, Step& step);
    void write_member_tombstones(const std::string& id, Step& step) const;

    std::string x_group_id;
    Members x_members;
    // Every heartbeat looks its member up. The keys are those of x_members.
    std::unordered_map<std::string_view, ConsumerMember*> x_by_id;
    Subscriptions x_subscriptions;
    std::set<PartitionKey> x_taken;
    std::map<std::string, std::string> x_static;           // member ids by instance id
    std::map<std::string, std::size_t> x_protocol_counts;  // of the classic members
    std::map<std::string, std::size_t> x_assignor_votes;
    std::size_t x_classic_count = 0;
};

}  // namespace millrace::broker::group
