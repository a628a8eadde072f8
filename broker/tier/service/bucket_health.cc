#include "broker/tier/service/bucket_health.h"

#include <algorithm>

namespace millrace::broker::tier {
namespace {

constexpr Duration kBucketProbedEvery = 60s;
constexpr Duration kBucketProbedInTrouble = 5s;

}  // namespace

void BucketHealth::tick() {
    const bool is_in_trouble = !x_problem.empty() || !x_context.runtime.loop.expiry_now();
    const Duration pause = is_in_trouble ? kBucketProbedInTrouble : kBucketProbedEvery;
    if (x_probe.size() == 0 && (!x_probed_at || x_context.now() - *x_probed_at >= pause)) {
        x_probe.start(probe(), [this](const Status& /*rules*/) { x_probed_at = x_context.now(); });
    }
}

// Only a listing tells a missing bucket from a missing object on every store.
Job<> BucketHealth::probe() {
    object_store::Store& store = x_context.store.store();
    const std::string nothing = bucket::cluster_prefix(x_context.services.cluster_id) + "probe/";
    const auto listed = co_await x_context.store.list(nothing, "");
    x_problem = listed ? "" : listed.error().message;
    const object_store::CallHealth& writes = store.observed().writes;
    if (writes.last_success || (listed && !writes.failing_since)) {
        x_has_no_manifests = false;
    } else if (x_context.now() >= x_heads_due) {
        const Result<bool> found = co_await has_any_manifest();
        x_has_no_manifests = !found.value_or(true);
        x_heads_due = found ? x_context.now() + kBucketProbedEvery : Instant();
    }
    if (!listed) {
        co_return {};
    }
    co_return co_await Future<>([&](const auto& done) { store.ask_for_rules(done); });
}

Job<bool> BucketHealth::has_any_manifest() {
    const controller::MetadataCache& metadata = x_context.services.metadata;
    if (!x_context.heads.knows_topics()) {
        co_return fail(Errc::busy, "the tiered topics are not known yet");
    }
    std::vector<PartitionKey> keys;
    for (const kafka::Uuid& id : x_context.heads.topics()) {
        const std::string* name = metadata.topic_name(id);
        const controller::CachedTopic* topic = name == nullptr ? nullptr : metadata.topic(*name);
        if (topic == nullptr) {
            co_return fail(Errc::busy, "the partitions of a tiered topic are not known");
        }
        for (const auto& [number, partition] : topic->partitions) {
            keys.push_back({{*name, kafka::PartitionId(number)}, id});
        }
    }
    for (const PartitionKey& key : keys) {
        const auto head = CO_TRY(co_await x_context.heads.read(key));
        if (head && head->has_manifest) {
            co_return true;
        }
    }
    co_return false;
}

bool BucketHealth::is_unused() const {
    const auto relies = [](const replica::Partition* held) {
        return held->log().has_remote_part();
    };
    return x_context.heads.knows_topics() &&
           (x_context.heads.topics().empty() || x_has_no_manifests) &&
           !x_context.store.store().observed().writes.last_success &&
           std::ranges::none_of(x_context.services.replicas.all(), relies);
}

// A failed write or removal counts only while a partition still waits for it.
BucketReport BucketHealth::report(const std::vector<PartitionReport>& partitions) const {
    const object_store::Observations& seen = x_context.store.store().observed();
    BucketReport report{x_problem, seen.rules.all(), !seen.rules.expiry.empty(), is_unused()};
    const auto has_problem = [](const PartitionReport& one) { return !one.problem.empty(); };
    if (report.problem.empty() && std::ranges::any_of(partitions, has_problem)) {
        for (const object_store::CallHealth* calls : {&seen.removals, &seen.reads, &seen.writes}) {
            report.problem = calls->failing_since ? calls->last_error : report.problem;
        }
    }
    return report;
}

}  // namespace millrace::broker::tier
