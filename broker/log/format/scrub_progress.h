// Where the scrub of a log directory stands, and its schedule. A pass begins twice in each interval,
// so every segment is read within the interval as long as a pass takes at most half of it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/log/format/log_config.h"
#include "broker/log/format/scrub_options.h"
#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::broker::log {

inline constexpr std::string_view kScrubFile = "millrace-scrub-checkpoint";

struct ScrubProgress {
    // When the latest pass and the latest complete pass began, or -1.
    std::int64_t began_millis = -1;
    std::int64_t verified_millis = -1;
    // The next read of a running pass.
    TopicPartition partition{};
    std::int64_t offset = 0;

    bool is_running() const { return began_millis != verified_millis; }
    bool is_due(const ScrubOptions& options, std::int64_t now_millis) const;
    // Whether a segment may have gone unread for longer than the interval.
    bool is_overdue(const ScrubOptions& options, std::int64_t now_millis) const;
};

// The pause after a read. A pass aims at a quarter of the interval, within the limit of the rate.
Duration scrub_pause(const ScrubOptions& options, std::uint64_t pass_bytes,
                     std::uint64_t read_bytes);

std::string encode_scrub_progress(const ScrubProgress& progress);
// Errors: malformed.
Result<ScrubProgress> decode_scrub_progress(std::string_view text);

}  // namespace millrace::broker::log
