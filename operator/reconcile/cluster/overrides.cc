#include "operator/reconcile/cluster/overrides.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

#include "lib/base/java_values.h"
#include "operator/api/config_field.h"
#include "operator/reconcile/cluster/live_settings.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

// The value that a broker would have without overrides.
struct Intended {
    std::string value;   // in the unit of the overridden key
    std::string source;  // such as "the spec has log.retention.hours=720"
    bool is_default = false;
};

struct Contradiction {
    bool is_harmless = true;  // false: the override deletes records that would be kept
    std::string text;

    auto operator<=>(const Contradiction&) const = default;
};

// The names of a setting, strongest first, each with the number of milliseconds in its unit.
std::vector<std::pair<std::string, std::int64_t>> synonyms_of(const std::string& key) {
    constexpr std::int64_t kMillisInMinute = 60'000;
    constexpr std::int64_t kMillisInHour = 3'600'000;
    if (!key.ends_with(".ms")) {
        return {{key, 1}};
    }
    const std::string stem = key.substr(0, key.rfind('.'));
    return {{key, 1}, {stem + ".minutes", kMillisInMinute}, {stem + ".hours", kMillisInHour}};
}

// look_up: returns the value that one source has under a name.
template <class LookUp>
std::optional<Intended> intended_by(std::string_view source, const std::string& key,
                                    LookUp look_up) {
    for (const auto& [name, factor] : synonyms_of(key)) {
        if (const std::optional<std::string> text = look_up(name)) {
            const auto count = factor == 1 ? std::nullopt : java::parse_int32(java::trim(*text));
            return Intended{count ? std::to_string(*count < 0 ? -1 : *count * factor) : *text,
                            fmt::format("{} {}={:.60}", source, name, *text)};
        }
    }
    return std::nullopt;
}

std::optional<Intended> intended_value(const api::ConfigEntries& spec,
                                       const BrokerSettings& settings, const std::string& key) {
    const auto in_layer = [&settings](std::optional<std::string> SettingLayers::* layer) {
        return [&settings, layer](const std::string& name) {
            const auto found = settings.find(name);
            return found == settings.end() ? std::nullopt : found->second.*layer;
        };
    };
    std::optional<Intended> found = intended_by("the spec has", key, [&spec](const auto& name) {
        return spec.contains(name) ? std::optional(spec.at(name)) : std::nullopt;
    });
    // Only the broker knows what a variable stands for.
    if (!found || found->value.contains("${")) {
        found = intended_by("the broker's file has", key, in_layer(&SettingLayers::file));
    }
    if (!found) {
        found = intended_by("the default is", key, in_layer(&SettingLayers::fallback));
        if (found) {
            found->is_default = true;
        }
    }
    return found;
}

bool keeps_less(std::string_view key, std::string_view value, std::string_view intended) {
    constexpr auto kLimits = std::to_array<std::string_view>(
        {"log.retention.ms", "log.retention.bytes", "log.cleaner.delete.retention.ms",
         "log.cleaner.min.compaction.lag.ms"});
    if (key == "log.cleanup.policy") {
        const auto policies = java::parse_list(intended);
        return std::ranges::any_of(java::parse_list(value), [&policies](std::string_view policy) {
            return std::ranges::count(policies, policy) == 0;
        });
    }
    const auto limit = [](std::string_view text) {
        const std::int64_t number = java::parse_int64(java::trim(text)).value_or(-1);
        return number < 0 ? std::numeric_limits<std::int64_t>::max() : number;
    };
    return std::ranges::count(kLimits, key) > 0 && limit(value) < limit(intended);
}

// scope: whose override it is. A setting that nobody has chosen counts only if records are lost.
std::optional<Contradiction> contradiction_of(const std::string& key, SettingType type,
                                              const std::string& value, const Intended& intended,
                                              std::string_view scope) {
    if (is_hidden(type)) {
        return intended.is_default
                   ? std::nullopt
                   : std::optional(Contradiction{
                         .text = fmt::format("{} replaces the password {:.100}", scope, key)});
    }
    const bool loses_records = keeps_less(key, value, intended.value);
    if (!loses_records && (intended.is_default || is_same_value(type, value, intended.value))) {
        return std::nullopt;
    }
    return Contradiction{!loses_records, fmt::format("{} is {:.100}={:.60}, but {}", scope, key,
                                                     value, intended.source)};
}

void add_contradictions(const ClusterInput& input, const api::BrokerPool& pool,
                        const resources::Node& node, std::set<Contradiction>& found) {
    api::ConfigEntries spec = pool.spec.config;
    spec.insert(input.cluster.spec.config.begin(), input.cluster.spec.config.end());
    const BrokerSettings& settings = input.settings.at(node.id);
    const std::set<std::string> own_keys = own_override_keys(input, node);
    for (const auto& [key, layers] : settings) {
        const bool is_foreign = layers.own && !own_keys.contains(key);
        // Reassignments set and remove the throttles.
        if ((!is_foreign && !layers.for_all) || layers.is_read_only || key == kRetentionHoldKey ||
            key.ends_with(".throttled.rate")) {
            continue;
        }
        const std::optional<Intended> intended = intended_value(spec, settings, key);
        const auto add = [&](const std::string& value, std::string_view scope) {
            if (auto one = contradiction_of(key, layers.type, value, *intended, scope)) {
                found.insert(std::move(*one));
            }
        };
        if (intended && is_foreign) {
            add(*layers.own, fmt::format("the override of broker {}", node.id));
        }
        // The operator's own override hides a cluster default only until the next restart.
        if (intended && layers.for_all) {
            add(*layers.for_all, "the dynamic cluster default");
        }
    }
}

api::Condition overridden_condition(const std::set<Contradiction>& found) {
    constexpr std::size_t kNamedMax = 3;
    std::string message;
    std::size_t named = 0;
    for (auto at = found.begin(); at != found.end() && named < kNamedMax; ++at, ++named) {
        message += at->text + "; ";
    }
    if (found.size() > named) {
        message += fmt::format("and {} more; ", found.size() - named);
    }
    return condition(kSettingsOverridden, true,
                     found.begin()->is_harmless ? "OverrideDiffers" : "RetentionShortened",
                     message +
                         "remove the override with `millrace configs --alter --entity-type "
                         "brokers --delete-config KEY` and --entity-name ID or --entity-default, "
                         "or put its value into spec.config");
}

}  // namespace

void report_overrides(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                      ClusterPlan& plan) {
    std::set<Contradiction> found;
    bool is_complete = true;
    for (const PoolNodes& pool : pools) {
        for (const resources::Node& node : pool.nodes) {
            const api::ClusterNode* record = find_record(input.nodes, node.name());
            if (input.settings.contains(node.id)) {
                add_contradictions(input, *pool.pool, node, found);
            } else if (record == nullptr || record->status.phase != "Lost") {
                is_complete = false;
            }
        }
    }
    if (found.empty()) {
        if (is_complete) {
            withdraw(plan.status.conditions, kSettingsOverridden);
        }
        return;
    }
    api::Condition now = overridden_condition(found);
    const api::Condition* before =
        api::find_condition(input.cluster.status.conditions, kSettingsOverridden);
    if (before != nullptr && !is_complete && now.reason != "RetentionShortened") {
        return;
    }
    // A new reason has its Event already, as for every condition.
    if (before != nullptr && before->reason == now.reason && before->message != now.message) {
        plan.actions.emplace_back(Announce{true, now.reason, now.message});
    }
    stamp(plan.status.conditions, std::move(now), input.cluster.metadata.generation,
          input.environment.now);
}

}  // namespace millrace::kube_operator::reconcile
