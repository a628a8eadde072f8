#include "lib/kafka/client/classic_member.h"

#include <algorithm>
#include <set>
#include <utility>

#include "lib/base/collections.h"
#include "lib/kafka/group_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::kafka {
namespace {

constexpr std::string_view kProtocolType = "consumer";
constexpr std::int16_t kSubscriptionVersion = 1;
constexpr std::int16_t kAssignmentVersion = 0;
// Later versions of LeaveGroup name members in a list.
constexpr VersionRange kLeaveVersions{0, 2};

}  // namespace

ClassicMember::ClassicMember(runtime::Loop& loop, ClusterClient& cluster, ClusterClient& patient,
                             GroupOptions options, Events events)
    : GroupMember(loop, cluster, std::move(options), std::move(events)), x_patient(patient) {}

void ClassicMember::subscribe(std::vector<std::string> topics) {
    std::ranges::sort(topics);
    if (x_state == State::left || (x_state != State::outside && topics == x_topics)) {
        check_partitions();
        return;
    }
    const bool first = x_state == State::outside;
    x_topics = std::move(topics);
    if (!first) {
        rejoin();
        return;
    }
    join();
    commit_later();
}

// The leader starts a rebalance if a topic has more partitions than it has assigned.
void ClassicMember::check_partitions() {
    if (x_state != State::member || !x_leads) {
        return;
    }
    auto topics = key_vector(x_assigned_counts);
    x_cluster.refresh(std::move(topics), [this, round = x_round](const Status& status) {
        if (status && round == x_round && partition_counts() != x_assigned_counts) {
            rejoin();
        }
    });
}

// Gives the partitions back first, as the eager protocol wants it.
void ClassicMember::rejoin() {
    if (x_state != State::member) {
        ++x_round;
        join();
        return;
    }
    x_state = State::joining;
    commit([this] { join(); });
    // Positions are taken; what was read from here on would be read again by the next owner.
    x_events.on_revoked(std::exchange(x_reading, {}));
}

void ClassicMember::join() {
    if (x_state == State::left) {
        return;
    }
    x_state = State::joining;
    ++x_round;
    ConsumerProtocolSubscription subscription;
    subscription.topics = x_topics;
    JoinGroupRequest request;
    request.group_id = x_options.group;
    request.session_timeout_ms = x_options.session_timeout_ms;
    request.rebalance_timeout_ms = x_options.rebalance_timeout_ms;
    request.member_id = x_member_id;
    request.group_instance_id = x_options.instance;
    request.protocol_type = kProtocolType;
    // The member owns nothing when it joins, which cooperative groups accept too.
    for (const Assignor assignor : x_options.assignors) {
        request.protocols.push_back(
            {.name = std::string(protocol_name(assignor)),
             .metadata = encode_versioned(subscription, kSubscriptionVersion)});
    }
    x_patient.call<JoinGroupRequest>(
        coordinator(), std::move(request),
        [this, round = x_round](const Result<JoinGroupResponse>& response) {
            if (round == x_round) {
                joined(response);
            }
        });
}

void ClassicMember::joined(const Result<JoinGroupResponse>& response) {
    if (!response) {
        x_events.on_failure(response.error());
        return;
    }
    const ErrorCode code = error_from_wire(response->error_code);
    if (code == ErrorCode::none) {
        x_member_id = response->member_id;
        x_generation = response->generation_id;
        x_assignor = find_assignor(response->protocol_name.value_or(""))
                         .value_or(x_options.assignors.front());
        x_leads = response->leader == x_member_id;
        if (x_leads) {
            lead(*response);
        } else {
            sync({});
        }
    } else if (code == ErrorCode::member_id_required) {
        x_member_id = response->member_id;  // KIP-394
        join();
    } else if (code == ErrorCode::unknown_member_id) {
        x_member_id.clear();
        join();
    } else if (code == ErrorCode::rebalance_in_progress) {
        join();
    } else {
        fail_with(code);
    }
}

void ClassicMember::lead(const JoinGroupResponse& response) {
    x_subscriptions.clear();
    std::set<std::string> topics;
    for (const auto& member : response.members) {
        auto subscription = decode_newest_known<ConsumerProtocolSubscription>(member.metadata);
        if (!subscription) {
            x_events.on_failure(subscription.error());
            return;
        }
        topics.insert(subscription->topics.begin(), subscription->topics.end());
        Subscription& known = x_subscriptions[member.member_id];
        known.topics = std::move(subscription->topics);
        for (auto& owned : subscription->owned_partitions) {
            known.owned[owned.topic] = std::move(owned.partitions);
        }
    }
    x_cluster.refresh(std::vector<std::string>(topics.begin(), topics.end()),
                      [this, round = x_round](const Status& status) {
                          if (round != x_round) {
                              return;
                          }
                          if (!status) {
                              x_events.on_failure(status.error());
                              return;
                          }
                          x_assigned_counts = partition_counts();
                          sync(divide());
                      });
}

