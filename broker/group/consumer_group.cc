#include "broker/group/consumer_group.h"

#include <algorithm>
#include <limits>

#include "broker/group/consumer_checks.h"
#include "lib/base/log.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::group {
namespace {

// A search for expired members visits all members, so two searches are at least this far apart.
constexpr Duration kExpirySearchPause = std::chrono::milliseconds(100);
constexpr Duration kRegexResolutionPause = std::chrono::seconds(10);

// What the request subscribes to, unless that is what the member has.
std::optional<Subscription> changed_subscription(
    const kafka::ConsumerGroupHeartbeatRequest& request, const ConsumerMember* member) {
    if (!request.subscribed_topic_names && !request.subscribed_topic_regex) {
        return std::nullopt;
    }
    const Subscription none;
    const Subscription& present = member == nullptr ? none : member->subscription->first;
    Subscription wanted{request.subscribed_topic_names
                            ? sorted_distinct(*request.subscribed_topic_names)
                            : present.names,
                        request.subscribed_topic_regex.value_or(present.regex)};
    if (wanted == present) {
        return std::nullopt;
    }
    return wanted;
}

MemberProfile updated_profile(const MemberProfile& old, const ConsumerHeartbeat& heartbeat) {
    const kafka::ConsumerGroupHeartbeatRequest& request = heartbeat.request;
    return {.instance_id = request.instance_id ? request.instance_id : old.instance_id,
            .rack_id = request.rack_id ? request.rack_id : old.rack_id,
            .client_id = heartbeat.client_id,
            .client_host = heartbeat.client_host,
            .rebalance_timeout_ms = request.rebalance_timeout_ms != -1
                                        ? request.rebalance_timeout_ms
                                        : old.rebalance_timeout_ms,
            .assignor = request.server_assignor ? request.server_assignor : old.assignor};
}

kafka::ConsumerGroupAssignment described_assignment(const Assignment& assignment,
                                                    const ClusterView& cluster) {
    kafka::ConsumerGroupAssignment described;
    for (const auto& [topic, partitions] : assignment) {
        if (const std::string* name = cluster.topic_name(topic)) {
            described.topic_partitions.push_back({topic, *name, partitions});
        }
    }
    return described;
}

std::string consumer_text(const ConsumerMember& member) {
    const MemberProfile& profile = member.profile;
    return member_text(member.id, profile.client_id, profile.client_host, profile.instance_id);
}

}  // namespace

bool ConsumerGroup::is_stable() const {
    return x_epoch <= x_assignment_epoch &&
           std::ranges::all_of(x_roster.members(), [this](const auto& entry) {
               return entry.second.current.is_reconciled_to(x_assignment_epoch);
           });
}

std::string_view ConsumerGroup::state() const {
    if (size() == 0) {
        return "Empty";
    }
    if (x_epoch > x_assignment_epoch) {
        return "Assigning";
    }
    return is_stable() ? "Stable" : "Reconciling";
}

