#include "cli/kafka/admin/group_admin.h"

#include <algorithm>
#include <cctype>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"

namespace millrace::cli {

Result<std::vector<GroupListing>> list_groups(AdminSession& session,
                                              const std::vector<std::string>& states,
                                              const std::vector<std::string>& types) {
    std::vector<GroupListing> groups;
    for (const auto& [broker, endpoint] : TRY(session.brokers())) {
        for (const auto& group : TRY(session.ask(admin::list_groups(broker, states, types)))) {
            std::string type = group.group_type;
            if (!type.empty()) {
                type[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(type[0])));
            }
            groups.push_back({group.group_id,
                              group.group_state.empty() ? "Unknown" : group.group_state, type,
                              group.protocol_type});
        }
    }
    std::ranges::sort(groups, {}, &GroupListing::group);
    return groups;
}

Result<GroupView> describe_group(AdminSession& session, const std::string& group) {
    constexpr auto kMissing = kafka::ErrorCode::group_id_not_found;
    Result<GroupView> view = session.ask_about_one(admin::describe_consumer_groups({group}));
    if (!view && (view.error().code == Errc::unsupported || admin::refusal_of(view) == kMissing ||
                  admin::refusal_of(view) == kafka::ErrorCode::unsupported_version)) {
        // Version 6 refuses a group that does not exist, and one of another type.
        view = session.ask_about_one(admin::describe_classic_groups({group}).versions({0, 6}));
    }
    if (admin::refusal_of(view) != kMissing) {
        return view ? std::move(view) : without_details(view.error());
    }
    // The list only refines the answer, and a broker refuses it while it loads any group.
    const auto groups = session.ask(admin::list_groups(admin::coordinator_of(group)).retries(0));
    for (const auto& listed : groups.value_or(admin::ListedGroups())) {
        if (listed.group_id == group && !java::equals_ignoring_case(listed.group_type, "classic")) {
            return invalid(
                "Group {} is not a consumer group. kafka-groups.sh --list shows its type.", group);
        }
    }
    return GroupView{.group = group, .state = "Dead"};
}

Result<GroupView> describe_share_group(AdminSession& session, const std::string& group,
                                       std::string* why_missing) {
    Result<GroupView> view = session.ask_about_one(admin::describe_share_groups({group}));
    if (admin::refusal_of(view) != kafka::ErrorCode::group_id_not_found) {
        return view ? std::move(view) : without_details(view.error());
    }
    if (why_missing != nullptr) {
        *why_missing = view.error().message;
    }
    return GroupView{.group = group, .state = "Dead"};
}

Result<kafka::ErrorCode> delete_group(AdminSession& session, const std::string& group) {
    auto call = admin::delete_group(group).repeating(admin::Repeat::items);
    return admin::refusal_of(admin::check_all(TRY(session.ask(std::move(call)))));
}

Result<CommittedOffsets> committed_offsets(AdminSession& session, const std::string& group) {
    CommittedOffsets offsets;
    for (const auto& [at, fetched] : TRY(session.ask(admin::fetch_offsets(group)))) {
        if (TRY(with_context(at.to_string(), fetched)).offset >= 0) {
            offsets[at] = fetched->offset;
        }
    }
    return offsets;
}

admin::NewOffsets new_offsets(const CommittedOffsets& offsets) {
    admin::NewOffsets wanted;
    for (const auto& [at, offset] : offsets) {
        wanted[at].offset = offset;
    }
    return wanted;
}

Status commit_offsets(AdminSession& session, const std::string& group,
                      const CommittedOffsets& offsets) {
    for (const auto& [at, stored] :
         TRY(session.ask(admin::commit_offsets(group, new_offsets(offsets))))) {
        TRY(with_context(at.to_string(), stored));
    }
    return {};
}

Result<std::vector<kafka::TopicPartition>> parse_topic_scope(
    AdminSession& session, const std::vector<std::string>& topics) {
    std::vector<kafka::TopicPartition> partitions;
    std::vector<std::string> whole;
    for (const std::string& text : topics) {
        const std::size_t colon = text.find(':');
        if (colon == std::string::npos) {
            whole.push_back(text);
            continue;
        }
        if (colon + 1 == text.size() || text.find(':', colon + 1) != std::string::npos) {
            return invalid("Invalid topic arg '{}', expected topic name and partitions", text);
        }
        for (const std::string_view word :
             java::parse_list(std::string_view(text).substr(colon + 1))) {
            const auto number = java::parse_int32(word);
            if (!number) {
                return invalid("Invalid partition '{}' specified in topic arg '{}''", word, text);
            }
            partitions.push_back({text.substr(0, colon), kafka::PartitionId(*number)});
        }
    }
    for (kafka::TopicPartition& partition : TRY(session.partitions_of(whole))) {
        partitions.push_back(std::move(partition));
    }
    std::ranges::sort(partitions);
    const auto again = std::ranges::unique(partitions);
    partitions.erase(again.begin(), again.end());
    return partitions;
}

}  // namespace millrace::cli
