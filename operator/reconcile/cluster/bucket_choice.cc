#include "operator/reconcile/cluster/bucket_choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "operator/reconcile/cluster/bucket_settings.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/claim_marks.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

// Each is a URL with its endpoint, such as "s3://a/b at https://c". An empty one means no bucket.
using Locations = std::set<std::string>;

constexpr const char* kLocalBucket = "the directory of the local mode";

std::string location_in(const api::ConfigEntries& settings, const Environment& environment) {
    if (std::ranges::none_of(settings, api::is_bucket_key,
                             &api::ConfigEntries::value_type::first)) {
        return environment.has_default_bucket ? kLocalBucket : "";
    }
    const auto value = [&settings](const std::string& key) {
        const std::string text(java::trim(value_or(settings, key, "")));
        return text.substr(0, text.find_last_not_of('/') + 1);
    };
    if (!java::parse_boolean(value(api::kTierSwitchKey)).value_or(false)) {
        return "";
    }
    const std::string endpoint = value("millrace.bucket.endpoint");
    return value("millrace.bucket.url") + (endpoint.empty() ? "" : " at " + endpoint);
}

// Where the pools keep their objects with this bucket, or else with their spec.config.
Locations locations_with(const api::Bucket& bucket, const ClusterInput& input) {
    Locations locations;
    const auto add = [&](api::ConfigEntries settings) {
        settings.insert(input.cluster.spec.config.begin(), input.cluster.spec.config.end());
        give_bucket_settings(bucket, settings);
        locations.insert(location_in(settings, input.environment));
    };
    for (const api::BrokerPool& pool : input.pools) {
        add(pool.spec.config);
    }
    if (locations.empty()) {
        add({});
    }
    return locations;
}

// Those in the files that the brokers were started with.
Locations running_locations(const ClusterInput& input) {
    Locations locations;
    for (const auto& [name, file] : input.known.stored_settings) {
        if (find_record(input.nodes, name) == nullptr && find_pod(input.pods, name) == nullptr) {
            continue;
        }
        api::ConfigEntries settings;
        if (file.contains(api::kTierSwitchKey) || file.contains("millrace.bucket.")) {
            for (const Property& one : parse_properties(file).value_or(std::vector<Property>())) {
                settings[one.key] = one.value;
            }
        }
        locations.insert(location_in(settings, input.environment));
    }
    return locations;
}

// What the claims record, for a KafkaCluster that was deleted or restored and has no status.
std::string recalled_location(const ClusterInput& input) {
    for (const auto& [name, claim] : input.known.claims) {
        const std::string mark = value_or(claim.marks, std::string(kAnnotationBucket), "");
        if (input.cluster.status.cluster_id.empty() && !claim.is_drained && !mark.empty()) {
            return mark;
        }
    }
    return "";
}

// Where objects may be; empty: nowhere.
std::string former_location(const ClusterInput& input, const Locations& wanted) {
    if (input.cluster.status.bucket.is_set()) {
        return *locations_with(input.cluster.status.bucket, input).begin();
    }
    std::string former = recalled_location(input);
    for (const std::string& location : running_locations(input)) {
        if (!location.empty() && (former.empty() || wanted.contains(former))) {
            former = location;
        }
    }
    return former;
}

bool is_level_raised(const ClusterInput& input, kafka::Feature feature) {
    return input.cluster.status.features.levels.has(feature) ||
           std::ranges::any_of(input.reports, [feature](const BrokerReport& report) {
               return report.lowering.contains(feature) ||
                      (report.features && report.features->levels.has(feature));
           });
}

// During a rollout, the brokers would spread one cut over two buckets. A cluster that waits for
// its restore has nothing to lose, and may have been given the wrong bucket.
bool has_backup(const ClusterInput& input) {
    return is_level_raised(input, kafka::Feature::backup) &&
           !is_restore_pending(input.cluster.status.restore);
}

// Whether the brokers know that the bucket has nothing, and cannot begin to write to it either.
bool was_never_reached(const ClusterInput& input) {
    const bool has_no_cuts = !has_backup(input) || (input.backup && input.backup->is_unwritten);
    const bool has_no_segments =
        !is_level_raised(input, kafka::Feature::tier) ||
        std::ranges::all_of(input.reports, &BrokerReport::has_tiered_nothing);
    return has_no_cuts && has_no_segments && !is_restoring(input.cluster.status.restore) &&
           std::ranges::any_of(input.reports, [](const BrokerReport& report) {
               return report.controller_id == report.broker_id && !report.bucket_problem.empty();
           });
}

// Nothing is uploaded before the level is raised, and its lowering ends when the bucket is empty.
bool is_bucket_in_use(const ClusterInput& input) {
    return is_level_raised(input, kafka::Feature::tier) ||
           input.cluster.status.features.is_lowering || !recalled_location(input).empty() ||
           has_backup(input);
}

std::string move_id(const std::string& from, const Locations& to) {
    constexpr std::size_t kDigits = 8;
    resources::Node texts{.arguments = {to.begin(), to.end()}};
    texts.arguments.push_back(from);
    const std::string hash = texts.settings_hash();
    return "move-" + hash.substr(hash.size() - kDigits);
}

