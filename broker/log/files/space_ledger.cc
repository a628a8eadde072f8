#include "broker/log/files/space_ledger.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/disk_reserve.h"

namespace millrace::broker::log {
namespace {

// Files take more than their records, and others may write to the volume too. It is therefore
// measured again when this part of its room has been charged.
constexpr std::int64_t kRoomPartsPerMeasurement = 8;

}  // namespace

void SpaceLedger::measured(const Measured& measured) {
    const std::lock_guard lock(x_mutex);
    x_reserve = std::min(measured.reserve_bytes, kUnlimited / 8);
    x_empty_at = measured.charged - measured.unwritten_bytes +
                 std::min(measured.usable_bytes.value_or(kUnlimited), kUnlimited);
    // With three replicas, a follower has twice as much still to come as a leader has still to send.
    x_expected =
        std::clamp<std::int64_t>(2 * measured.unreplicated_bytes - x_reserve / 4, 0, 4 * x_reserve);
    const std::int64_t room = x_empty_at - x_charged;
    const std::int64_t full_at =
        x_level >= SpaceLevel::full
            ? std::max(kafka::disk_resume_mark(x_reserve), x_reserve + x_refused)
            : x_reserve;
    x_level = room <= x_reserve / 4                     ? SpaceLevel::exhausted
              : room - x_expected < full_at             ? SpaceLevel::full
              : room < kafka::disk_bulk_mark(x_reserve) ? SpaceLevel::low
                                                        : SpaceLevel::ample;
    x_open_until = x_level >= SpaceLevel::full ? -1 : x_empty_at - kept_from(SpaceUse::producer);
    x_measure_at = x_charged + std::max(room, x_reserve) / kRoomPartsPerMeasurement;
}

std::int64_t SpaceLedger::kept_from(SpaceUse use) const {
    if (use == SpaceUse::recovery) {
        return 0;
    }
    if (use == SpaceUse::follower) {
        return x_reserve / 2;
    }
    if (use == SpaceUse::producer) {
        return x_reserve + x_expected;
    }
    return use == SpaceUse::compaction ? x_reserve / 3 : kafka::disk_bulk_mark(x_reserve);
}

Status SpaceLedger::check(SpaceUse use, std::uint64_t bytes) {
    const auto wanted = static_cast<std::int64_t>(bytes);
    if (use >= SpaceUse::producer && x_charged + wanted <= x_open_until && !x_is_stalled) {
        return {};
    }
    const std::lock_guard lock(x_mutex);
    return check_locked(use, wanted, 0);
}

Status SpaceLedger::check_locked(SpaceUse use, std::int64_t bytes, std::int64_t promised) {
    const std::int64_t room = x_is_stalled ? 0 : std::max<std::int64_t>(x_empty_at - x_charged, 0);
    const std::int64_t kept = kept_from(use) + promised;
    const bool is_full = x_level >= SpaceLevel::full;
    if (!x_is_stalled && bytes <= room - kept && (use != SpaceUse::producer || !is_full)) {
        return {};
    }
    if (use >= SpaceUse::producer && !is_full) {
        x_level = SpaceLevel::full;
        x_open_until = -1;
        x_refused = std::min(bytes, x_reserve);
        want_measurement();
    }
    return fail(Errc::disk_full,
                fmt::format("the disk is too full: {} bytes are needed, {} are free, and {} are "
                            "reserved; lower retention.ms, delete a topic or enlarge the volume",
                            bytes, room, use == SpaceUse::producer ? std::max(kept, room) : kept));
}

void SpaceLedger::charge(std::uint64_t bytes) {
    const std::int64_t charged = x_charged += static_cast<std::int64_t>(bytes);
    if (charged > x_measure_at) {
        want_measurement();
    }
}

void SpaceLedger::want_measurement() {
    if (x_measure_at.exchange(INT64_MAX) != INT64_MAX) {
        x_wants_measurement();
    }
}

bool SpaceLedger::note_stall() {
    x_has_new_stall = true;
    if (!x_is_stalled.exchange(true)) {
        want_measurement();
    }
    return x_waits;
}

Status SpaceClaim::ask(std::uint64_t bytes) {
    release(x_bytes);
    const std::lock_guard lock(x_ledger->x_mutex);
    // Work that has paused must not keep compaction from making room for it.
    TRY(x_ledger->check_locked(x_use, static_cast<std::int64_t>(bytes),
                               x_use == SpaceUse::bulk ? x_ledger->x_promised : 0));
    x_bytes = static_cast<std::int64_t>(bytes);
    x_ledger->x_promised += x_bytes;
    return {};
}

Status SpaceClaim::take(std::uint64_t bytes) {
    TRY(x_ledger->check(x_use, bytes));
    release(std::min(x_bytes, static_cast<std::int64_t>(bytes)));
    return {};
}

Status SpaceClaim::spend(std::uint64_t bytes) {
    TRY(take(bytes));
    x_ledger->charge(bytes);
    return {};
}

void SpaceClaim::release(std::int64_t bytes) {
    const std::lock_guard lock(x_ledger->x_mutex);
    x_bytes -= bytes;
    x_ledger->x_promised -= bytes;
}

}  // namespace millrace::broker::log
