// The free space of a log directory, and the logs that were set aside in it. A thread measures
// them on request, and the loop reads the last result.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/runtime/volume.h"

namespace millrace::broker::log {

struct SpaceFigures {
    std::optional<std::uint64_t> usable_bytes;  // of the file system; empty if it did not tell
    std::optional<std::uint64_t> total_bytes;
    std::size_t stray_count = 0;  // …-stray directories
};

class DirectorySpace {
 public:
    // A request waits this long for a slow disk, and is then answered with the last figures.
    static constexpr Duration kWaitMax = 250ms;

    DirectorySpace(const runtime::Runtime& runtime, runtime::ThreadGroup threads, std::string path);

    // Takes the first measurement. Blocks. The volume may be null.
    void open(std::shared_ptr<runtime::Volume> volume);
    void add_stray(std::string path);
    // Calls then in a later turn, when the figures are fresh or kWaitMax has passed.
    void refresh(runtime::Task then);
    const SpaceFigures& figures() const { return x_figures; }

 private:
    struct Measurement;

    std::shared_ptr<Measurement> prepare() const;
    void start();
    void release();

    runtime::Runtime x_runtime;
    runtime::ThreadGroup x_threads;
    std::string x_path;
    std::shared_ptr<runtime::Volume> x_volume;
    std::vector<std::string> x_strays;
    SpaceFigures x_figures;
    bool x_is_measuring = false;
    std::vector<runtime::Task> x_waiting;
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
