#include "broker/admin/tier_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

namespace millrace::broker::server {
namespace {

constexpr std::size_t kTierProblemsListedMax = 100;

struct TierCounter {
    std::string_view name;
    std::uint64_t tier::Counters::* value;
    std::string_view help;
    std::uint64_t tier::Counters::* added = nullptr;
};
constexpr auto kTierCounters = std::to_array<TierCounter>({
    {"remotecopybytes", &tier::Counters::copied_bytes, "Bytes of segments that were uploaded."},
    {"remotecopyrequests", &tier::Counters::copy_requests, "Uploads of a segment."},
    {"remotecopyerrors", &tier::Counters::copy_errors, "Uploads that failed."},
    {"remotefetchbytes", &tier::Counters::fetched_bytes, "Bytes that were read from the bucket."},
    {"remotefetchrequests", &tier::Counters::fetch_requests,
     "Reads and searches of a partition's remote part."},
    {"remotefetcherrors", &tier::Counters::fetch_errors,
     "Reads and searches of a remote part that failed."},
    {"remotedeleterequests", &tier::Counters::delete_requests,
     "Objects whose deletion was requested."},
    {"remotedeleteerrors", &tier::Counters::delete_errors, "Deletions of objects that failed."},
    {"buildremotelogauxstaterequests", &tier::Counters::follower_starts,
     "Attempts of a follower to begin from the bucket.", &tier::Counters::follower_start_errors},
    {"buildremotelogauxstateerrors", &tier::Counters::follower_start_errors,
     "Failed attempts of a follower to begin from the bucket."},
});

// Of the replicas of one topic, or of all. Only a leader has a lag and knows the remote part.
struct TierSums {
    std::uint64_t lag_bytes = 0;
    std::uint64_t lag_segments = 0;
    std::uint64_t lag_segments_max = 0;
    std::uint64_t bytes = 0;
    std::uint64_t segments = 0;
    std::uint64_t unknown = 0;
    std::uint64_t problems = 0;

    void add(const tier::PartitionReport& report) {
        problems += report.problem.empty() ? 0 : 1;
        if (!report.leads) {
            return;
        }
        lag_bytes += report.lag_bytes;
        lag_segments += report.lag_segments;
        lag_segments_max = std::max(lag_segments_max, report.lag_segments);
        bytes += report.remote ? report.remote->bytes : 0;
        segments += report.remote ? report.remote->segments : 0;
        unknown += report.remote ? 0 : 1;
    }
};

struct TierGauge {
    std::string_view name;
    std::uint64_t TierSums::* value;
    std::string_view help;
    bool may_be_unknown = false;
};
constexpr auto kTierGauges = std::to_array<TierGauge>({
    {"kafka_server_brokertopicmetrics_remotecopylagbytes", &TierSums::lag_bytes,
     "Bytes of closed segments that the leaders here have yet to upload."},
    {"kafka_server_brokertopicmetrics_remotecopylagsegments", &TierSums::lag_segments,
     "Closed segments that the leaders here have yet to upload."},
    {"kafka_server_brokertopicmetrics_remotelogsizebytes", &TierSums::bytes,
     "Bytes of records that the partitions led here have in the bucket; only while known.", true},
    {"kafka_server_brokertopicmetrics_remotelogmetadatacount", &TierSums::segments,
     "Segments that the partitions led here have in the bucket; only while known.", true},
    {"millrace_broker_tier_max_lag_segments", &TierSums::lag_segments_max,
     "The most closed segments that one partition led here has yet to upload."},
    {"millrace_broker_tier_unknown_partitions", &TierSums::unknown,
     "Partitions led here whose remote part is not known yet."},
    {"millrace_broker_tier_problem_partitions", &TierSums::problems,
     "Replicas whose last work on the bucket has failed. /v1/status has the causes."},
});

void write_tier_counters(const TierFigures& figures, runtime::MetricText& out) {
    for (const TierCounter& counter : kTierCounters) {
        const auto value = [&counter](const tier::Counters& of) {
            return of.*counter.value + (counter.added != nullptr ? of.*counter.added : 0);
        };
        out.single(fmt::format("kafka_server_brokertopicmetrics_{}_total", counter.name),
                   counter.help, value(figures.total));
        for (const auto& [topic, counters] : figures.topics) {
            out.sample(runtime::label("topic", topic), value(counters));
        }
    }
}

void write_tier_gauges(const std::vector<tier::PartitionReport>& partitions,
                       runtime::MetricText& out) {
    std::map<std::string, TierSums> by_labels;
    for (const tier::PartitionReport& report : partitions) {
        by_labels[""].add(report);
        by_labels[runtime::label("topic", report.id.topic)].add(report);
    }
    for (const TierGauge& gauge : kTierGauges) {
        out.family(gauge.name, gauge.help);
        for (const auto& [labels, sums] : by_labels) {
            if (!gauge.may_be_unknown || sums.unknown == 0) {
                out.sample(labels, sums.*gauge.value);
            }
        }
    }
}

}  // namespace

// The counters of a topic begin again at 0 if it leaves and comes back.
const tier::Counters& TierTotals::update(const TierCounters& topics) {
    for (const auto& [topic, counters] : topics) {
        const tier::Counters& seen = x_seen[topic];
        for (const TierCounter& counter : kTierCounters) {
            const std::uint64_t now = counters.*counter.value;
            x_total.*counter.value += now >= seen.*counter.value ? now - seen.*counter.value : now;
        }
    }
    x_seen = topics;
    return x_total;
}

void write_tier_metrics(const TierFigures& figures, runtime::MetricText& out) {
    if (figures.bucket) {
        out.single("millrace_broker_tier_bucket_failing",
                   "1 while requests to the bucket fail. /v1/status has the cause.",
                   !figures.bucket->problem.empty());
        out.single("millrace_broker_tier_bucket_expires_objects",
                   "1 if a rule of the bucket is known to delete or archive objects.",
                   figures.bucket->expires_objects);
    }
    if (figures.partitions.empty()) {
        return;
    }
    write_tier_counters(figures, out);
    write_tier_gauges(figures.partitions, out);
    out.family("millrace_broker_tier_local_start_offset",
               "The first offset that a tiered replica has on its disk.");
    for (const tier::PartitionReport& report : figures.partitions) {
        out.sample(runtime::partition_labels(report.id.topic, report.id.partition.value()),
                   report.local_start);
    }
    out.single("millrace_broker_tier_cache_bytes", "Memory for what was read from the bucket.",
               figures.cached_bytes);
}

nlohmann::json bucket_status(const tier::BucketReport& report) {
    nlohmann::json status = nlohmann::json::object();
    if (!report.problem.empty()) {
        status["problem"] = report.problem;
    }
    if (!report.warnings.empty()) {
        status["warnings"] = report.warnings;
    }
    if (report.is_unused) {
        status["isUnused"] = true;
    }
    return status;
}

nlohmann::json tier_status(const std::vector<tier::PartitionReport>& partitions) {
    if (partitions.empty()) {
        return nullptr;
    }
    nlohmann::json problems = nlohmann::json::array();
    std::size_t count = 0;
    for (const tier::PartitionReport& report : partitions) {
        if (!report.problem.empty() && ++count <= kTierProblemsListedMax) {
            problems.push_back({{"topic", report.id.topic},
                                {"partition", report.id.partition.value()},
                                {"message", report.problem}});
        }
    }
    return {{"partitions", partitions.size()},
            {"partitionsWithProblem", count},
            {"problems", std::move(problems)}};
}

}  // namespace millrace::broker::server
