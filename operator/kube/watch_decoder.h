// Lines of a watch answer to events. Pure: knows nothing of connections. Each line is one JSON object {"type", "object"}.
#pragma once

#include <string_view>

#include "operator/kube/client.h"

namespace millrace::kube_operator::kube {

struct WatchEvent {
    WatchEventKind kind = WatchEventKind::added;
    JsonPtr object;
};

// Errors are final: not_found when the server says 410 (its history does not reach back), busy for other Status objects,
// malformed.
Result<WatchEvent> decode_watch_line(std::string_view line);

}  // namespace millrace::kube_operator::kube
