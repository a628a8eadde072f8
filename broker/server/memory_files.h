// Keeps a copy of the BrokerMemory in every log directory, so that it outlives any one disk. A slow
// disk delays only its own copy.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "broker/log/directory/log_directory.h"
#include "broker/metadata/history_records.h"
#include "lib/runtime/life.h"

namespace millrace::broker::server {

inline constexpr std::string_view kMemoryFile = "millrace-history";

class MemoryFiles {
 public:
    // Returns the latest copy, if there is one. A damaged copy is skipped with a warning. Blocks.
    // The directories outlive this object. Errors: unsupported.
    Result<std::optional<controller::BrokerMemory>> open(
        const std::vector<log::LogDirectory*>& directories);
    void store(const controller::BrokerMemory& memory);
    // Calls then when one directory has the last memory, or when none could store it.
    void when_stored(std::function<void()> then);
    // Calls then when no write is under way.
    void when_idle(std::function<void()> then);

 private:
    struct Copy {
        log::LogDirectory* directory = nullptr;
        std::uint64_t begun = 0;  // the generation of its last write
        bool is_writing = false;
    };
    void write(Copy& copy);
    void written(Copy& copy, const Status& status);
    void tell_waiting();

    std::vector<Copy> x_copies;
    Bytes x_bytes;
    std::uint64_t x_generation = 0;
    std::uint64_t x_stored = 0;  // the highest generation that a directory has
    std::multimap<std::uint64_t, std::function<void()>> x_waiting;  // by the generation needed
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
