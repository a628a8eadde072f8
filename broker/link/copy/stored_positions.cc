#include "broker/link/copy/stored_positions.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::link {

void StoredPositions::take_round(std::map<std::string, bool> is_stored, bool is_listed,
                                 std::string delay) {
    if (!is_listed) {
        is_stored.merge(x_is_stored);
    }
    x_is_stored = std::move(is_stored);
    x_was_listed |= is_listed;
    x_delay = std::move(delay);
    std::erase_if(x_covered,
                  [this](const auto& one) { return !x_link.controls.records.contains(one.first); });
}

bool StoredPositions::is_covered(const MirrorTopic& topic) const {
    const auto* own = x_link.controls.services.metadata.topic(topic.name);
    return optional_value(x_covered, topic.name) ==
           Shape(own->id, topic.record->epoch_floor, own->partitions.size());
}

StoredPositions::Missing StoredPositions::missing() const {
    Missing missing;
    if (!x_link.settings.groups || !x_link.has_fetching_topics()) {
        return missing;
    }
    for (const MirrorTopic& topic : x_link.topics()) {
        if (topic.record->phase < mirror::Phase::stopping && !(x_was_listed && is_covered(topic))) {
            missing.topics.push_back(topic.name);
        }
    }
    for (const auto& [id, is_stored] : x_is_stored) {
        if (!is_stored) {
            missing.groups.push_back(fmt::format("{:.200}", id));
        }
    }
    return missing;
}

std::string StoredPositions::awaited() const {
    const auto is_awaited = [this](const MirrorTopic& topic) {
        return topic.record->fetches() && !is_covered(topic) &&
               !x_link.facts_of(topic).first_stop(*topic.record);
    };
    if (!x_link.settings.groups || (std::ranges::none_of(x_link.topics(), is_awaited) &&
                                    (x_delay.empty() || missing().groups.empty()))) {
        return "";
    }
    return fmt::format("the positions of groups and queues are not all stored yet{}{}",
                       x_delay.empty() ? "" : ": ", x_delay);
}

}  // namespace millrace::broker::link
