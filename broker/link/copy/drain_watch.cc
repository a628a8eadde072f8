#include "broker/link/copy/drain_watch.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::link {

std::optional<std::string> DrainWatch::see(const Look& look, Instant begun, Instant now,
                                           Duration quiet_time) {
    const auto moved = std::ranges::mismatch(look.source, x_source).in1;
    const bool had_looked = x_still_since.has_value();
    const bool have_groups_moved = look.group_offsets != x_group_offsets;
    std::optional<std::string> awaited;
    if (!had_looked) {
        awaited = "the source to stand still";
    } else if (moved != look.source.end()) {
        awaited = fmt::format(
            "the producers at the source to stop: {} is still being written "
            "(millrace link detach leaves a topic out)",
            moved->first.to_string());
    } else if (have_groups_moved) {
        awaited = "the consumers at the source to stop: their offsets still change";
    }
    if (awaited) {
        x_source = look.source;
        x_group_offsets = look.group_offsets;
        x_still_since = now;
        x_reason = *awaited;
    }
    for (const auto& [id, end] : look.source) {
        const auto copied = look.copied.find(id);
        const auto stable = look.stable.find(id);
        if (awaited) {
            break;
        }
        if (stable == look.stable.end() || stable->second != end) {
            awaited = fmt::format("a transaction in {} to end at the source", id.to_string());
        } else if (copied == look.copied.end()) {
            awaited = fmt::format("the leader of {} to reach the source", id.to_string());
        } else if (copied->second != end) {
            awaited = fmt::format("the copy of {}, which is at offset {} of {}", id.to_string(),
                                  copied->second, end);
        }
    }
    return awaited || begun - *x_still_since >= quiet_time ? awaited : x_reason;
}

}  // namespace millrace::broker::link
