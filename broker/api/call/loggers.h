// The loggers of the resource BROKER_LOGGER (KIP-412). They have Kafka's names and inherit their
// levels as those of Log4j do; each one governs some components of this broker's log. The levels
// are kept in memory only, so a restart resets them.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/log_levels.h"
#include "lib/base/result.h"

namespace millrace::broker::api {

inline constexpr std::int8_t kBrokerLoggerResource = 8;

class Loggers {
 public:
    static constexpr std::string_view kRoot = "root";
    // Writes a line for each request at level DEBUG.
    static constexpr std::string_view kRequests = "kafka.request.logger";

    // Every logger with the level that is in force for it, such as "INFO".
    std::map<std::string, std::string> levels() const;
    // Gives a logger a level of its own, or without one the level of its parent.
    // Errors: not_found for an unknown logger, invalid_argument for an unknown level, unsupported
    // for the root logger without a level.
    Status set(const std::string& logger, const std::optional<std::string>& level);
    // What the levels mean for the components of the log.
    LogThresholds thresholds() const;

 private:
    const std::string& level_of(std::string_view logger) const;

    // As in the log4j.properties of Kafka, DEBUG on the root logger does not log each request.
    std::map<std::string, std::string, std::less<>> x_own_levels{
        {std::string(kRoot), std::string(initial_log_level())},
        {std::string(kRequests), "WARN"},
        {"kafka.authorizer.logger", "INFO"}};
};

}  // namespace millrace::broker::api
