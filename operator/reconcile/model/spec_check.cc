#include "operator/reconcile/model/spec_check.h"

#include <fmt/format.h>

#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "operator/api/config_field.h"
#include "operator/resources/companion.h"
#include "operator/resources/pod_template.h"

namespace millrace::kube_operator::reconcile {
namespace {

std::string config_problem(const api::ConfigEntries& config, const std::string& structured_key,
                           bool (*is_reserved)(std::string_view)) {
    if (!structured_key.empty()) {
        return fmt::format(
            "spec.config: the value of {:.200} is a list or an object; write a string, a number "
            "or a boolean, with commas between the items of a list",
            structured_key);
    }
    for (const auto& [key, value] : config) {
        if (is_reserved(key)) {
            return fmt::format("spec.config holds a key that the operator sets; remove {:.200}",
                               key);
        }
    }
    return "";
}

std::string template_problem(api::PodTemplate& pod, const api::Metadata& resource,
                             const Environment& environment, std::string_view own_variable,
                             const std::set<std::string>& data_volumes) {
    pod.defaults_to_platform_ids = environment.platform_user_ids;
    const bool is_beside_key = resource.namespace_name == environment.operator_namespace;
    return resources::screen_template(pod, is_beside_key ? environment.key_secret : "",
                                      own_variable, data_volumes);
}

std::string bucket_conflict(const api::Bucket& bucket, const api::ConfigEntries& config,
                            std::string_view owner) {
    for (const auto& [key, value] : config) {
        const bool agrees =
            key == api::kTierSwitchKey && java::parse_boolean(java::trim(value)).value_or(false);
        if (bucket.is_set() && api::is_bucket_key(key) && !agrees) {
            return fmt::format(
                "{:.200} in spec.config of the {} conflicts with spec.bucket; remove the key", key,
                owner);
        }
    }
    return "";
}

template <class Spec>
std::string backup_conflict(const Spec& spec, const api::ConfigEntries& config,
                            std::string_view owner) {
    for (const auto& [key, value] : config) {
        const bool has_no_field = key.starts_with("millrace.restore.bucket.") ||
                                  key == "millrace.backup.former.secrets" ||
                                  key == "millrace.backup.check.bytes";
        if (api::is_backup_key(key) && !has_no_field &&
            (spec.backup.is_set() || spec.restore_from.key.is_set())) {
            return fmt::format(
                "{:.200} in spec.config of the {} conflicts with spec.{}; remove the key", key,
                owner, spec.backup.is_set() ? "backup" : "restoreFrom");
        }
    }
    return "";
}

std::string account_conflict(const api::Bucket& bucket, const api::PodTemplate& pod,
                             std::string_view owner) {
    const std::string given = value_or(pod.spec, std::string("serviceAccountName"), "");
    if (bucket.pod_account().empty() || given.empty() ||
        given == fmt::format("\"{}\"", bucket.pod_account())) {
        return "";
    }
    return fmt::format(
        "spec.podTemplate.serviceAccountName differs from "
        "spec.bucket.{}.serviceAccountName of the {}; remove the former",
        bucket.service_account.empty() ? "identity" : "webIdentity", owner);
}

// Keeps the first problem of a pool.
void refuse_spec(const std::string& pool, const std::string& problem, NodeKnowledge& known) {
    if (!problem.empty()) {
        known.refused_settings.emplace(pool, problem);
    }
}

}  // namespace

void screen_specs(ClusterInput& input) {
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    const std::string shared =
        config_problem(spec.config, spec.structured_key, api::is_reserved_broker_key);
    const std::string_view own_variable = spec.access.login_secret.empty() ? "" : "KAFKA_OPTS";
    for (api::BrokerPool& pool : input.pools) {
        std::set<std::string> volumes{"data"};
        for (const api::Volume& volume : pool.spec.volumes) {
            volumes.insert(fmt::format("{}{}", resources::kVolumePrefix, volume.id));
        }
        for (const std::string& problem :
             {shared.empty() ? shared : "the KafkaCluster's " + shared,
              config_problem(pool.spec.config, pool.spec.structured_key,
                             api::is_reserved_broker_key),
              bucket_conflict(spec.bucket, spec.config, "KafkaCluster"),
              bucket_conflict(spec.bucket, pool.spec.config, "BrokerPool"),
              backup_conflict(spec, spec.config, "KafkaCluster"),
              backup_conflict(spec, pool.spec.config, "BrokerPool"),
              account_conflict(spec.bucket, pool.spec.pod, "KafkaCluster"),
              template_problem(pool.spec.pod, pool.metadata, input.environment, own_variable,
                               volumes)}) {
            refuse_spec(pool.metadata.name, problem, input.known);
        }
    }
    if (!input.pools.empty()) {
        resources::inherit_template(input.pools.front().spec.pod, input.cluster.spec.registry.pod);
    }
    std::string& problem = input.registry.template_problem;
    problem = template_problem(input.cluster.spec.registry.pod, input.cluster.metadata,
                               input.environment, "", {});
    if (!problem.empty()) {
        problem.insert(problem.find('.'), ".registry");
    }
}

void screen_specs(EnsembleInput& input) {
    api::CoordinatorEnsembleSpec& spec = input.ensemble.spec;
    for (const std::string& problem :
         {config_problem(spec.config, spec.structured_key, api::is_reserved_coordinator_key),
          bucket_conflict(spec.bucket, spec.config, "CoordinatorEnsemble"),
          backup_conflict(spec, spec.config, "CoordinatorEnsemble"),
          account_conflict(spec.bucket, spec.pod, "CoordinatorEnsemble"),
          template_problem(spec.pod, input.ensemble.metadata, input.environment, "", {"data"})}) {
        refuse_spec("", problem, input.known);
    }
}

}  // namespace millrace::kube_operator::reconcile
