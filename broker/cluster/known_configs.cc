#include "broker/cluster/known_configs.h"

#include <fmt/ranges.h>

#include <algorithm>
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

// Throttles are the one kind of setting that changes with every reassignment, and they delete nothing.
bool differ_beyond_throttles(controller::ConfigMap a, controller::ConfigMap b) {
    const auto is_throttle = [](const auto& setting) {
        return setting.first.ends_with(".throttled.rate") ||
               setting.first == "replica.alter.log.dirs.io.max.bytes.per.second";
    };
    std::erase_if(a, is_throttle);
    std::erase_if(b, is_throttle);
    return a != b;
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

void KnownConfigs::begin_session(std::int32_t broker_id) {
    x_defaults = {{std::string(paths::kAllBrokersEntity), std::nullopt},
                  {paths::broker_entity(broker_id), std::nullopt}};
    // The last session may have ended before the topics were listed for a held default.
    x_needs_listing = !x_held.empty();
}

std::vector<std::string> KnownConfigs::defaults() const {
    return {x_defaults.begin()->first, x_defaults.rbegin()->first};
}

bool KnownConfigs::is_topic_or_defaults(const std::string& entity) const {
    return is_topic(entity) || x_defaults.contains(entity);
}

const controller::ConfigMap& KnownConfigs::of(const std::string& entity) const {
    const auto held = x_held.find(entity);
    return held == x_held.end() ? last_read(entity) : held->second;
}

const controller::ConfigMap& KnownConfigs::last_read(const std::string& entity) const {
    static const controller::ConfigMap kNone;
    const auto found = x_read.find(entity);
    return found == x_read.end() ? kNone : found->second;
}

bool KnownConfigs::take(const std::string& entity, const zk::Answer<zk::NodeData>& answer) {
    const auto defaults = x_defaults.find(entity);
    const bool is_defaults = defaults != x_defaults.end();
    const std::pair version(answer.error, answer.value.stat.mzxid);
    if (is_defaults && std::exchange(defaults->second, version) == version) {
        return false;
    }
    const controller::ConfigMap& before = last_read(entity);
    const auto stored = config_in(answer);
    controller::ConfigMap config = stored ? *stored : stand_in(entity, stored.error().message);
    if (stored && is_topic(entity)) {
        config = read_topic_config(entity, config, before);
    }
    const bool differs = config != before;
    // The znode of a new topic has not been written again.
    if (x_observer && stored && differs &&
        (!is_topic(entity) || (contains(entity) && answer.value.stat.version > 0))) {
        x_observer(entity, before, config);
    }
    if (is_defaults) {
        defaults_written(before, config);
    }
    // The controller needs the settings of a new topic at once, for the first election. A topic
    // that has a replica here is not new, even if its znode was missing.
    if (is_defaults ||
        (is_topic(entity) &&
         (contains(entity) ? differs : x_has_replica(entity.substr(kTopicPrefix.size()))))) {
        x_held.try_emplace(entity, before);
    }
    if (is_topic(entity) ? answer.error == zk::ErrorCode::no_node : config.empty()) {
        x_read.erase(entity);
    } else {
        x_read[entity] = std::move(config);
    }
    return !x_held.contains(entity);
}

// An unreadable znode may say that more records are to be kept, so none are deleted.
controller::ConfigMap KnownConfigs::stand_in(const std::string& entity,
                                             std::string_view why) const {
    controller::ConfigMap config = last_read(entity);
    if (!is_topic_or_defaults(entity)) {
        log_error("config", "settings of {}: {}; the present ones stay", entity, why);
        return config;
    }
    config["unclean.leader.election.enable"] = "false";
    if (is_topic(entity)) {
        stop_deletions(entity, why, config);
        return config;
    }
    log_error("config",
              "settings of {}: {}; retention and compaction delete nothing on this broker until "
              "the znode {} is corrected",
              entity, why, paths::config(entity));
    config["millrace.retention.hold"] = "true";
    for (const settings::DeletionSetting& setting : settings::kDeletionSettings) {
        config[std::string(setting.broker_name)] = setting.keeps_all;
    }
    return config;
}

// A held topic may have been read while the defaults were different, even if they are the same again.
void KnownConfigs::defaults_written(const controller::ConfigMap& before,
                                    const controller::ConfigMap& after) {
    x_checked.reset();
    mark_topics_stale(x_held);
    if (differ_beyond_throttles(before, after)) {
        mark_topics_stale(x_read);
        x_needs_listing = true;
    }
}

void KnownConfigs::mark_topics_stale(const Configs& among) {
    for (const auto& [entity, config] : among) {
        if (is_topic(entity)) {
            x_stale.insert(entity);
        }
    }
}

void KnownConfigs::mark_all_stale() {
    for (const auto& [entity, config] : x_read) {
        x_stale.insert(entity);
    }
    for (const auto& [entity, version] : x_defaults) {
        x_stale.insert(entity);
    }
}

std::vector<std::string> KnownConfigs::take_stale(std::size_t count_max) {
    std::vector<std::string> part;
    while (part.size() < count_max && !x_stale.empty()) {
        part.push_back(std::move(x_stale.extract(x_stale.begin()).value()));
    }
    return part;
}

void KnownConfigs::begin_check() {
    x_checked.emplace();
    for (const auto& [entity, in_force] : x_held) {
        x_checked->emplace(entity, last_read(entity));
    }
}

// A topic that has changed again during the check stays held, but with the value that was checked.
std::optional<std::vector<std::string>> KnownConfigs::end_check() {
    std::optional<Configs> checked = std::exchange(x_checked, std::nullopt);
    if (!checked) {
        return std::nullopt;
    }
    std::vector<std::string> changed;
    for (auto& [entity, config] : *checked) {
        if (config == last_read(entity)) {
            x_held.erase(entity);
        } else {
            x_held[entity] = std::move(config);
        }
        changed.push_back(entity);
    }
    return changed;
}

}  // namespace millrace::broker::server
