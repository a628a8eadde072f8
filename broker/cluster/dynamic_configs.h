// The settings that the coordinators hold, of topics, groups, quota entities, this broker and all brokers: read at start, kept current by watches on
// new topics and by the notices of changes that every tool writes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "broker/metadata/zk_records.h"
#include "broker/network/listing_pace.h"
#include "lib/runtime/loop.h"
#include "lib/zk/client.h"

namespace millrace::broker::server {

// Entities are named as controller::paths::topic_entity and its like do.
class DynamicConfigs {
 public:
    // on_change is told of every entity whose settings were read. loop outlives the object.
    DynamicConfigs(runtime::Loop& loop, std::function<void(const std::string& entity)> on_change);

    // Reads everything, again after an earlier session, and watches; the client stays valid until detach. on_loaded runs once
    // all is read.
    void attach(zk::Client& client, std::int32_t broker_id, std::function<void()> on_loaded);
    void detach();

    // Reads one entity again; then runs in a later turn, or at once without a session.
    void refresh(const std::string& entity, std::function<void()> then);

    // Reads these until the coordinators have answered; then is dropped with the session.
    void load_all(const std::vector<std::string>& entities, std::function<void()> then);

    // then runs when every change that was announced before this call has been read, or when the coordinators fail to answer.
    void catch_up(std::function<void()> then);

    // The observer is told when settings differ from those known, except for a new or deleted topic.
    using Observer =
        std::function<void(const std::string& entity, const controller::ConfigMap& before,
                           const controller::ConfigMap& after)>;
    void observe(Observer observer) { x_observer = std::move(observer); }

    // Empty when the entity has none.
    const controller::ConfigMap& of(const std::string& entity) const;

 private:
    // Counts what is still to be read.
    using Loading = std::shared_ptr<std::function<void()>>;
    struct Notice {
        std::int64_t made_ms = 0;
        std::uint64_t listing = 0;  // the last one that had it
    };

    bool is_current(const std::weak_ptr<int>& session) const {
        return !session.expired() && x_client != nullptr;
    }
    Loading begin_loading(std::function<void()> then) const;
    // on_change is told of topics and brokers only when every copy of the result is gone.
    Loading hold_changes();
    Loading hold_for_retry(zk::ErrorCode error);
    // then runs when no change is held, or when the session ends.
    void when_applied(std::function<void()> then);
    void end_waiting();
    // Reads all entities except the topics that are not known yet.
    void reload(const Loading& loading);
    void reload_soon();
    void load_in_parts(std::vector<std::string> entities, const Loading& loading);
    // Reads later what the coordinators did not answer.
    void later(std::function<void()> read);
    void read_topics(const Loading& loading, const Loading& hold);
    void take_topics(const std::vector<std::string>& names, const Loading& loading,
                     const Loading& hold);
    // All entities in a folder below /config, and the clients of users.
    void read_folder(const std::string& folder, const Loading& loading);
    void after_round_trips(int count, std::function<void()> then);
    // Until the coordinators have answered. The hold is kept for one attempt.
    void load(const std::string& entity, const Loading& loading, const Loading& hold = nullptr);
    void take(const std::string& entity, const zk::Answer<zk::NodeData>& answer);
    void tell_observer(const std::string& entity, const controller::ConfigMap& after) const;
    void tell_change(const std::string& entity);
    void read_notices(bool apply, const Loading& hold);
    void take_notices(const zk::NodeChildren& listing, bool apply, const Loading& hold);
    void read_notice(const std::string& name, bool apply, const Loading& hold);
    void drop_when_old(const std::string& name, std::int64_t age_ms);

    runtime::Loop& x_loop;
    std::function<void(const std::string&)> x_on_change;
    Observer x_observer;
    zk::Client* x_client = nullptr;
    std::int32_t x_broker_id = -1;
    std::map<std::string, controller::ConfigMap> x_configs;
    // Topics whose settings are read or asked for, and the last listing that had them.
    std::unordered_map<std::string, std::uint64_t> x_topics;
    std::uint64_t x_listing = 0;
    Loading::weak_type x_hold;
    std::set<std::string> x_held_changes;
    std::vector<std::function<void()>> x_waiting;  // for the end of the hold
    bool x_is_reload_due = false;
    zk::Stat x_notice_folder;  // at the last listing
    ListingPace x_topics_pace{x_loop};
    std::unordered_map<std::string, Notice> x_notices;  // those still in the coordinators
    std::shared_ptr<int> x_session;                     // watches of an older session find it gone
};

}  // namespace millrace::broker::server
