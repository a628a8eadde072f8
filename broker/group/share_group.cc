#include "broker/group/share_group.h"

#include <algorithm>

#include "broker/group/consumer_records.h"
#include "broker/group/share_limits.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/kafka/share.h"
#include "lib/kafka/topic_name.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::group {
namespace {

constexpr std::int16_t kShareMemberRecord = 10;
constexpr std::int16_t kShareTargetEpochRecord = 12;
constexpr std::int16_t kShareTargetRecord = 13;
constexpr std::int16_t kShareAssignmentRecord = 14;
constexpr std::int16_t kShareTopicsRecord = 15;

constexpr std::int32_t kShareLeaveEpoch = -1;
// Members that expire one after another are removed together, by one pass over the group.
constexpr Duration kShareExpiryGrain = 100ms;
constexpr Duration kInitializationRetry = 1s;
constexpr Duration kNoRoomRetry = 10s;
constexpr Duration kOversizedTopicsRetry = 60s;

kafka::ShareGroupHeartbeatResponse share_error(ErrorCode error, std::string message) {
    return {.error_code = static_cast<std::int16_t>(error), .error_message = std::move(message)};
}

}  // namespace

kafka::ShareGroupHeartbeatResponse ShareGroup::refusal(
    const kafka::ShareGroupHeartbeatRequest& request, const Step& step) const {
    const std::int32_t epoch = request.member_epoch;
    if (!step.cluster.knows_topics() ||
        (epoch == 0 && x_change && x_change->kind != ShareStateChange::Kind::start)) {
        return share_error(ErrorCode::coordinator_load_in_progress,
                           "The state of the share group is being loaded or changed.");
    }
    const auto found = x_members.find(request.member_id);
    const std::size_t size_max = step.cluster.configs().share_size_max;
    if (found == x_members.end() && epoch != kShareLeaveEpoch && x_members.size() >= size_max) {
        return share_error(
            ErrorCode::group_max_size_reached,
            fmt::format("The share group has reached its maximum capacity of {} members.",
                        size_max));
    }
    if (found == x_members.end() && epoch != 0) {
        return share_error(
            ErrorCode::unknown_member_id,
            fmt::format("Member {} is not a member of group {}.", request.member_id, x_id));
    }
    if (epoch == kShareLeaveEpoch) {
        return {};
    }
    if (epoch == 0 || epoch == found->second.epoch || epoch == found->second.previous_epoch) {
        const auto& names = request.subscribed_topic_names;
        const Member* known = found == x_members.end() ? nullptr : &found->second;
        GroupError full = names ? check_topics(sorted_distinct(*names), known, step) : GroupError();
        return full ? share_error(full.error, std::move(full.message))
                    : kafka::ShareGroupHeartbeatResponse();
    }
    const Member& member = found->second;
    const bool is_greater = epoch > member.epoch;
    return share_error(
        ErrorCode::fenced_member_epoch,
        fmt::format(
            "The share group member has a {} member epoch ({}) than the one known by the "
            "group coordinator ({}){}. The member must abandon all its partitions and rejoin.",
            is_greater ? "greater" : "smaller", epoch, member.epoch,
            is_greater ? ""
                       : fmt::format(", and it does not match the previous member epoch ({})",
                                     member.previous_epoch)));
}

// Only topics that are new to the group count against the limit of share partitions. A member may
// always join to read a topic that has state, and its other topics then wait for room.
GroupError ShareGroup::check_topics(const std::vector<std::string>& names, const Member* member,
                                    const Step& step) const {
    GroupError full = check_subscription(x_subscriptions, {names, ""}, step.subscription_room);
    if (full || (member != nullptr && member->subscription->first.names == names)) {
        return full;
    }
    PartitionCounts added;
    for (const std::string& name : names) {
        if (const auto topic = step.cluster.topic(name); topic && !x_topics.contains(topic->id)) {
            added[topic->id] = topic->partitions;
        } else if (topic && member == nullptr) {
            return {};
        }
    }
    std::string why = refusal_of_state(x_topics.missing(added), step);
    return why.empty() ? GroupError()
                       : GroupError{ErrorCode::group_max_size_reached, std::move(why)};
}

