#include "cli/kafka/link/copy_back_groups.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/group_admin.h"
#include "cli/kafka/link/link_text.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

Result<admin::NewOffsets> stable_offsets(CopyPeer& cluster, const std::string& group,
                                         const CopiedEnds& ends) {
    admin::NewOffsets offsets;
    for (const auto& [at, committed] : TRY(cluster.ask(admin::fetch_offsets(group, true)))) {
        if (TRY(committed).offset >= 0 && ends.contains(at)) {
            offsets[at] = *committed;
        }
    }
    return offsets;
}

Status commit_at_source(CopyPeer& source, const std::string& group,
                        const admin::NewOffsets& offsets) {
    const Status stored = admin::check_all(TRY(source.ask(admin::commit_offsets(group, offsets))));
    if (admin::refusal_of(stored) == kafka::ErrorCode::unknown_member_id) {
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
                             const CopiedEnds& ends) {
    // The members are looked at first, because the last of them commits when it leaves.
    const bool is_active = reads_any(TRY(describe_group(session, group)), ends);
    CopyPeer here(session.runner(), session.cluster());
    const admin::NewOffsets offsets = TRY(stable_offsets(here, group, ends));
    if (offsets.empty()) {
        return false;
    }
    if (is_active) {
        return invalid("it has members on this cluster; stop them");
    }
    const OffsetsToCommit wanted = offsets_to_commit(
        offsets, TRY(with_context("the source", stable_offsets(source, group, ends))), ends);
    if (!wanted.offsets.empty()) {
        TRY(commit_at_source(source, group, wanted.offsets));
    }
    if (wanted.is_ahead_at_source) {
        fmt::print(stderr, "WARNING: group {} has higher offsets at the source, which are kept\n",
                   unicode::visible(group));
    }
    return true;
}

}  // namespace

OffsetsToCommit offsets_to_commit(const admin::NewOffsets& here, const admin::NewOffsets& at_source,
                                  const CopiedEnds& ends) {
    OffsetsToCommit wanted;
    for (const auto& [at, committed] : here) {
        const std::int64_t* const end = find_value(ends, at);
        if (end == nullptr) {
            continue;
        }
        const std::int64_t offset = std::min(committed.offset, *end);
        const admin::GroupOffset* const present = find_value(at_source, at);
        if (present == nullptr || present->offset < offset) {
            // Java's consumer would wait in silence for this cluster's far higher epoch.
            wanted.offsets[at] = {offset, -1, committed.metadata};
        } else if (present->offset > offset) {
            wanted.is_ahead_at_source = true;
        }
    }
    return wanted;
}

Status copy_groups_back(AdminSession& session, CopyPeer& source, const CopiedEnds& ends) {
    std::vector<std::string> copied;
    std::vector<std::string> shared;
    std::int64_t failures = 0;
    for (const GroupListing& listing : TRY(list_groups(session))) {
        if (listing.type == "Share") {
            shared.push_back(listing.group);
        } else if (listing.is_of_consumers()) {
            const Result<bool> has_offsets = copy_group_back(session, source, listing.group, ends);
            if (!has_offsets) {
                ++failures;
                fmt::print(stderr, "Group {} was not copied: {}\n", unicode::visible(listing.group),
                           unicode::visible(has_offsets.error().message));
            } else if (*has_offsets) {
                copied.push_back(listing.group);
            }
        }
    }
    if (!shared.empty()) {
        fmt::print(stderr, "WARNING: the positions of share groups are not copied back: {}\n",
                   some_names(shared));
    }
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
