#include "broker/api/call/loggers.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

namespace millrace::broker::api {
namespace {

// The logger of all components that kGoverned does not name.
constexpr std::string_view kKafka = "kafka";

// Pairs of logger and component. A component with several loggers writes what any of them lets
// through.
constexpr auto kGoverned = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"kafka.authorizer.logger", "kafka.authorizer.logger"},
    {"kafka.cluster.Partition", "replica"},
    {"kafka.controller.KafkaController", "controller"},
    {"kafka.coordinator.transaction.TransactionCoordinator", "txn"},
    {"kafka.log.LogCleaner", "cleaner"},
    {"kafka.log.LogManager", "log"},
    {"kafka.network.SocketServer", "connection"},
    {"kafka.network.SocketServer", "listener"},
    {"kafka.network.SocketServer", "network"},
    {Loggers::kRequests, Loggers::kRequests},
    {"kafka.security.authorizer.AclAuthorizer", "acl"},
    {"kafka.server.DelegationTokenManager", "token"},
    {"kafka.server.DynamicBrokerConfig", "config"},
    {"kafka.server.KafkaApis", "fetch"},
    {"kafka.server.KafkaApis", "topics"},
    {"kafka.server.KafkaServer", "broker"},
    {"kafka.server.ReplicaFetcherThread", "replica"},
    {"kafka.server.ReplicaManager", "replica"},
    {"kafka.zookeeper.ZooKeeperClient", "session"},
    {"org.apache.kafka.common.network.SslTransportLayer", "tls"},
    {"org.apache.kafka.common.security.authenticator.SaslServerAuthenticator", "sasl"},
    {"org.apache.zookeeper.ClientCnxn", "zookeeper client"},
    {"state.change.logger", "controller"},
    {"state.change.logger", "replica"},
});

// Log4j's levels. The log has nothing below debug and nothing above error.
constexpr auto kLevels = std::to_array<std::pair<std::string_view, LogThreshold>>({
    {"TRACE", LogLevel::debug},
    {"DEBUG", LogLevel::debug},
    {"INFO", LogLevel::info},
    {"WARN", LogLevel::warning},
    {"ERROR", LogLevel::error},
    {"FATAL", std::nullopt},
});

const LogThreshold* find_level(std::string_view name) {
    const auto found = std::ranges::find(kLevels, name, &decltype(kLevels)::value_type::first);
    return found == kLevels.end() ? nullptr : &found->second;
}

std::string_view parent_of(std::string_view logger) {
    const std::size_t dot = logger.rfind('.');
    return dot == std::string_view::npos ? Loggers::kRoot : logger.substr(0, dot);
}

// The loggers of kGoverned and all their ancestors.
std::set<std::string_view> all_loggers() {
    std::set<std::string_view> names{Loggers::kRoot};
    for (const auto& [logger, component] : kGoverned) {
        for (std::string_view name = logger; name != Loggers::kRoot; name = parent_of(name)) {
            names.insert(name);
        }
    }
    return names;
}

}  // namespace

const std::string& Loggers::level_of(std::string_view logger) const {
    while (!x_own_levels.contains(logger)) {
        logger = parent_of(logger);
    }
    return x_own_levels.find(logger)->second;
}

std::map<std::string, std::string> Loggers::levels() const {
    std::map<std::string, std::string> levels;
    for (const std::string_view logger : all_loggers()) {
        levels.emplace(logger, level_of(logger));
    }
    return levels;
}

Status Loggers::set(const std::string& logger, const std::optional<std::string>& level) {
    if (!all_loggers().contains(logger)) {
        return fail(Errc::not_found,
                    fmt::format("Logger {:.200} does not exist! Describe the broker's loggers to "
                                "list them.",
                                logger));
    }
    if (!level && logger == kRoot) {
        return fail(Errc::unsupported, "The level of the root logger cannot be removed.");
    }
    if (!level) {
        x_own_levels.erase(logger);
        return {};
    }
    if (find_level(*level) == nullptr) {
        return fail(Errc::invalid_argument,
                    fmt::format("Cannot set the log level of {} to {:.200}. Valid log levels are "
                                "DEBUG, ERROR, FATAL, INFO, TRACE, WARN",
                                logger, *level));
    }
    x_own_levels[logger] = *level;
    return {};
}

LogThresholds Loggers::thresholds() const {
    LogThresholds thresholds{.others = *find_level(level_of(kKafka))};
    for (const auto& [logger, component] : kGoverned) {
        const LogThreshold level = *find_level(level_of(logger));
        LogThreshold& lowest = thresholds.by_component.emplace(component, level).first->second;
        if (level && (!lowest || *level < *lowest)) {
            lowest = level;
        }
    }
    return thresholds;
}

}  // namespace millrace::broker::api
