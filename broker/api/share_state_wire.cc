#include "broker/api/share_state_wire.h"

#include "broker/api/handlers.h"
#include "broker/api/share_service.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;

// Copies the fields that both sides have. The partitions of all five APIs name them as State does.
void copy_state(const auto& from, auto& to) {
    if constexpr (requires { to.state_epoch = from.state_epoch; }) {
        to.state_epoch = from.state_epoch;
    }
    if constexpr (requires { to.leader_epoch = from.leader_epoch; }) {
        to.leader_epoch = from.leader_epoch;
    }
    if constexpr (requires { to.start_offset = from.start_offset; }) {
        to.start_offset = from.start_offset;
    }
    if constexpr (requires { to.delivery_complete_count = from.delivery_complete_count; }) {
        to.delivery_complete_count = from.delivery_complete_count;
    }
    if constexpr (requires { to.state_batches = from.batches; }) {
        to.state_batches = from.batches;
    }
    if constexpr (requires { to.batches = from.state_batches; }) {
        to.batches = from.state_batches;
    }
}

template <class Request>
void send_state_as(kafka::Client& client, std::span<const share_state::Request* const> requests,
                   std::function<void(std::vector<share_state::Outcome>)> then) {
    Request message;
    message.group_id = requests.front()->key.group_id;
    std::vector<std::pair<kafka::Uuid, std::int32_t>> asked;
    for (const share_state::Request* request : requests) {
        if (message.topics.empty() || message.topics.back().topic_id != request->key.topic_id) {
            message.topics.emplace_back().topic_id = request->key.topic_id;
        }
        auto& partition = message.topics.back().partitions.emplace_back();
        partition.partition = request->key.partition;
        copy_state(request->state, partition);
        asked.emplace_back(request->key.topic_id, request->key.partition);
    }
    // Every broker with share.version answers in the order of the request.
    client.send(std::move(message), [asked = std::move(asked), then = std::move(then)](
                                        Result<kafka::ResponseOf<Request>> response) {
        std::vector<share_state::Outcome> outcomes;
        for (const auto& topic :
             std::move(response).value_or(kafka::ResponseOf<Request>()).results) {
            for (const auto& partition : topic.partitions) {
                if (outcomes.size() < asked.size() &&
                    asked[outcomes.size()] == std::pair(topic.topic_id, partition.partition)) {
                    outcomes.push_back({kafka::error_from_wire(partition.error_code)});
                    copy_state(partition, outcomes.back().state);
                }
            }
        }
        then(std::move(outcomes));
    });
}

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
    struct Pending {
        Call<Request> call;
        kafka::ResponseOf<Request> response = {};
        std::size_t open = 1;  // one for the loop below

        void finish_one() {
            if (--open == 0) {
                call.respond(response);
            }
        }
    };
    const auto pending = std::make_shared<Pending>(Pending{call});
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

void send_share_state(kafka::Client& client, std::span<const share_state::Request* const> requests,
                      std::function<void(std::vector<share_state::Outcome>)> then) {
    constexpr std::array kSenders{&send_state_as<kafka::InitializeShareGroupStateRequest>,
                                  &send_state_as<kafka::ReadShareGroupStateRequest>,
                                  &send_state_as<kafka::WriteShareGroupStateRequest>,
                                  &send_state_as<kafka::DeleteShareGroupStateRequest>,
                                  &send_state_as<kafka::ReadShareGroupStateSummaryRequest>};
    kSenders.at(static_cast<std::size_t>(requests.front()->operation))(client, requests,
                                                                       std::move(then));
}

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
