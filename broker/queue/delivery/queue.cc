#include "broker/queue/delivery/queue.h"

#include <algorithm>

#include "broker/log/partition/time_search.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::queue {
namespace {

using kafka::ErrorCode;
using share_state::Operation;
using share_state::Outcome;

constexpr Duration kRetryPause = 200ms;
constexpr Duration kWindowIdleMax = 5s;
constexpr std::int64_t kLettersPerOrder = 2000;

constexpr Refusal kNotLeader{ErrorCode::not_leader_or_follower,
                             "This broker does not lead the partition any more."};

// Translates an error of the share coordinator for the client, as Kafka does.
Refusal refusal_of_coordinator(ErrorCode error) {
    if (error == ErrorCode::none) {
        return {};
    }
    if (error == ErrorCode::coordinator_not_available) {
        return {error, "The share coordinator is not available."};
    }
    if (error == ErrorCode::unknown_topic_or_partition) {
        return {error, "The share coordinator does not know the partition."};
    }
    if (error == ErrorCode::fenced_leader_epoch) {
        return kNotLeader;
    }
    if (error == ErrorCode::fenced_state_epoch) {
        return {ErrorCode::not_leader_or_follower, "The group's offsets have been changed."};
    }
    return {ErrorCode::unknown_server_error,
            "The share coordinator has no state of this group for the partition. Either the "
            "partition is not assigned to the group, or its state was lost and is created again "
            "after a heartbeat."};
}

Refusal refusal_of_read(const Error& error) {
    if (error.code == Errc::malformed) {
        return {ErrorCode::corrupt_message, "The log is damaged; see the broker's log."};
    }
    return {ErrorCode::kafka_storage_error, "The log cannot be read now."};
}

}  // namespace

Subscription::Subscription(std::shared_ptr<Queue> queue, const std::shared_ptr<Waiter>& waiter)
    : x_queue(std::move(queue)),
      x_place(x_queue->x_subscribers.insert(x_queue->x_subscribers.end(), &waiter)) {
    x_queue->verify_stored_state();
    x_queue->schedule();
}

Subscription::~Subscription() {
    x_queue->x_subscribers.erase(x_place);
    x_queue->schedule();
}

void Subscription::note_served() {
    auto& subscribers = x_queue->x_subscribers;
    subscribers.splice(subscribers.end(), subscribers, x_place);
}

Queue::Queue(QueueContext& context, std::shared_ptr<const std::string> group, const PartitionId& id,
             replica::Partition& partition, const Fence& fence)
    : x_context(context),
      x_group(std::move(group)),
      x_id(id),
      x_name(partition.id()),
      x_leader_epoch(partition.leadership().leader_epoch),
      x_created_at(context.loop.now()),
      x_retry_at(x_created_at),
      x_fence(fence),
      x_window([this] {
          x_wakes_all = true;
          x_window_used_at = x_context.loop.now();
          schedule();
      }),
      x_watcher(partition, replica::News::high_watermark, [this] { schedule(); }) {}

Queue::~Queue() {
    x_context.loop.cancel(x_timer);
}

void Queue::schedule() {
    if (!std::exchange(x_is_scheduled, true)) {
        x_context.schedule(shared_from_this());
    }
}

// The next leader epoch of the same broker keeps the locks, because nobody has led in between.
replica::Partition* Queue::partition() {
    if (x_closed_by) {
        return nullptr;
    }
    replica::Partition* held = x_context.replicas.find(x_name);
    const std::int64_t steps =
        held == nullptr ? -1 : std::int64_t{held->leadership().leader_epoch} - x_leader_epoch;
    if (steps < 0 || steps > 1 || !held->leads() || held->log().failed() ||
        held->log().topic_id().value_or(x_id.topic_id) != x_id.topic_id) {
        close(kNotLeader);
        return nullptr;
    }
    x_leader_epoch = held->leadership().leader_epoch;
    return held;
}

void Queue::close(Refusal why) {
    x_closed_by = why;
    if (x_state) {
        x_context.report(*x_group, x_name, x_state->given_up());
    }
    x_state.reset();
    x_window.clear();
    x_retry_at.reset();
    x_order.reset();
    for (PendingAcknowledgement& pending : x_pending) {
        pending.outcome = pending.outcome.value_or(why);
    }
    x_wakes_all = true;
    schedule();
}

