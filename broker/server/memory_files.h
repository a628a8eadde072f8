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
    // on_stored is called whenever a directory has stored a memory.
    explicit MemoryFiles(std::function<void()> on_stored) : x_on_stored(std::move(on_stored)) {}

    // Returns the latest copy, if there is one. A damaged copy is skipped with a warning. Blocks.
    // The directories outlive this object. Errors: unsupported.
    Result<std::optional<controller::BrokerMemory>> open(
        const std::vector<log::LogDirectory*>& directories);
    void store(const controller::BrokerMemory& memory);
    // See HistoryInput::stored.
    std::vector<std::int64_t> stored_writes() const;
    // Makes the logs of these directories suspect, and of those that were copied since the last run.
    // The file of each is the evidence, and stays until that is stored. If this returns true, the
    // caller has to store a memory, which the appends of those directories wait for. Only the first call counts.
    bool distrust(const std::vector<std::size_t>& old_directories);
    // It changes when a log grows.
    std::uint64_t sum_of_log_ends() const;
    // Calls then when one directory has the last memory, or when none could store it.
    void when_stored(std::function<void()> then);
    // Calls then when no write is under way.
    void when_idle(std::function<void()> then);

 private:
    struct Copy {
        log::LogDirectory* directory = nullptr;
        std::uint64_t begun = 0;  // the generation of its last write
        bool is_writing = false;
        bool was_copied = false;  // the whole directory, by a person
        bool is_distrusted = false;
        bool awaits_suspects = false;
        std::int64_t stored_write = 0;
    };
    void distrust(Copy& copy, bool is_old);
    void write(Copy& copy);
    void written(Copy& copy, std::int64_t number, const Status& status);
    void tell_waiting();

    std::vector<Copy> x_copies;
    std::function<void()> x_on_stored;
    controller::BrokerMemory x_memory;
    bool x_has_judged = false;
    std::uint64_t x_generation = 0;
    std::uint64_t x_stored = 0;  // the highest generation that a directory has
    std::multimap<std::uint64_t, std::function<void()>> x_waiting;  // by the generation needed
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
