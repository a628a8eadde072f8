// The right of one leader to change a partition's manifest, and the deletion of what its commits
// leave behind. It lives for one leader epoch. Decision 0015 explains why its rules are safe.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "broker/tier/service/survey.h"

namespace millrace::broker::tier {

class Ledger {
 public:
    using Names = std::vector<bucket::ObjectName>;

    Ledger(Catalog& catalog, std::int32_t leader_epoch)
        : x_catalog(catalog), x_leader_epoch(leader_epoch) {}
    ~Ledger() { x_catalog.keep(nullptr); }
    Ledger(const Ledger&) = delete;
    Ledger& operator=(const Ledger&) = delete;

    // Valid until the job waits. Errors: conflict (this broker no longer leads in that epoch).
    Result<log::PartitionLog*> led_log() const;
    bucket::Stamp new_stamp();

    // Fences the earlier leaders and finds the manifest, unless that is done. All below needs it.
    Job<> open();
    bool is_open() const;
    const Shared<bucket::Manifest>& manifest() const { return x_catalog.kept(); }
    // Stores a manifest and makes it count. The garbage is removed after a delay.
    Job<> commit(bucket::Manifest next, Names garbage);
    // Commits that nothing is needed any more, provided that all replicas still say so.
    Job<> commit_nothing();
    // Objects may have been written or given up that no list of garbage has.
    void expect_orphans();

    // When collect has something to do.
    Instant collection_due() const;
    Job<> collect();
    // Whether the bucket holds nothing of this partition any more.
    bool is_clean() const;
    // Removes the head of such a partition.
    Job<> close();
    // What the last survey has missed in the bucket; empty if nothing.
    const std::string& loss() const { return x_loss; }

 private:
    struct Garbage {
        Instant due;
        Names names;
    };

    Job<> claim();
    Job<Shared<bucket::Manifest>> manifest_of_head();
    Job<Shared<bucket::Manifest>> find_manifest();
    Job<Shared<bucket::Manifest>> rebuild_manifest(Error loss);
    Job<> note_loss(const Survey& survey);
    Job<> write_manifest(bucket::Manifest next, Names garbage);
    Job<> write_head(bucket::Stamp stamp, Shared<bucket::Manifest> manifest);
    Job<> sweep();
    Job<> remove(Names names);

    Catalog& x_catalog;
    std::int32_t x_leader_epoch;
    bucket::Stamp x_owner;
    std::deque<Garbage> x_garbage;
    std::size_t x_garbage_count = 0;
    Instant x_sweep_due{};
    Instant x_orphans_settled{};  // a sweep before it may miss a write that is under way
    bool x_expects_orphans = false;
    std::string x_loss;
};

}  // namespace millrace::broker::tier
