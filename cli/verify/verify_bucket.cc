#include "cli/verify/verify_bucket.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/tier_mark.h"
#include "broker/tier/format/lineage.h"
#include "cli/bucket/bucket_options.h"
#include "cli/verify/verify_object.h"

namespace millrace::cli {
namespace {

namespace bucket = broker::bucket;
namespace log = broker::log;

constexpr std::size_t kObjectsAtOnce = 8;
constexpr std::uint64_t kObjectFindingsMax = 20;  // of one partition
constexpr int kManifestAttempts = 3;

constexpr std::string_view kMayBeStale =
    "If the broker has been away while the cluster went on, it starts anew from its leader, and "
    "nothing has to be done.";

constexpr std::string_view kReadsOrigin =
    "This cluster was restored from a backup, and still reads objects of the former cluster. ";

// The remote part of one partition. Its leader may be at work on another broker meanwhile.
class RemoteCheck {
 public:
    RemoteCheck(EventRunner& runner, bucket::StoreAccess& store, RemotePlace place,
                const LocalPart& local, bool reads_records, VerifyReport& report)
        : x_runner(runner),
          x_store(store),
          x_place(std::move(place)),
          x_prefix(x_place.prefix_in(x_place.cluster_id)),
          x_local(local),
          x_reads_records(reads_records),
          x_report(report) {}

    // The errors are those that keep the rest from being checked.
    Status run();

 private:
    // Null for an object of this cluster, as every manifest is.
    const bucket::Origin* origin_of(const bucket::ObjectName& name) const {
        return name.kind == bucket::ObjectKind::manifest ? nullptr
                                                         : bucket::origin_of(x_origins, name.stamp);
    }
    std::string key_of(const bucket::ObjectName& name) const {
        const bucket::Origin* const origin = origin_of(name);
        return bucket::key_of(origin == nullptr ? x_prefix : x_place.prefix_in(origin->cluster_id),
                              name);
    }
    std::string url_of(const bucket::ObjectName& name) const {
        return fmt::format("{}/{}", x_store.store().name(), key_of(name));
    }
    Result<SharedBytes> read(const bucket::ObjectName& name) {
        return x_runner.await<Result<SharedBytes>>([&](auto done) {
            x_store.store().get(key_of(name), bucket::kManifestBytesMax, std::move(done));
        });
    }
    Result<std::optional<bucket::ObjectName>> find_latest();
    Status read_latest();
    void check_mark(const bucket::Lineage& lineage, const std::string& url);
    void check_reach(const bucket::Lineage& lineage, const std::string& url);
    Status check_lineage(const bucket::Lineage& lineage);
    Status check_page(const bucket::PageEntry& entry);
    Status check_segments(bucket::SegmentSpan segments);
    Status report_object(const bucket::ObjectName& name, const bucket::Extent& extent,
                         const Result<std::string>& finding);

