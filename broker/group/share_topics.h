// The partitions for which one share group has state at the share coordinators (record type 15).
// A partition is recorded before its state is created and until its state is deleted, so the group
// can always find all of its state.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/group/assignor.h"
#include "broker/group/modern_group.h"
#include "lib/base/result.h"

namespace millrace::broker::group {

// Work for the share coordinators. It may begin when the records of its step are committed.
struct ShareStateChange {
    enum class Kind : std::uint8_t {
        start,   // state for partitions that members subscribe to
        alter,   // start offsets that an administrator has chosen
        remove,  // deletion of all state of some topics
    };
    struct Partition {
        kafka::Uuid topic_id;
        std::int32_t partition = 0;
        std::int64_t start_offset = -1;
        ErrorCode error = ErrorCode::coordinator_not_available;  // until it is performed
        std::int64_t linked = -1;                                // only from a cluster link
    };

    Kind kind = Kind::start;
    std::vector<Partition> partitions = {};
    std::uint64_t id = 0;
    std::int32_t state_epoch = 0;
};

class ShareTopics {
 public:
    using Partitions = std::vector<ShareStateChange::Partition>;

    Bytes encode() const;
    // Errors: malformed, unsupported.
    static Result<ShareTopics> decode(BytesView value);

    // Whether the topic has or may have state.
    bool contains(const kafka::Uuid& topic_id) const { return x_topics.contains(topic_id); }
    std::set<kafka::Uuid> ids() const;
    // The number of partitions that have or are getting state, and how many of these would add to it.
    std::size_t partition_count() const;
    std::size_t count_new(const Partitions& partitions) const;
    Assignment initialized() const;
    // The start offset that a cluster link has last set in an initialized partition, or -1.
    std::int64_t linked(const kafka::Uuid& topic_id, std::int32_t partition) const;
    // The partitions of these topics that are not initialized. Those that were added to a topic start
    // at offset 0, so that the group does not skip their first records.
    Partitions missing(const PartitionCounts& counts) const;
    // Takes these partitions topic by topic while they fit, beginning with topics that have state.
    Partitions that_fit(const Partitions& partitions, std::size_t room) const;
    // Every partition of these topics that may have state.
    Partitions all_of(const std::set<kafka::Uuid>& topic_ids, const ClusterView& cluster) const;

    // Each of these returns whether the record has changed.
    bool begin(const ShareStateChange& change, const ClusterView& cluster);
    bool finish(const ShareStateChange& change);
    bool forget(const std::set<kafka::Uuid>& topic_ids);
    bool abandon_initialization();

 private:
    // A topic that is being deleted has no partitions in either set.
    struct Topic {
        std::string name;
        std::set<std::int32_t> initializing;
        std::set<std::int32_t> initialized;
        std::map<std::int32_t, std::int64_t> linked;

        bool is_deleting() const { return initializing.empty() && initialized.empty(); }
    };

    std::map<kafka::Uuid, Topic> x_topics;
};

}  // namespace millrace::broker::group
