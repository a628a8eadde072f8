#include "broker/api/call/handlers.h"
#include "broker/api/call/refusals.h"
#include "broker/drivers/transaction_service.h"

namespace millrace::broker::api {

namespace {

using InitCall = Call<kafka::InitProducerIdRequest>;

void respond(const InitCall& call, ErrorCode error, txn::Producer producer = {}) {
    if (error == ErrorCode::producer_fenced && call.version() < 4) {  // KIP-588
        error = ErrorCode::invalid_producer_epoch;
    }
    call.respond({.error_code = wire_code(error),
                  .producer_id = producer.id,
                  .producer_epoch = producer.epoch});
}

// Answers the call itself when no id can be had.
void with_new_id(Services& services, const InitCall& call, std::function<void(std::int64_t)> then) {
    services.cluster.new_producer_id(
        [call, then = std::move(then)](ErrorCode error, std::int64_t id) {
            if (error == ErrorCode::none) {
                then(id);
            } else {
                respond(call, error);
            }
        });
}

void init_transactional(Services& services, txn::InitRequest request, const InitCall& call) {
    TransactionService& service = services.transactions;
    if (!request.fresh_producer_id && service.core().needs_producer_id(request)) {
        with_new_id(services, call,
                    [&services, request = std::move(request), call](std::int64_t id) mutable {
                        request.fresh_producer_id = id;
                        init_transactional(services, std::move(request), call);
                    });
        return;
    }
    const txn::Token token = service.expect(
        [call, sink = services.events,
         subject = events::of_transaction(request.transactional_id)](const txn::Respond& outcome) {
            report_refusal(sink, call, subject, outcome.error);
            respond(call, outcome.error, outcome.producer);
        });
    service.perform(service.core().init_producer(token, request, services.loop.stamp_now()));
}

}  // namespace

void handle_init_producer_id(Services& services, kafka::InitProducerIdRequest request,
                             InitCall call) {
    if ((request.producer_id == -1) != (request.producer_epoch == -1)) {
        respond(call, ErrorCode::invalid_request);
    } else if (request.transactional_id) {
        txn::InitRequest init{std::move(*request.transactional_id), request.transaction_timeout_ms};
        init.by = call.asker();
        if (request.producer_id != -1) {
            init.current = {request.producer_id, request.producer_epoch};
        }
        init_transactional(services, std::move(init), call);
    } else {
        with_new_id(services, call,
                    [call](std::int64_t id) { respond(call, ErrorCode::none, {id, 0}); });
    }
}

void handle_allocate_producer_ids(Services& services, kafka::AllocateProducerIdsRequest request,
                                  Call<kafka::AllocateProducerIdsRequest> call) {
    services.cluster.allocate_producer_ids(
        request, [call](kafka::AllocateProducerIdsResponse response) { call.respond(response); });
}

}  // namespace millrace::broker::api
