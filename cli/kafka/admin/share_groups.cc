// kafka-share-groups.sh: lists, describes and deletes share groups, and moves their start offsets
// (Kafka's ShareGroupCommand).
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>

#include "cli/frame/java_exception.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/group_options.h"
#include "cli/kafka/admin/group_reset.h"
#include "cli/kafka/admin/group_tables.h"
#include "cli/kafka/connection/feature_advice.h"
#include "lib/base/collections.h"
#include "lib/kafka/group_state.h"

namespace millrace::cli {
namespace {

constexpr std::array kShareOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"list", "", "List share groups."},
    Option{"describe", "", "Show the start offsets and the lag of share groups."},
    Option{"delete", "", "Delete share groups that have no members."},
    Option{"reset-offsets", "", "Reset the start offsets of a share group that has no members."},
    Option{"delete-offsets", "", "Delete the state that a share group has for topics."},
    Option{"group", "name", "The share group. May be repeated with --describe and --delete.", true},
    Option{"all-groups", "", "With --describe and --delete: every share group."},
    Option{"offsets", "", "With --describe: show start offsets and lag (the default)."},
    Option{"members", "", "With --describe: show the members."},
    Option{"verbose", "", "With --describe: also show epochs."},
    Option{.name = "state",
           .value = "state,...",
           .doc = "With --describe: show the state. With --list: show states, and list only groups "
                  "in the given states.",
           .implied = ""},
    Option{"topic", "topic[:0,1,...]",
           "The topics whose offsets are reset or deleted. Only a reset takes partitions.", true},
    Option{"all-topics", "", "With --reset-offsets: every topic that the group has offsets for."},
    Option{"to-earliest", "", "Reset to the earliest offset."},
    Option{"to-latest", "", "Reset to the latest offset."},
    Option{"to-current", "", "Reset to the current start offset; useful with --export."},
    Option{"to-offset", "offset", "Reset to this offset."},
    Option{"to-datetime", "2024-12-31T23:59:59.000",
           "Reset to the first message at or after this time."},
    Option{"from-file", "file", "Reset to the offsets in a CSV file, as --export writes it."},
    Option{"dry-run", "", "With --reset-offsets: only show the new offsets."},
    Option{"execute", "", "With --reset-offsets: store the new offsets."},
    Option{"export", "", "With --reset-offsets: print the new offsets as topic,partition,offset."},
    Option{"timeout", "ms", "The timeout of a request; default 30000."},
};
constexpr Usage kShareUsage{
    .program = "kafka-share-groups.sh",
    .summary = "Lists, describes and deletes share groups, and resets their offsets.",
    .options = kShareOptions,
    .operands = "",
    .examples =
        "  kafka-share-groups.sh --bootstrap-server localhost:9092 --describe --group workers\n"
        "  kafka-share-groups.sh --bootstrap-server localhost:9092 --reset-offsets --group "
        "workers --topic jobs --to-earliest --execute\n",
    .misuse = exit_failed,
};
constexpr std::array<std::string_view, 3> kShareStates{"Stable", "Dead", "Empty"};
constexpr std::string_view kShareFailure = "\nError: Executing share group command failed due to ";

std::optional<std::string> share_misuse(const Options& options) {
    const bool resets = options.has("reset-offsets");
    if ((resets || options.has("delete-offsets")) && options.all("group").size() != 1) {
        return fmt::format("Option [{}] takes the option: [group], exactly once",
                           resets ? "reset-offsets" : "delete-offsets");
    }
    if (resets && !options.has("dry-run") && !options.has("execute")) {
        return "Option [reset-offsets] takes the option: [execute] or [dry-run]";
    }
    if (options.has("describe") && !options.text_or("state", "").empty()) {
        return "Option [describe] does not take a value for [state]";
    }
    if (options.has("delete") && (options.has("topic") || options.has("all-topics"))) {
        return "Option [delete] does not take the options [topic] or [all-topics].";
    }
    const auto is_given = [&options](std::string_view name) { return options.has(name); };
    if (resets &&
        std::ranges::count_if(std::array{"topic", "all-topics", "from-file"}, is_given) > 1) {
        return "Option [reset-offsets] takes only one of these options: [all-topics], [from-file], [topic]";
    }
    for (const std::string_view name : {"members", "offsets", "verbose", "state"}) {
        if (options.has(name) && !options.has("describe") &&
            (name != "state" || !options.has("list"))) {
            return fmt::format(
                "Option(s) [{}] are unavailable given other options on the command line", name);
        }
    }
    constexpr std::array<std::string_view, 6> kScenarios{"from-file",   "to-current", "to-datetime",
                                                         "to-earliest", "to-latest",  "to-offset"};
    return group_tool_misuse(options, kScenarios);
}

