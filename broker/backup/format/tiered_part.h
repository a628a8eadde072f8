// What tiered storage had uploaded of one partition when a cut was taken.
#pragma once

#include "broker/backup/format/backup.h"
#include "broker/tier/format/segment_index.h"

namespace millrace::broker::archive {

struct PartitionId {
    kafka::Uuid topic_id;
    std::int32_t index = 0;
    auto operator<=>(const PartitionId&) const = default;
};

class TieredPart {
 public:
    // Reads the manifest that the image names, and all its pages.
    static Job<TieredPart> read(Backup backup, PartitionId id, kafka::CutTier tier);

    // The segments that hold records between two offsets.
    std::span<const bucket::RemoteSegment> segments(std::int64_t start, std::int64_t end) const;
    // Of the partition in the cluster that has written the object.
    std::string prefix_of(const bucket::Stamp& stamp) const;
    std::string key_of(const bucket::RemoteSegment& segment) const;
    // All that the manifest needs, and the manifest itself.
    const std::vector<bucket::ObjectName>& objects() const { return x_objects; }
    bool reads_other_clusters() const;

    // The first manifest of a restored partition: it ends with the last whole segment of the image,
    // and leaves the objects where they are. Nothing if there is no such segment.
    std::optional<bucket::Manifest> adopt(const Image& image, std::int32_t epoch_floor) const;

    Job<bucket::SegmentIndex> read_index(bucket::RemoteSegment segment) const;
    // Reads and verifies the first blocks, up to the size of a piece, and removes them from the span.
    Job<SharedBytes> read_blocks(bucket::RemoteSegment segment,
                                 std::span<const bucket::Block>& blocks) const;

 private:
    TieredPart(Backup backup, const PartitionId& id) : x_backup(std::move(backup)), x_id(id) {}
    Job<> read_page(bucket::PageEntry entry, bucket::RemoteSegments& into) const;
    Job<bucket::RemoteSegments> read_lineage(const bucket::Lineage& lineage);

    Backup x_backup;
    PartitionId x_id;
    bucket::Manifest x_manifest;
    bucket::RemoteSegments x_segments;  // of its current lineage
    std::vector<bucket::ObjectName> x_objects;
};

// Every restored partition gets another stamp, since brokers cache manifests by that alone.
bucket::Stamp adopted_stamp(const PartitionId& id, std::int32_t epoch_floor);
std::string manifest_key(std::string_view cluster_id, const PartitionId& id,
                         const bucket::Stamp& stamp);

}  // namespace millrace::broker::archive