std::map<std::string, std::int32_t> ClassicMember::partition_counts() const {
    std::map<std::string, std::int32_t> counts;
    for (const auto& [member, subscription] : x_subscriptions) {
        for (const std::string& topic : subscription.topics) {
            const auto* const known = x_cluster.view().topic(topic);
            if (known != nullptr && !known->partitions.empty()) {
                counts[topic] = static_cast<std::int32_t>(known->partitions.size());
            }
        }
    }
    return counts;
}

std::map<std::string, Bytes> ClassicMember::divide() const {
    std::map<std::string, Bytes> encoded;
    for (const auto& [member, assignment] :
         assign(x_assignor, x_subscriptions, x_assigned_counts)) {
        ConsumerProtocolAssignment message;
        for (const auto& [topic, partitions] : assignment) {
            message.assigned_partitions.push_back({.topic = topic, .partitions = partitions});
        }
        encoded[member] = encode_versioned(message, kAssignmentVersion);
    }
    return encoded;
}

void ClassicMember::sync(const std::map<std::string, Bytes>& assignments) {
    SyncGroupRequest request;
    request.group_id = x_options.group;
    request.generation_id = x_generation;
    request.member_id = x_member_id;
    request.group_instance_id = x_options.instance;
    request.protocol_type = kProtocolType;
    request.protocol_name = protocol_name(x_assignor);
    for (const auto& [member, assignment] : assignments) {
        request.assignments.push_back({.member_id = member, .assignment = assignment});
    }
    x_patient.call<SyncGroupRequest>(
        coordinator(), std::move(request),
        [this, round = x_round](const Result<SyncGroupResponse>& response) {
            if (round == x_round) {
                synced(response);
            }
        });
}

void ClassicMember::synced(const Result<SyncGroupResponse>& response) {
    if (!response) {
        x_events.on_failure(response.error());
        return;
    }
    const ErrorCode code = error_from_wire(response->error_code);
    if (code == ErrorCode::rebalance_in_progress || code == ErrorCode::unknown_member_id ||
        code == ErrorCode::illegal_generation) {
        if (code != ErrorCode::rebalance_in_progress) {
            x_member_id.clear();
        }
        join();
        return;
    }
    if (code != ErrorCode::none) {
        fail_with(code);
        return;
    }
    Assignment assignment;
    if (!response->assignment.empty()) {
        const auto decoded = decode_newest_known<ConsumerProtocolAssignment>(response->assignment);
        if (!decoded) {
            x_events.on_failure(decoded.error());
            return;
        }
        for (const auto& topic : decoded->assigned_partitions) {
            assignment[topic.topic] = topic.partitions;
        }
    }
    x_state = State::member;
    heartbeat_later();
    take_over(assignment);
}

void ClassicMember::heartbeat_later() {
    x_loop.run_after(x_options.heartbeat_interval, [this, round = x_round] {
        if (round == x_round && x_state == State::member) {
            heartbeat();
        }
    });
}

void ClassicMember::heartbeat() {
    HeartbeatRequest request;
    request.group_id = x_options.group;
    request.generation_id = x_generation;
    request.member_id = x_member_id;
    request.group_instance_id = x_options.instance;
    x_cluster.call<HeartbeatRequest>(
        coordinator(), std::move(request),
        [this, round = x_round](const Result<HeartbeatResponse>& response) {
            if (round == x_round && x_state == State::member) {
                take_heartbeat(response);
            }
        });
}

void ClassicMember::take_heartbeat(const Result<HeartbeatResponse>& response) {
    const ErrorCode code =
        response ? error_from_wire(response->error_code) : ErrorCode::coordinator_not_available;
    if (code == ErrorCode::rebalance_in_progress) {
        x_events.defers_revocation() ? heartbeat_later() : rejoin();
    } else if (code == ErrorCode::unknown_member_id || code == ErrorCode::illegal_generation) {
        // Others have the partitions already; nothing may be committed.
        x_member_id.clear();
        x_events.on_revoked(std::exchange(x_reading, {}));
        join();
    } else if (code == ErrorCode::none || !response) {
        heartbeat_later();
    } else {
        fail_with(code);
    }
}

void ClassicMember::send_leave(Task then) {
    if (x_options.instance) {
        then();
        return;
    }
    LeaveGroupRequest request;
    request.group_id = x_options.group;
    request.member_id = x_member_id;
    ClusterClient::Plan<LeaveGroupRequest> plan;
    plan.versions = kLeaveVersions;
    x_cluster.call<LeaveGroupRequest>(
        coordinator(), std::move(request),
        [then = std::move(then)](const Result<LeaveGroupResponse>&) mutable { then(); }, plan);
}

}  // namespace millrace::kafka
