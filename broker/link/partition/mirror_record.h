// The state of a mirror topic, as it stands among the topic's settings in the coordinators
// (docs/decisions/0014-links-copy-bytes.md). Only the controller writes it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/log/format/log_config.h"
#include "lib/base/result.h"
#include "lib/kafka/uuid.h"

namespace millrace::broker::mirror {

// How far the local leader epoch stays above the source's, and how far a cut-over raises it.
inline constexpr std::int32_t kEpochLead = 10'000;

// No link can have this name. A record that knows of lost tombstones outlives its link under it.
inline constexpr std::string_view kDeletedLink = "(deleted)";

enum class Phase : std::uint8_t { mirroring, rewinding, draining, stopping, sealing, promoted };

enum class StopCause : std::int8_t {
    none,
    // These are stored, because the source could look intact again later.
    diverged,         // the source has other records from `first` on, or none; `end` is ours
    records_differ,   // its batch at `first` is not the one that was copied
    epoch_went_back,  // its leader epoch is `first`, and the copy has `end`
    range_lost,       // it has deleted the offsets from `first` to `end` before they were copied
    tombstones_lost,  // it has compacted the offsets from `first` on, after `end` milliseconds
    own_records,      // the log has records that were written to this cluster
    // These last only while the source says so.
    topic_deleted,
    topic_replaced,
    other_cluster,
    // This one lasts until the controller has repeated the order.
    cut_undone,  // a replica that was not cut has become the leader
};

struct Stop {
    StopCause cause = StopCause::none;
    std::int64_t first = -1;
    std::int64_t end = -1;

    bool is_stored() const { return cause != StopCause::none && cause <= StopCause::own_records; }
    bool is_divergence() const { return is_stored() && cause <= StopCause::epoch_went_back; }
    bool lacks_tombstones() const { return cause == StopCause::tombstones_lost; }
    bool operator==(const Stop&) const = default;
};

// An order to change a log.
struct Rewind {
    static constexpr std::int64_t kNoOffset = INT64_MAX - 1;  // only the epoch limits the log

    std::int64_t offset = 0;
    std::int32_t epoch = -1;  // the log is cut where this epoch ends, if that is earlier
    bool restarts = false;    // all records are dropped, and the log begins at the offset

    bool operator==(const Rewind&) const = default;
};

// An order to drop the records from an offset on. The backup follows a shorter log only after one.
struct Truncation {
    static constexpr std::int32_t kPending = INT32_MAX;

    std::int64_t offset = 0;
    std::int32_t next_epoch = kPending;  // the first leader epoch after it was done

    bool operator==(const Truncation&) const = default;
};

struct OpenTransaction {
    std::int64_t producer_id = -1;
    std::int64_t first_offset = -1;

    bool operator==(const OpenTransaction&) const = default;
};

// Where the copy of a partition has ended.
struct CutOver {
    std::int64_t offset = 0;
    std::int32_t epoch = -1;          // of the last copied record
    std::int64_t source_end = -1;     // the last one known; -1 if there is none
    std::int64_t source_age_ms = -1;  // of that figure, at the cut-over
    std::vector<OpenTransaction> aborted = {};

    bool operator==(const CutOver&) const = default;
};

struct MirrorRecord {
    static constexpr std::size_t kListedAbortsMax = 1000;

    std::string link;
    kafka::Uuid source_topic_id = {};  // zero if the source has no topic ids
    std::int64_t revision = 0;         // rises with every write
    Phase phase = Phase::mirroring;
    // The least leader epoch. Copied batches have lower ones, and this cluster's own batches do not.
    std::int32_t epoch_floor = 0;
    // Rises with every order to go on, after which leaders forget why they had stopped.
    std::int64_t resumes = 0;
    bool accepts_gaps = false;  // until the topic has caught up
    bool skips_lost = false;    // likewise: an empty log restarts where the source's begins
    // The wall time at which the copy was last known to be complete. A topic that is not compacted
    // has it only while it is far behind.
    std::int64_t behind_since = -1;
    std::map<std::int32_t, Stop> stops = {};
    std::map<std::int32_t, Rewind> rewinds = {};
    bool is_rewound = false;  // all rewinds are done, and the floor has been raised since
    // The source may use the epochs of a tail again, and a follower would then keep that tail. These
    // partitions fetch nothing until all their replicas end where the leader does.
    std::set<std::int32_t> unconfirmed_cuts = {};
    // The cuts that were made. A replica that has missed one may still be elected, and bring the tail
    // back. A tail that was set aside is listed until its cut is confirmed.
    std::map<std::int32_t, Rewind> past_cuts = {};
    std::map<std::int32_t, Truncation> truncations = {};  // the last one of each partition
    // Every partition has heard from the source. It is noted only if one of them is still at 0.
    bool has_begun = false;
    bool is_failover = false;
    std::map<std::int32_t, CutOver> cut_overs = {};
    std::int32_t aborted_count = 0;
    std::int64_t promoted_at = -1;  // wall time
    // These partitions take writes already, while the cut-over waits for others.
    std::set<std::int32_t> released = {};
    bool owes_limits = false;  // some groups had no coordinator when offsets were lowered
    std::vector<std::int32_t> group_epochs = {};  // of __consumer_offsets then, by partition

    bool fetches() const { return phase == Phase::mirroring || phase == Phase::draining; }
    // The topic was promoted, and a restore of the coordinators has brought an older record back.
    bool has_own_records() const;
    log::MirrorRole role() const;
    bool operator==(const MirrorRecord&) const = default;
};

std::string encode(const MirrorRecord& record);
// Errors: malformed; unsupported for a version of a later release.
Result<MirrorRecord> decode_mirror(std::string_view json);

}  // namespace millrace::broker::mirror
