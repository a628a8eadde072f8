#include "broker/cluster/dynamic_configs.h"

#include <algorithm>

#include "broker/api/call/config_entries.h"
#include "broker/cluster/coordinator_errors.h"
#include "broker/metadata/zk_paths.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

namespace paths = controller::paths;

namespace {

constexpr Duration kRetry = 500ms;
constexpr Duration kNoticePoll = 30s;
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

// Any other error may last forever, as that of a forbidden znode does.
bool is_passing(zk::ErrorCode error) {
    using enum zk::ErrorCode;
    return is_transient(error) || error == session_expired || error == auth_failed;
}

// With zookeeper.set.acl Java brokers hide the znodes of users, which hold credentials.
void warn_unreadable(const std::string& entity) {
    log_warning(
        "config",
        "the ACL of {} does not let this broker read it; its settings and credentials do not count here",
        paths::config(entity));
}

}  // namespace

DynamicConfigs::DynamicConfigs(runtime::Loop& loop,
                               std::function<void(const std::string&)> on_change,
                               std::function<void()> on_doubt)
    : x_loop(loop),
      x_on_change(std::move(on_change)),
      x_on_doubt(std::move(on_doubt)),
      x_session(std::make_shared<int>()) {}

void DynamicConfigs::attach(zk::Client& client, std::int32_t broker_id,
                            std::function<void()> on_loaded) {
    detach();
    x_client = &client;
    x_known.begin_session(broker_id);
    x_is_reload_due = x_is_polling = false;
    x_notices.clear();
    // A topic whose read was lost with the session is new again.
    std::erase_if(x_topics, [this](const auto& listed) {
        return !x_known.contains(paths::topic_entity(listed.first));
    });
    // Settings that were read in an earlier session are enough to go on with.
    const Loading loading = begin_loading([this, on_loaded = std::move(on_loaded)] {
        load_all(x_has_loaded ? std::vector<std::string>() : x_known.unreadable(),
                 [this, on_loaded] {
                     x_has_loaded = true;
                     on_loaded();
                 });
    });
    read_notices(false);
    poll_notices();
    read_topics(loading, false);
    pass(loading);
    read_folders(loading);
}

void DynamicConfigs::read_folders(const Loading& loading) {
    for (const char* folder : {"users", "clients", "ips", "groups"}) {
        read_folder(folder, loading);
    }
}

void DynamicConfigs::advance() {
    if (x_client == nullptr || !x_step.expired()) {
        return;
    }
    if (x_known.needs_pass()) {
        pass(nullptr);
    } else if (x_known.needs_check()) {
        x_known.begin_check();
        load_in_parts(x_known.defaults(), begin_step([this] {
                          std::ranges::for_each(x_known.end_check(), std::ref(x_on_change));
                          tell_doubt();
                      }));
    }
}

DynamicConfigs::Loading DynamicConfigs::begin_step(std::function<void()> then) {
    Loading step = begin_loading([this, then = std::move(then)] {
        then();
        advance();
    });
    x_step = step;
    return step;
}

void DynamicConfigs::pass(const Loading& loading) {
    const Loading step = begin_step([this, loading] {
        if (x_known.needs_pass() && x_known.doubts_all()) {
            log_limited(
                LogLevel::warning, "config", x_loop.now(),
                "the brokers' defaults change faster than this broker reads the settings of all topics; retention and compaction wait until that ends");
        }
    });
    load_in_parts(x_known.defaults(), begin_loading([this, step] {
                      x_known.begin_pass();
                      list_and_load(step);
                  }));
}

// If the listing is refused, the topics that are not known keep all their records.
void DynamicConfigs::list_and_load(const Loading& step) {
    const auto on_names = [this, step, session = std::weak_ptr(x_session)](
                              const zk::Answer<zk::NodeChildren>& answer) {
        if (!is_current(session)) {
            return;
        }
        if (is_passing(answer.error)) {
            later([this, step] { list_and_load(step); });
            return;
        }
        std::vector<std::string> entities = x_known.entities();
        for (const std::string& name : answer.value.names) {
            if (std::string entity = paths::topic_entity(name); !x_known.contains(entity)) {
                entities.push_back(std::move(entity));
            }
        }
        load_in_parts(std::move(entities), step);
    };
    x_client->get_children(paths::kTopicConfigs, {}, on_names);
}

const controller::ConfigMap& DynamicConfigs::of(const std::string& entity) const {
    const bool is_unknown = entity.starts_with(kTopicPrefix) && !x_known.contains(entity);
    return is_unknown ? unknown_topic_config() : x_known.of(entity);
}

