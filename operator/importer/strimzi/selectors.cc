#include "operator/importer/strimzi/selectors.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <optional>

#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

// Our labels for the pods that have one label of Strimzi. Empty if the label selects nothing more
// than the nodes of a cluster, and nullopt if it selects other pods.
std::optional<json> labels_for(const std::string& key, const json& value, const PodGroup& pods) {
    const std::string& cluster = pods.cluster;
    const bool is_name = key == "strimzi.io/name" || key == "app.kubernetes.io/name";
    const bool is_type = key == "strimzi.io/component-type";
    if ((is_name || is_type) && (value == cluster + "-zookeeper" || value == "zookeeper")) {
        return json{{resources::kLabelRole, "coordinator"}};
    }
    if ((key == "strimzi.io/broker-role" || key == "strimzi.io/controller-role") &&
        value == "true") {
        return json::object();
    }
    if (key == "strimzi.io/pool-name") {
        return pods.role == resources::Role::broker && value != "kafka"
                   ? json{{resources::kLabelPool, value}}
                   : json::object();
    }
    const bool is_own =
        ((is_name || is_type) && (value == cluster + "-kafka" || value == "kafka")) ||
        ((key == "strimzi.io/cluster" || key == "app.kubernetes.io/instance") &&
         value == cluster) ||
        (key == "app.kubernetes.io/part-of" && value == "strimzi-" + cluster) ||
        (key == "strimzi.io/kind" && value == "Kafka");
    return is_own ? std::optional(json::object()) : std::nullopt;
}

// The selector with our labels, or null if it has none of Strimzi's that can be translated.
json translated(const json& selector, const PodGroup& pods) {
    json labels = {{resources::kLabelCluster, pods.cluster},
                   {resources::kLabelRole, resources::name_of(pods.role)}};
    json result = selector.is_object() ? selector : json::object();
    result.erase("matchExpressions");
    bool has_changed = false;
    const auto replace = [&](const std::string& key, const json& value) {
        const std::optional<json> ours = labels_for(key, value, pods);
        labels.update(ours.value_or(json::object()));
        has_changed = has_changed || ours;
        return ours.has_value();
    };
    for (const auto& [key, value] : kube::value_at(selector, {"matchLabels"}).items()) {
        if (!replace(key, value)) {
            labels[key] = value;
        }
    }
    for (const json& expression : kube::value_at(selector, {"matchExpressions"})) {
        const json& values = kube::value_at(expression, {"values"});
        if (kube::text_at(expression, {"operator"}) != "In" || values.size() != 1 ||
            expression.size() != 3 ||
            !replace(kube::text_at(expression, {"key"}), values.front())) {
            result["matchExpressions"].push_back(expression);
        }
    }
    result["matchLabels"] = std::move(labels);
    return has_changed && !kube::to_text(result).contains("strimzi.io/") ? result : json();
}

}  // namespace

void translate_selectors(const Source& source, const PodGroup& pods, json& copy) {
    std::size_t index = 0;
    for (const Source& item : source.items()) {
        translate_selectors(item, pods, copy[index++]);
    }
    for (const std::string& key : source.keys()) {
        const Source part = source[key];
        if (key != "labelSelector") {
            translate_selectors(part, pods, copy[key]);
        } else if (json ours = translated(part.value(), pods); !ours.is_null()) {
            part.note(fmt::format("became {}", kube::to_text(ours)));
            copy[key] = std::move(ours);
        } else if (kube::to_text(part.value()).contains("strimzi.io/")) {
            part.note(
                "it selects Strimzi's pods only; use the labels millrace.dev/cluster and "
                "millrace.dev/role for brokers and coordinators");
        }
    }
}

}  // namespace millrace::kube_operator::strimzi
