// One partition that this broker holds: its log, the role that the controller gave this broker, and who waits for news of it.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/events/event.h"
#include "broker/load/load_table.h"
#include "broker/log/partition/partition_log.h"
#include "broker/replica/hold.h"
#include "broker/replica/leader.h"
#include "broker/replica/statistics.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::replica {

// When a broker counts records as stored: acknowledges them, or asks its leader for the next ones.
enum class Durability {
    synced,      // after the fdatasync that covers them
    page_cache,  // after the write, as Kafka does by default
};

class DivergentTail;
class Partition;
class ReplicaSet;

// What the partitions of one broker have in common.
struct Surroundings {
    runtime::Loop& loop;
    std::int32_t broker_id = -1;
    Durability durability = Durability::synced;
    Duration lag_max = 30s;  // replica.lag.time.max.ms
    // Takes an ISR to the controller, whose answer goes to isr_answered.
    std::function<void(const Partition&, const IsrProposal&)> propose = nullptr;
    std::shared_ptr<Statistics> statistics = std::make_shared<Statistics>();
    // Whether a new leader must not serve yet, because a bucket may have later records.
    std::function<bool(const Partition&)> awaits_bucket = nullptr;
    std::shared_ptr<Hold> hold = std::make_shared<Hold>();
    events::Sink events = {};
    std::shared_ptr<load::LoadTable> load = std::make_shared<load::LoadTable>(900s, Instant(), 0s);
};

// What a partition can have to tell. A new leadership is told to all who wait.
enum class News : std::uint8_t {
    high_watermark,  // it rose: consumers may read on
    log_end,         // records were written: followers may read on
    stored,          // more of what this broker follows was stored, or it was cut in order
};

class Partition {
 public:
    // The surroundings outlive the partition.
    Partition(log::PartitionLog& log, const Surroundings& around);
    ~Partition();
    Partition(const Partition&) = delete;
    Partition& operator=(const Partition&) = delete;

    log::PartitionLog& log() { return x_log; }
    const log::PartitionLog& log() const { return x_log; }
    const kafka::TopicPartition& id() const { return x_log.partition(); }
    const Leadership& leadership() const { return x_leadership; }
    bool leads() const { return x_leadership.leader == x_around.broker_id; }
    bool follows() const { return x_leadership.leader >= 0 && !leads(); }

    // Takes a newer leadership; an older leader epoch is refused. Returns whether this broker began to lead with it.
    Result<bool> apply(const Leadership& leadership);
    // Serves and follows no more, until a leadership is applied. Whoever waits is answered.
    void stop();

    // A leader that is handing over refuses appends, as if another broker led already.
    void set_handing_over(bool is_handing_over) { x_is_handing_over = is_handing_over; }
    // It is handing over, and another replica in sync has every record of its log.
    bool can_hand_over() const {
        return x_is_handing_over && leads() && x_leader.isr().size() > 1 &&
               high_watermark() == x_log.log_end_offset();
    }

    // The reason why a client with this leader epoch (-1: it names none) cannot be served here; none when it can.
    kafka::ErrorCode check_leader(std::int32_t client_epoch) const;
    // The same for a client that may read followers too.
    kafka::ErrorCode check_replica(std::int32_t client_epoch) const;
    // Whether a new leader still waits for the comparison of its log with the bucket.
    bool awaits_bucket() const;
    bool was_held_for_bucket() const { return x_awaits_bucket; }  // when that was last asked

    // Appends and calls then, after it has returned, when the append may be acknowledged or cannot be any more. On an error of the
    // append itself then is dropped and the result says why.
    log::AppendResult append(const log::LeaderAppend& append, Acks acks, Leader::Answer then);
    // For the leader of a mirror: appends what a link has fetched, with checksums that were verified.
    log::AppendResult append_copied(BytesView records, const SharedBytes& owner);
    // Appends a batch of a mirror's cut-over, or a lost marker, which append would refuse.
    log::AppendResult append_seal(BytesView batch);
    // For the leader of a mirror whose log was cut: forgets how far its followers had come.
    void lead_anew();
    bool is_under_min() const { return x_leader.is_under_min(limits()); }
    // A follower asks for this offset. Whether it is one.
    bool is_follower(std::int32_t broker_id) const { return x_leader.is_follower(broker_id); }
    // Whether the controller has it in the ISR.
    bool is_in_sync(std::int32_t broker_id) const {
        return std::ranges::find(x_leader.isr(), broker_id) != x_leader.isr().end();
    }
    void fetched(std::int32_t follower, std::int64_t offset, std::int64_t log_start = 0,
                 std::int64_t received = -1);
    // The log start offset that a follower named in its last fetch; 0 before the first.
    std::int64_t follower_log_start(std::int32_t id) const { return x_leader.log_start_of(id); }
    // Raises the log start offset. Errors: invalid_argument above the high watermark.
    Status delete_records_before(std::int64_t offset);
    // Followers that a consumer can read from this offset on; whoever has come furthest is first.
    std::vector<std::int32_t> readable_at(std::int64_t offset) const {
        return x_leader.readable_at(offset);
    }
    void isr_answered(const IsrProposal& asked, const Leader::IsrAnswer& answer);
    // Time has passed: followers may be too slow.
    void check_followers();

