// Uploads a snapshot in each interval in which something has changed, while this server leads.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "coordinator/backup/snapshot_bucket.h"
#include "coordinator/server/node.h"
#include "lib/base/backoff.h"
#include "lib/base/condemnation.h"
#include "lib/runtime/life.h"

namespace millrace::coordinator::backup {

// What a server knows since it began to lead.
struct UploadStatus {
    std::optional<WallTime> whole_at;  // the bucket has the state of this instant
    std::optional<WallTime> newest;
    std::optional<WallTime> oldest;
    std::optional<std::size_t> snapshots;
    std::string problem;  // why the last round has failed; empty if it has not
};

class Uploader {
 public:
    // Both outlive it.
    Uploader(server::Node& node, SnapshotBucket& bucket);

    // Once the node has started.
    void start() { tick(); }

    bool is_on_duty() const;
    UploadStatus status() const { return is_on_duty() ? x_status : UploadStatus{}; }
    std::uint64_t failures() const { return x_failures; }

 private:
    struct Taken {
        SnapshotId id;
        WallTime began;
    };

    void tick();
    void begin_round();
    void end_round(const Result<Duration>& wait);
    // Returns the time until the next round.
    jobs::Job<Duration> run_round(std::uint64_t ensemble);
    // Returns whether the snapshot could be restored.
    jobs::Job<bool> is_whole(const Catalog& catalog, SnapshotId id);
    jobs::Job<> upload(Catalog& catalog, std::uint64_t ensemble);
    jobs::Job<> remove_expired(Catalog& catalog);
    // The file that a snapshot is uploaded from.
    std::string copy_path() const;
    void drop_copy();
    // Errors: conflict.
    Status check_duty() const;
    void show(const Catalog& catalog);

    server::Node& x_node;
    SnapshotBucket& x_bucket;
    const server::BucketOptions& x_options;
    std::optional<std::int64_t> x_epoch;  // in which this server leads
    Instant x_due;
    Backoff x_retry{1s, 60s};
    // What the file at copy_path() holds. It is kept after a failed upload, so that further attempts need not write it again.
    std::optional<Taken> x_taken;
    Condemnation x_condemned;  // the snapshots before a time
    UploadStatus x_status;
    std::uint64_t x_failures = 0;
    jobs::Jobs x_round;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::backup
