#include "broker/group/subscriptions.h"

#include <algorithm>
#include <utility>

#include "lib/base/collections.h"

namespace millrace::broker::group {
namespace {

// Each text is kept twice: in its subscription, and in a node of x_topics or x_regexes.
std::size_t memory_of(const Subscription& subscription) {
    constexpr std::size_t kNameOverhead = 160;
    std::size_t bytes = 2 * subscription.regex.size();
    for (const std::string& name : subscription.names) {
        bytes += 2 * name.size() + kNameOverhead;
    }
    return bytes;
}

}  // namespace

Subscriptions::Handle Subscriptions::acquire(Subscription subscription,
                                             const ClusterView& cluster) {
    const auto handle = x_entries.try_emplace(std::move(subscription)).first;
    if (handle->second.members++ > 0) {
        return handle;
    }
    add_topics(handle->first.names, cluster);
    x_names += handle->first.names.size();
    x_bytes += memory_of(handle->first);
    if (!handle->first.regex.empty()) {
        ++x_with_regex;
        x_unresolved += x_regexes[handle->first.regex].subscriptions++ == 0 ? 1 : 0;
    }
    return handle;
}

bool Subscriptions::release(Handle handle) {
    if (--handle->second.members > 0) {
        return false;
    }
    remove_topics(handle->first.names);
    x_names -= handle->first.names.size();
    x_bytes -= memory_of(handle->first);
    const auto regex = x_regexes.find(handle->first.regex);
    x_entries.erase(handle);
    if (regex == x_regexes.end()) {
        return false;
    }
    --x_with_regex;
    if (--regex->second.subscriptions > 0) {
        return false;
    }
    if (regex->second.matches) {
        remove_topics(*regex->second.matches);
    } else {
        --x_unresolved;
    }
    x_regexes.erase(regex);
    return true;
}

bool Subscriptions::has_room_for_regex(const Subscription& subscription) const {
    return subscription.regex.empty() || x_with_regex < kWithRegexMax ||
           x_entries.contains(subscription);
}

bool Subscriptions::has_room_for_names(const Subscription& subscription) const {
    const std::vector<std::string>& names = subscription.names;
    if (x_names + names.size() > kNamesMax) {
        return names.empty() || x_entries.contains(subscription);
    }
    const std::size_t room = kTopicsMax - std::min(x_topics.size(), kTopicsMax);
    const auto is_new = [this](const std::string& name) { return !x_topics.contains(name); };
    return names.size() <= room || std::cmp_less_equal(std::ranges::count_if(names, is_new), room);
}

bool Subscriptions::has_memory_for(const Subscription& subscription, std::size_t room) const {
    const std::size_t needed = memory_of(subscription);
    // The two are not added, because the new subscription may replace the present ones.
    return needed <= room || std::max(x_bytes, needed) <= kSmallGroupBytes ||
           x_entries.contains(subscription);
}

void Subscriptions::add_topics(const std::vector<std::string>& names, const ClusterView& cluster) {
    for (const std::string& name : names) {
        Topic& topic = x_topics[name];
        if (topic.uses++ == 0) {
            topic.facts = cluster.topic(name);
            x_hash += topic.facts ? topic_hash(name, *topic.facts) : 0;
        }
    }
}

void Subscriptions::remove_topics(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
        const auto topic = x_topics.find(name);
        if (--topic->second.uses == 0) {
            x_hash -= topic->second.facts ? topic_hash(name, *topic->second.facts) : 0;
            x_topics.erase(topic);
        }
    }
}

void Subscriptions::refresh(const ClusterView& cluster) {
    if (std::exchange(x_topics_version, cluster.topics_version()) == cluster.topics_version()) {
        return;
    }
    ++x_stamp;
    x_hash = 0;
    for (auto& [name, topic] : x_topics) {
        topic.facts = cluster.topic(name);
        x_hash += topic.facts ? topic_hash(name, *topic.facts) : 0;
    }
}

std::uint64_t Subscriptions::hash(const ClusterView& cluster) {
    refresh(cluster);
    return x_hash;
}

const std::vector<kafka::Uuid>& Subscriptions::topic_ids(Handle handle,
                                                         const ClusterView& cluster) {
    refresh(cluster);
    std::vector<kafka::Uuid>& ids = handle->second.topic_ids;
    if (std::exchange(handle->second.topic_ids_stamp, x_stamp) == x_stamp) {
        return ids;
    }
    ids.clear();
    for (const auto* names : {&handle->first.names, matches(handle->first.regex)}) {
        for (std::size_t i = 0; names != nullptr && i < names->size(); ++i) {
            if (const auto& facts = x_topics.at((*names)[i]).facts) {
                ids.push_back(facts->id);
            }
        }
    }
    std::ranges::sort(ids);
    ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
    return ids;
}

std::map<kafka::Uuid, std::int32_t> Subscriptions::partition_counts(const ClusterView& cluster) {
    refresh(cluster);
    std::map<kafka::Uuid, std::int32_t> counts;
    for (const auto& [name, topic] : x_topics) {
        if (topic.facts) {
            counts.emplace(topic.facts->id, topic.facts->partitions);
        }
    }
    return counts;
}

std::set<std::string> Subscriptions::topic_names() const {
    return key_set(x_topics);
}

std::vector<std::string> Subscriptions::regexes() const {
    return key_vector(x_regexes);
}

const std::vector<std::string>* Subscriptions::matches(const std::string& regex) const {
    const auto found = x_regexes.find(regex);
    return found == x_regexes.end() || !found->second.matches ? nullptr : &*found->second.matches;
}

void Subscriptions::set_matches(const std::string& regex, std::vector<std::string> topics,
                                const ClusterView& cluster) {
    std::optional<std::vector<std::string>>& known = x_regexes.at(regex).matches;
    add_topics(topics, cluster);
    if (known) {
        remove_topics(*known);
    } else {
        --x_unresolved;
    }
    known = std::move(topics);
    ++x_stamp;
}

}  // namespace millrace::broker::group
