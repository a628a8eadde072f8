// kafka-reassign-partitions.sh: proposes other replicas for partitions, moves them there, watches, and cancels.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "cli/frame/input_file.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/config_entities.h"
#include "cli/kafka/admin/log_dir_moves.h"
#include "cli/kafka/admin/reassignment_plan.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/kafka/admin/disk_survey.h"

namespace millrace::cli {
namespace {

constexpr std::array kReassignOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"zookeeper", "host:port,...",
           "Find the brokers in ZooKeeper instead of --bootstrap-server, as before Kafka 3.0."},
    Option{"command-config", "file", "Client properties."},
    Option{"generate", "", "Print the current assignment and a proposed one."},
    Option{"execute", "", "Start the reassignment in --reassignment-json-file."},
    Option{"verify", "",
           "Show the status of the reassignment, and remove the throttles once it is complete."},
    Option{"cancel", "", "Cancel the reassignment."},
    Option{"list", "", "List all active reassignments."},
    Option{"reassignment-json-file", "file",
           "{\"partitions\": [{\"topic\": \"orders\", \"partition\": 0, \"replicas\": [1, 2], "
           "\"log_dirs\": [\"any\", \"any\"]}], \"version\": 1}; log_dirs may be left out."},
    Option{"topics-to-move-json-file", "file",
           "With --generate: {\"topics\": [{\"topic\": \"orders\"}], \"version\": 1}"},
    Option{"broker-list", "id,...", "With --generate: the brokers to spread the topics over."},
    Option{"disable-rack-aware", "", "With --generate: ignore racks."},
    Option{
        "throttle", "bytes",
        "With --execute: the replication throttle of each broker in bytes per second. It stays until --verify finds the reassignment complete."},
    Option{"replica-alter-log-dirs-throttle", "bytes",
           "The throttle for moves between log directories, in bytes per second."},
    Option{"timeout", "milliseconds",
           "How long to wait until moves between log directories begin; default: 10000."},
    Option{
        "additional", "",
        "With --execute: run although other reassignments are active, or change their throttle."},
    Option{"disallow-replication-factor-change", "",
           "With --execute: refuse to change the number of replicas of a partition."},
    Option{"preserve-throttles", "", "With --verify and --cancel: keep the throttles."},
};
constexpr Usage kReassignUsage{
    .program = "kafka-reassign-partitions.sh",
    .summary = "Moves partitions to other brokers.",
    .options = kReassignOptions,
    .operands = "",
    .examples =
        "  kafka-reassign-partitions.sh --bootstrap-server localhost:9092 --generate "
        "--topics-to-move-json-file topics.json --broker-list 1,2,3\n"
        "  kafka-reassign-partitions.sh --bootstrap-server localhost:9092 --execute "
        "--reassignment-json-file moves.json --throttle 50000000\n"
        "  kafka-reassign-partitions.sh --bootstrap-server localhost:9092 --verify "
        "--reassignment-json-file moves.json\n",
    .misuse = exit_failed,
};

// What each action needs and what it also takes.
struct ReassignAction {
    std::string_view name;
    std::string_view needed;  // options, separated by commas
    std::string_view taken;
};
constexpr std::array kReassignActions{
    ReassignAction{"generate", "topics-to-move-json-file,broker-list", "disable-rack-aware"},
    ReassignAction{
        "execute", "reassignment-json-file",
        "additional,throttle,replica-alter-log-dirs-throttle,timeout,disallow-replication-factor-change"},
    ReassignAction{"verify", "reassignment-json-file", "preserve-throttles"},
    ReassignAction{"cancel", "reassignment-json-file", "preserve-throttles,timeout"},
    ReassignAction{"list", "", ""},
};

// What is wrong with the options, in the words of the Java tool.
std::optional<std::string> reassign_misuse(const Options& options) {
    const auto is_asked = [&](const ReassignAction& action) { return options.has(action.name); };
    if (std::ranges::count_if(kReassignActions, is_asked) != 1) {
        return "Command must include exactly one action: --generate, --execute, --verify, --cancel, "
               "--list";
    }
    const ReassignAction& action = *std::ranges::find_if(kReassignActions, is_asked);
    if (!options.has("bootstrap-server") && !options.has("zookeeper")) {
        return "Please specify --bootstrap-server";
    }
    if (auto missing = missing_option(options, action.needed)) {
        return missing;
    }
    const std::string allowed = fmt::format(",bootstrap-server,zookeeper,command-config,{},{},{},",
                                            action.name, action.needed, action.taken);
    for (const Option& option : kReassignOptions) {
        if (options.has(option.name) && !allowed.contains(fmt::format(",{},", option.name))) {
            return fmt::format("Option \"[{}]\" can't be used with action \"[{}]\"", option.name,
                               action.name);
        }
    }
    for (const std::string_view name : {"additional", "cancel", "command-config",
                                        "replica-alter-log-dirs-throttle", "list", "timeout"}) {
        if (!options.has("bootstrap-server") && options.has(name)) {
            return fmt::format("You must specify --bootstrap-server when using \"[{}]\"", name);
        }
    }
    return std::nullopt;
}

