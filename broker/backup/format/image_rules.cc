#include "broker/backup/format/image_rules.h"

#include <algorithm>
#include <cstdlib>
#include <ranges>

namespace millrace::broker::archive {
namespace {

// The pieces of one partition that are in packs, and likewise its small ones outside them.
constexpr std::ptrdiff_t kRunPiecesMax = 360;
constexpr std::ptrdiff_t kCrowdedRunPiecesMax = 24;
constexpr std::ptrdiff_t kMergedPiecesMin = 12;
constexpr std::ptrdiff_t kCrowdPieces = 360'000;
constexpr std::uint32_t kSmallPieceBytes = 1 << 20;
// Each of them is a further copy in the bucket.
constexpr std::int64_t kRenewalsPerWindow = 4;
constexpr std::int64_t kSharedMillisMax = 3'600'000;
// What a piece that keeps a pack alive is taken to cost, beside its own bytes.
constexpr std::uint64_t kFrozenPieceWeight = 256 << 10;
constexpr std::uint64_t kCompactedSlackBytes = 64 << 10;

using PieceIterator = std::vector<Piece>::const_iterator;

bool has_records(const Image& image) {
    return !image.pieces.empty() || image.tier.end_offset > 0;
}

void begin_anew(Image& image, std::int64_t start) {
    image.start_offset = image.uploaded_end = start;
    image.horizon = image.frozen_end = image.tier.end_offset = 0;
    image.pieces.clear();
    image.rewrite = {};
}

void trim_pieces(Image& image) {
    if (image.tier.end_offset <= image.start_offset) {
        image.tier.end_offset = 0;
    }
    const std::int64_t needed = std::max(image.start_offset, image.tier.end_offset);
    image.pieces.erase(image.pieces.begin(),
                       std::ranges::upper_bound(image.pieces, needed, {}, &Piece::end_offset));
    image.uploaded_end = std::max(image.uploaded_end, needed);
    if (image.rewrite.reached < (image.rewrite.is_whole_log ? image.start_offset : needed)) {
        image.rewrite = {};
    }
}

// Compaction may have removed records from the remaining pieces for the sake of dropped ones.
void drop_from(Image& image, PieceIterator first, std::int64_t start) {
    image.pieces.erase(first, image.pieces.end());
    image.uploaded_end =
        image.pieces.empty() ? image.tier.end_offset : image.pieces.back().end_offset;
    image.frozen_end = std::min(image.frozen_end, image.uploaded_end);
    image.rewrite = {};
    if (!has_records(image) || image.horizon > image.uploaded_end) {
        begin_anew(image, start);
    }
}

void take_divergence(Image& image, const Position& position, const UploadResult& result) {
    const auto parts = [&](const auto& range) {
        return range.end_offset > result.common_end || range.last_epoch > result.common_epoch;
    };
    const auto first = std::ranges::find_if(image.pieces, parts);
    if (first == image.pieces.end() || (image.tier.end_offset > 0 && parts(image.tier))) {
        begin_anew(image, position.start_offset);
    } else {
        drop_from(image, first, position.start_offset);
    }
}

// Whether records with gaps may lack a tombstone for a value that was read earlier.
bool is_mixed(const kafka::CutReader& before, std::int64_t from, const UploadResult& result) {
    return result.has_gaps &&
           (before.leader_epoch != result.read_by.leader_epoch ||
            (before.compactions != result.read_by.compactions && result.horizon > from));
}

kafka::CutReader common_reader(const kafka::CutReader& one, const kafka::CutReader& other) {
    return {one.leader_epoch == other.leader_epoch ? one.leader_epoch : -1,
            one == other ? one.compactions : -1};
}

bool is_small_piece(const Piece& piece) {
    return piece.size < kSmallPieceBytes;
}

// The time since the oldest piece was written or replaced; 0 without pieces.
std::int64_t renewal_age(const Image& image, const RewriteClock& clock) {
    return image.pieces.empty()
               ? 0
               : std::abs(clock.now_ms -
                          std::max(image.renewed_ms, image.pieces.front().written_ms));
}

// Whether the first piece has records below the start of the log, and may be replaced now.
bool is_front_due(const Image& image, const RewriteClock& clock) {
    return renewal_age(image, clock) > clock.retention_ms / kRenewalsPerWindow &&
           image.pieces.front().base_offset < image.start_offset;
}

// A piece that begins below it may have gaps, so it is only replaced together with all others.
std::int64_t compacted_end(const Image& image) {
    return std::max(image.frozen_end, image.horizon);
}

// Even a log that is larger than its pieces may have been compacted, since it goes on after the cut.
bool is_compaction_due(const Image& image, const Position& position, const RewriteClock& clock) {
    return position.is_compacted && std::cmp_not_equal(piece_bytes(image), position.log_bytes) &&
           renewal_age(image, clock) > clock.retention_ms / kRenewalsPerWindow;
}

bool is_whole_log_due(const Image& image, const Position& position, const RewriteClock& clock) {
    if (image.tier.end_offset > 0) {
        return !position.needs_bucket;
    }
    if (is_compaction_due(image, position, clock) ||
        (is_front_due(image, clock) && compacted_end(image) > image.start_offset)) {
        return true;
    }
    if (!position.is_compacted && image.frozen_end <= image.start_offset) {
        return false;
    }
    std::uint64_t weight = 0;
    for (const Piece& piece : image.pieces) {
        const bool is_frozen = piece.is_shared && piece.end_offset <= image.frozen_end;
        if (is_frozen && std::abs(clock.now_ms - piece.written_ms) > clock.retention_ms) {
            return true;
        }
        weight += piece.size + (is_frozen ? kFrozenPieceWeight : 0);
    }
    return weight > 2 * static_cast<std::uint64_t>(position.log_bytes) + kCompactedSlackBytes;
}

std::uint64_t bytes_between(PieceIterator first, PieceIterator end) {
    std::uint64_t bytes = 0;
    for (; first != end; ++first) {
        bytes += first->size;
    }
    return bytes;
}

// A record is then uploaded again only when the piece around it grows by half.
PieceIterator with_similar_pieces(PieceIterator lowest, PieceIterator first, PieceIterator end) {
    for (std::uint64_t bytes = bytes_between(first, end); first != lowest; bytes += first->size) {
        if (const Piece& before = *std::prev(first);
            before.size >= kLargePieceBytes || before.size > 2 * bytes) {
            break;
        }
        --first;
    }
    return first;
}

kafka::CutRewrite rewrite_of(const Image& image, PieceIterator first, PieceIterator end) {
    const std::int64_t base =
        std::max({first->base_offset, image.start_offset, image.tier.end_offset});
    return {.base_offset = base,
            .end_offset = std::prev(end)->end_offset,
            .reached = base,
            .written_ms = first->written_ms};
}

// A record is merged once, when it leaves the packs, unless the cluster is crowded.
std::optional<kafka::CutRewrite> due_merge(const Image& image, const RewriteClock& clock) {
    const auto is_shared = [](const Piece& piece) { return piece.is_shared; };
    const auto end = image.pieces.end();
    const auto lowest =
        std::ranges::upper_bound(image.pieces, image.frozen_end, {}, &Piece::end_offset);
    const auto shared = std::find_if(lowest, end, is_shared);
    if (shared == end) {
        return std::nullopt;
    }
    const auto behind = std::find_if_not(shared, end, is_shared);
    if (behind != end || behind - shared >= kRunPiecesMax ||
        bytes_between(shared, behind) >= kLargePieceBytes ||
        std::abs(clock.now_ms - shared->written_ms) >
            std::min(kSharedMillisMax, clock.retention_ms)) {
        return rewrite_of(image, shared, behind);
    }
    if (!clock.is_crowded || behind - shared < kCrowdedRunPiecesMax) {
        return std::nullopt;
    }
    auto merge =
        rewrite_of(image, with_similar_pieces(shared, behind - kMergedPiecesMin, behind), behind);
    merge.is_shared = true;
    return merge;
}

// Joins the older half of a long run of small pieces, whose packs have usually left the window.
std::optional<kafka::CutRewrite> due_join(const Image& image, const RewriteClock& clock) {
    const std::ptrdiff_t run_max = clock.is_crowded ? kCrowdedRunPiecesMax : kRunPiecesMax;
    const auto lowest =
        std::ranges::lower_bound(image.pieces, compacted_end(image), {}, &Piece::base_offset);
    for (auto at = lowest, run = lowest; at != image.pieces.end() && !at->is_shared; ++at) {
        run = is_small_piece(*at) ? run : std::next(at);
        if (at - run >= run_max) {
            const auto end = at - (run_max / 2);
            return rewrite_of(image, with_similar_pieces(run, end - (run_max / 4), end), end);
        }
    }
    return std::nullopt;
}

void complete_rewrite(Image& image) {
    kafka::CutRewrite rewrite = std::exchange(image.rewrite, {});
    for (Piece& piece : rewrite.pieces) {
        piece.written_ms = rewrite.written_ms;
    }
    if (!image.pieces.empty() && rewrite.base_offset < image.pieces.front().end_offset) {
        image.renewed_ms = rewrite.written_ms;
    }
    const auto above = [&](std::int64_t offset) {
        return std::ranges::upper_bound(image.pieces, offset, {}, &Piece::end_offset);
    };
    const auto at = image.pieces.erase(above(rewrite.base_offset), above(rewrite.end_offset));
    const bool is_all = rewrite.is_whole_log && at == image.pieces.end();
    image.pieces.insert(at, rewrite.pieces.begin(), rewrite.pieces.end());
    image.read_by = is_all ? rewrite.read_by : common_reader(image.read_by, rewrite.read_by);
    if (rewrite.is_whole_log) {
        image.horizon = std::max(image.horizon, rewrite.horizon);
        image.frozen_end = 0;
        image.tier.end_offset =
            image.tier.end_offset > rewrite.end_offset ? image.tier.end_offset : 0;
    }
    trim_pieces(image);
}

UploadOrder order_for(const Image& image, const Position& position) {
    return {.topic_id = position.topic_id,
            .index = position.index,
            .leader_epoch = position.leader_epoch,
            .start_offset = image.start_offset};
}

bool are_ordered(const std::vector<Piece>& pieces, std::int64_t end_offset) {
    std::int64_t end = 0;
    for (const Piece& piece : pieces) {
        if (piece.base_offset < end || piece.end_offset <= piece.base_offset || piece.size == 0) {
            return false;
        }
        end = piece.end_offset;
    }
    return end <= end_offset;
}

}  // namespace

std::int64_t compaction_count(std::int64_t& begun, Random& random) {
    constexpr std::int64_t kCountMin = std::int64_t{1} << 40;
    begun += begun < kCountMin ? random.between(kCountMin, INT64_MAX / 2) : 0;
    return begun;
}

bool is_current(const Image& image, const Position& position) {
    const bool has_same_tier =
        position.tier_epoch < 0 ||
        (position.tier_epoch == image.tier.epoch && position.tier_number == image.tier.number);
    return !image.is_missed && image.leader_epoch == position.leader_epoch &&
           image.end_offset == position.end_offset && image.start_offset >= position.start_offset &&
           has_same_tier;
}

// A new leader may not have heard of the last deletion. The start stays, if the log is the same one.
void move_to(Image& image, const Position& position) {
    const auto beyond =
        std::ranges::upper_bound(image.pieces, position.end_offset, {}, &Piece::end_offset);
    if (beyond != image.pieces.end() ||
        (image.uploaded_end > position.end_offset && !image.pieces.empty())) {
        drop_from(image, beyond, position.start_offset);
    }
    if (!has_records(image) || position.end_offset < image.start_offset ||
        position.start_offset >= image.uploaded_end) {
        begin_anew(image, position.start_offset);
    }
    image.start_offset = std::max(image.start_offset, position.start_offset);
    image.end_offset = position.end_offset;
    image.is_missed = true;
    trim_pieces(image);
}

UploadOrder next_upload(const Image& image, const Position& position) {
    UploadOrder order = order_for(image, position);
    order.from = image.uploaded_end;
    order.to = image.end_offset;
    order.is_shared = true;
    order.stops_cleaner =
        image.rewrite.is_whole_log && image.rewrite.reached > image.rewrite.base_offset;
    order.has_tiered = image.tier.end_offset > 0;
    order.has_last_crc = !image.pieces.empty() && image.pieces.back().end_offset == order.from;
    order.has_last_epoch =
        order.has_last_crc || (order.from > 0 && image.tier.end_offset == order.from);
    order.last_epoch = order.has_last_crc ? image.pieces.back().last_epoch : image.tier.last_epoch;
    order.last_crc = order.has_last_crc ? image.pieces.back().last_crc : 0;
    return order;
}

UploadOrder next_proof(const Image& image, const Position& position,
                       const std::optional<BatchEnd>& batch) {
    UploadOrder order = next_upload(image, position);
    order.to = kOnlyCompare;
    if (batch) {
        order.from = batch->end_offset;
        order.has_last_epoch = order.has_last_crc = true;
        order.last_epoch = batch->epoch;
        order.last_crc = batch->crc;
    }
    return order;
}

bool take_upload(Image& image, const Position& position, const UploadResult& result) {
    if (result.is_diverged) {
        take_divergence(image, position, result);
        return true;
    }
    image.leader_epoch = position.leader_epoch;
    if (has_records(image) && is_mixed(image.read_by, image.uploaded_end, result)) {
        begin_anew(image, image.start_offset);
        return true;
    }
    image.read_by =
        has_records(image) ? common_reader(image.read_by, result.read_by) : result.read_by;
    if (result.has_tier && result.tier.end_offset >= image.tier.end_offset) {
        image.tier = result.tier;
    }
    if (result.has_gaps) {
        image.horizon = std::max(image.horizon, result.horizon);
        image.rewrite = {};
    }
    image.pieces.insert(image.pieces.end(), result.pieces.begin(), result.pieces.end());
    image.uploaded_end = std::max(image.uploaded_end, result.reached);
    trim_pieces(image);
    image.is_missed = image.uploaded_end < image.end_offset || image.horizon > image.end_offset;
    return image.uploaded_end < image.end_offset;
}

void park_upload(Image& image, Image former, const Position& position) {
    const kafka::CutReader reader =
        image.pieces.empty() ? kafka::CutReader{position.leader_epoch} : image.read_by;
    if (image.tier.end_offset > 0 || reader.leader_epoch != position.leader_epoch) {
        return;
    }
    if (position.end_offset >= former.uploaded_end) {
        move_to(former, position);
    }
    former.is_missed = true;
    former.rewrite = {.base_offset = image.start_offset,
                      .end_offset = former.uploaded_end,
                      .reached = image.uploaded_end,
                      .is_whole_log = true,
                      .is_shared = true,
                      .read_by = reader,
                      .horizon = image.horizon,
                      .pieces = std::move(image.pieces)};
    image = std::move(former);
}

void begin_upload(Image& image, const Position& position) {
    if (image.rewrite.is_whole_log && image.rewrite.is_shared) {
        kafka::CutRewrite parked = std::exchange(image.rewrite, {});
        if (parked.read_by.leader_epoch == position.leader_epoch) {
            begin_anew(image, parked.base_offset);
            image.uploaded_end = parked.reached;
            image.read_by = parked.read_by;
            image.horizon = parked.horizon;
            image.pieces = std::move(parked.pieces);
        }
    }
    move_to(image, position);
}

std::optional<kafka::CutRewrite> due_rewrite(const Image& image, const Position& position,
                                             const RewriteClock& clock) {
    if (is_whole_log_due(image, position, clock)) {
        return kafka::CutRewrite{.base_offset = image.start_offset,
                                 .end_offset = image.uploaded_end,
                                 .reached = image.start_offset,
                                 .is_whole_log = true,
                                 .written_ms = clock.now_ms};
    }
    if (auto merge = due_merge(image, clock)) {
        return merge;
    }
    if (is_front_due(image, clock) && compacted_end(image) <= image.start_offset) {
        auto front = rewrite_of(image, image.pieces.begin(), image.pieces.begin() + 1);
        front.written_ms = clock.now_ms;
        return front;
    }
    return due_join(image, clock);
}

bool is_crowded(const Cut& cut) {
    std::ptrdiff_t count = 0;
    for (const auto& [id, topic] : cut.topics) {
        for (const Shared<Image>& image : topic->partitions) {
            count += std::ranges::count_if(image->pieces, is_small_piece);
        }
    }
    return count > kCrowdPieces;
}

UploadOrder next_rewrite(const Image& image, const Position& position) {
    UploadOrder order = order_for(image, position);
    order.from = image.rewrite.reached;
    order.to = image.rewrite.end_offset;
    order.is_rewrite = true;
    order.is_shared = image.rewrite.is_shared;
    return order;
}

bool take_rewrite(Image& image, const UploadResult& result) {
    kafka::CutRewrite& rewrite = image.rewrite;
    const bool is_first = rewrite.reached == rewrite.base_offset;
    if (result.has_gaps && !rewrite.is_whole_log) {
        image.frozen_end = std::exchange(rewrite, {}).end_offset;
        return false;
    }
    if (!is_first && is_mixed(rewrite.read_by, rewrite.reached, result)) {
        rewrite = {};
        return false;
    }
    rewrite.read_by = is_first ? result.read_by : common_reader(rewrite.read_by, result.read_by);
    rewrite.horizon = std::max(rewrite.horizon, result.has_gaps ? result.horizon : 0);
    rewrite.pieces.insert(rewrite.pieces.end(), result.pieces.begin(), result.pieces.end());
    rewrite.reached = result.reached;
    if (rewrite.reached < rewrite.end_offset) {
        return true;
    }
    complete_rewrite(image);
    return false;
}

bool uses_any(const Image& image, const std::set<ObjectId>& objects) {
    const auto is_among = [&](const Piece& piece) { return objects.contains(object_of(piece)); };
    return std::ranges::any_of(image.pieces, is_among) ||
           std::ranges::any_of(image.rewrite.pieces, is_among);
}

void forget_objects(Image& image, const std::set<ObjectId>& lost) {
    const auto is_lost = [&](const Piece& piece) { return lost.contains(object_of(piece)); };
    drop_from(image, std::ranges::find_if(image.pieces, is_lost), image.start_offset);
    image.is_missed = true;
}

std::optional<std::string> invariants(const Image& image) {
    if (image.start_offset < 0 || image.start_offset > image.end_offset ||
        image.start_offset > image.uploaded_end || image.tier.end_offset > image.uploaded_end) {
        return "the offsets of a partition are out of order";
    }
    if (!are_ordered(image.pieces, image.uploaded_end) ||
        !are_ordered(image.rewrite.pieces, image.rewrite.reached) ||
        image.rewrite.end_offset > image.uploaded_end) {
        return "the pieces of a partition are out of order";
    }
    if (!image.is_missed && image.uploaded_end < image.end_offset) {
        return "a partition lacks records, and is not marked as missed";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::archive
