// The scan of a log after an unclean shutdown. What it does at a batch that is not intact:
//
// - In synced records with an intact batch or a segment behind it: the damage stays in the log.
//   Reads there fail, and reads behind it work.
// - Above the recovery point with nothing intact behind it: a torn write, which is cut off.
// - Otherwise the log ends there, and the rest is set aside (stray.h). A power failure can leave
//   such a hole, and a replica must not pass over it. The records behind it may also have been
//   synced after the checkpoint was written.
//
// A batch whose leader epoch is damaged stays in the log wherever it lies, and is reported. Bytes that
// cannot be read count as synced.
#pragma once

#include "broker/log/partition/folder.h"
#include "broker/log/partition/replay.h"
#include "lib/base/random.h"

namespace millrace::broker::log {

// For LoadHints::recovery_point: the checkpoint was lost, or the folder comes from elsewhere.
// Everything is scanned, and everything counts as synced.
inline constexpr std::int64_t kUnknownRecoveryPoint = -1;

struct RecoveryBounds {
    std::int64_t checked_from = 0;  // of batches that end below it only the headers are read
    std::int64_t synced_end = 0;    // no crash can have torn what lies below it
};

// Whether a gap between segments may be normal above the recovery point. A scan destroys the evidence.
Result<bool> may_have_holes(LogParts& log, const FolderContent& content);

SegmentSet::Iterator first_to_recover(LogParts& log, const RecoveryBounds& bounds);

// Scans the segments from first_to_recover on, builds their indexes, the epochs and the producer
// state again, and sets the log end.
Status recover_segments(LogParts& log, ProducerReplay& producers, const RecoveryBounds& bounds,
                        const FolderContent& content, Random& random);

}  // namespace millrace::broker::log
