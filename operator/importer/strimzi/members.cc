#include "operator/importer/strimzi/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <optional>

#include "lib/base/text.h"
#include "operator/importer/conversion/broker_config.h"
#include "operator/importer/strimzi/metadata.h"
#include "operator/importer/strimzi/settings.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

// Older topic operators created a KafkaTopic for each topic, including these.
bool is_kept_by_servers(std::string_view topic) {
    return topic == "__consumer_offsets" || topic == "__transaction_state" || topic == "_schemas" ||
           starts_with_any(topic, {"__strimzi", "strimzi.cruisecontrol.", "__share_group_state",
                                   "__remote_log_metadata", "__cluster_metadata"});
}

void import_authentication(const Source& authentication, json& spec) {
    authentication.move_fields({"type"}, spec, {"authentication"});
    if (authentication["type"].text() != "scram-sha-512") {
        authentication["password"].drop("only the type scram-sha-512 has a password");
    } else {
        authentication["password"]["valueFrom"]["secretKeyRef"].move_fields(
            {"name", "key"}, spec, {"authentication", "password", "valueFrom", "secretKeyRef"});
    }
    for (const char* field : {"validityDays", "renewalDays"}) {
        authentication[field].drop("spec.certificates of the KafkaCluster applies to all users");
    }
}

void import_acls(const Source& authorization, json& spec) {
    authorization.move_fields({"type"}, spec, {"authorization"});
    for (const Source& rule : authorization["acls"].items()) {
        json acl = json::object();
        rule["resource"].move_fields({"type", "name", "patternType"}, acl, {"resource"});
        rule.move_fields({"operations", "host", "type"}, acl);
        if (rule["operation"].exists() && !acl.contains("operations")) {
            acl["operations"].push_back(rule["operation"].take_text());
        }
        spec["authorization"]["acls"].push_back(std::move(acl));
    }
}

void import_quotas(const Source& quotas, json& spec) {
    for (const char* field :
         {"producerByteRate", "consumerByteRate", "requestPercentage", "controllerMutationRate"}) {
        const Source quota = quotas[field];
        const double limit = quota.value().is_number() ? quota.value().get<double>() : -1;
        if (limit < 0 || limit > 1e18) {
            quota.move_to(spec, {"quotas", field});
            continue;
        }
        const auto whole = static_cast<std::int64_t>(std::max(1.0, std::ceil(limit)));
        spec["quotas"][field] = whole;
        if (quota.take_text() != std::to_string(whole)) {
            quota.note(fmt::format("{} became {}: a quota is a positive integer", limit, whole));
        }
    }
}

// Whether the status says that Strimzi has applied the present spec. Nothing without a status.
std::optional<bool> is_applied(const json& member) {
    const json& conditions = kube::value_at(member, {"status", "conditions"});
    if (conditions.empty()) {
        return std::nullopt;
    }
    return !has_newer_spec(member) && std::ranges::any_of(conditions, [](const json& condition) {
        return kube::text_at(condition, {"type"}) == "Ready" &&
               kube::text_at(condition, {"status"}) == "True";
    });
}

// With this variable, the Topic Operator leaves some settings of topics alone.
bool restricts_topic_settings(const json& kafka) {
    const json& variables = kube::value_at(
        kafka, {"spec", "entityOperator", "template", "topicOperatorContainer", "env"});
    return std::ranges::any_of(variables, [](const json& variable) {
        return kube::text_at(variable, {"name"}) == "STRIMZI_ALTERABLE_TOPIC_CONFIG" &&
               kube::text_at(variable, {"value"}) != "ALL";
    });
}

}  // namespace

void check_member_in_effect(const Source& member, const Source& kafka, const Source& manager,
                            json& spec) {
    const std::optional<bool> applied = is_applied(member.value());
    if (member["kind"].text() == "KafkaUser") {
        // Without any status the input may be files, which a standalone User Operator has applied.
        const bool is_live = !kube::value_at(kafka.value(), {"status", "conditions"}).empty();
        if (!applied.value_or(manager.exists() || !is_live) ||
            annotation_of(member, "strimzi.io/pause-reconciliation").text() == "true") {
            member.lose(conversion::LossKind::authorization,
                        "Strimzi has not applied it, and it would replace the credentials and the "
                        "ACLs that the user has now; remove it from the input");
        }
        return;
    }
    if (const Source tiered = member["spec"]["config"]["remote.storage.enable"];
        lower_case(tiered.text()) == "true") {
        tiered.lose(conversion::LossKind::tiered_storage, conversion::kTieredStorageLoss);
        spec["managementPolicy"] = "Unmanaged";
    }
    if ((!applied.value_or(manager.exists()) || restricts_topic_settings(kafka.value())) &&
        !spec.contains("managementPolicy")) {
        spec["managementPolicy"] = "Unmanaged";
        member.note(
            "it is Unmanaged, because Strimzi may not have applied all of it; compare its config "
            "with the topic's before you remove managementPolicy");
    }
}

void import_topic(const Source& source, json& spec) {
    source["spec"].move_fields({"topicName", "partitions", "replicas"}, spec);
    import_topic_settings(source["spec"]["config"], spec);
    for (const auto& [key, value] :
         {std::pair("strimzi.io/managed", "false"), {"strimzi.io/pause-reconciliation", "true"}}) {
        if (annotation_of(source, key).take_text() == value) {
            spec["managementPolicy"] = "Unmanaged";
            annotation_of(source, key).note("became managementPolicy: Unmanaged");
        }
    }
    if (const Source name = source["spec"]["topicName"].or_else(source["metadata"]["name"]);
        is_kept_by_servers(name.text())) {
        spec["managementPolicy"] = "Unmanaged";
        spec["deletionPolicy"] = "Retain";
        name.note(
            fmt::format("{} is an internal topic, so it is Unmanaged; you can remove this resource",
                        name.text()));
    }
}

void import_user(const Source& source, json& spec) {
    import_authentication(source["spec"]["authentication"], spec);
    import_acls(source["spec"]["authorization"], spec);
    import_quotas(source["spec"]["quotas"], spec);
    import_metadata(source["spec"]["template"]["secret"]["metadata"], spec, {"secretTemplate"});
    if (const Source pause = annotation_of(source, "strimzi.io/pause-reconciliation");
        pause.take_text() == "true") {
        pause.drop(
            "a KafkaUser cannot be paused; remove the resource from the result if the operator "
            "must not manage this user");
    }
}

}  // namespace millrace::kube_operator::strimzi
