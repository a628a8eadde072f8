// What the coordinator reads from, writes to and forgets in __consumer_offsets.
#include <algorithm>

#include "broker/group/coordinator.h"
#include "broker/group/share_group.h"
#include "lib/base/check.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/share.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::group {
namespace {

constexpr unsigned char kFirstOfFourBytes = 0xf0;
constexpr Duration kFailedAppendPause = std::chrono::milliseconds(200);
// An append costs a sync on every replica, and after a change every member of a group writes. So a
// group counts as busy for a while after several members have shared an append, and a busy group
// lets its records gather before it appends them. Other groups never wait.
constexpr std::size_t kBusyWaitersMin = 4;
constexpr Duration kBusyPeriod = std::chrono::seconds(1);
constexpr Duration kLinger = std::chrono::milliseconds(5);

// The epochs that are derived from offsets wrap around here, which leaves them room to count on.
constexpr std::int32_t kShareEpochRange = 1 << 29;

// Returns 0 for an epoch that is unreadable or leaves no room to count on.
std::int32_t usable_share_epoch(BytesView value) {
    const auto read = kafka::decode_versioned<kafka::ShareGroupMetadataValue>(value);
    return read && read->epoch < 2 * kShareEpochRange ? read->epoch : 0;
}

void warn_of_dropped_offset(const std::string& group_id, const TopicPartition& at,
                            std::int64_t producer_id) {
    log_warning("group",
                "group {:.200}: the offset of {} was deleted while producer {} had it in an open "
                "transaction, so a commit of that transaction does not restore it",
                group_id, at.to_string(), producer_id);
}

// Commits and deletions of offsets go to the log directly, and commits are answered directly.
bool is_commit_response(const Effect& effect) {
    const auto* respond = std::get_if<Respond>(&effect);
    return respond != nullptr && std::holds_alternative<CommitResponse>(respond->response);
}

}  // namespace

std::size_t utf16_length(std::string_view text) {
    std::size_t length = 0;
    for (const char each : text) {
        const auto byte = static_cast<unsigned char>(each);
        const bool continues = (byte & 0xc0U) == 0x80;
        length += continues ? 0 : byte >= kFirstOfFourBytes ? 2 : 1;
    }
    return length;
}

bool Coordinator::update_epoch(std::int32_t partition, std::optional<std::int32_t> epoch) {
    if (!epoch) {
        return true;
    }
    const auto [known, fresh] = x_epochs.try_emplace(partition, *epoch);
    if (!fresh && *epoch > known->second) {
        known->second = *epoch;
    }
    return known->second == *epoch;
}

bool Coordinator::begin_load(std::int32_t partition, std::int32_t epoch) {
    if (!update_epoch(partition, epoch) || x_owned.contains(partition)) {
        return false;
    }
    return x_loading.try_emplace(partition, Loading{.epoch = epoch}).second;
}

bool Coordinator::is_loading(std::int32_t partition, std::int32_t epoch) const {
    const auto found = x_loading.find(partition);
    return found != x_loading.end() && found->second.epoch == epoch;
}

Status Coordinator::replay(std::int32_t partition, const LoadedRecord& record) {
    const auto found = x_loading.find(partition);
    if (found == x_loading.end()) {
        return {};  // unloaded meanwhile
    }
    Loading& loading = found->second;
    const RecordKey key = TRY(decode_key(record.key));
    if (const auto* group = std::get_if<GroupKey>(&key)) {
        LoadedGroup& loaded = loading.groups[group->group_id];
        loaded.classic.reset();
        if (record.value) {
            loaded.classic = TRY(decode_group_value(*record.value));
            loaded.latest = GroupType::classic;
        }
        return {};
    }
    if (const auto* modern = std::get_if<ModernGroupKey>(&key)) {
        LoadedGroup& loaded = loading.groups[modern->group_id];
        const GroupType type = group_type_of(modern->key.type);
        StoredRecords& records = type == GroupType::consumer ? loaded.consumer : loaded.share;
        if (record.value) {
            records[modern->key].assign(record.value->begin(), record.value->end());
            loaded.latest = type;
        } else if (const auto removed = records.extract(modern->key);
                   removed && modern->key.type == kShareEpochRecord) {
            std::int32_t& highest = x_past_share_epochs[partition];
            highest = std::max(highest, usable_share_epoch(removed.mapped()));
        }
        return {};
    }
    const auto* offset = std::get_if<OffsetKey>(&key);
    if (offset == nullptr) {
        return {};
    }
    auto& offsets =
        record.transactional ? loading.transactional[record.producer_id] : loading.offsets;
    offsets.erase(*offset);
    if (record.value) {
        OffsetValue value = TRY(decode_offset_value(*record.value));
        value.topic_id = value.topic_id.is_zero() ? record.topic_id : value.topic_id;
        value.linked = record.linked;
        offsets.emplace(*offset, CommittedOffset{std::move(value), record.batch_offset});
    } else if (!record.transactional) {
        // As in Kafka 4 and after compaction, a later commit marker does not bring the offset back.
        for (auto& [producer_id, pending] : loading.transactional) {
            if (pending.erase(*offset) > 0) {
                warn_of_dropped_offset(offset->group_id, offset->at, producer_id);
            }
        }
    }
    return {};
}

