// kafka-consumer-groups.sh: lists, describes and deletes consumer groups, and moves their offsets.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/group_admin.h"
#include "cli/kafka/admin/group_options.h"
#include "cli/kafka/admin/group_reset.h"
#include "cli/kafka/admin/group_tables.h"
#include "lib/base/collections.h"
#include "lib/java/re2_pattern.h"

namespace millrace::cli {
namespace {

constexpr std::array kGroupsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"list", "", "List groups."},
    Option{"describe", "", "Show the offsets and the lag of groups."},
    Option{"delete", "", "Delete inactive groups."},
    Option{"reset-offsets", "", "Reset the offsets of inactive groups."},
    Option{"delete-offsets", "", "Delete the offsets of a group for topics."},
    Option{"validate-regex", "regex",
           "Check a pattern for a subscription with the consumer protocol. It needs no broker."},
    Option{"group", "name", "The consumer group. May be repeated, except with --delete-offsets.",
           true},
    Option{"all-groups", "", "Every group."},
    Option{"offsets", "", "With --describe: show offsets and lag (the default)."},
    Option{"members", "", "With --describe: show the members."},
    Option{
        "verbose", "",
        "With --describe --members: also show the assigned partitions. For a group with the consumer protocol, every view also shows epochs."},
    Option{
        .name = "state",
        .value = "state,...",
        .doc =
            "With --describe: show the state. With --list: show states, and list only groups in the given states.",
        .implied = ""},
    Option{.name = "type",
           .value = "type,...",
           .doc = "With --list: show types, and list only groups of the given types.",
           .implied = ""},
    Option{"topic", "topic[:0,1,...]", "The topics whose offsets are reset or deleted.", true},
    Option{"all-topics", "", "With --reset-offsets: every topic that the group has offsets for."},
    Option{"to-earliest", "", "Reset to the earliest offset."},
    Option{"to-latest", "", "Reset to the latest offset."},
    Option{"to-current", "", "Reset to the current offset; useful with --export."},
    Option{"to-offset", "offset", "Reset to this offset."},
    Option{"shift-by", "number", "Shift the offsets by this number, which may be negative."},
    Option{"to-datetime", "2024-12-31T23:59:59.000",
           "Reset to the first message at or after this time."},
    Option{"by-duration", "PnDTnHnMnS",
           "Reset to the first message that is not older than this duration."},
    Option{"from-file", "file", "Reset to the offsets in a CSV file, as --export writes it."},
    Option{"dry-run", "", "With --reset-offsets: only show the new offsets (the default)."},
    Option{"execute", "", "With --reset-offsets: commit the new offsets."},
    Option{"export", "", "With --reset-offsets: print the new offsets as topic,partition,offset."},
    Option{"timeout", "ms", "The timeout of a request; default 5000."},
};
constexpr Usage kGroupsUsage{
    .program = "kafka-consumer-groups.sh",
    .summary = "Lists, describes and deletes consumer groups, and resets their offsets.",
    .options = kGroupsOptions,
    .operands = "",
    .examples =
        "  kafka-consumer-groups.sh --bootstrap-server localhost:9092 --describe --group audit\n"
        "  kafka-consumer-groups.sh --bootstrap-server localhost:9092 --reset-offsets --group "
        "audit --topic orders --to-earliest --execute\n",
    .misuse = exit_failed,
};
constexpr std::array<std::string_view, 8> kGroupResetScenarios{
    "to-offset", "to-datetime", "by-duration", "to-earliest",
    "to-latest", "to-current",  "shift-by",    "from-file"};
constexpr std::array<std::string_view, 7> kStates{
    "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty",
    "Assigning",          "Reconciling"};
constexpr std::array<std::string_view, 2> kGroupTypes{"Consumer", "Classic"};
constexpr std::int64_t kGroupsTimeoutMillis = 5000;

std::optional<std::string> groups_misuse(const Options& options) {
    return group_tool_misuse(options, kGroupResetScenarios);
}

Result<std::vector<GroupListing>> list_consumer_groups(AdminSession& session,
                                                       const std::vector<std::string>& states = {},
                                                       const std::vector<std::string>& types = {}) {
    std::vector<GroupListing> groups = TRY(list_groups(session, states, types));
    std::erase_if(groups, [](const GroupListing& group) { return !group.is_of_consumers(); });
    return groups;
}

Result<std::vector<std::string>> groups_of(AdminSession& session, const Options& options) {
    if (!options.has("all-groups")) {
        return options.all("group");
    }
    return to_vector<std::string>(TRY(list_consumer_groups(session)), &GroupListing::group);
}

