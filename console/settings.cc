#include "console/settings.h"

#include <fmt/format.h>

#include <array>
#include <map>
#include <nlohmann/json.hpp>

#include "console/secrets.h"
#include "lib/base/java_values.h"

namespace millrace::console {
namespace {

// By the protocol's numbers.
constexpr std::array kSources{"default", "topic",  "broker",  "cluster", "file",
                              "default", "broker", "cluster", "group"};
constexpr std::int8_t kFileSource = 4;
constexpr std::int8_t kDefaultSource = 5;

std::string_view source_of(const Setting& setting) {
    const auto index = static_cast<std::size_t>(std::max<int>(setting.config_source, 0));
    return index < kSources.size() ? kSources.at(index) : "cluster";
}

std::optional<std::string> default_of(const Setting& setting) {
    for (const auto& synonym : setting.synonyms) {
        // A synonym such as log.retention.hours has another unit.
        const bool has_other_unit =
            synonym.name != setting.name &&
            (synonym.name.ends_with(".hours") || synonym.name.ends_with(".minutes"));
        if (synonym.source == kDefaultSource && !has_other_unit) {
            return synonym.value;
        }
    }
    return source_of(setting) == "default" ? setting.value : std::nullopt;
}

// A file that repeats a default value does not make the setting differ.
bool is_default(const Setting& setting) {
    return source_of(setting) == "default" ||
           (setting.config_source == kFileSource && setting.value &&
            setting.value == default_of(setting));
}

nlohmann::json setting_json(const Row& row) {
    const auto& setting = row.as<Setting>();
    const auto value = shown_value(setting, setting.value);
    return object({{"name", setting.name},
                   {"value", value},
                   {"default", shown_value(setting, default_of(setting))},
                   {"source", source_of(setting)},
                   {"is_default", is_default(setting)},
                   {"sensitive", setting.is_sensitive || value != setting.value},
                   {"read_only", setting.read_only}});
}

}  // namespace

kafka::Target SettingsOwner::target() const {
    return type == broker ? kafka::Target(kafka::BrokerId(java::parse_int32(name).value_or(-1)))
                          : kafka::AnyBroker{};
}

std::optional<std::string> shown_value(const Setting& setting,
                                       const std::optional<std::string>& value) {
    return setting.is_sensitive || (value && embeds_secret(*value)) ? std::nullopt : value;
}

std::optional<std::string> inherited_value(const Setting& setting, const SettingsOwner& owner) {
    for (const auto& synonym : setting.synonyms) {
        const auto source = static_cast<std::size_t>(std::max<int>(synonym.source, 0));
        if (source >= kSources.size() || std::string_view(kSources.at(source)) != owner.kind()) {
            return synonym.value;
        }
    }
    return std::nullopt;
}

void describe_settings(KafkaClient& link, const CallPtr& call, const SettingsOwner& owner,
                       std::function<void(const std::vector<Setting>&)> then) {
    if (owner.name.empty() || owner.name.size() > INT16_MAX) {
        return call->fail(Trouble::invalid, "Name a topic, a broker or a group.");
    }
    link.ask(admin::describe_configs({{{owner.type, owner.name}}}, true).to(owner.target()),
             [call, owner, then = std::move(then)](const auto* configs, const Trouble& trouble) {
                 if (trouble) {
                     return call->fail(trouble);
                 }
                 const Trouble refusal = kafka_trouble(configs->front().second);
                 if (!refusal) {
                     return then(*configs->front().second);
                 }
                 call->fail(
                     refusal.kind,
                     fmt::format("The settings of the {} {} cannot be read. {}", owner.kind(),
                                 owner.name, needing("DescribeConfigs", refusal).message));
             });
}

void show_settings(KafkaClient& link, const CallPtr& call) {
    SettingsOwner owner{call->has("broker")  ? SettingsOwner::broker
                        : call->has("group") ? SettingsOwner::group
                                             : SettingsOwner::topic,
                        {}};
    owner.name = call->text(owner.kind());
    describe_settings(link, call, owner, [call](const std::vector<Setting>& settings) {
        std::map<std::string_view, const Setting*> by_name;
        for (const Setting& setting : settings) {
            if (call->text("all") == "1" || !is_default(setting)) {
                by_name[setting.name] = &setting;
            }
        }
        std::vector<Row> rows;
        rows.reserve(by_name.size());
        for (const auto& [name, setting] : by_name) {
            rows.push_back({name, setting});
        }
        call->answer({{"settings", call->page(std::move(rows), setting_json)}});
    });
}

}  // namespace millrace::console
