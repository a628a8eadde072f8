// What every command is given, and how it ends.
#pragma once

#include <fmt/format.h>

#include <cstdio>
#include <expected>
#include <functional>
#include <string>
#include <vector>

#include "cli/frame/options.h"

namespace millrace::cli {

enum ExitCode : int {
    exit_ok = 0,
    exit_failed = 1,  // also for what the Java tools refuse with 1, such as two actions at once
    exit_usage = 2,   // the command line or a properties file asks for what there is not
    exit_of_signals = 128,  // and the number of the signal, when INT, TERM or HUP ended it
};

struct Invocation {
    std::string program;             // as the user called it, "kafka-topics.sh"
    std::vector<std::string> words;  // what followed
    std::string bin_directory;       // where the real binary lies, without a slash at the end
    // It was called by a name of Millrace's own, and so needs no --bootstrap-server.
    bool is_short = false;
    // The options, separated by commas, that stand in for --bootstrap-server.
    std::string_view without_cluster = {};
    // If it is set, read_options only passes it the usage, and the command ends.
    std::function<void(const Usage&)> take_usage = {};
};

// A command returns its exit code, or an error that is then reported as `failure` does.
Result<int> kafka_topics(const Invocation& invocation);
int console_producer(const Invocation& invocation);
int console_consumer(const Invocation& invocation);
int console_share_consumer(const Invocation& invocation);
int consumer_groups(const Invocation& invocation);
int share_groups(const Invocation& invocation);
int kafka_groups(const Invocation& invocation);
int kafka_configs(const Invocation& invocation);
int log_dirs(const Invocation& invocation);
int delete_records(const Invocation& invocation);
int kafka_transactions(const Invocation& invocation);
int leader_election(const Invocation& invocation);
int reassign_partitions(const Invocation& invocation);
int broker_api_versions(const Invocation& invocation);
int dump_log(const Invocation& invocation);
int get_offsets(const Invocation& invocation);
int kafka_acls(const Invocation& invocation);
int kafka_cluster(const Invocation& invocation);
int kafka_features(const Invocation& invocation);
int kafka_storage(const Invocation& invocation);
int delegation_tokens(const Invocation& invocation);
int streams_reset(const Invocation& invocation);
int rebalance_cluster(const Invocation& invocation);
int cluster_link(const Invocation& invocation);
Result<int> kafka_server_start(const Invocation& invocation);
int kafka_server_stop(const Invocation& invocation);
Result<int> zookeeper_server_start(const Invocation& invocation);
int zookeeper_server_stop(const Invocation& invocation);
Result<int> zk_server(const Invocation& invocation);
int txn_log_toolkit(const Invocation& invocation);
int snapshot_toolkit(const Invocation& invocation);
Result<int> snapshot_comparer(const Invocation& invocation);
Result<int> snapshot_summary(const Invocation& invocation);
Result<int> zk_cleanup(const Invocation& invocation);
Result<int> zk_server_initialize(const Invocation& invocation);
Result<int> zk_shell(const Invocation& invocation);
Result<int> zookeeper_shell(const Invocation& invocation);
Result<int> container_start(const Invocation& invocation);
Result<int> zookeeper_security_migration(const Invocation& invocation);
Result<int> run_class(const Invocation& invocation);
Result<int> dev(const Invocation& invocation);
Result<int> web_console(const Invocation& invocation);
Result<int> schema_registry(const Invocation& invocation);
int local_up(const Invocation& invocation);
Result<int> local_down(const Invocation& invocation);
Result<int> kubectl_plugin(const Invocation& invocation);
Result<int> produce_records(const Invocation& invocation);
Result<int> consume_records(const Invocation& invocation);
Result<int> cluster_status(const Invocation& invocation);
Result<int> cluster_events(const Invocation& invocation);
Result<int> support_bundle(const Invocation& invocation);
int import_resources(const Invocation& invocation);

// Parses the words, and resolves the cluster of a short command. For --help, --version and a wrong line everything is printed, and the exit code comes back.
std::expected<Options, int> read_options(Usage usage, const Invocation& invocation);

// Prints the message and where help is found; returns exit_usage.
int usage_error(const Invocation& invocation, std::string_view message);
// The same for what the Java tool refuses too, with its exit code: returns exit_failed.
int misuse_error(const Invocation& invocation, std::string_view message);
// One of both: unsupported is what these tools do not have, all else the Java tool refuses too.
int refusal(const Invocation& invocation, const Error& error);
// Prints "program: message"; returns exit_failed.
int failure(const Invocation& invocation, std::string_view message);

// Reads a line of standard input, without its end. Returns nothing at the end of the input.
std::optional<std::string> read_answer();

// Prints to standard output and flushes it, for text that the user must see before a wait.
template <class... Arguments>
void print_flushed(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    fmt::print(format, std::forward<Arguments>(arguments)...);
    std::fflush(stdout);
}

}  // namespace millrace::cli