void DynamicConfigs::warn_if_missing(const std::string& topic) const {
    const std::string entity = paths::topic_entity(topic);
    if (!x_known.doubts_all() && !x_known.contains(entity) && !x_known.is_refused(entity)) {
        log_limited(
            LogLevel::warning, "config", x_loop.now(),
            "the znode {} is missing; retention, compaction and automatic unclean "
            "elections are off for this topic. Set its cleanup.policy again first, and then "
            "retention.ms, retention.bytes and unclean.leader.election.enable",
            paths::config(entity));
    }
}

void DynamicConfigs::set_notices_hidden(bool are_hidden) {
    x_known.set_notices_hidden(are_hidden);
    tell_doubt();
    advance();
}

void DynamicConfigs::tell_doubt() {
    if (std::exchange(x_told_doubt, x_known.doubts_all()) != x_known.doubts_all()) {
        x_on_doubt();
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

void DynamicConfigs::load_all(const std::vector<std::string>& entities,
                              std::function<void()> then) {
    if (entities.empty()) {
        then();
        return;
    }
    if (x_client == nullptr) {
        return;
    }
    const Loading loading = begin_loading([this, refused = entities,
                                           then = std::move(then)]() mutable {
        std::erase_if(refused, [this](const auto& entity) { return !x_known.is_refused(entity); });
        if (refused.empty()) {
            then();
        } else {
            later([this, refused, then] { load_all(refused, then); });
        }
    });
    load_in_parts(entities, loading);
}

void DynamicConfigs::detach() {
    x_client = nullptr;
    x_session = std::make_shared<int>();
    x_step.reset();
}

void DynamicConfigs::refresh(const std::string& entity, std::function<void()> then) {
    if (x_client == nullptr) {
        then();
        return;
    }
    x_client->get_data(paths::config(entity), {},
                       [this, entity, then = std::move(then), session = std::weak_ptr(x_session)](
                           const zk::Answer<zk::NodeData>& answer) {
                           if (is_current(session) && !is_passing(answer.error)) {
                               take(entity, answer);
                           }
                           then();
                       });
}

// A session's events and answers come in order. A change arrives in four steps, each asked for when the one before has come: the watch
// event, the list of notices, the notice, the settings. So it is in force after four round trips, however many entities there are.
void DynamicConfigs::catch_up(std::function<void()> then) {
    after_round_trips(4, std::move(then));
}

void DynamicConfigs::after_round_trips(int count, std::function<void()> then) {
    if (count == 0 || x_client == nullptr) {
        then();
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

void DynamicConfigs::later(std::function<void()> read) {
    x_loop.run_after(kRetry, [this, session = std::weak_ptr(x_session), read = std::move(read)] {
        if (is_current(session)) {
            read();
        }
    });
}

// The first listing of a session leaves the loading to the pass that follows it.
void DynamicConfigs::read_topics(const Loading& loading, bool loads_new) {
    const auto on_event = [this, session = std::weak_ptr(x_session)](const zk::WatchEvent&) {
        if (!is_current(session)) {
            return;
        }
        x_topics_pace.when_due([this, session] {
            if (is_current(session)) {
                read_topics(nullptr, true);
            }
        });
    };
    x_client->get_children(paths::kTopicConfigs, on_event,
                           [this, loading, loads_new, session = std::weak_ptr(x_session)](
                               const zk::Answer<zk::NodeChildren>& answer) {
                               if (!is_current(session)) {
                                   return;
                               }
                               if (!answer.ok()) {
                                   later([this, loading] { read_topics(loading, true); });
                                   return;
                               }
                               take_topics(answer.value.names, loading, loads_new);
                           });
}

// Every new topic brings the list of all: a name that is known costs one look-up and no copy.
void DynamicConfigs::take_topics(const std::vector<std::string>& names, const Loading& loading,
                                 bool loads_new) {
    ++x_listing;
    x_topics_pace.listed(names.size());
    for (const std::string& name : names) {
        const auto [listed, is_new] = x_topics.try_emplace(name);
        listed->second = x_listing;
        if (is_new && loads_new) {
            load(paths::topic_entity(name), loading);
        }
    }
    if (x_topics.size() == names.size()) {
        return;
    }
    std::erase_if(x_topics, [this](const auto& listed) {
        const bool is_gone = listed.second != x_listing;
        if (is_gone) {
            x_known.forget(paths::topic_entity(listed.first));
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

void DynamicConfigs::load_in_parts(std::vector<std::string> entities, const Loading& loading) {
    const auto begin =
        entities.end() - static_cast<std::ptrdiff_t>(std::min(entities.size(), kReloadsAtOnce));
    const std::vector<std::string> part(begin, entities.end());
    entities.erase(begin, entities.end());
    const Loading answered = begin_loading([this, loading, rest = std::move(entities)]() mutable {
        if (!rest.empty()) {
            load_in_parts(std::move(rest), loading);
        }
    });
    for (const std::string& entity : part) {
        load(entity, answered);
    }
}

void DynamicConfigs::load(const std::string& entity, const Loading& loading) {
    const auto on_data = [this, entity, loading, session = std::weak_ptr(x_session)](
                             const zk::Answer<zk::NodeData>& answer) {
        if (!is_current(session)) {
            return;
        }
        if (is_passing(answer.error)) {
            later([this, entity, loading] { load(entity, loading); });
        } else {
            take(entity, answer);
        }
    };
    x_client->get_data(paths::config(entity), {}, on_data);
}

void DynamicConfigs::take(const std::string& entity, const zk::Answer<zk::NodeData>& answer) {
    const bool is_missing = answer.error == zk::ErrorCode::no_node;
    if (!answer.ok() && !is_missing && !x_known.is_topic_or_defaults(entity)) {
        warn_unreadable(entity);
        return;
    }
    if (entity.starts_with(kTopicPrefix) && is_missing) {
        x_topics.erase(entity.substr(kTopicPrefix.size()));
    } else if (entity.starts_with(kTopicPrefix)) {
        x_topics.try_emplace(entity.substr(kTopicPrefix.size()));
    }
    if (x_known.take(entity, answer)) {
        x_on_change(entity);
    }
    tell_doubt();
    poll_unreadable();
    advance();
}

// No notice announces the change of an ACL, and people correct a znode without one.
void DynamicConfigs::poll_unreadable() {
    if (x_is_polling || x_known.unreadable().empty()) {
        return;
    }
    x_is_polling = true;
    later([this] {
        load_in_parts(x_known.unreadable(), begin_loading([this] {
                          x_is_polling = false;
                          poll_unreadable();
                      }));
    });
}

// ZooKeeper ends a watch without an event if the ACL forbids the folder at that moment.
void DynamicConfigs::poll_notices() {
    x_loop.run_after(kNoticePoll, [this, session = std::weak_ptr(x_session)] {
        if (!is_current(session)) {
            return;
        }
        x_client->exists(
            paths::kConfigChanges, {}, [this, session](const zk::Answer<zk::Stat>& answer) {
                if (is_current(session) &&
                    (!answer.ok() || answer.value.cversion != x_notice_folder.cversion)) {
                    read_notices(true);
                }
            });
        poll_notices();
    });
}

void DynamicConfigs::read_notices(bool apply) {
    x_notice_watch = std::make_shared<int>();
    const auto on_event = [this, watch = std::weak_ptr(x_notice_watch)](const zk::WatchEvent&) {
        if (is_current(watch)) {
            read_notices(true);
        }
    };
    x_client->get_children(
        paths::kConfigChanges, on_event,
        [this, apply, session = std::weak_ptr(x_session),
         watch = std::weak_ptr(x_notice_watch)](const zk::Answer<zk::NodeChildren>& answer) {
            if (!is_current(session)) {
                return;
            }
            if (!is_passing(answer.error)) {
                set_notices_hidden(!answer.ok() && answer.error != zk::ErrorCode::no_node);
            }
            if (!answer.ok()) {
                // Settings that are read meanwhile may change before there is a watch.
                later([this, watch] {
                    if (!watch.expired()) {
                        read_notices(true);
                    }
                });
                return;
            }
            take_notices(answer.value, apply);
        });
}

// Every change brings the list of all notices of the last 15 minutes. A known notice costs one
// look-up and no copy, because a burst of changes leaves tens of thousands.
void DynamicConfigs::take_notices(const zk::NodeChildren& listing, bool apply) {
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
        read_notice(std::string(name), apply);
    }
}

void DynamicConfigs::read_notice(const std::string& name, bool apply) {
    x_notices[name].made_ms = x_loop.wall_now().millis;
    x_client->get_data(
        notice_path(name), {},
        [this, name, apply,
         session = std::weak_ptr(x_session)](const zk::Answer<zk::NodeData>& answer) {
            if (!is_current(session)) {
                return;
            }
            if (is_passing(answer.error)) {
                later([this, name, apply] { read_notice(name, apply); });
                return;
            }
            if (!answer.ok()) {
                if (apply) {
                    reload_soon();
                }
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
                reload_soon();
            } else if (x_known.is_topic_or_defaults(*entity) || api::is_sparse_entity(*entity)) {
                load(*entity, nullptr);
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
    later([this] {
        x_is_reload_due = false;
        x_known.require_pass();
        advance();
        read_folders(nullptr);
    });
}

void DynamicConfigs::drop_when_old(const std::string& name, std::int64_t age_ms) {
    if (age_ms > kNoticeAgeMaxMs) {
        // Another broker may be faster.
        x_client->remove(notice_path(name), zk::kAnyVersion, [](const auto&) {});
    }
}

}  // namespace millrace::broker::server
