#include "broker/backup/format/tiered_part.h"

#include <algorithm>

#include "broker/backup/format/image_rules.h"
#include "broker/tier/format/lineage.h"

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kPagesAtOnce = 4;

}  // namespace

bucket::Stamp adopted_stamp(const PartitionId& id, std::int32_t epoch_floor) {
    return {epoch_floor - 1, id.index, wire::Reader(id.topic_id.bytes).uint64()};
}

std::string manifest_key(std::string_view cluster_id, const PartitionId& id,
                         const bucket::Stamp& stamp) {
    return bucket::key_of(bucket::partition_prefix(cluster_id, id.topic_id, id.index),
                          {bucket::ObjectKind::manifest, stamp});
}

Job<TieredPart> TieredPart::read(Backup backup, PartitionId id, kafka::CutTier tier) {
    const bucket::Stamp stamp = stamp_of(tier);
    const std::string key = manifest_key(backup.cluster_id(), id, stamp);
    const SharedBytes bytes = CO_TRY(co_await backup.store().get(key, bucket::kManifestBytesMax));
    TieredPart part(std::move(backup), id);
    part.x_manifest = CO_TRY(about_object(key, bucket::decode_manifest(bytes.view(), stamp)));
    if (part.x_manifest.current.end() < tier.end_offset) {
        co_return fail(Errc::malformed, "the manifest " + key + " ends before the cut says");
    }
    part.x_objects.push_back({bucket::ObjectKind::manifest, stamp});
    part.x_segments = CO_TRY(co_await part.read_lineage(part.x_manifest.current));
    for (const bucket::Lineage& lineage : part.x_manifest.set_aside) {
        CO_TRY(co_await part.read_lineage(lineage));
    }
    co_return part;
}

Job<> TieredPart::read_page(bucket::PageEntry entry, bucket::RemoteSegments& into) const {
    const std::string key = bucket::key_of(prefix_of(entry.stamp), entry.name());
    const SharedBytes bytes = CO_TRY(co_await x_backup.store().get(key, bucket::kManifestBytesMax));
    const auto stored = CO_TRY(about_object(key, bucket::decode_page(bytes.view(), entry.stamp)));
    const auto live = CO_TRY(about_object(key, bucket::live_segments(entry, stored)));
    into.assign(live.begin(), live.end());
    co_return {};
}

Job<bucket::RemoteSegments> TieredPart::read_lineage(const bucket::Lineage& lineage) {
    std::vector<bucket::RemoteSegments> pages(lineage.pages.size());
    CO_TRY(co_await jobs::in_parallel(pages.size(), kPagesAtOnce, [&](std::size_t i) {
        return read_page(lineage.pages[i], pages[i]);
    }));
    pages.push_back(lineage.recent);
    bucket::RemoteSegments segments;
    for (const bucket::RemoteSegments& page : pages) {
        segments.insert(segments.end(), page.begin(), page.end());
    }
    std::ranges::transform(lineage.pages, std::back_inserter(x_objects), &bucket::PageEntry::name);
    std::ranges::transform(segments, std::back_inserter(x_objects), &bucket::RemoteSegment::name);
    co_return segments;
}

std::span<const bucket::RemoteSegment> TieredPart::segments(std::int64_t start,
                                                            std::int64_t end) const {
    const bucket::SegmentSpan from = bucket::segments_from(x_segments, start);
    return {from.begin(),
            start >= end ? from.begin()
                         : std::ranges::lower_bound(from, end, {}, &bucket::Extent::base_offset)};
}

std::string TieredPart::prefix_of(const bucket::Stamp& stamp) const {
    const bucket::Origin* origin = bucket::origin_of(x_manifest.origins, stamp);
    return bucket::partition_prefix(origin == nullptr ? x_backup.cluster_id() : origin->cluster_id,
                                    x_id.topic_id, x_id.index);
}

std::string TieredPart::key_of(const bucket::RemoteSegment& segment) const {
    return bucket::key_of(prefix_of(segment.stamp), segment.name());
}

bool TieredPart::reads_other_clusters() const {
    return std::ranges::any_of(x_objects, [this](const bucket::ObjectName& name) {
        return name.kind != bucket::ObjectKind::manifest &&
               bucket::origin_of(x_manifest.origins, name.stamp) != nullptr;
    });
}

std::optional<bucket::Manifest> TieredPart::adopt(const Image& image,
                                                  std::int32_t epoch_floor) const {
    const std::int64_t limit = std::min(image.tier.end_offset, image.end_offset);
    auto usable = segments(image.start_offset, limit);
    while (!usable.empty() && (usable.back().is_cut || usable.back().end_offset > limit)) {
        usable = usable.first(usable.size() - 1);
    }
    if (usable.empty()) {
        return std::nullopt;
    }
    const std::int64_t end = usable.back().end_offset;
    bucket::Manifest manifest{.stamp = adopted_stamp(x_id, epoch_floor),
                              .topic = x_manifest.topic,
                              .current = x_manifest.current,
                              .origins = x_manifest.origins};
    const auto segments_of = [this](const bucket::PageEntry* page) {
        return page == nullptr ? bucket::SegmentSpan()
                               : segments(page->base_offset, page->end_offset);
    };
    // The start of a log reaches its own disk only later, so deleted records could come back.
    bucket::trim_front(manifest.current, image.start_offset,
                       segments_of(bucket::page_inside(manifest.current, image.start_offset)));
    bucket::cut_back(manifest.current, end,
                     segments_of(bucket::page_at(manifest.current, end - 1)));
    const bucket::Stamp oldest = std::ranges::min(usable, {}, &bucket::RemoteSegment::stamp).stamp;
    std::erase_if(manifest.origins,
                  [&](const auto& origin) { return origin.below_epoch <= oldest.epoch; });
    manifest.origins.push_back({epoch_floor, x_backup.cluster_id()});
    return manifest;
}

Job<bucket::SegmentIndex> TieredPart::read_index(bucket::RemoteSegment segment) const {
    const std::string key = key_of(segment);
    const SharedBytes bytes =
        CO_TRY(co_await x_backup.store().get_range(key, {segment.bytes, segment.index_bytes}));
    co_return about_object(key, bucket::decode_index(bytes.view(), segment));
}

Job<SharedBytes> TieredPart::read_blocks(bucket::RemoteSegment segment,
                                         std::span<const bucket::Block>& blocks) const {
    std::vector<bucket::Block> taken;
    object_store::Range range{.position = blocks.front().position};
    while (!blocks.empty() && (taken.empty() || range.size + blocks.front().size <= kPieceBytes)) {
        taken.push_back(blocks.front());
        range.size += blocks.front().size;
        blocks = blocks.subspan(1);
    }
    const std::string key = key_of(segment);
    const SharedBytes bytes = CO_TRY(co_await x_backup.store().get_range(key, range));
    CO_TRY(about_object(key, co_await x_backup.store().check_blocks(bytes, std::move(taken))));
    co_return bytes;
}

}  // namespace millrace::broker::archive
