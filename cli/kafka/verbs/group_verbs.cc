// millrace groups, for consumer groups and share groups.
#include "cli/frame/moment.h"
#include "cli/frame/profiles.h"
#include "cli/kafka/admin/group_reset.h"
#include "cli/kafka/verbs/verb.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

struct GroupAnswers {
    std::map<std::string, GroupListing> groups;
    std::map<std::int32_t, std::string> missing;  // by broker, why its groups are not known

    Status completeness() const {
        const auto parts = to_vector<std::string>(missing, [](const auto& one) {
            return fmt::format("the groups of broker {} are unknown: {}", one.first, one.second);
        });
        return parts.empty() ? Status()
                             : fail(Errc::io_error, fmt::to_string(fmt::join(parts, "; ")));
    }
};

// Asks all brokers at once. If one group is wanted, only its coordinator has to answer.
Result<GroupAnswers> ask_for_groups(VerbCall& call, const std::vector<std::string>& states,
                                    const std::string& wanted) {
    const auto answers = std::make_shared<GroupAnswers>();
    const auto brokers = TRY(call.session->brokers());
    const auto open = std::make_shared<std::size_t>(brokers.size());
    for (const kafka::BrokerId id : key_vector(brokers)) {
        const auto take = [answers, open, id](const auto& listed) {
            --*open;
            if (!listed) {
                answers->missing[id.value()] = listed.error().message;
            }
            for (const auto& one : listed.value_or(admin::ListedGroups())) {
                answers->groups[one.group_id] = {
                    one.group_id, one.group_state.empty() ? "Unknown" : one.group_state,
                    lower_case(one.group_type), one.protocol_type};
            }
        };
        admin::list_groups(id, states)
            .send_within(kVerbPatience, call.session->runner().loop(), call.session->cluster(),
                         take);
    }
    call.session->runner().run_until(
        [&] { return *open == 0 || (!wanted.empty() && answers->groups.contains(wanted)); });
    return *answers;
}

Result<GroupListing> existing_group(VerbCall& call, const std::string& name) {
    const GroupAnswers answers = TRY(ask_for_groups(call, {}, name));
    if (const GroupListing* const found = find_value(answers.groups, name)) {
        return *found;
    }
    TRY(answers.completeness());
    return fail(Errc::not_found,
                fmt::format("{}: the group '{}' does not exist{}", cluster_name(call.options), name,
                            suggestion(name, key_vector(answers.groups))));
}

Result<admin::NewOffsets> stored_offsets(VerbCall& call, const GroupListing& group) {
    admin::NewOffsets offsets;
    for (const auto& [at, one] :
         TRY(group.type == "share"
                 ? call.session->ask_about_one(admin::fetch_share_offsets({group.group}))
                 : call.session->ask(admin::fetch_offsets(group.group)))) {
        if (TRY(with_context(at.to_string(), one)).offset >= 0) {
            offsets[at] = *one;
        }
    }
    return offsets;
}

Result<CommittedOffsets> positions_of(VerbCall& call, const GroupListing& group) {
    CommittedOffsets positions;
    for (const auto& [at, one] : TRY(stored_offsets(call, group))) {
        positions[at] = one.offset;
    }
    return positions;
}

ObjectText group_row(const GroupListing& group) {
    return ObjectText()
        .shown("group", group.group)
        .shown("type", lower_case(group.type))
        .shown("state", group.state);
}

ObjectText partition_row(const kafka::TopicPartition& at) {
    return ObjectText().shown("topic", at.topic).number("partition", at.partition.value());
}

Status groups_list(VerbCall& call) {
    const GroupAnswers answers =
        TRY(ask_for_groups(call, listed_values(call.options, "states"), ""));
    for (const auto& [name, group] : answers.groups) {
        call.rows.add(group_row(group).close());
    }
    return answers.completeness();
}

