#include "broker/settings/broker_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

#include "broker/settings/consistency.h"
#include "broker/settings/group_values.h"
#include "broker/settings/keep_records.h"
#include "broker/settings/listener_limits.h"
#include "broker/settings/password_encoder.h"
#include "lib/base/check.h"
#include "lib/base/java_values.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

namespace millrace::broker::settings {
namespace {

std::string origin_of(ConfigLayer layer) {
    return layer == ConfigLayer::broker ? "settings of this broker at run time"
                                        : "settings of all brokers at run time";
}

// Judges one setting by its declaration.
Result<Config> with_setting(const Config& base, const std::string& key, const std::string& value,
                            std::string origin) {
    return base.with(schema(),
                     {.name = "", .entries = {{key, value, 0}}, .origin = std::move(origin)});
}

Status refuse_all(std::string_view why, const std::vector<std::string_view>& keys) {
    return fail(Errc::invalid_argument, fmt::format("{}: Set({})", why, fmt::join(keys, ", ")));
}

// The settings of logins that the next one takes, also behind the prefix of a listener or of its mechanism. An address is not among
// them: who may change settings could have any file or URL read by the broker (CVE-2025-27817).
bool is_of_logins(std::string_view name) {
    if (name.ends_with(".connections.max.reauth.ms")) {
        return true;
    }
    const std::size_t dot = name.rfind(".sasl.");
    const ConfigKey* const key =
        find_key(dot == std::string_view::npos ? name : name.substr(dot + 1));
    return key != nullptr && key->name.starts_with("sasl.") && !key->name.ends_with(".url");
}

// The settings of one broker that need no restart: its listeners, logins, and the TLS settings of one listener.
bool is_reloaded(std::string_view name) {
    const ConfigKey* const key = find_listener_key(name);
    const bool is_of_tls = key != nullptr && key->name.contains("ssl.") &&
                           (change_of(key->name) == Change::for_one_broker ||
                            key->name == "ssl.principal.mapping.rules");
    return is_of_tls || is_of_logins(name) || name == "listeners" ||
           name == "advertised.listeners" || name == "listener.security.protocol.map";
}

// Whether earlier releases, which had no protocols of Kafka 4, did not check the value of a setting.
bool was_unchecked(std::string_view name) {
    constexpr std::array<std::string_view, 5> kPrefixes{
        "group.consumer.", "group.share.", "share.coordinator.", "add.partitions.to.txn.",
        "max.request.partition.size.limit"};
    return std::ranges::any_of(kPrefixes, [&](auto prefix) { return name.starts_with(prefix); });
}

// Whether the entry is an empty value of a setting that is not offered, or a negative flush interval.
bool means_unset(const Property& entry) {
    const ConfigKey* const key = find_key(entry.key);
    if (key != nullptr && key->effect == KeyEffect::refused && !key->default_value) {
        return java::trim(entry.value).empty();
    }
    return entry.key == "log.flush.interval.ms" && java::parse_int64(entry.value).value_or(0) < 0;
}

// Removes what makes max.connections.per.ip refuse every address.
ConfigMap without_address_lock(ConfigMap settings) {
    std::erase_if(settings, [](const auto& setting) {
        const auto& [key, value] = setting;
        return (key == "max.connections.per.ip" && java::parse_int32(value) == 0) ||
               (key == "max.connections.per.ip.overrides" && !value.contains(':'));
    });
    return settings;
}

// With 0 for one of these limits, not even the tool that would take it back could connect.
Status check_connection_limit(const std::string& key, const std::string& value) {
    if ((key == "max.connections" || key == "max.connection.creation.rate") &&
        java::parse_int32(value) == 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("Invalid {} 0: at run time it must be 1 or more", key));
    }
    return {};
}

}  // namespace

