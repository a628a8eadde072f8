#include "broker/cluster/settings_events.h"

#include <algorithm>

#include "broker/api/call/config_entries.h"
#include "broker/events/event.h"
#include "broker/metadata/zk_paths.h"
#include "broker/quota/entity.h"
#include "broker/settings/group_values.h"
#include "broker/settings/table.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"

namespace millrace::broker::server {
namespace {

constexpr events::Kind kSettingChanged{"setting_changed", "config", LogLevel::info,
                                       events::Weight::audit, true};
constexpr events::Kind kSettingRead{"setting_read", "config", LogLevel::info, events::Weight::audit,
                                    true};

constexpr std::size_t kUnreadWritesMax = 1000;

events::Subject subject_of_entity(const std::string& entity) {
    if (const std::string topics = controller::paths::topic_entity("");
        entity.starts_with(topics)) {
        return events::of_topic(entity.substr(topics.size()));
    }
    const auto group = api::group_of_entity(entity);
    return group ? events::of_group(*group) : events::of_cluster(entity);
}

// The value of a setting that is not known may be a secret. This includes SCRAM credentials.
bool has_public_value(const std::string& name) {
    for (const ConfigKey* key : {settings::find_key(name), settings::find_listener_key(name)}) {
        if (key != nullptr) {
            return key->type != KeyType::password;
        }
    }
    return settings::find_topic_setting(name) != nullptr ||
           settings::find_group_setting(name).has_value() ||
           std::ranges::count(quota::kKeys, name) > 0;
}

std::string describe_change(const std::string& name, const std::string* before,
                            const std::string* after) {
    if (!has_public_value(name)) {
        return name + (before == nullptr  ? " is set"
                       : after == nullptr ? " is deleted"
                                          : " has changed");
    }
    const auto shown = [](const std::string* value) {
        return value == nullptr ? "the default" : fmt::format("'{}'", unicode::excerpt(*value));
    };
    return fmt::format("{} has changed from {} to {}", name, shown(before), shown(after));
}

}  // namespace

void SettingsEvents::written(const std::string& entity, const Values& before, const Values& after,
                             const events::Asker& by) {
    if (x_written.size() >= kUnreadWritesMax) {
        x_written.clear();
    }
    x_written[entity] = after;
    report(entity, before, after, {.kind = kSettingChanged, .by = by});
}

void SettingsEvents::read(const std::string& entity, const Values& before, const Values& after) {
    if (const auto own = x_written.extract(entity); own.empty() || own.mapped() != after) {
        report(entity, before, after,
               {.kind = kSettingRead,
                .why = "a broker or a tool has written that to the coordinators"});
    }
}

void SettingsEvents::report(const std::string& entity, const Values& before, const Values& after,
                            events::Event event) const {
    event.subject = subject_of_entity(entity);
    auto names = key_set(before);
    names.merge(key_set(after));
    for (const std::string& name : names) {
        const std::string* old_value = find_value(before, name);
        const std::string* new_value = find_value(after, name);
        if (!name.starts_with(settings::kMirrorSetting) && name != settings::kRestoreSetting &&
            (old_value == nullptr || new_value == nullptr || *old_value != *new_value)) {
            event.what = describe_change(name, old_value, new_value);
            x_sink.emit(event);
        }
    }
}

}  // namespace millrace::broker::server
