#include "operator/reconcile/cluster/live_settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "operator/reconcile/cluster/backup_settings.h"
#include "operator/reconcile/nodes/claim_marks.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;
using Settings = std::map<std::string, std::string>;

constexpr const char* kFile = "server.properties";

Settings settings_in(const std::string& file) {
    Settings settings;
    for (const Property& one : parse_properties(file).value_or(std::vector<Property>())) {
        settings[one.key] = one.value;
    }
    return settings;
}

Settings settings_of(const Node& node) {
    return settings_in(node.files.at(kFile));
}

// Whether both have the same value for the key, or both none.
bool agree_on(const std::string& key, const Settings& one, const Settings& other) {
    return one.contains(key) ? other.contains(key) && one.at(key) == other.at(key)
                             : !other.contains(key);
}

// The node with the file that its pod was started with; none when the pod differs in more than that.
std::optional<Node> as_started(const ClusterInput& input, Node node, const PodView& pod) {
    const auto stored = input.known.stored_settings.find(pod.name);
    if (node.settings_hash() != pod.settings_hash && stored != input.known.stored_settings.end()) {
        node.files[kFile] = stored->second;
    }
    return node.settings_hash() == pod.settings_hash ? std::optional(std::move(node))
                                                     : std::nullopt;
}

// Whether it is worth asking the broker. It takes num.network.threads at run time, but for new connections only; and it looks up
// ${…} only in its file.
bool may_be_live(const ClusterInput& input, const api::BrokerPool& pool, const std::string& key,
                 const std::string& value) {
    return (input.cluster.spec.config.contains(key) || pool.spec.config.contains(key) ||
            key == kBackupRetentionKey) &&
           key != "num.network.threads" && !key.contains(',') && !value.contains("${");
}

// What has to be set on top of the file. None when that cannot be enough: nothing takes a key out of the file.
std::optional<Settings> difference(const ClusterInput& input, const api::BrokerPool& pool,
                                   const Node& started, const Node& wanted) {
    Settings changed = settings_of(wanted);
    for (const auto& [key, value] : settings_of(started)) {
        const auto found = changed.find(key);
        if (found == changed.end()) {
            return std::nullopt;
        }
        if (found->second == value) {
            changed.erase(found);
        }
    }
    const bool may = std::ranges::all_of(changed, [&](const auto& entry) {
        return may_be_live(input, pool, entry.first, entry.second);
    });
    return may ? std::optional(std::move(changed)) : std::nullopt;
}

template <class Map>
std::string keys_of(const Map& map) {
    std::string keys;
    for (const auto& [key, value] : map) {
        keys += (keys.empty() ? "" : ",") + key;
    }
    return keys;
}

// Takes one step towards a broker that has these settings on top of its file, and no other of the operator's.
void converge(const ClusterInput& input, const Node& node, const Settings& wanted,
              LiveSettings& live, ClusterPlan& plan) {
    SettingsChange change(wanted.begin(), wanted.end());
    for (const std::string_view key : java::parse_list(live.keys)) {
        change.try_emplace(std::string(key));
    }
    live.is_pending = !wanted.empty();
    if (!live.hash.empty() || live.keys != keys_of(change)) {
        live.hash.clear();
        live.keys = keys_of(change);
        return;
    }
    const auto answer = input.answers.settings.find(node.id);
    if (answer == input.answers.settings.end()) {
        plan.requests.settings[node.id] = std::move(change);
        return;
    }
    live.is_pending = false;
    if (!answer->second.empty()) {
        live.restart_hash = node.settings_hash();
        return;
    }
    live.keys = keys_of(wanted);
    live.hash = wanted.empty() ? "" : node.settings_hash();
    if (!wanted.empty()) {
        plan.actions.emplace_back(
            Announce{false, "SettingsApplied",
                     fmt::format("{} has applied {} without a restart.", node.name(), live.keys)});
    }
}

// Null if the broker has not described its settings, or has no override of its own for the key.
const SettingLayers* find_override(const ClusterInput& input, const Node& node,
                                   const std::string& key) {
    const auto described = input.settings.find(node.id);
    if (described == input.settings.end()) {
        return nullptr;
    }
    const auto found = described->second.find(key);
    return found == described->second.end() || !found->second.own ? nullptr : &found->second;
}