std::string ShareGroup::refusal_of_state(const ShareTopics::Partitions& partitions,
                                         const Step& step) const {
    std::string why = ShareLimits::refusal_of_partitions(x_topics.count_new(partitions),
                                                         step.share_partition_room);
    if (!why.empty()) {
        log_limited(LogLevel::warning, "group", step.at.now, "share group {:.255}: {}", x_id, why);
    }
    return why;
}

kafka::ShareGroupHeartbeatResponse ShareGroup::heartbeat(
    const kafka::ShareGroupHeartbeatRequest& request, const std::string& client_id,
    const std::string& client_host, Step& step) {
    kafka::ShareGroupHeartbeatResponse response = refusal(request, step);
    if (response.error_code != 0) {
        return response;
    }
    response.member_id = request.member_id;
    const auto [member, is_new] = x_members.try_emplace(request.member_id);
    if (request.member_epoch == kShareLeaveEpoch) {
        remove_member(member, Cause::left, step);
        response.member_epoch = kShareLeaveEpoch;
        return response;
    }
    if (is_new) {
        x_audit.request(step.at.now);
    }
    confirm_epoch(step);
    const bool has_new_subscription =
        update_member(member, is_new, request, client_id, client_host, step);
    if (has_new_subscription) {
        step.changes.push_back({is_new ? Cause::joined : Cause::subscription,
                                member_text(member->first, client_id, client_host)});
    }
    refresh(has_new_subscription, step);
    const GroupConfig& config = step.cluster.configs().of(x_id);
    const std::int64_t age_ms = step.at.wall.millis - x_target_time.millis;
    // A negative age means that the clock was set back, or that the previous coordinator's is ahead.
    if (x_target_epoch < x_epoch && (x_target_time.millis == 0 || age_ms < 0 ||
                                     age_ms >= to_millis(config.share_assignment_interval))) {
        compute_target(step);
    }
    const bool has_new_partitions =
        (member->second.epoch != x_target_epoch || has_new_subscription) && reconcile(member, step);
    extend_session(member->second, step);
    response.member_epoch = member->second.epoch;
    response.heartbeat_interval_ms =
        static_cast<std::int32_t>(to_millis(config.share_heartbeat_interval));
    // A member that has missed a response sends its subscription again, as it does when it joins.
    if (has_new_partitions || request.subscribed_topic_names) {
        response.assignment.emplace();
        for (const auto& [topic_id, partitions] : member->second.assigned) {
            response.assignment->topic_partitions.push_back({topic_id, partitions});
        }
    }
    return response;
}

// Returns whether the member subscribes to other topics than before.
bool ShareGroup::update_member(Members::iterator at, bool is_new,
                               const kafka::ShareGroupHeartbeatRequest& request,
                               const std::string& client_id, const std::string& client_host,
                               Step& step) {
    Member& member = at->second;
    bool has_new_topics = false;
    if (request.subscribed_topic_names) {
        const Subscriptions::Handle next = x_subscriptions.acquire(
            {sorted_distinct(*request.subscribed_topic_names), ""}, step.cluster);
        has_new_topics = is_new || next != member.subscription;
        if (!is_new) {
            x_subscriptions.release(member.subscription);
        }
        member.subscription = next;
    }
    const std::optional<std::string>& rack_id = request.rack_id ? request.rack_id : member.rack_id;
    if (has_new_topics || rack_id != member.rack_id || client_id != member.client_id ||
        client_host != member.client_host) {
        const kafka::ShareGroupMemberMetadataValue value{rack_id, client_id, client_host,
                                                         member.subscription->first.names};
        member.rack_id = value.rack_id;
        member.client_id = client_id;
        member.client_host = client_host;
        write({kShareMemberRecord, at->first}, kafka::encode_versioned(value, 0), step);
    }
    return has_new_topics;
}

