#include "broker/cluster/known_configs.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "broker/metadata/zk_paths.h"
#include "broker/settings/keep_records.h"
#include "broker/settings/topic_values.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

namespace paths = controller::paths;

namespace {

bool is_topic(const std::string& entity) {
    return entity.starts_with(kTopicPrefix);
}

// The names are those of topics and of brokers, including the older ones and millrace.retention.hold.
bool keep_the_same_records(controller::ConfigMap a, controller::ConfigMap b) {
    const auto is_harmless = [](const auto& setting) {
        return std::ranges::none_of(
            std::array{"retention", "cleanup.policy", "compaction.lag", "unclean"},
            [&](const char* word) { return setting.first.contains(word); });
    };
    std::erase_if(a, is_harmless);
    std::erase_if(b, is_harmless);
    return a == b;
}

// The topic may keep its records longer than the broker's defaults would.
void stop_deletions(const std::string& entity, std::string_view why,
                    controller::ConfigMap& config) {
    log_error("config",
              "settings of {}: {}; retention and compaction are off for this topic until the "
              "znode {} is corrected",
              entity, why, paths::config(entity));
    config["cleanup.policy"] = "delete";
    config["retention.bytes"] = "-1";
    config["retention.ms"] = "-1";
}

// A value that cannot be read leaves the present one in force, which may be min.insync.replicas.
controller::ConfigMap read_topic_config(const std::string& entity,
                                        const controller::ConfigMap& config,
                                        const controller::ConfigMap& present) {
    settings::StoredTopicValues stored = settings::read_stored_topic_values(config);
    const auto is_unreadable = [&](const settings::DeletionSetting& setting) {
        const std::string name(setting.topic_name);
        return config.contains(name) && !stored.readable.contains(name);
    };
    const bool stops_deletions = std::ranges::any_of(settings::kDeletionSettings, is_unreadable);
    for (const auto& [name, value] : present) {
        if (config.contains(name)) {
            stored.readable.try_emplace(name, value);
        }
    }
    if (stops_deletions) {
        stop_deletions(entity, fmt::to_string(fmt::join(stored.remarks, "; ")), stored.readable);
    } else {
        for (const std::string& remark : stored.remarks) {
            log_warning("config", "settings of {}: {}; using the previous value or the default",
                        entity, remark);
        }
    }
    return std::move(stored.readable);
}

// What stands in for the unreadable znode of a topic, of this broker or of all brokers.
controller::ConfigMap keeping_all_records(const std::string& entity, std::string_view why) {
    controller::ConfigMap config;
    if (is_topic(entity)) {
        stop_deletions(entity, why, config);
        return config;
    }
    log_error("config",
              "settings of {}: {}; the broker's defaults for retention and compaction delete "
              "nothing until the znode {} is corrected",
              entity, why, paths::config(entity));
    for (const settings::DeletionSetting& setting : settings::kDeletionSettings) {
        config.emplace(setting.broker_name, setting.keeps_all);
    }
    return config;
}

Result<controller::ConfigMap> config_in(const zk::Answer<zk::NodeData>& answer) {
    if (answer.error == zk::ErrorCode::no_node) {
        return controller::ConfigMap();
    }
    if (!answer.ok()) {
        return fail(Errc::io_error,
                    fmt::format("the coordinators answer {}", zk::name_of(answer.error)));
    }
    return controller::decode_config(answer.value.data);
}

}  // namespace

const controller::ConfigMap& unknown_topic_config() {
    static const controller::ConfigMap kConfig{{"cleanup.policy", "delete"},
                                               {"retention.bytes", "-1"},
                                               {"retention.ms", "-1"},
                                               {"unclean.leader.election.enable", "false"}};
    return kConfig;
}

// The coordinators may have been restored, so a zxid of an earlier session proves nothing.
void KnownConfigs::begin_session(std::int32_t broker_id) {
    x_defaults[std::string(paths::kAllBrokersEntity)].mzxid = -1;
    x_defaults[paths::broker_entity(broker_id)].mzxid = -1;
    x_checked.reset();
}

std::vector<std::string> KnownConfigs::defaults() const {
    return x_defaults | std::views::keys | std::ranges::to<std::vector>();
}

std::vector<std::string> KnownConfigs::entities() const {
    return x_read | std::views::keys | std::ranges::to<std::vector>();
}

std::vector<std::string> KnownConfigs::unreadable() const {
    return x_unreadable | std::views::keys | std::ranges::to<std::vector>();
}

bool KnownConfigs::is_topic_or_defaults(const std::string& entity) const {
    return is_topic(entity) || x_defaults.contains(entity);
}

const controller::ConfigMap& KnownConfigs::of(const std::string& entity) const {
    static const controller::ConfigMap kNone;
    const auto found = x_read.find(entity);
    return found == x_read.end() ? kNone : found->second;
}

