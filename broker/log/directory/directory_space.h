// The owner of a log directory's disk space. A thread measures the volume for the SpaceLedger, which
// all writers ask, and keeps the spare file. It also counts the logs that were set aside.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/files/space_ledger.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/runtime/volume.h"

namespace millrace::broker::log {

struct SpaceFigures {
    std::optional<std::uint64_t> usable_bytes;  // of the file system; empty if it did not tell
    std::optional<std::uint64_t> total_bytes;
    std::size_t stray_count = 0;  // …-stray directories
    std::uint64_t reserve_bytes = 0;
    SpaceLevel level = SpaceLevel::ample;
};

class DirectorySpace {
 public:
    // A request waits this long for a slow disk, and is then answered with the last figures.
    static constexpr Duration kWaitMax = 250ms;

    struct Owner {
        std::function<bool()> is_working;
        std::function<std::uint64_t()> unwritten_bytes;
        std::function<std::uint64_t()> unreplicated_bytes;
        std::function<void(SpaceLevel before)> on_level;  // it has changed
    };

    DirectorySpace(const runtime::Runtime& runtime, runtime::ThreadGroup threads, std::string path,
                   Owner owner);

    const std::shared_ptr<SpaceLedger>& ledger() const { return x_ledger; }
    // A negative value stands for the default. It counts from the next measurement on.
    void set_reserve(std::int64_t bytes) { x_configured_reserve = bytes; }

    // These four block. The volume may be null.
    void open(std::shared_ptr<runtime::Volume> volume);
    // With must_write, a disk without a free byte gets half of the spare file.
    void measure_now(bool must_write);
    // Measures, and leaves the spare file as it is.
    void recount();
    // Returns whether the spare file had any bytes.
    bool give_up_spare();

    // To be called every second, with the size of all logs.
    void tick(std::uint64_t log_bytes);
    void add_stray(std::string path);
    // Calls then in a later turn, when the figures are fresh or kWaitMax has passed.
    void refresh(runtime::Task then);
    const SpaceFigures& figures() const { return x_figures; }

 private:
    struct Measurement;

    std::shared_ptr<Measurement> prepare() const;
    void start();
    void take(const Measurement& measurement);
    void report();
    void release();

    runtime::Runtime x_runtime;
    runtime::ThreadGroup x_threads;
    std::string x_path;
    Owner x_owner;
    std::shared_ptr<SpaceLedger> x_ledger;
    std::int64_t x_configured_reserve = -1;
    std::shared_ptr<runtime::Volume> x_volume;
    std::vector<std::string> x_strays;
    SpaceFigures x_figures;
    std::uint64_t x_spare_bytes = 0;
    std::uint64_t x_log_bytes = 0;
    Instant x_deleting_until{};
    Instant x_measured_at{};
    SpaceLevel x_reported = SpaceLevel::ample;
    Instant x_quiet_until{};
    bool x_is_measuring = false;
    std::vector<runtime::Task> x_waiting;
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
