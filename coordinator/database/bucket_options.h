// The settings of snapshots in a bucket.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/time.h"

namespace millrace::coordinator::server {

struct BucketOptions {
    std::map<std::string, std::string, std::less<>>
        store;  // millrace.bucket.*, by their full names
    std::string secret;

    std::string name;  // that this ensemble uploads under; empty if it uploads nothing
    Duration interval = std::chrono::hours(1);
    std::int64_t retention_ms = 0;

    std::string origin;  // the name that a new ensemble starts from; empty if it starts empty
    std::optional<WallTime> origin_time;  // without one, the newest snapshot is taken

    std::optional<std::string> store_setting(std::string_view key) const {
        const auto found = store.find(key);
        return found == store.end() ? std::nullopt : std::optional(found->second);
    }
};

}  // namespace millrace::coordinator::server
