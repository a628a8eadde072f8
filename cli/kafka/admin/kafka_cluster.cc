// kafka-cluster.sh: the id of a cluster, its brokers and their API versions (Kafka's ClusterTool).
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/broker_api_versions.h"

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
    other_spelling("command-config", "config"),
    Option{"include-fenced-brokers", "",
           "With list-endpoints: also list the fenced brokers of a KRaft cluster."},
    Option{.name = "bootstrap-controller",
           .value = "host:port,...",
           .doc = "",
           .refusal = "brokers in ZooKeeper mode have no KRaft quorum; use --bootstrap-server",
           .letter = 'C'},
    Option{.name = "id", .value = "number", .doc = "", .refusal = kNoUnregister, .letter = 'i'},
};
constexpr Usage kClusterUsage{
    .program = "kafka-cluster.sh",
    .summary = "Prints the id of a cluster, its brokers or their API versions.",
    .options = kClusterOptions,
    .operands = "cluster-id|list-endpoints|api-versions",
    .examples = "  kafka-cluster.sh cluster-id --bootstrap-server localhost:9092\n",
    .misuse = exit_failed,
};

Status print_cluster_id(AdminSession& session) {
    const kafka::MetadataResponse metadata = TRY(session.metadata());
    if (metadata.cluster_id) {
        fmt::print("Cluster ID: {}\n", *metadata.cluster_id);
    } else {
        fmt::print("No cluster ID found. The Kafka version is probably too old.\n");
    }
    return {};
}

Status print_endpoints(AdminSession& session, bool with_fenced) {
    TRY(session.brokers());
    constexpr std::int16_t kFirstWithFenced = 2;
    const auto cluster = TRY(session.ask(
        kafka::AnyBroker{}, kafka::DescribeClusterRequest{.include_fenced_brokers = with_fenced},
        {.versions = {with_fenced ? kFirstWithFenced : std::int16_t{0}, kFirstWithFenced}}));
    TRY(check_code(cluster.error_code, cluster.error_message));
    // As in Java's tool, the headings do not count for the widths.
    std::size_t host = 0;
    std::optional<std::size_t> rack;
    for (const auto& broker : cluster.brokers) {
        host = std::max(host, broker.host.size());
        rack = std::max(rack, broker.rack.transform([](const auto& name) { return name.size(); }));
    }
    constexpr std::string_view kForm = "{:<10} {:<{}} {:<10} {:<{}} {:<10} {:<15}\n";
    fmt::print(kForm, "ID", "HOST", host, "PORT", "RACK", rack.value_or(10), "STATE",
               "ENDPOINT_TYPE");
    for (const auto& broker : cluster.brokers) {
        fmt::print(kForm, broker.broker_id, broker.host, host, broker.port,
                   broker.rack.value_or("null"), rack.value_or(10),
                   broker.is_fenced ? "fenced" : "unfenced", "broker");
    }
    return {};
}

Status run_cluster_command(const std::string& command, const Options& options) {
    const auto session =
        TRY(AdminSession::open(*options.text("bootstrap-server"), options.text_or("config", "")));
    return command == "cluster-id" ? print_cluster_id(*session)
           : command == "api-versions"
               ? print_api_versions(*session, ToolRelease::kafka_4)
               : print_endpoints(*session, options.has("include-fenced-brokers"));
}

}  // namespace

int kafka_cluster(const Invocation& invocation) {
    const auto options = read_options(kClusterUsage, invocation);
    if (!options) {
        return options.error();
    }
    const std::string command = sole_operand(*options);
    if (command == "unregister" || command == "unregister-controller") {
        return usage_error(invocation, kNoUnregister);
    }
    const bool is_known =
        command == "cluster-id" || command == "api-versions" || command == "list-endpoints";
    if (!is_known || !options->has("bootstrap-server")) {
        return misuse_error(
            invocation,
            "One of the commands cluster-id, list-endpoints and api-versions, and --bootstrap-server are required.");
    }
    if (options->has("include-fenced-brokers") && command != "list-endpoints") {
        return misuse_error(invocation, "--include-fenced-brokers belongs to list-endpoints.");
    }
    const Status printed = run_cluster_command(command, *options);
    return printed ? exit_ok : refusal(invocation, printed.error());
}

}  // namespace millrace::cli
