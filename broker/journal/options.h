// The settings and the statistics of a journal.
#pragma once

#include <cstdint>

#include "lib/base/time.h"

namespace millrace::broker::journal {

inline constexpr std::uint64_t kBytesMin = 32 << 10;
inline constexpr std::uint64_t kBytesMax = std::uint64_t{4} << 30;

struct Options {
    bool is_enabled = false;
    std::uint64_t bytes_max = 128 << 20;
    // The journal is created when appends have waited this long for small syncs within ten seconds.
    Duration activation = 500ms;
    // The journal is emptied and removed when it has taken no append for this long.
    Duration idle = 30s;
    // The memory for appends that wait for a frame. Beyond it, logs sync their own files.
    std::size_t staged_bytes_max = 8 << 20;
};

struct Figures {
    std::uint64_t size_bytes = 0;
    std::uint64_t used_bytes = 0;  // cannot be written again before some log is synced
    std::uint64_t writes = 0;
    std::uint64_t appends = 0;  // entries with records
    std::uint64_t written_bytes = 0;
    std::uint64_t checkpoint_syncs = 0;
    std::uint64_t full = 0;  // how often a log had to sync itself for lack of room
};

}  // namespace millrace::broker::journal