void Queue::configure(const group::GroupConfig& config) {
    x_state->set_rules({.lock_duration = config.share_record_lock_duration,
                        .deliveries_max = config.share_delivery_count_limit,
                        .in_flight_max = config.share_record_locks_max,
                        .allows_renew = config.share_renew_enabled,
                        .writes_dead_letters = x_context.has_dead_letter_topics &&
                                               config.writes_dead_letters_of(x_name.topic)});
    x_is_read_committed = config.share_read_committed;
    if (!config.dead_letter_topic.empty() && !x_context.has_dead_letter_topics &&
        !std::exchange(x_has_warned_of_level, true)) {
        log_limited(LogLevel::warning, "queue", x_context.loop.now(),
                    "records of {} get no dead letters, although share group {:.200} has a topic "
                    "for them; run kafka-features.sh upgrade --feature share.version=2",
                    x_name.to_string(), *x_group);
    }
}

std::int64_t Queue::bound_of(const replica::Partition& partition) const {
    return x_is_read_committed ? partition.last_stable_offset() : partition.high_watermark();
}

// `then` is not called once the queue has closed.
void Queue::submit(Operation operation, share_state::State state,
                   std::function<void(const Outcome&)> then) {
    state.state_epoch = x_state_epoch;
    state.leader_epoch = x_leader_epoch;
    ++x_submitted;
    x_context.submit({operation, {*x_group, x_id.topic_id, x_id.index}, std::move(state)},
                     x_life.guard([this, then = std::move(then)](const Outcome& outcome) {
                         --x_submitted;
                         schedule();
                         if (!x_closed_by) {
                             then(outcome);
                         }
                     }));
}

void Queue::load() {
    x_retry_at.reset();
    submit(Operation::read, {}, [this, epoch = x_leader_epoch](const Outcome& outcome) {
        if (outcome.error != ErrorCode::none) {
            fail_load(outcome.error);
            return;
        }
        run_with_fresh_time(x_context.loop, x_life.guard([this, epoch, stored = outcome.state] {
            if (!x_closed_by) {
                take_over(epoch, stored);
                schedule();
            }
        }));
    });
}

// The first leader has no predecessor, and without a start offset nobody has a lease for this state.
void Queue::take_over(std::int32_t leader_epoch, const share_state::State& stored) {
    const Instant now = x_context.loop.now();
    if (std::exchange(x_state_epoch, stored.state_epoch) != stored.state_epoch) {
        x_chosen_start.reset();
    }
    if (x_fence.leader_epoch != leader_epoch || x_fence.state_epoch != x_state_epoch) {
        const bool may_be_leased = leader_epoch > 0 && stored.start_offset >= 0;
        x_fence = {leader_epoch, x_state_epoch, may_be_leased ? now + Lease::kTakeoverWait : now};
    }
    if (now < x_fence.leases_end) {
        x_inherited_start = stored.start_offset;
        x_retry_at = x_fence.leases_end;
    } else if (stored.start_offset >= 0) {
        open(stored);
    } else {
        choose_start();
    }
}

// Fetches wait for a coordinator that is away, because Java's consumer fails on such an error.
void Queue::fail_load(ErrorCode error) {
    log_limited(LogLevel::info, "queue", x_context.loop.now(),
                "cannot load the state of share group {:.200} for {}: {}", *x_group,
                x_name.to_string(), name_of(error));
    if (error == ErrorCode::coordinator_not_available) {
        x_retry_at = x_context.loop.now() + kRetryPause;
    } else {
        close(refusal_of_coordinator(error));
    }
}

void Queue::choose_start() {
    replica::Partition* led = partition();
    if (led == nullptr) {
        return;
    }
    const group::GroupConfig& config = x_context.configs.of(*x_group);
    if (x_chosen_start) {
        store_start(*x_chosen_start);
    } else if (config.share_start == group::ShareStart::earliest) {
        store_start(led->log().log_start_offset());
    } else if (!led->knows_end()) {
        x_retry_at = x_context.loop.now() + kRetryPause;
    } else if (config.share_start == group::ShareStart::latest) {
        store_start(led->high_watermark());
    } else {
        const std::int64_t now = x_context.loop.wall_now().millis;
        search_start(*led, now - std::min(now, config.share_start_ms_ago));
    }
}

void Queue::search_start(replica::Partition& partition, std::int64_t timestamp) {
    const std::int64_t end = partition.high_watermark();
    log::search_by_time(partition.log(), timestamp, end,
                        x_life.guard([this, end](const log::TimeFound& found) {
                            if (x_closed_by) {
                                return;
                            }
                            if (found) {
                                store_start(*found ? (*found)->offset : end);
                            } else {
                                close(refusal_of_read(found.error()));
                            }
                        }));
}

