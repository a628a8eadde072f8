// The settings that a broker has read from the coordinators, and which of them are in force. Pure.
//
// A topic's own values and the brokers' defaults are only combined as they once stood together in the coordinators, because a shorter
// default without the exemption that came before it would delete records. So a change of either is held until a check: the defaults
// are read once more, and must not have been written meanwhile. After a change of the defaults, the topics are read again first.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/metadata/zk_records.h"
#include "lib/zk/client.h"

namespace millrace::broker::server {

inline constexpr std::string_view kTopicPrefix = "topics/";  // of the entities of topics

class KnownConfigs {
 public:
    // Whether this broker has a replica of the topic.
    using HasReplica = std::function<bool(const std::string& topic)>;
    explicit KnownConfigs(HasReplica has_replica) : x_has_replica(std::move(has_replica)) {}

    // It is told when settings differ from those last read, except for a new or deleted topic.
    using Observer =
        std::function<void(const std::string& entity, const controller::ConfigMap& before,
                           const controller::ConfigMap& after)>;
    void observe(Observer observer) { x_observer = std::move(observer); }

    // What was held in an earlier session stays held.
    void begin_session(std::int32_t broker_id);
    // The entities of all brokers and of this broker.
    std::vector<std::string> defaults() const;
    bool is_topic_or_defaults(const std::string& entity) const;

    // The settings in force; empty when the entity has none.
    const controller::ConfigMap& of(const std::string& entity) const;
    bool contains(const std::string& entity) const { return x_read.contains(entity); }

    // Returns whether the answer is in force at once. An error other than no_node counts as an unreadable znode.
    bool take(const std::string& entity, const zk::Answer<zk::NodeData>& answer);
    void forget(const std::string& entity) { x_read.erase(entity); }

    // Stale entities have to be read before the next check.
    void mark_stale(std::string entity) { x_stale.insert(std::move(entity)); }
    void mark_all_stale();
    std::vector<std::string> take_stale(std::size_t count_max);
    // True once after the defaults have changed: the topics that have never been read are stale too.
    bool take_need_of_listing() { return std::exchange(x_needs_listing, false); }
    bool is_settled() const { return x_held.empty() && x_stale.empty() && !x_needs_listing; }

    // The defaults are read between these two calls. The result names the entities whose changes
    // have come into force, and is missing if the defaults were written.
    void begin_check();
    std::optional<std::vector<std::string>> end_check();

 private:
    using Configs = std::map<std::string, controller::ConfigMap>;

    const controller::ConfigMap& last_read(const std::string& entity) const;
    controller::ConfigMap stand_in(const std::string& entity, std::string_view why) const;
    void defaults_written(const controller::ConfigMap& before, const controller::ConfigMap& after);
    void mark_topics_stale(const Configs& among);

    HasReplica x_has_replica;
    Observer x_observer;
    Configs x_read;  // has every topic that was read, and other entities only with settings
    Configs x_held;  // what stays in force for the entities whose changes are held
    std::optional<Configs> x_checked;  // comes into force if the check passes
    // The error and the mzxid of the last answer for each entity of the defaults.
    std::map<std::string, std::optional<std::pair<zk::ErrorCode, std::int64_t>>> x_defaults;
    std::set<std::string> x_stale;
    bool x_needs_listing = false;
};

}  // namespace millrace::broker::server
