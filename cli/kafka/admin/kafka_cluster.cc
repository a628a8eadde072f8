// kafka-cluster.sh: the id of a cluster (Kafka's ClusterTool).
#include <fmt/format.h>

#include <array>

#include "cli/kafka/admin/admin_tool.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kNoUnregister =
    "unregister is for KRaft; in ZooKeeper mode a broker's registration ends with its session";
constexpr std::array kClusterOptions{
    Option{.name = "bootstrap-server",
           .value = "host:port,...",
           .doc = "The brokers to connect to.",
           .letter = 'b'},
    Option{.name = "config", .value = "file", .doc = "A file of client properties.", .letter = 'c'},
    Option{.name = "bootstrap-controller",
           .value = "host:port,...",
           .doc = "",
           .refusal = "brokers in ZooKeeper mode have no KRaft quorum; use --bootstrap-server",
           .letter = 'C'},
    Option{.name = "id", .value = "number", .doc = "", .refusal = kNoUnregister, .letter = 'i'},
};
constexpr Usage kClusterUsage{
    .program = "kafka-cluster.sh",
    .summary = "Prints the id of a cluster.",
    .options = kClusterOptions,
    .operands = "cluster-id",
    .examples = "  kafka-cluster.sh cluster-id --bootstrap-server localhost:9092\n",
    .misuse = exit_failed,
};

Status print_cluster_id(const Options& options) {
    const auto session =
        TRY(AdminSession::open(*options.text("bootstrap-server"), options.text_or("config", "")));
    const kafka::MetadataResponse metadata = TRY(session->metadata());
    if (metadata.cluster_id) {
        fmt::print("Cluster ID: {}\n", *metadata.cluster_id);
    } else {
        fmt::print("No cluster ID found. The Kafka version is probably too old.\n");
    }
    return {};
}

}  // namespace

int kafka_cluster(const Invocation& invocation) {
    const auto options = read_options(kClusterUsage, invocation);
    if (!options) {
        return options.error();
    }
    const std::string command = sole_operand(*options);
    if (command == "unregister") {
        return usage_error(invocation, kNoUnregister);
    }
    if (command != "cluster-id" || !options->has("bootstrap-server")) {
        return misuse_error(invocation,
                            "The command cluster-id and --bootstrap-server are required.");
    }
    const Status printed = print_cluster_id(*options);
    return printed ? exit_ok : refusal(invocation, printed.error());
}

}  // namespace millrace::cli