// Adds the lag of each partition and their sum, which is unknown if any of them is.
Status add_lags(VerbCall& call, const GroupListing& group, const GroupView& view, ObjectText& row) {
    admin::NewOffsets offsets = TRY(stored_offsets(call, group));
    std::map<kafka::TopicPartition, std::vector<std::string>> readers;
    for (const GroupMemberView& member : view.members) {
        for (const kafka::TopicPartition& at : member.partitions) {
            offsets.try_emplace(at);
            readers[at].push_back(
                fmt::format("{}@{}", member.client_id, trim_text(member.host, "/")));
        }
    }
    const auto topics = to_set<std::string>(key_vector(offsets), &kafka::TopicPartition::topic);
    const auto metadata = topics.empty()
                              ? kafka::MetadataResponse()
                              : TRY(call.session->metadata(to_vector<std::string>(topics)));
    const auto ends = known_offsets(*call.session, metadata.topics, kLatestTimestamp);
    const auto starts = known_offsets(*call.session, metadata.topics, kEarliestTimestamp);
    std::int64_t total = 0;
    ArrayText rows;
    for (const auto& [at, one] : offsets) {
        const std::int64_t end = value_or(ends, at, -1);
        const std::int64_t start = value_or(starts, at, -1);
        const bool is_counted =
            group.type != "share" && start >= 0 && (one.offset >= 0 || start == end);
        // It is negative, and so unknown, for an offset beyond the end.
        const std::int64_t lag = is_counted ? end - std::max(one.offset, start) : one.lag;
        total = total < 0 || lag < 0 ? -1 : total + lag;
        rows.add(partition_row(at)
                     .json("current_offset", known_json(one.offset))
                     .json("log_start_offset", known_json(start))
                     .json("log_end_offset", known_json(end))
                     .json("lag", known_json(lag))
                     .shown_list("clients", readers[at])
                     .close());
    }
    row.json("total_lag", known_json(total));
    row.json("partitions", call.options.has("print-summary") ? "" : rows.close());
    return {};
}

Status groups_describe(VerbCall& call) {
    const GroupListing group = TRY(existing_group(call, call.name));
    const auto view = group.type == "share" ? describe_share_group(*call.session, call.name)
                                            : describe_group(*call.session, call.name);
    if (!view && group.type != "streams") {  // whose members need a request that this client lacks
        return fail(view.error());
    }
    ObjectText row = group_row(group);
    row.json("members", known_json(view ? std::ssize(view->members) : -1));
    TRY(add_lags(call, group, view.value_or(GroupView()), row));
    call.rows.add(row.close());
    return {};
}

// Translates --to into the options of --reset-offsets.
Status read_seek_target(VerbCall& call, Options& reset) {
    constexpr std::int64_t kFirstTimestamp = 1'000'000'000;
    const std::string to = call.options.text_or("to", "");
    const auto number = java::parse_int64(to);
    if (to == "start" || to == "earliest" || to == "beginning") {
        reset.set("to-earliest");
    } else if (to == "end" || to == "latest") {
        reset.set("to-latest");
    } else if (number && *number < kFirstTimestamp) {
        reset.set(to[0] == '+' || to[0] == '-' ? "shift-by" : "to-offset",
                  {std::to_string(*number)});
    } else {
        const WallTime now = call.session->runner().loop().wall_now();
        const auto time = parse_moment(trim_text(to, "@"), now);
        if (!time || time->millis < 0) {
            return invalid(
                "--to takes start, end, an offset, +N, -N, or a time such as -1h or 2026-03-01T14:30:00Z, not '{}'",
                to);
        }
        if (number && time->millis > now.millis) {
            return invalid("{} is a time in the future; use --to-offset for an offset, or --to end",
                           to);
        }
        reset.set("to-timestamp", {std::to_string(time->millis)});
    }
    return {};
}