ConsumerHeartbeatResponse ConsumerGroup::heartbeat(const ConsumerHeartbeat& heartbeat, Step& step) {
    const kafka::ConsumerGroupHeartbeatRequest& request = heartbeat.request;
    if (request.member_epoch < 0) {
        return leave(request, step);
    }
    const GroupConfigs& configs = step.cluster.configs();
    Sender sender = check_sender(x_roster, request, configs.consumer_size_max);
    std::optional<Subscription> subscription = changed_subscription(request, sender.member);
    if (!sender.refusal && subscription) {
        sender.refusal =
            check_subscription(x_roster.subscriptions(), *subscription, step.subscription_room);
    }
    if (!sender.refusal) {
        sender.refusal = check_new_regex(x_roster.subscriptions(), heartbeat);
    }
    if (sender.refusal) {
        return {sender.refusal.error, std::move(sender.refusal.message)};
    }
    const bool joins = request.member_epoch == 0;
    if (joins) {
        const std::string id = request.member_id.empty()
                                   ? kafka::Uuid::make(step.random).to_string()
                                   : request.member_id;
        const std::string text =
            member_text(id, heartbeat.client_id, heartbeat.client_host, request.instance_id);
        sender.member = &admit(id, request.instance_id, {.member = text}, step);
    }
    ConsumerMember& member = *sender.member;
    // A classic member that changes its protocol owes no JoinGroup or SyncGroup any more.
    if (member.profile.classic && member.current.revoking.empty()) {
        member.rebalance_deadline.reset();
    } else if (member.profile.classic) {
        start_rebalance_timer(member, step);
    }
    const bool has_subscription_changed = subscription.has_value();
    update(member, updated_profile(member.profile, heartbeat), std::move(subscription), step);
    maybe_assign(step);
    const bool has_changed =
        reconcile_member(member, request.topic_partitions, has_subscription_changed, step);
    extend_session(member, step);
    confirm_load(step);

    ConsumerHeartbeatResponse response{
        .member_id = member.id,
        .member_epoch = member.current.epoch,
        .heartbeat_interval = configs.of(x_roster.group_id()).consumer_heartbeat_interval};
    // A client sends all fields after an error, when it may have missed an assignment.
    const bool is_full = request.rebalance_timeout_ms != -1 && request.topic_partitions &&
                         (request.subscribed_topic_names || request.subscribed_topic_regex);
    if (joins || is_full || has_changed) {
        auto& topics = response.assignment.emplace().topic_partitions;
        for (auto& [topic, partitions] : by_topic(member.current.assigned)) {
            topics.push_back({topic, std::move(partitions)});
        }
    }
    return response;
}

ConsumerHeartbeatResponse ConsumerGroup::leave(const kafka::ConsumerGroupHeartbeatRequest& request,
                                               Step& step) {
    Sender sender = identify(x_roster, request.member_id, request.instance_id);
    if (sender.refusal) {
        return {sender.refusal.error, std::move(sender.refusal.message)};
    }
    ConsumerMember& member = *sender.member;
    if (request.member_epoch == kStaticLeaveEpoch) {
        // Its successor starts at epoch 0, and must be able to commit for these partitions.
        CurrentAssignment next = member.current;
        next.epoch = kStaticLeaveEpoch;
        next.revoking.clear();
        for (auto& [key, since] : next.assigned) {
            since = 0;
        }
        x_roster.set_current(member, std::move(next), step);
        member.rebalance_deadline.reset();
        step.events.push_back(static_member_left(x_roster.group_id(), consumer_text(member)));
    } else {
        remove_member(member, {Cause::left}, step);
    }
    return {.member_id = request.member_id, .member_epoch = request.member_epoch};
}

ConsumerMember& ConsumerGroup::admit(const std::string& member_id,
                                     const std::optional<std::string>& instance_id,
                                     MemberChange change, Step& step) {
    ConsumerMember* known = x_roster.find(member_id);
    ConsumerMember* holder = x_roster.find_static(instance_id);
    if (holder == nullptr || (holder == known && holder->current.epoch != kStaticLeaveEpoch)) {
        if (known == nullptr) {
            change.cause = Cause::joined;
            step.changes.push_back(std::move(change));
        }
        return known != nullptr ? *known : x_roster.add(member_id, step);
    }
    if (known != nullptr && known != holder) {
        remove_member(*known, {Cause::left}, step);
        raise_epoch(step);
    }
    change.cause = Cause::replaced;
    step.changes.push_back(std::move(change));
    return x_roster.replace(*holder, member_id, step);
}