// The start is stored before any record goes out. Otherwise the next leader would choose it again,
// and `latest` would then skip the records that were produced in between.
void Queue::store_start(std::int64_t offset) {
    x_chosen_start = offset;
    const share_state::State state{
        .start_offset = offset, .delivery_complete_count = 0, .batches = {}};
    submit(Operation::write, state,
           [this, state, sent = x_context.loop.now()](const Outcome& outcome) {
               if (outcome.error == ErrorCode::none) {
                   x_lease.end_write(sent, true);
                   open(state);
               } else {
                   fail_load(outcome.error);
               }
           });
}

void Queue::open(const share_state::State& stored) {
    x_state.emplace(stored.start_offset, stored.batches);
    x_inherited_start.reset();
    x_stored_end = finished_end(stored);
    const replica::Partition* held = x_context.replicas.find(x_name);
    if (held != nullptr && x_stored_end > held->log().log_end_offset()) {
        ++x_context.loads_beyond_end;
        log_limited(LogLevel::warning, "queue", x_context.loop.now(),
                    "share group {:.200} has finished offsets of {} up to {}, but the log ends at "
                    "{}, so the group skips new records at those offsets; if the log has lost "
                    "records, stop the consumers and run kafka-share-groups.sh --reset-offsets",
                    *x_group, x_name.to_string(), x_stored_end - 1, held->log().log_end_offset());
    }
    configure(x_context.configs.of(*x_group));
    x_was_loaded = true;
    x_wakes_all = true;
}

// The session of a member that has left its group can keep a queue alive while an administrator
// changes or deletes the group's offsets, so each new subscription reads the stored state. A group
// that is created again can repeat a state epoch that its coordinator has forgotten, so the progress
// is compared too.
void Queue::verify_stored_state() {
    if (!x_state || std::exchange(x_is_verifying, true)) {
        return;
    }
    submit(Operation::read, {}, [this, confirmed = x_stored_end](const Outcome& outcome) {
        x_is_verifying = false;
        if (outcome.error == ErrorCode::coordinator_not_available) {
            return;
        }
        const share_state::State& stored = outcome.state;
        if (outcome.error != ErrorCode::none) {
            close(refusal_of_coordinator(outcome.error));
        } else if (stored.state_epoch != x_state_epoch || finished_end(stored) < confirmed ||
                   stored.start_offset > x_state->start_offset()) {
            close(refusal_of_coordinator(ErrorCode::fenced_state_epoch));
        }
    });
}

Queue::Offer Queue::prepare(replica::Partition& partition, const group::GroupConfig& config,
                            std::int64_t records_max, Instant since) {
    if (!x_state) {
        // If there may be records, the fetch outlasts the takeover as it outlasts a read of the log.
        const bool has_backlog = x_inherited_start && *x_inherited_start < bound_of(partition);
        return {.busy_since = x_created_at, .records = has_backlog && records_max > 0 ? 1 : 0};
    }
    configure(config);
    if (x_state->advance_start(partition.log().log_start_offset())) {
        schedule();
    }
    if (is_stalled()) {
        return {};
    }
    const std::int64_t bound = bound_of(partition);
    Offer offer{.has_room = x_state->can_acquire(),
                .records = std::min(records_max, x_state->acquirable_below(bound))};
    if (offer.records <= 0) {
        return offer;
    }
    if (!x_lease.covers(since)) {
        if (!x_lease.wanted_since()) {
            x_lease.want(x_context.loop.now());
            schedule();
        }
        offer.busy_since = x_lease.wanted_since();
        offer.lease_wait_end = stall_time();
    }
    const std::int64_t next = x_state->next_offset();
    x_window_used_at = x_context.loop.now();
    // A window that has just been read is left to the fetches that have waited for it.
    const auto is_covered = x_window.cover(
        partition.log(),
        {next, bound, x_is_read_committed, offer.records, x_wakes_all ? Instant{} : since},
        x_window_used_at);
    arm_timer();
    if (!is_covered) {
        return {.refusal = refusal_of_read(is_covered.error())};
    }
    if (!*is_covered) {
        offer.busy_since = x_window.reading_since();
        offer.bytes = log::RecordReader(partition.log())
                          .estimate({next, bound, log::BatchWindow::kBytesUsual});
        return offer;
    }
    const auto batches = x_window.batches(next, log::BatchWindow::kBytesMax, 1);
    if (batches.empty()) {
        return {.has_room = true};
    }
    offer.records = std::min(offer.records, batches.back().end_offset - next);
    offer.bytes = batches.back().position + batches.back().size - batches.front().position;
    return offer;
}

