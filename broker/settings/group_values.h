// The settings that a consumer group or a share group can override (config resource type 32), and
// the broker settings that give their defaults and bounds.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/group/group_config.h"
#include "broker/settings/config_map.h"
#include "lib/base/config.h"

namespace millrace::broker::settings {

struct GroupSetting {
    ConfigKey key;
    void (*into)(group::GroupConfig&, std::string_view) = nullptr;
    // The broker's settings for the default and the bounds; empty where the broker has none.
    std::string broker_name = {};
    std::string min_name = {};
    std::string max_name = {};
};

std::span<const GroupSetting> settings_of_groups();
// Errors: invalid_argument with Kafka's message, if groups have no such setting.
Result<const GroupSetting*> find_group_setting(std::string_view name);

// Checks a group's own settings, as a client wants them, against the bounds of the broker.
// Errors: invalid_argument with Kafka's message.
Status check_group_values(const ConfigMap& own, const Config& broker);

// The value in force: the group's own, moved into the broker's bounds, or the default if the group
// has none that can be read. A heartbeat interval that is not below the session timeout becomes a
// third of it: two changes that are valid on their own can lead to that.
std::string group_value(const GroupSetting& setting, const ConfigMap& own, const Config& broker);

group::GroupConfig fill_group(const ConfigMap& own, const Config& broker);
// Everything but by_group.
group::GroupConfigs fill_group_defaults(const Config& broker);

// Warnings about the broker's settings of groups. None of them prevents a start.
std::vector<std::string> group_default_warnings(const Config& broker);

}  // namespace millrace::broker::settings
