#include "broker/settings/table.h"

#include <algorithm>
#include <map>

#include "broker/settings/declarations.h"
#include "broker/settings/listener_limits.h"

namespace millrace::broker::settings {
namespace {

constexpr std::string_view kNoPlugin = "this broker knows no such setting";
constexpr std::string_view kRemoved =
    "Kafka 3.0 has removed it; use listeners and advertised.listeners";

// What stands in many files and means nothing to Kafka 3.9.
const std::vector<ConfigFamily>& families() {
    using enum KeyEffect;
    static const std::vector<ConfigFamily> kFamilies{
        {.prefix = "listener.name.*.ssl.", .doc = "TLS of one listener"},
        {.prefix = "listener.name.*.sasl.", .doc = "Logins of one listener or mechanism"},
        {.prefix = "listener.name.*.connections.max.reauth.ms", .doc = "How long its logins count"},
        {.prefix = "listener.name.*.principal.builder.class",
         .doc = "How its users get their names",
         .effect = refused,
         .note = "Java classes cannot be loaded, and users would get other names"},
        {.prefix = "listener.name.*.max.connections",
         .doc = "Connections of one listener at a time"},
        {.prefix = "listener.name.*.max.connection.creation.rate",
         .doc = "Connections that one listener accepts a second"},
        {.prefix = "listener.name.",
         .doc = "Settings of one listener",
         .effect = no_effect,
         .note =
             "no listener uses it: a listener has its own TLS, SASL and connection limits only"},
        {.prefix = "confluent.",
         .doc = "Settings of another server",
         .effect = no_effect,
         .note = kNoPlugin},
        {.prefix = "advertised.host.name",
         .doc = "Older setting",
         .effect = no_effect,
         .note = kRemoved},
        {.prefix = "advertised.port",
         .doc = "Older setting",
         .effect = no_effect,
         .note = kRemoved},
        {.prefix = "host.name", .doc = "Older setting", .effect = no_effect, .note = kRemoved},
        {.prefix = "port", .doc = "Older setting", .effect = no_effect, .note = kRemoved},
        {.prefix = "config.providers.*.class", .doc = "The class of a config provider"},
        {.prefix = "config.providers.*.param.", .doc = "The parameters of a config provider"},
        {.prefix = "config.providers.",
         .doc = "Other settings of a config provider",
         .effect = no_effect,
         .note = "a provider has only NAME.class and NAME.param.PARAMETER"},
        {.prefix = "config.providers", .doc = "The names of the config providers"},
    };
    return kFamilies;
}

// The number of an older name in the unit of the setting. All numbers below zero mean the same.
std::string in_unit(const OlderName& older, std::string_view text) {
    const std::optional<std::int64_t> number = java::parse_int64(text);
    if (older.factor == 1 || !number) {
        return std::string(text);
    }
    return *number < 0 ? "-1" : java::to_text(*number * older.factor);
}

ConfigKey key_named(const Setting& setting, std::string_view name) {
    return {.name = name,
            .type = setting.type,
            .default_value = setting.fallback,
            .doc = setting.doc,
            .min = setting.min,
            .max = setting.max,
            .allowed = setting.allowed,
            .accepts = setting.accepts,
            .effect = setting.effect,
            .note = setting.note};
}

std::string topic_fallback(const Setting& setting) {
    if (setting.fallback) {
        return std::string(*setting.fallback);
    }
    for (const OlderName& older : setting.older) {
        if (older.fallback) {
            return in_unit(older, *older.fallback);
        }
    }
    return "";
}

struct Table {
    std::vector<Setting> settings;
    std::vector<ConfigKey> keys;
    std::map<std::string_view, const Setting*> by_name;  // of brokers, older names too
    std::map<std::string_view, std::size_t> key_by_name;
    std::vector<TopicSetting> topics;
    ConfigSchema schema;

    Table() {
        for (auto* part : {cluster_settings, network_settings, log_settings, group_settings,
                           group_protocol_settings, security_settings, kraft_settings}) {
            append(settings, part());
        }
        for (const Setting& setting : settings) {
            add_keys(setting);
            if (!setting.topic_name.empty()) {
                topics.push_back({.setting = &setting,
                                  .key = key_named(setting, setting.topic_name),
                                  .fallback = topic_fallback(setting)});
            }
        }
        std::ranges::sort(topics, {}, [](const TopicSetting& each) { return each.key.name; });
        for (std::size_t i = 0; i < keys.size(); ++i) {
            key_by_name.emplace(keys[i].name, i);
        }
        schema = {.keys = keys, .families = families(), .keep_unknown = true};
    }
    Table(const Table&) = delete;
    Table& operator=(const Table&) = delete;

