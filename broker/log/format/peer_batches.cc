#include "broker/log/format/peer_batches.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::log {

std::optional<WholeBatch> PeerBatches::find(std::int64_t offset) const {
    const auto at = std::ranges::partition_point(
        x_batches, [&](const WholeBatch& batch) { return batch.header.last_offset() < offset; });
    return offset < x_first_offset || at == x_batches.end() ? std::nullopt : std::optional(*at);
}

Result<WholeBatch> PeerBatches::from(std::int64_t offset) {
    if (const auto found = find(offset)) {
        return *found;
    }
    x_wanted = offset;
    return fail(Errc::would_block, "the batch has to be fetched");
}

Status PeerBatches::take(Bytes response) {
    x_response = std::move(response);
    x_first_offset = x_wanted;
    x_batches.clear();
    for (BytesView rest = x_response; const auto header = parse_intact_batch(rest);
         rest = rest.subspan(header->size)) {
        if (!x_batches.empty() && header->base_offset < x_batches.back().header.next_offset()) {
            x_batches.pop_back();  // either of the two offsets may be the damaged one
            break;
        }
        x_batches.push_back({*header, rest.first(header->size)});
    }
    if (!find(x_wanted)) {
        return fail(
            Errc::conflict,
            fmt::format("the other replica has no intact, committed batch at offset {}", x_wanted));
    }
    return {};
}

}  // namespace millrace::broker::log