void Coordinator::replay_marker(std::int32_t partition, std::int64_t producer_id, bool commit) {
    const auto found = x_loading.find(partition);
    if (found == x_loading.end()) {
        return;
    }
    auto node = found->second.transactional.extract(producer_id);
    if (node.empty() || !commit) {
        return;
    }
    for (auto& [key, offset] : node.mapped()) {
        const auto present = found->second.offsets.find(key);
        if (present == found->second.offsets.end()) {
            found->second.offsets.emplace(key, std::move(offset));
        } else if (present->second.log_offset < offset.log_offset) {
            present->second = std::move(offset);
        }
    }
}

// Each epoch of a share group takes a record, so the end of the log bounds the epochs of groups that
// compaction has removed altogether. Earlier releases could start a group above that bound, and only
// the replay of its records tells such an epoch.
void Coordinator::note_deletions(std::int32_t partition, std::int64_t log_end) {
    std::int32_t& highest = x_past_share_epochs[partition];
    highest = std::max(highest, static_cast<std::int32_t>((log_end + 1) % kShareEpochRange));
}

std::vector<Effect> Coordinator::finish_load(std::int32_t partition, Moment at) {
    auto node = x_loading.extract(partition);
    if (node.empty()) {
        return {};
    }
    Loading& loading = node.mapped();
    x_owned.insert(partition);
    // A record in the wrong partition (the topic has grown) belongs to nobody.
    for (auto& [key, offset] : loading.offsets) {
        if (partition_of(key.group_id) == partition) {
            find_or_create(key.group_id, at)->second.offsets().restore(key.at, std::move(offset));
            loading.groups.try_emplace(key.group_id);
        }
    }
    for (auto& [producer_id, offsets] : loading.transactional) {
        for (auto& [key, offset] : offsets) {
            if (partition_of(key.group_id) == partition) {
                Group& group = find_or_create(key.group_id, at)->second;
                group.offsets().restore_transactional(producer_id, key.at, std::move(offset));
                x_in_transaction[{partition, producer_id}].insert(key.group_id);
                loading.groups.try_emplace(key.group_id);
            }
        }
    }
    std::vector<Effect> effects;
    for (const auto& [id, loaded] : loading.groups) {
        if (partition_of(id) != partition) {
            continue;
        }
        const auto group = find_or_create(id, at);
        Step now = step(at);
        if (!group->second.restore(loaded, now) && !group->second.offsets().any()) {
            erase_group(group);
        }
        append_effects(effects, finish(id, now));
        const auto kept = loading.deleted_topics.empty() ? x_groups.end() : x_groups.find(id);
        if (kept != x_groups.end()) {
            append_effects(effects, delete_offsets_of(kept, loading.deleted_topics, at));
        }
    }
    return effects;
}