// The keys of the status, and those that only the claim records and that the broker still has.
std::string recalled_keys(const ClusterInput& input, const Node& node,
                          const api::ClusterNode& record) {
    std::set<std::string> keys = own_override_keys(input, node);
    const auto listed = java::parse_list(record.status.live_keys);
    std::erase_if(keys, [&](const std::string& key) {
        return std::ranges::count(listed, key) == 0 && find_override(input, node, key) == nullptr;
    });
    return fmt::format("{}", fmt::join(keys, ","));
}

// Whether somebody has changed or removed an override that the broker had taken.
bool has_drifted(const ClusterInput& input, const Node& node, const Settings& wanted) {
    return input.settings.contains(node.id) && std::ranges::any_of(wanted, [&](const auto& entry) {
               const SettingLayers* layers = find_override(input, node, entry.first);
               return layers == nullptr ||
                      (!is_hidden(layers->type) &&
                       !is_same_value(layers->type, *layers->own, entry.second));
           });
}

LiveSettings decide_live_settings(const ClusterInput& input, const PoolNodes& pool,
                                  const Node& node, ClusterPlan& plan) {
    LiveSettings live{.node = node};
    const api::ClusterNode* record = find_record(input.nodes, node.name());
    if (record == nullptr) {
        return live;
    }
    const std::string wanted_hash = node.settings_hash();
    live.keys = recalled_keys(input, node, *record);
    const PodView* pod = find_pod(input.pods, node.name());
    if (pod == nullptr) {
        return live;
    }
    live.hash = record->status.live_hash;
    const bool is_outdated = pod->settings_hash != wanted_hash;
    if (pool.frozen || (!is_outdated && live.keys.empty())) {
        return live;
    }
    if (is_outdated && record->status.restart_hash == wanted_hash) {
        live.restart_hash = wanted_hash;
        return live;
    }
    const std::optional<Node> started = as_started(input, node, *pod);
    const std::optional<Settings> wanted =
        started ? difference(input, *pool.pool, *started, node) : std::nullopt;
    if (!wanted) {
        live.hash.clear();
        return live;
    }
    if (live.keys != record->status.live_keys || has_drifted(input, node, *wanted)) {
        live.hash.clear();
    }
    if (serves(*pod) && (!is_outdated || live.hash != wanted_hash)) {
        converge(input, node, *wanted, live, plan);
    }
    if (!is_outdated) {
        live.hash.clear();
    } else if (live.is_pending || live.hash == wanted_hash) {
        live.node = *started;
    }
    return live;
}

}  // namespace

std::set<std::string> own_override_keys(const ClusterInput& input, const Node& node) {
    const api::ClusterNode* record = find_record(input.nodes, node.name());
    std::set<std::string> keys;
    for (const std::string& list : {mark_of(input.known, node, kAnnotationLiveKeys),
                                    record == nullptr ? "" : record->status.live_keys}) {
        for (const std::string_view key : java::parse_list(list)) {
            keys.emplace(key);
        }
    }
    return keys;
}

LiveSettings plan_live_settings(const ClusterInput& input, const PoolNodes& pool, const Node& node,
                                ClusterPlan& plan) {
    LiveSettings live = decide_live_settings(input, pool, node, plan);
    // The claim forgets a key only while the broker describes its settings.
    std::set<std::string> keys =
        input.settings.contains(node.id) && find_record(input.nodes, node.name()) != nullptr
            ? std::set<std::string>()
            : own_override_keys(input, node);
    for (const std::string_view key : java::parse_list(live.keys)) {
        keys.emplace(key);
    }
    set_mark(input.known, node, kAnnotationLiveKeys, fmt::format("{}", fmt::join(keys, ",")),
             plan.actions);
    return live;
}

bool are_changes_tried(const ClusterInput& input, const Node& node) {
    const std::optional<Node> started = as_started(input, node, *find_pod(input.pods, node.name()));
    if (!started) {
        return false;
    }
    const Settings before = settings_of(*started);
    const Settings wanted = settings_of(node);
    Settings changed = before;
    changed.insert(wanted.begin(), wanted.end());
    std::erase_if(changed,
                  [&](const auto& entry) { return agree_on(entry.first, before, wanted); });
    return changed.empty() || std::ranges::any_of(input.pods, [&](const PodView& pod) {
               const auto stored = input.known.stored_settings.find(pod.name);
               if (!serves(pod) || stored == input.known.stored_settings.end()) {
                   return false;
               }
               const Settings other = settings_in(stored->second);
               return std::ranges::all_of(changed, [&](const auto& entry) {
                   return agree_on(entry.first, other, wanted);
               });
           });
}

}  // namespace millrace::kube_operator::reconcile
