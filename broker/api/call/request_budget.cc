#include "broker/api/call/request_budget.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::api {
namespace {

constexpr std::size_t kMiB = 1 << 20;
constexpr std::size_t kDefaultRequestMiB = 100;
constexpr RequestBudget kOfClients{
    .decoded_bytes = 48 * kMiB, .entries = 500'000, .name_bytes = 64 * kMiB};
// The controller describes every replica of the cluster in one request.
constexpr RequestBudget kOfBrokers{
    .decoded_bytes = 128 * kMiB, .entries = 1'000'000, .name_bytes = 128 * kMiB};

Error exceeded(kafka::ApiKey api, const std::string& what) {
    return {
        Errc::too_large,
        fmt::format("a {} request {}; split it, or raise socket.request.max.bytes above {} MiB, "
                    "which raises this limit in proportion",
                    kafka::name_of(api), what, kDefaultRequestMiB)};
}

}  // namespace

RequestBudget RequestBudget::of(bool is_between_brokers, std::size_t request_bytes_max) {
    const RequestBudget& base = is_between_brokers ? kOfBrokers : kOfClients;
    const auto scaled = [mib = std::max(request_bytes_max / kMiB, kDefaultRequestMiB)](
                            std::size_t limit) { return limit * mib / kDefaultRequestMiB; };
    return {scaled(base.decoded_bytes), scaled(base.entries), scaled(base.name_bytes)};
}

Error decoded_size_error(kafka::ApiKey api, const RequestBudget& budget) {
    return exceeded(api, fmt::format("would take more than {} MiB of memory when decoded",
                                     budget.decoded_bytes / kMiB));
}

Status check_cost(kafka::ApiKey api, const RequestCost& cost, const RequestBudget& budget) {
    if (cost.entries > budget.entries) {
        return fail(exceeded(api, fmt::format("has {} entries, and at most {} are allowed",
                                              cost.entries, budget.entries)));
    }
    if (cost.name_bytes > budget.name_bytes) {
        return fail(exceeded(
            api, fmt::format("would take {} MiB for the names of its partitions, and at most {} "
                             "MiB are allowed",
                             cost.name_bytes / kMiB, budget.name_bytes / kMiB)));
    }
    return {};
}

}  // namespace millrace::broker::api