    EventRunner& x_runner;
    bucket::StoreAccess& x_store;
    const RemotePlace x_place;
    const std::string x_prefix;
    const LocalPart& x_local;
    const bool x_reads_records;
    VerifyReport& x_report;
    std::optional<bucket::ObjectName> x_latest_name;
    Result<bucket::Manifest> x_latest;  // an error if it is damaged
    bucket::Origins x_origins;          // of the manifest that is checked
    std::uint64_t x_findings = 0;
};

Result<std::optional<bucket::ObjectName>> RemoteCheck::find_latest() {
    std::optional<bucket::ObjectName> latest;
    const auto note = [&](const object_store::Object& object) {
        latest = std::max(latest, bucket::parse_key(x_prefix, object.key));
    };
    const std::string prefix = bucket::kind_prefix(x_prefix, bucket::ObjectKind::manifest);
    jobs::Jobs jobs;
    TRY(x_runner.await<Status>(
        [&](auto done) { jobs.start(x_store.visit(prefix, note), std::move(done)); }));
    return latest;
}

// A leader may replace and delete the manifest between the listing and the read.
Status RemoteCheck::read_latest() {
    for (int attempt = 1;; ++attempt) {
        const std::optional<bucket::ObjectName> name = TRY(find_latest());
        if (!name || name == x_latest_name) {
            return {};
        }
        const Result<SharedBytes> bytes = read(*name);
        if (bytes) {
            x_latest_name = name;
            x_latest = bucket::decode_manifest(bytes->view(), name->stamp);
            return {};
        }
        if (bytes.error().code != Errc::not_found || attempt == kManifestAttempts) {
            return fail(bytes.error());
        }
    }
}

Status RemoteCheck::run() {
    TRY(read_latest());
    if (!x_latest_name) {
        if (x_local.needs_bucket()) {
            x_report.add(
                Severity::damage,
                fmt::format("{}/{}: there is no manifest, but {} needs the bucket for the offsets "
                            "{} to {}",
                            x_store.store().name(), x_prefix, x_local.path, x_local.log_start,
                            x_local.local_start - 1),
                "Check that these are the broker's settings of the bucket, and that the topic is still "
                "tiered. If the segments are below this prefix, the next leader builds the manifest again from "
                "them. Otherwise restore the objects.");
        }
        return {};
    }
    const std::string url = url_of(*x_latest_name);
    if (!x_latest && x_latest.error().code == Errc::unsupported) {
        return with_context(url, Status(fail(x_latest.error())));
    }
    if (!x_latest) {
        x_report.add(
            Severity::damage, fmt::format("{}: {}", url, x_latest.error().message),
            fmt::format(
                "This manifest lists the segments of {}, so they were not "
                "checked. The next leader builds it again from the segments, so let another "
                "replica lead or start this broker, and then repeat the check.",
                x_local.path));
        return {};
    }
    const bucket::Manifest manifest = *x_latest;
    x_origins = manifest.origins;
    const bucket::Lineage& own = bucket::best_lineage(manifest, x_local.epochs, x_local.end);
    check_mark(manifest.current, url);
    check_reach(own, url);
    TRY(check_lineage(manifest.current));
    if (&own != &manifest.current) {
        x_report.add(Severity::note,
                     fmt::format("{}: an unclean election has set aside records that {} has", url,
                                 x_local.path),
                     "The broker drops them when it follows the present leader. They were checked "
                     "too.");
        TRY(check_lineage(own));
    }
    if (x_findings > kObjectFindingsMax) {
        x_report.add(Severity::damage,
                     fmt::format("{}/{}: {} more objects are missing or damaged",
                                 x_store.store().name(), x_prefix, x_findings - kObjectFindingsMax),
                     "Check whether a lifecycle rule of the bucket or another program deletes or "
                     "changes objects.");
    }
    return {};
}

// A log without the mark begins at its first segment, and so do its leader epochs. After a crash
// their file may be older than a deletion.
void RemoteCheck::check_mark(const bucket::Lineage& lineage, const std::string& url) {
    const auto& epochs = x_local.epochs.entries();
    if (x_local.is_marked || lineage.empty() || epochs.empty() ||
        std::max({lineage.start, epochs.front().start_offset, x_local.log_start}) >=
            x_local.local_start) {
        return;
    }
    x_report.add(
        x_local.was_shut_down ? Severity::damage : Severity::note,
        fmt::format("{}: the file is missing, but the leader epochs and {} begin below the first "
                    "segment",
                    runtime::join_path(x_local.path, log::kTierMarkFile), url),
        fmt::format("As a leader, this replica would delete the records below offset {} from the "
                    "bucket. To keep them, create an empty file of this name before you start the "
                    "broker.",
                    x_local.local_start));
}

// A later leader may have deleted all that this replica lacks.
void RemoteCheck::check_reach(const bucket::Lineage& lineage, const std::string& url) {
    if (!x_local.needs_bucket() || lineage.start >= x_local.local_start) {
        return;
    }
    if (lineage.end() < x_local.local_start) {
        x_report.add(
            Severity::damage,
            fmt::format("{}: the offsets {} to {} are neither in the bucket nor in {}", url,
                        std::max(lineage.end(), x_local.log_start), x_local.local_start - 1,
                        x_local.path),
            fmt::format("If the bucket was restored from a copy, or segments were deleted from the "
                        "directory, restore what is missing, or make a replica that has these "
                        "offsets the leader. {}",
                        kMayBeStale));
        return;
    }
    const std::int64_t agreed = bucket::agreed_end(lineage, x_local.epochs, x_local.end);
    if (agreed < x_local.local_start) {
        x_report.add(
            Severity::damage,
            fmt::format("{}: from offset {} on, its leader epochs are not those of {}, whose first "
                        "segment begins at offset {}",
                        url, std::max(agreed, lineage.start), x_local.path, x_local.local_start),
            fmt::format("This replica does not continue the records in the bucket, so do not make "
                        "it the leader. Check that no other cluster with the same cluster id uses "
                        "the bucket. {}",
                        kMayBeStale));
    }
}

Status RemoteCheck::check_lineage(const bucket::Lineage& lineage) {
    const std::uint64_t count = lineage.segment_count();
    for (std::uint64_t i = 0; i < count; ++i) {
        x_report.expect_file(x_reads_records && i == 0 ? lineage.bytes() : 0);
    }
    x_report.start("the remote part of " + x_local.path);
    for (const bucket::PageEntry& entry : lineage.pages) {
        TRY(check_page(entry));
    }
    return check_segments(lineage.recent);
}

Status RemoteCheck::check_page(const bucket::PageEntry& entry) {
    const Result<SharedBytes> bytes = read(entry.name());
    if (!bytes) {
        return report_object(entry.name(), entry, fail(bytes.error()));
    }
    const auto stored = bucket::decode_page(bytes->view(), entry.stamp);
    const Result<bucket::SegmentSpan> live =
        stored ? bucket::live_segments(entry, *stored) : fail(stored.error());
    if (!live && live.error().code == Errc::unsupported) {
        return report_object(entry.name(), entry, fail(live.error()));
    }
    return live ? check_segments(*live) : report_object(entry.name(), entry, live.error().message);
}

Status RemoteCheck::check_segments(bucket::SegmentSpan segments) {
    std::vector<Result<std::string>> findings(segments.size());
    jobs::Jobs jobs;
    bool has_failed = false;
    for (std::size_t i = 0; i < segments.size() && !has_failed; ++i) {
        jobs.start(verify_object(x_store, key_of(segments[i].name()), segments[i], x_reads_records),
                   [&, i](Result<std::string> finding) {
                       has_failed |= !finding && finding.error().code != Errc::not_found;
                       findings[i] = std::move(finding);
                       x_report.advance(x_reads_records ? segments[i].bytes : 0);
                       x_report.finish_file();
                   });
        x_runner.run_until([&jobs] { return jobs.size() < kObjectsAtOnce; });
    }
    x_runner.run_until([&jobs] { return jobs.size() == 0; });
    for (std::size_t i = 0; i < segments.size(); ++i) {
        TRY(report_object(segments[i].name(), segments[i], findings[i]));
    }
    return {};
}

Status RemoteCheck::report_object(const bucket::ObjectName& name, const bucket::Extent& extent,
                                  const Result<std::string>& finding) {
    if (!finding && finding.error().code == Errc::unsupported) {
        return with_context(url_of(name), Status(fail(finding.error())));
    }
    if (!finding && finding.error().code != Errc::not_found) {
        return fail(finding.error());
    }
    if (finding && finding->empty()) {
        return {};
    }
    // Retention may have passed the object since the manifest was read.
    const auto is_deleted = [&] {
        return std::max(x_local.log_start, x_latest ? x_latest->current.start : 0) >=
               extent.end_offset;
    };
    if (!is_deleted() && x_findings < kObjectFindingsMax) {
        TRY(read_latest());
    }
    if (is_deleted() || ++x_findings > kObjectFindingsMax) {
        return {};
    }
    x_report.add(
        Severity::damage,
        fmt::format("{}: {}; it holds the offsets {} to {} of {}", url_of(name),
                    finding.value_or("the object is missing"), extent.base_offset,
                    extent.end_offset - 1, x_local.path),
        fmt::format("{}Restore the object from a version or a copy of the bucket. Without one, "
                    "delete the records below offset {} with kafka-delete-records.sh, so that "
                    "consumers can go on.",
                    origin_of(name) == nullptr ? "" : kReadsOrigin, extent.end_offset));
    return {};
}

bool is_store_unusable(const Error& error) {
    return error.code == Errc::invalid_argument || error.code == Errc::timed_out ||
           error.code == Errc::connection_lost;
}

}  // namespace

Status BucketVerifier::open(const object_store::Configuration& configuration) {
    const runtime::Runtime own{x_runner.loop(), x_runner.network(), x_files, x_threads};
    x_store.emplace(x_threads, TRY(open_bucket(own, configuration)));
    return {};
}

// The message of an error says what to do.
Result<RemotePlace> BucketVerifier::place_of(const LocalPart& part) const {
    const auto partition = log::parse_partition_folder(part.path.substr(part.path.rfind('/') + 1));
    if (!partition) {
        return fail(Errc::malformed, "Only a directory with the name TOPIC-PARTITION has one.");
    }
    if (!part.topic_id) {
        return fail(Errc::malformed,
                    fmt::format("Copy {}, which has the topic id, from another replica.",
                                log::kPartitionMetadataFile));
    }
    std::optional<std::string> cluster_id = x_choices.cluster_id;
    if (!cluster_id) {
        const auto bytes = x_files.read_file(
            runtime::join_path(runtime::parent_of(part.path), log::kMetaPropertiesFile),
            log::kCheckpointBytesMax);
        cluster_id = log::decode_meta_properties(bytes ? as_text(*bytes) : "")
                         .value_or(log::MetaProperties())
                         .cluster_id;
    }
    if (!cluster_id) {
        return fail(Errc::malformed,
                    fmt::format("The directory above it has no {} with a cluster.id. Give "
                                "--cluster-id.",
                                log::kMetaPropertiesFile));
    }
    return RemotePlace{*cluster_id, *part.topic_id, partition->partition.value()};
}

void BucketVerifier::verify(std::span<const LocalPart> parts, VerifyReport& report) {
    for (const LocalPart& part : parts) {
        Result<RemotePlace> place = place_of(part);
        if (!place) {
            // The future log of a move has the remote part of the present one.
            if (part.needs_bucket() &&
                !log::parse_future_folder(part.path.substr(part.path.rfind('/') + 1))) {
                report.add(Severity::unreadable,
                           part.path + ": the place of its remote part is unknown",
                           place.error().message);
            }
            continue;
        }
        const Status checked = RemoteCheck(x_runner, *x_store, *std::move(place), part,
                                           x_choices.reads_records, report)
                                   .run();
        if (checked) {
            continue;
        }
        const bool gives_up = is_store_unusable(checked.error());
        report.add(Severity::unreadable, checked.error().message,
                   fmt::format("The remote part of {} was not checked{}. 'millrace bucket check' "
                               "tries the bucket and its rights.",
                               part.path, gives_up ? ", nor any after it" : " to its end"));
        if (gives_up) {
            return;
        }
    }
}

void note_unchecked_bucket(std::span<const LocalPart> parts, VerifyReport& report) {
    const auto count = std::ranges::count_if(parts, &LocalPart::needs_bucket);
    if (count > 0) {
        report.add(Severity::note,
                   fmt::format("{}: the log begins in a bucket, which was not checked{}",
                               std::ranges::find_if(parts, &LocalPart::needs_bucket)->path,
                               count > 1 ? fmt::format("; {} logs do so in all", count) : ""),
                   "To check the bucket too, name the broker's properties file with --config.");
    }
}

}  // namespace millrace::cli
