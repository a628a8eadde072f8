// What this broker knows about the objects of one partition: its head, and the way from there to its
// segments. Every replica has one.
#pragma once

#include <optional>
#include <string>

#include "broker/tier/format/lineage.h"
#include "broker/tier/service/statistics.h"
#include "broker/tier/service/tier_context.h"

namespace millrace::broker::tier {

// The lineage that fits a log, as far as it does.
struct LogInBucket {
    Shared<bucket::Manifest> manifest;
    const bucket::Lineage* lineage = nullptr;
    std::int64_t end = 0;
};

// Segments of a page or of a manifest, with what keeps them in memory.
struct SegmentRun {
    Shared<void> owner = nullptr;
    bucket::SegmentSpan segments = {};
};

// What a replica has found, for the duties of the leader on the same broker.
struct Findings {
    // The object at this offset cannot be repaired, and the disk has the records from there on.
    std::optional<std::int64_t> unusable_from = std::nullopt;
    // The segments before a gap that keeps a lost manifest from being rebuilt. Readers get them.
    Shared<bucket::Manifest> salvaged = nullptr;
    bool has_repaired = false;
    bool lacks_room = false;  // for the records that are to come back
};

// Whether a read has failed because its object is missing or altered.
template <class T>
bool is_lost(const Result<T>& read) {
    return !read && (read.error().code == Errc::not_found || read.error().code == Errc::malformed);
}

class Catalog {
 public:
    Catalog(TierContext& context, PartitionKey key, std::shared_ptr<Counters> counters);

    TierContext& context() const { return x_context; }
    const PartitionKey& key() const { return x_key; }
    const std::string& prefix() const { return x_prefix; }
    Counters& counters() const { return *x_counters; }
    Findings& findings() { return x_findings; }
    // Tiering goes on after it was switched off, while the remote part does not fit on the disk.
    bool goes_on_tiering(const log::PartitionLog& log) const {
        return log.config().is_tiered() || (x_findings.lacks_room && !log.config().cleanup_compact);
    }
    // Where a segment or a page lies. Those of a restored partition may belong to another cluster.
    std::string prefix_of(const bucket::Stamp& stamp) const;
    const bucket::Origins& origins() const { return x_origins; }
    void note_origins(const bucket::Manifest& manifest);
    SegmentPlace place_of(const bucket::RemoteSegment& segment) const {
        return {prefix_of(segment.stamp), segment};
    }

    // Both are valid until the job waits. Errors: conflict (the replica is gone or offline).
    Result<replica::Partition*> partition() const;
    Result<log::PartitionLog*> log() const;
    // Runs work on a read thread of the log, and must own all that it uses.
    Future<> look_up(const log::LookUpRange& range, log::LookUpWork work) const;
    // Raises the start of the log, as far as its high watermark allows, and tells why.
    void raise_start(std::int64_t offset,
                     std::string why = "an earlier leader has deleted them from the bucket") const;
    void emit(const events::Kind& kind, std::string what, std::string detail,
              std::string why) const;

    // As it was last read or written. Nothing before that; a default head if there is no znode.
    const std::optional<bucket::Head>& head() const { return x_head; }
    bool has_znode() const { return x_head && x_head->owner != bucket::Stamp(); }
    Job<> read_head();
    Job<> update_head(HeadStore::Edit edit);
    // Reads the head, and takes this replica off its list of those that have returned.
    Job<> rely_on_bucket();

    // A leader keeps its manifest out of the cache's reach. Null lets it go.
    void keep(Shared<bucket::Manifest> manifest) { x_kept = std::move(manifest); }
    const Shared<bucket::Manifest>& kept() const { return x_kept; }
    // The manifest that the known head names. It is empty if the head names none.
    Job<Shared<bucket::Manifest>> manifest();
    // Errors: also not_found, if the bucket has the log only up to an offset below needed_end.
    Job<LogInBucket> find_log(std::int64_t needed_end);

    // The segments from the one that holds an offset to the end of its page. None at the end of the
    // lineage, which must outlive the result.
    Job<SegmentRun> segments_at(const bucket::Lineage& lineage, std::int64_t offset);
    // The segment behind which a log can begin: the first whole one that reaches local_start, or
    // else the last whole one.
    Job<std::optional<bucket::RemoteSegment>> choose_base(const bucket::Lineage& lineage,
                                                          std::int64_t local_start);
    // Whether the known head ends with records of this log.
    bool head_fits(const log::PartitionLog& log) const;
    // Up to this offset, leader epochs suffice to compare the log with the bucket.
    std::int64_t checked_end(const log::PartitionLog& log) const;
    // The live segments of a page; none if it is null.
    Job<SegmentRun> segments_of(const bucket::PageEntry* page);

 private:
    TierContext& x_context;
    PartitionKey x_key;
    std::string x_prefix;
    std::shared_ptr<Counters> x_counters;
    std::optional<bucket::Head> x_head;
    Shared<bucket::Manifest> x_kept;
    bucket::Origins x_origins;
    std::optional<bucket::Stamp> x_borrowed;  // the manifest of its original that a copy reads
    Findings x_findings;
};

}  // namespace millrace::broker::tier
