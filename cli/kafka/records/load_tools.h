// The commands that measure or verify a cluster, and what all tools of this folder share.
#pragma once

#include <functional>
#include <initializer_list>
#include <set>
#include <string_view>

#include "cli/frame/command.h"
#include "cli/kafka/connection/client_properties.h"

namespace millrace::cli {

int producer_perf(const Invocation& invocation);
int consumer_perf(const Invocation& invocation);
int e2e_latency(const Invocation& invocation);
int verifiable_producer(const Invocation& invocation);
int verifiable_consumer(const Invocation& invocation);
int replica_verification(const Invocation& invocation);
// kafka-avro-console-consumer, kafka-avro-console-producer and their siblings.
int schema_console_consumer(const Invocation& invocation);
int schema_console_producer(const Invocation& invocation);

// An option of the Java tool that is refused here, and why.
constexpr Option java_only_option(std::string_view name, std::string_view value,
                                  std::string_view why) {
    return {.name = name, .value = value, .refusal = why};
}

// Parses the command line and runs the tool, which returns its exit code or a reason for refusal().
int run_tool(const Usage& usage, const Invocation& invocation,
             const std::function<Result<int>(const Options&)>& tool);

// Sets the properties of a formatter or a reader: those of the file, then the "key=value" pairs.
// Java's tools ignore unknown properties. Here they get a warning if `set` answers not_found.
Status set_properties(const std::optional<std::string>& file, const std::vector<std::string>& pairs,
                      const std::function<Status(std::string_view, std::string_view)>& set);

// Each pair is an option, and the client property that it sets if it is given.
using OptionProperties = std::initializer_list<std::pair<std::string_view, std::string_view>>;
void set_by_options(PropertySources& sources, const Options& options, OptionProperties names);

// The operands and the values of --topic. Errors: invalid_argument if there is none.
Result<std::set<std::string>> named_topics(const Options& options);

// Errors: invalid_argument, with the first of the options that is absent.
Status require_options(const Options& options, std::initializer_list<std::string_view> names);

// The value of --bootstrap-server, or else of --broker-list. Errors: invalid_argument.
Result<std::string> bootstrap_option(const Options& options);

// Writes to standard output at once: programs follow these tools through pipes.
void print_now(std::string_view text);

// From now on INT, TERM and HUP end the process at once, with their exit codes.
void exit_at_signals();

// The exit code of a run that ended so, or by this signal (0: none). An error is printed.
int exit_code_of(const Invocation& invocation, const Status& end, int signal);

}  // namespace millrace::cli
