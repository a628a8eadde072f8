#include "lib/kafka/client/acknowledgements.h"

#include <algorithm>
#include <utility>

namespace millrace::kafka {

std::optional<std::int16_t> Acknowledgements::advance_to(std::int64_t offset) {
    for (; !x_acquired.empty(); x_acquired = x_acquired.subspan(1)) {
        const Range& range = x_acquired.front();
        x_next = std::max(x_next, range.first_offset);
        if (offset < x_next || offset == INT64_MAX) {
            return std::nullopt;
        }
        add(std::min(offset - 1, range.last_offset), AcknowledgeType::gap);
        if (offset <= range.last_offset) {
            return range.delivery_count;
        }
    }
    return std::nullopt;
}

void Acknowledgements::add(std::int64_t last, AcknowledgeType type) {
    if (last < x_next) {
        return;
    }
    const std::int8_t code = std::to_underlying(type);
    if (x_batches.empty() || x_batches.back().last_offset + 1 != x_next ||
        x_batches.back().acknowledge_types.front() != code) {
        x_batches.push_back({.first_offset = x_next, .acknowledge_types = {code}});
    }
    x_batches.back().last_offset = last;
    x_next = last + 1;
}

}  // namespace millrace::kafka