// Ends a step of one group, which may be gone: queues its records, holds its answers back behind
// them, files its deadline, counts its subscriptions, and returns the effects.
std::vector<Effect> Coordinator::finish(const std::string& group_id, Step& step) {
    if (!x_next_expiry) {
        x_next_expiry = step.at.now + x_config.retention_check_interval;
    }
    const auto group = x_groups.find(group_id);
    auto queue = x_queues.find(group_id);
    std::vector<Effect> caused = x_out.take();
    std::vector<Effect> effects;
    const auto is_append = [](const Effect& each) { return std::holds_alternative<Append>(each); };
    if (queue != x_queues.end() && queue->second.is_lingering &&
        std::ranges::any_of(caused, is_append)) {
        // A commit or a deletion of offsets must not overtake the records that linger.
        queue->second.is_lingering = false;
        send_queued(queue, step.at, effects);
    }
    if (!step.records.empty()) {
        if (queue == x_queues.end()) {
            queue = x_queues.try_emplace(group_id).first;
            if (group != x_groups.end() && step.at.now < group->second.busy_until) {
                queue->second.is_lingering = true;
                x_linger_end = x_linger_end.value_or(step.at.now + kLinger);
            }
        }
        queue->second.add(std::move(step.records));
    }
    const bool is_queued = queue != x_queues.end() && !queue->second.is_empty();
    for (Effect& effect : caused) {
        auto* append = std::get_if<Append>(&effect);
        if (append != nullptr && is_queued && !x_pending.contains(append->ticket)) {
            // The record of a group that has just become classic must not overtake the conversion.
            queue->second.add(std::move(append->records));
            queue->second.hold(append->ticket);
        } else if (append == nullptr && is_queued && !is_commit_response(effect)) {
            queue->second.hold(std::get<Respond>(std::move(effect)));
        } else {
            if (append != nullptr) {
                x_pending.try_emplace(append->ticket, Pending{group_id, PendingStore{}});
            }
            effects.push_back(std::move(effect));
        }
    }
    if (queue != x_queues.end()) {
        send_queued(queue, step.at, effects);
    }
    if (group != x_groups.end()) {
        file_deadline(group);
        const ModernGroup* modern = group->second.modern();
        x_subscription_bytes -= group->second.counted_bytes;
        group->second.counted_bytes = modern == nullptr ? 0 : modern->subscription_bytes();
        x_subscription_bytes += group->second.counted_bytes;
        if (const ShareGroup* share = group->second.share()) {
            x_share_limits.count(group_id, share->topics().partition_count());
        }
    }
    report_members(group_id, step);
    std::ranges::move(step.events, std::back_inserter(effects));
    return effects;
}

void Coordinator::send_queued(Queues::iterator queue, Moment at, std::vector<Effect>& effects) {
    if (queue->second.is_empty()) {
        x_queues.erase(queue);
        return;
    }
    std::vector<GroupRecord> batch = queue->second.next_batch();
    if (!batch.empty()) {
        queue->second.ticket = x_out.append({.partition = partition_of(queue->first),
                                             .timestamp = at.wall,
                                             .records = std::move(batch)});
        x_pending.emplace(queue->second.ticket, Pending{queue->first, PendingQueue{}});
        append_effects(effects, x_out.take());
    }
}

std::vector<Effect> Coordinator::queue_appended(const std::string& group_id, Ticket ticket,
                                                ErrorCode error, Moment at) {
    const auto queue = x_queues.find(group_id);
    if (queue == x_queues.end() || queue->second.ticket != ticket) {
        return {};  // the partition was unloaded meanwhile
    }
    const bool was_failing = queue->second.is_failing();
    WriteQueue::Outcome outcome = queue->second.appended(error);
    const bool is_failing = queue->second.is_failing();
    if (is_failing && !x_retry_at) {
        x_retry_at = at.now + kFailedAppendPause;
    }
    const auto found = x_groups.find(group_id);
    Group* group = found == x_groups.end() ? nullptr : &found->second;
    if (group != nullptr && outcome.released.size() >= kBusyWaitersMin) {
        group->busy_until = at.now + kBusyPeriod;
    }
    Step now = step(at);
    std::vector<Effect> effects;
    for (WriteQueue::Waiter& waiter : outcome.released) {
        if (auto* respond = std::get_if<Respond>(&waiter)) {
            if (outcome.error != ErrorCode::none) {
                respond->response = with_error(std::move(respond->response), outcome.error);
            }
            effects.emplace_back(std::move(*respond));
        } else if (group != nullptr && group->classic() != nullptr) {
            group->classic()->stored(std::get<Ticket>(waiter), outcome.error, now);
        }
    }
    if (was_failing && !is_failing && group != nullptr && group->modern() != nullptr) {
        group->modern()->start_sessions(now);
    }
    if (outcome.refused_key) {
        log_limited(LogLevel::warning, "group", at.now,
                    "group {:.200}: a record is larger than max.message.bytes or "
                    "segment.bytes of __consumer_offsets, and is not stored",
                    group_id);
        const Result<RecordKey> key = decode_key(*outcome.refused_key);
        if (key && group != nullptr && std::holds_alternative<ModernGroupKey>(*key)) {
            group->on_record_too_large(std::get<ModernGroupKey>(*key).key, now);
        }
    }
    append_effects(effects, finish(group_id, now));
    return effects;
}

