// The APIs 83 to 87, by which brokers reach a share coordinator.
#include "broker/api/call/handlers.h"
#include "broker/drivers/share_service.h"
#include "broker/drivers/share_state_wire.h"

namespace millrace::broker::api {
namespace {

std::string state_error_message(ErrorCode error, const share_state::Request& request) {
    if (error != ErrorCode::invalid_request) {
        return std::string(message_of(error));
    }
    if (const std::string_view wrong = share_state::Coordinator::check(request); !wrong.empty()) {
        return std::string(wrong);
    }
    return fmt::format("{} operation on uninitialized share partition not allowed.",
                       request.operation == share_state::Operation::read ? "Read" : "Write");
}

template <class Request>
void serve_share_state(Services& services, share_state::Operation operation, const Request& request,
                       const Call<Request>& call) {
    const auto pending = std::make_shared<Gathered<Request>>(call);
    // Kafka answers an incomplete request without any result.
    const bool is_complete =
        !request.group_id.empty() && std::ranges::none_of(request.topics, [](const auto& one) {
            return one.partitions.empty();
        });
    auto& results = pending->response.results;
    results.resize(is_complete ? request.topics.size() : 0);
    for (std::size_t t = 0; t < results.size(); ++t) {
        const auto& topic = request.topics[t];
        results[t].topic_id = topic.topic_id;
        results[t].partitions.resize(topic.partitions.size());
        for (std::size_t p = 0; p < topic.partitions.size(); ++p) {
            auto& result = results[t].partitions[p];
            result.partition = topic.partitions[p].partition;
            share_state::Request one{operation,
                                     {request.group_id, topic.topic_id, result.partition}};
            copy_state(topic.partitions[p], one.state);
            ++pending->open;
            services.share.coordinator().submit(
                one, [pending, &result, one](const share_state::Outcome& outcome) {
                    result.error_code = wire_code(outcome.error);
                    if (outcome.error == ErrorCode::none) {
                        copy_state(outcome.state, result);
                    } else {
                        result.error_message = state_error_message(outcome.error, one);
                    }
                    pending->finish_one();
                });
        }
    }
    pending->finish_one();
}

}  // namespace

void handle_initialize_share_state(Services& services,
                                   kafka::InitializeShareGroupStateRequest request,
                                   Call<kafka::InitializeShareGroupStateRequest> call) {
    serve_share_state(services, share_state::Operation::initialize, request, call);
}

void handle_read_share_state(Services& services, kafka::ReadShareGroupStateRequest request,
                             Call<kafka::ReadShareGroupStateRequest> call) {
    serve_share_state(services, share_state::Operation::read, request, call);
}

void handle_write_share_state(Services& services, kafka::WriteShareGroupStateRequest request,
                              Call<kafka::WriteShareGroupStateRequest> call) {
    serve_share_state(services, share_state::Operation::write, request, call);
}

void handle_delete_share_state(Services& services, kafka::DeleteShareGroupStateRequest request,
                               Call<kafka::DeleteShareGroupStateRequest> call) {
    serve_share_state(services, share_state::Operation::remove, request, call);
}

void handle_summarize_share_state(Services& services,
                                  kafka::ReadShareGroupStateSummaryRequest request,
                                  Call<kafka::ReadShareGroupStateSummaryRequest> call) {
    serve_share_state(services, share_state::Operation::summarize, request, call);
}

}  // namespace millrace::broker::api