api::Condition bucket_refusal(const char* reason, const std::string& message) {
    return condition(std::string(kBucketRefused), true, reason, message);
}

api::Condition in_use_refusal(const ClusterInput& input, const std::string& former,
                              const Locations& wanted) {
    const api::Metadata& cluster = input.cluster.metadata;
    if (has_backup(input) && !is_level_raised(input, kafka::Feature::tier)) {
        return bucket_refusal(
            "BucketInUse",
            fmt::format("the backup is in {}, so the brokers do not leave it; undo the change, or "
                        "remove spec.backup and then run kafka-features.sh downgrade --feature "
                        "millrace.backup.version=0; if the new place has all objects, run: kubectl "
                        "annotate -n {} kafkacluster {} --overwrite {}={}",
                        former, cluster.namespace_name, cluster.name, api::kAnnotationConfirmBucket,
                        move_id(former, wanted)));
    }
    return bucket_refusal(
        "BucketInUse",
        fmt::format(
            "records may be only in {}, so the brokers do not leave it; undo the change, or set "
            "remote.storage.enable=false on all topics and then run kafka-features.sh downgrade "
            "--feature millrace.tier.version=0; if the new place has all objects, or to give the "
            "records up, run: kubectl annotate -n {} kafkacluster {} --overwrite {}={}",
            former, cluster.namespace_name, cluster.name, api::kAnnotationConfirmBucket,
            move_id(former, wanted)));
}

bool is_cloud_bucket(const api::Bucket& bucket) {
    return bucket.is_azure() || !bucket.identity.type.empty() || !bucket.kms_key_id.empty() ||
           !bucket.proxy.empty();
}

// Brokers of such an image would not start with the settings, or ignore them. Empty: nothing.
std::string_view lacked_by_image(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    const auto controller = std::ranges::find_if(input.reports, [](const BrokerReport& report) {
        return report.controller_id == report.broker_id;
    });
    if (controller == input.reports.end() ||
        (!cluster.spec.image.empty() && cluster.spec.image != cluster.status.image) ||
        cluster.status.rollout.done != cluster.status.rollout.total) {
        return "";
    }
    if (cluster.spec.bucket.is_set() && !cluster.status.bucket.is_set() &&
        !controller->knows_tier) {
        return "tiered storage";
    }
    return is_cloud_bucket(cluster.spec.bucket) && !controller->knows_cloud_buckets
               ? "identity, kmsKeyId, proxy or az:// url"
               : "";
}

}  // namespace

BucketChoice choose_bucket(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    const Locations wanted = locations_with(cluster.spec.bucket, input);
    const std::string former = former_location(input, wanted);
    const bool is_unreached = was_never_reached(input);
    const bool is_in_use = is_bucket_in_use(input) && !is_unreached;
    const bool moves = !former.empty() && wanted != Locations{former};
    const bool is_confirmed =
        moves && value_or(cluster.metadata.annotations, std::string(api::kAnnotationConfirmBucket),
                          "") == move_id(former, wanted);
    BucketChoice choice;
    if (const std::string fault = bucket_fault(cluster.spec.bucket); !fault.empty()) {
        choice.refusal = bucket_refusal("BucketInvalid", fault);
    } else if (moves && is_in_use && !is_confirmed) {
        choice.refusal = in_use_refusal(input, former, wanted);
    } else if (const std::string_view lacked = lacked_by_image(input); !lacked.empty()) {
        choice.refusal = bucket_refusal(
            "BucketUnsupported",
            fmt::format("the image of the brokers has no {}; set a newer spec.image", lacked));
    } else if (!input.bucket_problem.empty()) {
        choice.refusal = bucket_refusal("BucketSecret", "spec.bucket: " + input.bucket_problem);
    }
    if (choice.refusal) {
        choice.in_effect = choice.recorded = cluster.status.bucket;
        choice.location = is_in_use ? former : "";
        choice.freezes = (input.nodes.empty() && !cluster.status.bucket.is_set()) ||
                         locations_with(cluster.status.bucket, input) != Locations{former};
        return choice;
    }
    // A topic that is tiered before the rollout has ended may upload to the former bucket. One
    // that was never reached is left at once, because the rollout ends the evidence for that.
    const bool is_leaving =
        moves && !is_confirmed && !is_unreached && running_locations(input).contains(former);
    choice.in_effect = cluster.spec.bucket;
    choice.recorded = is_leaving ? cluster.status.bucket : cluster.spec.bucket;
    choice.location = is_in_use ? *wanted.rbegin() : "";
    return choice;
}

void record_bucket(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                   ClusterPlan& plan) {
    const BucketChoice choice = choose_bucket(input);
    plan.status.bucket = choice.recorded;
    stamp_or_withdraw(plan.status.conditions, kBucketRefused, choice.refusal,
                      input.cluster.metadata.generation, input.environment.now);
    for (const PoolNodes& pool : pools) {
        for (const resources::Node& node : pool.nodes) {
            set_mark(input.known, node, kAnnotationBucket, choice.location, plan.actions);
        }
    }
}

}  // namespace millrace::kube_operator::reconcile