Result<Config> read_config(std::vector<ConfigSource> sources) {
    std::vector<std::string> warnings;
    for (ConfigSource& source : sources) {
        for (Property& entry : source.entries) {
            // As in Kafka, every negative retention time means that there is no limit.
            if (entry.key == "log.retention.ms" && java::parse_int64(entry.value).value_or(0) < 0) {
                entry.value = "-1";
            }
        }
        std::erase_if(source.entries, [&](const Property& entry) {
            if (means_unset(entry)) {
                warnings.push_back(fmt::format("{}={} is treated as not set", entry.key,
                                               entry.is_provided ? "" : entry.value));
                return true;
            }
            const Result<Config> alone =
                was_unchecked(entry.key)
                    ? Config().with(schema(), {source.name, {entry}, source.origin})
                    : Config();
            if (!alone) {
                warnings.push_back(alone.error().message + "; the setting is ignored");
            }
            return !alone;
        });
    }
    Config config = TRY(Config::build(schema(), sources));
    std::ranges::move(group_default_warnings(config), std::back_inserter(warnings));
    for (std::string& warning : warnings) {
        config.add_warning(std::move(warning));
    }
    return config;
}

std::string listener_prefix(std::string_view listener) {
    return lower_case(fmt::format("listener.name.{}.", listener));
}

const ConfigKey* find_listener_key(std::string_view name) {
    constexpr std::string_view kPrefix = "listener.name.";
    const std::size_t dot = name.find('.', kPrefix.size());
    return name.starts_with(kPrefix) && dot != std::string_view::npos
               ? find_key(name.substr(dot + 1))
               : nullptr;
}

bool is_dynamic(const ConfigValue& value) {
    return value.origin == origin_of(ConfigLayer::broker) ||
           value.origin == origin_of(ConfigLayer::all_brokers);
}

Status check_retention(const Config& config) {
    const auto names = names_of("log.retention.ms");
    const auto in_force =
        std::ranges::find_if(names, [&](std::string_view name) { return config.is_set(name); });
    if (in_force == names.end() || config.text(*in_force) != "0") {
        return {};
    }
    return fail(Errc::invalid_argument,
                fmt::format("{}: {}: 0 would delete all records at once; allowed: -1 for no limit, "
                            "or 1 and more",
                            config.values().find(*in_force)->second.origin, *in_force));
}

Status check_dynamic(const ConfigMap& settings, bool all_brokers) {
    std::vector<std::string_view> fixed;
    std::vector<std::string_view> personal;
    for (const auto& [key, value] : settings) {
        const Change change = change_of(key);
        if (change == Change::at_start) {
            fixed.push_back(key);
        } else if (change == Change::for_one_broker) {
            personal.push_back(key);
        }
    }
    if (!fixed.empty()) {
        return refuse_all("Cannot update these configs dynamically", fixed);
    }
    if (all_brokers && !personal.empty()) {
        return refuse_all(
            "Cannot update these configs at default cluster level, broker id must be specified",
            personal);
    }
    std::erase_if(personal, is_reloaded);
    if (!personal.empty() && std::ranges::all_of(personal, [](std::string_view key) {
            return key.starts_with("ssl.");
        })) {
        return refuse_all(
            "These security configs can be dynamically updated only per-listener using the listener prefix",
            personal);
    }
    if (!personal.empty()) {
        return fail(Errc::unsupported,
                    fmt::format("this release reads {} at start only: change the broker's file and "
                                "start it again",
                                fmt::join(personal, ", ")));
    }
    const Config nothing;
    for (const auto& [key, value] : settings) {
        const auto passed = with_setting(nothing, key, value, "Invalid value");
        if (!passed) {
            return fail(Errc::invalid_argument, passed.error().message);
        }
        TRY(check_retention(*passed));
        TRY(read_listener_limits(*passed));
        TRY(check_connection_limit(key, value));
    }
    return {};
}

BrokerConfig::BrokerConfig(Config file)
    : x_file(std::move(file)),
      x_in_force(x_file),
      x_values(fill(x_in_force)),
      x_groups(fill_group_defaults(x_in_force)) {}

std::vector<std::string> BrokerConfig::set_dynamic(ConfigMap for_all, ConfigMap own) {
    x_for_all = std::move(for_all);
    x_own = std::move(own);
    std::vector<std::string> remarks;
    x_in_force = layered(x_for_all, x_own, remarks);
    if (refuses_every_address(x_in_force)) {
        x_in_force = layered(without_address_lock(x_for_all), without_address_lock(x_own));
        remarks.emplace_back(
            "settings at run time: max.connections.per.ip=0 without "
            "max.connections.per.ip.overrides is left out, because nobody could connect; correct "
            "it with kafka-configs.sh");
    }
    x_values = fill(x_in_force);
    x_groups = fill_group_defaults(x_in_force);
    for (const auto& [group_id, overrides] : x_group_overrides) {
        x_groups.by_group[group_id] = fill_group(overrides, x_in_force);
    }
    return remarks;
}

