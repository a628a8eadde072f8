// The next mirror record of a topic, from what its leaders report and what has been ordered.
// A pure core. Each function returns nothing if the record stays as it is.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "broker/link/model/topic_choice.h"
#include "lib/kafka/link_terms.h"
#include "lib/kafka/links.h"

namespace millrace::broker::link {

using PartitionReport = kafka::ReportMirrorsResponse::Topic::Partition;
using NextRecord = std::optional<mirror::MirrorRecord>;

struct PartitionFacts {
    std::int32_t index = 0;
    // Of its present leader, under the present revision of the record. It may be null.
    const PartitionReport* report = nullptr;
    // The last that any leader has known. They are -1 if none has.
    std::int64_t high_watermark = -1;
    std::int64_t source_end = -1;
    std::int64_t source_age_ms = -1;
    std::int64_t lag_ms = -1;
    bool is_written = false;  // the source's end has risen in the last minute
    bool has_leader = true;

    bool is_done() const { return report != nullptr && report->is_done; }
    // The stored stop, or else the reported one.
    mirror::Stop stop(const mirror::MirrorRecord& record) const;
};

struct TopicFacts {
    std::vector<PartitionFacts> partitions;
    std::int32_t highest_epoch = 0;  // of the local partitions
    std::int32_t lowest_epoch = 0;
    std::optional<std::int32_t> source_epoch = std::nullopt;  // the highest of the source's
    std::int64_t now_millis = 0;
    std::int64_t delete_retention_ms = 0;
    bool is_compacted = false;
    bool has_old_broker = false;  // it forgets producers only at a closing record

    // Whether every leader has done its part of the phase.
    bool is_done() const;
    std::optional<std::pair<std::int32_t, mirror::Stop>> first_stop(
        const mirror::MirrorRecord& record) const;
};

// Larger epochs of a source come from damage, and are not followed.
inline constexpr std::int32_t kSourceEpochMax = 1'000'000'000;

// What follows without an order. It does not end a phase for which group_limits has a result.
NextRecord routine_step(const mirror::MirrorRecord& record, const TopicFacts& facts);
// The offsets, by partition, to which all groups must be lowered before the phase may end.
std::optional<std::map<std::int32_t, std::int64_t>> group_limits(const mirror::MirrorRecord& record,
                                                                 const TopicFacts& facts);
// Ends that phase.
mirror::MirrorRecord after_group_limits(mirror::MirrorRecord record, const TopicFacts& facts);

NextRecord begin_promotion(mirror::MirrorRecord record);
// Ends the copying. A promotion calls this when nothing is missing.
NextRecord begin_cut_over(mirror::MirrorRecord record, const TopicFacts& facts, bool is_failover);
// Also calls off a promotion that still waits, and a change of a log that fails. A remedy leaves the
// stops to which it does not apply.
NextRecord resume(mirror::MirrorRecord record, const TopicFacts& facts, kafka::LinkRemedy remedy);
// The record that turns a topic into a mirror. Without sets_aside no log is cut, so that records
// which were written after the comparison stop their partition.
mirror::MirrorRecord attached(mirror::MirrorRecord fresh, const TopicFacts& facts,
                              const Attachment& topic, bool sets_aside);

}  // namespace millrace::broker::link
