#include "broker/link/model/mirror_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/text.h"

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

// A mirror that may use neither policy of the source deletes nothing.
api::ConfigChanges without_losses(api::ConfigChanges wanted, const log::LogConfig& present,
                                  bool keeps_records) {
    for (const auto& [name, limit] : {std::pair{"retention.ms", present.retention_ms},
                                      {"retention.bytes", present.retention_bytes},
                                      {"min.compaction.lag.ms", present.min_compaction_lag_ms}}) {
        const auto next = parse_integer<std::int64_t>(value_or(wanted, name, {}).value_or(""));
        if (keeps_records && next >= 0 && (limit < 0 || next < limit)) {
            wanted.erase(name);
        }
    }
    std::string& policy = *wanted.at("cleanup.policy");
    const bool may_delete = !keeps_records || present.cleanup_delete;
    const bool may_compact = (!keeps_records || present.cleanup_compact) &&
                             !(present.has_bucket && present.has_remote_storage);
    if (may_compact && policy.contains("compact")) {
        policy = may_delete ? policy : "compact";
    } else if (!std::exchange(policy, "delete").contains("delete") || !may_delete) {
        wanted["retention.ms"] = wanted["retention.bytes"] = "-1";
    }
    return wanted;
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

SettingsPlan plan_settings(const api::ConfigChanges& source, settings::ConfigMap own,
                           const settings::TopicSettings& defaults, bool keeps_records) {
    const auto local = words_of(value_or(own, std::string(settings::kLocalSettings), ""), ",");
    own = settings::read_stored_topic_values(own).readable;
    std::erase_if(own, [](const auto& one) { return !settings::find_topic_setting(one.first); });
    SettingsPlan plan{without_losses(source, settings::with_own(defaults, own).log, keeps_records),
                      {}};
    std::erase_if(plan.changes, [&](const auto& change) {
        return change.second == optional_value(own, change.first) ||
               std::ranges::count(local, change.first) > 0;
    });
    const auto try_out = [&](const api::ConfigChanges& changes) {
        const settings::ConfigMap next = api::after_changes(own, changes);
        const log::LogConfig log = settings::with_own(defaults, next).log;
        const bool is_valid =
            settings::read_topic_values(next) && (!log.has_bucket || settings::check_tiering(log));
        own = is_valid ? next : own;
        return is_valid;
    };
    if (!plan.changes.empty() && !try_out(plan.changes)) {
        std::erase_if(plan.changes, [&](const auto& change) { return !try_out({change}); });
    }
    for (const auto& [name, value] : source) {
        if (value != optional_value(own, name)) {
            plan.differences.push_back(fmt::format(
                "{} is {} here and {} at the source, {}", name, value_or(own, name, "the default"),
                value.value_or("the default"),
                std::ranges::count(local, name) > 0 ? "until you delete it here"
                                                    : "which would delete records or be invalid"));
            if (name.starts_with("retention.") && !keeps_records) {
                plan.differences.back() +=
                    ", but only --keep-log-start keeps what the source deletes";
            }
        }
    }
    return plan;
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
