#include "broker/api/records/produce_queue.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/handlers.h"
#include "broker/drivers/transaction_service.h"
#include "lib/kafka/message_set.h"
#include "lib/kafka/record_batch.h"

namespace millrace::broker::api {
namespace {

// A request waits for room as long as its own timeout says, within these limits. A connection that
// is not read does not notice that its client has gone, so the wait must end.
constexpr Duration kRoomWaitMin = 5s;
constexpr Duration kRoomWaitMax = 60s;

// One batch for a worker thread. It shares only immutable bytes with the loop.
struct ValidationJob {
    ProducedBatch* batch = nullptr;  // for the loop only
    SharedBytes records;
    kafka::TopicPartition id;
    log::LogConfig config;
    log::ValidBatch valid = {};

    void run(std::int64_t now_millis) {
        if (kafka::peek_batch(records.view())->magic != kafka::kMagicNow) {
            Result<Bytes> converted =
                kafka::batch_of_message_set(records.view(), log::kInflatedBytesMax);
            if (!converted) {
                const Errc code = converted.error().code;
                valid.error = code == Errc::too_large     ? ErrorCode::message_too_large
                              : code == Errc::unsupported ? ErrorCode::invalid_record
                                                          : ErrorCode::corrupt_message;
                valid.message = converted.error().message;
                return;
            }
            records = SharedBytes(std::move(*converted));
        }
        valid = log::validate_batch(records.view(), id, config, now_millis);
        if (!valid.rewritten.empty()) {
            records = SharedBytes(std::move(valid.rewritten));
            valid.bytes = records.view();
        }
    }
};

// Makes the batch independent of the memory of its stream.
void keep_records(ProducedBatch& batch) {
    batch.owner = batch.owner.keep(batch.records);
    batch.records = batch.owner.view();
    if (batch.valid && batch.valid->rewritten.empty()) {
        batch.valid->bytes = batch.records;
    }
}

// Its checkpoints may wait for room without an end, so the append is refused instead of queued.
bool is_stuck_on_full_disk(const log::PartitionLog& log) {
    return !log.durability().is_settled() && log.gate().space()->level() >= log::SpaceLevel::full;
}

}  // namespace

bool ProduceQueue::can_append_now(const ProducedBatch& batch) const {
    return batch.valid && !batch.partition->log().gate().is_backlogged() &&
           !(batch.transactional &&
             x_services.transactions.verifier().is_needed(*batch.transactional));
}

void ProduceQueue::submit(std::shared_ptr<ProduceOutcome> outcome,
                          std::vector<ProducedBatch> batches,
                          const std::optional<std::string>& transactional_id) {
    if (empty() &&
        std::ranges::all_of(batches, [this](const auto& batch) { return can_append_now(batch); })) {
        for (const ProducedBatch& batch : batches) {
            outcome->append(batch);
        }
        outcome->finish_appending();
        return;
    }
    std::size_t bytes = 0;
    for (ProducedBatch& batch : batches) {
        keep_records(batch);
        bytes += batch.records.size() + sizeof batch;
    }
    const Instant deadline =
        x_services.loop.now() + std::clamp(outcome->timeout(), kRoomWaitMin, kRoomWaitMax);
    x_bytes += bytes;
    x_requests.push_back(
        {std::move(outcome), std::move(batches), transactional_id.value_or(""), bytes, deadline});
    advance();
}

void ProduceQueue::advance() {
    x_is_advancing = true;
    start_validation();
    while (x_validated > 0 && !x_is_verifying && x_room_timer == runtime::TimerId::none &&
           find_room(x_requests.front())) {
        verify_and_append_first();
    }
    x_is_advancing = false;
    x_on_progress();
}

// One job takes all batches that have arrived since the last one started.
void ProduceQueue::start_validation() {
    if (x_is_validating) {
        return;
    }
    std::vector<ValidationJob> jobs;
    std::size_t covered = 0;  // requests, from the first one that has a job
    for (std::size_t i = x_validated; i < x_requests.size(); ++i) {
        for (ProducedBatch& batch : x_requests[i].batches) {
            if (!batch.valid && find_partition(x_requests[i], batch)) {
                jobs.push_back({&batch, batch.owner, batch.id, batch.partition->log().config()});
            }
        }
        ++(jobs.empty() ? x_validated : covered);
    }
    if (jobs.empty()) {
        return;
    }
    x_is_validating = true;
    const auto shared = std::make_shared<std::vector<ValidationJob>>(std::move(jobs));
    x_services.offload.run(
        [shared, now = x_services.loop.wall_now().millis] {
            for (ValidationJob& job : *shared) {
                job.run(now);
            }
        },
        [self = shared_from_this(), shared, covered] {
            for (ValidationJob& job : *shared) {
                job.batch->owner = std::move(job.records);
                job.batch->records = job.batch->owner.view();
                job.batch->valid = std::move(job.valid);
            }
            self->x_validated += covered;
            self->x_is_validating = false;
            self->advance();
        });
}

bool ProduceQueue::find_partition(Request& request, ProducedBatch& batch) {
    if (batch.partition == nullptr) {
        return false;
    }
    if (const kafka::ErrorCode error = find_destination(x_services, batch);
        batch.partition == nullptr) {
        request.outcome->refuse(batch, error, "");
    }
    return batch.partition != nullptr;
}

bool ProduceQueue::find_room(Request& request) {
    // A log that had room may have been paused or truncated since.
    for (std::size_t i = 0; i < request.with_room; ++i) {
        ProducedBatch& batch = request.batches[i];
        if (find_partition(request, batch) && batch.partition->log().gate().is_blocked()) {
            request.with_room = i;
        }
    }
    for (; !x_failure && request.with_room < request.batches.size(); ++request.with_room) {
        ProducedBatch& batch = request.batches[request.with_room];
        if (!find_partition(request, batch) || !batch.partition->log().gate().is_backlogged() ||
            is_stuck_on_full_disk(batch.partition->log())) {
            continue;
        }
        if (x_services.loop.now() < request.deadline) {
            wait_for_room(batch.partition->log(), request.deadline);
            return false;
        }
        x_failure =
            Error{Errc::timed_out,
                  fmt::format("its records for {} have waited too long, because the disk of that "
                              "log directory does not keep up with its writes",
                              batch.id.to_string())};
    }
    return true;
}

void ProduceQueue::wait_for_room(log::PartitionLog& log, Instant deadline) {
    const auto resume = [wait = ++x_room_waits](const std::shared_ptr<ProduceQueue>& self) {
        if (self && self->x_room_waits == wait && self->x_room_timer != runtime::TimerId::none) {
            self->x_services.loop.cancel(std::exchange(self->x_room_timer, runtime::TimerId::none));
            self->advance();
        }
    };
    // Only the timer keeps the queue alive, because a disk that hangs never calls back.
    x_room_timer = x_services.loop.run_at(
        deadline, x_services.offload.guard([resume, self = shared_from_this()] { resume(self); }));
    log.gate().when_open(
        x_services.offload.guard([resume, self = weak_from_this()] { resume(self.lock()); }));
}

void ProduceQueue::verify_and_append_first() {
    const Request& request = x_requests.front();
    std::vector<TransactionalWrite> writes;
    for (const ProducedBatch& batch : request.batches) {
        if (batch.transactional && batch.partition != nullptr) {
            writes.push_back(*batch.transactional);
        }
    }
    if (writes.empty() || x_failure) {
        append_first();
        return;
    }
    x_is_verifying = true;
    const std::string transactional_id = request.transactional_id;  // outlives the request
    x_services.transactions.verifier().verify(
        transactional_id, writes, [self = shared_from_this()] {
            self->append_first();
            self->x_is_verifying = false;
            // The verifier drops this request's entries after the call, so the next request waits.
            if (!self->x_is_advancing) {
                self->x_services.loop.post(
                    self->x_services.offload.guard([self] { self->advance(); }));
            }
        });
}

void ProduceQueue::append_first() {
    Request request = std::move(x_requests.front());
    x_requests.pop_front();
    x_bytes -= request.bytes;
    --x_validated;
    if (x_failure) {
        request.outcome->close_connection(*x_failure);
        return;
    }
    for (ProducedBatch& batch : request.batches) {
        if (find_partition(request, batch)) {
            request.outcome->append(batch);
        }
    }
    request.outcome->finish_appending();
}

}  // namespace millrace::broker::api
