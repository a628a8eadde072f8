#include "cli/kube/demo.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "cli/frame/command.h"
#include "cli/frame/input_file.h"
#include "cli/frame/server_process.h"
#include "cli/kafka/connection/kafka_connection.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kTopic = "demo";
constexpr std::string_view kPatience = "20000";  // ms without a message
constexpr std::int64_t kLatest = -1;             // ListOffsets: the end of the log

using Offsets = std::map<std::int32_t, std::int64_t>;  // by partition

std::vector<std::string> sorted_lines(std::string_view text) {
    std::vector<std::string> lines;
    while (!text.empty()) {
        const std::string_view line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(text.size(), line.size() + 1));
        lines.emplace_back(line);
    }
    std::ranges::sort(lines);
    return lines;
}

Result<std::int64_t> end_offset(EventRunner& runner, kafka::ClusterClient& cluster,
                                std::int32_t partition) {
    kafka::ListOffsetsRequest request;
    request.replica_id = -1;
    auto& topic = request.topics.emplace_back();
    topic.name = kTopic;
    auto& item = topic.partitions.emplace_back();
    item.partition_index = partition;
    item.timestamp = kLatest;
    kafka::ClusterClient::Plan<kafka::ListOffsetsRequest> plan;
    plan.versions.least = 1;
    const kafka::TopicPartition of{std::string(kTopic), kafka::PartitionId(partition)};
    const auto response = TRY(runner.await<Result<kafka::ListOffsetsResponse>>([&](auto then) {
        cluster.call<kafka::ListOffsetsRequest>(kafka::LeaderOf{of}, std::move(request),
                                                std::move(then), std::move(plan));
    }));
    if (response.topics.empty() || response.topics.front().partitions.empty()) {
        return fail(Errc::malformed, "the ListOffsets response is empty");
    }
    const auto& found = response.topics.front().partitions.front();
    if (found.error_code != 0) {
        return fail(Errc::io_error, error_text(found.error_code, std::nullopt));
    }
    return found.offset;
}

Result<Offsets> end_offsets(EventRunner& runner, kafka::ClusterClient& cluster) {
    Offsets offsets;
    const auto metadata = TRY(fetch_metadata(runner, cluster, {std::string(kTopic)}));
    for (const auto& topic : metadata.topics) {
        for (const auto& partition : topic.partitions) {
            offsets[partition.partition_index] =
                TRY(end_offset(runner, cluster, partition.partition_index));
        }
    }
    if (offsets.empty()) {
        return fail(Errc::not_found, fmt::format("there is no topic {}", kTopic));
    }
    return offsets;
}

}  // namespace

Status run_demo(EventRunner& runner, const std::string& bin_directory, const std::string& bootstrap,
                const DemoFiles& files) {
    auto endpoints = TRY(parse_bootstrap(bootstrap));
    kafka::ClusterClient cluster(runner.loop(), runner.network(), std::move(endpoints), {});
    const auto run_tool = [&](const std::string& tool, std::vector<std::string> argv,
                              const std::string& input, const std::string& output) -> Status {
        argv.insert(argv.begin(), {bin_directory + "/millrace", tool, "--bootstrap-server",
                                   bootstrap, "--topic", std::string(kTopic)});
        const int code = TRY(run_to_end(runner, argv, input, output));
        return code == 0 ? Status{}
                         : fail(Errc::io_error, fmt::format("{} ended with {}", tool, code));
    };
    const std::vector<std::string> sent = sorted_lines(TRY(read_text_file(files.lines)));
    const Offsets before = TRY(end_offsets(runner, cluster));
    print_flushed("Sending {} lines of {} to topic {}\n", sent.size(), files.lines, kTopic);
    TRY(run_tool("kafka-console-producer", {}, files.lines, ""));
    const Offsets after = TRY(end_offsets(runner, cluster));
    print_flushed("Reading them back\n");
    const std::string output = files.directory + "/demo.out";
    std::string received;
    for (const auto& [partition, end] : after) {
        const auto known = before.find(partition);
        const std::int64_t start = known == before.end() ? 0 : known->second;
        if (start < end) {
            TRY(run_tool("kafka-console-consumer",
                         {"--partition", std::to_string(partition), "--offset",
                          std::to_string(start), "--max-messages", std::to_string(end - start),
                          "--timeout-ms", std::string(kPatience)},
                         "", output));
            received += TRY(read_text_file(output));
        }
    }
    const std::vector<std::string> back = sorted_lines(received);
    if (back != sent) {
        return fail(Errc::conflict, fmt::format("{} lines came back, {} were sent, and they "
                                                "differ; the last ones are in {}",
                                                back.size(), sent.size(), output));
    }
    print_flushed("{} lines came back, all as they were sent.\n", back.size());
    return {};
}

}  // namespace millrace::cli
