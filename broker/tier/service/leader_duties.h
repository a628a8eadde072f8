// What the leader of a tiered partition does with the bucket in one leader epoch: it makes the
// manifest fit its log, applies retention, uploads segments, and gives the bucket up at the end.
#pragma once

#include "broker/tier/service/ledger.h"

namespace millrace::broker::tier {

class LeaderDuties {
 public:
    LeaderDuties(Catalog& catalog, std::int32_t leader_epoch)
        : x_catalog(catalog), x_ledger(catalog, leader_epoch), x_leader_epoch(leader_epoch) {}

    std::int32_t leader_epoch() const { return x_leader_epoch; }
    // Whether a pass has something to do that should not wait for the next interval.
    bool is_urgent(const log::PartitionLog& log) const;
    // A part that fails does not keep the independent ones from running. Returns the first error.
    Job<> pass();
    // The first error of the pass that is running. Each further part may wait for the store again.
    const Status& pass_result() const { return x_pass_result; }
    bool has_followed_cut(const log::PartitionLog& log) const;
    // Whether the log must not serve yet, because the bucket may hold later records.
    bool awaits_bucket(const log::PartitionLog& log) const;
    void doubt() { x_ledger.survey_soon(true); }
    const std::string& loss() const { return x_ledger.loss(); }
    const std::string& collection_problem() const { return x_ledger.collection_problem(); }

 private:
    void expire_without_store() const;
    Job<> open();
    Job<> follow_log();
    Job<> switch_lineage(Shared<bucket::Manifest> manifest, const bucket::Lineage& best,
                         std::int64_t agreed, bool is_refuted);
    Job<> apply_retention();
    Job<> trim();
    Job<> trim_lineage(bucket::Lineage& lineage, std::int64_t start, Ledger::Names& garbage);
    Status check_no_gap() const;
    std::optional<log::SegmentFacts> next_upload(const log::PartitionLog& log,
                                                 const bucket::Lineage& lineage) const;
    Job<> upload();
    Job<> upload_next(bucket::Lineage& lineage, Ledger::Names& garbage);
    Job<> give_up();

    Catalog& x_catalog;
    Ledger x_ledger;
    std::int32_t x_leader_epoch;
    Status x_pass_result;
    std::optional<Errc> x_open_error;
    bool x_has_caught_up = false;
    std::optional<std::uint64_t> x_followed_generation;  // of the log that the manifest fits
    bool x_is_closed = false;                            // the partition has no head any more
};

}  // namespace millrace::broker::tier
