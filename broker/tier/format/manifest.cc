#include "broker/tier/format/manifest.h"

#include <algorithm>

#include "broker/tier/format/envelope.h"

namespace millrace::broker::bucket {
namespace {

constexpr std::string_view kManifestMagic = "MILLMNFT";
constexpr std::string_view kPageMagic = "MILLPAGE";
constexpr std::uint16_t kVersionWithOrigins = 2;
constexpr std::size_t kExtentBytes = 40;
constexpr std::uint64_t kExtentBytesMax = std::uint64_t{1} << 48;

template <class Fold>
std::int64_t fold_extents(const Lineage& lineage, std::int64_t value, Fold fold) {
    for (const Extent& page : lineage.pages) {
        value = fold(value, page);
    }
    for (const Extent& segment : lineage.recent) {
        value = fold(value, segment);
    }
    return value;
}

void write_extent(wire::Writer& out, const Extent& extent) {
    out.int64(extent.base_offset);
    out.int64(extent.end_offset);
    out.uint64(extent.bytes);
    out.int64(extent.max_timestamp);
    out.int64(extent.newest_millis);
}

// `end` is that of the extent before, or -1. It becomes the end of this one.
Extent read_extent(wire::Reader& in, std::int64_t& end) {
    const Extent extent{in.int64(), in.int64(), in.uint64(), in.int64(), in.int64()};
    if (extent.base_offset < 0 || extent.end_offset <= extent.base_offset ||
        extent.bytes > kExtentBytesMax || (end >= 0 && extent.base_offset != end)) {
        in.fail();
    }
    end = extent.end_offset;
    return extent;
}

void write_segments(wire::Writer& out, std::span<const RemoteSegment> segments) {
    out.uint32(static_cast<std::uint32_t>(segments.size()));
    for (const RemoteSegment& segment : segments) {
        write_extent(out, segment);
        write_stamp(out, segment.stamp);
        out.uint32(segment.index_bytes);
        out.uint32(segment.state_bytes);
        out.uint32(segment.label_bytes);
        out.uint32(segment.aborted_count);
        out.int64(segment.stable_offset);
        out.boolean(segment.is_cut);
    }
}

RemoteSegments read_segments(wire::Reader& in, std::int64_t end) {
    RemoteSegments segments(in.checked_count(in.uint32(), kExtentBytes));
    for (RemoteSegment& segment : segments) {
        segment = {read_extent(in, end), read_stamp(in), in.uint32(), in.uint32(),
                   in.uint32(),          in.uint32(),    in.int64(),  in.boolean()};
    }
    return segments;
}

void write_lineage(wire::Writer& out, const Lineage& lineage) {
    out.int64(lineage.start);
    out.boolean(lineage.may_return);
    out.uint32(static_cast<std::uint32_t>(lineage.epochs.entries().size()));
    for (const log::EpochStart& entry : lineage.epochs.entries()) {
        out.int32(entry.epoch);
        out.int64(entry.start_offset);
    }
    out.uint32(static_cast<std::uint32_t>(lineage.pages.size()));
    for (const PageEntry& page : lineage.pages) {
        write_extent(out, page);
        write_stamp(out, page.stamp);
        out.uint32(page.segments);
        write_extent(out, page.first);
    }
    write_segments(out, lineage.recent);
}

Lineage read_lineage(wire::Reader& in) {
    Lineage lineage{.start = in.int64()};
    lineage.may_return = in.boolean();
    log::EpochStart before;
    for (std::size_t left = in.checked_count(in.uint32(), 12); left > 0 && in.ok(); --left) {
        const log::EpochStart entry{in.int32(), in.int64()};
        if (entry.epoch <= before.epoch || entry.start_offset <= before.start_offset) {
            in.fail();
        }
        lineage.epochs.assign(entry.epoch, entry.start_offset);
        before = entry;
    }
    std::int64_t end = -1;
    lineage.pages.resize(in.checked_count(in.uint32(), 2 * kExtentBytes));
    for (PageEntry& page : lineage.pages) {
        std::int64_t no_end = -1;
        page = {read_extent(in, end), read_stamp(in), in.uint32(), read_extent(in, no_end)};
        if (page.first.base_offset != page.base_offset || page.first.end_offset > page.end_offset) {
            in.fail();
        }
    }
    lineage.recent = read_segments(in, end);
    const Extent* first = !lineage.pages.empty() ? &lineage.pages.front().first
                          : !lineage.recent.empty()
                              ? static_cast<const Extent*>(lineage.recent.data())
                              : nullptr;
    if (lineage.start < 0 || before.start_offset >= lineage.end() ||
        (first != nullptr &&
         (lineage.start < first->base_offset || lineage.start >= first->end_offset))) {
        in.fail();
    }
    return lineage;
}

std::unexpected<Error> inconsistent_list() {
    return fail(Errc::malformed, "its list of segments is not consistent");
}

}  // namespace

std::int64_t Lineage::end() const {
    return !recent.empty() ? recent.back().end_offset
           : pages.empty() ? start
                           : pages.back().end_offset;
}

std::uint64_t Lineage::bytes() const {
    std::uint64_t sum = 0;
    for (const Extent& page : pages) {
        sum += page.bytes;
    }
    for (const RemoteSegment& segment : recent) {
        sum += segment.counted_bytes();
    }
    return sum;
}

std::uint64_t Lineage::segment_count() const {
    std::uint64_t count = recent.size();
    for (const PageEntry& page : pages) {
        count += page.segments;
    }
    return count;
}

std::int64_t Lineage::max_timestamp() const {
    return fold_extents(*this, -1, [](std::int64_t most, const Extent& extent) {
        return std::max(most, extent.max_timestamp);
    });
}

std::int64_t Lineage::newest_millis() const {
    return fold_extents(*this, 0, [](std::int64_t most, const Extent& extent) {
        return std::max(most, extent.newest_millis);
    });
}

Bytes encode_manifest(const Manifest& manifest) {
    wire::Writer out = begin_envelope(kManifestMagic, manifest.stamp,
                                      manifest.origins.empty() ? 1 : kVersionWithOrigins);
    out.uint16(static_cast<std::uint16_t>(manifest.topic.size()));
    out.text(manifest.topic);
    write_lineage(out, manifest.current);
    out.uint32(static_cast<std::uint32_t>(manifest.set_aside.size()));
    for (const Lineage& lineage : manifest.set_aside) {
        write_lineage(out, lineage);
    }
    for (const Origin& origin : manifest.origins) {
        out.int32(origin.below_epoch);
        out.uint16(static_cast<std::uint16_t>(origin.cluster_id.size()));
        out.text(origin.cluster_id);
    }
    return end_envelope(std::move(out));
}

Bytes encode_label(const std::string& topic, const Lineage& one_segment) {
    wire::Writer out(encode_manifest({one_segment.recent.front().stamp, topic, one_segment}));
    out.uint32(static_cast<std::uint32_t>(out.size()));
    return out.take();
}

Result<Manifest> decode_manifest(BytesView bytes, const Stamp& stamp) {
    constexpr std::size_t kLineageBytesMin = 21;
    wire::Reader in(TRY(open_envelope(bytes, kManifestMagic, stamp, kVersionWithOrigins)));
    Manifest manifest{stamp, std::string(in.text(in.uint16())), read_lineage(in)};
    for (std::size_t left = in.checked_count(in.uint32(), kLineageBytesMin); left > 0 && in.ok();
         --left) {
        manifest.set_aside.push_back(read_lineage(in));
    }
    while (version_of_envelope(bytes) == kVersionWithOrigins && !in.at_end()) {
        const std::int32_t before =
            manifest.origins.empty() ? 0 : manifest.origins.back().below_epoch;
        manifest.origins.push_back({in.int32(), std::string(in.text(in.uint16()))});
        if (manifest.origins.back().below_epoch <= before) {
            in.fail();
        }
    }
    if (!in.ok() || !in.at_end()) {
        return inconsistent_list();
    }
    return manifest;
}

std::uint64_t label_bytes_of(BytesView tail) {
    constexpr std::size_t kSizeBytes = sizeof(std::uint32_t);
    return kSizeBytes + wire::Reader(tail.last(std::min(kSizeBytes, tail.size()))).uint32();
}

Result<Lineage> decode_label(BytesView bytes, const ObjectName& name, std::uint64_t object_bytes) {
    const std::size_t size = bytes.size() - std::min(bytes.size(), sizeof(std::uint32_t));
    Lineage one = TRY(decode_manifest(bytes.first(size), name.stamp)).current;
    if (!one.pages.empty() || one.recent.size() != 1 || label_bytes_of(bytes) != bytes.size()) {
        return inconsistent_list();
    }
    one.recent[0].label_bytes = static_cast<std::uint32_t>(bytes.size());
    if (one.recent[0].name() != name || one.recent[0].object_bytes() != object_bytes) {
        return fail(Errc::malformed, "its label does not fit its name or its size");
    }
    return one;
}

Bytes encode_page(const Stamp& stamp, std::span<const RemoteSegment> segments) {
    wire::Writer out = begin_envelope(kPageMagic, stamp);
    write_segments(out, segments);
    return end_envelope(std::move(out));
}

Result<RemoteSegments> decode_page(BytesView bytes, const Stamp& stamp) {
    wire::Reader in(TRY(open_envelope(bytes, kPageMagic, stamp)));
    RemoteSegments segments = read_segments(in, -1);
    if (!in.ok() || !in.at_end() || segments.empty()) {
        return inconsistent_list();
    }
    return segments;
}

}  // namespace millrace::broker::bucket