    // Records below this offset are stored as the broker's durability requires.
    std::int64_t stored_end() const;
    // Everything that came from the leader is stored, and the log may be fetched on.
    bool is_stored() const {
        return x_log.durability().is_settled() && stored_end() >= x_log.log_end_offset();
    }
    // Asks for that; News::stored tells when it is so.
    void store_soon();
    // What the leader sent, with its high watermark. The error is that of the append.
    log::AppendResult append_fetched(BytesView records, std::int64_t leader_high_watermark,
                                     const SharedBytes& owner = {}, std::size_t checked_bytes = 0);

    // A new leader does not know at once how far its predecessor had come: its high watermark may be behind (KIP-207).
    bool knows_end() const { return x_leader.knows_end(); }
    std::int64_t high_watermark() const { return x_log.high_watermark(); }
    // False while damage hides how transactions ended and another replica may come to repair it.
    // Nothing counts as stable then.
    bool knows_transactions() const {
        return !x_log.is_in_doubt() || x_leadership.replicas.size() <= 1;
    }
    std::int64_t last_stable_offset() const {
        return knows_transactions() ? x_log.last_stable_offset() : x_log.log_start_offset();
    }

    TopicMeter& meter() { return x_meter; }
    void count_consumed(std::uint64_t bytes) { x_load.count_read(id(), bytes, leads()); }
    // Of a follower: records that its leader had committed at the last fetch and that are not here.
    std::int64_t follower_lag() const { return follows() ? x_follower_lag : 0; }
    // The leader epoch of the last append_fetched, or -1.
    std::int32_t fetched_epoch() const { return x_fetched_epoch; }
    // The controller does not tell a follower when its leader changes the ISR, but the lag does.
    bool may_be_in_sync() const {
        return x_fetched_epoch == x_leadership.leader_epoch
                   ? x_follower_lag == 0
                   : std::ranges::count(x_leadership.isr, x_around.broker_id) > 0;
    }
    // Of a follower: committed offsets that it keeps although its leader lacks them.
    std::int64_t kept_records() const;
    // False until it has led or followed since the start.
    bool has_fresh_watermark() const { return x_has_fresh_watermark; }
    // It lives from the first call until the log agrees with the leader's again, or leads.
    DivergentTail& divergent_tail(ReplicaSet& replicas);

    // Whether another replica has reported damage (damage_notices.h).
    bool is_needed_for_repair() const { return x_around.loop.now() < x_needed_until; }
    void set_needed_until(Instant until) { x_needed_until = until; }

    class Watcher;
    // By a number that only grows: whoever comes while the others are told is told the next time.
    struct Watchers {
        std::array<std::map<std::uint64_t, Watcher*>, 3> by_news;
        std::uint64_t next_number = 0;
    };

    // Calls back, on the loop, each time there is such news, until the watcher is destroyed.
    class Watcher {
     public:
        Watcher(Partition& partition, News news, std::function<void()> on_change);
        ~Watcher();
        Watcher(const Watcher&) = delete;
        Watcher& operator=(const Watcher&) = delete;

     private:
        friend class Partition;
        std::shared_ptr<Watchers> x_watchers;
        News x_news;
        std::uint64_t x_number;  // its place among them
        std::function<void()> x_on_change;
    };

    std::optional<std::string> invariants() const { return x_leader.invariants(); }

 private:
    Leader::Limits limits() const;
    void count_append(const log::AppendResult& result, std::size_t bytes);
    void on_progress();
    // Performs what the leader core decides now.
    void decide();
    void answer(std::vector<Leader::Done> done);
    void raise_high_watermark(std::int64_t offset);
    static void tell(std::shared_ptr<Watchers> watchers, News news);
    void tell_all();

    log::PartitionLog& x_log;
    const Surroundings& x_around;
    Leadership x_leadership;
    Leader x_leader;
    TopicMeter x_meter;
    load::ReplicaLoad x_load{*x_around.load};
    std::unique_ptr<DivergentTail> x_tail;
    Instant x_needed_until{};
    bool x_has_fresh_watermark = false;
    mutable bool x_awaits_bucket = false;
    bool x_is_handing_over = false;
    bool x_is_deferred = false;  // it decides when the hold ends
    std::int64_t x_follower_lag = 0;
    std::int32_t x_fetched_epoch = -1;
    std::int64_t x_told_end = 0;  // to those who wait for the log end
    std::int64_t x_told_stored = 0;
    std::shared_ptr<Watchers> x_watchers;
    std::shared_ptr<bool> x_alive;
};

}  // namespace millrace::broker::replica
