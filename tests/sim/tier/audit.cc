#include "tests/sim/tier/audit.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "broker/tier/format/lineage.h"

namespace millrace::sim::tier {

namespace {

namespace stored = broker::bucket;

using Objects = std::map<std::string, std::optional<std::uint64_t>>;  // with their sizes, if known

constexpr std::string_view kForeignBytes = "not of this cluster";

template <class... Values>
std::unexpected<Error> finding(fmt::format_string<Values...> text, Values&&... values) {
    return fail(Errc::conflict, fmt::format(text, std::forward<Values>(values)...));
}

// Another cluster has a topic with the same id, and a third one the same cluster id as well.
std::vector<std::string> foreign_keys(const TieredCluster& cluster) {
    const PartitionHistory& first = *cluster.history.partitions().front();
    const stored::ObjectName name{stored::ObjectKind::segment, {0, 1, 1}, 0};
    const std::string other = stored::partition_prefix(first.cluster_id + "x", first.topic_id, 0);
    return {fmt::format("{}/{}", kBucketPrefix, stored::key_of(other, name)),
            fmt::format("{}x/{}", kBucketPrefix, stored::key_of(first.prefix(), name)),
            fmt::format("{}/{}/0/cuts/1", kBucketPrefix, first.cluster_id)};
}

Status add_objects(const Bucket& bucket, const PartitionHistory& history, const stored::Head& head,
                   Objects& needed) {
    const auto key_of = [&](const stored::ObjectName& name) {
        return fmt::format("{}/{}", kBucketPrefix, stored::key_of(history.prefix(), name));
    };
    const auto read = [&](const stored::ObjectName& name) -> Result<BytesView> {
        const auto found = bucket.objects.find(key_of(name));
        if (found == bucket.objects.end()) {
            return finding("{} is missing", key_of(name));
        }
        needed[found->first] = std::nullopt;
        return as_bytes(found->second);
    };
    const auto add = [&](stored::SegmentSpan segments) {
        for (const stored::RemoteSegment& segment : segments) {
            needed[key_of(segment.name())] = segment.object_bytes();
        }
    };
    stored::Manifest manifest =
        TRY(stored::decode_manifest(TRY(read(head.manifest_name())), head.committed));
    manifest.set_aside.push_back(manifest.current);
    for (const stored::Lineage& lineage : manifest.set_aside) {
        for (const stored::PageEntry& page : lineage.pages) {
            const auto segments = TRY(stored::decode_page(TRY(read(page.name())), page.stamp));
            add(TRY(stored::live_segments(page, segments)));
        }
        add(lineage.recent);
    }
    return {};
}

Status check_objects(const Bucket& bucket, const Objects& needed) {
    for (const auto& [key, size] : needed) {
        const auto found = bucket.objects.find(key);
        if (found == bucket.objects.end() ||
            size.value_or(found->second.size()) != found->second.size()) {
            return finding("{} is missing or has another size", key);
        }
    }
    for (const auto& [key, bytes] : bucket.objects) {
        if (!needed.contains(key)) {
            return finding("{} is one of {} orphans", key, bucket.objects.size() - needed.size());
        }
    }
    if (!bucket.uploads.empty()) {
        return finding("the upload of {} is unfinished", bucket.uploads.begin()->second.key);
    }
    return bucket.overwrites == 0 ? Status{} : finding("an object was overwritten");
}

// Beyond local retention, a disk keeps the segment that reaches the limit and the active one.
Status check_disks(const TieredCluster& cluster, const PartitionHistory& history) {
    for (const auto& [id, replica] : history.replicas) {
        const std::int64_t bytes = bytes_from(line_of(replica.tip), replica.local_start);
        const bool fits = cluster.is_tiered
                              ? bytes <= cluster.local_bytes() + 2 * history.orders.segment_bytes
                              : replica.local_start == replica.start && !replica.is_marked;
        if (!fits || !replica.exists) {
            return finding("{} begins at {} on broker {}, whose disk has {} bytes from {} on{}",
                           history.place.to_string(), replica.start, id, bytes, replica.local_start,
                           replica.is_marked ? " and the mark" : "");
        }
    }
    return {};
}

Status check_no_duplicates(const Source& source) {
    std::set<std::tuple<std::int64_t, std::int16_t, std::int32_t>> seen;
    const Line line = line_of(source.replica().tip);
    for (const Batch* batch : batches_from(line, source.history->deletable_end)) {
        const kafka::BatchView view = link::view_of(batch->bytes);
        if (view.has_sequence() && !view.is_control() &&
            !seen.emplace(view.producer_id().value(), view.producer_epoch().value(),
                          view.base_sequence())
                 .second) {
            return finding("{} has a duplicate at offset {}", source.to_string(), batch->base);
        }
    }
    return {};
}

Status check_places(TieredCluster& cluster, const Source& leader) {
    const stored::Head head = TRY(cluster.tier_admin.head_of(*leader.history));
    const Replica& replica = leader.replica();
    const std::int64_t uploaded = head.figures.segments > 0 ? head.figures.end : 0;
    const std::int64_t pending = std::max(uploaded, replica.start);
    if (replica.local_start > pending || uploaded > replica.stable_end) {
        return finding("the head of {} ends at {}", leader.to_string(), uploaded);
    }
    const std::map<std::int64_t, std::int64_t> places{
        {kEarliest, replica.start},
        {kEarliestLocal, replica.local_start},
        {kLatestTiered, uploaded - 1},
        {kEarliestPendingUpload, cluster.is_tiered ? pending : -1}};
    for (const auto& [place, expected] : places) {
        if (const auto found = TRY(cluster.auditor.list_offset(leader, place)); found != expected) {
            return finding("{} answers {} for {}, and not {}", leader.to_string(), found, place,
                           expected);
        }
    }
    if (TRY(cluster.auditor.list_offset(leader, kMaxTimestamp)) < 0 &&
        replica.start < replica.high_watermark) {
        return finding("{} has no record with the largest time", leader.to_string());
    }
    for (int searches = 0; searches < 3; ++searches) {
        TRY(cluster.auditor.list_offset(leader, cluster.auditor.draw_time(leader)));
    }
    return {};
}

}  // namespace

void plant_foreign_objects(TieredCluster& cluster) {
    for (const std::string& key : foreign_keys(cluster)) {
        cluster.bucket.objects[key] = kForeignBytes;
    }
}

Status check_bucket(TieredCluster& cluster) {
    Objects needed;
    for (const std::string& key : foreign_keys(cluster)) {
        needed[key] = kForeignBytes.size();
    }
    for (const auto& [key, bytes] : cluster.bucket.objects) {
        if (cluster.is_tiered && key.contains("/writers/")) {
            needed[key] = 0;
        }
    }
    std::set<std::string> topics;
    for (const auto& history : cluster.history.partitions()) {
        TRY(check_disks(cluster, *history));
        if (!cluster.is_tiered) {
            continue;
        }
        topics.insert(history->topic_id.to_string());
        if (const auto head = TRY(cluster.tier_admin.head_of(*history)); head.has_manifest) {
            TRY(add_objects(cluster.bucket, *history, head, needed));
        }
    }
    TRY(check_objects(cluster.bucket, needed));
    if (const std::set<std::string> znodes = TRY(cluster.tier_admin.znodes()); znodes != topics) {
        return finding("the znodes are {}, and the tiered topics {}", znodes, topics);
    }
    return {};
}

// A segment stays for its newest record, and the clocks differ by seconds.
Status check_retention(TieredCluster& cluster) {
    constexpr std::int64_t kLateMillis = 6'000;
    for (const auto& history : cluster.history.partitions()) {
        const Source leader = TRY(cluster.leader_of(history));
        const Orders& orders = history->orders;
        const Line line = line_of(leader.replica().tip);
        const std::int64_t oldest =
            cluster.world.wall_millis("operator") - orders.retention_ms - kLateMillis;
        std::int64_t due_bytes = 0;
        for (const Batch* batch : batches_from(line, leader.replica().start)) {
            if (orders.retention_ms >= 0 && batch->timestamp >= oldest) {
                break;
            }
            due_bytes += std::ssize(batch->bytes);
        }
        if (due_bytes >
            std::max<std::int64_t>(orders.retention_bytes, 0) + 3 * orders.segment_bytes) {
            return finding("{} keeps {} bytes", leader.to_string(), due_bytes);
        }
    }
    return {};
}

Status check_leader(TieredCluster& cluster, const Source& leader) {
    const link::LogImage image = TRY(cluster.auditor.read_all(leader, true));
    TRY(link::check_acknowledged(image, cluster.site.workload().acknowledged));
    TRY(check_no_duplicates(leader));
    return check_places(cluster, leader);
}

}  // namespace millrace::sim::tier
