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
#include "cli/kafka/admin/metadata_quorum.h"
#include "cli/kafka/backup/backup_command.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/missing_tools.h"
#include "cli/registry/confluent_start.h"
#include "cli/verify/recover.h"
#include "cli/verify/verify.h"
#include "cli/zk/connection/zoo_settings.h"
#include "lib/base/config.h"
#include "lib/base/log.h"
#include "lib/runtime/program.h"
#include "lib/runtime/version.h"

namespace millrace::cli {
namespace {

struct Row {
    std::string_view name;        // as `millrace <name>`; with ".sh" behind it, the name of a link
    std::string_view short_name;  // another word for it; empty: none
    std::string_view doc;
    std::variant<int (*)(const Invocation&), Result<int> (*)(const Invocation&)> run;
};

constexpr std::array kCommands{
    Row{"dev", "", "Start one coordinator and one broker, for development.", dev},
    Row{"up", "", "Start coordinators, brokers and topics on this machine.", local_up},
    Row{"status", "", "Show the status of the cluster that `up` started.", local_status},
    Row{"down", "", "Stop the cluster that `up` started.", local_down},
    Row{"console", "", "Serve a web console for a cluster.", web_console},
    Row{"registry", "", "Serve a schema registry for a cluster.", schema_registry},
    Row{"rebalance", "", "Balance partitions across brokers, or drain brokers.", rebalance_cluster},
    Row{"link", "", "Copy topics from another cluster, with their offsets.", cluster_link},
    Row{"backup", "", "Show and check a backup, and restore a cluster or a topic.", backup_command},
    Row{"verify", "", "Check the files of a stopped broker or coordinator.", verify_files},
    Row{"recover", "", "Replay the journal of a broker that has crashed.", recover_directories},
    Row{"bucket", "", "Check a bucket and its rights for tiered storage.", bucket_command},
    Row{"kubectl-millrace", "", "Inspect and operate clusters on Kubernetes.", kubectl_plugin},
    Row{"import", "", "Convert Strimzi resources or a Bitnami release.", import_resources},
    Row{"kafka-topics", "topics", "Create, list, describe, alter and delete topics.", kafka_topics},
    Row{"kafka-console-producer", "produce", "Produce messages from standard input.",
        console_producer},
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
        kafka_configs},
    Row{"kafka-acls", "acls", "List, add and remove access control lists.", kafka_acls},
    Row{"kafka-get-offsets", "offsets", "Print the offsets of partitions.", get_offsets},
    Row{"kafka-log-dirs", "", "Show the disk usage of partitions.", log_dirs},
    Row{"kafka-delete-records", "", "Delete the messages of partitions below an offset.",
        delete_records},
    Row{"kafka-delegation-tokens", "", "Create, renew, expire and show delegation tokens.",
        delegation_tokens},
    Row{"kafka-transactions", "", "Describe transactions and abort hanging ones.",
        kafka_transactions},
    Row{"kafka-leader-election", "", "Trigger the election of partition leaders.", leader_election},
    Row{"kafka-reassign-partitions", "reassign", "Move partitions to other brokers.",
        reassign_partitions},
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

void print_overview(std::FILE* to) {
    fmt::print(to,
               "Millrace: Kafka and ZooKeeper without a JVM.\n\nUsage: millrace <command> "
               "[options]\n\nCommands:\n");
    for (const Row& row : kCommands) {
        const std::string names =
            fmt::format("{}{}{}", row.name, row.short_name.empty() ? "" : ", ", row.short_name);
        fmt::print(to, "  {:<36} {}\n", names, row.doc);
    }
    fmt::print(to,
               "\nThe Kafka and ZooKeeper commands are also found under their own names, such "
               "as kafka-topics.sh.\n'millrace <command> --help' shows the options.\n");
}

std::string_view without_suffix(std::string_view name) {
    return name.ends_with(".sh") ? name.substr(0, name.size() - 3) : name;
}

int unknown_command(std::string_view word) {
    if (const auto advice = advice_for_missing_tool(without_suffix(word))) {
        fmt::print(stderr, "Millrace does not offer {}. {}\n", word, *advice);
        return exit_usage;
    }
    std::vector<std::string_view> names;
    for (const Row& row : kCommands) {
        names.push_back(row.name);
        names.push_back(row.short_name);
    }
    auto nearest = nearest_name(word, names);
    // Swapped letters are too large a change for a short name to count as near.
    const auto swapped = std::ranges::find_if(names, [word](std::string_view name) {
        return !name.empty() && std::ranges::is_permutation(name, word);
    });
    if (!nearest && swapped != names.end()) {
        nearest = *swapped;
    }
    fmt::print(stderr, "millrace: there is no command '{}'{}\nTry 'millrace --help'.\n", word,
               nearest ? fmt::format("; did you mean {}?", *nearest) : "");
    return exit_usage;
}

int run(const std::string& called, std::vector<std::string> words) {
    std::string_view name = called;
    name.remove_prefix(std::min(name.size(), name.rfind('/') + 1));
    // kafka-run-class.sh shows the class behind the name, for those who search process lists.
    name = name.substr(0, name.find(' '));
    const Row* row = find_command(without_suffix(name));
    std::string program(name);
    if (row == nullptr) {
        if (advice_for_missing_tool(without_suffix(name))) {
            return unknown_command(name);
        }
        if (words.size() > 1 && words.front() == "help") {
            words = {words[1], "--help"};
        }
        if (words.empty() || words.front() == "--help" || words.front() == "-h" ||
            words.front() == "help") {
            print_overview(words.empty() ? stderr : stdout);
            return words.empty() ? exit_usage : exit_ok;
        }
        const std::string first = words.front();
        if (first == "--version" || first == "version") {
            fmt::print("{}\n", runtime::version_line("millrace"));
            return exit_ok;
        }
        row = find_command(without_suffix(first));
        if (row == nullptr) {
            return unknown_command(first);
        }
        words.erase(words.begin());
        program = fmt::format("{} {}", name, row->name);
    }
    if (row->name.starts_with("zk")) {
        take_config_folder(words);
    }
    configure_log(LogLevel::error, LogFormat::text);
    const Invocation invocation{program, std::move(words), runtime::program_directory()};
    const Result<int> code =
        std::visit([&](auto command) -> Result<int> { return command(invocation); }, row->run);
    return code ? *code : failure(invocation, code.error().message);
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