// The Java tool prints these without "Error: " in front.
std::unexpected<Error> terse(std::string message) {
    return fail(Errc::conflict, std::move(message));
}

constexpr std::string_view kUnknown =
    "org.apache.kafka.common.errors.UnknownTopicOrPartitionException: ";

// One run of the tool.
class Reassigner {
 public:
    Reassigner(AdminSession& session, const Options& options)
        : x_session(session), x_options(options) {}

    Status run() {
        TRY(x_session.brokers());
        if (x_options.has("generate")) {
            return generate();
        }
        if (x_options.has("list")) {
            return list();
        }
        const ReassignmentFile file =
            TRY(parse_input_file(*x_options.text("reassignment-json-file"), parse_reassignment));
        if (is_by_zookeeper() && !file.directories.empty()) {
            return invalid(
                "bootstrap-server needs to be provided when replica reassignments are present.");
        }
        return x_options.has("execute")  ? execute(file)
               : x_options.has("verify") ? verify(file)
                                         : cancel(file);
    }

 private:
    // Tools before Kafka 3.0 could ask ZooKeeper in the place of brokers.
    bool is_by_zookeeper() const { return !x_options.has("bootstrap-server"); }

    // The present replicas of the topics' partitions; topics that there are not are left out.
    Result<Assignments> present(const std::set<std::string>& topics) {
        Assignments found;
        if (topics.empty()) {
            return found;
        }
        const auto metadata = TRY(x_session.metadata({topics.begin(), topics.end()}));
        for (const auto& topic : metadata.topics) {
            for (const auto& partition : topic.partitions) {
                found[{topic.name.value_or(""), kafka::PartitionId(partition.partition_index)}] =
                    partition.replica_nodes;
            }
        }
        return found;
    }

    // The same, where each topic must be there.
    Result<Assignments> known(const std::set<std::string>& topics) {
        Assignments found = TRY(present(topics));
        for (const std::string& topic : topics) {
            if (!topics_of(found).contains(topic)) {
                return invalid("{}Topic {} not found.", kUnknown, topic);
            }
        }
        return found;
    }

    static std::set<std::string> topics_of(const Assignments& partitions) {
        std::set<std::string> topics;
        for (const auto& [partition, replicas] : partitions) {
            topics.insert(partition.topic);
        }
        return topics;
    }

    Result<kafka::BrokerRacks> brokers() {
        kafka::MetadataRequest request;
        request.topics.emplace();  // none
        const auto metadata = TRY(x_session.ask(kafka::AnyBroker{}, std::move(request)));
        kafka::BrokerRacks racks;
        for (const auto& broker : metadata.brokers) {
            racks[broker.node_id] = broker.rack.value_or("");
        }
        return racks;
    }

    Status generate() {
        std::vector<std::int32_t> wanted;
        const std::string ids = x_options.text_or("broker-list", "");
        for (const std::string_view word : java::parse_list(ids)) {
            const auto id = java::parse_int32(word);
            if (!id) {
                return invalid("For input string: \"{}\"", word);
            }
            if (std::ranges::find(wanted, *id) != wanted.end()) {
                return invalid("Broker list contains duplicate entries: [{}]", *id);
            }
            wanted.push_back(*id);
        }
        const std::vector<std::string> topics =
            TRY(parse_input_file(*x_options.text("topics-to-move-json-file"), parse_topics));
        const Assignments now = TRY(known({topics.begin(), topics.end()}));
        kafka::BrokerRacks racks = TRY(brokers());
        std::erase_if(racks, [&](const auto& broker) {
            return std::ranges::find(wanted, broker.first) == wanted.end();
        });
        const auto without =
            std::ranges::count_if(racks, [](const auto& broker) { return broker.second.empty(); });
        if (x_options.has("disable-rack-aware")) {
            for (auto& [id, rack] : racks) {
                rack.clear();
            }
        } else if (without != 0 && !std::cmp_equal(without, racks.size())) {
            return invalid(
                "Not all brokers have rack information. Add --disable-rack-aware in command line to "
                "make replica assignment without rack information.");
        }
        for (const auto& [partition, replicas] : now) {
            if (replicas.size() > racks.size()) {
                return invalid("Replication factor: {} larger than available brokers: {}.",
                               replicas.size(), racks.size());
            }
        }
        fmt::print("Current partition replica assignment\n{}\n\n", to_json(now));
        fmt::print("Proposed partition reassignment configuration\n{}\n",
                   to_json(propose(now, racks, x_session.runner().loop().random())));
        return {};
    }

