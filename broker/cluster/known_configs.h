// The settings that a broker has read from the coordinators, and the topics for which they are in doubt. It reads nothing itself.
//
// A topic's own values and the brokers' defaults are read at different times, so together they may say something that nobody has
// ordered: a shorter default without the exemption that came before it. Every value is in force at once, but a topic that is in doubt
// deletes nothing. A change of what a topic keeps puts that topic in doubt, and a change of such a default puts all topics in doubt
// until a pass has read them again. Doubts end with a check, which reads the defaults once more and finds no such change.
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

// What stands in for the settings of a topic that has no znode, or whose znode has not been read. It loses no records, whatever the
// defaults are. Kafka and Millrace create a znode with every topic, so a missing one is an accident.
const controller::ConfigMap& unknown_topic_config();

class KnownConfigs {
 public:
    // It is told when settings differ from those last read, except for a new or deleted topic.
    using Observer =
        std::function<void(const std::string& entity, const controller::ConfigMap& before,
                           const controller::ConfigMap& after)>;
    void observe(Observer observer) { x_observer = std::move(observer); }

    void begin_session(std::int32_t broker_id);
    // The entities of all brokers and of this broker.
    std::vector<std::string> defaults() const;
    bool is_topic_or_defaults(const std::string& entity) const;

    // Empty when the entity has none.
    const controller::ConfigMap& of(const std::string& entity) const;
    bool contains(const std::string& entity) const { return x_read.contains(entity); }
    std::vector<std::string> entities() const;

    // Returns false for an answer that says nothing new. An error other than no_node counts as a refusal.
    bool take(const std::string& entity, const zk::Answer<zk::NodeData>& answer);
    // The topic's znode is no longer listed.
    void forget(const std::string& entity);
    // All topics are in doubt while the ACL of their folder hides the notices of changes.
    void set_notices_hidden(bool are_hidden);

    // The topics and defaults whose znodes are refused or damaged. They cause doubts until they can be read.
    std::vector<std::string> unreadable() const;
    bool is_refused(const std::string& entity) const;

    bool is_in_doubt(const std::string& entity) const;
    bool doubts_all() const { return x_doubts_all; }

    // A pass reads the defaults, then calls begin_pass, and then reads all topics.
    bool needs_pass() const { return x_needs_pass; }
    void require_pass() { x_needs_pass = true; }
    void begin_pass() { x_needs_pass = false; }

    // A check may begin when no pass is needed or under way. The defaults are read between begin_check and end_check, which returns
    // the single topics whose doubts have ended.
    bool needs_check() const;
    void begin_check() { x_checked = x_doubted; }
    std::set<std::string> end_check();

 private:
    struct Version {
        zk::ErrorCode error = zk::ErrorCode::ok;
        std::int64_t czxid = -1;
        std::int64_t mzxid = -1;
        std::int64_t number = -1;  // of the znode's data; -1 without data

        bool operator==(const Version&) const = default;
    };

    // Returns false if this version of the znode has been taken before.
    bool take_version(const std::string& entity, const Version& version);
    void take_unreadable(const std::string& entity, const Version& version, std::string_view why);
    void doubt(const std::string& entity);
    void doubt_all();

    Observer x_observer;
    // It has every topic that was read, and other entities only if they have settings.
    std::map<std::string, controller::ConfigMap> x_read;
    std::map<std::string, Version> x_defaults;
    std::map<std::string, Version> x_unreadable;
    bool x_doubts_all = true;
    std::set<std::string> x_doubted;
    std::optional<std::set<std::string>> x_checked;  // while a check can pass
    bool x_needs_pass = false;
    bool x_are_notices_hidden = false;
};

}  // namespace millrace::broker::server
