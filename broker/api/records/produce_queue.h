// The Produce requests of one connection that cannot be appended at once. A request may wait for a
// worker thread that validates it, for room in a log directory, or for its transaction coordinator.
// Requests are appended in the order of their arrival, whatever they wait for.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/records/produce_outcome.h"

namespace millrace::broker::api {

class ProduceQueue : public std::enable_shared_from_this<ProduceQueue> {
 public:
    // on_progress is called when is_full() or empty() may have changed. The queue outlives its
    // connection until it is empty.
    ProduceQueue(Services& services, std::function<void()> on_progress)
        : x_services(services), x_on_progress(std::move(on_progress)) {}

    // Appends the batches now or later, and then calls finish_appending on the outcome.
    void submit(std::shared_ptr<ProduceOutcome> outcome, std::vector<ProducedBatch> batches,
                const std::optional<std::string>& transactional_id);

    RefusedBatches& refused() { return x_refused; }
    bool empty() const { return x_requests.empty(); }
    // Whether the connection should stop reading requests.
    bool is_full() const { return x_bytes >= kBytesMax || x_room_timer != runtime::TimerId::none; }

 private:
    static constexpr std::size_t kBytesMax = std::size_t{256} * 1024;

    struct Request {
        std::shared_ptr<ProduceOutcome> outcome;
        std::vector<ProducedBatch> batches;
        std::string transactional_id;
        std::size_t bytes = 0;
        Instant deadline;           // of the wait for room
        std::size_t with_room = 0;  // how many of the first batches have found room
    };

    bool can_append_now(const ProducedBatch& batch) const;
    void advance();
    void start_validation();
    // Looks up the batch's partition. Refuses the batch and returns false if it is not led here.
    bool find_partition(Request& request, ProducedBatch& batch);
    // Returns false if the request has to wait. Sets x_failure if it has waited too long.
    bool find_room(Request& request);
    void wait_for_room(log::PartitionLog& log, Instant deadline);
    void verify_and_append_first();
    void append_first();

    Services& x_services;
    std::function<void()> x_on_progress;
    RefusedBatches x_refused;
    std::deque<Request> x_requests;
    // Set when a request has waited too long for room. It and all later ones are dropped and the
    // connection is closed. An error for that request alone would let the next batch of a new
    // producer be appended first, and the retry would then be out of sequence for ever.
    std::optional<Error> x_failure;
    std::size_t x_bytes = 0;       // of x_requests
    std::size_t x_validated = 0;   // how many of the first requests are validated
    bool x_is_validating = false;  // a connection occupies at most one worker thread
    bool x_is_verifying = false;   // the first request waits for its transaction coordinator
    bool x_is_advancing = false;
    runtime::TimerId x_room_timer =
        runtime::TimerId::none;      // set while the first request waits for room
    std::uint64_t x_room_waits = 0;  // tells the current wait from earlier ones
};

}  // namespace millrace::broker::api
