// Drives one share partition on the partition's leader: it loads and writes the durable state, reads
// the log, ends locks, and wakes the fetches that wait.
#pragma once

#include <array>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/group/group_config.h"
#include "broker/log/partition/batch_window.h"
#include "broker/queue/delivery/dead_letters.h"
#include "broker/queue/delivery/lease.h"
#include "broker/queue/delivery/share_partition.h"
#include "broker/replica/replica_set.h"
#include "lib/base/backoff.h"
#include "lib/runtime/life.h"

namespace millrace::broker::queue {

class Queue;

struct PartitionId {
    kafka::Uuid topic_id;
    std::int32_t index = 0;

    auto operator<=>(const PartitionId&) const = default;
};

// Sends a request to the share coordinator. The callback runs once, in a later turn.
using SubmitState =
    std::function<void(share_state::Request, std::function<void(share_state::Outcome)>)>;

// Keeps a weak reference to an order, and calls its `done` once, in a later turn.
using WriteLetters = std::function<void(const std::shared_ptr<LetterOrder>&)>;

// What the queues of one broker have in common.
struct QueueContext {
    runtime::Loop& loop;
    replica::ReplicaSet& replicas;
    const group::GroupConfigs& configs;
    SubmitState submit;
    // Asks for one call of Queue::step at the end of the turn.
    std::function<void(std::shared_ptr<Queue>)> schedule;
    // Takes what a queue of this group and partition has given up.
    std::function<void(const std::string&, const kafka::TopicPartition&, GivenUp&)> report;
    WriteLetters write_letters = [](const std::shared_ptr<LetterOrder>&) {};
    bool has_dead_letter_topics = false;          // by the level of share.version
    std::uint64_t round = 0;                      // rises before each series of steps
    std::array<std::uint64_t, 5> acknowledged{};  // records, by AcknowledgeType
    std::uint64_t expired_locks = 0;              // records
    std::uint64_t loads_beyond_end = 0;  // of queues that have finished offsets beyond their log
};

// A ShareFetch request that waits.
class Waiter {
 public:
    virtual ~Waiter() = default;

    // One of its queues may have news.
    virtual void wake() = 0;
    // Its session has ended or has a newer request. It must not use the session any more, and it
    // must not respond during this call.
    virtual void interrupt() = 0;

    // A request looks at all its queues when it wakes, so it is woken once in a round.
    std::uint64_t woken_in_round = 0;
};

// A share session's interest in a queue. A queue is dropped when it has no subscriptions, no locks
// and nothing to write, so an administrator's change of the offsets is seen by the next consumer.
class Subscription {
 public:
    // waiter is the session's place for its waiting request, and outlives the subscription.
    Subscription(std::shared_ptr<Queue> queue, const std::shared_ptr<Waiter>& waiter);
    ~Subscription();
    Subscription(const Subscription&) = delete;
    Subscription& operator=(const Subscription&) = delete;

    Queue& queue() const { return *x_queue; }
    // The session has got records, so all other sessions are woken before it.
    void note_served();

 private:
    std::shared_ptr<Queue> x_queue;
    std::list<const std::shared_ptr<Waiter>*>::iterator x_place;
};

// No member calls a waiter or the callback of an acknowledgement, except step.
class Queue : public std::enable_shared_from_this<Queue> {
 public:
    // This broker leads the partition. The context outlives the queue. The fence is that of an
    // earlier queue of the share partition, or the default.
    Queue(QueueContext& context, std::shared_ptr<const std::string> group, const PartitionId& id,
          replica::Partition& partition, const Fence& fence);
    ~Queue();
    Queue(const Queue&) = delete;
    Queue& operator=(const Queue&) = delete;

    const std::string& group() const { return *x_group; }
    const PartitionId& id() const { return x_id; }
    const Fence& fence() const { return x_fence; }
    // Null until the state is loaded, and after the queue has closed.
    const SharePartition* state() const { return x_state ? &*x_state : nullptr; }

    // Returns the partition, which is valid in this turn. Returns null if the queue is closed, and
    // closes it if another broker may have led meanwhile. A closed queue never opens again.
    replica::Partition* partition();
    // Forgets the state, and fails the acknowledgements that wait for a write.
    void close(Refusal why);
    // Why the queue has closed without ever having loaded its state.
    Refusal load_failure() const { return x_was_loaded ? Refusal{} : x_closed_by; }

