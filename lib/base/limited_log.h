// Log lines that a peer can provoke as often as it likes: failed handshakes, refused logins, bad frames. They must not fill the disk
// or push other lines out of sight.
#pragma once

#include <cstdint>
#include <optional>

#include "lib/base/log.h"
#include "lib/base/time.h"

namespace millrace {

// Admits the first lines of each window.
class LogLimit {
 public:
    static constexpr int kLinesMax = 100;
    static constexpr Duration kWindow = 10s;

    // Nothing if a line is not to be written now; otherwise the number of those left out since the last one.
    std::optional<std::uint64_t> admit(Instant now);

 private:
    Instant x_window_start;
    int x_written = 0;  // in the window
    std::uint64_t x_left_out = 0;
};

// What log_limited does, for arguments of any types.
void write_limited_log(LogLevel level, std::string_view component, Instant now,
                       fmt::string_view format, fmt::format_args arguments);

// Writes a line within a LogLimit, and says how many were left out before it. Each format of a component has its own limit on each thread, so a
// flood of one kind hides no other.
template <class... Args>
void log_limited(LogLevel level, std::string_view component, Instant now,
                 fmt::format_string<Args...> format, Args&&... args) {
    write_limited_log(level, component, now, format, fmt::make_format_args(args...));
}

}  // namespace millrace
