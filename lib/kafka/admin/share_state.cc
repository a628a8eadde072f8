#include "lib/kafka/admin/share_state.h"

#include <fmt/format.h>

#include "lib/kafka/share.h"

namespace millrace::kafka::admin {

jobs::Job<std::int64_t> first_unfinished(ClusterClient& client, std::string group, Uuid topic_id,
                                         std::int32_t partition, std::int32_t leader_epoch) {
    constexpr std::int8_t kAcknowledged = 2;
    constexpr std::int8_t kArchived = 4;
    const std::string key = fmt::format("{}:{}:{}", group, topic_id.to_string(), partition);
    const auto found = CO_TRY(co_await ask(
        client, AnyBroker{}, FindCoordinatorRequest{.key_type = 2, .coordinator_keys = {key}},
        {.versions = {6, 6}, .retries_most = 1}));
    CO_TRY(check_code(found.coordinators.empty() ? std::int16_t{-1}
                                                 : found.coordinators[0].error_code));
    const auto read = CO_TRY(
        co_await ask(client, BrokerId(found.coordinators[0].node_id),
                     ReadShareGroupStateRequest{group, {{topic_id, {{partition, leader_epoch}}}}},
                     {.retries_most = 1}));
    if (read.results.empty() || read.results[0].partitions.empty()) {
        co_return fail(missing_item());
    }
    const auto& state = read.results[0].partitions[0];
    CO_TRY(check_code(state.error_code));
    std::int64_t first = state.start_offset;
    for (const auto& batch : state.state_batches) {
        if ((batch.delivery_state == kAcknowledged || batch.delivery_state == kArchived) &&
            batch.first_offset <= first) {
            first = std::max(first, std::min(batch.last_offset, INT64_MAX - 1) + 1);
        }
    }
    co_return first;
}

}  // namespace millrace::kafka::admin
