// kafka-log-dirs.sh: how much of each log directory the partitions take, as JSON.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cli/frame/java_exception.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/partition_json.h"
#include "lib/base/java_values.h"
#include "lib/base/json_writer.h"
#include "lib/kafka/log_dirs.h"

namespace millrace::cli {
namespace {

constexpr std::array kLogDirsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"describe", "", "Describe the log directories. Required."},
    Option{"topic-list", "name,...", "Only partitions of these topics."},
    Option{"broker-list", "id,...", "Only these brokers."},
};
constexpr Usage kLogDirsUsage{
    .program = "kafka-log-dirs.sh",
    .summary = "Shows how much of each log directory the partitions take, as JSON.",
    .options = kLogDirsOptions,
    .operands = "",
    .examples = "  kafka-log-dirs.sh --bootstrap-server localhost:9092 --describe\n",
    .misuse = exit_failed,
};

// A JSON object for each directory.
std::vector<std::string> directories_of(const admin::LogDirectories& described,
                                        const std::vector<std::string_view>& topics) {
    std::vector<std::string> directories;
    for (const auto& [path, directory] : described) {
        std::vector<std::string> partitions;
        for (const auto& [at, log] : directory.value_or(admin::LogDirectory()).logs) {
            if (topics.empty() || std::ranges::find(topics, at.topic) != topics.end()) {
                partitions.push_back(
                    fmt::format(R"({{"partition":{},"size":{},"offsetLag":{},"isFuture":{}}})",
                                json_string(at.to_string()), log.partition_size, log.offset_lag,
                                log.is_future_key));
            }
        }
        directories.push_back(fmt::format(
            R"({{"partitions":[{}],"error":{},"logDir":{}}})", fmt::join(partitions, ","),
            directory ? "null" : json_string(java_exception(admin::refusal_of(directory))),
            json_string(path)));
    }
    return directories;
}

// The brokers of the list, all without one. Errors: invalid_argument, not_found.
Result<std::vector<std::int32_t>> brokers_of(AdminSession& session, const Options& options) {
    std::vector<std::int32_t> present;
    for (const auto& [id, endpoint] : TRY(session.brokers())) {
        present.push_back(id.value());
    }
    const std::string list = options.text_or("broker-list", "");
    std::vector<std::int32_t> wanted;
    std::vector<std::int32_t> missing;
    for (const std::string_view word : java::parse_list(list)) {
        const auto id = java::parse_int32(word);
        if (!id) {
            return invalid("For input string: \"{}\"", word);
        }
        (std::ranges::find(present, *id) == present.end() ? missing : wanted).push_back(*id);
    }
    if (!missing.empty()) {
        return fail(Errc::not_found,
                    fmt::format("ERROR: The given brokers do not exist from --broker-list: {}. "
                                "Current existent brokers: {}",
                                fmt::join(missing, ","), fmt::join(present, ",")));
    }
    return wanted.empty() ? present : wanted;
}

Status describe_log_dirs(AdminSession& session, const Options& options) {
    const std::vector<std::int32_t> brokers = TRY(brokers_of(session, options));
    const std::string topics = options.text_or("topic-list", "");
    fmt::print("Querying brokers for log directories information\n");
    std::vector<std::string> rows;
    for (const std::int32_t broker : brokers) {
        const auto described = session.ask(admin::describe_log_dirs(kafka::BrokerId(broker)));
        if (admin::refusal_of(described) != kafka::ErrorCode::none) {
            return invalid("broker {}: {}", broker, described.error().message);
        }
        const auto directories = directories_of(TRY(described), java::parse_list(topics));
        rows.push_back(
            fmt::format(R"({{"broker":{},"logDirs":[{}]}})", broker, fmt::join(directories, ",")));
    }
    fmt::print("Received log directory information from brokers {}\n", fmt::join(brokers, ","));
    fmt::print("{{\"brokers\":[{}],\"version\":1}}\n", fmt::join(rows, ","));
    return {};
}

}  // namespace

int log_dirs(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kLogDirsUsage,
                                       .required = "bootstrap-server,describe",
                                       .run = describe_log_dirs});
}

}  // namespace millrace::cli