bool KnownConfigs::take_version(const std::string& entity, const Version& version) {
    if (const auto known = x_unreadable.find(entity);
        known != x_unreadable.end() && known->second == version) {
        return false;
    }
    // Writes that this broker has not seen may have changed a default and changed it back, and a
    // topic that is in doubt may have been read in between.
    if (const auto known = x_defaults.find(entity); known != x_defaults.end()) {
        const Version before = std::exchange(known->second, version);
        if (before == version) {
            return false;
        }
        const bool has_missed_writes = version.number > before.number + 1 ||
                                       (before.number >= 0 && version.czxid != before.czxid);
        if (has_missed_writes && (x_doubts_all || !x_doubted.empty())) {
            doubt(entity);
        }
    }
    return true;
}

bool KnownConfigs::take(const std::string& entity, const zk::Answer<zk::NodeData>& answer) {
    const zk::Stat& stat = answer.value.stat;
    const Version version{answer.error, stat.czxid, stat.mzxid, answer.ok() ? stat.version : -1};
    if (!take_version(entity, version)) {
        return false;
    }
    auto config = config_in(answer);
    if (!config) {
        take_unreadable(entity, version, config.error().message);
        return true;
    }
    if (is_topic(entity)) {
        config = read_topic_config(entity, *config, of(entity));
    }
    const bool was_unreadable = x_unreadable.erase(entity) > 0;
    if (was_unreadable) {
        log_info("config", "the znode {} can be read again", paths::config(entity));
    }
    // The znode of a new topic has not been written again.
    const bool is_new_topic = is_topic(entity) && !contains(entity);
    if (x_observer && *config != of(entity) &&
        (!is_topic(entity) || (!is_new_topic && stat.version > 0))) {
        x_observer(entity, of(entity), *config);
    }
    if (is_topic_or_defaults(entity) &&
        (was_unreadable || is_new_topic || !keep_the_same_records(of(entity), *config))) {
        doubt(entity);
    }
    if (is_topic(entity) ? answer.ok() : !config->empty()) {
        x_read[entity] = std::move(*config);
    } else {
        x_read.erase(entity);
    }
    return true;
}

void KnownConfigs::take_unreadable(const std::string& entity, const Version& version,
                                   std::string_view why) {
    if (!is_topic_or_defaults(entity)) {
        log_error("config", "settings of {}: {}; the present ones stay", entity, why);
        return;
    }
    x_unreadable[entity] = version;
    doubt(entity);
    if (version.error == zk::ErrorCode::ok && !contains(entity)) {
        x_read[entity] = keeping_all_records(entity, why);
        return;
    }
    log_error(
        "config",
        "settings of {}: {}; the present ones stay, but retention, compaction and automatic unclean "
        "elections are off for {} until the znode {} is corrected{}",
        entity, why, is_topic(entity) ? "this topic" : "all topics", paths::config(entity),
        is_refused(entity) ? ". Until then, a start of this broker waits" : "");
}

void KnownConfigs::forget(const std::string& entity) {
    x_read.erase(entity);
    x_unreadable.erase(entity);
}

void KnownConfigs::set_notices_hidden(bool are_hidden) {
    if (std::exchange(x_are_notices_hidden, are_hidden) == are_hidden) {
        return;
    }
    doubt_all();
    if (are_hidden) {
        log_error("config",
                  "this broker may not list {}, so it misses changes of settings; retention, "
                  "compaction and automatic unclean elections are off for all topics until the ACL "
                  "of that znode is corrected",
                  paths::kConfigChanges);
    } else {
        log_info("config", "the znode {} can be read again", paths::kConfigChanges);
    }
}

bool KnownConfigs::is_refused(const std::string& entity) const {
    const auto found = x_unreadable.find(entity);
    return found != x_unreadable.end() && found->second.error != zk::ErrorCode::ok;
}

bool KnownConfigs::is_in_doubt(const std::string& entity) const {
    return x_doubts_all || x_doubted.contains(entity) || x_unreadable.contains(entity);
}

void KnownConfigs::doubt_all() {
    x_doubts_all = x_needs_pass = true;
    x_doubted.clear();
    x_checked.reset();
}

void KnownConfigs::doubt(const std::string& entity) {
    if (!is_topic(entity)) {
        doubt_all();
    } else if (x_checked) {
        x_checked->erase(entity);
        x_doubted.insert(entity);
    } else if (!x_doubts_all) {
        x_doubted.insert(entity);
    }
}

bool KnownConfigs::needs_check() const {
    const auto is_unreadable = [this](const auto& entity) { return x_unreadable.contains(entity); };
    return (x_doubts_all || !x_doubted.empty()) && !x_are_notices_hidden &&
           std::ranges::none_of(x_defaults | std::views::keys, is_unreadable);
}

std::set<std::string> KnownConfigs::end_check() {
    std::optional<std::set<std::string>> checked = std::exchange(x_checked, std::nullopt);
    if (!checked) {
        return {};
    }
    x_doubts_all = false;
    for (const std::string& entity : *checked) {
        x_doubted.erase(entity);
    }
    return std::move(*checked);
}

}  // namespace millrace::broker::server
