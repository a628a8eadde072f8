// The interface between the coordinator and the groups whose assignments it computes itself:
// consumer groups (KIP-848) and share groups (KIP-932).
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/group/group_config.h"
#include "broker/group/outbox.h"
#include "broker/group/records.h"
#include "broker/group/requests.h"
#include "lib/base/random.h"
#include "lib/kafka/uuid.h"

namespace millrace::broker::group {

struct TopicFacts {
    kafka::Uuid id;
    std::int32_t partitions = 0;
};

// The metadata hash of a group is the sum of this over its subscribed topics that exist. Kafka
// uses another function, so a group that moves between the two computes its assignment once more.
std::uint64_t topic_hash(std::string_view name, const TopicFacts& topic);

// What the coordinator may ask about the rest of the cluster.
class ClusterView {
 public:
    virtual ~ClusterView() = default;

    // False until the controller has sent this broker all topics.
    virtual bool knows_topics() const = 0;
    // Changes whenever a topic is created or deleted, or gets more partitions.
    virtual std::uint64_t topics_version() const = 0;
    // nullopt: there is no such topic, or it has no id.
    virtual std::optional<TopicFacts> topic(std::string_view name) const = 0;
    // Null: no topic has this id.
    virtual const std::string* topic_name(const kafka::Uuid& id) const = 0;
    virtual const GroupConfigs& configs() const = 0;
    // Whether group.version is at least 1.
    virtual bool has_consumer_groups() const = 0;
    // Whether millrace.retention.hold keeps committed offsets from expiring.
    virtual bool is_retention_held() const = 0;
};

// What one step of a group needs besides its event, and what the step produces.
struct Step {
    Moment at;
    Random& random;
    Outbox& out;
    const ClusterView& cluster;
    // The bytes that the broker has left for the subscriptions of all its groups.
    std::size_t subscription_room = std::numeric_limits<std::size_t>::max();
    // The share partitions that the broker's share groups may still add.
    std::size_t share_partition_room = std::numeric_limits<std::size_t>::max();
    // The changes that the step has made in memory. The coordinator writes them in this order, and
    // repeats a write that fails.
    std::vector<GroupRecord> records = {};
    std::vector<MemberChange> changes = {};  // that no event has reported yet
    std::vector<events::Event> events = {};
};

// The latest value of each key of one group that has no tombstone. Values begin with their version.
using StoredRecords = std::map<ModernKey, Bytes>;

class ModernGroup {
 public:
    virtual ~ModernGroup() = default;

    virtual GroupType type() const = 0;
    // As ListGroups spells it.
    virtual std::string_view state() const = 0;
    // The number of members.
    virtual std::size_t size() const = 0;
    // An estimate of the memory that the members' subscriptions take.
    virtual std::size_t subscription_bytes() const = 0;

    // Fills a new group from the log. Any record may be missing or unreadable. start_sessions follows.
    virtual void restore(const StoredRecords& records, Step& step) = 0;
    // Gives every member a full timeout: after a load, and when the log accepts writes again.
    virtual void start_sessions(Step& step) = 0;
    // When expire() is to be called. It may be too early.
    virtual std::optional<Instant> next_deadline() const = 0;
    // Afterwards next_deadline() must lie in the future.
    virtual void expire(Step& step) = 0;
    // The log has refused this record for its size, and it will not be tried again.
    virtual void on_record_too_large(const ModernKey& key, Step& step) = 0;
    // Adds a tombstone for each record of the group, which is destroyed afterwards.
    virtual void write_tombstones(Step& step) const = 0;

    // The first broken invariant in words.
    virtual std::optional<std::string> invariants() const = 0;
};

}  // namespace millrace::broker::group