    void add_keys(const Setting& setting) {
        if (setting.name.empty()) {
            return;
        }
        keys.push_back(key_named(setting, setting.name));
        by_name.emplace(setting.name, &setting);
        for (const OlderName& older : setting.older) {
            keys.push_back({.name = older.name,
                            .type = older.type,
                            .default_value = older.fallback,
                            .doc = older.doc,
                            .min = older.min});
            by_name.emplace(older.name, &setting);
        }
    }
};

const Table& table() {
    static const Table kTable;
    return kTable;
}

}  // namespace

std::vector<Setting> without_effect(std::string_view note, const std::vector<Unused>& settings) {
    std::vector<Setting> all;
    for (const Unused& each : settings) {
        all.push_back({.name = each.name,
                       .type = each.type,
                       .fallback = each.fallback,
                       .change = each.change,
                       .doc = each.doc,
                       .effect = KeyEffect::no_effect,
                       .note = note});
    }
    return all;
}

void append(std::vector<Setting>& all, std::vector<Setting> more) {
    std::ranges::move(more, std::back_inserter(all));
}

std::span<const Setting> all_settings() {
    return table().settings;
}

const ConfigSchema& schema() {
    return table().schema;
}

const ConfigKey* find_key(std::string_view name) {
    const auto found = table().key_by_name.find(name);
    return found == table().key_by_name.end() ? nullptr : &table().keys[found->second];
}

Change change_of(std::string_view name) {
    const auto found = table().by_name.find(name);
    if (found != table().by_name.end()) {
        return found->second->name == name ? found->second->change : Change::at_start;
    }
    return name.starts_with("listener.name.") && !is_listener_limit(name) ? Change::for_one_broker
                                                                          : Change::any_time;
}

std::vector<std::string_view> names_of(std::string_view name) {
    const auto found = table().by_name.find(name);
    if (found == table().by_name.end()) {
        return {name};
    }
    std::vector<std::string_view> names{found->second->name};
    for (const OlderName& older : found->second->older) {
        names.push_back(older.name);
    }
    return names;
}

std::span<const TopicSetting> topic_settings() {
    return table().topics;
}

const TopicSetting* find_topic_setting(std::string_view name) {
    const auto name_of = [](const TopicSetting& each) { return each.key.name; };
    const auto at = std::ranges::lower_bound(table().topics, name, {}, name_of);
    return at == table().topics.end() || at->key.name != name ? nullptr : &*at;
}

std::optional<std::string> value_in_force(const Setting& setting, const Config& config) {
    if (config.is_set(setting.name)) {
        return config.text(setting.name);
    }
    for (const OlderName& older : setting.older) {
        if (config.is_set(older.name)) {
            return in_unit(older, config.text(older.name));
        }
    }
    const std::string fallback = topic_fallback(setting);
    return fallback.empty() && !setting.fallback ? std::nullopt : std::optional(fallback);
}

BrokerSettings fill(const Config& config) {
    BrokerSettings filled;
    for (const Setting& setting : all_settings()) {
        const auto value = value_in_force(setting, config);
        if (value && setting.into.broker != nullptr) {
            setting.into.broker(filled, *value);
        } else if (value && setting.into.topic != nullptr) {
            setting.into.topic(filled.topics, *value);
        }
    }
    filled.listener_limits = read_listener_limits(config).value_or(ListenerLimits{});
    // Tools compare these paths as text, and Kafka reports them without a slash at the end.
    for (std::string& path : filled.log_directories) {
        while (path.size() > 1 && path.ends_with('/')) {
            path.pop_back();
        }
    }
    settle(filled.topics);
    return filled;
}

void settle(TopicSettings& topic) {
    log::LogConfig& log = topic.log;
    for (std::int64_t* limit : {&log.timestamp_before_max_ms, &log.timestamp_after_max_ms}) {
        if (*limit == log::kNoLimit) {
            *limit = topic.timestamp_difference_max_ms;
        }
        if (*limit > kCenturyMs) {
            *limit = log::kNoLimit;  // they are added to the time of day
        }
    }
    log.compression_level = std::nullopt;
    if (log.compression == kafka::Codec::gzip) {
        log.compression_level = topic.gzip_level;
    } else if (log.compression == kafka::Codec::lz4) {
        log.compression_level = topic.lz4_level;
    } else if (log.compression == kafka::Codec::zstd) {
        log.compression_level = topic.zstd_level;
    }
}

}  // namespace millrace::broker::settings