// Raises the group epoch if the target assignment is out of date.
void ShareGroup::refresh(bool has_new_subscription, Step& step) {
    bool is_outdated =
        has_new_subscription || x_subscriptions.hash(step.cluster) != x_metadata_hash;
    if (is_outdated && !x_initialize_at) {
        x_initialize_at = step.at.now;
    }
    if (std::exchange(x_must_check_target, false) && !is_outdated && x_target_epoch >= x_epoch) {
        Assignment assigned;
        for (const auto& [id, member] : x_members) {
            for (const auto& [topic_id, partitions] : member.target.value_or(Assignment())) {
                assigned[topic_id].insert(assigned[topic_id].end(), partitions.begin(),
                                          partitions.end());
            }
        }
        for (auto& [topic_id, partitions] : assigned) {
            std::ranges::sort(partitions);
            partitions.erase(std::ranges::unique(partitions).begin(), partitions.end());
        }
        is_outdated = assigned != assignable(step.cluster);
    }
    if (is_outdated) {
        raise_epoch(step);
    }
}

Assignment ShareGroup::assignable(const ClusterView& cluster) {
    const PartitionCounts subscribed = x_subscriptions.partition_counts(cluster);
    Assignment partitions = x_topics.initialized();
    std::erase_if(partitions, [&](const auto& topic) { return !subscribed.contains(topic.first); });
    return partitions;
}

void ShareGroup::compute_target(Step& step) {
    const Assignment nothing;
    std::vector<AssignorMember> members;
    for (const auto& [id, member] : x_members) {
        members.push_back({.id = id,
                           .topics = &x_subscriptions.topic_ids(member.subscription, step.cluster),
                           .previous = member.target ? &*member.target : &nothing});
    }
    std::vector<Assignment> targets = assign_simple(members, assignable(step.cluster));
    auto target = targets.begin();
    for (auto& [id, member] : x_members) {
        if (member.target != *target) {
            write({kShareTargetRecord, id}, encode_target_assignment(*target), step);
            member.target = std::move(*target);
        }
        ++target;
    }
    set_target_epoch(step.at.wall, step);
}

void ShareGroup::set_target_epoch(WallTime time, Step& step) {
    x_target_epoch = x_epoch;
    x_target_time = time;
    report_rebalance_end(x_id, type(), x_epoch, size(), step);
    const kafka::ConsumerGroupTargetAssignmentMetadataValue value{x_epoch, x_target_time.millis};
    write({kShareTargetEpochRecord}, kafka::encode_versioned(value, 0), step);
}

// Returns whether the member's partitions have changed.
bool ShareGroup::reconcile(Members::iterator at, Step& step) {
    Member& member = at->second;
    const std::vector<kafka::Uuid>& topics =
        x_subscriptions.topic_ids(member.subscription, step.cluster);
    Assignment next = member.target.value_or(Assignment());
    std::erase_if(next,
                  [&](const auto& one) { return !std::ranges::binary_search(topics, one.first); });
    const bool has_changed = next != member.assigned;
    member.assigned = std::move(next);
    if (member.epoch != x_target_epoch) {
        member.previous_epoch = std::exchange(member.epoch, x_target_epoch);
    } else if (!has_changed) {
        return false;
    }
    kafka::ShareGroupCurrentMemberAssignmentValue value{member.epoch, member.previous_epoch, 0, {}};
    for (const auto& [topic_id, partitions] : member.assigned) {
        value.assigned_partitions.push_back({topic_id, partitions});
    }
    write({kShareAssignmentRecord, at->first}, kafka::encode_versioned(value, 0), step);
    return has_changed;
}

void ShareGroup::raise_epoch(Step& step) {
    if (!x_members.empty()) {
        report_rebalance(x_id, type(), step);
    }
    x_epoch = std::min(x_epoch, INT32_MAX - 1) + 1;
    const std::uint64_t hash = x_subscriptions.hash(step.cluster);
    if (std::exchange(x_metadata_hash, hash) != hash && !x_initialize_at) {
        x_initialize_at = step.at.now;
    }
    write_epoch(step);
}

