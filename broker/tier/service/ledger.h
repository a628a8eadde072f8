// The right of one leader to change a partition's manifest, and the deletion of what its commits
// leave behind. It lives for one leader epoch. Decision 0015 explains why its rules are safe.
#pragma once

#include <string>
#include <vector>

#include "broker/tier/service/collector.h"
#include "broker/tier/service/survey.h"

namespace millrace::broker::tier {

class Ledger {
 public:
    using Names = std::vector<bucket::ObjectName>;

    Ledger(Catalog& catalog, std::int32_t leader_epoch)
        : x_catalog(catalog), x_leader_epoch(leader_epoch) {}
    ~Ledger() {
        x_catalog.keep(nullptr);
        forget_failure();
    }
    Ledger(const Ledger&) = delete;
    Ledger& operator=(const Ledger&) = delete;

    // Valid until the job waits. Errors: conflict (this broker no longer leads in that epoch).
    Result<log::PartitionLog*> led_log() const;
    bucket::Stamp new_stamp();

    // Fences the earlier leaders and finds the manifest, unless that is done. All below needs it.
    Job<> open();
    bool is_open() const;
    // Whether open has found that the bucket ends within the log, even if it has failed after that.
    bool is_log_ahead() const { return x_is_log_ahead; }
    // Notes in the head that the manifest fits the log. It comes before the first upload.
    Job<> note_checked();
    const Shared<bucket::Manifest>& manifest() const { return x_catalog.kept(); }
    // Stores a manifest and makes it count. The garbage is removed after a delay.
    Job<> commit(bucket::Manifest next, Names garbage);
    // Commits that nothing is needed any more, provided that all replicas still say so.
    Job<> commit_nothing();
    // Objects may have been written or given up that no list of garbage has.
    void expect_orphans();
    // Lists the objects soon. A doubted manifest is written again then.
    void survey_soon(bool doubts_manifest);

    // When collect has something to do.
    Instant collection_due() const;
    Job<> collect();
    // Why the last sweep or removal has failed; empty if it has not. Neither delays an upload.
    const std::string& collection_problem() const {
        return x_sweep_problem.empty() ? x_collector.problem() : x_sweep_problem;
    }
    // Whether the bucket holds nothing of this partition any more.
    bool is_clean() const;
    // Removes the head of such a partition.
    Job<> close();
    // What the last survey has missed in the bucket; empty if nothing.
    const std::string& loss() const { return x_loss; }

 private:
    void forget_failure();  // of rebuild_manifest
    Job<> claim();
    Job<> check_for_restore(bucket::Stamp latest);
    Job<Shared<bucket::Manifest>> prefer_own_history(Shared<bucket::Manifest> later);
    Job<Shared<bucket::Manifest>> find_manifest();
    Job<Shared<bucket::Manifest>> rebuild_manifest(Error loss);
    Job<> note_loss(const Survey& survey);
    Job<> write_manifest(bucket::Manifest next, Names garbage);
    Job<> write_head(bucket::Stamp stamp, Shared<bucket::Manifest> manifest);
    Job<> sweep();
    Job<> replace_pages(Error loss);
    Job<> remove(Names names);
    void emptied(bool has_left_out);

    Catalog& x_catalog;
    std::int32_t x_leader_epoch;
    bucket::Stamp x_owner;
    Collector x_collector{
        x_catalog.context().runtime.loop, x_catalog.context().settings.task_interval,
        std::bind_front(&Ledger::remove, this), std::bind_front(&Ledger::emptied, this)};
    bool x_has_removal_news = false;  // the next pass reports it, and may give the bucket up
    std::string x_sweep_problem;
    Instant x_sweep_due{};
    Instant x_orphans_settled{};  // a sweep before it may miss a write that is under way
    bool x_expects_orphans = false;
    std::int64_t x_former_end = 0;  // a rebuilt manifest must reach it before orphans are removed
    bool x_is_log_ahead = false;
    bool x_doubts_manifest = false;
    std::optional<Instant> x_outranked_at;  // by a manifest, while the head knew of none
    std::string x_loss;
};

}  // namespace millrace::broker::tier
