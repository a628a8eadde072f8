// kafka-streams-application-reset.sh: rewinds a Kafka Streams application and deletes its topics.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>

#include "cli/frame/input_file.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/group_admin.h"
#include "cli/kafka/admin/group_reset.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "lib/java/java_duration.h"
#include "lib/java/java_pattern.h"
#include "lib/kafka/topics.h"

namespace millrace::cli {
namespace {

constexpr std::array kStreamsResetOptions{
    Option{"application-id", "id", "The application.id of the application. Required."},
    Option{"bootstrap-server", "host:port,...",
           "The brokers to connect to (default: localhost:9092)."},
    Option{"bootstrap-servers", "host:port,...", "A deprecated name of --bootstrap-server."},
    Option{"config-file", "file", "Client properties."},
    other_spelling("command-config", "config-file"),
    Option{"input-topics", "list", "Topics whose offsets are reset, by default to the start.",
           true},
    Option{"intermediate-topics", "list", "Topics whose offsets are set to the end.", true},
    Option{"internal-topics", "list", "Delete only these of the internal topics.", true},
    Option{"to-offset", "offset", "Reset to this offset."},
    Option{"to-datetime", "YYYY-MM-DDTHH:mm:SS.sss", "Reset to the first record from this time."},
    Option{"by-duration", "PnDTnHnMnS",
           "Reset to the first record that is not older than this duration."},
    Option{"to-earliest", "", "Reset to the start."},
    Option{"to-latest", "", "Reset to the end."},
    Option{"from-file", "file", "Reset to the offsets of a CSV file: topic,partition,offset."},
    Option{"shift-by", "number", "Move the committed offsets by this number."},
    Option{"force", "", "Remove members that are still in the group. Stop the application first."},
    Option{"dry-run", "", "Show what would be done."},
};
constexpr Usage kStreamsResetUsage{
    .program = "kafka-streams-application-reset.sh",
    .summary =
        "Resets a Kafka Streams application so that it processes its input again, and deletes its\n"
        "internal topics. This cannot be undone, so try --dry-run first. Output topics and the\n"
        "local state in state.dir are not touched; delete the local state yourself.",
    .options = kStreamsResetOptions,
    .operands = "",
    .examples =
        "  kafka-streams-application-reset.sh --application-id counts --input-topics words "
        "--dry-run\n",
    .misuse = exit_failed,
};
constexpr std::array<std::string_view, 7> kStreamsResetScenarios{
    "to-offset", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "shift-by"};
constexpr std::string_view kInternalTopics =
    R"(.*-(changelog|repartition|subscription-(registration|response)-topic))"
    R"(|.+-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)";
constexpr kafka::VersionRange kLeaveWithMembers{3, 5};
constexpr std::int32_t kDeleteMillis = 30'000;

using Names = std::vector<std::string>;
using PartitionList = std::vector<kafka::TopicPartition>;

Names list_option(const Options& options, std::string_view name) {
    Names names;
    for (const std::string& list : options.all(name)) {
        std::ranges::move(java::list_elements(list), std::back_inserter(names));
    }
    return names;
}

// Java's tool finds the offsets with a consumer, so these settings of --config-file change them.
struct ConsumerSettings {
    std::string offset_reset = "latest";
    bool reads_committed = false;
};

Result<ConsumerSettings> consumer_settings(const std::string& path) {
    ConsumerSettings settings;
    // The session has read the file already, and a pipe cannot be read twice.
    if (std::error_code error; !std::filesystem::is_regular_file(path, error)) {
        if (!path.empty()) {
            fmt::print(stderr,
                       "WARNING: {}: auto.offset.reset and isolation.level are read only from a "
                       "regular file\n",
                       path);
        }
        return settings;
    }
    for (const Property& entry : TRY(parse_input_file(path, parse_properties))) {
        const std::string_view value = java::trim(entry.value);
        bool is_valid = true;
        if (entry.key == "auto.offset.reset") {
            settings.offset_reset = value;
            is_valid = value == "earliest" || value == "latest" || value == "none";
        } else if (entry.key == "isolation.level") {
            settings.reads_committed = value == "read_committed";
            is_valid = settings.reads_committed || value == "read_uncommitted";
        }
        if (!is_valid) {
            return invalid("{}:{}: Invalid value {} for configuration {}", path, entry.line, value,
                           entry.key);
        }
    }
    return settings;
}

// Finds the new offsets of the input partitions, by the scenario that the options name.
class OffsetPlanner {
 public:
    OffsetPlanner(AdminSession& session, const Options& options, const ConsumerSettings& settings,
                  PartitionList partitions)
        : x_session(session),
          x_options(options),
          x_settings(settings),
          x_partitions(std::move(partitions)) {}

