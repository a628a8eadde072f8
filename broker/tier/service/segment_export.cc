#include "broker/tier/service/segment_export.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/file_names.h"
#include "broker/log/partition/index_repair.h"
#include "broker/log/partition/replay.h"
#include "broker/tier/format/lineage.h"
#include "lib/base/copy_bytes.h"
#include "lib/runtime/buffer_pool.h"

namespace millrace::broker::tier {

SegmentExport::SegmentExport(Source source, const bucket::Stamp& stamp)
    : x_source(std::move(source)),
      x_segment{{.base_offset = x_source.first_offset, .end_offset = x_source.facts.end_offset},
                stamp},
      x_verified_end(x_source.first_offset) {}

Status SegmentExport::check_unchanged(log::LogView& view) const {
    const log::SegmentSet& segments = view.segments();
    const auto at = segments.all().find(x_source.facts.base_offset);
    const bool has_files = x_source.replaces ? segments.begin()->first <= x_segment.base_offset
                                             : at != segments.end() &&
                                                   at->second->size() == x_source.facts.size &&
                                                   segments.end_of(at) == x_segment.end_offset;
    if (segments.generation() != x_source.generation || !has_files ||
        (x_verified_end < x_segment.end_offset && x_verified_end < segments.start_offset())) {
        return fail(Errc::conflict, "the segment has changed during its upload");
    }
    return {};
}

Result<bool> SegmentExport::read_state(log::LogView& view) {
    TRY(check_unchanged(view));
    const auto producers = log::read_producer_snapshot(view.source().files, view.source().directory,
                                                       x_segment.end_offset);
    if (!producers) {
        return producers.error().code == Errc::busy ? Result<bool>(fail(producers.error())) : false;
    }
    x_snapshot = log::encode_producer_snapshot(*producers);
    return true;
}

Status SegmentExport::rebuild_state(log::LogView& view) {
    TRY(check_unchanged(view));
    log::ProducerReplay producers(view, view.source().snapshots, false);
    TRY(producers.rebuild(x_segment.end_offset));
    if (producers.state().last_unread() >= view.segments().start_offset()) {
        return fail(Errc::malformed, fmt::format("damage at offset {} hides the state of producers",
                                                 producers.state().last_unread()));
    }
    x_snapshot = log::encode_producer_snapshot(producers.state());
    return {};
}

// A follower of a compacted log has gaps before batches. A gap at the end of a segment means that
// the next file is missing, and after the upload the other replicas would drop its records.
Status SegmentExport::check_end(const log::Segment& local) const {
    if (x_source.may_end_in_gap) {
        return {};
    }
    return fail(Errc::malformed,
                fmt::format("the offsets {} to {} are missing behind {}; make a replica that has "
                            "them the leader, or delete the records below {}",
                            x_verified_end, x_segment.end_offset - 1, local.path(log::kLogSuffix),
                            x_segment.end_offset));
}

Result<log::ReadResult> SegmentExport::verify_more(log::LogView& view) {
    log::ReadResult read = TRY(view.read({.offset = x_verified_end,
                                          .upper_bound = x_segment.end_offset,
                                          .max_bytes = bucket::kBlockBytes,
                                          .whole_batch_min = true,
                                          .always_check = true}));
    if (read.size == 0) {
        TRY(check_end(*view.segments().floor(x_verified_end)->second));
        x_verified_end = x_segment.end_offset;
        return read;
    }
    for (const auto& [header, position] : TRY(view.verify(read, true, SIZE_MAX))) {
        x_index.add_batch(header);
        x_segment.max_timestamp = std::max(x_segment.max_timestamp, header.max_timestamp);
        x_verified_end = header.next_offset();
    }
    if (x_index.bytes() > x_source.facts.size) {
        return fail(Errc::unsupported, "the disk has more records than the object had");
    }
    return read;
}

// Returns how much of the room it has filled. It reads on until batches overflow, or have ended.
Result<std::size_t> SegmentExport::read_batches(log::LogView& view, std::span<std::byte> room) {
    std::size_t size = std::min(room.size(), x_overflow.size());
    if (size > 0) {
        copy_bytes(x_overflow.view().first(size), room.data());
        x_overflow = x_overflow.slice(size, x_overflow.size() - size);
    }
    while (x_overflow.empty() && x_verified_end < x_segment.end_offset) {
        const log::ReadResult read = TRY(verify_more(view));
        const auto here = room.subspan(size, std::min<std::size_t>(read.size, room.size() - size));
        Bytes rest(read.size - here.size());
        std::uint64_t position = read.position;
        for (const std::span<std::byte> piece : {here, std::span<std::byte>(rest)}) {
            if (!piece.empty() && TRY(read.file->read_at(position, piece)) != piece.size()) {
                return fail(Errc::malformed, fmt::format("the segment at offset {} ends early",
                                                         read.segment_base_offset));
            }
            position += piece.size();
        }
        size += here.size();
        x_overflow = SharedBytes(std::move(rest));
    }
    return size;
}

Status SegmentExport::write_trailer(log::LogView& view) {
    const log::SegmentSet& segments = view.segments();
    for (auto at = segments.begin(); at != segments.end(); ++at) {
        const auto aborted = TRY(log::read_sound_aborts(*at->second, segments.end_of(at)));
        if (!aborted) {
            return fail(Errc::malformed, fmt::format("{} is damaged; a restart builds it again",
                                                     at->second->path(log::kTxnIndexSuffix)));
        }
        std::ranges::copy_if(*aborted, std::back_inserter(x_index.aborted), [&](const auto& entry) {
            return entry.last_offset >= x_segment.base_offset &&
                   entry.last_offset < x_segment.end_offset;
        });
    }
    Bytes trailer = bucket::encode_index(x_segment.stamp, x_index);
    const Bytes state = bucket::encode_state(x_segment.stamp, x_snapshot);
    x_segment.bytes = x_index.bytes();
    x_segment.newest_millis =
        x_segment.max_timestamp >= 0 ? x_segment.max_timestamp : x_source.facts.modified_millis;
    x_segment.index_bytes = static_cast<std::uint32_t>(trailer.size());
    x_segment.state_bytes = static_cast<std::uint32_t>(state.size());
    x_segment.aborted_count = static_cast<std::uint32_t>(x_index.aborted.size());
    x_segment.stable_offset = TRY(log::decode_producer_snapshot(x_snapshot))
                                  .first_unstable_offset()
                                  .value_or(x_segment.end_offset);
    bucket::Lineage alone;
    bucket::append_segment(alone, x_segment, view.source().epochs);
    const Bytes label = bucket::encode_label(x_source.topic, alone);
    x_segment.label_bytes = static_cast<std::uint32_t>(label.size());
    if (x_source.replaces && x_segment != *x_source.replaces) {
        return fail(Errc::unsupported, "the disk does not yield the same object");
    }
    trailer.insert(trailer.end(), state.begin(), state.end());
    trailer.insert(trailer.end(), label.begin(), label.end());
    x_trailer = SharedBytes(std::move(trailer));
    x_is_ended = true;
    return {};
}

Result<SharedBytes> SegmentExport::next_part(log::LogView& view) {
    TRY(check_unchanged(view));
    const std::size_t room =
        std::min<std::uint64_t>(kPartBytes, x_source.facts.size - x_exported_bytes);
    constexpr std::size_t kTrailerBytesUsual = 4096;
    const std::size_t trailer_bytes = x_trailer.size() + x_snapshot.size() + kTrailerBytesUsual +
                                      sizeof(bucket::Block) * x_index.blocks.size();
    SharedBuffer part = runtime::pooled_buffer(std::min(kPartBytes, room + trailer_bytes));
    const std::size_t size = TRY(read_batches(view, {part.data(), room}));
    const std::span<std::byte> batches(part.data(), size);
    x_index.add_bytes(x_exported_bytes, batches);
    x_exported_bytes += size;
    if (size < kPartBytes && !x_is_ended) {
        TRY(write_trailer(view));
    }
    const std::size_t added = std::min(kPartBytes - size, x_trailer.size());
    if (size + added > part.capacity()) {
        SharedBuffer larger = runtime::pooled_buffer(size + added);
        copy_bytes(batches, larger.data());
        part = std::move(larger);
    }
    if (added > 0) {
        copy_bytes(x_trailer.view().first(added), part.data() + size);
        x_trailer = x_trailer.slice(added, x_trailer.size() - added);
    }
    return part.share(0, size + added);
}

}  // namespace millrace::broker::tier