    Status list() {
        const admin::Reassignments all = TRY(x_session.ask(admin::list_reassignments()));
        if (all.empty()) {
            fmt::print("No partition reassignments found.\n");
            return {};
        }
        fmt::print("Current partition reassignments:\n");
        for (const auto& [partition, row] : all) {
            const auto part = [](std::string_view name, const ReplicaIds& ids) {
                return ids.empty() ? "" : fmt::format(" {}: {}.", name, fmt::join(ids, ","));
            };
            fmt::print("{}: replicas: {}.{}{}\n", partition.to_string(),
                       fmt::join(row.replicas, ","), part("adding", row.adding_replicas),
                       part("removing", row.removing_replicas));
        }
        return {};
    }

    // A broker that refuses, or does not answer soon, is taken to have room.
    Status check_room(const kafka::BrokerRacks& living, const Assignments& now,
                      const Assignments& proposed) {
        constexpr Duration kPatience = 2s;
        kafka::DiskSurvey survey;
        std::size_t open = living.size();
        for (const std::int32_t id : key_vector(living)) {
            auto call = admin::describe_log_dirs(kafka::BrokerId(id), key_vector(proposed), true);
            const auto take = [&, id](const auto& directories) {
                survey.take(id, directories.value_or(admin::LogDirectories()));
                --open;
            };
            std::move(call).retries(0).send_within(kPatience, x_session.runner().loop(),
                                                   x_session.cluster(), take);
        }
        x_session.runner().run_until([&open] { return open == 0; });
        return survey.check_reassignment(now, proposed);
    }

    Status execute(const ReassignmentFile& file) {
        const Assignments proposed = TRY(assignments_of(file));
        const admin::Reassignments others = TRY(x_session.ask(admin::list_reassignments()));
        if (!others.empty() && !x_options.has("additional")) {
            return terse(
                "Cannot execute because there is an existing partition assignment.  Use "
                "--additional to override this and create a new partition assignment in addition "
                "to the existing one. The --additional flag can also be used to change the "
                "throttle by resubmitting the current reassignment.");
        }
        const kafka::BrokerRacks living = TRY(brokers());
        Assignments now = TRY(known(topics_of(proposed)));
        std::erase_if(now, [&](const auto& entry) { return !proposed.contains(entry.first); });
        std::vector<std::string> names;
        std::vector<std::string> missing;
        for (const auto& [partition, replicas] : proposed) {
            names.push_back(partition.to_string());
            for (const std::int32_t id : replicas) {
                if (!living.contains(id)) {
                    return invalid("Unknown broker id {}", id);
                }
            }
            if (!now.contains(partition)) {
                missing.push_back(partition.to_string());
            }
        }
        if (!missing.empty()) {
            return invalid("{}Unable to find partition: {}", kUnknown, fmt::join(missing, ", "));
        }
        TRY(check_room(living, now, proposed));
        fmt::print(
            "Current partition replica assignment\n\n{}\n\nSave this to use as the "
            "--reassignment-json-file option during rollback\n",
            to_json(now));
        TRY(throttle(file, proposed, now, others));
        TRY(alter({proposed.begin(), proposed.end()}, "Error reassigning partition(s):"));
        fmt::print("Successfully started partition reassignment{} for {}\n",
                   names.size() == 1 ? "" : "s", fmt::join(names, ","));
        return file.directories.empty() ? Status{} : move_directories(file.directories);
    }

    Result<std::int64_t> number(std::string_view option, std::int64_t otherwise) {
        return TRY(x_options.number(option, INT64_MIN, INT64_MAX)).value_or(otherwise);
    }

