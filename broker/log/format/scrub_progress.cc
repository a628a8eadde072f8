#include "broker/log/format/scrub_progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "broker/log/format/checkpoints.h"
#include "lib/base/java_values.h"

namespace millrace::broker::log {

// A pass that lies far in the future was dated by a wrong clock, and does not delay the next one.
bool ScrubProgress::is_due(const ScrubOptions& options, std::int64_t now_millis) const {
    return began_millis < 0 || std::abs(now_millis - began_millis) > options.interval_ms / 2;
}

bool ScrubProgress::is_overdue(const ScrubOptions& options, std::int64_t now_millis) const {
    const std::int64_t since = verified_millis < 0 ? began_millis : verified_millis;
    return since >= 0 && now_millis - since > options.interval_ms;
}

Duration scrub_pause(const ScrubOptions& options, std::uint64_t pass_bytes,
                     std::uint64_t read_bytes) {
    constexpr double kSlowestBytesPerSecond = 1 << 20;
    constexpr std::uint64_t kSmallestReadBytes = 4096;
    const double pass_seconds = static_cast<double>(options.interval_ms) / 1000 / 4;
    const double rate =
        std::min(std::max(static_cast<double>(pass_bytes) / pass_seconds, kSlowestBytesPerSecond),
                 static_cast<double>(options.bytes_per_second));
    return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(
        static_cast<double>(std::max(read_bytes, kSmallestReadBytes)) / rate));
}

// No topic's name sorts before a dash, which therefore stands for the beginning.
std::string encode_scrub_progress(const ScrubProgress& progress) {
    const std::string& topic = progress.partition.topic;
    return fmt::format("0\n1\n{} {} {} {} {}\n", topic.empty() ? "-" : topic,
                       progress.partition.partition.value(), progress.offset, progress.began_millis,
                       progress.verified_millis);
}

Result<ScrubProgress> decode_scrub_progress(std::string_view text) {
    const auto lines = TRY(checkpoint_lines(text, 5));
    if (lines.size() != 1) {
        return fail(Errc::malformed, "it does not have exactly one entry");
    }
    const auto number = [&](std::size_t word, std::int64_t max) -> Result<std::int64_t> {
        const auto value = java::parse_int64(lines[0][word]);
        if (!value || *value < -1 || *value > max) {
            return fail(Errc::malformed, fmt::format("word {} is not a valid number", word + 1));
        }
        return *value;
    };
    ScrubProgress progress;
    const auto index = static_cast<std::int32_t>(TRY(number(1, INT32_MAX)));
    progress.partition = {lines[0][0], kafka::PartitionId(index)};
    progress.offset = TRY(number(2, INT64_MAX));
    progress.began_millis = TRY(number(3, INT64_MAX));
    progress.verified_millis = TRY(number(4, INT64_MAX));
    return progress;
}

}  // namespace millrace::broker::log