Result<std::vector<GroupListing>> list_share_groups(AdminSession& session,
                                                    const std::vector<std::string>& states = {}) {
    std::vector<GroupListing> groups = TRY(list_groups(session, states));
    std::erase_if(groups, [](const GroupListing& group) { return group.type != "Share"; });
    return groups;
}

Result<std::set<std::string>> chosen_share_groups(AdminSession& session, const Options& options) {
    const std::vector<std::string> given = options.all("group");
    std::set<std::string> names(given.begin(), given.end());
    if (options.has("all-groups")) {
        for (const GroupListing& group : TRY(list_share_groups(session))) {
            names.insert(group.group);
        }
    }
    return names;
}

Status print_share_list(AdminSession& session, const Options& options) {
    const auto states = TRY(known_names(options.text_or("state", ""), "state", kShareStates));
    TableRows rows;
    for (const GroupListing& group : TRY(list_share_groups(session, states))) {
        rows.push_back({group.group, group.state});
        if (!options.has("state")) {
            fmt::print("{}\n", group.group);
        }
    }
    if (options.has("state")) {
        fmt::print("{}", table_text({growing("GROUP"), {"STATE"}}, rows).substr(1));
    }
    return {};
}

using SharePartitions = std::map<kafka::TopicPartition, admin::GroupOffset>;

// Leaves out the partitions with an error, as Kafka's admin client does, but reports them.
Result<SharePartitions> share_partitions(AdminSession& session, const std::string& group) {
    const auto fetched = session.ask_about_one(admin::fetch_share_offsets({group}));
    if (!fetched) {
        return without_details(fetched.error());
    }
    SharePartitions partitions;
    for (const auto& [at, row] : *fetched) {
        if (row) {
            partitions[at] = *row;
        } else {
            fmt::print(stderr, "WARNING: {} is left out: {}\n", at.to_string(),
                       row.error().message);
        }
    }
    return partitions;
}

Status print_share_offsets(AdminSession& session, const std::string& group, bool verbose) {
    TableRows rows;
    for (const auto& [at, row] : TRY(share_partitions(session, group))) {
        const bool has_started = row.offset >= 0;
        rows.push_back({group, at.topic, std::to_string(at.partition.value()),
                        known_number(has_started ? row.leader_epoch : -1), known_number(row.offset),
                        known_number(has_started ? row.lag : -1)});
    }
    fmt::print("{}", rows.empty()
                         ? fmt::format("\nShare group '{}' has no offset information.\n", group)
                         : table_text({growing("GROUP"),
                                       growing("TOPIC"),
                                       {"PARTITION", 10},
                                       {"LEADER-EPOCH", 13, verbose},
                                       {"START-OFFSET", 13},
                                       {"LAG"}},
                                      rows));
    return {};
}

Status print_share_groups(AdminSession& session, const Options& options) {
    const bool verbose = options.has("verbose");
    for (const std::string& name : TRY(chosen_share_groups(session, options))) {
        std::string why_missing;
        const GroupView group = TRY(describe_share_group(session, name, &why_missing));
        if (kafka::group_state_of(group.state) == kafka::GroupState::dead) {
            // Kafka's tool exits with status 0 here, as it does for a consumer group.
            fmt::print("{}{}: {}\n", kShareFailure,
                       java_exception(kafka::ErrorCode::group_id_not_found), why_missing);
        } else if (!options.has("members") && !options.has("state")) {
            TRY(print_share_offsets(session, name, verbose));
        } else {
            if (kafka::group_state_of(group.state) == kafka::GroupState::empty) {
                fmt::print(stderr, "\nShare group '{}' has no active members.\n", name);
            }
            fmt::print("{}",
                       options.has("members")
                           ? share_member_table(group, verbose)
                           : share_state_table(group, TRY(session.coordinator(name)), verbose));
        }
    }
    return {};
}

// Returns why the group was not deleted, or an empty string. DeleteGroups would delete a group of
// any type, so the type is checked first.
Result<std::string> delete_share_group(AdminSession& session, const std::string& name) {
    const GroupView group = TRY(describe_share_group(session, name));
    if (kafka::group_state_of(group.state) == kafka::GroupState::dead) {
        return fmt::format("{}: Group '{}' is not a share group.",
                           java_exception(kafka::ErrorCode::group_id_not_found), name);
    }
    if (kafka::group_state_of(group.state) != kafka::GroupState::empty) {
        return fmt::format("{}: Share group '{}' is not EMPTY.",
                           java_exception(kafka::ErrorCode::non_empty_group), name);
    }
    const Status deleted = check_exception(std::to_underlying(TRY(delete_group(session, name))));
    return deleted ? "" : deleted.error().message;
}