    Result<CommittedOffsets> at(std::int64_t timestamp) {
        CommittedOffsets offsets;
        for (const auto& [partition, found] : x_session.offsets(x_partitions, timestamp)) {
            offsets[partition] = TRY(with_context(partition.to_string(), found)).offset;
            if (x_settings.reads_committed && timestamp != kEarliestTimestamp) {
                offsets[partition] = std::min(found->offset, TRY(last_stable_offset(partition)));
            }
        }
        return offsets;
    }

    Result<CommittedOffsets> plan(const std::string& group) {
        if (const auto offset = TRY(x_options.number("to-offset", INT64_MIN, INT64_MAX))) {
            CommittedOffsets wanted;
            for (const kafka::TopicPartition& partition : x_partitions) {
                wanted[partition] = *offset;
            }
            return within_logs(wanted);
        }
        if (const auto by = TRY(x_options.number("shift-by", INT64_MIN, INT64_MAX))) {
            return shifted(group, *by);
        }
        if (const auto text = x_options.text("to-datetime")) {
            return at_time(TRY(parse_datetime(*text)));
        }
        if (const auto text = x_options.text("by-duration")) {
            const std::int64_t back = TRY(kafka::parse_duration(*text));
            return at_time(x_session.runner().loop().wall_now().millis - back);
        }
        if (const auto path = x_options.text("from-file")) {
            const auto parse = [&group](const std::string& text) {
                return parse_offsets_csv(text, group);
            };
            OffsetsFile file = TRY(parse_input_file(*path, parse));
            for (const auto& [partition, offset] : file.groups[group]) {
                if (!std::ranges::binary_search(x_partitions, partition)) {
                    return invalid("{}: line {}: {} is not a partition of --input-topics", *path,
                                   file.lines.at(partition), partition.to_string());
                }
            }
            return within_logs(file.groups[group]);
        }
        return at(x_options.has("to-latest") ? kLatestTimestamp : kEarliestTimestamp);
    }

 private:
    Result<std::int64_t> last_stable_offset(const kafka::TopicPartition& partition) {
        const auto found =
            x_session.ask_about_one(admin::list_offset(partition, {.is_committed = true}));
        if (admin::refusal_of(found) != kafka::ErrorCode::none) {
            return fail(Errc::conflict, fmt::format("{}: the leader gave no last stable offset",
                                                    partition.to_string()));
        }
        return TRY(found).offset;
    }

    Result<CommittedOffsets> at_time(std::int64_t millis) {
        // Negative timestamps have other meanings in the protocol.
        CommittedOffsets offsets = TRY(at(std::max<std::int64_t>(millis, 0)));
        const CommittedOffsets ends = TRY(at(kLatestTimestamp));
        for (auto& [partition, offset] : offsets) {
            if (offset < 0) {
                offset = ends.at(partition);
                fmt::print(
                    "Partition {} from topic {} is empty, without a committed record. Falling back "
                    "to latest known offset.\n",
                    partition.partition.value(), partition.topic);
            }
        }
        return offsets;
    }

    // A partition without a committed offset counts from where auto.offset.reset says.
    Result<CommittedOffsets> shifted(const std::string& group, std::int64_t by) {
        const CommittedOffsets committed = TRY(committed_offsets(x_session, group));
        CommittedOffsets wanted =
            TRY(at(x_settings.offset_reset == "earliest" ? kEarliestTimestamp : kLatestTimestamp));
        for (auto& [partition, offset] : wanted) {
            const auto found = committed.find(partition);
            if (found == committed.end() && x_settings.offset_reset == "none") {
                return fail(
                    Errc::not_found,
                    "Undefined offset with no reset policy for partition " + partition.to_string());
            }
            const std::int64_t position = found == committed.end() ? offset : found->second;
            offset = position + std::min(by, INT64_MAX - position);
        }
        return within_logs(wanted);
    }

