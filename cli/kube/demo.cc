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

Result<Offsets> end_offsets(EventRunner& runner, kafka::ClusterClient& cluster) {
    Offsets offsets;
    const auto metadata = TRY(fetch_metadata(runner, cluster, {std::string(kTopic)}));
    for (const auto& topic : metadata.topics) {
        for (const auto& partition : topic.partitions) {
            const kafka::PartitionId id(partition.partition_index);
            auto end =
                await_call(runner, cluster, admin::list_offset({std::string(kTopic), id}, {}));
            offsets[id.value()] = TRY(admin::only(std::move(end))).offset;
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
