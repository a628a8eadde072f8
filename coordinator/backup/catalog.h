// The snapshots that a bucket has under one name, and the decisions about them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/backup/snapshot_object.h"
#include "lib/object_store/store.h"

namespace millrace::coordinator::backup {

class Catalog {
 public:
    // The size of each snapshot's object, oldest first. One without a size has left only its receipt.
    using Snapshots = std::map<SnapshotId, std::optional<std::uint64_t>>;

    explicit Catalog(std::string name) : x_name(std::move(name)) {}

    // An object that is neither a snapshot nor a receipt is ignored, and so is never deleted.
    void add(const object_store::Object& object);
    void remove(const SnapshotId& id) { x_snapshots.erase(id); }

    const std::string& name() const { return x_name; }
    const Snapshots& snapshots() const { return x_snapshots; }
    std::optional<SnapshotId> newest() const;

    // Whether the ensemble with this id, which has come to this zxid, may upload and delete here.
    // Errors: conflict.
    Status check_owner(std::uint64_t ensemble, std::int64_t zxid) const;
    // The snapshots that no restore to the cutoff or a later time would take. The newest is never
    // among them.
    std::vector<SnapshotId> expired(WallTime cutoff) const;

    // The newest snapshot that was taken by the time, or the newest of all.
    // Errors: not_found (there is none, or the time is outside the window), conflict.
    Result<SnapshotId> choose(std::optional<WallTime> time, WallTime now) const;
    // The zxid that a restored ensemble starts with. Its epoch is far above those of all snapshots,
    // because clients of the original have seen later zxids than any snapshot has.
    // Errors: malformed.
    Result<std::int64_t> zxid_after_restore() const;

 private:
    std::optional<SnapshotId> any_not_of(std::uint64_t ensemble) const;

    std::string x_name;
    Snapshots x_snapshots;
};

}  // namespace millrace::coordinator::backup
