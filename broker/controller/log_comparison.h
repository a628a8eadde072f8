// The comparison of the replicas' logs before a partition without a leader gets one. A pure core.
//
// A member of the ISR that comes back from a restart may have lost committed records: its disk was replaced, or its page cache went
// with the power. As leader it would make every other replica truncate them too (the "last replica standing" of KIP-966). So:
// - of the ISR, the member with the latest leader epoch and then the longest log leads;
// - a replica outside the ISR leads only if that member's log is a proper prefix of its own, which loses nothing. Unless all
//   members are suspect, a damaged and uncommitted tail does not count, because no replica could repair or copy it.
//   A tail of a mirror that has been cut over since counts only against a suspect member that lacks committed records;
// - a replica that knows that it may have lost records is suspect. When all members that answer are, any replica may be the one that
//   has those records: nobody leads until all have told their ends;
// - a broker that does not tell, as Apache Kafka's, is elected as Kafka would, but before an empty or suspect log;
// - after a restore of the coordinators the ISR is out of date, so every replica counts as a suspect member.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace millrace::broker::controller {

// A query for this epoch asks where the log ends without such a tail. Earlier releases answer with the end of the log.
inline constexpr std::int32_t kUsableEndEpoch = INT32_MAX;

// Where the records of a leader epoch end in a log; epoch -1: the log has no records, or they have no epoch.
struct LogEnd {
    std::int32_t epoch = -1;
    std::int64_t offset = 0;

    auto operator<=>(const LogEnd&) const = default;
};

class LogComparison {
 public:
    // An OffsetForLeaderEpoch to one replica.
    struct Query {
        std::int32_t broker_id = -1;
        std::int32_t epoch = -1;
    };
    struct Decision {
        std::vector<Query> queries;  // each is returned once
        // The next ISR, its leader first; empty while answers are awaited.
        std::vector<std::int32_t> isr;
    };

    // For the leader epoch in which the partition has no leader: no log changes during it.
    explicit LogComparison(std::int32_t leader_epoch, bool is_restored = false,
                           std::int64_t copy_end = INT64_MAX, std::int32_t unclean_epoch = -1)
        : x_leader_epoch(leader_epoch),
          x_is_restored(is_restored),
          x_copy_end(copy_end),
          x_unclean_epoch(unclean_epoch) {}
    std::int32_t leader_epoch() const { return x_leader_epoch; }

    // live: the live replicas in the order of the assignment. isr: those of them that are in the ISR. down: the other replicas; an
    // unclean election does not wait for them.
    Decision decide(const std::vector<std::int32_t>& live, const std::vector<std::int32_t>& isr,
                    const std::vector<std::int32_t>& down, bool is_unclean);
    // The replicas, down, silent or Kafka's, that the last decision needed and did not hear. An election without them is unclean.
    const std::vector<std::int32_t>& missing() const { return x_missing; }
    // Whether they have answered with the longest log, which is empty and has no usable epoch.
    bool lacks_epochs() const { return x_lacks_epochs; }

    // end is nullopt when the broker does not tell. A lost log is an empty one that is suspect.
    void answered(const Query& query, std::optional<LogEnd> end, bool is_suspect);
    // The election goes on without this broker, provided that a member of the ISR has answered.
    void timed_out(const Query& query);
    // The broker has died: what it said does not hold after its restart.
    void forget(std::int32_t broker_id);

 private:
    struct Reply {
        enum class State { awaited, timed_out, answered };
        State state = State::awaited;
        std::optional<LogEnd> end;
        bool is_suspect = false;
    };
    using Ends = std::map<std::int32_t, std::optional<LogEnd>>;

    // The reply so far; the first call adds the query to the decision.
    const Reply& ask(const Query& query, Decision& decision);
    Reply* find(const Query& query);
    // Whether every replica that has answered has told where its log ends.
    bool have_all_told(const std::vector<std::int32_t>& live, Decision& decision);
    // nullopt: that is not known yet.
    std::optional<bool> extends(std::int32_t broker_id, const std::optional<LogEnd>& end,
                                const LogEnd& shorter, Decision& decision);
    std::optional<bool> is_usable_beyond(std::int32_t broker_id, std::int64_t offset,
                                         Decision& decision);
    // Returns the emptied replicas that may or may not be later than all others.
    std::optional<std::vector<std::int32_t>> place_emptied(Ends& ends, Decision& decision);

    std::int32_t x_leader_epoch;
    bool x_is_restored;
    std::int64_t x_copy_end;       // of a mirror that has been cut over
    std::int32_t x_unclean_epoch;  // the last one that is known
    bool x_lacks_epochs = false;
    std::vector<std::int32_t> x_missing;
    std::map<std::int32_t, std::map<std::int32_t, Reply>> x_replies;  // by broker and epoch
};

}  // namespace millrace::broker::controller
