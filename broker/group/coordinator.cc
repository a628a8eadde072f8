#include "broker/group/coordinator.h"

#include <algorithm>

#include "broker/group/consumer_checks.h"
#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"
#include "lib/base/text.h"

namespace millrace::broker::group {
namespace {

CommitResponse all_failed(const CommitRequest& request, ErrorCode error) {
    return CommitResponse{std::vector<ErrorCode>(request.offsets.size(), error)};
}

// What a failed append means to a member or a committer: the same causes, named as the group APIs name them.
struct AppendErrorNames {
    ErrorCode timed_out;
    ErrorCode too_large;
};

ErrorCode translated(ErrorCode error, const AppendErrorNames& names) {
    using enum ErrorCode;
    if (error == unknown_topic_or_partition || error == not_enough_replicas ||
        error == not_enough_replicas_after_append) {
        return coordinator_not_available;
    }
    if (error == not_leader_or_follower || error == kafka_storage_error) {
        return not_coordinator;
    }
    if (error == request_timed_out) {
        return names.timed_out;
    }
    if (error == message_too_large || error == record_list_too_large ||
        error == invalid_fetch_size) {
        return names.too_large;
    }
    return error;
}

ErrorCode store_error(ErrorCode error) {
    return translated(error, {.timed_out = ErrorCode::rebalance_in_progress,
                              .too_large = ErrorCode::unknown_server_error});
}

ErrorCode commit_error(ErrorCode error) {
    return translated(error, {.timed_out = ErrorCode::request_timed_out,
                              .too_large = ErrorCode::invalid_commit_offset_size});
}

// For a commit with a generation, to a group that is gone. Kafka 3.9 and Kafka 4 differ here,
// and classic consumers know only the errors of 3.9. Their ids end with a dash and a UUID.
ErrorCode missing_group_error(const CommitRequest& request, bool transactional, bool has_level) {
    constexpr std::size_t kSuffix = 37;
    const std::string& id = request.member_id;
    const bool is_kafka_4 = has_level && (id.size() < kSuffix || id[id.size() - kSuffix] != '-');
    if (request.knows_member_epochs && (is_kafka_4 || transactional)) {
        return ErrorCode::group_id_not_found;
    }
    return transactional && !is_kafka_4 ? ErrorCode::unknown_member_id
                                        : ErrorCode::illegal_generation;
}

// The states or types that a filter of ListGroups names.
std::set<std::string> normalized_filter(const std::set<std::string>& filter) {
    return to_set<std::string>(filter,
                               [](const std::string& name) { return lower_case(trim_text(name)); });
}

std::string missing_group_message(GroupType type, const std::string& group_id) {
    return fmt::format("{} group {:.1000} not found.",
                       type == GroupType::share ? "Share" : "Consumer", group_id);
}

}  // namespace

Coordinator::Coordinator(const CoordinatorConfig& config, Random& random,
                         const ClusterView& cluster)
    : x_config(config), x_random(random), x_cluster(cluster) {}

Step Coordinator::step(Moment at) {
    const std::size_t limit = x_config.subscription_bytes_max;
    return {at,
            x_random,
            x_out,
            x_cluster,
            limit - std::min(x_subscription_bytes, limit),
            x_share_limits.room(x_cluster.configs())};
}

ErrorCode Coordinator::check_group(const std::string& group_id, bool empty_allowed) const {
    if (group_id.empty() && !empty_allowed) {
        return ErrorCode::invalid_group_id;
    }
    const std::int32_t partition = partition_of(group_id);
    if (x_loading.contains(partition)) {
        return ErrorCode::coordinator_load_in_progress;
    }
    return x_owned.contains(partition) ? ErrorCode::none : ErrorCode::not_coordinator;
}

// For a request that may change the members of a group.
ErrorCode Coordinator::check_change(const std::string& group_id, bool is_modern) const {
    if (const ErrorCode error = check_group(group_id, false); error != ErrorCode::none) {
        return error;
    }
    // To a broker that has just started, all topics would seem deleted.
    if (is_modern && !x_cluster.knows_topics()) {
        return ErrorCode::coordinator_load_in_progress;
    }
    const auto queue = x_queues.find(group_id);
    return queue == x_queues.end() ? ErrorCode::none : queue->second.refusal();
}

bool Coordinator::is_modern(const std::string& group_id) const {
    const auto group = x_groups.find(group_id);
    return group != x_groups.end() && group->second.modern() != nullptr;
}

Coordinator::Groups::iterator Coordinator::find_or_create(const std::string& group_id, Moment at) {
    return x_groups
        .try_emplace(group_id, group_id, partition_of(group_id), x_config.membership, at.wall)
        .first;
}

void Coordinator::file_deadline(Groups::iterator group) {
    const std::optional<Instant> deadline = group->second.next_deadline();
    if (group->second.filed == deadline) {
        return;
    }
    if (group->second.filed) {
        x_deadlines.erase({*group->second.filed, group->first});
    }
    if (deadline) {
        x_deadlines.emplace(*deadline, group->first);
    }
    group->second.filed = deadline;
}

void Coordinator::erase_group(Groups::iterator group) {
    if (group->second.filed) {
        x_deadlines.erase({*group->second.filed, group->first});
    }
    x_subscription_bytes -= group->second.counted_bytes;
    x_share_limits.forget(group->first);
    x_groups.erase(group);
}

std::vector<Effect> Coordinator::join(Token token, const JoinRequest& request, Moment at) {
    ErrorCode error = check_change(request.group_id, is_modern(request.group_id));
    auto group = x_groups.find(request.group_id);
    if (error == ErrorCode::none && (group == x_groups.end() || is_modern(request.group_id))) {
        const bool valid = request.session_timeout >= x_config.membership.session_timeout_min &&
                           request.session_timeout <= x_config.membership.session_timeout_max;
        if (!valid) {
            error = ErrorCode::invalid_session_timeout;
        } else if (group == x_groups.end() && !request.member_id.empty()) {
            error = ErrorCode::unknown_member_id;
        }
    }
    if (error != ErrorCode::none) {
        JoinResponse response;
        response.error = error;
        response.member_id = request.member_id;
        x_out.respond(token, std::move(response));
        return x_out.take();
    }
    group = find_or_create(request.group_id, at);
    Step now = step(at);
    group->second.join(token, request, now);
    return finish(request.group_id, now);
}

std::vector<Effect> Coordinator::sync(Token token, const SyncRequest& request, Moment at) {
    ErrorCode error = check_change(request.group_id, is_modern(request.group_id));
    if (error == ErrorCode::coordinator_load_in_progress) {
        // The round under way was lost with the former coordinator. Old clients do not know the loading error here.
        error = ErrorCode::rebalance_in_progress;
    }
    const auto group = x_groups.find(request.group_id);
    if (error == ErrorCode::none && group == x_groups.end()) {
        error = ErrorCode::unknown_member_id;
    }
    if (error != ErrorCode::none) {
        x_out.respond(token, SyncResponse{.error = error});
        return x_out.take();
    }
    Step now = step(at);
    group->second.sync(token, request, now);
    return finish(request.group_id, now);
}

ErrorCode Coordinator::heartbeat(const HeartbeatRequest& request, Moment at) {
    const ErrorCode error = check_group(request.group_id, false);
    if (error == ErrorCode::coordinator_load_in_progress) {
        return ErrorCode::none;  // sessions start anew when the load ends
    }
    if (error != ErrorCode::none) {
        return error;
    }
    const auto group = x_groups.find(request.group_id);
    if (group == x_groups.end()) {
        return ErrorCode::unknown_member_id;
    }
    Step now = step(at);
    const ErrorCode answer = group->second.heartbeat(request, now);
    file_deadline(group);
    return answer;
}

std::vector<Effect> Coordinator::leave(Token token, const LeaveRequest& request, Moment at) {
    LeaveResponse response;
    response.error = check_change(request.group_id, false);
    const auto group = x_groups.find(request.group_id);
    if (response.error != ErrorCode::none || group == x_groups.end()) {
        if (response.error == ErrorCode::none) {
            response.members.assign(request.members.size(), ErrorCode::unknown_member_id);
        }
        x_out.respond(token, std::move(response));
        return x_out.take();
    }
    Step now = step(at);
    response = group->second.leave(request, now);
    x_out.respond(token, std::move(response));
    return finish(request.group_id, now);
}

Coordinator::HeartbeatOutcome Coordinator::consumer_heartbeat(Token token,
                                                              const ConsumerHeartbeat& heartbeat,
                                                              Moment at) {
    const std::string& id = heartbeat.request.group_id;
    GroupError refusal = check_heartbeat(heartbeat, x_cluster.configs());
    if (!refusal) {
        refusal.error = check_change(id, true);
    }
    auto group = x_groups.find(id);
    const bool is_new = group == x_groups.end();
    if (!refusal && is_new && heartbeat.request.member_epoch != 0) {
        refusal = {ErrorCode::group_id_not_found,
                   heartbeat.request.member_epoch > 0
                       ? missing_group_message(GroupType::consumer, id)
                       : find(id, GroupType::consumer).message};
    }
    if (refusal) {
        x_out.respond(token, ConsumerHeartbeatResponse{refusal.error, std::move(refusal.message)});
        return {x_out.take()};
    }
    group = is_new ? find_or_create(id, at) : group;
    Step now = step(at);
    ConsumerHeartbeatResponse response = group->second.consumer_heartbeat(heartbeat, is_new, now);
    std::optional<RegexJob> job;
    if (response.error == ErrorCode::none && heartbeat.request.member_epoch >= 0) {
        job = group->second.consumer()->begin_resolving(now);
    } else if (is_new) {
        erase_group(group);
    }
    x_out.respond(token, std::move(response));
    return {finish(id, now), std::move(job)};
}

std::vector<Effect> Coordinator::regexes_resolved(const std::string& group_id, RegexMatches matches,
                                                  Moment at) {
    const auto group = x_groups.find(group_id);
    if (group == x_groups.end() || group->second.consumer() == nullptr) {
        return {};
    }
    Step now = step(at);
    group->second.consumer()->finish_resolving(std::move(matches), now);
    return finish(group_id, now);
}

std::vector<Effect> Coordinator::change_share_group(
    Token token, const std::string& group_id, bool create, Moment at,
    const std::function<void(ModernGroup&, Step&)>& change) {
    StoredResponse response{check_change(group_id, true)};
    const bool is_new = !x_groups.contains(group_id);
    if (response.error == ErrorCode::none && is_new && !create) {
        response = {ErrorCode::group_id_not_found,
                    missing_group_message(GroupType::share, group_id)};
    } else if (response.error == ErrorCode::none && !is_new) {
        Found found = find(group_id, GroupType::share);
        response = {found.error, std::move(found.message)};
    } else if (response.error == ErrorCode::none) {
        response.message = x_share_limits.refusal_of_group(x_cluster.configs());
        if (!response.message.empty()) {
            response.error = ErrorCode::group_max_size_reached;
            log_limited(LogLevel::warning, "group", at.now, "share group {:.255} is refused: {}",
                        group_id, response.message);
        }
    }
    if (response.error != ErrorCode::none) {
        x_out.respond(token, std::move(response));
        return x_out.take();
    }
    const auto group = find_or_create(group_id, at);
    if (is_new) {
        group->second.become_share_group(x_past_share_epochs[partition_of(group_id)] + 1);
    }
    Step now = step(at);
    change(*group->second.modern(), now);
    if (is_new && now.records.empty()) {
        erase_group(group);
    }
    x_out.respond(token, std::move(response));
    return finish(group_id, now);
}

Coordinator::Found Coordinator::find(const std::string& group_id, GroupType type) const {
    if (const ErrorCode error = check_group(group_id, false); error != ErrorCode::none) {
        return {error};
    }
    const auto group = x_groups.find(group_id);
    if (group == x_groups.end()) {
        return {ErrorCode::group_id_not_found, fmt::format("Group {:.1000} not found.", group_id)};
    }
    if (group->second.type() != type) {
        return {ErrorCode::group_id_not_found,
                fmt::format("Group {:.1000} is not a {} group.", group_id, name_of(type))};
    }
    return {.group = group->second.modern()};
}

std::vector<Effect> Coordinator::commit(Token token, const CommitRequest& request, Moment at) {
    return commit_checked(token, request, -1, -1, at);
}

std::vector<Effect> Coordinator::commit_transactional(Token token,
                                                      const TransactionalCommitRequest& request,
                                                      Moment at) {
    return commit_checked(token, request.commit, request.producer_id, request.producer_epoch, at);
}

std::vector<Effect> Coordinator::commit_checked(Token token, const CommitRequest& request,
                                                std::int64_t producer_id,
                                                std::int16_t producer_epoch, Moment at) {
    const bool transactional = producer_id >= 0;
    ErrorCode error = check_group(request.group_id, !transactional);
    auto group = x_groups.find(request.group_id);
    if (error == ErrorCode::none && group == x_groups.end() && request.generation >= 0) {
        error = missing_group_error(request, transactional, x_cluster.has_consumer_groups());
    }
    Step now = step(at);
    if (error == ErrorCode::none) {
        group = group == x_groups.end() ? find_or_create(request.group_id, at) : group;
        error = group->second.check_commit(request, transactional, now);
    }
    if (error != ErrorCode::none) {
        x_out.respond(token, all_failed(request, error));
        return x_out.take();
    }
    store_commit(token, request,
                 {.partition = partition_of(request.group_id),
                  .timestamp = at.wall,
                  .producer_id = producer_id,
                  .producer_epoch = producer_epoch},
                 group->second);
    return finish(request.group_id, now);
}

void Coordinator::store_commit(Token token, const CommitRequest& request, Append append,
                               Group& group) {
    PendingCommit pending{
        .token = token, .errors = {}, .staged = {}, .producer_id = append.producer_id};
    for (const OffsetCommit& each : request.offsets) {
        if (utf16_length(each.metadata) > x_config.offset_metadata_max) {
            pending.errors.push_back(ErrorCode::offset_metadata_too_large);
            continue;
        }
        pending.errors.push_back(ErrorCode::none);
        if (auto reset = reset_by(request, each, group)) {
            pending.resets.push_back(std::move(*reset));
        }
        OffsetValue value;
        value.offset = each.offset;
        value.leader_epoch = each.leader_epoch;
        value.metadata = each.metadata;
        const CommittedOffset* before = find_value(group.offsets().committed(), each.at);
        value.linked = each.linked.value_or(before == nullptr ? -1 : before->value.linked);
        value.commit_timestamp = each.commit_timestamp.value_or(append.timestamp.millis);
        if (request.retention_ms) {
            value.expire_timestamp = append.timestamp.millis + *request.retention_ms;
        } else if (x_cluster.has_consumer_groups()) {
            value.topic_id = x_cluster.topic(each.at.topic).value_or(TopicFacts{}).id;
        }
        append.records.push_back(offset_record({group.id(), each.at}, value, group.type()));
        pending.staged.insert_or_assign(each.at, std::move(value));
    }
    if (pending.staged.empty()) {
        x_out.respond(token, CommitResponse{std::move(pending.errors)});
        return;
    }
    group.has_outside_commits = request.generation < 0;
    group.offsets().stage(append.producer_id, pending.staged);
    const Ticket ticket = x_out.append(std::move(append));
    x_pending.emplace(ticket, Pending{group.id(), std::move(pending)});
}

FetchResponse Coordinator::fetch(const FetchRequest& request) const {
    FetchResponse response;
    response.error = check_group(request.group_id, true);
    if (response.error != ErrorCode::none) {
        return response;
    }
    const auto group = x_groups.find(request.group_id);
    if (group != x_groups.end()) {
        if (const ConsumerGroup* consumer = group->second.consumer()) {
            response.error = check_member_fetch(consumer->roster(), request);
        }
        return response.error == ErrorCode::none ? group->second.offsets().fetch(request)
                                                 : response;
    }
    for (const TopicPartition& at : request.partitions.value_or(std::vector<TopicPartition>{})) {
        response.offsets.push_back({.at = at, .metadata = {}});
    }
    return response;
}

DescribeResponse Coordinator::describe(const std::string& group_id) const {
    DescribeResponse response;
    response.error = check_group(group_id, true);
    if (response.error != ErrorCode::none) {
        return response;
    }
    const auto group = x_groups.find(group_id);
    if (group == x_groups.end() || group->second.classic() == nullptr) {
        response.state = name_of(GroupState::dead);
        response.not_found =
            fmt::format("Group {:.1000} {}.", group_id,
                        group == x_groups.end() ? "not found" : "is not a classic group");
        return response;
    }
    return group->second.classic()->describe();
}

ListResponse Coordinator::list(const std::set<std::string>& states,
                               const std::set<std::string>& types) const {
    ListResponse response;
    if (!x_loading.empty()) {
        response.error = ErrorCode::coordinator_load_in_progress;
    }
    const std::set<std::string> wanted_states = normalized_filter(states);
    const std::set<std::string> wanted_types = normalized_filter(types);
    for (const auto& [id, group] : x_groups) {
        const std::string type(name_of(group.type()));
        const std::string state(group.state());
        if ((states.empty() || wanted_states.contains(lower_case(state))) &&
            (types.empty() || wanted_types.contains(type))) {
            const Membership* classic = group.classic();
            response.groups.push_back(
                {id, classic != nullptr ? classic->protocol_type().value_or("") : type, state,
                 group.type()});
        }
    }
    return response;
}

void Coordinator::for_each_group(const std::function<void(const GroupSummary&)>& visit) const {
    for (const auto& [id, group] : x_groups) {
        visit({id, group.type(), group.state(), group.size(), group.offsets(), group.modern()});
    }
}

std::vector<Effect> Coordinator::appended(Ticket ticket, ErrorCode error, std::int64_t base_offset,
                                          Moment at) {
    auto node = x_pending.extract(ticket);
    if (node.empty()) {
        return {};
    }
    Pending pending = std::move(node.mapped());
    if (std::holds_alternative<PendingQueue>(pending.what)) {
        return queue_appended(pending.group_id, ticket, error, at);
    }
    const auto group = x_groups.find(pending.group_id);
    Step now = step(at);
    if (auto* commit = std::get_if<PendingCommit>(&pending.what)) {
        if (error == ErrorCode::none) {
            now.events = std::move(commit->resets);
        }
        commit_appended(pending.group_id, std::move(*commit), error, base_offset);
    } else if (auto* deletion = std::get_if<PendingDeletion>(&pending.what)) {
        if (deletion->token && error != ErrorCode::none) {
            const bool whole = std::holds_alternative<DeleteGroupResponse>(deletion->response);
            x_out.respond(*deletion->token,
                          whole ? Response(DeleteGroupResponse{commit_error(error)})
                                : Response(DeleteOffsetsResponse{commit_error(error), {}}));
        } else if (deletion->token) {
            x_out.respond(*deletion->token, std::move(deletion->response));
        }
    } else if (group != x_groups.end() && group->second.classic() != nullptr) {
        group->second.classic()->stored(ticket, store_error(error), now);
    }
    return finish(pending.group_id, now);
}

void Coordinator::commit_appended(const std::string& group_id, PendingCommit commit,
                                  ErrorCode error, std::int64_t base_offset) {
    const auto group = x_groups.find(group_id);
    if (group != x_groups.end() && error != ErrorCode::none) {
        group->second.offsets().failed(commit.producer_id, commit.staged);
    } else if (group != x_groups.end()) {
        group->second.offsets().appended(commit.producer_id, commit.staged, base_offset);
        if (commit.producer_id >= 0) {
            x_in_transaction[{partition_of(group_id), commit.producer_id}].insert(group_id);
        }
    }
    for (ErrorCode& each : commit.errors) {
        each = each == ErrorCode::none ? commit_error(error) : each;
    }
    x_out.respond(commit.token, CommitResponse{std::move(commit.errors)});
}

std::optional<Instant> Coordinator::next_deadline() const {
    std::optional<Instant> next = x_next_expiry;
    for (const std::optional<Instant>& other : {x_retry_at, x_linger_end}) {
        if (other && (!next || *other < *next)) {
            next = other;
        }
    }
    if (!x_deadlines.empty() && (!next || x_deadlines.begin()->first < *next)) {
        next = x_deadlines.begin()->first;
    }
    return next;
}

std::vector<Effect> Coordinator::expire(Moment at) {
    std::vector<Effect> effects;
    while (!x_deadlines.empty() && x_deadlines.begin()->first <= at.now) {
        const auto group = x_groups.find(x_deadlines.begin()->second);
        CHECK(group != x_groups.end(), "a deadline goes with its group");
        Step now = step(at);
        // While its heartbeats are refused, no member of a group may expire.
        if (is_modern(group->first) && check_change(group->first, true) != ErrorCode::none) {
            group->second.modern()->start_sessions(now);
        }
        group->second.expire(now);
        append_effects(effects, finish(group->first, now));
    }
    const bool is_retry_due = x_retry_at && *x_retry_at <= at.now;
    if (is_retry_due || (x_linger_end && *x_linger_end <= at.now)) {
        x_linger_end.reset();
        if (is_retry_due) {
            x_retry_at.reset();
        }
        for (auto queue = x_queues.begin(); queue != x_queues.end();) {
            queue->second.is_lingering = false;
            if (is_retry_due) {
                queue->second.end_pause();
            }
            send_queued(queue++, at, effects);
        }
    }
    if (x_next_expiry && *x_next_expiry <= at.now) {
        if (!x_cluster.is_retention_held()) {
            append_effects(effects, expire_offsets(at));
        }
        x_next_expiry = at.now + x_config.retention_check_interval;
    }
    return effects;
}

std::optional<std::string> Coordinator::invariants() const {
    for (const auto& [id, group] : x_groups) {
        if (const std::optional<std::string> broken = group.invariants()) {
            return id + ": " + *broken;
        }
        if (!x_owned.contains(partition_of(id))) {
            return id + ": this broker does not lead its partition";
        }
        if (group.filed && !x_deadlines.contains({*group.filed, id})) {
            return id + ": its deadline is not filed";
        }
    }
    for (const auto& [id, queue] : x_queues) {
        if (queue.is_lingering ? !x_linger_end : !x_pending.contains(queue.ticket) && !x_retry_at) {
            return id + ": its records wait for nothing";
        }
    }
    for (const std::int32_t partition : x_owned) {
        if (x_loading.contains(partition)) {
            return fmt::format("partition {} is served while it loads", partition);
        }
    }
    return std::nullopt;
}

}  // namespace millrace::broker::group