void ShareGroup::write_epoch(Step& step) {
    const kafka::ShareGroupMetadataValue value{x_epoch, static_cast<std::int64_t>(x_metadata_hash)};
    write({kShareEpochRecord}, kafka::encode_versioned(value, 0), step);
    x_is_epoch_unconfirmed = false;
}

// A load also reads records that are not committed. If members consumed a partition that only such
// a record calls initialized, the next coordinator could initialize it again and lose its position.
// A group that starts above epoch 1 also stores its epoch first, because a load can end at any record.
void ShareGroup::confirm_epoch(Step& step) {
    if (x_is_epoch_unconfirmed) {
        write_epoch(step);
    }
}

void ShareGroup::extend_session(Member& member, const Step& step) {
    member.deadline = step.at.now + step.cluster.configs().of(x_id).share_session_timeout;
    x_deadline = std::min(x_deadline.value_or(member.deadline), member.deadline);
}

ShareGroup::Members::iterator ShareGroup::remove_member(Members::iterator member, Cause cause,
                                                        Step& step) {
    const Member& gone = member->second;
    step.changes.push_back({cause, member_text(member->first, gone.client_id, gone.client_host)});
    for (const std::int16_t type :
         {kShareAssignmentRecord, kShareTargetRecord, kShareMemberRecord}) {
        write({type, member->first}, std::nullopt, step);
    }
    x_subscriptions.release(member->second.subscription);
    raise_epoch(step);
    member = x_members.erase(member);
    if (x_members.empty()) {
        set_target_epoch({}, step);  // the next member need not wait for the assignment interval
    }
    return member;
}

void ShareGroup::dismiss_members(Step& step, Cause cause) {
    while (!x_members.empty()) {
        remove_member(x_members.begin(), cause, step);
    }
}

void ShareGroup::start_sessions(Step& step) {
    for (auto& [id, member] : x_members) {
        extend_session(member, step);
    }
}

void ShareGroup::expire(Step& step) {
    x_deadline.reset();
    for (auto member = x_members.begin(); member != x_members.end();) {
        if (member->second.deadline <= step.at.now) {
            member = remove_member(member, Cause::session_timeout, step);
            continue;
        }
        const Instant due = std::max(member->second.deadline, step.at.now + kShareExpiryGrain);
        x_deadline = std::min(x_deadline.value_or(due), due);
        ++member;
    }
}

std::optional<ShareStateChange> ShareGroup::begin_initialization(Step& step) {
    if (x_change || !x_initialize_at || *x_initialize_at > step.at.now) {
        return std::nullopt;
    }
    x_initialize_at.reset();
    ShareTopics::Partitions missing =
        x_topics.missing(x_subscriptions.partition_counts(step.cluster));
    if (!refusal_of_state(missing, step).empty()) {
        x_initialize_at = step.at.now + kNoRoomRetry;
        missing = x_topics.that_fit(missing, step.share_partition_room);
    }
    if (missing.empty()) {
        return std::nullopt;
    }
    return begin_change(ShareStateChange::Kind::start, std::move(missing), step);
}

std::optional<std::uint64_t> ShareGroup::begin_audit(Step& step) {
    const kafka::Uuid state_topic =
        step.cluster.topic(kafka::kShareTopic).value_or(TopicFacts{}).id;
    if (x_change || !x_audit.is_due(step.at.now, state_topic)) {
        return std::nullopt;
    }
    const std::uint64_t id = step.random.next();
    x_audit.begin(id, step.at.now, state_topic);
    return id;
}

// Nobody knows which records were finished, so the group starts at the beginning. The new epoch
// fences the leaders that still hold the lost state.
std::optional<ShareStateChange> ShareGroup::finish_audit(std::uint64_t id,
                                                         ShareTopics::Partitions lost,
                                                         bool is_complete, Step& step) {
    if (!x_audit.end(id)) {
        return std::nullopt;
    }
    if (!is_complete) {
        x_audit.request(step.at.now + StateAudit::kRetryPause);
    }
    std::erase_if(lost, [this](const auto& item) { return !x_topics.contains(item.topic_id); });
    if (lost.empty()) {
        return std::nullopt;
    }
    report_lost_state(x_id, lost.size(), step);
    for (ShareStateChange::Partition& item : lost) {
        item.start_offset = 0;
    }
    raise_epoch(step);
    return begin_change(ShareStateChange::Kind::start, std::move(lost), step);
}

