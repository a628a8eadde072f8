// Figures and tables for the commands that imitate no Java tool.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "cli/kafka/admin/group_tables.h"

namespace millrace::cli {

// "unknown" for a negative number.
std::string figure_text(std::int64_t number);
// "1 topic", "2 topics".
std::string counted(std::int64_t count, std::string_view noun);
// "40 ms", "2.5 s", "3 min 20 s", "2 h 5 min"; "unknown" for a negative time.
std::string time_span_text(std::int64_t millis);
// The first names, separated by commas, and how many more there are.
std::string some_names(std::span<const std::string> names);
// A table that begins with an empty line and is as narrow as its cells allow. Empty without rows.
std::string fitted_table(std::initializer_list<std::string_view> headings, const TableRows& rows);

}  // namespace millrace::cli
