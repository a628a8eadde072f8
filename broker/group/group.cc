#include "broker/group/group.h"

#include "broker/group/classic_members.h"
#include "broker/group/share_group.h"

namespace millrace::broker::group {
namespace {

std::unique_ptr<ModernGroup> make_modern_group(GroupType type, const std::string& id) {
    if (type == GroupType::consumer) {
        return std::make_unique<ConsumerGroup>(id);
    }
    return std::make_unique<ShareGroup>(id);
}

}  // namespace

Group::Group(std::string id, std::int32_t partition, const MembershipConfig& config,
             WallTime created)
    : x_id(std::move(id)), x_partition(partition), x_config(config) {
    x_classic.emplace(x_id, x_partition, x_config, created);
}

bool Group::restore(const LoadedGroup& loaded, Step& step) {
    if (loaded.classic && loaded.latest == GroupType::classic) {
        x_classic.emplace(x_id, x_partition, x_config, *loaded.classic);
        x_classic->start_sessions(step);
    } else if (loaded.classic) {
        step.records.push_back({encode_group_key(x_id), std::nullopt});
    }
    for (const GroupType type : {GroupType::consumer, GroupType::share}) {
        const StoredRecords& records = type == GroupType::consumer ? loaded.consumer : loaded.share;
        if (type != loaded.latest) {
            for (auto record = records.rbegin(); record != records.rend(); ++record) {
                step.records.push_back({encode_modern_key(x_id, record->first), std::nullopt});
            }
        } else if (!records.empty()) {
            x_modern = make_modern_group(type, x_id);
        }
    }
    if (x_modern) {
        x_classic.reset();
        x_modern->restore(loaded.latest == GroupType::consumer ? loaded.consumer : loaded.share,
                          step);
        x_modern->start_sessions(step);
    }
    return x_modern || (loaded.classic && loaded.latest == GroupType::classic);
}

void Group::become_share_group(std::int32_t first_epoch) {
    x_modern = std::make_unique<ShareGroup>(x_id, first_epoch);
    x_classic.reset();
}

ConsumerGroup* Group::consumer() const {
    return type() == GroupType::consumer ? static_cast<ConsumerGroup*>(x_modern.get()) : nullptr;
}

const ShareGroup* Group::share() const {
    return type() == GroupType::share ? static_cast<const ShareGroup*>(x_modern.get()) : nullptr;
}

std::string_view Group::state() const {
    return x_modern ? x_modern->state() : name_of(x_classic->state());
}

bool Group::is_empty() const {
    return x_modern ? x_modern->size() == 0 : x_classic->state() == GroupState::empty;
}

void Group::join(Token token, const JoinRequest& request, Step& step) {
    if (consumer() != nullptr && is_empty() && request.member_id.empty()) {
        force_classic(step);
    }
    if (x_classic) {
        x_classic->join(token, request, step);
        return;
    }
    ClassicJoin joined;
    if (consumer() == nullptr) {
        joined.response.error = ErrorCode::inconsistent_group_protocol;
    } else if (is_empty()) {
        joined.response.error = ErrorCode::unknown_member_id;
        joined.response.member_id = request.member_id;
    } else {
        joined = join_as_classic(*consumer(), request, x_config, step);
    }
    if (joined.has_replaced_last) {
        downgrade(!consumer()->is_stable(), step);
        joined.response.protocol_name = x_classic->protocol_name();
    }
    step.out.respond(token, std::move(joined.response));
}

void Group::sync(Token token, const SyncRequest& request, Step& step) {
    if (x_classic) {
        x_classic->sync(token, request, step);
    } else if (consumer() != nullptr) {
        step.out.respond(token, sync_as_classic(*consumer(), request, step));
    } else {
        step.out.respond(token, SyncResponse{.error = ErrorCode::unknown_member_id});
    }
}

ErrorCode Group::heartbeat(const HeartbeatRequest& request, Step& step) {
    if (x_classic) {
        return x_classic->heartbeat(request, step);
    }
    return consumer() != nullptr ? heartbeat_as_classic(*consumer(), request, step)
                                 : ErrorCode::unknown_member_id;
}

LeaveResponse Group::leave(const LeaveRequest& request, Step& step) {
    if (x_classic) {
        std::string detail = explain_silent_leave(request, *x_classic, offsets(), step.at.wall);
        const std::size_t first = step.events.size();
        LeaveResponse left = x_classic->leave(request, step);
        report_members(id(), step);
        if (first < step.events.size() && step.events[first].detail.empty()) {
            step.events[first].detail = std::move(detail);
        }
        return left;
    }
    if (consumer() == nullptr) {
        return {.members = std::vector(request.members.size(), ErrorCode::unknown_member_id)};
    }
    LeaveResponse response = leave_as_classic(*consumer(), request, step);
    finish_removals(step);
    return response;
}

ConsumerHeartbeatResponse Group::consumer_heartbeat(const ConsumerHeartbeat& heartbeat, bool is_new,
                                                    Step& step) {
    if (consumer() != nullptr) {
        ConsumerHeartbeatResponse response = consumer()->heartbeat(heartbeat, step);
        finish_removals(step);
        return response;
    }
    if (x_classic && heartbeat.request.member_epoch == 0) {
        return upgrade(heartbeat, is_new, step);
    }
    return {ErrorCode::group_id_not_found,
            fmt::format("Group {:.1000} is not a consumer group.", x_id)};
}

// The classic group stays as it is unless the join succeeds.
ConsumerHeartbeatResponse Group::upgrade(const ConsumerHeartbeat& heartbeat, bool is_new,
                                         Step& step) {
    if (!is_new) {
        step.records.push_back({encode_group_key(x_id), std::nullopt});
    }
    auto next = std::make_unique<ConsumerGroup>(x_id);
    GroupError obstacle =
        is_empty() ? GroupError{} : import_classic_members(*x_classic, *next, step);
    ConsumerHeartbeatResponse response{obstacle.error, std::move(obstacle.message)};
    if (response.error == ErrorCode::none) {
        response = next->heartbeat(heartbeat, step);
    }
    if (response.error != ErrorCode::none) {
        step.records.clear();
        return response;
    }
    if (!is_new) {
        report_conversion(x_id, GroupType::consumer, step);
    }
    x_classic->unload(ErrorCode::rebalance_in_progress, step);
    x_classic.reset();
    x_modern = std::move(next);
    return response;
}

void Group::downgrade(bool needs_rebalance, Step& step) {
    const ConsumerGroup& from = *consumer();
    report_conversion(x_id, GroupType::classic, step);
    from.write_tombstones(step);
    x_classic.emplace(x_id, x_partition, x_config, from.epoch(),
                      export_classic_members(from, step.cluster), step.at.wall);
    x_modern.reset();
    step.records.push_back(x_classic->record(nullptr));
    x_classic->start_sessions(step);
    if (needs_rebalance) {
        step.changes.push_back({Cause::converted});
        x_classic->maybe_prepare(step);
    }
}

void Group::finish_removals(Step& step) {
    ConsumerGroup* group = consumer();
    if (group == nullptr || !group->has_removals()) {
        return;
    }
    if (step.cluster.configs().may_downgrade && size() <= x_config.size_max &&
        has_only_classic_members(*group)) {
        downgrade(true, step);
    } else {
        group->raise_epoch(step);
    }
}

void Group::force_classic(Step& step) {
    ConsumerGroup& group = *consumer();
    auto& members = group.roster().members();
    for (auto entry = members.begin(); entry != members.end();) {
        ConsumerMember& member = (entry++)->second;
        if (!member.profile.classic) {
            group.remove_member(member, {Cause::level_lowered}, step);
        }
    }
    if (has_only_classic_members(group)) {
        downgrade(group.has_removals() || !group.is_stable() || !step.cluster.knows_topics(), step);
        return;
    }
    report_conversion(x_id, GroupType::classic, step);
    group.write_tombstones(step);
    x_modern.reset();
    x_classic.emplace(x_id, x_partition, x_config, step.at.wall);
}

ErrorCode Group::check_commit(const CommitRequest& request, bool transactional, Step& step) {
    if (request.overrides_members) {
        return ErrorCode::none;
    }
    if (x_classic) {
        return x_classic->check_commit(request, transactional, step);
    }
    if (consumer() == nullptr) {
        return transactional && !request.knows_member_epochs ? ErrorCode::illegal_generation
                                                             : ErrorCode::group_id_not_found;
    }
    return check_member_commit(consumer()->roster(), request, transactional, step.cluster);
}

bool Group::is_subscribed_to(const std::string& topic) const {
    if (!x_classic) {
        return consumer() != nullptr && consumer()->roster().subscriptions().contains(topic);
    }
    // While the subscriptions are unknown every topic counts as subscribed.
    const auto& topics = x_classic->subscribed_topics();
    return !is_empty() && (!topics || topics->contains(topic));
}

std::optional<ExpiryRule> Group::expiry_rule() const {
    if (consumer() != nullptr) {
        const Subscriptions& subscriptions = consumer()->roster().subscriptions();
        if (subscriptions.has_unresolved_regex()) {
            return std::nullopt;
        }
        return ExpiryRule{std::nullopt, subscriptions.topic_names()};
    }
    if (!x_classic) {
        return std::nullopt;  // a share group is only deleted on request
    }
    if (!x_classic->protocol_type()) {
        return ExpiryRule{};
    }
    if (is_empty()) {
        return ExpiryRule{x_classic->state_timestamp(), {}};
    }
    if (x_classic->state() == GroupState::stable && x_classic->subscribed_topics()) {
        return ExpiryRule{std::nullopt, *x_classic->subscribed_topics()};
    }
    return std::nullopt;
}

std::optional<Instant> Group::next_deadline() const {
    return x_modern ? x_modern->next_deadline() : x_classic->next_deadline();
}

void Group::expire(Step& step) {
    if (x_classic) {
        x_classic->expire(step);
        return;
    }
    x_modern->expire(step);
    finish_removals(step);
}

void Group::on_record_too_large(const ModernKey& key, Step& step) {
    if (x_modern && group_type_of(key.type) == type()) {
        x_modern->on_record_too_large(key, step);
        finish_removals(step);
    }
}

std::optional<std::string> Group::invariants() const {
    std::optional<std::string> broken = x_modern ? x_modern->invariants() : x_classic->invariants();
    return broken ? broken : x_offsets.invariants();
}

}  // namespace millrace::broker::group
