// kafka-broker-api-versions.sh: which versions of which requests each broker takes.
#include "cli/kafka/admin/broker_api_versions.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <ranges>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/api_key.h"
#include "lib/kafka/api_table.h"
#include "lib/kafka/handshake.h"

namespace millrace::cli {
namespace {

constexpr std::array kApiVersionsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
};
constexpr Usage kApiVersionsUsage{
    .program = "kafka-broker-api-versions.sh",
    .summary = "Shows the API versions that each broker supports.",
    .options = kApiVersionsOptions,
    .operands = "",
    .examples = "  kafka-broker-api-versions.sh --bootstrap-server localhost:9092\n",
    .misuse = exit_failed,
};

// Requests of clients that brokers with a ZooKeeper do not have; Kafka's tool lists them too.
struct OtherApi {
    std::int16_t key;
    std::string_view name;
};
constexpr std::array kOtherApis{
    OtherApi{64, "UnregisterBroker"},     OtherApi{71, "GetTelemetrySubscriptions"},
    OtherApi{72, "PushTelemetry"},        OtherApi{80, "AddRaftVoter"},
    OtherApi{81, "RemoveRaftVoter"},      OtherApi{88, "StreamsGroupHeartbeat"},
    OtherApi{89, "StreamsGroupDescribe"}, OtherApi{93, "StreamsGroupTopologyDescriptionUpdate"},
    OtherApi{94, "UnregisterController"},
};
constexpr std::int16_t kLastKeyOfKafka3 = 87;
// Kafka 4's tool does not miss the APIs that only brokers in ZooKeeper mode have.
constexpr std::array<std::int16_t, 7> kZooKeeperKeys{4, 5, 6, 7, 56, 58, 67};

std::string versions_text(const kafka::ApiVersionsResponseApiKey& offered,
                          const kafka::ApiInfo* known) {
    const std::string range =
        offered.min_version == offered.max_version
            ? std::to_string(offered.min_version)
            : fmt::format("{} to {}", offered.min_version, offered.max_version);
    if (known == nullptr) {
        return range;
    }
    const std::int16_t usable = std::min(offered.max_version, known->max_version);
    return usable < std::max(offered.min_version, known->min_version)
               ? range + " [unusable: node too " +
                     (offered.max_version < known->min_version ? "old]" : "new]")
               : fmt::format("{} [usable: {}]", range, usable);
}

std::string api_lines(const kafka::ApiVersionsResponse& response, ToolRelease release) {
    std::map<std::int16_t, std::string> lines;
    for (const kafka::ApiInfo& api : kafka::all_apis()) {
        if (!kafka::is_own_api(static_cast<kafka::ApiKey>(api.key))) {
            lines[api.key] = fmt::format("\t{}({}): UNSUPPORTED", api.name, api.key);
        }
    }
    for (const OtherApi& api : kOtherApis) {
        lines[api.key] = fmt::format("\t{}({}): UNSUPPORTED", api.name, api.key);
    }
    std::erase_if(lines, [release](const auto& line) {
        return release == ToolRelease::kafka_3 ? line.first > kLastKeyOfKafka3
                                               : std::ranges::count(kZooKeeperKeys, line.first) > 0;
    });
    if (release == ToolRelease::kafka_3) {
        lines[74] = "\tListClientMetricsResources(74): UNSUPPORTED";
    }
    for (const auto& offered : response.api_keys) {
        const kafka::ApiInfo* const known = kafka::find_api(offered.api_key);
        const auto* const other = std::ranges::find(kOtherApis, offered.api_key, &OtherApi::key);
        const std::string_view name = known != nullptr            ? known->name
                                      : other != kOtherApis.end() ? other->name
                                                                  : "UNKNOWN";
        lines[offered.api_key] =
            fmt::format("\t{}({}): {}", name, offered.api_key, versions_text(offered, known));
    }
    return fmt::to_string(fmt::join(lines | std::views::values, ",\n"));
}

Status print_versions(AdminSession& session, const Options& /*options*/) {
    return print_api_versions(session, ToolRelease::kafka_3);
}

}  // namespace

Status print_api_versions(AdminSession& session, ToolRelease release) {
    TRY(session.brokers());
    const auto metadata = TRY(session.metadata());
    for (const auto& broker : metadata.brokers) {
        const auto versions = session.ask(admin::api_versions(kafka::BrokerId(broker.node_id)));
        fmt::print("{}:{} (id: {} rack: {}{}) -> ", broker.host, broker.port, broker.node_id,
                   broker.rack.value_or("null"),
                   release == ToolRelease::kafka_4 ? " isFenced: false" : "");
        if (!versions) {
            fmt::print("ERROR: {}\n", versions.error().message);
        } else {
            fmt::print("(\n{}\n)\n", api_lines(*versions, release));
        }
    }
    return {};
}

int broker_api_versions(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kApiVersionsUsage,
                                       .required = "bootstrap-server",
                                       .run = print_versions,
                                       .error_prefix = invocation.program + ": "});
}

}  // namespace millrace::cli