void ConsumerGroup::update(ConsumerMember& member, MemberProfile profile,
                           std::optional<Subscription> subscription, Step& step) {
    Subscriptions& subscriptions = x_roster.subscriptions();
    // A regular expression that is not resolved yet raises the epoch when its result arrives.
    bool raises = subscription && (subscription->names != member.subscription->first.names ||
                                   subscription->regex.empty() ||
                                   subscriptions.matches(subscription->regex) != nullptr);
    if (subscription || profile != member.profile) {
        const std::string& assignor_before = assignor(step.cluster.configs());
        x_roster.set_metadata(member, std::move(profile), std::move(subscription), step);
        raises = raises || assignor(step.cluster.configs()) != assignor_before;
    }
    if (raises && step.changes.empty()) {
        step.changes.push_back({Cause::subscription, consumer_text(member)});
    }
    const std::uint64_t version = step.cluster.topics_version();
    if (std::exchange(x_checked_version, version) != version) {
        raises = raises || subscriptions.hash(step.cluster) != x_metadata_hash;
    }
    if (std::exchange(x_is_target_unchecked, false)) {
        raises = raises || !is_target_complete(step.cluster);
    }
    if (raises) {
        raise_epoch(step);
    }
}

// Whether the target, unless it is known to be out of date, gives all subscribed partitions to
// members that subscribe to them.
bool ConsumerGroup::is_target_complete(const ClusterView& cluster) {
    if (x_epoch > x_assignment_epoch) {
        return true;
    }
    Subscriptions& subscriptions = x_roster.subscriptions();
    std::map<kafka::Uuid, std::int32_t> missing = subscriptions.partition_counts(cluster);
    for (const auto& [id, member] : x_roster.members()) {
        const std::vector<kafka::Uuid>& topics =
            subscriptions.topic_ids(member.subscription, cluster);
        if (!member.has_target && !topics.empty()) {
            return false;
        }
        for (const auto& [topic, partitions] : member.target) {
            if (!std::ranges::binary_search(topics, topic)) {
                return false;
            }
            missing[topic] -= static_cast<std::int32_t>(partitions.size());
        }
    }
    return std::ranges::all_of(missing, [](const auto& topic) { return topic.second == 0; });
}

void ConsumerGroup::raise_epoch(Step& step) {
    x_epoch += x_epoch < std::numeric_limits<std::int32_t>::max() ? 1 : 0;
    x_metadata_hash = x_roster.subscriptions().hash(step.cluster);
    x_has_removals = false;
    if (x_resolution && !x_resolution->is_running && !x_roster.subscriptions().has_regexes()) {
        x_resolution.reset();
    }
    write_epoch(step);
    report_rebalance(x_roster.group_id(), type(), step);
    x_is_rebalancing = true;
    if (size() == 0) {
        // The empty target is up to date, and the next member need not wait for the interval.
        x_assignment_epoch = x_epoch;
        x_assigned_at.millis = 0;
        write_assignment_epoch(step);
        report_if_stable(step);
    }
}

void ConsumerGroup::report_if_stable(Step& step) {
    if (x_is_rebalancing && is_stable()) {
        x_is_rebalancing = false;
        report_rebalance_end(x_roster.group_id(), type(), x_epoch, size(), step);
    }
}

void ConsumerGroup::write_epoch(Step& step) {
    const kafka::ConsumerGroupMetadataValue value{x_epoch,
                                                  static_cast<std::int64_t>(x_metadata_hash)};
    x_roster.write({kConsumerEpochRecord}, kafka::encode_versioned(value, 0), step);
    x_is_load_unconfirmed = false;
}

void ConsumerGroup::write_assignment_epoch(Step& step) const {
    const kafka::ConsumerGroupTargetAssignmentMetadataValue value{x_assignment_epoch,
                                                                  x_assigned_at.millis};
    x_roster.write({kConsumerTargetEpochRecord}, kafka::encode_versioned(value, 0), step);
}

void ConsumerGroup::confirm_load(Step& step) {
    if (x_is_load_unconfirmed) {
        write_epoch(step);
    }
}