Result<CommittedOffsets> plan_seek(VerbCall& call, CommittedOffsets from) {
    constexpr std::array<std::string_view, 3> kTargets{"to", "to-offset", "to-group"};
    if (given_options(call.options, kTargets).size() != 1) {
        return invalid("give one of --to, --to-offset and --to-group, as in --to start");
    }
    std::vector<std::string> topics;
    for (const std::string& value : call.options.all("topics")) {
        for (const std::string_view topic :
             split_text(value, ',', value.contains(':') ? 1 : SIZE_MAX)) {
            const std::string name(topic.substr(0, topic.find(':')));
            if (std::ranges::count(TRY(call.session->topic_names()), name) == 0) {
                return fail(call.session->no_such_topic(name));
            }
            topics.emplace_back(topic);
        }
    }
    Options reset = call.options;
    const auto other = call.options.text("to-group");
    if (other) {
        from = TRY(positions_of(call, TRY(existing_group(call, *other))));
        reset.set("to-current");
    } else if (call.options.has("to")) {
        TRY(read_seek_target(call, reset));
    }
    if (topics.empty() && !reset.has("shift-by")) {  // also their partitions without an offset
        topics = to_vector<std::string>(
            to_set<std::string>(key_vector(from), &kafka::TopicPartition::topic));
    }
    reset.set(topics.empty() ? "all-topics" : "topic", topics);
    CommittedOffsets plan = TRY(plan_reset(*call.session, reset, [&from] { return from; }));
    std::erase_if(plan, [&](const auto& one) { return other && !from.contains(one.first); });
    return plan;
}

Status groups_seek(VerbCall& call) {
    auto group = existing_group(call, call.name);
    if (!group && group.error().code == Errc::not_found &&
        (call.options.has("topics") || call.options.has("to-group"))) {
        fmt::print(stderr, "This is a new group.\n");
        group = GroupListing{.group = call.name, .state = "Empty"};
    }
    const bool is_dry = call.options.has("dry");
    if (TRY(group).state != "Empty" && !group->state.empty() && !is_dry) {
        return invalid("the group '{}' has active members; stop its consumers first", call.name);
    }
    const CommittedOffsets before = TRY(positions_of(call, *group));
    const CommittedOffsets after = TRY(plan_seek(call, before));
    if (after.empty()) {
        return invalid("there are no offsets to move; name the topics with --topics");
    }
    if (!is_dry) {
        const auto commit =
            group->type == "share" ? admin::alter_share_offsets : admin::commit_offsets;
        TRY(admin::check_all(TRY(call.session->ask(commit(call.name, new_offsets(after))))));
    }
    fmt::print(stderr, "{} on {}.\n", is_dry ? "Nothing was changed" : "The group was moved",
               cluster_name(call.options));
    for (const auto& [at, offset] : after) {
        call.rows.add(partition_row(at)
                          .json("prior_offset", known_json(value_or(before, at, -1)))
                          .number("current_offset", offset)
                          .close());
    }
    return {};
}

Status groups_delete(VerbCall& call) {
    TRY(existing_group(call, call.name));
    TRY(with_context(call.name, call.session->ask_about_one(admin::delete_group(call.name))));
    return call.report("deleted");
}

constexpr std::array kGroupVerbOptions{
    lettered('s', {"states", "state,...", "Only groups in these states, such as Stable.", true}),
    lettered('s', {"print-summary", "", "Leave out the partitions."}),
    Option{
        "to", "start|end",
        "Or an offset, +N, -N, or a time such as -1h or 2026-03-01T14:30:00Z. A number of ten or more digits is a time."},
    Option{"to-offset", "offset", "Move to this offset, of any size."},
    Option{"to-group", "group", "Take the offsets of this group."},
    lettered('t',
             {"topics", "topic,...", "Only these topics, or partitions as in orders:0,1.", true}),
    other_spelling("topic", "topics"),
    Option{"allow-new-topics", "", "As for rpk. Here, --topics may always name new topics."},
    Option{"dry", "", "Only show the new offsets."},
    other_spelling("dry-run", "dry"),
};
constexpr std::array kGroupVerbs{
    Verb{"list,ls", "", "states", groups_list, "List the groups of every type."},
    Verb{"describe", "GROUP...", "print-summary", groups_describe,
         "Show offsets, lag and clients."},
    Verb{"seek", "GROUP", "to,to-offset,to-group,topics,allow-new-topics,dry", groups_seek,
         "Move the offsets of a group that has no members."},
    Verb{"delete,rm", "GROUP...", "", groups_delete, "Delete groups that have no members."},
};

}  // namespace

const Noun kGroupsNoun{
    kGroupVerbs, kGroupVerbOptions,
    "  millrace groups seek audit --to start\n"
    "  millrace groups --list    (all options of kafka-consumer-groups.sh work too)\n"};

}  // namespace millrace::cli
