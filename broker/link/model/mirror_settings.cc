#include "broker/link/model/mirror_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/settings/topic_values.h"

namespace millrace::broker::link {
namespace {

constexpr std::int8_t kSetForTopic = 1;  // a config_source
constexpr std::int8_t kKafkaDefault = 5;
constexpr int kSettingsAttemptsMin = 3;
constexpr Duration kSettingsWaitMin = 30s;

// They describe the source's brokers, and not its records.
bool belongs_to_source(std::string_view name) {
    return name == "min.insync.replicas" || name == "message.format.version" ||
           name.ends_with(".replication.throttled.replicas") || name.starts_with("remote.") ||
           name.starts_with("local.retention.");
}

bool decides_deletions(std::string_view name) {
    return name == "cleanup.policy" || name == "retention.ms" || name == "retention.bytes" ||
           name == "delete.retention.ms" || name == "min.compaction.lag.ms";
}

}  // namespace

MirrorSettings mirror_settings(
    const std::vector<kafka::DescribeConfigsResponse::Resource::Config>& source,
    const std::vector<api::ConfigEntry>& defaults) {
    MirrorSettings copied;
    for (const auto& entry : source) {
        const auto own = std::ranges::find(defaults, entry.name, &api::ConfigEntry::name);
        const std::string text = entry.value.value_or("");
        const Result<std::string> value = settings::read_topic_value(entry.name, text);
        const bool is_as_here = value && own != defaults.end() && own->value == *value;
        if (value && entry.value && !belongs_to_source(entry.name) &&
            (!value->empty() || !decides_deletions(entry.name))) {
            const bool is_set =
                !is_as_here || entry.config_source == kSetForTopic || decides_deletions(entry.name);
            copied.values[entry.name] = is_set ? std::optional(*value) : std::nullopt;
        } else if (!is_as_here && entry.value && entry.config_source != kKafkaDefault) {
            copied.left_out.push_back(fmt::format("{:.100}={:.100}", entry.name, text));
        }
    }
    if (!copied.values.contains("cleanup.policy") || !copied.values.contains("retention.ms") ||
        !copied.values.contains("retention.bytes")) {
        copied.values["cleanup.policy"] = "delete";
        copied.values["retention.ms"] = "-1";
        copied.values["retention.bytes"] = "-1";
    }
    return copied;
}

bool SettingsWait::goes_on(const Status& attempt, Instant now) {
    if (attempt || attempt.error().code != Errc::busy) {
        x_failures = 0;
        return false;
    }
    x_failing_since = x_failures == 0 ? now : x_failing_since;
    x_failures = std::min(x_failures + 1, kSettingsAttemptsMin);
    return x_failures < kSettingsAttemptsMin || now - x_failing_since < kSettingsWaitMin;
}

}  // namespace millrace::broker::link