Status delete_share_groups(AdminSession& session, const Options& options) {
    std::vector<std::string> deleted;
    std::string failures;
    for (const std::string& name : TRY(chosen_share_groups(session, options))) {
        if (const std::string why = TRY(delete_share_group(session, name)); why.empty()) {
            deleted.push_back("'" + name + "'");
        } else {
            failures += fmt::format("* Group '{}' could not be deleted due to: {}\n", name, why);
        }
    }
    if (failures.empty()) {
        fmt::print("Deletion of requested share groups ({}) was successful.\n",
                   fmt::join(deleted, ", "));
        return {};
    }
    fmt::print("\nError: Deletion of some share groups failed:\n{}", failures);
    if (!deleted.empty()) {
        fmt::print("\nThese share groups were deleted successfully: {}\n",
                   fmt::join(deleted, ", "));
    }
    return {};
}

Status reset_share_offsets(AdminSession& session, const Options& options) {
    const std::string name = options.text_or("group", "");
    const std::string state = TRY(describe_share_group(session, name)).state;
    if (kafka::group_state_of(state) != kafka::GroupState::empty &&
        kafka::group_state_of(state) != kafka::GroupState::dead) {
        return invalid("Share group '{}' is not empty.", name);
    }
    const auto current = [&]() -> Result<CommittedOffsets> {
        CommittedOffsets offsets;
        for (const auto& [at, row] : TRY(share_partitions(session, name))) {
            offsets[at] = row.offset;
        }
        return offsets;
    };
    const auto file =
        options.has("from-file") ? std::optional(TRY(read_offsets_file(options))) : std::nullopt;
    const CommittedOffsets offsets = TRY(file ? plan_reset_from_file(session, *file, name)
                                              : plan_reset(session, options, current));
    if (options.has("execute") && !offsets.empty()) {
        for (const auto& [at, stored] :
             TRY(session.ask(admin::alter_share_offsets(name, new_offsets(offsets))))) {
            TRY(with_context("topic " + at.topic, stored));
        }
    }
    TableRows rows;
    for (const auto& [at, offset] : offsets) {
        rows.push_back(
            {name, at.topic, std::to_string(at.partition.value()), known_number(offset)});
    }
    fmt::print(
        "{}",
        options.has("export")
            ? offsets_csv({{name, offsets}}, false) + "\n"
            : table_text({growing("GROUP"), growing("TOPIC"), {"PARTITION", 10}, {"NEW-OFFSET"}},
                         rows));
    return {};
}

Status delete_share_offsets(AdminSession& session, const Options& options) {
    const auto topics = to_vector<std::string>(to_set<std::string>(options.all("topic")));
    const auto results =
        session.ask(admin::delete_share_offsets(options.text_or("group", ""), topics));
    if (admin::refusal_of(results) != kafka::ErrorCode::none) {
        fmt::print("\nError: {}\n", results.error().message);
    } else if (!results) {
        return fail(results.error());
    }
    TableRows rows;
    for (const std::string& topic : topics) {
        const Status done = admin::result_for(topic, results);
        rows.push_back({topic, done ? "Successful" : "Error: " + done.error().message});
    }
    fmt::print("{}", table_text({growing("TOPIC"), {"STATUS"}}, rows));
    return {};
}

Status run_share_action(AdminSession& session, const Options& options) {
    TRY(session.brokers());  // so that a cluster which does not answer is waited for only once
    if (auto advice = feature_advice(session.runner(), session.cluster(), kafka::Feature::share)) {
        if (!options.has("list")) {
            return fail(Errc::unsupported, "a missing feature. " + *advice);
        }
        fmt::print(stderr, "{}\n", *advice);
    }
    return options.has("list")            ? print_share_list(session, options)
           : options.has("describe")      ? print_share_groups(session, options)
           : options.has("delete")        ? delete_share_groups(session, options)
           : options.has("reset-offsets") ? reset_share_offsets(session, options)
                                          : delete_share_offsets(session, options);
}

OpenedSession open_for_share_groups(const Options& options) {
    TRY(known_names(options.text_or("state", ""), "state", kShareStates));
    const std::int64_t millis = TRY(options.number("timeout", 1, INT32_MAX)).value_or(30'000);
    return AdminSession::open(options, std::chrono::milliseconds(millis));
}

}  // namespace

int share_groups(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kShareUsage,
                                       .required = "bootstrap-server",
                                       .misuse = share_misuse,
                                       .open = open_for_share_groups,
                                       .run = run_share_action,
                                       .error_prefix = std::string(kShareFailure),
                                       .error_stream = stdout});
}

}  // namespace millrace::cli
