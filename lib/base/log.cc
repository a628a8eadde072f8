#include "lib/base/log.h"

#include <spdlog/sinks/ansicolor_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <mutex>

#include "lib/base/collections.h"
#include "lib/base/log_levels.h"
#include "lib/base/log_line.h"

namespace millrace {
namespace {

std::atomic<LogLevel> threshold{LogLevel::info};
std::atomic<LogFormat> chosen_format{LogFormat::automatic};
// In the order of LogLevel.
constexpr std::array<std::string_view, 4> kLog4jLevels{"DEBUG", "INFO", "WARN", "ERROR"};
std::atomic<LogLevel> initial_level{LogLevel::info};
std::mutex thresholds_mutex;
std::optional<LogThresholds> component_thresholds;  // guarded by thresholds_mutex

// False if set_log_thresholds has put the component above this level.
bool passes_threshold(LogLevel level, std::string_view component) {
    const std::lock_guard lock(thresholds_mutex);
    if (!component_thresholds) {
        return true;
    }
    const LogThreshold lowest =
        value_or(component_thresholds->by_component, component, component_thresholds->others);
    return lowest && level >= *lowest;
}

spdlog::level::level_enum spdlog_level(LogLevel level) {
    switch (level) {
        case LogLevel::debug:
            return spdlog::level::debug;
        case LogLevel::info:
            return spdlog::level::info;
        case LogLevel::warning:
            return spdlog::level::warn;
        case LogLevel::error:
            return spdlog::level::err;
    }
    return spdlog::level::err;
}

bool wants_json() {
    const LogFormat format = chosen_format.load(std::memory_order_relaxed);
    return format == LogFormat::json ||
           (format == LogFormat::automatic && isatty(STDERR_FILENO) == 0);
}

std::shared_ptr<spdlog::logger> make_logger() {
    auto sink = std::make_shared<spdlog::sinks::ansicolor_stderr_sink_mt>();
    auto logger = std::make_shared<spdlog::logger>("millrace", std::move(sink));
    logger->set_level(spdlog::level::trace);
    logger->set_pattern(
        wants_json() ? "{\"time\":\"%Y-%m-%dT%H:%M:%S.%eZ\",\"level\":\"%l\",%v}"
                     : "%Y-%m-%d %H:%M:%S.%e %^%-7l%$ %v",
        wants_json() ? spdlog::pattern_time_type::utc : spdlog::pattern_time_type::local);
    return logger;
}

std::shared_ptr<spdlog::logger>& logger() {
    static std::shared_ptr<spdlog::logger> instance = make_logger();
    return instance;
}

}  // namespace

void configure_log(LogLevel level, LogFormat format) {
    threshold.store(level, std::memory_order_relaxed);
    chosen_format.store(format, std::memory_order_relaxed);
    logger() = make_logger();
}

Status configure_initial_log_level(const std::map<std::string, std::string>& environment) {
    const auto given = environment.find(kLogLevelVariable);
    if (given == environment.end() || given->second.empty()) {
        return {};
    }
    const auto* const found = std::ranges::find(kLog4jLevels, given->second);
    if (found == kLog4jLevels.end()) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: '{:.100}' is not a log level; use DEBUG, INFO, WARN or ERROR",
                                kLogLevelVariable, given->second));
    }
    initial_level = static_cast<LogLevel>(found - kLog4jLevels.begin());
    threshold = initial_level.load();
    return {};
}

std::string_view initial_log_level() {
    return kLog4jLevels.at(static_cast<std::size_t>(initial_level.load()));
}

bool log_enabled(LogLevel level) {
    return level >= threshold.load(std::memory_order_relaxed);
}

bool log_enabled(LogLevel level, std::string_view component) {
    return log_enabled(level) && passes_threshold(level, component);
}

void set_log_thresholds(LogThresholds thresholds) {
    LogLevel lowest = thresholds.others.value_or(LogLevel::error);
    for (const auto& [component, level] : thresholds.by_component) {
        lowest = std::min(lowest, level.value_or(LogLevel::error));
    }
    const std::lock_guard lock(thresholds_mutex);
    component_thresholds = std::move(thresholds);
    threshold.store(lowest, std::memory_order_relaxed);
}

void write_log(LogLevel level, std::string_view component, std::string_view message) {
    if (!passes_threshold(level, component)) {
        return;
    }
    const std::string line =
        wants_json() ? json_log_fields(component, message) : text_log_fields(component, message);
    logger()->log(spdlog_level(level), line);
}

}  // namespace millrace
