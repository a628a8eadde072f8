#include "broker/settings/listener_limits.h"

#include <fmt/format.h>

#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::broker::settings {
namespace {

constexpr std::string_view kListenerPrefix = "listener.name.";
constexpr std::string_view kConnections = ".max.connections";
constexpr std::string_view kRate = ".max.connection.creation.rate";

}  // namespace

bool is_listener_limit(std::string_view key) {
    if (!key.starts_with(kListenerPrefix)) {
        return false;
    }
    key.remove_prefix(kListenerPrefix.size());
    return key.ends_with(kConnections) || key.ends_with(kRate);
}

Result<ListenerLimits> read_listener_limits(const Config& config) {
    ListenerLimits limits;
    for (const auto& [key, value] : config.values()) {
        if (!is_listener_limit(key)) {
            continue;
        }
        const std::int32_t number = java::parse_int32(value.text).value_or(-1);
        if (number < 0) {
            return fail(Errc::invalid_argument,
                        fmt::format("{}: {}: '{}' is no limit; allowed: 0 to 2147483647",
                                    value.origin, key, value.text));
        }
        const bool is_rate = key.ends_with(kRate);
        const std::string name = upper_case(key.substr(
            kListenerPrefix.size(),
            key.size() - kListenerPrefix.size() - (is_rate ? kRate : kConnections).size()));
        (is_rate ? limits.creation_rate : limits.connections)[name] =
            static_cast<std::size_t>(number);
    }
    return limits;
}

}  // namespace millrace::broker::settings
