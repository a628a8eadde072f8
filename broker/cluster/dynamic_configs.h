// The settings that the coordinators hold, of topics, groups, quota entities, this broker and all brokers. They are read at the start and
// kept current by watches and by the notices of changes that every tool writes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "broker/cluster/known_configs.h"
#include "broker/network/listing_pace.h"
#include "lib/runtime/loop.h"
#include "lib/zk/client.h"

namespace millrace::broker::server {

// Entities are named as controller::paths::topic_entity and its like do.
class DynamicConfigs {
 public:
    // on_change is told of every entity whose settings were read, and of a topic whose doubt has ended. on_doubt is told when the
    // doubt about all topics begins or ends. loop outlives the object.
    DynamicConfigs(runtime::Loop& loop, std::function<void(const std::string& entity)> on_change,
                   std::function<void()> on_doubt);

    // Reads everything, again after an earlier session, and watches; the client stays valid until detach. on_loaded runs once
    // all is read.
    void attach(zk::Client& client, std::int32_t broker_id, std::function<void()> on_loaded);
    void detach();

    // Reads one entity again; then runs in a later turn, or at once without a session.
    void refresh(const std::string& entity, std::function<void()> then);

    // Reads these until the coordinators allow it and answer; then is dropped with the session.
    void load_all(const std::vector<std::string>& entities, std::function<void()> then);

    // then runs when every change that was announced before this call has been read, or when the coordinators fail to answer.
    void catch_up(std::function<void()> then);

    void observe(KnownConfigs::Observer observer) { x_known.observe(std::move(observer)); }

    // Empty when the entity has none, and unknown_topic_config for a topic whose znode is missing or has never been read.
    const controller::ConfigMap& of(const std::string& entity) const;
    // Whether the settings of this topic may keep fewer records than anybody has ordered; see KnownConfigs.
    bool is_in_doubt(const std::string& entity) const { return x_known.is_in_doubt(entity); }
    // For a topic that has a log on this broker. It says nothing until all topics have been read.
    void warn_if_missing(const std::string& topic) const;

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
    // Begins the pass or the check that is needed, unless one is under way.
    void advance();
    Loading begin_step(std::function<void()> then);
    // Reads the defaults, and then all topics and all other entities that are known.
    void pass(const Loading& loading);
    void list_and_load(const Loading& step);
    void tell_doubt();
    void read_folders(const Loading& loading);
    void reload_soon();
    // Reads later what the coordinators did not answer.
    void later(std::function<void()> read);
    void read_topics(const Loading& loading, bool loads_new);
    void take_topics(const std::vector<std::string>& names, const Loading& loading, bool loads_new);
    // All entities in a folder below /config, and the clients of users.
    void read_folder(const std::string& folder, const Loading& loading);
    void after_round_trips(int count, std::function<void()> then);
    // Until the coordinators have answered or refused.
    void load(const std::string& entity, const Loading& loading);
    void load_in_parts(std::vector<std::string> entities, const Loading& loading);
    void take(const std::string& entity, const zk::Answer<zk::NodeData>& answer);
    void poll_unreadable();
    void poll_notices();
    void read_notices(bool apply);
    void set_notices_hidden(bool are_hidden);
    void take_notices(const zk::NodeChildren& listing, bool apply);
    void read_notice(const std::string& name, bool apply);
    void drop_when_old(const std::string& name, std::int64_t age_ms);

    runtime::Loop& x_loop;
    std::function<void(const std::string&)> x_on_change;
    std::function<void()> x_on_doubt;
    zk::Client* x_client = nullptr;
    KnownConfigs x_known;
    // Topics whose settings are read or asked for, and the last listing that had them.
    std::unordered_map<std::string, std::uint64_t> x_topics;
    std::uint64_t x_listing = 0;
    Loading::weak_type x_step;  // the pass or the check that is under way
    bool x_has_loaded = false;
    bool x_told_doubt = true;
    bool x_is_polling = false;
    bool x_is_reload_due = false;
    zk::Stat x_notice_folder;             // at the last listing
    std::shared_ptr<int> x_notice_watch;  // only the latest watch counts
    ListingPace x_topics_pace{x_loop};
    std::unordered_map<std::string, Notice> x_notices;  // those still in the coordinators
    std::shared_ptr<int> x_session;                     // watches of an older session find it gone
};

}  // namespace millrace::broker::server
