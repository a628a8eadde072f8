#include "console/wording.h"

#include <fmt/format.h>

#include <array>

#include "lib/base/unicode.h"
#include "lib/kafka/topic_name.h"

namespace millrace::console {
namespace {

constexpr std::size_t kQuotedBytesMax = 1000;

}  // namespace

std::string counted(std::int64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string size_text(std::int64_t bytes) {
    constexpr std::array kUnits{"bytes", "KiB", "MiB", "GiB", "TiB"};
    std::size_t unit = 0;
    auto scaled = static_cast<double>(bytes);
    for (; scaled >= 1024 && unit + 1 < kUnits.size(); ++unit) {
        scaled /= 1024;
    }
    return fmt::format("{:.{}f} {}", scaled, unit > 0 && scaled < 100 ? 1 : 0, kUnits.at(unit));
}

std::string time_text(Duration time) {
    const std::int64_t seconds = to_millis(time) / 1000;
    return seconds < 120 ? counted(seconds, "second") : counted(seconds / 60, "minute");
}

std::string in_quotes(std::string_view text) {
    const std::string_view kept = unicode::prefix(text, kQuotedBytesMax);
    std::string escaped;
    for (const char c : kept) {
        escaped.append(c == '"' || c == '\\' ? "\\" : "").push_back(c);
    }
    return fmt::format("\"{}\"{}", unicode::visible(escaped),
                       kept.size() < text.size() ? "..." : "");
}

std::string shown_name(std::string_view name) {
    return kafka::check_topic_name(name) ? std::string(name) : in_quotes(name);
}

}  // namespace millrace::console
