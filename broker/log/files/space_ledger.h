// Decides who may write to a log directory. It knows the free bytes of the last measurement, what
// has been written since, and what is promised to bulk work. It uses no disk and no clock:
// DirectorySpace measures for it. Any thread may use it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "lib/base/result.h"
#include "lib/runtime/locks.h"

namespace millrace::broker::log {

enum class SpaceLevel : std::uint8_t {
    ample,
    low,        // bulk work pauses, and what may be deleted is deleted at once
    full,       // the reserve is reached, and producers are refused
    exhausted,  // most of the reserve is gone too, or the disk refuses writes
};

// In the order in which they have to stop. The coordinators' records and the markers of
// transactions may use the whole reserve, so they do not ask.
enum class SpaceUse : std::uint8_t {
    bulk,
    compaction,  // bulk work that gives room back, so it goes on once producers are refused
    recovery,    // an exception to the order: a start may use every byte
    producer,
    follower,  // it has to store what the leaders took before they reached their reserve
};

class SpaceLedger {
 public:
    struct Measured {
        std::optional<std::int64_t> usable_bytes;  // if unknown, only the disk itself refuses
        std::int64_t reserve_bytes = 0;
        // These three are from the moment before the disk was asked.
        std::int64_t charged = 0;
        std::int64_t unwritten_bytes = 0;
        std::int64_t unreplicated_bytes = 0;  // of the partitions that this broker leads
    };

    // wants_measurement is called at most once between two measurements, on any thread.
    explicit SpaceLedger(std::function<void()> wants_measurement = [] {})
        : x_wants_measurement(std::move(wants_measurement)) {}

    void measured(const Measured& measured);
    SpaceLevel level() const { return x_is_stalled ? SpaceLevel::exhausted : x_level.load(); }

    // Errors: disk_full, with the bytes that are needed. When it has refused a producer or a
    // follower, it refuses all producers until a measurement finds room.
    Status check(SpaceUse use, std::uint64_t bytes);
    // Counts bytes that are about to be written.
    void charge(std::uint64_t bytes);
    std::int64_t charged() const { return x_charged; }

    // The disk has refused a write for lack of room. Returns whether it is to be tried again.
    bool note_stall();
    bool is_stalled() const { return x_is_stalled; }
    // Ends the stall if no write was refused since the last call.
    void age_stall() { x_is_stalled = x_has_new_stall.exchange(false); }
    void stop_waiting() { x_waits = false; }

 private:
    friend class SpaceClaim;

    static constexpr std::int64_t kUnlimited = INT64_MAX / 2;

    std::int64_t kept_from(SpaceUse use) const;
    Status check_locked(SpaceUse use, std::int64_t bytes, std::int64_t promised);
    void want_measurement();

    const std::function<void()> x_wants_measurement;
    runtime::Atomic<std::int64_t> x_charged = 0;
    // Up to these values of x_charged, appends need no lock and no new measurement.
    runtime::Atomic<std::int64_t> x_open_until = kUnlimited;
    runtime::Atomic<std::int64_t> x_measure_at = kUnlimited;
    runtime::Atomic<SpaceLevel> x_level = SpaceLevel::ample;
    runtime::Atomic<bool> x_is_stalled = false;
    runtime::Atomic<bool> x_has_new_stall = false;
    runtime::Atomic<bool> x_waits = true;

    runtime::Mutex x_mutex;
    std::int64_t x_empty_at = kUnlimited;  // the value of x_charged at which no byte is free
    std::int64_t x_reserve = 0;
    std::int64_t x_expected = 0;  // what other leaders are likely to have taken already
    std::int64_t x_refused = 0;   // the append that has reached the reserve
    std::int64_t x_promised = 0;
};

// Room that is promised to one piece of bulk work, so that other bulk work does not count on it.
// Producers may still take it. One thread at a time uses a claim.
class SpaceClaim {
 public:
    explicit SpaceClaim(std::shared_ptr<SpaceLedger> ledger, SpaceUse use = SpaceUse::bulk)
        : x_ledger(std::move(ledger)), x_use(use) {}
    ~SpaceClaim() { release(x_bytes); }
    SpaceClaim(const SpaceClaim&) = delete;
    SpaceClaim& operator=(const SpaceClaim&) = delete;

    // Replaces the promise. Errors: disk_full, and nothing is promised then.
    Status ask(std::uint64_t bytes);
    // Before an append to a log, which charges by itself. Errors: disk_full; the work must pause.
    Status take(std::uint64_t bytes);
    // The same before a write to any other file.
    Status spend(std::uint64_t bytes);

 private:
    void release(std::int64_t bytes);

    std::shared_ptr<SpaceLedger> x_ledger;
    SpaceUse x_use;
    std::int64_t x_bytes = 0;
};

}  // namespace millrace::broker::log