std::uint64_t Queue::measure(replica::Partition& partition, std::uint32_t bytes_max) const {
    const std::int64_t bound = bound_of(partition);
    if (!x_state || x_state->acquirable_below(bound) <= 0) {
        return 0;
    }
    const auto found = log::RecordReader(partition.log())
                           .measure({.range = {x_state->next_offset(), bound, bytes_max, true}});
    return !found || (found->size > 0 && found->end_offset < bound) ? bytes_max : found->size;
}

Queue::Delivery Queue::acquire(replica::Partition& partition, const Demand& demand,
                               std::uint64_t bytes_max, std::size_t batches_min) {
    const auto batches = x_window.batches(x_state->next_offset(), bytes_max, batches_min);
    const std::int64_t start = x_state->start_offset();
    Delivery delivery{x_state->acquire(demand, batches, x_context.loop.now()), {}};
    if (x_state->start_offset() > start) {
        schedule();  // it has passed markers or aborted records, which a write is to store
    }
    if (!delivery.acquired.empty()) {
        delivery.records = x_window.cut(partition.log(), delivery.acquired.front().first_offset,
                                        delivery.acquired.back().last_offset);
    }
    if (x_state->next_offset() >= bound_of(partition)) {
        x_window.clear();
    }
    arm_timer();
    return delivery;
}

std::optional<Refusal> Queue::acknowledge(const std::string& member,
                                          std::span<const Acknowledgement> acknowledgements,
                                          std::function<void(Refusal)> then) {
    if (partition() == nullptr || !x_state) {
        return Refusal{ErrorCode::invalid_record_state,
                       "No record is acquired, because the share partition is loaded anew."};
    }
    configure(x_context.configs.of(*x_group));
    const std::int64_t start = x_state->start_offset();
    const auto [refusal, write] =
        x_state->acknowledge(member, acknowledgements, x_context.loop.now());
    if (refusal) {
        return refusal;
    }
    for (const auto& [first, last, types] : acknowledgements) {
        std::int64_t from = first;
        for (const std::int8_t type : types) {
            const std::int64_t to = types.size() == 1 ? last : from;
            if (to >= start) {
                x_context.acknowledged.at(static_cast<std::uint8_t>(type)) +=
                    static_cast<std::uint64_t>(to - std::max(from, start) + 1);
            }
            from = to + 1;
        }
    }
    schedule();
    if (write == 0) {
        return Refusal{};
    }
    x_pending.push_back({write, std::move(then)});
    return std::nullopt;
}

void Queue::release_all(const std::string& member) {
    if (!x_state || x_state->is_idle()) {
        return;
    }
    configure(x_context.configs.of(*x_group));
    if (x_state->release_all(member, x_context.loop.now()) > 0) {
        schedule();
    }
}

// When the queue stalls unless the write that is under way, or one that begins now, has ended.
Instant Queue::stall_time() const {
    const Duration lock = x_context.configs.of(*x_group).share_record_lock_duration;
    return x_stalled_from.value_or(x_context.loop.now() + lock / 4);
}

// While writes fail or hang, deliveries would only use up the delivery limit of their records. So
// they pause, and a write is repeated until the share coordinator is back.
void Queue::write() {
    const Instant now = x_context.loop.now();
    if (x_retry_at && *x_retry_at <= now && is_needed()) {
        x_state->request_write();
    }
    auto next = x_state->begin_write(x_lease.wanted_since().has_value());
    if (!next) {
        return;
    }
    x_retry_at.reset();
    x_stalled_from = stall_time();
    const std::int64_t finished = finished_end(next->state);
    submit(Operation::write, std::move(next->state),
           [this, finished, now, number = next->number](const Outcome& outcome) {
               const Refusal refusal = refusal_of_coordinator(outcome.error);
               x_state->end_write(!refusal);
               x_wakes_all |= x_lease.wanted_since().has_value();
               x_lease.end_write(now, !refusal);
               for (PendingAcknowledgement& pending : x_pending) {
                   if (pending.write == number) {
                       pending.outcome = refusal;
                   }
               }
               if (!refusal) {
                   x_stalled_from.reset();
                   x_stored_end = std::max(x_stored_end, finished);
               } else if (refusal.error == ErrorCode::coordinator_not_available) {
                   x_stalled_from = x_context.loop.now();
                   x_retry_at = x_context.loop.now() + kRetryPause;
               } else {
                   close(refusal);
               }
           });
}

