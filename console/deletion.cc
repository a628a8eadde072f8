#include "console/deletion.h"

#include <fmt/format.h>

#include <algorithm>

#include "console/group_views.h"
#include "console/lag.h"
#include "console/wording.h"
#include "lib/base/unicode.h"
#include "lib/kafka/topic_name.h"

namespace millrace::console {
namespace {

constexpr std::size_t kNamedReadersMax = 5;
constexpr std::size_t kLoggedOffsetsMax = 100;

std::unexpected<Trouble> refusal(std::string message, Trouble::Kind kind = Trouble::invalid) {
    return std::unexpected(Trouble{kind, std::move(message)});
}

DeletionPlan confirmed(Deletion deletion, const ChangeRequest& change, const std::string& name) {
    // Nobody can type an invisible character or an empty name.
    deletion.confirmation = name.empty() ? "(no name)" : unicode::visible(name);
    if (change.applies && change.confirm != deletion.confirmation) {
        return refusal("Nothing was deleted, because the name was not typed to confirm it.");
    }
    return deletion;
}

std::string records_text(const Sum<std::int64_t>& records) {
    return records.value < 0
               ? "an unknown number of records"
               : (records.has_gap ? "at least " : "") + counted(records.value, "record");
}

std::string readers_warning(const ClusterState& state, const std::string& topic) {
    std::vector<std::string> named;
    std::int64_t total = 0;
    for (const auto& [id, group] : state.groups) {
        if (group.reads(topic) && static_cast<std::size_t>(++total) <= kNamedReadersMax) {
            named.push_back(fmt::format("{} ({}{} unread)", shown_name(id),
                                        group.members.empty() ? "" : "active, ",
                                        records_text(lag_of(state, group, topic).lag)));
        }
    }
    return total == 0
               ? ""
               : fmt::format("The topic is read by {}, whose offsets in it are deleted too: {}{}.",
                             counted(total, "group"), fmt::join(named, ", "),
                             total > std::ssize(named) ? " and others" : "");
}

std::vector<std::string> topic_warnings(const ClusterState& state, const std::string& name,
                                        const Topic& topic) {
    std::vector<std::string> warnings;
    if (name == "_schemas") {
        warnings.emplace_back(
            "This topic holds all schemas of the schema registry. Without it, no record that was written with a schema can be decoded, in any topic.");
    } else if (name.starts_with("__")) {
        warnings.emplace_back(
            "A name with two leading underscores usually marks a topic in which a server keeps its state.");
    }
    if (topic.takes_dead_letters) {
        warnings.emplace_back(
            "This is a dead-letter topic. Without it, the share groups that write to it stall at their failed records.");
    } else if (!topic.cleanup_policy) {
        warnings.emplace_back(
            "The topic's settings are not known, so it may be a dead-letter topic of share groups.");
    }
    if (const auto link = state.links.link_of(name)) {
        warnings.push_back(fmt::format(
            "The topic is a mirror of the link {}. It may be the only copy: the link can copy again only what its source still has.",
            shown_name(*link)));
    } else if (state.links.trouble()) {
        warnings.push_back("It is not known whether the topic is a mirror. " +
                           state.links.trouble().message);
    }
    if (std::string readers = readers_warning(state, name); !readers.empty()) {
        warnings.push_back(std::move(readers));
    }
    if (!knows_all_readers(state)) {
        warnings.emplace_back(
            "The offsets of some groups are not known at present, so more groups may read the topic.");
    }
    const Totals sums = topic.totals();
    if (sums.record_rate.value > 0) {
        warnings.emplace_back(
            "Records are still arriving. If the brokers have auto.create.topics.enable=true, a producer will create the topic again.");
    } else if (sums.record_rate.if_complete() < 0) {
        warnings.emplace_back("It is not known yet whether records are still arriving.");
    }
    if (sums.tiered > 0) {
        warnings.emplace_back("The topic's records in the bucket are deleted too.");
    }
    if (topic.id.is_zero()) {
        warnings.emplace_back(
            "This cluster has no topic IDs, so the console cannot notice if the topic is created again before you confirm.");
    }
    return warnings;
}

bool commits_lately(const Group& group, const Position& position) {
    return position.has_moved && group.positions_read_at - position.seen_at < 120s;
}

// An offset that could not be read is deleted too.
void add_offset(Deletion& deletion, const Positions::value_type& entry) {
    const auto& [at, position] = entry;
    deletion.partitions.push_back(at.partition.value());
    if (deletion.partitions.size() <= kLoggedOffsetsMax) {
        deletion.logged += fmt::format(
            ", {}-{} at {}", shown_name(at.topic), at.partition.value(),
            position.committed < 0 ? "no known offset" : std::to_string(position.committed));
    }
}

// What a group loses: all of its offsets, or those in the topic and the partition of the change.
DeletionPlan offsets_lost(const ClusterState& state, const ChangeRequest& change) {
    const auto found = state.groups.find(change.group);
    if (found == state.groups.end()) {
        return refusal(
            fmt::format("There is no group {}, or the console's login may not describe it.",
                        shown_name(change.group)),
            Trouble::not_found);
    }
    const Group& group = found->second;
    if (!group.knows_offsets()) {
        return refusal("The group's offsets are not known at present. " +
                           (group.offsets_trouble ? group.offsets_trouble.message : "Try again."),
                       Trouble::failed);
    }
    Deletion deletion{.broker = group.coordinator, .group_type = group.type};
    bool is_in_use = change.topic.empty() || group.type == "share";
    bool is_committing = false;
    Sum<std::int64_t> unread;
    for (const auto& entry : group.positions) {
        const auto& [at, position] = entry;
        const bool is_of_topic = change.topic.empty() || at.topic == change.topic;
        is_in_use |= is_of_topic && position.is_assigned;
        if (is_of_topic && (change.partition < 0 || change.partition == at.partition.value())) {
            unread.add(lag_of(state, group, entry).lag);
            is_committing |= commits_lately(group, position);
            add_offset(deletion, entry);
        }
    }
    if (deletion.partitions.size() > kLoggedOffsetsMax) {
        deletion.logged +=
            fmt::format(", and {} more", deletion.partitions.size() - kLoggedOffsetsMax);
    }
    deletion.may_end_group = deletion.partitions.size() == group.positions.size();
    if (is_committing) {
        deletion.warnings.emplace_back(
            "These offsets have moved in the last two minutes. A consumer that assigns its own partitions is no member, and may still be running.");
    }
    if (is_in_use && !group.members.empty()) {
        return refusal(fmt::format("The group has {}. Stop its consumers first.",
                                   counted(std::ssize(group.members), "active member")));
    }
    if (!deletion.partitions.empty()) {
        deletion.warnings.push_back(fmt::format(
            "The group has {} left to read. A consumer that returns starts where {}auto.offset.reset says, so it may skip or repeat records.",
            records_text(unread), group.type == "share" ? "share." : ""));
    }
    return confirmed(std::move(deletion), change, change.group);
}

}  // namespace

DeletionPlan plan_topic_deletion(const ClusterState& state, const ChangeRequest& change) {
    const auto found = state.topics.find(change.topic);
    if (found == state.topics.end()) {
        return refusal(
            fmt::format("There is no topic {}, or the console's login may not describe it.",
                        shown_name(change.topic)),
            Trouble::not_found);
    }
    const auto& [name, topic] = *found;
    // Apache Kafka does not mark the index of its tiered storage as internal.
    if (topic.is_internal || kafka::is_internal_topic(name) || name == "__remote_log_metadata") {
        return refusal(fmt::format(
            "The brokers keep their own state in {}, so the console does not delete it.", name));
    }
    if (change.applies && change.topic_id != topic.id.to_string()) {
        return refusal(
            change.topic_id.empty()
                ? "Nothing was deleted. Preview the deletion first."
                : "Nothing was deleted, because the topic has been created again since the preview. Preview the deletion again.");
    }
    const Totals sums = topic.totals();
    const std::string contents =
        fmt::format("{} and {}", counted(sums.partitions, "partition"), records_text(sums.records));
    return confirmed(
        {.summary = fmt::format("The topic {} {} deleted with {}. This cannot be undone.", name,
                                change.tense(), contents),
         .warnings = topic_warnings(state, name, topic),
         .logged = fmt::format(" with the ID {}, {}", topic.id.to_string(), contents),
         .broker = state.controller,
         .topic_id = topic.id},
        change, name);
}

DeletionPlan plan_group_deletion(const ClusterState& state, const ChangeRequest& change) {
    DeletionPlan plan = offsets_lost(state, change);
    if (plan) {
        plan->summary =
            fmt::format("The {} group {} {} deleted with its offsets in {}. No record is deleted.",
                        plan->group_type, shown_name(change.group), change.tense(),
                        counted(std::ssize(plan->partitions), "partition"));
    }
    return plan;
}

DeletionPlan plan_offsets_deletion(const ClusterState& state, const ChangeRequest& change) {
    if (const Status name = kafka::check_topic_name(change.topic); !name) {
        return refusal(name.error().message + ".");
    }
    DeletionPlan plan = offsets_lost(state, change);
    if (!plan) {
        return plan;
    }
    if (plan->group_type == "share" && change.partition >= 0) {
        return refusal(
            "The offsets of a share group are deleted for a whole topic. Leave the partition empty.");
    }
    if (plan->partitions.empty()) {
        return refusal(fmt::format("The group has no offset in {}the topic {}.",
                                   change.partition < 0 ? "" : "this partition of ", change.topic),
                       Trouble::not_found);
    }
    plan->summary = fmt::format(
        "The position of the group {} in {} of the topic {} {} deleted. No record is deleted.",
        shown_name(change.group), counted(std::ssize(plan->partitions), "partition"), change.topic,
        change.tense());
    return plan;
}

}  // namespace millrace::console
