// Values of topics' settings: one reader for those of clients and for those that stand in the coordinators.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/settings/config_map.h"
#include "broker/settings/table.h"
#include "lib/base/result.h"

namespace millrace::broker::settings {

// Among the stored settings of a mirror topic, this name holds its state. Clients neither see nor
// change it.
inline constexpr std::string_view kMirrorSetting = "millrace.mirror";
// The names of the settings that clients have given a mirror topic. Its link leaves them alone.
inline constexpr std::string_view kLocalSettings = "millrace.mirror.local";
// A topic has this one while it is being restored. The value is the floor of its leader epochs.
inline constexpr std::string_view kRestoreSetting = "millrace.restore";
// Share groups write their dead letters only to topics with this setting.
inline constexpr std::string_view kDeadLetterSetting = "errors.deadletterqueue.group.enable";

// The value in its usual spelling, in which it is stored, shown and used: "5" for " +5", "true" for "True".
// Errors: invalid_argument with the message that Kafka's clients see for a key or a value that does not pass.
Result<std::string> read_topic_value(std::string_view name, std::string_view value);
// Like read_topic_value, for a setting whose declaration the caller has.
Result<std::string> read_client_value(const ConfigKey& key, std::string_view value);
// Reads all settings of a topic, and checks those that must agree with each other.
Result<ConfigMap> read_topic_values(const ConfigMap& topic);

// Checks the settings in force for a topic with remote.storage.enable. Errors: invalid_argument.
Status check_tiering(const log::LogConfig& topic);

struct StoredTopicValues {
    ConfigMap readable;                // in the usual spelling
    std::vector<std::string> remarks;  // one for each value that is left out
};
// What anyone may have written for a topic. A value that does not pass is left out, so that the default counts; keys that are not
// known are kept.
StoredTopicValues read_stored_topic_values(const ConfigMap& topic);

// The settings in force for a topic. topic: its own, in the usual spelling. defaults: those of the broker.
TopicSettings with_own(const TopicSettings& defaults, const ConfigMap& topic);

}  // namespace millrace::broker::settings