void Queue::order_letters() {
    if (x_order || x_state->archiving() == 0 || x_order_again_at > x_context.loop.now()) {
        return;
    }
    x_order_again_at.reset();
    std::vector<DeadRange> ranges = x_state->dead_ranges(kLettersPerOrder);
    if (ranges.empty()) {
        return;
    }
    x_order = std::make_shared<LetterOrder>();
    x_order->records = {*x_group, x_name, std::move(ranges)};
    x_order->done = [this](std::optional<std::int64_t> end_offset) {
        const std::shared_ptr<LetterOrder> order = std::exchange(x_order, nullptr);
        if (end_offset) {
            x_state->archive(order->records.ranges, *end_offset);
            x_order_backoff.succeeded();
        } else {
            x_order_again_at = x_context.loop.now() + x_order_backoff.failed();
            verify_stored_state();  // the attempts end when the group is reset or deleted
        }
        schedule();
    };
    x_context.write_letters(x_order);
}

bool Queue::step() {
    x_is_scheduled = false;
    if (partition() != nullptr) {
        if (x_state) {
            x_context.report(*x_group, x_name, x_state->given_up());
            write();
            order_letters();
        } else if (x_retry_at && *x_retry_at <= x_context.loop.now() && !x_subscribers.empty()) {
            load();
        }
        arm_timer();
    }
    wake_waiters();
    const auto open = std::ranges::find_if(x_pending, [](auto& one) { return !one.outcome; });
    const std::vector done(std::move_iterator(x_pending.begin()), std::move_iterator(open));
    x_pending.erase(x_pending.begin(), open);
    for (const PendingAcknowledgement& pending : done) {
        pending.then(*pending.outcome);
    }
    const bool is_busy = x_submitted > 0 || (x_state && !x_state->is_idle());
    return !x_closed_by && (is_busy || is_needed());
}

// A waiter may end any session and start any request.
void Queue::wake_waiters() {
    const auto has_records = [this] {
        const replica::Partition* led = partition();
        return led != nullptr && x_state && !is_stalled() && !x_window.reading_since() &&
               !x_lease.wanted_since() && x_state->acquirable_below(bound_of(*led)) > 0;
    };
    const bool wakes_all = x_wakes_all;
    if (!wakes_all && !has_records()) {
        return;
    }
    std::vector<std::shared_ptr<Waiter>> waiters;
    for (const std::shared_ptr<Waiter>* waiter : x_subscribers) {
        if (*waiter != nullptr) {
            waiters.push_back(*waiter);
        }
    }
    for (const std::shared_ptr<Waiter>& waiter : waiters) {
        if (!wakes_all && !has_records()) {
            break;
        }
        if (std::exchange(waiter->woken_in_round, x_context.round) != x_context.round) {
            waiter->wake();
        }
    }
    x_wakes_all = static_cast<bool>(x_closed_by);
}

// The timer is set again only for an earlier time, so a busy queue sets it once for many locks.
void Queue::arm_timer() {
    std::optional<Instant> due = x_state ? x_state->next_expiry() : std::nullopt;
    if (x_retry_at && is_needed()) {
        due = std::min(*x_retry_at, due.value_or(*x_retry_at));
    }
    if (x_order_again_at) {
        due = std::min(*x_order_again_at, due.value_or(*x_order_again_at));
    }
    if (x_inherited_start) {
        due = std::min(takeover_deadline(), due.value_or(takeover_deadline()));
    }
    if (!x_window.is_clear() && !x_window.reading_since()) {
        const Instant idle = x_window_used_at + kWindowIdleMax;
        due = std::min(idle, due.value_or(idle));
    }
    if (!due || (x_timer != runtime::TimerId::none && x_timer_at <= *due)) {
        return;
    }
    x_context.loop.cancel(x_timer);
    x_timer_at = *due;
    x_timer = x_context.loop.run_at(*due, [this] { on_timer(); });
}

void Queue::on_timer() {
    x_timer = runtime::TimerId::none;
    const Instant now = x_context.loop.now();
    if (x_state) {
        configure(x_context.configs.of(*x_group));
        x_context.expired_locks += static_cast<std::uint64_t>(x_state->expire_locks(now));
    }
    if (x_inherited_start && now >= takeover_deadline()) {
        x_inherited_start.reset();
        x_wakes_all = true;
    }
    if (!x_window.reading_since() && now - x_window_used_at >= kWindowIdleMax) {
        x_window.clear();
    }
    schedule();
}

}  // namespace millrace::broker::queue