    Status move_directories(const ReplicaDirectories& wanted) {
        const std::int64_t millis = TRY(number("timeout", 10'000));
        const Status moved =
            start_moves(x_session, wanted,
                        std::chrono::milliseconds(std::clamp<std::int64_t>(millis, 0, INT32_MAX)));
        return !moved && moved.error().code == Errc::timed_out
                   ? Status(terse(moved.error().message))
                   : moved;
    }

    // Before anything moves: the first records are throttled, too.
    Status throttle(const ReassignmentFile& file, const Assignments& proposed,
                    const Assignments& now, const admin::Reassignments& others) {
        const std::int64_t rate = TRY(number("throttle", -1));
        const std::int64_t directory_rate = TRY(number("replica-alter-log-dirs-throttle", -1));
        if (rate < 0 && directory_rate < 0) {
            return {};
        }
        fmt::print(
            "Warning: You must run --verify periodically, until the reassignment completes, to "
            "ensure the throttle is removed.\n");
        if (rate >= 0) {
            Moves moves;
            for (const auto& [partition, row] : others) {
                PartitionMove& move = moves[partition];
                move.destinations = {row.adding_replicas.begin(), row.adding_replicas.end()};
                std::ranges::copy_if(
                    row.replicas, std::inserter(move.sources, move.sources.end()),
                    [&](std::int32_t id) { return !move.destinations.contains(id); });
            }
            const ThrottledReplicas throttled =
                throttled_replicas(moves_of(std::move(moves), proposed, now));
            for (const auto& [topic, leaders] : throttled.leaders) {
                TRY(alter_configs(x_session, {"topics", topic},
                                  {{kFollowerReplicas, throttled.followers.at(topic)},
                                   {kLeaderReplicas, leaders}}));
            }
            for (const std::int32_t id : throttled.brokers) {
                const std::string text = std::to_string(rate);
                TRY(alter_configs(x_session, {"brokers", std::to_string(id)},
                                  {{kFollowerRate, text}, {kLeaderRate, text}}));
            }
            fmt::print("The inter-broker throttle limit was set to {} B/s\n", rate);
        }
        if (directory_rate >= 0) {
            std::set<std::int32_t> moving;
            for (const auto& [replica, directory] : file.directories) {
                moving.insert(replica.broker);
            }
            for (const std::int32_t id : moving) {
                TRY(alter_configs(x_session, {"brokers", std::to_string(id)},
                                  {{kDirectoryRate, std::to_string(directory_rate)}}));
            }
            fmt::print("The replica-alter-dir throttle limit was set to {} B/s\n", directory_rate);
        }
        return {};
    }

    static constexpr const char* kLeaderReplicas = "leader.replication.throttled.replicas";
    static constexpr const char* kFollowerReplicas = "follower.replication.throttled.replicas";
    static constexpr const char* kLeaderRate = "leader.replication.throttled.rate";
    static constexpr const char* kFollowerRate = "follower.replication.throttled.rate";
    static constexpr const char* kDirectoryRate = "replica.alter.log.dirs.io.max.bytes.per.second";

    // nullopt: back to where the partition came from.
    Status alter(const admin::NewReplicas& wanted, std::string_view title) {
        constexpr std::int32_t kTimeoutMs = 60'000;
        auto call = admin::reassign(wanted, kTimeoutMs,
                                    !x_options.has("disallow-replication-factor-change"));
        std::map<kafka::TopicPartition, std::string> errors;
        for (const auto& [partition, begun] : TRY(x_session.ask(std::move(call)))) {
            if (!begun) {
                errors[partition] = begun.error().message;
            }
        }
        std::string message(title);
        for (const auto& [partition, error] : errors) {
            message += fmt::format("\n{}: {}", partition.to_string(), error);
        }
        return errors.empty() ? Status{} : Status(terse(std::move(message)));
    }

    Status verify(const ReassignmentFile& file) {
        if (is_by_zookeeper()) {
            fmt::print(
                "Warning: because you are using the deprecated --zookeeper option, the results may "
                "be incomplete.  Use --bootstrap-server instead for more accurate results.\n");
        }
        const Assignments targets(file.partitions.begin(), file.partitions.end());
        const admin::Reassignments moving = TRY(x_session.ask(admin::list_reassignments()));
        const Assignments now = TRY(present(topics_of(targets)));
        fmt::print("Status of partition reassignment:\n");
        for (const auto& [partition, target] : targets) {
            const ReplicaIds replicas = value_or(now, partition, {});
            if (moving.contains(partition)) {
                fmt::print("Reassignment of partition {} is still in progress.\n",
                           partition.to_string());
            } else if (replicas == target) {
                fmt::print("Reassignment of partition {} is completed.\n", partition.to_string());
            } else {
                fmt::print(
                    "There is no active reassignment of partition {}, but replica set is {} rather "
                    "than {}.\n",
                    partition.to_string(), fmt::join(replicas, ","), fmt::join(target, ","));
            }
        }
        const auto directories = TRY(find_directories(x_session, file.directories));
        fmt::print("{}\n", move_lines(file.directories, directories));
        const bool is_over = moving.empty() && !is_moving(file.directories, directories);
        return is_over && !x_options.has("preserve-throttles") ? clear_throttles(targets)
                                                               : Status{};
    }

    Status cancel(const ReassignmentFile& file) {
        const Assignments targets(file.partitions.begin(), file.partitions.end());
        admin::NewReplicas moving;
        std::vector<std::string> names;
        for (const auto& [partition, row] : TRY(x_session.ask(admin::list_reassignments()))) {
            if (targets.contains(partition)) {
                moving[partition] = std::nullopt;
                names.push_back(partition.to_string());
            }
        }
        if (moving.empty()) {
            fmt::print("None of the specified partition reassignments are active.\n");
        } else {
            TRY(alter(moving, fmt::format("Error cancelling partition reassignment{} for:",
                                          moving.size() == 1 ? "" : "s")));
            fmt::print("Successfully cancelled partition reassignment{} for: {}\n",
                       moving.size() == 1 ? "" : "s", fmt::join(names, ","));
        }
        ReplicaDirectories back;
        for (const auto& [replica, now] : TRY(find_directories(x_session, file.directories))) {
            if (!now.future.empty()) {
                back[replica] = now.current;
            }
        }
        if (back.empty()) {
            fmt::print("None of the specified partition moves are active.");  // as in Java's tool
        } else {
            TRY(move_directories(back));
        }
        return x_options.has("preserve-throttles") ? Status{} : clear_throttles(targets);
    }

    // Of all brokers: nobody knows any more which of them took part.
    Status clear_throttles(const Assignments& targets) {
        auto ids = key_set(TRY(brokers()));
        for (const auto& [partition, replicas] : targets) {
            ids.insert(replicas.begin(), replicas.end());
        }
        fmt::print("Clearing broker-level throttles on broker{} {}\n", ids.size() == 1 ? "" : "s",
                   fmt::join(ids, ","));
        // A broker that is down, or a deleted topic, must not keep the others throttled.
        Status outcome;
        const auto note = [&outcome](const Status& cleared) {
            outcome = outcome ? cleared : outcome;
        };
        for (const std::int32_t id : ids) {
            note(alter_configs(x_session, {"brokers", std::to_string(id)},
                               {{kFollowerRate, std::nullopt},
                                {kLeaderRate, std::nullopt},
                                {kDirectoryRate, std::nullopt}}));
        }
        const std::set<std::string> topics = topics_of(targets);
        fmt::print("Clearing topic-level throttles on topic{} {}\n", topics.size() == 1 ? "" : "s",
                   fmt::join(topics, ","));
        for (const std::string& topic : topics) {
            note(alter_configs(
                x_session, {"topics", topic},
                {{kFollowerReplicas, std::nullopt}, {kLeaderReplicas, std::nullopt}}));
        }
        return outcome;
    }

    AdminSession& x_session;
    const Options& x_options;
};

OpenedSession open_for_reassignment(const Options& options) {
    if (options.has("zookeeper") && options.has("bootstrap-server")) {
        fmt::print(
            "Warning: ignoring deprecated --zookeeper option because --bootstrap-server was "
            "specified.  The --zookeeper option will be removed in a future version of Kafka.\n");
    } else if (options.has("zookeeper")) {
        fmt::print(
            "Warning: --zookeeper is deprecated, and will be removed in a future version of Kafka.\n");
    }
    return AdminSession::open(options);
}

Status reassign(AdminSession& session, const Options& options) {
    const Status done = Reassigner(session, options).run();
    return done || done.error().code == Errc::conflict ? done
                                                       : invalid("Error: {}", done.error().message);
}

}  // namespace

int reassign_partitions(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kReassignUsage,
                                       .misuse = reassign_misuse,
                                       .open = open_for_reassignment,
                                       .run = reassign,
                                       .error_stream = stdout});
}

}  // namespace millrace::cli
