// kafka-delete-records.sh: deletes the messages of partitions below an offset.
#include <fmt/format.h>

#include <array>
#include <map>
#include <nlohmann/json.hpp>

#include "cli/frame/input_file.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/partition_json.h"

namespace millrace::cli {
namespace {

constexpr std::array kDeleteRecordsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"offset-json-file", "file",
           "{\"partitions\": [{\"topic\": \"orders\", \"partition\": 0, \"offset\": 100}], "
           "\"version\": 1}; an offset of -1 is the end."},
};
constexpr Usage kDeleteRecordsUsage{
    .program = "kafka-delete-records.sh",
    .summary = "Deletes the messages of partitions below an offset.",
    .options = kDeleteRecordsOptions,
    .operands = "",
    .examples =
        "  kafka-delete-records.sh --bootstrap-server localhost:9092 --offset-json-file "
        "offsets.json\n",
    .misuse = exit_failed,
};
constexpr std::int32_t kDeleteTimeoutMillis = 30'000;

using Targets = std::map<kafka::TopicPartition, std::int64_t>;

Result<Targets> parse_targets(const std::string& text) {
    const nlohmann::json json = TRY(read_json_object(text));
    TRY(check_json_version(json));
    const auto partitions = json.find("partitions");
    if (partitions == json.end() || !partitions->is_array()) {
        return invalid("Missing partitions field");
    }
    Targets targets;
    for (const auto& row : *partitions) {
        const std::optional<kafka::TopicPartition> partition = partition_of(row);
        const auto offset = row.contains("offset") ? int64_of(row["offset"]) : std::nullopt;
        if (!partition || !offset) {
            return invalid("{} lacks a topic, a partition or an offset", json_excerpt(row));
        }
        if (!targets.emplace(*partition, *offset).second) {
            return invalid("Offset json file contains duplicate topic partitions: {}",
                           partition->to_string());
        }
    }
    return targets;
}

std::string outcome(const Result<kafka::DeleteRecordsResponse>& response) {
    if (!response) {
        return "error: " + response.error().message;
    }
    if (response->topics.empty() || response->topics.front().partitions.empty()) {
        return "error: the broker's answer names no partition";
    }
    const auto& row = response->topics.front().partitions.front();
    return row.error_code == 0 ? fmt::format("low_watermark: {}", row.low_watermark)
                               : fmt::format("error: {}", message_of(kafka::top_error(row)));
}

Status delete_below(AdminSession& session, const Options& options) {
    const Targets targets = TRY(parse_input_file(*options.text("offset-json-file"), parse_targets));
    fmt::print("Executing records delete operation\nRecords delete operation completed:\n");
    std::optional<std::string> listed_topic;
    Result<std::vector<kafka::TopicPartition>> existing;
    for (const auto& [partition, offset] : targets) {
        // Without this check the tool would wait for the leader of a partition that does not exist.
        if (std::exchange(listed_topic, partition.topic) != partition.topic) {
            existing = session.partitions_of({partition.topic});
        }
        if (!existing || !std::ranges::binary_search(*existing, partition)) {
            fmt::print("partition: {}\terror: {}\n", partition.to_string(),
                       existing ? "the topic has no such partition" : existing.error().message);
            continue;
        }
        kafka::DeleteRecordsRequest request{.timeout_ms = kDeleteTimeoutMillis};
        request.topics.push_back({partition.topic, {{partition.partition.value(), offset}}});
        fmt::print("partition: {}\t{}\n", partition.to_string(),
                   outcome(session.ask(kafka::LeaderOf{partition}, std::move(request))));
    }
    return {};
}

}  // namespace

int delete_records(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kDeleteRecordsUsage,
                                       .required = "bootstrap-server,offset-json-file",
                                       .run = delete_below});
}

}  // namespace millrace::cli