void ConsumerGroup::start_at(std::int32_t epoch, Step& step) {
    x_epoch = x_assignment_epoch = epoch;
    x_metadata_hash = x_roster.subscriptions().hash(step.cluster);
    x_is_target_unchecked = true;
    write_epoch(step);
    write_assignment_epoch(step);
    start_sessions(step);
}

const std::string& ConsumerGroup::assignor(const GroupConfigs& configs) const {
    return x_roster.preferred_assignor(configs.consumer_assignors);
}

void ConsumerGroup::maybe_assign(Step& step) {
    if (x_assignment_epoch >= x_epoch) {
        return;
    }
    const GroupConfigs& configs = step.cluster.configs();
    const std::int64_t now = step.at.wall.millis;
    const std::int64_t pause =
        to_millis(configs.of(x_roster.group_id()).consumer_assignment_interval);
    // A time in the future comes from another clock, and must not hold the group up.
    if (x_assigned_at.millis <= now && x_assigned_at.millis > now - pause) {
        return;
    }
    Subscriptions& subscriptions = x_roster.subscriptions();
    std::vector<AssignorMember> members;
    members.reserve(size());
    for (const auto& [id, member] : x_roster.members()) {
        const std::optional<std::string>& instance_id = member.profile.instance_id;
        members.push_back({.id = id,
                           .instance_id = instance_id ? std::string_view(*instance_id) : "",
                           .topics = &subscriptions.topic_ids(member.subscription, step.cluster),
                           .previous = &member.target});
    }
    const auto assign = assignor(configs) == "range" ? assign_range : assign_uniform;
    std::vector<Assignment> targets = assign(members, subscriptions.partition_counts(step.cluster));
    auto target = targets.begin();
    for (auto& [id, member] : x_roster.members()) {
        if (!member.has_target || member.target != *target) {
            x_roster.set_target(member, std::move(*target), step);
        }
        ++target;
    }
    x_assignment_epoch = x_epoch;
    x_assigned_at = step.at.wall;
    write_assignment_epoch(step);
}

bool ConsumerGroup::reconcile_member(ConsumerMember& member, const OwnedPartitions& owned,
                                     bool has_subscription_changed, Step& step) {
    if (!has_subscription_changed && member.current.is_reconciled_to(x_assignment_epoch)) {
        return false;
    }
    std::optional<CurrentAssignment> next =
        reconcile(member.current,
                  {.epoch = x_assignment_epoch,
                   .target = member.target,
                   .topics = x_roster.subscriptions().topic_ids(member.subscription, step.cluster),
                   .taken = x_roster.taken(),
                   .owned = owned,
                   .has_subscription_changed = has_subscription_changed});
    if (!next) {
        return false;
    }
    const bool has_changed = next->assigned != member.current.assigned;
    x_roster.set_current(member, std::move(*next), step);
    member.rebalance_deadline.reset();
    if (member.current.state == MemberState::unrevoked) {
        start_rebalance_timer(member, step);
    }
    report_if_stable(step);
    return has_changed;
}

void ConsumerGroup::remove_member(ConsumerMember& member, MemberChange why, Step& step) {
    why.member = consumer_text(member);
    step.changes.push_back(std::move(why));
    x_roster.remove(member, step);
    x_has_removals = true;
}

void ConsumerGroup::wake_by(Instant deadline) {
    x_wake = x_wake ? std::min(*x_wake, deadline) : deadline;
}

void ConsumerGroup::extend_session(ConsumerMember& member, Step& step) {
    const Duration timeout =
        member.profile.classic
            ? member.profile.classic->session_timeout
            : step.cluster.configs().of(x_roster.group_id()).consumer_session_timeout;
    member.session_deadline = step.at.now + timeout;
    member.may_repeat_join = false;
    wake_by(member.session_deadline);
}

void ConsumerGroup::start_rebalance_timer(ConsumerMember& member, Step& step) {
    member.rebalance_deadline =
        step.at.now + Duration(std::chrono::milliseconds(member.profile.rebalance_timeout_ms));
    wake_by(*member.rebalance_deadline);
}

