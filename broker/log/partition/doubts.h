// What a log does where the traces of Apache Kafka do not tell a deletion from a loss.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/bytes.h"
#include "lib/base/result.h"

namespace millrace::broker::log {

class LogParts;
class PartitionLog;

inline constexpr std::string_view kKeptSuffix = ".kept";
inline constexpr std::string_view kReachSuffix = ".reach";

struct Doubts {
    // See SegmentCensus::doubtful. The log is not compacted until judge_gaps has emptied this.
    std::map<std::int64_t, std::int64_t> gaps;
    // See SegmentCensus::grown. The key has the base offset and the size of the file.
    std::map<std::pair<std::int64_t, std::uint64_t>, std::uint64_t> listed_sizes;
    // The names that end in kKeptSuffix. While there is one, the log start deletes no segment.
    std::vector<std::string> kept_files;
    // How far another replica's cleaner may have relied on records, or 0. It names an empty file.
    std::int64_t inherited_reach = 0;

    // Bytes that somebody has added to a file must not make retention delete records.
    std::uint64_t trusted_size(std::int64_t base_offset, std::uint64_t size) const {
        const auto listed = listed_sizes.find({base_offset, size});
        return listed == listed_sizes.end() ? size : listed->second;
    }
};

// Makes damage of the doubtful gaps, unless the log is the only replica of a compacted partition.
// The settings of the topic and its replicas must be known. It is implemented in lost_files.cc.
void judge_gaps(PartitionLog& log);

// To be called before a follower appends these batches. If they have been compacted, the cleaner has
// relied on records up to the leader's last stable offset at most, which this log inherits.
void note_gaps(PartitionLog& log, BytesView records, std::int64_t leader_stable);
Status set_inherited_reach(LogParts& log, std::int64_t reach);

// Adopts the log start of a leader that may merely lack its oldest segments, and starts anew if that
// is above the end. The segments below it stay until the start rises for another reason.
void adopt_doubtful_start(PartitionLog& log, std::int64_t start, std::int32_t leader_id);
void remove_kept_files(LogParts& log);

// For a follower that has all of its leader's log. If it has started anew and has no records, this
// epoch is what tells it from a replica that an unclean election has left behind.
void note_followed_epoch(PartitionLog& log, std::int32_t leader_epoch);

}  // namespace millrace::broker::log
