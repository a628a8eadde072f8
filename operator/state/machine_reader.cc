#include "operator/state/machine_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/json.h"
#include "operator/kube/json_text.h"
#include "operator/reconcile/model/scheduling.h"
#include "operator/resources/objects.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {
namespace {

using nlohmann::json;

std::map<std::string, std::string> string_members(const json& object) {
    std::map<std::string, std::string> members;
    if (object.is_object()) {
        for (const auto& [key, value] : object.items()) {
            members[key] = text_at(value, {});
        }
    }
    return members;
}

// Drivers of local disks have labels of their own, such as topology.topolvm.io/node.
bool names_machines(std::string_view key) {
    constexpr auto kNames = std::to_array<std::string_view>(
        {"hostname", "host", "node", "nodename", "node-name", "nodeid", "node-id"});
    return std::ranges::count(kNames, key.substr(key.rfind('/') + 1)) > 0;
}

// A requirement of a NodeSelectorTerm in the syntax of label selectors.
std::string label_requirement(const json& expression) {
    const std::string key = text_at(expression, {"key"});
    const std::string relation = text_at(expression, {"operator"});
    const auto values = to_vector<std::string>(
        value_at(expression, {"values"}), [](const json& value) { return text_at(value, {}); });
    if (relation == "In" || relation == "NotIn") {
        return fmt::format("{} {} ({})", key, relation == "In" ? "in" : "notin",
                           fmt::join(values, ","));
    }
    if (relation == "Gt" || relation == "Lt") {
        return fmt::format("{}{}{}", key, relation == "Gt" ? '>' : '<', fmt::join(values, ""));
    }
    return relation == "Exists" ? key : "!" + key;
}

}  // namespace

VolumeAffinity read_volume_affinity(const json& volume) {
    VolumeAffinity affinity{.is_local = true};
    for (const json& term :
         value_at(volume, {"spec", "nodeAffinity", "required", "nodeSelectorTerms"})) {
        std::vector<std::string> labels;
        std::vector<std::string> fields;
        bool is_local = false;
        for (const json& expression : value_at(term, {"matchExpressions"})) {
            labels.push_back(label_requirement(expression));
            is_local |= text_at(expression, {"operator"}) == "In" &&
                        names_machines(text_at(expression, {"key"}));
        }
        // The only field is metadata.name, and a requirement on it has one value.
        for (const json& expression : value_at(term, {"matchFields"})) {
            const bool is_in = text_at(expression, {"operator"}) == "In";
            for (const json& name : value_at(expression, {"values"})) {
                fields.push_back((is_in ? "metadata.name=" : "metadata.name!=") +
                                 text_at(name, {}));
            }
            is_local |= is_in;
        }
        affinity.terms.push_back({"", fmt::format("{}", fmt::join(labels, ",")),
                                  fmt::format("{}", fmt::join(fields, ","))});
        affinity.is_local &= is_local;
    }
    return affinity;
}

reconcile::MachineView read_machine(const json& node) {
    const json& ready = condition_of(node, "Ready");
    reconcile::MachineView view{
        .labels = string_members(value_at(node, {"metadata", "labels"})),
        .created =
            api::parse_time(text_at(node, {"metadata", "creationTimestamp"})).value_or(WallTime{}),
        .is_ready = text_at(ready, {"status"}) == "True",
        .is_silent = text_at(ready, {"reason"}) == "NodeStatusUnknown",
        .is_cordoned = kube::flag_at(node, {"spec", "unschedulable"})};
    for (const json& address : value_at(node, {"status", "addresses"})) {
        view.addresses.emplace(text_at(address, {"type"}), text_at(address, {"address"}));
    }
    return view;
}

void read_pod_machine(const json& pod, reconcile::PodView& view) {
    const auto annotation = [&pod](std::string_view name) {
        const std::string text = text_at(pod, {"metadata", "annotations", name});
        return string_members(text.empty() ? json() : json_or_null(text));
    };
    reconcile::PodMachine& machine = view.machine;
    machine.name = text_at(pod, {"spec", "nodeName"});
    machine.needs = annotation(resources::kAnnotationMachineNeeds);
    machine.values = annotation(resources::kAnnotationMachineValues);
    // A pod that was restored from a backup has the values of its former machine.
    const auto known = machine.values.find(resources::kMachineVariable);
    view.is_restart_requested |= !machine.needs.empty() && !machine.name.empty() &&
                                 known != machine.values.end() && known->second != machine.name;
    for (const json& volume : value_at(pod, {"spec", "volumes"})) {
        if (volume.contains("persistentVolumeClaim")) {
            machine.claims.push_back(text_at(volume, {"persistentVolumeClaim", "claimName"}));
        } else if (text_at(volume, {"name"}) == "data" && volume.contains("emptyDir")) {
            const json& asked =
                kube::value_at(pod, {"metadata", "annotations", resources::kAnnotationSizeLimit});
            view.size_limit = asked.is_string() ? asked.get<std::string>()
                                                : text_at(volume, {"emptyDir", "sizeLimit"});
        }
    }
    if (const json& scheduled = condition_of(pod, "PodScheduled");
        text_at(scheduled, {"status"}) == "False") {
        view.is_stranded = reconcile::names_volume_conflict(text_at(scheduled, {"message"}));
        if (machine.needs.contains(resources::kRackVariable) &&
            view.message.contains("Pod's node affinity")) {
            view.message += " Its Node needs the label in spec.rack.topologyKey.";
        }
    }
}

void read_claim_volume(const json& claim, reconcile::ClaimView& view) {
    view.volume_name = text_at(claim, {"spec", "volumeName"});
    view.capacity = text_at(claim, {"status", "capacity", "storage"});
    for (const char* name : {"volume.kubernetes.io/storage-provisioner",
                             "volume.beta.kubernetes.io/storage-provisioner"}) {
        if (view.provisioner.empty()) {
            view.provisioner = text_at(claim, {"metadata", "annotations", name});
        }
    }
    if (const json& resizing = condition_of(claim, "Resizing");
        text_at(resizing, {"status"}) == "True") {
        view.resizing_since = api::parse_time(text_at(resizing, {"lastTransitionTime"}));
    }
    // The states that end in Failed were renamed to Infeasible in Kubernetes 1.31.
    const std::string state = text_at(claim, {"status", "allocatedResourceStatuses", "storage"});
    if (state.ends_with("Infeasible") || state.ends_with("Failed")) {
        view.resize_error = state;
    }
    for (const char* type : {"ControllerResizeError", "NodeResizeError"}) {
        if (const json& error = condition_of(claim, type); text_at(error, {"status"}) == "True") {
            view.resize_error = fmt::format("{}: {:.300}", type, text_at(error, {"message"}));
        }
    }
}

}  // namespace millrace::kube_operator::server
