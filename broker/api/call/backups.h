// Backups and restores as the API handlers, the metrics and tiered storage see them. broker/backup
// implements this.
#pragma once

#include <functional>

#include "broker/events/event.h"
#include "lib/kafka/backup.h"
#include "lib/metrics/recent_latency.h"

namespace millrace::broker::api {

// What this broker has done since it started.
struct BackupFigures {
    runtime::RecentLatency holds;  // how long its high watermarks stood still for a cut
    std::uint64_t expired_holds = 0;
    std::uint64_t uploaded_bytes = 0;
    std::uint64_t uploaded_objects = 0;
    std::uint64_t restored_bytes = 0;
};

class Backups {
 public:
    virtual ~Backups() = default;

    // Only the controller serves these two. A callback may run inside the call.
    virtual kafka::DescribeBackupResponse describe() const = 0;
    virtual void run(kafka::RunBackupCommandRequest request, const events::Asker& by,
                     std::function<void(kafka::RunBackupCommandResponse)> then) = 0;
    virtual void work(const kafka::BackupWorkRequest& request,
                      std::function<void(kafka::BackupWorkResponse)> then) = 0;

    // Calls then, possibly at once, when a cut has what was acknowledged before this call. It waits
    // for some seconds at most, and only on the controller of a backup that works.
    virtual void after_next_cut(std::function<void()> then) = 0;

    // Whether clients have to wait for a restore of the whole cluster.
    virtual bool is_closed() const = 0;
    // Whether a cluster from whose backup this one was restored may have given the id out.
    virtual bool is_from_before_restore(std::int64_t producer_id) const = 0;
    // Whether another cluster with the same id writes to the bucket.
    virtual bool has_conflict() const = 0;
    // Whether cuts may need objects that tiered storage has no more use for.
    virtual bool has_cuts() const = 0;
    // On the controller: whether a cut may need the objects of a deleted topic.
    virtual bool may_need_topic(const kafka::Uuid& id) const = 0;

    virtual const BackupFigures& figures() const = 0;
};

}  // namespace millrace::broker::api