struct ListFilters {
    std::vector<std::string> states;
    std::vector<std::string> types;
};

Result<ListFilters> list_filters(const Options& options) {
    return ListFilters{TRY(known_names(options.text_or("state", ""), "state", kStates)),
                       TRY(known_names(options.text_or("type", ""), "type", kGroupTypes))};
}

Status print_group_list(AdminSession& session, const Options& options) {
    const ListFilters filters = TRY(list_filters(options));
    const auto groups = TRY(list_consumer_groups(session, filters.states, filters.types));
    if (options.has("state") || options.has("type")) {
        fmt::print("{}", listing_table(groups, options.has("type"), options.has("state")));
        return {};
    }
    for (const GroupListing& group : groups) {
        fmt::print("{}\n", group.group);
    }
    return {};
}

// What there is to say of a state. False: the group has nothing to show.
bool tell_state(const GroupView& group) {
    if (group.state == "Dead") {
        fmt::print("\nError: Consumer group '{}' does not exist.\n", group.group);
        return false;
    }
    if (group.state == "Empty") {
        fmt::print(stderr, "\nConsumer group '{}' has no active members.\n", group.group);
    } else if (group.state != "Stable") {
        fmt::print(stderr, "\nWarning: Consumer group '{}' is rebalancing.\n", group.group);
    }
    return true;
}

// Partitions of the members, those with most first, then the others that have an offset.
Result<std::vector<PartitionRow>> partition_rows(AdminSession& session, const GroupView& group) {
    CommittedOffsets epochs;
    CommittedOffsets committed;
    for (const auto& [at, fetched] : TRY(session.ask(admin::fetch_offsets(group.group)))) {
        if (!fetched) {
            fmt::print(stderr, "WARNING: The offset of {} is left out: {}\n", at.to_string(),
                       fetched.error().message);
        } else if (fetched->offset >= 0) {
            committed[at] = fetched->offset;
            epochs[at] = fetched->leader_epoch;
        }
    }
    std::vector<GroupMemberView> members = group.members;
    std::ranges::sort(members, std::greater(), [](const GroupMemberView& member) {
        return std::pair(member.partitions.size(), member.id);
    });
    std::vector<kafka::TopicPartition> assigned;
    for (const GroupMemberView& member : members) {
        assigned.insert(assigned.end(), member.partitions.begin(), member.partitions.end());
    }
    GroupMemberView& nobody =
        members.emplace_back(GroupMemberView{.id = "-", .host = "-", .client_id = "-"});
    for (const auto& [partition, offset] : committed) {
        if (std::ranges::find(assigned, partition) == assigned.end()) {
            nobody.partitions.push_back(partition);
        }
    }
    assigned.insert(assigned.end(), nobody.partitions.begin(), nobody.partitions.end());
    const Offsets ends = session.offsets(assigned, -1);
    std::vector<PartitionRow> rows;
    for (const GroupMemberView& member : members) {
        for (const kafka::TopicPartition& partition : member.partitions) {
            const auto offset = committed.find(partition);
            const auto& end = ends.at(partition);
            rows.push_back(
                {.partition = partition,
                 .offset = offset == committed.end() ? std::nullopt : std::optional(offset->second),
                 .end = end ? std::optional(end->offset) : std::nullopt,
                 .consumer = member.id,
                 .host = member.host,
                 .client_id = member.client_id,
                 .leader_epoch = epochs.try_emplace(partition, -1).first->second});
        }
    }
    return rows;
}

Status print_group_descriptions(AdminSession& session, const Options& options) {
    std::vector<std::string> groups = TRY(groups_of(session, options));
    std::ranges::sort(groups);
    const bool verbose = options.has("verbose");
    for (const std::string& name : groups) {
        const GroupView group = TRY(describe_group(session, name));
        const bool exists = tell_state(group);
        if (options.has("members")) {
            // Also without a member, as Java's tool has it.
            fmt::print("{}", member_table(group, verbose));
        } else if (!exists) {
            continue;
        } else if (options.has("state")) {
            fmt::print("{}", state_table(group, TRY(session.coordinator(name)), verbose));
        } else if (const auto rows = TRY(partition_rows(session, group)); !rows.empty()) {
            fmt::print("{}", offset_table(name, rows, verbose && group.epoch >= 0));
        }
    }
    return {};
}

