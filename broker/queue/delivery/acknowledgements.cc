#include "broker/queue/delivery/acknowledgements.h"

#include <utility>

namespace millrace::broker::queue {

Refusal check_form(std::span<const Acknowledgement> acknowledgements, bool is_renew_request) {
    constexpr auto kInvalid = kafka::ErrorCode::invalid_request;
    constexpr auto kRenew = std::to_underlying(AcknowledgeType::renew);
    std::int64_t previous_last = -1;
    for (const auto& [first, last, types] : acknowledgements) {
        if (first > last || first < previous_last) {
            return {kInvalid, "Acknowledgement batches must ascend and must not overlap."};
        }
        const auto distance = static_cast<std::uint64_t>(last) - static_cast<std::uint64_t>(first);
        if (types.empty() || (types.size() > 1 && distance != types.size() - 1)) {
            return {kInvalid, "An acknowledgement batch needs one type, or one for each offset."};
        }
        for (const std::int8_t type : types) {
            if (type < 0 || type > kRenew) {
                return {kInvalid, "The acknowledge type is unknown."};
            }
            if (type == kRenew && !is_renew_request) {
                return {kInvalid, "The acknowledge type Renew needs a request with IsRenewAck."};
            }
        }
        previous_last = last;
    }
    return {};
}

}  // namespace millrace::broker::queue