void BrokerConfig::set_group(const std::string& group_id, const ConfigMap& own) {
    if (own.empty()) {
        x_group_overrides.erase(group_id);
        x_groups.by_group.erase(group_id);
        return;
    }
    if (std::exchange(x_group_overrides[group_id], own) != own) {
        if (const Status valid = check_group_values(own, x_in_force); !valid) {
            log_warning(
                "config",
                "settings of group {:.200}: {}; kafka-configs.sh --describe --all shows the values in force",
                group_id, valid.error().message);
        }
    }
    x_groups.by_group[group_id] = fill_group(own, x_in_force);
}

Config BrokerConfig::layered(const ConfigMap& for_all, const ConfigMap& own) const {
    std::vector<std::string> unused;
    return layered(for_all, own, unused);
}

Config BrokerConfig::layered(const ConfigMap& for_all, const ConfigMap& own,
                             std::vector<std::string>& remarks) const {
    Config config = x_file;
    overlay(config, for_all, ConfigLayer::all_brokers, remarks);
    overlay(config, own, ConfigLayer::broker, remarks);
    return config;
}

void BrokerConfig::overlay(Config& config, const ConfigMap& settings, ConfigLayer layer,
                           std::vector<std::string>& remarks) const {
    for (const auto& [key, stored] : settings) {
        std::string value = stored;
        Status passes = check_dynamic({{key, stored}}, layer == ConfigLayer::all_brokers);
        if (passes && is_password(key)) {
            const auto decoded = decode_password(x_file, stored);
            passes = decoded ? Status() : fail(decoded.error());
            value = decoded ? decoded->password : "";
        }
        const auto* const deletion =
            std::ranges::find(kDeletionSettings, key, &DeletionSetting::broker_name);
        if (!passes && deletion != kDeletionSettings.end()) {
            value = deletion->keeps_all;
            remarks.push_back(fmt::format("{}: {} deletes no records until it is corrected: {}",
                                          origin_of(layer), key, passes.error().message));
        } else if (!passes && key == "millrace.retention.hold") {
            value = "true";
            remarks.push_back(fmt::format("{}: {} counts as true until it is corrected: {}",
                                          origin_of(layer), key, passes.error().message));
        } else if (!passes) {
            remarks.push_back(fmt::format("{}: {} is left out: {}", origin_of(layer), key,
                                          passes.error().message));
            continue;
        }
        Result<Config> with = with_setting(config, key, value, origin_of(layer));
        CHECK(with.has_value(), "it has passed the same check before");
        std::ranges::copy(with->warnings(), std::back_inserter(remarks));
        config = std::move(*with);
    }
}

std::vector<LayeredValue> BrokerConfig::layers_of(std::string_view key) const {
    const std::vector<std::string_view> names = names_of(key);
    std::vector<LayeredValue> values;
    const auto add = [&](const ConfigMap& layer, ConfigLayer number) {
        for (const std::string_view name : names) {
            if (const auto set = layer.find(std::string(name)); set != layer.end()) {
                values.push_back({set->first, set->second, number});
            }
        }
    };
    add(x_own, ConfigLayer::broker);
    add(x_for_all, ConfigLayer::all_brokers);
    ConfigMap file;
    ConfigMap defaults;
    for (const std::string_view name : names) {
        if (x_file.is_set(name)) {
            file.emplace(name, x_file.text(name));
        }
        const ConfigKey* declared = find_key(name);
        if (declared != nullptr && declared->default_value) {
            defaults.emplace(name, *declared->default_value);
        }
    }
    add(file, ConfigLayer::file);
    add(defaults, ConfigLayer::fallback);
    values.erase(values.begin(), std::ranges::find(values, key, &LayeredValue::name));
    return values;
}

}  // namespace millrace::broker::settings
