#include "lib/kafka/client/consumer_member.h"

#include <algorithm>
#include <utility>

#include "lib/kafka/client/membership.h"

namespace millrace::kafka {
namespace {

// Since version 1 the member makes its own id, so that a join can be repeated safely (KIP-1082).
constexpr VersionRange kConsumerHeartbeatVersions{1, 1};

}  // namespace

ConsumerMember::ConsumerMember(runtime::Loop& loop, ClusterClient& cluster, GroupOptions options,
                               Events events)
    : GroupMember(loop, cluster, std::move(options), std::move(events)) {}

void ConsumerMember::subscribe(std::vector<std::string> topics) {
    std::ranges::sort(topics);
    if (x_state == State::left || (x_state != State::outside && topics == x_topics)) {
        return;
    }
    x_topics = std::move(topics);
    if (x_state == State::outside) {
        x_state = State::joining;
        x_member_id = Uuid::make(x_loop.random()).to_string();
        x_generation = kJoiningEpoch;
        commit_later();
    }
    heartbeat_after({});
}

ConsumerGroupHeartbeatRequest ConsumerMember::request_with(std::int32_t epoch) const {
    return {.group_id = x_options.group,
            .member_id = x_member_id,
            .member_epoch = epoch,
            .instance_id = x_options.instance};
}

void ConsumerMember::heartbeat_after(Duration delay) {
    if (x_is_in_flight) {
        x_has_news = true;
        return;
    }
    x_loop.cancel(x_timer);
    x_timer = x_loop.run_after(delay, [this] { heartbeat(); });
}

// Every heartbeat has all fields. The coordinator then repeats the assignment in its response, so
// that a lost response needs no special care.
void ConsumerMember::heartbeat() {
    x_timer = runtime::TimerId::none;
    if (x_state == State::left) {
        return;
    }
    ConsumerGroupHeartbeatRequest request = request_with(x_generation);
    request.rebalance_timeout_ms = x_options.rebalance_timeout_ms;
    request.subscribed_topic_names = x_topics;
    request.server_assignor = x_options.remote_assignor;
    auto& owned = request.topic_partitions.emplace();
    for (const auto& [id, name] : x_owned) {
        entry_for(owned, id.topic_id).partitions.push_back(id.partition.value());
    }
    x_is_in_flight = true;
    x_has_news = false;
    x_cluster.call(coordinator(), std::move(request),
                   [this](const Result<ConsumerGroupHeartbeatResponse>& response) {
                       x_is_in_flight = false;
                       if (x_state != State::left) {
                           take_heartbeat(response);
                       } else if (response && response->error_code == 0) {
                           x_generation = response->member_epoch;  // for the last commit
                       }
                   },
                   {.versions = kConsumerHeartbeatVersions});
}

void ConsumerMember::take_heartbeat(const Result<ConsumerGroupHeartbeatResponse>& response) {
    if (!response && response.error().code == Errc::timed_out) {
        heartbeat_after(kHeartbeatRetry);
        return;
    }
    const ErrorCode code = response ? top_error(*response) : ErrorCode::none;
    if (must_join_again(code)) {
        // Other members may have the partitions already, so nothing is committed.
        ++x_round;
        x_state = State::joining;
        x_generation = kJoiningEpoch;
        x_is_reconciling = false;
        x_owned.clear();
        x_events.on_revoked(std::exchange(x_reading, {}));
        heartbeat_after(kHeartbeatRetry);
    } else if (!response || code != ErrorCode::none) {
        x_state = State::left;
        if (response) {
            fail_with(code, response->error_message);
        } else {
            x_events.on_failure(response.error());
        }
    } else {
        x_state = State::member;
        x_generation = response->member_epoch;
        if (response->assignment) {
            x_target = partitions_in(*response->assignment);
        }
        heartbeat_after(x_has_news ? Duration{}
                                   : heartbeat_interval(response->heartbeat_interval_ms));
        reconcile();
    }
}

// Gives up the partitions that the target lacks, and then takes over the new ones. A topic id that
// stays unknown after a refresh of the metadata is tried again at the next heartbeat.
void ConsumerMember::reconcile() {
    const auto is_owned = [this](const TopicIdPartition& id) { return x_owned.contains(id); };
    const bool awaits_offsets = x_reading.size() < x_owned.size();
    if (x_is_reconciling || awaits_offsets || revoke_lost() ||
        std::ranges::all_of(x_target, is_owned)) {
        return;
    }
    x_is_reconciling = true;
    x_cluster.refresh(x_topics, [this, is_owned, round = x_round](const Status&) {
        if (round != x_round) {
            return;
        }
        x_is_reconciling = false;
        // The target may have changed during the refresh.
        if (revoke_lost()) {
            return;
        }
        Assignment gained;
        for (const TopicIdPartition& id : x_target) {
            const std::string* const topic = x_cluster.view().name_of(id.topic_id);
            if (topic != nullptr && !is_owned(id)) {
                x_owned[id] = {*topic, id.partition};
                gained[*topic].push_back(id.partition.value());
            }
        }
        if (!gained.empty()) {
            take_over(gained);
        }
    });
}

// Returns whether there was something to revoke. The coordinator hears of it only after the commit,
// so that the next owner starts where this one has stopped.
bool ConsumerMember::revoke_lost() {
    std::set<TopicPartition> lost;
    for (const auto& [id, name] : x_owned) {
        if (!x_target.contains(id)) {
            lost.insert(name);
        }
    }
    if (lost.empty()) {
        return false;
    }
    if (x_events.defers_revocation()) {
        return true;
    }
    std::erase_if(x_reading, [&lost](const TopicPartition& name) { return lost.contains(name); });
    x_is_reconciling = true;
    commit([this, lost, round = x_round] {
        if (round == x_round) {
            std::erase_if(x_owned, [&](const auto& owned) { return lost.contains(owned.second); });
            x_is_reconciling = false;
            heartbeat_after({});
        }
    });
    x_events.on_revoked(lost);
    return true;
}

void ConsumerMember::send_leave(Task then) {
    x_cluster.call(
        coordinator(), request_with(x_options.instance ? kReturningEpoch : kLeavingEpoch),
        [then = std::move(then)](const Result<ConsumerGroupHeartbeatResponse>&) mutable { then(); },
        {.versions = kConsumerHeartbeatVersions});
}

}  // namespace millrace::kafka
