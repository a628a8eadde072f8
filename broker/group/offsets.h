// Committed offsets of one group. A commit is staged, appended to the log, and counts from the moment the log has it;
// a transactional one counts from its commit marker. The latest by position in the log wins, as it would after compaction.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/group/records.h"
#include "broker/group/requests.h"

namespace millrace::broker::group {

struct CommittedOffset {
    OffsetValue value;
    std::int64_t log_offset = -1;  // base offset of the batch that holds the commit
};

// Which offsets of a group may expire now, and from when each is counted.
struct ExpiryRule {
    // Milliseconds; nullopt counts from each commit.
    std::optional<std::int64_t> since;
    std::set<std::string> kept_topics;
};

class Offsets {
 public:
    // The offsets of one commit. If it names a partition more than once, only the last one is here.
    using Staged = std::map<TopicPartition, OffsetValue>;

    // The producer id is -1 for a commit outside a transaction.
    void stage(std::int64_t producer_id, const Staged& offsets);
    // The append of staged offsets is in the log at log_offset, or has failed. Neither affects other
    // commits for the same partitions.
    void appended(std::int64_t producer_id, const Staged& offsets, std::int64_t log_offset);
    void failed(std::int64_t producer_id, const Staged& offsets);
    // A marker of the producer is in the log.
    void end_transaction(std::int64_t producer_id, bool commit);

    // From the log while loading.
    void restore(const TopicPartition& at, CommittedOffset offset);
    void restore_transactional(std::int64_t producer_id, const TopicPartition& at,
                               CommittedOffset offset);

    FetchResponse fetch(const FetchRequest& request) const;
    // Forgets these offsets. Returns those that need tombstones: the committed ones, and also those
    // that are staged or wait for a marker, because the log gets their records all the same.
    std::vector<TopicPartition> remove(const std::vector<TopicPartition>& partitions);
    std::vector<TopicPartition> remove_topics(const std::set<std::string>& topics);
    std::vector<TopicPartition> remove_all();
    std::vector<TopicPartition> remove_expired(const ExpiryRule& rule, WallTime now,
                                               std::int64_t retention_ms);
    // The offsets that were removed from open transactions since the last call, with their producers.
    using Dropped = std::vector<std::pair<std::int64_t, TopicPartition>>;
    Dropped take_dropped() { return std::exchange(x_dropped, {}); }
    // The committed offsets that were removed since the last call.
    std::map<TopicPartition, CommittedOffset> take_removed() {
        return std::exchange(x_removed, {});
    }

    // True while anything is committed, staged or in a transaction.
    bool any() const {
        return !x_committed.empty() || !x_staged.empty() || !x_transactional.empty();
    }
    const std::map<TopicPartition, CommittedOffset>& committed() const { return x_committed; }
    std::size_t size() const { return x_committed.size(); }

    std::optional<std::string> invariants() const;

 private:
    struct Pending {
        std::int64_t producer_id = -1;
        OffsetValue value;
    };
    bool unstable(const TopicPartition& at) const;
    bool unstage(std::int64_t producer_id, const TopicPartition& at, const OffsetValue& value);
    std::vector<TopicPartition> remove_where(
        const std::function<bool(const TopicPartition&)>& is_affected);

    std::map<TopicPartition, CommittedOffset> x_committed;
    std::multimap<TopicPartition, Pending> x_staged;  // every commit whose append is under way
    // By producer id: what is in the log and waits for a marker.
    std::map<std::int64_t, std::map<TopicPartition, CommittedOffset>> x_transactional;
    Dropped x_dropped;
    std::map<TopicPartition, CommittedOffset> x_removed;
};

}  // namespace millrace::broker::group