void ConsumerGroup::start_sessions(Step& step) {
    for (auto& [id, member] : x_roster.members()) {
        extend_session(member, step);
        member.may_repeat_join = true;
        member.rebalance_deadline.reset();
        if (!member.current.revoking.empty()) {
            start_rebalance_timer(member, step);
        }
    }
}

void ConsumerGroup::expire(Step& step) {
    if (!x_wake || *x_wake > step.at.now) {
        return;
    }
    x_wake.reset();
    std::vector<ConsumerMember*> expired;
    for (auto& [id, member] : x_roster.members()) {
        const Instant deadline = std::min(
            member.session_deadline, member.rebalance_deadline.value_or(member.session_deadline));
        if (deadline <= step.at.now) {
            expired.push_back(&member);
        } else {
            wake_by(std::max(deadline, step.at.now + kExpirySearchPause));
        }
    }
    for (ConsumerMember* member : expired) {
        const bool is_silent = member->session_deadline <= step.at.now;
        remove_member(*member, {is_silent ? Cause::session_timeout : Cause::rebalance_timeout},
                      step);
    }
}

// The result of a regular expression stays in memory: the next coordinator resolves it again.
void ConsumerGroup::on_record_too_large(const ModernKey& key, Step& step) {
    ConsumerMember* member = key.type == kConsumerRegexRecord ? nullptr : x_roster.find(key.name);
    if (member != nullptr) {
        remove_member(*member, {Cause::too_large}, step);
    }
}

std::optional<RegexJob> ConsumerGroup::begin_resolving(Step& step) {
    const Subscriptions& subscriptions = x_roster.subscriptions();
    if (!subscriptions.has_regexes()) {
        return std::nullopt;
    }
    const std::uint64_t version = step.cluster.topics_version();
    if (x_resolution) {
        const Duration age = step.at.now - x_resolution->begun;
        const bool is_due = subscriptions.has_unresolved_regex() ||
                            x_resolution->topics_version != version ||
                            age > step.cluster.configs().regex_refresh_interval;
        if (x_resolution->is_running || age <= kRegexResolutionPause || !is_due) {
            return std::nullopt;
        }
    }
    x_resolution = Resolution{step.at.now, version};
    return RegexJob{x_roster.group_id(), subscriptions.regexes()};
}

void ConsumerGroup::finish_resolving(RegexMatches matches, Step& step) {
    if (x_resolution) {
        x_resolution->is_running = false;
    }
    Subscriptions& subscriptions = x_roster.subscriptions();
    bool has_changed = false;
    for (auto& [regex, topics] : matches) {
        const std::vector<std::string>* known = subscriptions.matches(regex);
        if (!subscriptions.has_regex(regex) || (known != nullptr && *known == topics)) {
            continue;
        }
        has_changed = has_changed || known != nullptr || !topics.empty();
        // The version counts records of KRaft's metadata log. With 0, Kafka resolves again.
        const kafka::ConsumerGroupRegularExpressionValue value{topics, 0, step.at.wall.millis};
        x_roster.write({kConsumerRegexRecord, regex}, kafka::encode_versioned(value, 0), step);
        subscriptions.set_matches(regex, std::move(topics), step.cluster);
    }
    if (has_changed || subscriptions.hash(step.cluster) != x_metadata_hash ||
        !is_target_complete(step.cluster)) {
        raise_epoch(step);
    }
}

Status ConsumerGroup::restore_epoch(const ModernKey& key, BytesView value) {
    if (key.type == kConsumerEpochRecord) {
        const auto stored = TRY(kafka::decode_versioned<kafka::ConsumerGroupMetadataValue>(value));
        x_epoch = stored.epoch;
        x_metadata_hash = static_cast<std::uint64_t>(stored.metadata_hash);
    } else if (key.type == kConsumerTargetEpochRecord) {
        const auto stored =
            TRY(kafka::decode_versioned<kafka::ConsumerGroupTargetAssignmentMetadataValue>(value));
        x_assignment_epoch = std::max(stored.assignment_epoch, 1);
        x_assigned_at.millis = stored.assignment_timestamp;
    }
    return {};
}

