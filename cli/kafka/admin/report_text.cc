#include "cli/kafka/admin/report_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/unicode.h"

namespace millrace::cli {

std::string figure_text(std::int64_t number) {
    return number < 0 ? "unknown" : std::to_string(number);
}

std::string counted(std::int64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string time_span_text(std::int64_t millis) {
    const std::int64_t seconds = millis / 1000;
    if (millis < 0) {
        return "unknown";
    }
    if (seconds == 0) {
        return fmt::format("{} ms", millis);
    }
    if (seconds < 60) {
        return fmt::format("{}.{} s", seconds, millis % 1000 / 100);
    }
    return seconds < 3600 ? fmt::format("{} min {} s", seconds / 60, seconds % 60)
                          : fmt::format("{} h {} min", seconds / 3600, seconds / 60 % 60);
}

std::string some_names(std::span<const std::string> names) {
    constexpr std::size_t kShownMax = 10;
    const std::size_t shown = std::min(names.size(), kShownMax);
    return unicode::visible(fmt::to_string(fmt::join(names.first(shown), ", "))) +
           (shown < names.size() ? fmt::format(" and {} more", names.size() - shown) : "");
}

std::string fitted_table(std::initializer_list<std::string_view> headings, const TableRows& rows) {
    std::vector<TableColumn> columns;
    for (const std::string_view heading : headings) {
        columns.push_back(growing(heading, heading.size()));
    }
    columns.back() = {.heading = columns.back().heading};
    return rows.empty() ? "" : table_text(std::move(columns), rows);
}

}  // namespace millrace::cli
