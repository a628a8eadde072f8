// The leader of a partition: which records are committed, which replicas are in sync, and which requests are done (Kafka's
// Partition and DelayedProduce). A pure core: it knows no log, no clock and no network. What happens is noted first; decide()
// then compares the picture with what should be and returns what is to be done.
//
// The high watermark is the smallest log end over the maximal ISR: the committed one, and those whose joining is on its way to the
// controller. So it is right whichever way the controller decides.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/replica/leadership.h"
#include "lib/base/time.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::replica {

// Whose copy an append waits for. With `all`, it is refused if the ISR is below its minimum; with
// `all_after_append`, it is written first and fails only then.
enum class Acks { leader, all, all_after_append };

class Leader {
 public:
    using Answer = std::move_only_function<void(kafka::ErrorCode)>;

    struct Limits {
        std::int32_t in_sync_min = 1;  // min.insync.replicas
        Duration lag_max = 30s;        // replica.lag.time.max.ms
    };
    struct Done {
        Answer answer;
        kafka::ErrorCode error = kafka::ErrorCode::none;
    };
    struct Decision {
        std::int64_t high_watermark = 0;
        std::vector<Done> done;               // in the order of their offsets
        std::optional<IsrProposal> proposal;  // to be sent to the controller until it answers
    };

    explicit Leader(std::int32_t broker_id) : x_broker_id(broker_id) {}

    // A leader epoch begins, at the end of the log. What is known of the followers' logs stays only when this broker led before.
    void begin(const Leadership& leadership, std::int64_t log_end, std::int64_t high_watermark,
               Instant now);
    // The controller has changed the ISR without a new leader epoch.
    void isr_changed(const Leadership& leadership);
    // Another broker leads, or none. Returns those who wait.
    std::vector<Done> resign(kafka::ErrorCode why);

    // An append is to be answered when this offset is reached. Offsets may come again (repeated batches).
    void await(std::int64_t end, Acks acks, Answer answer);
    // Records below this offset are stored here as well as an acknowledgement promises.
    void stored(std::int64_t end);
    // A follower asks for this offset: it has stored all below, from log_start on. log_end: of the leader, now.
    // A follower that runs ahead of its disk has received more. That ends its lag only once it is stored.
    void fetched(std::int32_t follower, std::int64_t offset, std::int64_t log_end, Instant now,
                 std::int64_t log_start = 0, std::int64_t received = -1);

    struct IsrAnswer {
        kafka::ErrorCode error = kafka::ErrorCode::none;
        std::int32_t leader_epoch = -1;
        std::int32_t partition_epoch = -1;
        std::vector<std::int32_t> isr;
    };
    // What the controller said of a proposal.
    void answered(const IsrProposal& asked, const IsrAnswer& answer, Instant now);

    // log_end: of this broker.
    Decision decide(std::int64_t log_end, const Limits& limits, Instant now);

    const std::vector<std::int32_t>& isr() const { return x_isr; }
    std::int32_t partition_epoch() const { return x_partition_epoch; }
    // False until all that earlier leaders had committed is known to be (KIP-207).
    bool knows_end() const { return x_high_watermark >= x_epoch_start; }
    bool is_follower(std::int32_t broker_id) const { return x_followers.contains(broker_id); }
    // The log start offset that a follower named in its last fetch; 0 before the first.
    std::int64_t log_start_of(std::int32_t id) const { return x_followers.at(id).log_start; }
    // The followers in sync that a consumer can read from this offset on; whoever has come furthest is first.
    std::vector<std::int32_t> readable_at(std::int64_t offset) const;
    // Fewer replicas are in sync than acks=all asks for.
    bool is_under_min(const Limits& limits) const;

    std::optional<std::string> invariants() const;

 private:
    struct Follower {
        std::int64_t log_end = -1;  // -1: it has not asked since the epoch began
        std::int64_t log_start = 0;
        // When it last had all that the leader had then.
        std::optional<Instant> caught_up;
        Instant last_fetch{};
        std::int64_t goal = -1;  // the leader's log end at an earlier fetch
        Instant goal_set_at{};
    };
    // By offset. An empty std::deque would take 576 bytes in every partition.
    using Waiting = std::multimap<std::int64_t, Answer>;
    struct Proposed {
        std::vector<std::int32_t> isr;
        bool is_sent = false;
    };

    bool in_maximal_isr(std::int32_t broker_id) const;
    void shrink(std::int64_t log_end, const Limits& limits, Instant now);
    void advance(const Limits& limits, Instant now);

    std::int32_t x_broker_id;
    std::int32_t x_leader_epoch = -1;
    std::int32_t x_partition_epoch = -1;
    std::int64_t x_epoch_start = 0;
    std::int64_t x_stored = 0;
    std::int64_t x_high_watermark = 0;
    std::vector<std::int32_t> x_isr;      // as the controller has written it
    std::optional<Proposed> x_proposed;   // the controller has not decided
    std::optional<Instant> x_refused_at;  // it did not want a replica in the ISR
    std::map<std::int32_t, Follower> x_followers;
    Waiting x_for_leader;
    Waiting x_for_all;
};

}  // namespace millrace::broker::replica
