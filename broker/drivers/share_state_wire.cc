#include "broker/drivers/share_state_wire.h"

#include <array>

#include "lib/kafka/response_of.h"

namespace millrace::broker::api {
namespace {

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

}  // namespace millrace::broker::api