ShareStateChange ShareGroup::begin_change(ShareStateChange::Kind kind,
                                          ShareTopics::Partitions partitions, Step& step) {
    // Only a higher state epoch fences the leaders that still have the previous start offsets.
    if (kind == ShareStateChange::Kind::alter && x_epoch == x_last_state_epoch) {
        raise_epoch(step);
    }
    // A new group that has written no record is dropped, as it should be if nothing is to change.
    if (!partitions.empty() || x_last_state_epoch > 0) {
        confirm_epoch(step);
    }
    x_audit.cancel();
    x_last_state_epoch = x_epoch;
    x_change = {.kind = kind, .id = step.random.next(), .state_epoch = x_epoch};
    ShareStateChange change = *x_change;
    change.partitions = std::move(partitions);
    if (x_topics.begin(change, step.cluster)) {
        write_topics(step);
    }
    return change;
}

void ShareGroup::finish_change(const ShareStateChange& change, Step& step) {
    if (!awaits(change)) {
        return;  // the group was deleted or loaded again in the meantime
    }
    x_change.reset();
    if (x_topics.finish(change)) {
        write_topics(step);
    }
    if (change.kind == ShareStateChange::Kind::start) {
        const bool has_failed = std::ranges::any_of(
            change.partitions, [](const auto& one) { return one.error != ErrorCode::none; });
        x_initialize_at = step.at.now + (has_failed ? kInitializationRetry : Duration());
        if (has_failed) {
            x_audit.request(*x_initialize_at);
        }
    }
}

void ShareGroup::forget_topics(const std::set<kafka::Uuid>& topic_ids, Step& step) {
    if (x_topics.forget(topic_ids)) {
        write_topics(step);
    }
}

void ShareGroup::write_topics(Step& step) {
    x_must_check_target = true;
    write({kShareTopicsRecord}, x_topics.encode(), step);
}

void ShareGroup::write(const ModernKey& key, std::optional<Bytes> value, Step& step) const {
    step.records.push_back({encode_modern_key(x_id, key), std::move(value)});
}

void ShareGroup::on_record_too_large(const ModernKey& key, Step& step) {
    log_limited(LogLevel::warning, "group", step.at.now,
                "share group {:.255} has too many topics or partitions for a record of type {}; "
                "raise max.message.bytes of __consumer_offsets",
                x_id, key.type);
    if (const auto member = x_members.find(key.name);
        key.type == kShareMemberRecord && member != x_members.end()) {
        remove_member(member, Cause::too_large, step);
    }
    // The next coordinator would initialize unrecorded partitions again, and lose their position.
    if (key.type == kShareTopicsRecord && x_topics.abandon_initialization()) {
        x_initialize_at = step.at.now + kOversizedTopicsRetry;
        x_change.reset();
        write_topics(step);
    }
}

void ShareGroup::write_tombstones(Step& step) const {
    for (const std::int16_t type :
         {kShareTargetEpochRecord, kShareTopicsRecord, kShareEpochRecord}) {
        write({type}, std::nullopt, step);
    }
    for (const auto& [id, member] : x_members) {
        for (const std::int16_t type :
             {kShareAssignmentRecord, kShareTargetRecord, kShareMemberRecord}) {
            write({type, id}, std::nullopt, step);
        }
    }
}