std::vector<Effect> Coordinator::unload(std::int32_t partition, std::optional<std::int32_t> epoch,
                                        Moment at) {
    if (!update_epoch(partition, epoch)) {
        return {};
    }
    if (!epoch) {
        x_epochs.erase(partition);  // those of a topic that is made again start from 0
    }
    x_owned.erase(partition);
    x_loading.erase(partition);
    x_past_share_epochs.erase(partition);
    std::erase_if(x_in_transaction,
                  [&](const auto& item) { return item.first.first == partition; });
    for (auto group = x_groups.begin(); group != x_groups.end();) {
        const auto next = std::next(group);
        if (partition_of(group->first) == partition) {
            Step now = step(at);
            if (Membership* classic = group->second.classic()) {
                classic->unload(ErrorCode::not_coordinator, now);
            }
            erase_group(group);
        }
        group = next;
    }
    for (auto queue = x_queues.begin(); queue != x_queues.end();) {
        if (partition_of(queue->first) != partition) {
            ++queue;
            continue;
        }
        for (WriteQueue::Waiter& waiter : queue->second.take_waiters()) {
            if (auto* respond = std::get_if<Respond>(&waiter)) {
                x_out.respond(respond->token,
                              with_error(std::move(respond->response), ErrorCode::not_coordinator));
            }
        }
        queue = x_queues.erase(queue);
    }
    return x_out.take();
}

std::vector<Effect> Coordinator::delete_group(Token token, const std::string& group_id, Moment at,
                                              const events::Asker& by) {
    ErrorCode error = check_group(group_id, true);
    const auto group = x_groups.find(group_id);
    if (error == ErrorCode::none && group == x_groups.end()) {
        error = ErrorCode::group_id_not_found;
    } else if (error == ErrorCode::none && !group->second.is_empty()) {
        error = ErrorCode::non_empty_group;
    }
    if (error != ErrorCode::none) {
        x_out.respond(token, DeleteGroupResponse{error});
        return x_out.take();
    }
    const std::vector<TopicPartition> removed = group->second.offsets().remove_all();
    return delete_with_tombstones(group, removed, {token, DeleteGroupResponse{}, {.by = by}}, true,
                                  at);
}

std::vector<Effect> Coordinator::delete_offsets(Token token, const DeleteOffsetsRequest& request,
                                                Moment at) {
    DeleteOffsetsResponse response;
    response.error = check_group(request.group_id, false);
    const auto group = x_groups.find(request.group_id);
    if (response.error == ErrorCode::none &&
        (group == x_groups.end() || group->second.type() == GroupType::share)) {
        response.error = ErrorCode::group_id_not_found;
    }
    std::vector<TopicPartition> eligible;
    if (response.error == ErrorCode::none) {
        const Membership* classic = group->second.classic();
        if (classic != nullptr && !group->second.is_empty() && !classic->is_consumer_group()) {
            response.error = ErrorCode::non_empty_group;
        }
        for (const TopicPartition& at_partition : request.partitions) {
            const bool subscribed = group->second.is_subscribed_to(at_partition.topic);
            response.partitions.push_back(subscribed ? ErrorCode::group_subscribed_to_topic
                                                     : ErrorCode::none);
            if (!subscribed) {
                eligible.push_back(at_partition);
            }
        }
    }
    if (response.error != ErrorCode::none) {
        response.partitions.clear();
        eligible.clear();
    }
    if (eligible.empty()) {
        x_out.respond(token, std::move(response));
        return x_out.take();
    }
    const std::vector<TopicPartition> removed = group->second.offsets().remove(eligible);
    return delete_with_tombstones(group, removed, {token, std::move(response), {.by = request.by}},
                                  group->second.type() == GroupType::classic, at);
}

// Appends tombstones for offsets already removed from memory, and for the group itself when nothing is left of it.
std::vector<Effect> Coordinator::delete_with_tombstones(Groups::iterator group,
                                                        const std::vector<TopicPartition>& offsets,
                                                        PendingDeletion pending,
                                                        bool may_remove_group, Moment at) {
    Append append;
    append.partition = partition_of(group->first);
    append.timestamp = at.wall;
    append.is_deletion = true;
    Step now = step(at);
    for (const auto& [place, committed] : group->second.offsets().take_removed()) {
        now.events.push_back(offset_deleted(group->first, place, pending.removal));
        now.events.back().detail = fmt::format("it was {}", committed.value.offset);
    }
    for (const TopicPartition& each : offsets) {
        append.records.push_back({encode_offset_key({group->first, each}), std::nullopt});
    }
    const std::string group_id = group->first;
    for (const auto& [producer_id, dropped] : group->second.offsets().take_dropped()) {
        warn_of_dropped_offset(group_id, dropped, producer_id);
    }
    if (may_remove_group && group->second.is_empty() && !group->second.offsets().any()) {
        now.events.push_back(group_deleted(group_id, pending.removal));
        // Generation 0 never wrote a metadata record: the group stored offsets only.
        if (const ModernGroup* modern = group->second.modern()) {
            modern->write_tombstones(now);
            // An epoch that leaves no room to count on is ignored.
            if (const ShareGroup* share = group->second.share();
                share != nullptr && share->epoch() < 2 * kShareEpochRange) {
                std::int32_t& past = x_past_share_epochs[append.partition];
                past = std::max(past, share->epoch());
            }
        } else if (group->second.classic()->generation() > 0) {
            (x_queues.contains(group_id) ? now.records : append.records)
                .push_back({encode_group_key(group_id), std::nullopt});
        }
        erase_group(group);
    }
    if (!append.records.empty()) {
        const Ticket ticket = x_out.append(std::move(append));
        x_pending.emplace(ticket, Pending{group_id, std::move(pending)});
    } else if (pending.token) {
        x_out.respond(*pending.token, std::move(pending.response));
    }
    return finish(group_id, now);
}

