#include "coordinator/admin/bucket_pages.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "coordinator/admin/admin.h"
#include "coordinator/backup/restorer.h"
#include "coordinator/backup/uploader.h"

namespace millrace::coordinator::server {

namespace {

using Json = nlohmann::ordered_json;

Json time_or_null(std::optional<WallTime> time) {
    return time ? Json(time->millis) : Json();
}

Json text_or_null(const std::string& text) {
    return text.empty() ? Json() : Json(text);
}

Json bucket_status(const BucketOptions& options, const backup::BucketBackup& bucket) {
    const backup::Uploader* uploader = bucket.uploader();
    const backup::UploadStatus status = uploader ? uploader->status() : backup::UploadStatus{};
    Json out;
    out["enabled"] = uploader != nullptr;
    out["name"] = text_or_null(options.name);
    out["uploads"] = uploader != nullptr && uploader->is_on_duty();
    out["whole_at_ms"] = time_or_null(status.whole_at);
    out["last_upload_ms"] = time_or_null(status.newest);
    out["oldest_ms"] = time_or_null(status.oldest);
    out["snapshots"] = status.snapshots ? Json(*status.snapshots) : Json();
    out["problem"] = text_or_null(status.problem);
    Json& restore = out["restore"];
    if (const backup::Restorer* restorer = bucket.restorer()) {
        restore["from"] = options.origin;
        restore["state"] = restorer->state();
        restore["problem"] = text_or_null(restorer->problem());
        restore["snapshot_ms"] = time_or_null(restorer->snapshot_time());
    }
    return out;
}

// An age that is not known has no sample.
std::vector<runtime::MetricSample> age_sample(Node& node, std::optional<WallTime> time) {
    if (!time) {
        return {};
    }
    const std::int64_t age_ms =
        std::max<std::int64_t>(node.loop().wall_now().millis - time->millis, 0);
    return {{.labels = {}, .value = static_cast<double>(age_ms) / 1000}};
}

}  // namespace

void add_bucket_routes(Node& node, const backup::BucketBackup& bucket, runtime::AdminHttp& http) {
    http.route("GET", "/v1/backup", [&node, &bucket](const runtime::AdminRequest&) {
        return json_response(200, bucket_status(node.options().bucket, bucket));
    });
}

void register_bucket_metrics(Node& node, const backup::BucketBackup& bucket,
                             runtime::Metrics& metrics) {
    const backup::Uploader* uploader = bucket.uploader();
    if (uploader == nullptr) {
        return;
    }
    metrics.family_callback(
        runtime::MetricKind::gauge, "millrace_coordinator_backup_age_seconds",
        "The age of the latest state that the bucket is known to have. Only the leader has it.",
        [&node, uploader] { return age_sample(node, uploader->status().whole_at); });
    metrics.family_callback(
        runtime::MetricKind::gauge, "millrace_coordinator_backup_last_upload_age_seconds",
        "The age of the newest snapshot in the bucket. It also grows while nothing changes.",
        [&node, uploader] { return age_sample(node, uploader->status().newest); });
    metrics.gauge_callback("millrace_coordinator_backup_failing",
                           "1 if this server leads and its last backup has failed, otherwise 0.",
                           {}, [uploader] { return uploader->status().problem.empty() ? 0 : 1; });
    metrics.counter_callback("millrace_coordinator_backup_failures_total",
                             "Attempts at a backup to the bucket that have failed.", {},
                             [uploader] { return static_cast<double>(uploader->failures()); });
}

}  // namespace millrace::coordinator::server