    struct Offer {
        Refusal refusal = {};                    // the log cannot be read
        std::optional<Instant> busy_since = {};  // it waits for its state, its lease or the log
        bool has_room = false;                   // it is loaded and below the in-flight limit
        std::int64_t records = 0;                // about how many there are, or will be when read
        std::uint64_t bytes = 0;
        std::optional<Instant> lease_wait_end = {};  // by then it has a lease, or it is stalled
    };
    // Reads the log and renews the lease for a fetch that began at the time `since`, unless
    // records_max is 0.
    Offer prepare(replica::Partition& partition, const group::GroupConfig& config,
                  std::int64_t records_max, Instant since);
    // After prepare: the bytes of the next records, for MinBytes. It reads nothing, and returns
    // bytes_max if the records are too old to be measured.
    std::uint64_t measure(replica::Partition& partition, std::uint32_t bytes_max) const;

    struct Delivery {
        std::vector<AcquiredRange> acquired;
        log::Records records;
    };
    // In the turn in which prepare has offered records and was not busy.
    Delivery acquire(replica::Partition& partition, const Demand& demand, std::uint64_t bytes_max,
                     std::size_t batches_min);

    // Returns the outcome if it is known at once. Otherwise `then` gets it in a later step.
    std::optional<Refusal> acknowledge(const std::string& member,
                                       std::span<const Acknowledgement> acknowledgements,
                                       std::function<void(Refusal)> then);
    void release_all(const std::string& member);

    // Does what the events of the turn have made due. Returns false if the queue can be dropped.
    bool step();

 private:
    friend class Subscription;

    struct PendingAcknowledgement {
        std::uint64_t write = 0;
        std::function<void(Refusal)> then;
        std::optional<Refusal> outcome = {};
    };

    void schedule();
    void configure(const group::GroupConfig& config);
    std::int64_t bound_of(const replica::Partition& partition) const;
    void submit(share_state::Operation operation, share_state::State state,
                std::function<void(const share_state::Outcome&)> then);

    void load();
    void take_over(std::int32_t leader_epoch, const share_state::State& stored);
    Instant takeover_deadline() const { return x_fence.leases_end + Lease::kDuration; }
    void fail_load(kafka::ErrorCode error);
    void choose_start();
    void search_start(replica::Partition& partition, std::int64_t timestamp);
    void store_start(std::int64_t offset);
    void open(const share_state::State& stored);
    void verify_stored_state();

    bool is_stalled() const { return x_stalled_from && *x_stalled_from <= x_context.loop.now(); }
    Instant stall_time() const;
    bool is_needed() const {
        return !x_subscribers.empty() || (x_state && x_state->owes_letters());
    }
    void write();
    void order_letters();
    void arm_timer();
    void on_timer();
    void wake_waiters();

    QueueContext& x_context;
    std::shared_ptr<const std::string> x_group;
    PartitionId x_id;
    kafka::TopicPartition x_name;
    std::int32_t x_leader_epoch;
    std::int32_t x_state_epoch = -1;
    std::optional<SharePartition> x_state;
    std::int64_t x_stored_end = 0;  // the highest finished_end that the coordinator has confirmed
    bool x_is_read_committed = false;
    bool x_was_loaded = false;
    Refusal x_closed_by;

    Instant x_created_at;
    std::optional<Instant> x_retry_at;  // of the next attempt to load, or to write after a failure
    std::optional<std::int64_t> x_chosen_start;  // by share.auto.offset.reset
    std::size_t x_submitted = 0;                 // requests to the coordinator under way
    bool x_is_verifying = false;
    // From this time on no records go out, because their acknowledgements could not be stored.
    std::optional<Instant> x_stalled_from;
    Lease x_lease;
    Fence x_fence;
    // The stored start offset during a takeover, for as long as fetches wait for its end.
    std::optional<std::int64_t> x_inherited_start;

    std::shared_ptr<LetterOrder> x_order;  // null unless dead letters are being written
    std::optional<Instant> x_order_again_at;
    bool x_has_warned_of_level = false;
    Backoff x_order_backoff{200ms, 5s};

    log::BatchWindow x_window;
    Instant x_window_used_at{};
    std::list<const std::shared_ptr<Waiter>*> x_subscribers;  // served longest ago first
    std::vector<PendingAcknowledgement> x_pending;            // in the order of their writes
    bool x_is_scheduled = false;
    bool x_wakes_all = false;  // also the waiters for which there are no records
    runtime::TimerId x_timer = runtime::TimerId::none;
    Instant x_timer_at{};
    replica::Partition::Watcher x_watcher;
    runtime::Life x_life;
};

}  // namespace millrace::broker::queue
