// millrace: one binary for every command. Called as kafka-topics.sh, zkCli.sh and so on (links to it) it is that command;
// called as millrace, the first word names the command.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <exception>
#include <variant>

#include "cli/bucket/bucket_command.h"
#include "cli/frame/command.h"
#include "cli/frame/profiles.h"
#include "cli/kafka/admin/metadata_quorum.h"
#include "cli/kafka/backup/backup_command.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/verbs/completion.h"
#include "cli/kafka/verbs/verb.h"
#include "cli/missing_tools.h"
#include "cli/registry/confluent_start.h"
#include "cli/verify/recover.h"
#include "cli/verify/verify.h"
#include "cli/zk/connection/zoo_settings.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/runtime/program.h"
#include "lib/runtime/version.h"

namespace millrace::cli {
namespace {

struct Row {
    std::string_view name;        // as `millrace <name>`; with ".sh" behind it, the name of a link
    std::string_view short_name;  // another word for it; empty: none
    std::string_view doc;
    std::variant<int (*)(const Invocation&), Result<int> (*)(const Invocation&), const Noun*> run;
    std::string_view without_cluster = {};  // see Invocation
};
using Words = std::vector<std::string>;

// A name that is also the short name of a Java tool takes that tool's command lines too.
constexpr std::array kCommands{
    Row{"topics", "topic", "List, create, describe, alter and delete topics.", &kTopicsNoun},
    Row{"produce", "", "Write records from standard input.", produce_records},
    Row{"consume", "", "Read records and print them.", consume_records},
    Row{"groups", "group", "List groups, show their lag, and move their offsets.", &kGroupsNoun},
    Row{"brokers", "broker", "List, describe and alter brokers.", &kBrokersNoun},
    Row{"acls", "acl", "List, create and delete ACLs.", &kAclsNoun},
    Row{"users", "user", "List, create, update and delete SCRAM users.", &kUsersNoun},
    Row{"schemas", "schema", "List, register, check and delete schemas.", &kSchemasNoun},
    Row{"profile", "profiles", "Save clusters under names, and choose one.", &kProfileNoun},
    Row{"status", "", "Show whether a cluster is healthy.", cluster_status},
    Row{"events", "", "Print and follow what happens in a cluster.", cluster_events},
    Row{"bundle", "", "Collect what a bug report needs.", support_bundle},
    Row{"completion", "", "Print the completion script for a shell.", completion_script},
    Row{"dev", "", "Start one coordinator and one broker, for development.", dev},
    Row{"up", "", "Start coordinators, brokers and topics on this machine.", local_up},
    Row{"down", "", "Stop the cluster that `up` or `dev` started.", local_down},
    Row{"console", "", "Serve a web console for a cluster.", web_console},
    Row{"registry", "", "Serve a schema registry for a cluster.", schema_registry},
    Row{"rebalance", "", "Balance partitions across brokers, or drain brokers.", rebalance_cluster},
    Row{"link", "", "Copy topics from another cluster, with their offsets.", cluster_link},
    Row{"backup", "", "Show and check a backup, and restore a cluster or a topic.", backup_command,
        "config,url"},
    Row{"verify", "", "Check the files of a stopped broker or coordinator.", verify_files},
    Row{"recover", "", "Replay the journal of a broker that has crashed.", recover_directories},
    Row{"bucket", "", "Check a bucket and its rights for tiered storage.", bucket_command},
    Row{"kubectl-millrace", "", "Inspect and operate clusters on Kubernetes.", kubectl_plugin},
    Row{"import", "", "Convert Strimzi resources or a Bitnami release.", import_resources},
    Row{"kafka-topics", "topics", "Create, list, describe, alter and delete topics.", kafka_topics,
        "zookeeper"},
    Row{"kafka-console-producer", "produce", "Produce messages from standard input.",
        console_producer, "broker-list"},
    Row{"kafka-console-consumer", "consume", "Consume messages and print them.", console_consumer},
    Row{"kafka-console-share-consumer", "", "Consume messages from a queue and print them.",
        console_share_consumer},
    Row{"kafka-avro-console-producer", "", "Produce Avro messages from lines of JSON.",
        schema_console_producer},
    Row{"kafka-avro-console-consumer", "", "Consume Avro messages and print them as JSON.",
        schema_console_consumer},
    Row{"kafka-protobuf-console-producer", "", "Produce Protobuf messages from lines of JSON.",
        schema_console_producer},
    Row{"kafka-protobuf-console-consumer", "", "Consume Protobuf messages and print them as JSON.",
        schema_console_consumer},
    Row{"kafka-json-schema-console-producer", "",
        "Produce JSON Schema messages from lines of JSON.", schema_console_producer},
    Row{"kafka-json-schema-console-consumer", "",
        "Consume JSON Schema messages and print them as JSON.", schema_console_consumer},
    Row{"kafka-groups", "", "List the groups of every type.", kafka_groups},
    Row{"kafka-share-groups", "", "List and describe share groups, and reset their offsets.",
        share_groups},
    Row{"kafka-consumer-groups", "groups",
        "List and describe consumer groups, and reset their offsets.", consumer_groups},
    Row{"kafka-configs", "configs", "Describe and alter topic, broker, client and group settings.",
        kafka_configs, "zookeeper"},
    Row{"kafka-acls", "acls", "List, add and remove access control lists.", kafka_acls,
        "authorizer-properties"},
    Row{"kafka-get-offsets", "offsets", "Print the offsets of partitions.", get_offsets,
        "broker-list"},
    Row{"kafka-log-dirs", "", "Show the disk usage of partitions.", log_dirs},
    Row{"kafka-delete-records", "", "Delete the messages of partitions below an offset.",
        delete_records},
    Row{"kafka-delegation-tokens", "", "Create, renew, expire and show delegation tokens.",
        delegation_tokens},
    Row{"kafka-transactions", "", "Describe transactions and abort hanging ones.",
        kafka_transactions},
    Row{"kafka-leader-election", "", "Trigger the election of partition leaders.", leader_election},
    Row{"kafka-reassign-partitions", "reassign", "Move partitions to other brokers.",
        reassign_partitions, "zookeeper"},
    Row{"kafka-dump-log", "", "Dump log segments and indexes.", dump_log},
    Row{"kafka-broker-api-versions", "", "Show the API versions that each broker supports.",
        broker_api_versions},
    Row{"kafka-cluster", "", "Print the cluster ID, the brokers or their API versions.",
        kafka_cluster},
    Row{"kafka-features", "", "Show and change feature levels.", kafka_features},
    Row{"kafka-metadata-quorum", "", "Show the quorum of the coordinators.", metadata_quorum},
    Row{"kafka-storage", "", "Describe log directories, or generate a UUID.", kafka_storage},
    Row{"kafka-replica-verification", "", "Check that replicas have the same data.",
        replica_verification},
    Row{"kafka-streams-application-reset", "", "Reset a Kafka Streams application.", streams_reset},
    Row{"kafka-run-class", "", "Run a tool or a server by its Java class.", run_class},
    Row{"kafka-producer-perf-test", "", "Measure producer throughput and latency.", producer_perf},
    Row{"kafka-consumer-perf-test", "", "Measure consumer throughput.", consumer_perf},
    Row{"kafka-e2e-latency", "", "Measure end-to-end latency.", e2e_latency},
    Row{"kafka-verifiable-producer", "", "Produce numbered messages and print each result as JSON.",
        verifiable_producer},
    Row{"kafka-verifiable-consumer", "", "Consume in a group and print each event as JSON.",
        verifiable_consumer},
    Row{"kafka-server-start", "", "Start a broker.", kafka_server_start},
    Row{"kafka-server-stop", "", "Stop the brokers of this user.", kafka_server_stop},
    Row{"zookeeper-server-start", "", "Start a coordinator.", zookeeper_server_start},
    Row{"zookeeper-server-stop", "", "Stop the coordinators of this user.", zookeeper_server_stop},
    Row{"zkServer", "", "Start, stop or query a coordinator, using a PID file.", zk_server},
    Row{"zkServer-initialize", "", "Create the data directories of a new coordinator.",
        zk_server_initialize},
    Row{"zkCleanup", "", "Delete old snapshots and transaction logs.", zk_cleanup},
    Row{"zkTxnLogToolkit", "", "Dump or repair a transaction log.", txn_log_toolkit},
    Row{"zkSnapShotToolkit", "", "Print a snapshot.", snapshot_toolkit},
    Row{"zkSnapshotComparer", "", "Compare two snapshots.", snapshot_comparer},
    Row{"zkSnapshotRecursiveSummaryToolkit", "", "Summarize the subtrees of a snapshot.",
        snapshot_summary},
    Row{"schema-registry-start", "", "Serve the schema registry with Confluent's settings.",
        schema_registry_start},
    Row{"docker-entrypoint", "", "Start a server from a container's environment variables.",
        container_start},
    Row{"zkCli", "zk", "Open a ZooKeeper shell.", zk_shell},
    Row{"zookeeper-shell", "", "Open a ZooKeeper shell, with Kafka's argument order.",
        zookeeper_shell},
    Row{"zookeeper-security-migration", "", "Set or remove the ACLs on a Kafka cluster's znodes.",
        zookeeper_security_migration},
};

const Row* find_command(std::string_view name) {
    const auto found = std::ranges::find_if(kCommands, [name](const Row& row) {
        return row.name == name || (!row.short_name.empty() && row.short_name == name);
    });
    return found == kCommands.end() ? nullptr : &*found;
}

constexpr std::string_view kOverview =
    R"(Usage: millrace <command> [options]    Kafka and ZooKeeper without a JVM

Every day:
  topics, groups            List, describe, change and delete them.
  produce, consume          Write and read records.
  brokers, schemas          List, describe and change them.
  users, acls               Say who may log in, and who may do what.
  profile                   Name a cluster once. The default is localhost:9092.
Health:
  status, events            Show how a cluster is, and what has happened.
  console, bundle           Serve a web console; collect facts for a bug report.
On this machine:
  dev, up, down             Start one broker; start a cluster; stop either.
  registry                  Serve a schema registry.
  verify, recover           Check a stopped server's files; replay its journal.
Operations:
  rebalance, reassign       Move partitions between brokers.
  link, backup, bucket      Copy another cluster; restore one; check a bucket.
  configs, offsets, zk      Change settings; print offsets; browse ZooKeeper.
  import, kubectl-millrace  Convert Strimzi or Bitnami; operate on Kubernetes.
Help:
  help <command>|java|all   Show a command's options, the Java tools, or all.
  completion                Set up the Tab key in bash, zsh or fish.
)";

// The commands of rpk that have other names here.
constexpr std::array<std::pair<std::string_view, std::string_view>, 12> kRpkCommands{{
    {"topic produce", "produce"},
    {"topic consume", "consume"},
    {"topics produce", "produce"},
    {"topics consume", "consume"},
    {"cluster health", "status"},
    {"cluster info", "brokers list"},
    {"debug bundle", "bundle"},
    {"security acl", "acls"},
    {"security user", "users"},
    {"registry schema", "schemas"},
    {"registry subject", "schemas"},
    {"generate shell-completion", "completion"},
}};

bool is_java_tool(const Row& row) {
    return &row >= find_command("kafka-topics");
}

// Returns false if the words ask for no page of the help.
bool print_help_page(const Words& words) {
    const std::string page = words.size() > 1 ? words[1] : "";
    if (words[0] == "--help" || words[0] == "-h" || (words[0] == "help" && page.empty())) {
        fmt::print("{}", kOverview);
        return true;
    }
    if (words[0] != "help" || (page != "java" && page != "all")) {
        return false;
    }
    fmt::print("Commands:\n");
    for (const Row& row : kCommands) {
        if (page == "all" || is_java_tool(row)) {
            const char* const comma = row.short_name.empty() ? "" : ", ";
            fmt::print("  {:<36} {}\n", fmt::format("{}{}{}", row.name, comma, row.short_name),
                       row.doc);
        }
    }
    fmt::print(
        "\nThe Kafka and ZooKeeper commands are also found under their own names, such "
        "as kafka-topics.sh.\n'millrace <command> --help' shows the options.\n");
    return true;
}

Words command_names(bool with_java) {
    Words names{"help"};
    for (const Row& row : kCommands) {
        names.emplace_back(is_java_tool(row) ? row.short_name : row.name);
        names.emplace_back(with_java ? row.name : "");
    }
    std::erase(names, "");
    return names;
}

std::string_view without_suffix(std::string_view name) {
    return name.ends_with(".sh") ? name.substr(0, name.size() - 3) : name;
}

int unknown_command(std::string_view word) {
    if (const auto advice = advice_for_missing_tool(without_suffix(word))) {
        fmt::print(stderr, "Millrace does not offer {}. {}\n", word, *advice);
        return exit_usage;
    }
    fmt::print(stderr, "millrace: there is no command '{}'{}\nTry 'millrace --help'.\n", word,
               suggestion(word, command_names(true)));
    return exit_usage;
}

int run_row(const Row& row, Invocation invocation) {
    if (row.name.starts_with("zk")) {
        take_config_folder(invocation.words);
    }
    configure_log(LogLevel::error, LogFormat::text);
    invocation.bin_directory = runtime::program_directory();
    invocation.without_cluster = row.without_cluster;
    const auto call = [&invocation](auto command) -> Result<int> {
        if constexpr (std::is_same_v<decltype(command), const Noun*>) {
            return run_verb(*command, invocation);
        } else {
            return command(invocation);
        }
    };
    const Result<int> code = std::visit(call, row.run);
    return code ? *code : failure(invocation, code.error().message);
}

bool has_verbs(const Row& row) {
    return std::holds_alternative<const Noun*>(row.run);
}

// Passes on the usage that applies to the words. The command sees only its verb and --help.
void with_usage(const Row& row, const Words& words, std::function<void(const Usage&)> take) {
    const bool has_verb = has_verbs(row) && !words.empty() && !words[0].starts_with('-');
    run_row(row, {.program = std::string(row.name),
                  .words = {has_verb ? words[0] : "--help"},
                  .is_short = true,
                  .take_usage = std::move(take)});
}

std::optional<Options> parsed_by(const Row& row, const Words& words) {
    std::optional<Options> options;
    with_usage(row, words, [&](const Usage& usage) {
        if (auto parsed = Options::parse(usage, words)) {
            options = std::move(*parsed);
        }
    });
    return options;
}

// Chooses between an everyday command and the Java tool with that short name. Every command line
// with which the Java tool can work is the Java tool's.
const Row& form_for(const Row& row, const Words& words) {
    const Row* const java = find_by(kCommands, row.name, &Row::short_name);
    std::string_view first = words.empty() ? std::string_view() : words[0];
    const int dashes = strip_dashes(first);
    if (java == nullptr || dashes == 0) {
        return row;
    }
    const auto old = parsed_by(*java, words);
    if (!parsed_by(row, words)) {
        return old || dashes > 1 ? *java : row;
    }
    if (!old || !old->has("bootstrap-server") || old->has("profile") ||
        old->spelling("bootstrap-server") == "--brokers") {
        return row;
    }
    const std::string offset = lower_case(old->text_or("offset", ""));
    const bool is_javas =
        offset == "earliest" || offset == "latest" || old->number("offset", 0, INT64_MAX);
    return offset.empty() || (is_javas && old->has("partition")) ? *java : row;
}

// Moves the word that follows options of the connection, or --json, in front of them.
void pull_forward(Words& words, std::ptrdiff_t to) {
    auto word = words.begin() + to;
    while (word != words.end() && word->starts_with('-')) {
        const std::ptrdiff_t count = *word == "--json" ? 1 : cluster_words({word, words.end()});
        if (count == 0) {
            return;
        }
        word += count;
    }
    if (word != words.end() && unicode::is_ascii(*word)) {  // a long dash begins an option too
        std::rotate(words.begin() + to, word, word + 1);
    }
}

// Puts the command first and its verb second, under their own names.
void normalize(Words& words) {
    Words moved = words;
    pull_forward(moved, 0);
    if (moved.size() < 2) {
        return;
    }
    const Row* const row = find_command(without_suffix(moved[0]));
    if (row != nullptr && is_java_tool(*row) && moved[0] != row->short_name) {
        return;
    }
    words = std::move(moved);
    pull_forward(words, 1);
    for (const auto& [theirs, ours] : kRpkCommands) {
        if (theirs == words[0] + " " + words[1]) {
            const Words own = words_of(ours, " ");
            words.insert(words.erase(words.begin(), words.begin() + 2), own.begin(), own.end());
            pull_forward(words, 1);
            return;
        }
    }
}

// The last word is the one under the cursor.
void complete(Words words) {
    const std::string last = words.back();
    words.pop_back();
    normalize(words);
    const Row* const row = words.empty() ? nullptr : find_command(words[0]);
    if (row == nullptr) {
        const bool wants_profile = !words.empty() && words.back() == "--profile";
        offer_words(wants_profile ? profile_names() : command_names(!last.empty()), last);
        return;
    }
    // These have no table of options, or act before they read it.
    for (const char* const part :
         {"zk", "zookeeper", "server", "start", "docker", "class", "import"}) {
        if (row->name.contains(part)) {
            return;
        }
    }
    words.erase(words.begin());
    const bool has_java_options =
        !words.empty() && words[0].starts_with("--") && cluster_words(words) == 0;
    with_usage(has_java_options ? form_for(*row, words) : *row, words,
               [&](const Usage& usage) { complete_word(usage, words, last); });
}

int run(const std::string& called, Words words) {
    std::string_view name = called;
    name.remove_prefix(std::min(name.size(), name.rfind('/') + 1));
    // kafka-run-class.sh shows the class behind the name, for those who search process lists.
    name = name.substr(0, name.find(' '));
    if (const Row* const row = find_command(without_suffix(name))) {
        return run_row(form_for(*row, words), {.program = std::string(name), .words = words});
    }
    if (advice_for_missing_tool(without_suffix(name))) {
        return unknown_command(name);
    }
    if (words.empty()) {
        fmt::print(stderr, "{}", kOverview);
        return exit_usage;
    }
    if (print_help_page(words)) {
        return exit_ok;
    }
    if (words[0] == "--version" || words[0] == "version") {
        fmt::print("{}\n", runtime::version_line("millrace"));
        return exit_ok;
    }
    if (words[0] == "__complete" && words.size() > 1) {
        complete({words.begin() + 1, words.end()});
        return exit_ok;
    }
    const bool wants_help = words[0] == "help";
    words.erase(words.begin(), words.begin() + (wants_help ? 1 : 0));
    normalize(words);
    const std::string first = words[0];
    const Row* const named = find_command(without_suffix(first));
    if (named == nullptr) {
        return unknown_command(first);
    }
    words.erase(words.begin());
    if (wants_help) {
        words.resize(has_verbs(*named) && !words.empty() ? 1 : 0);
        words.emplace_back("--help");
    }
    const Row& row = form_for(*named, words);
    return run_row(row, {.program = fmt::format("{} {}", name, row.name),
                         .words = std::move(words),
                         .is_short = !is_java_tool(*named) || first == named->short_name});
}

}  // namespace
}  // namespace millrace::cli

int main(int argc, char** argv) {
    try {
        return millrace::cli::run(argv[0], {argv + 1, argv + argc});
    } catch (const std::exception& error) {
        fmt::print(stderr, "millrace: {}\n", error.what());
        return 1;
    }
}
