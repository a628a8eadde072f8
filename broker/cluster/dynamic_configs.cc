#include "broker/cluster/dynamic_configs.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "broker/api/call/config_entries.h"
#include "broker/cluster/coordinator_errors.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/keep_records.h"
#include "broker/settings/topic_values.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

namespace paths = controller::paths;

namespace {

constexpr std::string_view kTopicPrefix = "topics/";
constexpr Duration kRetry = 500ms;
// The client refuses every request, also the controller's, once too many are outstanding.
constexpr std::size_t kReloadsAtOnce = 1'000;
// As Kafka: every broker has seen a notice by then.
constexpr std::int64_t kNoticeAgeMaxMs = 15LL * 60 * 1000;

std::string notice_path(const std::string& name) {
    return std::string(paths::kConfigChanges) + "/" + name;
}

// The cversion counts creations and deletions, and every child that is gone had one of each.
std::uint32_t creations_between(const zk::Stat& before, const zk::Stat& after) {
    const auto twice = [](const zk::Stat& stat) {
        return static_cast<std::uint32_t>(stat.cversion) +
               static_cast<std::uint32_t>(stat.num_children);
    };
    return (twice(after) - twice(before)) / 2;
}

// With zookeeper.set.acl Java brokers hide the znodes of users, which hold credentials.
void warn_unreadable(const std::string& entity) {
    log_warning(
        "config",
        "the ACL of {} does not let this broker read it; its settings and credentials do not count here",
        paths::config(entity));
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
    if (entity.starts_with(kTopicPrefix)) {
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

}  // namespace

DynamicConfigs::DynamicConfigs(runtime::Loop& loop,
                               std::function<void(const std::string&)> on_change)
    : x_loop(loop), x_on_change(std::move(on_change)), x_session(std::make_shared<int>()) {}

void DynamicConfigs::attach(zk::Client& client, std::int32_t broker_id,
                            std::function<void()> on_loaded) {
    detach();
    x_client = &client;
    x_broker_id = broker_id;
    x_is_reload_due = false;
    x_notices.clear();
    // A topic whose read was lost with the session is new again.
    std::erase_if(x_topics, [this](const auto& listed) {
        return !x_configs.contains(paths::topic_entity(listed.first));
    });
    const Loading loading = begin_loading([this, on_loaded = std::move(on_loaded)] {
        when_applied([session = std::weak_ptr(x_session), on_loaded] {
            if (!session.expired()) {
                on_loaded();
            }
        });
    });
    read_notices(false, nullptr);
    reload(loading);
    read_topics(loading, hold_changes());
}

void DynamicConfigs::reload(const Loading& loading) {
    std::vector<std::string> entities{std::string(paths::kAllBrokersEntity),
                                      paths::broker_entity(x_broker_id)};
    for (const auto& [entity, config] : x_configs) {
        if (entity.starts_with(kTopicPrefix) || api::is_sparse_entity(entity)) {
            entities.push_back(entity);
        }
    }
    load_in_parts(std::move(entities), loading);
    for (const char* folder : {"users", "clients", "ips", "groups"}) {
        read_folder(folder, loading);
    }
}

void DynamicConfigs::load_in_parts(std::vector<std::string> entities, const Loading& loading) {
    const auto end =
        entities.begin() + static_cast<std::ptrdiff_t>(std::min(entities.size(), kReloadsAtOnce));
    const std::vector<std::string> part(entities.begin(), end);
    entities.erase(entities.begin(), end);
    const Loading hold = begin_loading(
        [this, loading, whole = hold_changes(), rest = std::move(entities)]() mutable {
            if (!rest.empty()) {
                load_in_parts(std::move(rest), loading);
            }
        });
    for (const std::string& entity : part) {
        load(entity, loading, hold);
    }
}

// The last owner to let go calls back.
DynamicConfigs::Loading DynamicConfigs::begin_loading(std::function<void()> then) const {
    return {new std::function<void()>(std::move(then)),
            [session = std::weak_ptr(x_session)](std::function<void()>* done) {
                const std::unique_ptr<std::function<void()>> owned(done);
                if (!session.expired()) {
                    (*owned)();
                }
            }};
}

// A default and a topic's own value may both have changed, and one without the other could delete
// records. So no change is applied while an earlier one may be missing.
DynamicConfigs::Loading DynamicConfigs::hold_changes() {
    Loading hold = x_hold.lock();
    if (hold == nullptr) {
        hold = begin_loading([this] {
            std::ranges::for_each(std::exchange(x_held_changes, {}), std::ref(x_on_change));
            end_waiting();
        });
        x_hold = hold;
    }
    return hold;
}

// A znode that is forbidden or missing may stay so forever, so its read holds nothing.
DynamicConfigs::Loading DynamicConfigs::hold_for_retry(zk::ErrorCode error) {
    using enum zk::ErrorCode;
    const bool is_passing = is_transient(error) || error == session_expired || error == auth_failed;
    return is_passing ? hold_changes() : nullptr;
}

void DynamicConfigs::when_applied(std::function<void()> then) {
    if (x_hold.expired()) {
        then();
    } else {
        x_waiting.push_back(std::move(then));
    }
}

void DynamicConfigs::end_waiting() {
    for (const std::function<void()>& then : std::exchange(x_waiting, {})) {
        then();
    }
}

void DynamicConfigs::load_all(const std::vector<std::string>& entities,
                              std::function<void()> then) {
    if (entities.empty()) {
        then();
        return;
    }
    if (x_client == nullptr) {
        return;
    }
    const Loading loading = begin_loading(std::move(then));
    for (const std::string& entity : entities) {
        load(entity, loading);
    }
}

void DynamicConfigs::detach() {
    x_client = nullptr;
    x_session = std::make_shared<int>();
    x_hold.reset();  // the held changes wait for the next session
    end_waiting();
}

void DynamicConfigs::refresh(const std::string& entity, std::function<void()> then) {
    if (x_client == nullptr) {
        then();
        return;
    }
    x_client->get_data(
        paths::config(entity), {},
        [this, entity, then = std::move(then)](const zk::Answer<zk::NodeData>& answer) {
            take(entity, answer);
            if (answer.ok() || answer.error == zk::ErrorCode::no_node) {
                when_applied(then);
            } else {
                then();
            }
        });
}

// A session's events and answers come in order. A change arrives in four steps, each asked for when the one before has come: the watch
// event, the list of notices, the notice, the settings. So it is in force after four round trips, however many entities there are.
void DynamicConfigs::catch_up(std::function<void()> then) {
    after_round_trips(4, std::move(then));
}

void DynamicConfigs::after_round_trips(int count, std::function<void()> then) {
    if (count == 0 || x_client == nullptr) {
        when_applied(std::move(then));
        return;
    }
    x_client->get_data(
        paths::kConfigChanges, {},
        [this, count, then = std::move(then)](const zk::Answer<zk::NodeData>& answer) {
            if (answer.ok()) {
                after_round_trips(count - 1, then);
            } else {
                then();
            }
        });
}

const controller::ConfigMap& DynamicConfigs::of(const std::string& entity) const {
    static const controller::ConfigMap kNone;
    const auto found = x_configs.find(entity);
    return found == x_configs.end() ? kNone : found->second;
}

void DynamicConfigs::later(std::function<void()> read) {
    x_loop.run_after(kRetry, [this, session = std::weak_ptr(x_session), read = std::move(read)] {
        if (is_current(session)) {
            read();
        }
    });
}

void DynamicConfigs::read_topics(const Loading& loading, const Loading& hold) {
    const auto on_event = [this, session = std::weak_ptr(x_session)](const zk::WatchEvent&) {
        if (!is_current(session)) {
            return;
        }
        x_topics_pace.when_due([this, session] {
            if (is_current(session)) {
                read_topics(nullptr, nullptr);
            }
        });
    };
    x_client->get_children(paths::kTopicConfigs, on_event,
                           [this, loading, hold, session = std::weak_ptr(x_session)](
                               const zk::Answer<zk::NodeChildren>& answer) {
                               if (!is_current(session)) {
                                   return;
                               }
                               if (!answer.ok()) {
                                   later([this, loading, next = hold_for_retry(answer.error)] {
                                       read_topics(loading, next);
                                   });
                                   return;
                               }
                               take_topics(answer.value.names, loading, hold);
                           });
}

// Every new topic brings the list of all: a name that is known costs one look-up and no copy.
void DynamicConfigs::take_topics(const std::vector<std::string>& names, const Loading& loading,
                                 const Loading& hold) {
    ++x_listing;
    x_topics_pace.listed(names.size());
    for (const std::string& name : names) {
        const auto [listed, is_new] = x_topics.try_emplace(name);
        listed->second = x_listing;
        if (is_new) {
            load(paths::topic_entity(name), loading, hold);
        }
    }
    if (x_topics.size() == names.size()) {
        return;
    }
    std::erase_if(x_topics, [this](const auto& listed) {
        const bool is_gone = listed.second != x_listing;
        if (is_gone) {
            x_configs.erase(paths::topic_entity(listed.first));
        }
        return is_gone;
    });
}

void DynamicConfigs::read_folder(const std::string& folder, const Loading& loading) {
    const auto on_names = [this, folder, loading, session = std::weak_ptr(x_session)](
                              const zk::Answer<zk::NodeChildren>& answer) {
        if (!is_current(session) || answer.error == zk::ErrorCode::no_node) {
            return;
        }
        if (answer.error == zk::ErrorCode::no_auth) {
            warn_unreadable(folder);
            return;
        }
        if (!answer.ok()) {
            later([this, folder, loading] { read_folder(folder, loading); });
            return;
        }
        for (const std::string& name : answer.value.names) {
            const std::string entity = fmt::format("{}/{}", folder, name);
            load(entity, loading);
            if (folder == "users") {
                read_folder(entity + "/clients", loading);
            }
        }
    };
    x_client->get_children(paths::config(folder), {}, on_names);
}

void DynamicConfigs::load(const std::string& entity, const Loading& loading, const Loading& hold) {
    x_client->get_data(
        paths::config(entity), {},
        [this, entity, loading, hold,
         session = std::weak_ptr(x_session)](const zk::Answer<zk::NodeData>& answer) {
            if (!is_current(session)) {
                return;
            }
            if (answer.ok() || answer.error == zk::ErrorCode::no_node) {
                take(entity, answer);
            } else if (answer.error == zk::ErrorCode::no_auth && api::is_sparse_entity(entity)) {
                warn_unreadable(entity);
            } else {
                later([this, entity, loading, next = hold_for_retry(answer.error)] {
                    load(entity, loading, next);
                });
            }
        });
}

void DynamicConfigs::take(const std::string& entity, const zk::Answer<zk::NodeData>& answer) {
    if (answer.error == zk::ErrorCode::no_node) {
        if (!entity.starts_with(kTopicPrefix)) {
            tell_observer(entity, {});
        }
        x_configs.erase(entity);
        if (entity.starts_with(kTopicPrefix)) {
            x_topics.erase(entity.substr(kTopicPrefix.size()));
        }
        tell_change(entity);
        return;
    }
    if (!answer.ok()) {
        return;
    }
    auto config = controller::decode_config(answer.value.data);
    if (!config && (x_configs.contains(entity) || api::is_sparse_entity(entity))) {
        log_error("config", "settings of {}: {}; the present ones stay", entity,
                  config.error().message);
        return;
    }
    if (!config) {
        config = keeping_all_records(entity, config.error().message);
    }
    if (entity.starts_with(kTopicPrefix)) {
        config = read_topic_config(entity, *config, of(entity));
    }
    // The znode of a new topic has not been written again.
    if (!entity.starts_with(kTopicPrefix) ||
        (x_configs.contains(entity) && answer.value.stat.version > 0)) {
        tell_observer(entity, *config);
    }
    if (entity.starts_with(kTopicPrefix)) {
        x_configs[entity] = *config;
        x_topics.try_emplace(entity.substr(kTopicPrefix.size()));
    } else if (config->empty()) {
        x_configs.erase(entity);
    } else {
        x_configs[entity] = *config;
    }
    tell_change(entity);
}

void DynamicConfigs::tell_observer(const std::string& entity,
                                   const controller::ConfigMap& after) const {
    if (x_observer && of(entity) != after) {
        x_observer(entity, of(entity), after);
    }
}

void DynamicConfigs::tell_change(const std::string& entity) {
    if (!x_hold.expired() && !api::is_sparse_entity(entity)) {
        x_held_changes.insert(entity);
    } else {
        x_on_change(entity);
    }
}

void DynamicConfigs::read_notices(bool apply, const Loading& hold) {
    const auto on_event = [this, session = std::weak_ptr(x_session)](const zk::WatchEvent&) {
        if (is_current(session)) {
            read_notices(true, nullptr);
        }
    };
    x_client->get_children(
        paths::kConfigChanges, on_event,
        [this, apply, hold,
         session = std::weak_ptr(x_session)](const zk::Answer<zk::NodeChildren>& answer) {
            if (!is_current(session)) {
                return;
            }
            if (!answer.ok()) {
                // Settings that are read meanwhile may change before there is a watch.
                later([this, next = hold_for_retry(answer.error)] { read_notices(true, next); });
                return;
            }
            take_notices(answer.value, apply, hold);
        });
}

// Every change brings the list of all notices of the last 15 minutes. A known notice costs one
// look-up and no copy, because a burst of changes leaves tens of thousands.
void DynamicConfigs::take_notices(const zk::NodeChildren& listing, bool apply,
                                  const Loading& hold) {
    const zk::Stat before = std::exchange(x_notice_folder, listing.stat);
    const bool is_new_folder = before.czxid != listing.stat.czxid;
    if (is_new_folder) {
        x_notices.clear();  // its names start again
    }
    ++x_listing;
    const std::int64_t now = x_loop.wall_now().millis;
    std::set<std::string_view> fresh;
    for (const std::string& name : listing.names) {
        const auto [listed, is_new] = x_notices.try_emplace(name);
        listed->second.listing = x_listing;
        if (is_new) {
            fresh.insert(name);
        } else {
            drop_when_old(name, now - listed->second.made_ms);
        }
    }
    if (x_notices.size() > listing.names.size()) {
        std::erase_if(x_notices,
                      [this](const auto& listed) { return listed.second.listing != x_listing; });
    }
    if (apply && (is_new_folder || creations_between(before, listing.stat) > fresh.size())) {
        reload_soon();
    }
    for (const std::string_view name : fresh) {
        read_notice(std::string(name), apply, hold);
    }
}

void DynamicConfigs::read_notice(const std::string& name, bool apply, const Loading& hold) {
    x_notices[name].made_ms = x_loop.wall_now().millis;
    x_client->get_data(
        notice_path(name), {},
        [this, name, apply, hold,
         session = std::weak_ptr(x_session)](const zk::Answer<zk::NodeData>& answer) {
            if (!is_current(session)) {
                return;
            }
            if (answer.error == zk::ErrorCode::no_node) {
                if (apply) {
                    reload_soon();
                }
                return;
            }
            if (!answer.ok()) {
                later([this, name, apply, next = hold_for_retry(answer.error)] {
                    read_notice(name, apply, next);
                });
                return;
            }
            std::int64_t& made_ms = x_notices[name].made_ms;
            if (!apply) {
                made_ms = answer.value.stat.ctime;
                drop_when_old(name, x_loop.wall_now().millis - made_ms);
                return;
            }
            // Other brokers have yet to read a notice that has just appeared. It counts as new
            // by both clocks, because this one may be far ahead of the coordinator's or behind it.
            made_ms = std::max(made_ms, answer.value.stat.ctime);
            const auto entity = controller::decode_config_change(answer.value.data);
            if (!entity) {
                return;
            }
            if (entity->starts_with(kTopicPrefix) || *entity == paths::kAllBrokersEntity ||
                *entity == paths::broker_entity(x_broker_id) || api::is_sparse_entity(*entity)) {
                load(*entity, nullptr, hold);
            }
        });
}

// Nobody can tell what a lost notice was about. The delay lets one reading cover many of them.
void DynamicConfigs::reload_soon() {
    if (std::exchange(x_is_reload_due, true)) {
        return;
    }
    log_warning("config", "this broker may have missed a notice in {}; it reads all settings again",
                paths::kConfigChanges);
    later([this, hold = hold_changes()] {
        x_is_reload_due = false;
        reload(nullptr);
    });
}

void DynamicConfigs::drop_when_old(const std::string& name, std::int64_t age_ms) {
    if (age_ms > kNoticeAgeMaxMs) {
        // Another broker may be faster.
        x_client->remove(notice_path(name), zk::kAnyVersion, [](const auto&) {});
    }
}

}  // namespace millrace::broker::server