    Result<CommittedOffsets> within_logs(const CommittedOffsets& wanted) {
        const CommittedOffsets starts = TRY(at(kEarliestTimestamp));
        CommittedOffsets offsets = TRY(at(kLatestTimestamp));
        for (auto& [partition, offset] : offsets) {
            const auto found = wanted.find(partition);
            if (found == wanted.end()) {
                return invalid("The reset plan has no offset for {}; nothing was changed",
                               partition.to_string());
            }
            const bool is_high = found->second >= offset;
            if (!is_high && found->second > starts.at(partition)) {
                offset = found->second;
                continue;
            }
            offset = is_high ? offset : starts.at(partition);
            fmt::print("New offset ({}) is {} offset. Value will be set to {}\n", found->second,
                       is_high ? "higher than latest" : "lower than earliest", offset);
        }
        return offsets;
    }

    AdminSession& x_session;
    const Options& x_options;
    const ConsumerSettings& x_settings;
    PartitionList x_partitions;  // sorted
};

class Resetter {
 public:
    Resetter(AdminSession& session, const Options& options)
        : x_session(session),
          x_options(options),
          x_group(*options.text("application-id")),
          x_inputs(list_option(options, "input-topics")),
          x_intermediates(list_option(options, "intermediate-topics")),
          x_is_dry_run(options.has("dry-run")) {}

    // Returns whether all input and intermediate topics exist.
    Result<bool> run() {
        for (const auto& topic : TRY(x_session.metadata()).topics) {
            x_topics.insert(topic.name.value_or(""));
        }
        // The list is checked before anything is changed.
        const Names doomed = TRY(topics_to_delete());
        TRY(ensure_group_is_empty());
        if (x_is_dry_run) {
            fmt::print(
                "----Dry run displays the actions which will be performed when running Streams "
                "Reset Tool----\n");
        }
        const bool all_found = TRY(reset_offsets());
        fmt::print("Deleting {} internal topics [{}]\n",
                   x_options.has("internal-topics") ? "specified" : "inferred",
                   fmt::join(doomed, ", "));
        if (!x_is_dry_run && !doomed.empty()) {
            TRY(delete_topics(doomed));
        }
        fmt::print("Done.\n");
        return all_found;
    }

 private:
    Result<Names> topics_to_delete() const {
        const auto pattern = TRY(kafka::JavaPattern::compile(kInternalTopics));
        Names inferred;
        for (const std::string& topic : x_topics) {
            const bool is_users = std::ranges::count(x_inputs, topic) > 0 ||
                                  std::ranges::count(x_intermediates, topic) > 0;
            if (!is_users && topic.starts_with(x_group + "-") && TRY(pattern.matches(topic))) {
                inferred.push_back(topic);
            }
        }
        if (!x_options.has("internal-topics")) {
            return inferred;
        }
        Names specified = list_option(x_options, "internal-topics");
        for (const std::string& topic : specified) {
            if (!std::ranges::binary_search(inferred, topic)) {
                return invalid(
                    "Invalid topic specified in the --internal-topics option. "
                    "'{}' is no internal topic of the application. Do a dry "
                    "run without the option to see those that can be deleted.",
                    topic);
            }
        }
        return specified;
    }

    Status ensure_group_is_empty() {
        const GroupView view = TRY(describe_group(x_session, x_group));
        if (view.members.empty()) {
            return {};
        }
        kafka::LeaveGroupRequest request{.group_id = x_group};
        Names ids;
        for (const GroupMemberView& member : view.members) {
            ids.push_back(member.id);
            auto& leaving = request.members.emplace_back();
            leaving.member_id = member.id;
            if (!member.instance.empty()) {
                leaving.group_instance_id = member.instance;
            }
        }
        if (!x_options.has("force")) {
            return fail(Errc::conflict,
                        fmt::format("Consumer group '{}' is still active and has following "
                                    "members: [{}]. Make sure to stop all running application "
                                    "instances before running the reset tool. You can use option "
                                    "'--force' to remove active members from the group.",
                                    x_group, fmt::join(ids, ", ")));
        }
        fmt::print("Force deleting all active members in the group: {}\n", x_group);
        if (x_is_dry_run) {
            return {};
        }
        const auto response = TRY(x_session.ask(admin::coordinator_of(x_group), request,
                                                {.versions = kLeaveWithMembers}));
        TRY(check_code(response.error_code));
        for (const auto& member : response.members) {
            const auto code = kafka::error_from_wire(member.error_code);
            if (code != kafka::ErrorCode::none && code != kafka::ErrorCode::unknown_member_id) {
                return fail(Errc::conflict,
                            fmt::format("{}: {}", member.member_id, kafka::message_of(code)));
            }
        }
        return {};
    }

