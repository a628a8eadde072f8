// The end of a follower's log that its leader lacks. This gathers the facts for judge_tail and acts
// on the verdict. The fetcher asks again after each answer of the leader until it may truncate.
#pragma once

#include <functional>
#include <optional>

#include "broker/replica/follower.h"
#include "broker/replica/replica_set.h"
#include "lib/runtime/life.h"

namespace millrace::broker::replica {

// Reads what the coordinators know about the elections of a partition. It may never answer.
using ElectionInquiry =
    std::function<void(const kafka::TopicPartition&, std::function<void(const PastElections&)>)>;

// Emits the event for a follower's log that has become shorter.
void report_truncation(const events::Sink& sink, const kafka::TopicPartition& id,
                       std::int32_t leader, std::int64_t new_end, std::int64_t old_end);

// Truncates a follower's log to an end that DivergentTail has permitted, and emits the event.
void truncate_replica(Partition& partition, std::int64_t new_end, const events::Sink& sink,
                      std::function<void(const Status&)> then);

// Whether a truncation still keeps the follower from fetching.
bool is_cut_unfinished(const log::PartitionLog& log);

// Whether a follower must start anew although its leader has all of its offsets.
bool is_outdated_copy(const Partition& partition, ReplicaSet& replicas);

class DivergentTail {
 public:
    // The partition owns this object.
    DivergentTail(Partition& partition, ReplicaSet& replicas)
        : x_partition(partition), x_replicas(replicas) {}

    // The offset to which the log may be truncated now, which can be above the one asked for.
    // After a refusal, the follower has been told when to ask the leader again, and for what.
    std::optional<std::int64_t> permit(const Follower::Cut& cut, const ElectionInquiry& inquire,
                                       Follower& follower);
    // The first offset that was refused, and the number of committed offsets from there on.
    std::int64_t kept_from() const { return x_kept_from; }
    std::int64_t kept_records() const;

 private:
    Instant now() const { return x_replicas.surroundings().loop.now(); }
    std::optional<std::int64_t> act_on(const Tail& tail, TailVerdict verdict,
                                       const Follower::Cut& cut, const ElectionInquiry& inquire);
    void keep(const Follower::Cut& cut);
    // Returns whether a comparison of the logs may still elect this replica.
    bool ask_for_comparison(const Follower::Cut& cut, int times_max);
    // A whole log is truncated only when all is saved, because the leader would accept a part of it.
    std::optional<std::int64_t> set_aside(std::int64_t new_end, bool is_whole);

    Partition& x_partition;
    ReplicaSet& x_replicas;
    std::optional<PastElections> x_elections;
    Instant x_next_inquiry{};
    Instant x_retry_at{};
    std::int64_t x_kept_from = log::kNoLimit;
    Instant x_next_report{};
    Instant x_next_comparison{};
    int x_comparisons = 0;
    bool x_is_copying = false;
    std::int64_t x_saved_from = log::kNoLimit;  // the rest of the log is in a stray directory
    runtime::Life x_life;
};

}  // namespace millrace::broker::replica
