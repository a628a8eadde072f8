#include "lib/base/limited_log.h"

#include <map>
#include <utility>

namespace millrace {

std::optional<std::uint64_t> LogLimit::admit(Instant now) {
    if (now >= x_window_start + kWindow) {
        x_window_start = now;
        x_written = 0;
    }
    if (x_written == kLinesMax) {
        ++x_left_out;
        return std::nullopt;
    }
    ++x_written;
    return std::exchange(x_left_out, 0);
}

void write_limited_log(LogLevel level, std::string_view component, Instant now,
                       fmt::string_view format, fmt::format_args arguments) {
    // Components and formats are literals, so there are no more limits than calls in the source.
    thread_local std::map<std::pair<std::string, std::string_view>, LogLimit> limits;
    if (!log_enabled(level)) {
        return;
    }
    LogLimit& limit =
        limits[{std::string(component), std::string_view(format.data(), format.size())}];
    if (const auto left_out = limit.admit(now)) {
        std::string line = fmt::vformat(format, arguments);
        if (*left_out > 0) {
            line += fmt::format("; {} such lines were left out", *left_out);
        }
        write_log(level, component, line);
    }
}

}  // namespace millrace