void ShareGroup::restore(const StoredRecords& records, Step& step) {
    // The records of members come first, because their type is the lowest.
    for (const auto& [key, value] : records) {
        if (const Status restored = restore_record(key, value, step); !restored) {
            log_warning("group", "share group {:.255}: cannot use a record of type {}: {}", x_id,
                        key.type, restored.error().message);
        }
        const bool is_of_member = key.type == kShareMemberRecord ||
                                  key.type == kShareTargetRecord ||
                                  key.type == kShareAssignmentRecord;
        if (is_of_member && !x_members.contains(key.name)) {
            write(key, std::nullopt, step);
        }
    }
    for (const auto& [id, member] : x_members) {
        x_target_epoch = std::max(x_target_epoch, member.epoch);
    }
    x_last_state_epoch = x_epoch = std::max(x_epoch, x_target_epoch);
    x_is_epoch_unconfirmed = true;
}

Status ShareGroup::restore_record(const ModernKey& key, BytesView value, Step& step) {
    const auto member = x_members.find(key.name);
    if (key.type == kShareMemberRecord) {
        auto read = TRY(kafka::decode_versioned<kafka::ShareGroupMemberMetadataValue>(value));
        x_members[key.name] = {
            .rack_id = std::move(read.rack_id),
            .client_id = std::move(read.client_id),
            .client_host = std::move(read.client_host),
            .subscription = x_subscriptions.acquire(
                {sorted_distinct(std::move(read.subscribed_topic_names)), ""}, step.cluster)};
    } else if (key.type == kShareEpochRecord) {
        const auto read = TRY(kafka::decode_versioned<kafka::ShareGroupMetadataValue>(value));
        x_epoch = read.epoch;
        x_metadata_hash = static_cast<std::uint64_t>(read.metadata_hash);
    } else if (key.type == kShareTargetEpochRecord) {
        const auto read =
            TRY(kafka::decode_versioned<kafka::ConsumerGroupTargetAssignmentMetadataValue>(value));
        x_target_epoch = std::max(read.assignment_epoch, 1);
        x_target_time = {std::max<std::int64_t>(read.assignment_timestamp, 0)};
    } else if (key.type == kShareTopicsRecord) {
        x_topics = TRY(ShareTopics::decode(value));
    } else if (key.type == kShareTargetRecord && member != x_members.end()) {
        member->second.target = TRY(decode_target_assignment(value));
    } else if (key.type == kShareAssignmentRecord && member != x_members.end()) {
        auto read =
            TRY(kafka::decode_versioned<kafka::ShareGroupCurrentMemberAssignmentValue>(value));
        member->second.epoch = read.member_epoch;
        member->second.previous_epoch = read.previous_member_epoch;
        for (auto& topic : read.assigned_partitions) {
            std::ranges::sort(topic.partitions);
            member->second.assigned[topic.topic_id] = std::move(topic.partitions);
        }
    }
    return {};
}

kafka::ShareGroupDescribeResponse::Group ShareGroup::describe() const {
    kafka::ShareGroupDescribeResponse::Group group{.group_id = x_id,
                                                   .group_state = std::string(state()),
                                                   .group_epoch = x_epoch,
                                                   .assignment_epoch = x_target_epoch,
                                                   .assignor_name = "simple"};
    for (const auto& [id, member] : x_members) {
        group.members.push_back({.member_id = id,
                                 .rack_id = member.rack_id,
                                 .member_epoch = member.epoch,
                                 .client_id = member.client_id,
                                 .client_host = member.client_host,
                                 .subscribed_topic_names = member.subscription->first.names});
        for (const auto& [topic_id, partitions] : member.assigned) {
            group.members.back().assignment.topic_partitions.push_back({topic_id, "", partitions});
        }
    }
    return group;
}

std::optional<std::string> ShareGroup::invariants() const {
    if (x_target_epoch > x_epoch) {
        return "the assignment epoch is above the group epoch";
    }
    for (const auto& [id, member] : x_members) {
        if (member.epoch > x_target_epoch) {
            return id + " is ahead of the assignment epoch";
        }
        if (!x_deadline || *x_deadline > member.deadline + kShareExpiryGrain) {
            return id + " would expire too late";
        }
    }
    if (!x_members.empty() && x_change && x_change->kind != ShareStateChange::Kind::start) {
        return "the offsets are being changed while the group has members";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::group