void ConsumerGroup::restore(const StoredRecords& records, Step& step) {
    for (const auto& [key, value] : records) {
        if (const Status restored = restore_epoch(key, value); !restored) {
            log_warning("group", "group {:.200}: a record of type {} is skipped: {}",
                        x_roster.group_id(), key.type, restored.error().message);
        }
    }
    x_roster.restore(records, step);
    // No epoch may go back, even if its record is missing.
    for (const auto& [id, member] : x_roster.members()) {
        x_assignment_epoch = std::max(x_assignment_epoch, member.current.epoch);
    }
    x_epoch = std::max(x_epoch, x_assignment_epoch);
    x_is_target_unchecked = true;
    x_is_load_unconfirmed = true;
    x_is_rebalancing = !is_stable();
}

// Kafka's loader demands this order.
void ConsumerGroup::write_tombstones(Step& step) const {
    const auto for_all_members = [&](std::int16_t type) {
        for (const auto& [id, member] : x_roster.members()) {
            x_roster.write({type, id}, std::nullopt, step);
        }
    };
    for_all_members(kConsumerAssignmentRecord);
    for_all_members(kConsumerTargetRecord);
    x_roster.write({kConsumerTargetEpochRecord}, std::nullopt, step);
    for_all_members(kConsumerMemberRecord);
    for (std::string& regex : x_roster.subscriptions().regexes()) {
        x_roster.write({kConsumerRegexRecord, std::move(regex)}, std::nullopt, step);
    }
    x_roster.write({kConsumerTopicsRecord}, std::nullopt, step);
    x_roster.write({kConsumerEpochRecord}, std::nullopt, step);
}

kafka::ConsumerGroupDescribeResponse::Group ConsumerGroup::describe(
    const ClusterView& cluster) const {
    kafka::ConsumerGroupDescribeResponse::Group group{.group_id = x_roster.group_id(),
                                                      .group_state = std::string(state()),
                                                      .group_epoch = x_epoch,
                                                      .assignment_epoch = x_assignment_epoch,
                                                      .assignor_name = assignor(cluster.configs())};
    for (const auto& [id, member] : x_roster.members()) {
        group.members.push_back(
            {.member_id = id,
             .instance_id = member.profile.instance_id,
             .rack_id = member.profile.rack_id,
             .member_epoch = member.current.epoch,
             .client_id = member.profile.client_id,
             .client_host = member.profile.client_host,
             .subscribed_topic_names = member.subscription->first.names,
             .subscribed_topic_regex = member.subscription->first.regex,
             .assignment = described_assignment(member.current.all_held(), cluster),
             .target_assignment = described_assignment(member.target, cluster),
             .member_type = static_cast<std::int8_t>(member.profile.classic ? 0 : 1)});
    }
    return group;
}

std::optional<std::string> ConsumerGroup::invariants() const {
    if (x_assignment_epoch > x_epoch || x_has_removals) {
        return "the group epoch lags behind";
    }
    for (const auto& [id, member] : x_roster.members()) {
        if (member.current.epoch > x_assignment_epoch) {
            return "a member is ahead of the target assignment: " + id;
        }
        if (!member.current.revoking.empty() && !member.profile.classic &&
            !member.rebalance_deadline) {
            return "a member may keep revoked partitions for ever: " + id;
        }
        if (!x_wake || *x_wake > member.session_deadline + kExpirySearchPause) {
            return "a session ends before the next wake-up: " + id;
        }
    }
    return x_roster.invariants();
}

}  // namespace millrace::broker::group
