// What the members of one consumer group subscribe to. Members with equal subscriptions share one
// entry, so neither memory nor a heartbeat's work grows with members times topics.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/group/modern_group.h"

namespace millrace::broker::group {

struct Subscription {
    std::vector<std::string> names;  // sorted and distinct
    std::string regex;               // empty: none

    auto operator<=>(const Subscription&) const = default;
};

// The sorted names of the topics that each regular expression matches.
using RegexMatches = std::map<std::string, std::vector<std::string>>;

class Subscriptions {
    struct Entry {
        std::size_t members = 0;
        std::vector<kafka::Uuid> topic_ids;
        std::uint64_t topic_ids_stamp = 0;
    };

 public:
    // The number of different subscriptions with a regular expression that one group may have.
    static constexpr std::size_t kWithRegexMax = 1000;
    // The different topics of one group, and the names in all of its different subscriptions. They
    // take many times the memory of their bytes in a request, and need not exist.
    static constexpr std::size_t kTopicsMax = 200'000;
    static constexpr std::size_t kNamesMax = 2'000'000;
    // So much is granted to every group, so that huge subscriptions cannot lock ordinary ones out.
    static constexpr std::size_t kSmallGroupBytes = 64 << 10;

    // Valid from acquire() to the matching release(). Its `first` is the subscription.
    using Handle = std::map<Subscription, Entry>::iterator;

    Handle acquire(Subscription subscription, const ClusterView& cluster);
    // True if this was the last user of its regular expression.
    bool release(Handle handle);
    bool has_room_for_regex(const Subscription& subscription) const;
    bool has_room_for_names(const Subscription& subscription) const;
    // `room` is what the broker has left for subscriptions. A small group needs none.
    bool has_memory_for(const Subscription& subscription, std::size_t room) const;
    // An upper estimate of the memory of all subscriptions, without the matches of expressions.
    std::size_t bytes() const { return x_bytes; }

    // The subscribed topics that exist, sorted. The address is the same for equal subscriptions.
    const std::vector<kafka::Uuid>& topic_ids(Handle handle, const ClusterView& cluster);
    std::map<kafka::Uuid, std::int32_t> partition_counts(const ClusterView& cluster);
    // Changes when a subscribed topic is added, removed, created, deleted or enlarged.
    std::uint64_t hash(const ClusterView& cluster);
    bool contains(const std::string& topic) const { return x_topics.contains(topic); }
    std::set<std::string> topic_names() const;

    std::vector<std::string> regexes() const;
    bool has_regexes() const { return !x_regexes.empty(); }
    bool has_regex(const std::string& regex) const { return x_regexes.contains(regex); }
    bool has_unresolved_regex() const { return x_unresolved > 0; }
    // Null until the regular expression is resolved.
    const std::vector<std::string>* matches(const std::string& regex) const;
    // The regular expression must be in use.
    void set_matches(const std::string& regex, std::vector<std::string> topics,
                     const ClusterView& cluster);

 private:
    struct Topic {
        std::size_t uses = 0;  // by subscriptions and by regular expressions
        std::optional<TopicFacts> facts;
    };
    struct Regex {
        std::size_t subscriptions = 0;
        std::optional<std::vector<std::string>> matches;
    };

    void add_topics(const std::vector<std::string>& names, const ClusterView& cluster);
    void remove_topics(const std::vector<std::string>& names);
    void refresh(const ClusterView& cluster);

    std::map<Subscription, Entry> x_entries;
    std::map<std::string, Regex> x_regexes;
    std::map<std::string, Topic> x_topics;
    std::size_t x_names = 0;       // in x_entries
    std::size_t x_bytes = 0;       // of x_entries
    std::size_t x_with_regex = 0;  // of x_entries
    std::size_t x_unresolved = 0;  // of x_regexes
    std::uint64_t x_hash = 0;
    std::optional<std::uint64_t> x_topics_version;  // from which the facts are
    std::uint64_t x_stamp = 1;                      // rises when all topic_ids are out of date
};

}  // namespace millrace::broker::group