Status delete_groups(AdminSession& session, const Options& options) {
    std::vector<std::string> deleted;
    std::string failures;
    for (const std::string& name : TRY(groups_of(session, options))) {
        const kafka::ErrorCode code = TRY(delete_group(session, name));
        if (code == kafka::ErrorCode::none) {
            deleted.push_back(name);
        } else {
            failures += fmt::format("* Group '{}' could not be deleted due to: {}\n", name,
                                    exception_text(code));
        }
    }
    if (failures.empty()) {
        fmt::print("Deletion of requested consumer groups ('{}') was successful.\n",
                   fmt::join(deleted, ", "));
        return {};
    }
    fmt::print("\nError: Deletion of some consumer groups failed:\n{}", failures);
    if (!deleted.empty()) {
        fmt::print("\nThese consumer groups were deleted successfully: '{}'\n",
                   fmt::join(deleted, "', '"));
    }
    return {};
}

Status reset(AdminSession& session, const Options& options) {
    if (!options.has("dry-run") && !options.has("execute")) {
        fmt::print(stderr,
                   "WARN: No action will be performed as the --execute option is missing.\n");
    }
    const std::optional<OffsetsFile> file =
        options.has("from-file") ? std::optional(TRY(read_offsets_file(options))) : std::nullopt;
    GroupOffsets planned;
    for (const std::string& name : TRY(groups_of(session, options))) {
        const GroupView group = TRY(describe_group(session, name));
        CommittedOffsets& offsets = planned[name];
        if (group.state != "Empty" && group.state != "Dead") {
            fmt::print(
                "\nError: Assignments can only be reset if the group '{}' is inactive, but the "
                "current state is {}.\n",
                name, group.state);
            continue;
        }
        offsets = TRY(
            file ? plan_reset_from_file(session, *file, name)
                 : plan_reset(session, options, [&] { return committed_offsets(session, name); }));
        if (options.has("execute") && !offsets.empty()) {
            TRY(commit_offsets(session, name, offsets));
        }
    }
    fmt::print("{}", options.has("export")
                         ? offsets_csv(planned, options.all("group").size() != 1) + "\n"
                         : reset_table(planned));
    return {};
}

Status delete_offsets(AdminSession& session, const Options& options) {
    const std::string group = options.text_or("group", "");
    const std::vector<std::string> topics = options.all("topic");
    const auto partitions = TRY(parse_topic_scope(session, topics));
    const auto results = session.ask(admin::delete_offsets(group, partitions));
    if (admin::refusal_of(results) == kafka::ErrorCode::group_id_not_found) {
        return invalid("'{}' does not exist.", group);
    }
    if (!admin::check_all(TRY(results))) {
        fmt::print("\nError: Encounter some partition level error, see the follow-up details:\n");
    } else {
        fmt::print("Request succeed for deleting offsets with topic {} group {}\n",
                   fmt::join(topics, ", "), group);
    }
    fmt::print("{}", deletion_table(*results));
    return {};
}

Status run_group_action(AdminSession& session, const Options& options) {
    if (options.has("list")) {
        return print_group_list(session, options);
    }
    if (options.has("describe")) {
        return print_group_descriptions(session, options);
    }
    if (options.has("delete")) {
        return delete_groups(session, options);
    }
    return options.has("reset-offsets") ? reset(session, options)
                                        : delete_offsets(session, options);
}

OpenedSession open_for_groups(const Options& options) {
    TRY(list_filters(options));
    const auto millis = TRY(options.number("timeout", 1, INT32_MAX)).value_or(kGroupsTimeoutMillis);
    return AdminSession::open(options, std::chrono::milliseconds(millis));
}

int validate_regex(const Invocation& invocation, const Options& options) {
    if (const auto other = conflicting_option(
            options, "validate-regex", "list,describe,delete,reset-offsets,delete-offsets")) {
        return misuse_error(invocation, *other);
    }
    const std::string regex = options.text_or("validate-regex", "");
    const auto pattern = kafka::Re2Pattern::compile(regex);
    fmt::print("The regular expression `{}` is {}.\n", regex,
               pattern ? "valid" : "invalid: " + pattern.error().message);
    return exit_ok;
}

}  // namespace

int consumer_groups(const Invocation& invocation) {
    if (const auto options = Options::parse(kGroupsUsage, invocation.words);
        options && options->has("validate-regex")) {
        return validate_regex(invocation, *options);
    }
    return run_admin_tool(
        invocation, {.usage = kGroupsUsage,
                     .required = "bootstrap-server",
                     .misuse = groups_misuse,
                     .open = open_for_groups,
                     .run = run_group_action,
                     .error_prefix = "\nError: Executing consumer group command failed due to ",
                     .error_stream = stdout});
}

}  // namespace millrace::cli