std::vector<Effect> Coordinator::forget_topics(const std::set<std::string>& topics, Moment at) {
    for (auto& [partition, loading] : x_loading) {
        loading.deleted_topics.insert(topics.begin(), topics.end());
    }
    std::vector<Effect> effects;
    for (auto next = x_groups.begin(); next != x_groups.end();) {
        append_effects(effects, delete_offsets_of(next++, topics, at));
    }
    return effects;
}

std::vector<Effect> Coordinator::delete_offsets_of(Groups::iterator group,
                                                   const std::set<std::string>& topics, Moment at) {
    const std::vector<TopicPartition> removed = group->second.offsets().remove_topics(topics);
    if (removed.empty()) {
        return {};
    }
    return delete_with_tombstones(group, removed, {.removal = {Removal::topic_deleted}},
                                  group->second.type() == GroupType::classic, at);
}

void Coordinator::end_transaction(std::int32_t partition, std::int64_t producer_id, bool commit) {
    const auto concerned = x_in_transaction.extract({partition, producer_id});
    if (concerned.empty()) {
        return;
    }
    for (const std::string& id : concerned.mapped()) {
        if (const auto group = x_groups.find(id); group != x_groups.end()) {
            group->second.offsets().end_transaction(producer_id, commit);
        }
    }
}

std::vector<Effect> Coordinator::expire_offsets(Moment at) {
    std::vector<Effect> effects;
    for (auto next = x_groups.begin(); next != x_groups.end();) {
        const auto group = next++;
        const std::optional<ExpiryRule> rule = group->second.expiry_rule();
        if (!rule) {
            continue;
        }
        Offsets& offsets = group->second.offsets();
        const std::vector<TopicPartition> removed =
            offsets.remove_expired(*rule, at.wall, to_millis(x_config.offsets_retention));
        if (!removed.empty() || (group->second.is_empty() && !offsets.any())) {
            append_effects(effects, delete_with_tombstones(
                                        group, removed, {.removal = {Removal::expired}}, true, at));
        }
    }
    return effects;
}

void Coordinator::report_writes(GroupType type, kafka::Dependents& out) const {
    for (const auto& [partition, loading] : x_loading) {
        out.unknown.add(fmt::format("__consumer_offsets-{} is being loaded", partition));
    }
    for (const auto& [id, queue] : x_queues) {
        if (queue.has_records_of(type)) {
            out.leftovers.add(fmt::format("{} group {} has records that are not committed yet",
                                          name_of(type), id));
        }
    }
}

void Coordinator::report_consumer_groups(kafka::Dependents& out) const {
    report_writes(GroupType::consumer, out);
    for (const auto& [id, group] : x_groups) {
        if (group.consumer() == nullptr) {
            continue;
        }
        const std::size_t count = group.size() - group.consumer()->roster().classic_count();
        if (count > 0) {
            out.clients.add(fmt::format("consumer group {} has {} {} the consumer protocol", id,
                                        count,
                                        count == 1 ? "member that uses" : "members that use"));
        } else {
            out.leftovers.add(
                fmt::format("consumer group {} has records of the consumer protocol", id));
        }
    }
}

std::vector<Effect> Coordinator::force_classic(Moment at) {
    std::vector<Effect> effects;
    for (auto& [id, group] : x_groups) {
        if (group.consumer() != nullptr) {
            Step now = step(at);
            group.force_classic(now);
            append_effects(effects, finish(id, now));
        }
    }
    return effects;
}

}  // namespace millrace::broker::group
