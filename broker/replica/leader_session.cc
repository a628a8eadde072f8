#include "broker/replica/leader_session.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "lib/kafka/error_code.h"

namespace millrace::broker::replica {

using kafka::ErrorCode;
using kafka::FetchRequest;

void LeaderSession::want(const kafka::TopicPartition& id, const std::optional<Wanted>& wanted) {
    const auto found = x_wanted.find(id);
    const auto before = found == x_wanted.end() ? std::nullopt : std::optional(found->second);
    if (before == wanted) {
        return;
    }
    x_changed.try_emplace(id, before);
    if (wanted) {
        ++x_topics.try_emplace(wanted->topic_id, id.topic).first->second.partitions;
        x_wanted.insert_or_assign(found, id, *wanted);
    } else {
        x_wanted.erase(found);
    }
    if (before && --x_topics.at(before->topic_id).partitions == 0) {
        x_topics.erase(before->topic_id);
    }
}

bool LeaderSession::knows(const kafka::TopicPartition& id) const {
    const auto changed = x_changed.find(id);
    return changed == x_changed.end() ? x_wanted.contains(id) : changed->second.has_value();
}

const std::string* LeaderSession::name_of(const kafka::Uuid& topic_id) const {
    const auto found = x_topics.find(topic_id);
    return found == x_topics.end() || topic_id.is_zero() ? nullptr : &found->second.name;
}

auto& LeaderSession::partitions_in(auto& all, const kafka::TopicPartition& id,
                                   const Wanted& wanted) const {
    const kafka::Uuid topic_id = x_by_id ? wanted.topic_id : kafka::Uuid{};
    if (all.empty() || all.back().topic_id != topic_id || all.back().topic != id.topic) {
        all.push_back({.topic = id.topic, .topic_id = topic_id, .partitions = {}});
    }
    return all.back().partitions;
}

void LeaderSession::ask(bool by_id, FetchRequest& request) {
    if (std::exchange(x_by_id, by_id) != by_id) {
        x_epoch = 0;
    }
    request.session_id = x_id;
    request.session_epoch = x_epoch;
    const auto changed = std::exchange(x_changed, {});
    const auto name_one = [&](const auto& one) {
        partitions_in(request.topics, one.first, one.second).push_back(one.second.position);
    };
    if (x_epoch == 0) {
        // An answer has room for the first ones only when much waits. In a session the leader sees to it that each has its turn.
        const std::size_t skipped = x_wanted.empty() ? 0 : x_turn++ % x_wanted.size();
        const auto first = std::next(x_wanted.begin(), static_cast<std::ptrdiff_t>(skipped));
        std::for_each(first, x_wanted.end(), name_one);
        std::for_each(x_wanted.begin(), first, name_one);
        return;
    }
    for (const auto& [id, known] : changed) {
        const auto wanted = x_wanted.find(id);
        const bool is_wanted = wanted != x_wanted.end();
        if (known && (!is_wanted || (by_id && known->topic_id != wanted->second.topic_id))) {
            partitions_in(request.forgotten_topics_data, id, *known)
                .push_back(id.partition.value());
        }
        if (is_wanted && known != wanted->second) {
            name_one(*wanted);
        }
    }
}

bool LeaderSession::answered(const kafka::FetchResponse& response) {
    const ErrorCode error = kafka::error_from_wire(response.error_code);
    if (error != ErrorCode::none) {
        const bool is_known = error != ErrorCode::fetch_session_id_not_found &&
                              error != ErrorCode::invalid_fetch_session_epoch &&
                              error != ErrorCode::fetch_session_topic_id_error;
        return std::exchange(x_epoch, 0) == 0 || is_known;
    }
    x_id = response.session_id;
    const bool is_last = x_epoch == std::numeric_limits<std::int32_t>::max();
    x_epoch = x_id == 0 ? 0 : is_last ? 1 : x_epoch + 1;
    return true;
}

}  // namespace millrace::broker::replica
