// The settings of topics, brokers and groups.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "console/call.h"
#include "console/kafka_client.h"
#include "lib/kafka/admin/cluster.h"

namespace millrace::console {

struct SettingsOwner {
    using Type = admin::ConfigType;
    using enum admin::ConfigType;

    Type type = topic;
    std::string name;

    const char* kind() const {
        return type == topic ? "topic" : type == broker ? "broker" : "group";
    }
    kafka::Target target() const;
};

using Setting = admin::ConfigEntry;

// Calls `then` with all settings of the owner, or fails the call.
void describe_settings(KafkaClient& link, const CallPtr& call, const SettingsOwner& owner,
                       std::function<void(const std::vector<Setting>&)> then);
// The value, or nothing if it is a secret.
std::optional<std::string> shown_value(const Setting& setting,
                                       const std::optional<std::string>& value);
// The value that applies once the owner's own is removed, if the broker has told it.
std::optional<std::string> inherited_value(const Setting& setting, const SettingsOwner& owner);

void show_settings(KafkaClient& link, const CallPtr& call);

}  // namespace millrace::console
