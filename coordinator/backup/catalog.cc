#include "coordinator/backup/catalog.h"

#include <fmt/format.h>

#include "coordinator/zab/zxid.h"

namespace millrace::coordinator::backup {

namespace {

// The original is taken to have had fewer elections than this since its last snapshot.
constexpr std::int64_t kEpochsSkipped = 10'000;

}  // namespace

void Catalog::add(const object_store::Object& object) {
    if (const auto snapshot = parse_key(x_name, object.key, kSnapshotSuffix)) {
        x_snapshots[*snapshot] = object.size;
    } else if (const auto receipt = parse_key(x_name, object.key, kReceiptSuffix)) {
        x_snapshots.try_emplace(*receipt);
    }
}

std::optional<SnapshotId> Catalog::newest() const {
    return x_snapshots.empty() ? std::nullopt : std::optional(x_snapshots.rbegin()->first);
}

std::optional<SnapshotId> Catalog::any_not_of(std::uint64_t ensemble) const {
    for (const auto& [id, size] : x_snapshots) {
        if (id.ensemble != ensemble) {
            return id;
        }
    }
    return std::nullopt;
}

Status Catalog::check_owner(std::uint64_t ensemble, std::int64_t zxid) const {
    constexpr std::string_view kAdvice =
        "nothing is uploaded or deleted until millrace.backup.name is an unused name";
    if (const auto foreign = any_not_of(ensemble)) {
        return fail(Errc::conflict,
                    fmt::format("{} belongs to another ensemble, since this one has the id "
                                "{:016x}; {}",
                                key_of(x_name, *foreign, kSnapshotSuffix), ensemble, kAdvice));
    }
    if (const auto last = newest(); last && last->zxid > zxid) {
        return fail(Errc::conflict,
                    fmt::format("{} is ahead of this ensemble's zxid {:#x}, so the disks were "
                                "cloned or set back; {}",
                                key_of(x_name, *last, kSnapshotSuffix), zxid, kAdvice));
    }
    return {};
}

std::vector<SnapshotId> Catalog::expired(WallTime cutoff) const {
    std::vector<SnapshotId> old;
    for (const auto& [id, size] : x_snapshots) {
        if (id.time > cutoff) {
            break;
        }
        old.push_back(id);
    }
    if (!old.empty()) {
        old.pop_back();  // it has the state at the cutoff
    }
    return old;
}

Result<SnapshotId> Catalog::choose(std::optional<WallTime> time, WallTime now) const {
    if (x_snapshots.empty()) {
        return fail(Errc::not_found,
                    fmt::format("there is no snapshot below {}; check millrace.restore.from and "
                                "millrace.bucket.url",
                                prefix_of(x_name)));
    }
    const SnapshotId& oldest = x_snapshots.begin()->first;
    if (const auto foreign = any_not_of(oldest.ensemble)) {
        return fail(Errc::conflict,
                    fmt::format("{} has snapshots of the two ensembles {:016x} and {:016x}; move "
                                "the objects of one of them away",
                                prefix_of(x_name), oldest.ensemble, foreign->ensemble));
    }
    std::optional<SnapshotId> chosen;
    for (const auto& [id, size] : x_snapshots) {
        if (!time || id.time <= *time) {
            chosen = id;
        }
    }
    if (time && (!chosen || *time > now)) {
        return fail(Errc::not_found,
                    fmt::format("millrace.restore.time is {}, which is outside the window from {} "
                                "to the present",
                                exact_time(*time), exact_time(oldest.time)));
    }
    return chosen.value_or(oldest);
}

Result<std::int64_t> Catalog::zxid_after_restore() const {
    const SnapshotId last = newest().value_or(SnapshotId{});
    const std::int64_t epoch = zab::epoch_of(last.zxid) + kEpochsSkipped;
    if (epoch > zab::kForeignEpochMax) {
        return fail(Errc::malformed, fmt::format("the zxid of {} leaves no epochs",
                                                 key_of(x_name, last, kSnapshotSuffix)));
    }
    return zab::first_of(epoch) + 1;
}

}  // namespace millrace::coordinator::backup
