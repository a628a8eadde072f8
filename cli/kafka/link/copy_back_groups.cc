#include "cli/kafka/link/copy_back_groups.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/group_admin.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/link_positions.h"

namespace millrace::cli {
namespace {

Result<admin::NewOffsets> stable_offsets(CopyPeer& cluster, const std::string& group, bool is_queue,
                                         const CopiedEnds& ends) {
    const auto fetched =
        TRY(is_queue ? admin::only(cluster.ask(admin::fetch_share_offsets({group})))
                     : cluster.ask(admin::fetch_offsets(group, true)));
    admin::NewOffsets offsets;
    for (const auto& [at, committed] : fetched) {
        if (TRY(committed).offset < 0 || !ends.contains(at)) {
            continue;
        }
        admin::GroupOffset& own = offsets[at] = *committed;
        if (own.lag == 0) {
            own.offset = ends.at(at);
        } else if (is_queue && own.lag < ends.at(at) - own.offset) {
            own.offset = TRY(with_context("reading its finished records needs ClusterAction",
                                          cluster.first_unfinished(group, at, own.leader_epoch)));
        }
    }
    return offsets;
}

// They are unknown to a user without ClusterAction on this cluster.
CopiedEnds linked_offsets(AdminSession& session, const std::string& group) {
    const auto answer = session
                            .ask(admin::coordinator_of(group),
                                 kafka::CommitLinkOffsetsRequest{.groups = {{group, {}}}})
                            .value_or(kafka::CommitLinkOffsetsResponse());
    CopiedEnds linked;
    for (const auto& position : answer.positions) {
        linked[{position.topic, kafka::PartitionId(position.partition)}] = position.linked;
    }
    return linked;
}

// Only what has changed here goes back. That includes queues that have not started yet.
void copy_settings_back(CopyPeer& source, const LinkView& link, const std::set<std::string>& left) {
    std::map<admin::ConfigOwner, admin::ConfigEdits> edits;
    for (const auto& [group, name, value, copied] : link.group_changes) {
        if (!left.contains(group)) {
            edits[{admin::ConfigType::group, group}].emplace_back(name, value);
        }
    }
    for (const auto& edit : edits) {
        if (const Status done = admin::only(source.ask(admin::alter_configs({edit}))); !done) {
            warn_of("the settings of group {} are not copied: {}", edit.first.name,
                    done.error().message);
        }
    }
}

Status commit_at_source(CopyPeer& source, const std::string& group, bool is_queue,
                        const admin::NewOffsets& offsets) {
    const auto each =
        source.ask((is_queue ? admin::alter_share_offsets : admin::commit_offsets)(group, offsets));
    const Status stored = each ? admin::check_all(*each) : fail(each.error());
    if (admin::refusal_of(stored) == kafka::ErrorCode::unknown_member_id ||
        admin::refusal_of(stored) == kafka::ErrorCode::non_empty_group) {
        return invalid("it has members at the source; stop them");
    }
    return with_context("the source", stored);
}

// During a rebalance no member has partitions, so any of them may be about to read these.
bool reads_any(const GroupView& group, const CopiedEnds& ends) {
    bool has_assignment = false;
    for (const GroupMemberView& member : group.members) {
        for (const kafka::TopicPartition& at : member.partitions) {
            has_assignment = true;
            if (ends.contains(at)) {
                return true;
            }
        }
    }
    return !group.members.empty() && !has_assignment;
}

// Returns whether the group has offsets in these partitions.
Result<bool> copy_group_back(AdminSession& session, CopyPeer& source, const std::string& group,
                             bool is_queue, const CopiedEnds& ends) {
    // The members are looked at first, because the last of them commits when it leaves.
    const bool is_active = reads_any(
        TRY(is_queue ? describe_share_group(session, group) : describe_group(session, group)),
        ends);
    CopyPeer here(session.runner(), session.cluster());
    const admin::NewOffsets offsets = TRY(stable_offsets(here, group, is_queue, ends));
    if (offsets.empty()) {
        return false;
    }
    if (is_active) {
        return invalid("it has members on this cluster; stop them");
    }
    const OffsetsToCommit wanted = offsets_to_commit(
        offsets, TRY(with_context("the source", stable_offsets(source, group, is_queue, ends))),
        ends, linked_offsets(session, group));
    if (!wanted.offsets.empty()) {
        TRY(commit_at_source(source, group, is_queue, wanted.offsets));
    }
    if (!wanted.kept.empty()) {
        warn_of("group {} may have moved at the source, and keeps its offsets there: {}", group,
                some_names(wanted.kept));
    }
    return true;
}

}  // namespace

OffsetsToCommit offsets_to_commit(const admin::NewOffsets& here, const admin::NewOffsets& at_source,
                                  const CopiedEnds& ends, const CopiedEnds& linked) {
    OffsetsToCommit wanted;
    for (const auto& [at, committed] : here) {
        const std::int64_t* const end = find_value(ends, at);
        if (end == nullptr) {
            continue;
        }
        const std::int64_t offset = std::min(committed.offset, *end);
        const std::int64_t present = value_or(at_source, at, {}).offset;
        const auto step = kafka::compare_positions(present, value_or(linked, at, -1), offset);
        if (step == kafka::PositionStep::follow) {
            // Java's consumer would wait in silence for this cluster's far higher epoch.
            wanted.offsets[at] = {offset, -1, committed.metadata};
        } else if (step != kafka::PositionStep::equal) {
            wanted.kept.push_back(fmt::format("{} at {}, not {}", at.to_string(), present, offset));
        }
    }
    return wanted;
}

Status copy_groups_back(AdminSession& session, CopyPeer& source, const LinkView& link,
                        const CopiedEnds& ends) {
    std::vector<std::string> copied;
    std::set<std::string> left;  // they read other topics
    std::int64_t failures = 0;
    for (const GroupListing& listing : TRY(list_groups(session))) {
        if (const bool is_queue = listing.protocol == "share";
            is_queue || listing.is_of_consumers()) {
            const Result<bool> has_offsets =
                copy_group_back(session, source, listing.group, is_queue, ends);
            if (!has_offsets) {
                ++failures;
                fmt::print(stderr, "Group {} was not copied: {}\n", unicode::visible(listing.group),
                           unicode::visible(has_offsets.error().message));
            } else if (*has_offsets) {
                copied.push_back(listing.group);
            } else {
                left.insert(listing.group);
            }
        }
    }
    copy_settings_back(source, link, left);
    print_flushed("Copied the offsets of {}{}{}\n", counted(std::ssize(copied), "group"),
                  copied.empty() ? "." : ": ", some_names(copied));
    if (failures > 0) {
        return fail(Errc::conflict,
                    fmt::format("the offsets of {} are missing; repeat the command when the cause "
                                "is gone",
                                counted(failures, "group")));
    }
    return {};
}

}  // namespace millrace::cli
