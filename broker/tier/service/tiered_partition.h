// One replica with a remote part. It answers the reads of its log, and runs the duties of this
// broker for it, one pass at a time.
#pragma once

#include <memory>

#include "broker/tier/service/leader_duties.h"
#include "broker/tier/service/remote_reader.h"
#include "broker/tier/service/replica_duties.h"
#include "lib/base/backoff.h"

namespace millrace::broker::tier {

class TieredPartition final : public log::RemotePart,
                              public std::enable_shared_from_this<TieredPartition> {
 public:
    // A read runs in `reads`, and keeps the partition alive.
    TieredPartition(TierContext& context, jobs::Jobs& reads, PartitionKey key,
                    std::shared_ptr<Counters> counters);

    const PartitionKey& key() const { return x_catalog.key(); }
    // Begins a pass if one is due. It must not be called from within a job of this partition.
    void tick();
    // Ends its duties for good.
    void stop();
    // See TierService::doubt.
    void doubt();
    // For a new leader: whether it must not serve yet.
    bool awaits_bucket(const replica::Partition& partition) const;
    std::optional<TierPoint> point() const;
    PartitionReport report(const replica::Partition& partition) const;

    void read(const log::RemoteRead& request, Done<log::RemoteRecords> done) override;
    void search(std::optional<std::int64_t> timestamp, Done<log::RemoteSearch> done) override;
    std::optional<log::RemoteFigures> figures() const override;
    std::string problem() const override;
    std::int64_t replicated_from() const override;
    void follow_from_bucket(std::int64_t leader_start, std::int64_t leader_local_start) override;
    bool has_followed_cut() const override;

 private:
    static constexpr Duration kFirstPause = 250ms;
    static constexpr Duration kPauseMax = 30s;

    template <class T>
    void answer(Job<T> job, Done<T> done);
    Job<> pass();
    void passed(const Status& status);
    void note_problem(std::string problem);
    void tick_soon();

    Catalog x_catalog;
    jobs::Jobs& x_reads;
    RemoteReader x_reader{x_catalog};
    ReplicaDuties x_replica{x_catalog};
    std::optional<LeaderDuties> x_leader;
    bool x_is_stopped = false;
    Instant x_due{};  // of the next regular pass
    Backoff x_retry{kFirstPause, kPauseMax};
    std::string x_problem;
    Instant x_problem_logged_at{};
    jobs::Jobs x_pass;
};

}  // namespace millrace::broker::tier
