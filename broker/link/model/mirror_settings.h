// Which settings a mirror topic gets from its source, and how long it waits for them. Pure.
#pragma once

#include <string>
#include <vector>

#include "broker/api/call/config_entries.h"
#include "broker/api/call/services.h"
#include "lib/base/time.h"
#include "lib/kafka/configs.h"

namespace millrace::broker::link {

struct MirrorSettings {
    // Every setting that the link decides. One without a value is left to this cluster's default,
    // which equals the source's value.
    api::ConfigChanges values;
    std::vector<std::string> left_out;  // "name=value" of what differs from here and is not copied
};

// The values in force at the source count, because its defaults may differ from `defaults`. What
// decides on deletions is always set, and if the source does not tell it, nothing is deleted.
MirrorSettings mirror_settings(
    const std::vector<kafka::DescribeConfigsResponse::Resource::Config>& source,
    const std::vector<api::ConfigEntry>& defaults);

struct SettingsPlan {
    api::ConfigChanges changes;
    std::vector<std::string> differences;  // that stay
};

// What a client has set here stays, and the result is valid. If the link keeps what the source
// deletes, no change makes the mirror delete more.
SettingsPlan plan_settings(const api::ConfigChanges& source, settings::ConfigMap own,
                           const settings::TopicSettings& defaults, bool keeps_records);

// A topic is neither created nor promoted without its settings because of a passing failure. A
// source that refuses them holds nothing up, and one that never answers does so for a while only.
class SettingsWait {
 public:
    // Takes the outcome of an attempt, in which Errc::busy is a failure that may pass. Returns
    // whether the next attempt should be awaited.
    bool goes_on(const Status& attempt, Instant now);

 private:
    int x_failures = 0;  // in a row
    Instant x_failing_since;
};

}  // namespace millrace::broker::link