    // Moves the topics that exist to found, without duplicates, and prints the others.
    bool find_topics(const Names& names, std::string_view kind, std::string_view label,
                     std::set<std::string>& found) const {
        bool all_found = true;
        for (const std::string& name : names) {
            if (x_topics.contains(name)) {
                found.insert(name);
                continue;
            }
            if (std::exchange(all_found, false)) {
                fmt::print("Following {} topics are not found, skipping them\n", kind);
            }
            fmt::print("{}{}\n", label, name);
        }
        return all_found;
    }

    Result<OffsetPlanner> planner_for(const std::set<std::string>& topics) {
        return OffsetPlanner(x_session, x_options, x_settings,
                             TRY(x_session.partitions_of({topics.begin(), topics.end()})));
    }

    Result<bool> reset_offsets() {
        if (x_inputs.empty() && x_intermediates.empty()) {
            fmt::print("No input or intermediate topics specified. Skipping seek.\n");
            return true;
        }
        x_settings = TRY(consumer_settings(x_options.text_or("config-file", "")));
        if (!x_inputs.empty()) {
            fmt::print("Reset-offsets for input topics [{}]\n", fmt::join(x_inputs, ", "));
        }
        if (!x_intermediates.empty()) {
            fmt::print("Seek-to-end for intermediate topics [{}]\n",
                       fmt::join(x_intermediates, ", "));
        }
        std::set<std::string> inputs;
        std::set<std::string> intermediates;
        bool all_found = find_topics(x_inputs, "input", "Topic: ", inputs);
        all_found &= find_topics(x_intermediates, "intermediate", "Topic:", intermediates);
        std::erase_if(intermediates, [&inputs](const auto& name) { return inputs.contains(name); });
        CommittedOffsets offsets;
        if (!inputs.empty()) {
            fmt::print("Following input topics offsets will be reset to (for consumer group {})\n",
                       x_group);
            OffsetPlanner planner = TRY(planner_for(inputs));
            offsets = TRY(planner.plan(x_group));
            for (const auto& [partition, offset] : offsets) {
                fmt::print("Topic: {} Partition: {} Offset: {}\n", partition.topic,
                           partition.partition.value(), offset);
            }
        }
        if (!intermediates.empty()) {
            fmt::print(
                "Following intermediate topics offsets will be reset to end (for consumer group "
                "{})\n",
                x_group);
            OffsetPlanner planner = TRY(planner_for(intermediates));
            for (const auto& [partition, offset] : TRY(planner.at(kLatestTimestamp))) {
                fmt::print("Topic: {}\n", partition.topic);
                offsets[partition] = offset;
            }
        }
        if (!offsets.empty()) {
            if (!x_is_dry_run) {
                TRY(commit_offsets(x_session, x_group, offsets));
            }
            fmt::print("Done.\n");
        }
        return all_found;
    }

    Status delete_topics(const Names& topics) {
        const std::set<std::string> distinct(topics.begin(), topics.end());
        auto call = admin::delete_topics({distinct.begin(), distinct.end()}, kDeleteMillis);
        Status deleted;
        for (const auto& [name, result] : TRY(x_session.ask(std::move(call)))) {
            if (!result) {
                fmt::print(stderr, "ERROR: deleting topic {}: {}\n", name, result.error().message);
                deleted = fail(Errc::conflict, "Encountered an error deleting one or more topics");
            }
        }
        return deleted;
    }

    AdminSession& x_session;
    const Options& x_options;
    std::string x_group;
    Names x_inputs;
    Names x_intermediates;
    bool x_is_dry_run;
    ConsumerSettings x_settings;
    std::set<std::string> x_topics;  // of the cluster
};

}  // namespace

int streams_reset(const Invocation& invocation) {
    const auto options = read_options(kStreamsResetUsage, invocation);
    if (!options) {
        return options.error();
    }
    if (options->text_or("application-id", "").empty()) {
        return misuse_error(invocation, "Missing required option(s) [application-id]");
    }
    if (const auto given = given_options(*options, kStreamsResetScenarios); given.size() > 1) {
        return misuse_error(invocation, not_together(given[0], given[1]));
    }
    const auto session = AdminSession::open(
        options->text_or("bootstrap-server",
                         options->text_or("bootstrap-servers", "localhost:9092")),
        options->text_or("config-file", ""));
    if (!session) {
        return refusal(invocation, session.error());
    }
    const Result<bool> all_found = Resetter(**session, *options).run();
    if (!all_found) {
        fmt::print(stderr, "ERROR: {}\n", all_found.error().message);
    }
    return all_found.value_or(false) ? exit_ok : exit_failed;
}

}  // namespace millrace::cli
