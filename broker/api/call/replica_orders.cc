#include "broker/api/call/replica_orders.h"

#include <algorithm>
#include <deque>
#include <numeric>

namespace millrace::broker::api {
namespace {

constexpr std::size_t kOrdersPerTurn = 200;
constexpr Duration kOrderRetryPause = 10ms;
constexpr Duration kOrderRetriesEndAfter = 10s;
// The longest wait for the directories of one turn's partitions. Once a wait has run out, the later
// ones are short. The response waits for deletions until their disk hangs; see conclude.
constexpr Duration kFolderWaitMax = 1s;
constexpr Duration kDeletionWaitMax = 10s;
constexpr Duration kSlowDiskWait = 50ms;

// It is kept alive by what it waits for.
class OrderRun : public std::enable_shared_from_this<OrderRun> {
 public:
    OrderRun(runtime::Loop& loop, replica::ReplicaSet& replicas, ReplicaOrders orders)
        : x_loop(loop),
          x_replicas(replicas),
          x_orders(std::move(orders)),
          x_errors(x_orders.partitions.size()),
          x_due(x_errors.size()) {
        std::iota(x_due.begin(), x_due.end(), 0);
    }

    void go_on() {
        if (const kafka::ErrorCode fenced = x_orders.check_epochs();
            fenced != kafka::ErrorCode::none) {
            x_orders.respond(fenced, {});
            return;
        }
        std::vector<kafka::TopicPartition> performed;
        for (; performed.size() < kOrdersPerTurn && !x_due.empty(); x_due.pop_front()) {
            const std::size_t index = x_due.front();
            performed.push_back(x_orders.partitions[index]);
            const auto error = x_orders.perform(performed.back(), index);
            x_errors[index] = error.value_or(kafka::ErrorCode::kafka_storage_error);
            if (!error &&
                (x_loop.now() - x_started < kOrderRetriesEndAfter || is_deleting(index))) {
                x_postponed.push_back(index);
            }
        }
        const Duration wait = x_orders.deletions.empty() ? kFolderWaitMax : kDeletionWaitMax;
        // Appends share their threads with these changes, so the next ones wait for them.
        x_timer =
            x_loop.run_after(x_is_disk_slow ? kSlowDiskWait : wait, [self = shared_from_this()] {
                self->x_is_disk_slow = true;
                self->x_timer = runtime::TimerId::none;
                self->unless_gone (&OrderRun::after_turn)();
            });
        // Only the timer holds this object, so a disk that hangs collects no requests.
        x_replicas.after_changes(performed, [weak = weak_from_this(), timer = x_timer] {
            if (const auto self = weak.lock(); self && self->x_timer == timer) {
                self->x_loop.cancel(timer);
                self->x_loop.post(self->unless_gone(&OrderRun::after_turn));
            }
        });
    }

 private:
    runtime::Task unless_gone(void (OrderRun::*step)()) {
        return [self = shared_from_this(), step] {
            if (!*self->x_orders.is_gone) {
                ((*self).*step)();
            }
        };
    }

    void after_turn() {
        if (!x_due.empty()) {
            go_on();
        } else if (!x_postponed.empty()) {
            x_due.swap(x_postponed);
            x_loop.run_after(kOrderRetryPause, unless_gone(&OrderRun::go_on));
        } else {
            conclude();
        }
    }

    // The controller's next requests, which move the leaderships off a disk that hangs, wait for this
    // response. A log that a crash brings back is not assigned any more, and is not served.
    bool is_left_queued(const kafka::TopicPartition& id) const {
        const Duration lag_max = x_replicas.surroundings().lag_max;
        return std::ranges::any_of(
            x_replicas.directories(), [&](const log::LogDirectory* directory) {
                const Duration age = directory->ledger()->is_stalled()
                                         ? x_loop.now() - x_started
                                         : directory->oldest_write_age();
                return directory->online() && directory->is_changing(id) && age > lag_max;
            });
    }

    // Whether a deletion waits for changes to the partition's directories, on disks that are online.
    bool is_deleting(std::size_t index) const {
        const kafka::TopicPartition& id = x_orders.partitions[index];
        const auto has_failed = [&](const log::LogDirectory* directory) {
            return !directory->online() && directory->is_changing(id);
        };
        return std::ranges::binary_search(x_orders.deletions, index) &&
               x_replicas.is_changing(id) && !is_left_queued(id) &&
               std::ranges::none_of(x_replicas.directories(), has_failed);
    }

    void conclude() {
        // After an error the controller halts the topic's deletion, so a slow disk must not cause one.
        // This polls because a directory can go offline while its rename hangs.
        if (std::ranges::any_of(x_orders.deletions, [this](std::size_t index) {
                return x_errors[index] == kafka::ErrorCode::none && is_deleting(index);
            })) {
            x_loop.run_after(kSlowDiskWait, unless_gone(&OrderRun::conclude));
            return;
        }
        if (x_online == count_online()) {
            for (const std::size_t index : x_orders.deletions) {
                if (x_replicas.is_changing(x_orders.partitions[index]) &&
                    !is_left_queued(x_orders.partitions[index])) {
                    x_errors[index] = kafka::ErrorCode::kafka_storage_error;
                }
            }
            x_orders.respond(kafka::ErrorCode::none, x_errors);
            return;
        }
        x_online = count_online();
        for (std::size_t i = 0; i < x_errors.size(); ++i) {
            if (x_errors[i] == kafka::ErrorCode::none) {
                x_due.push_back(i);
            }
        }
        go_on();
    }

    std::ptrdiff_t count_online() const {
        return std::ranges::count_if(x_replicas.directories(), &log::LogDirectory::online);
    }

    runtime::Loop& x_loop;
    replica::ReplicaSet& x_replicas;
    ReplicaOrders x_orders;
    std::vector<kafka::ErrorCode> x_errors;
    std::deque<std::size_t> x_due;  // indexes of partitions
    std::deque<std::size_t> x_postponed;
    runtime::TimerId x_timer = runtime::TimerId::none;
    Instant x_started = x_loop.now();
    bool x_is_disk_slow = false;
    std::ptrdiff_t x_online = count_online();  // log directories, when the orders were begun
};

}  // namespace

void perform_orders(runtime::Loop& loop, replica::ReplicaSet& replicas, ReplicaOrders orders) {
    std::make_shared<OrderRun>(loop, replicas, std::move(orders))->go_on();
}

}  // namespace millrace::broker::api
