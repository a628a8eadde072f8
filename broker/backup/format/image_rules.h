// Decides what is uploaded for one partition, and what its image is afterwards. Pure. Decision 0016
// explains the rules about gaps.
#pragma once

#include <set>

#include "broker/backup/format/cut.h"
#include "lib/base/random.h"

namespace millrace::broker::archive {

using Position = kafka::PositionReport::Position;
using UploadOrder = kafka::UploadOrders::Order;
using UploadResult = kafka::UploadResults::Result;

// Only a single batch makes a piece larger than this.
inline constexpr std::uint32_t kPieceBytes = 8 << 20;
// From this size on a piece has an object of its own, and is never merged.
inline constexpr std::uint32_t kLargePieceBytes = kPieceBytes / 2;

// As UploadOrder::to, this only asks whether the log still has the last uploaded record.
inline constexpr std::int64_t kOnlyCompare = -1;

// What tells a batch from any other that has ended at its offset.
struct BatchEnd {
    std::int64_t end_offset = 0;
    std::int32_t epoch = -1;
    std::uint32_t crc = 0;
};

// Returns CutReader::compactions for a log that has begun this many. The count begins anew when a log
// is opened, which need not change its leader epoch. It is therefore moved to a random place, so that
// no count of an earlier opening comes again.
std::int64_t compaction_count(std::int64_t& begun, Random& random);

// Whether the image is already that of this position.
bool is_current(const Image& image, const Position& position);
// Moves the image to a position. It counts as missed until uploads have reached that.
void move_to(Image& image, const Position& position);
UploadOrder next_upload(const Image& image, const Position& position);
// Asks whether the log has this batch of the image, or else the last one.
UploadOrder next_proof(const Image& image, const Position& position,
                       const std::optional<BatchEnd>& batch);
// Takes a result without a problem. Returns whether another order has to follow.
bool take_upload(Image& image, const Position& position, const UploadResult& result);

// An upload that has begun anew can take several rounds. The cuts keep the former image meanwhile,
// because only that one can show a loss of the disk, and the new pieces wait in its rewrite.
// An upload that could not be continued from there stays as it is.
void park_upload(Image& image, Image former, const Position& position);
// Like move_to, but it first takes up a parked upload, if that was read in the same leader epoch.
void begin_upload(Image& image, const Position& position);

struct RewriteClock {
    std::int64_t now_ms = 0;
    std::int64_t retention_ms = 0;
    bool is_crowded = false;
};

// Whether the cluster has so many small pieces that short lists matter more than further copies.
bool is_crowded(const Cut& cut);

// The rewrite that an image without one is due for, if any.
std::optional<kafka::CutRewrite> due_rewrite(const Image& image, const Position& position,
                                             const RewriteClock& clock);
UploadOrder next_rewrite(const Image& image, const Position& position);
// Takes a result without a problem. Returns whether the rewrite goes on.
bool take_rewrite(Image& image, const UploadResult& result);

bool uses_any(const Image& image, const std::set<ObjectId>& objects);
// Drops the pieces from the first one in a lost object on, so that they are uploaded again.
void forget_objects(Image& image, const std::set<ObjectId>& lost);

// The first invariant that is broken.
std::optional<std::string> invariants(const Image& image);

}  // namespace millrace::broker::archive
