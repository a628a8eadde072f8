#include "cli/kafka/verbs/json_tables.h"

#include <fmt/format.h>

#include "cli/kafka/admin/group_tables.h"
#include "lib/base/ordered_json.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/rebalance/planner.h"

namespace millrace::cli {
namespace {

bool is_table(const OrderedJson& value) {
    return value.is_array() && !value.children.empty() && value.children.front().is_object();
}

std::string heading_of(const OrderedJson& field) {
    std::string heading = upper_case(field.key.substr(0, field.key.rfind("_bytes")));
    std::ranges::replace(heading, '_', '-');
    return heading;
}

std::string cell_of(const OrderedJson& value) {
    if (!value.children.empty()) {
        return fmt::to_string(fmt::join(to_vector<std::string>(value.children, cell_of), ","));
    }
    if (value.kind == OrderedJson::Kind::null || value.text.empty()) {
        return "-";
    }
    return value.key.ends_with("_bytes")
               ? rebalance::bytes_text(static_cast<std::int64_t>(value.number()))
               : unicode::visible(value.text);
}

// It begins with an empty line. The first row has the headings.
std::string aligned_rows(TableRows rows) {
    for (auto& row : rows) {
        std::for_each(row.begin(), row.end() - 1, [](std::string& cell) { cell += ' '; });
    }
    auto columns = to_vector<TableColumn>(
        rows.front(), [](std::string_view cell) { return growing(cell, cell.size()); });
    columns.back() = {.heading = columns.back().heading};
    return table_text(std::move(columns), {rows.begin() + 1, rows.end()});
}

std::string list_table(const OrderedJson& list) {
    TableRows rows{to_vector<std::string>(list.children.front().children, heading_of)};
    for (const OrderedJson& row : list.children) {
        rows.push_back(to_vector<std::string>(row.children, cell_of));
    }
    return aligned_rows(std::move(rows));
}

std::string object_tables(const OrderedJson& object) {
    TableRows fields;
    std::string tables;
    for (const OrderedJson& field : object.children) {
        if (is_table(field)) {
            tables += list_table(field);
        } else {
            fields.push_back({heading_of(field), cell_of(field)});
        }
    }
    return aligned_rows(std::move(fields)) + tables;
}

}  // namespace

Result<std::string> json_tables(std::string_view json) {
    const OrderedJson list = TRY(read_ordered_json(json));
    if (!is_table(list)) {
        return "";
    }
    const auto is_flat = [](const OrderedJson& row) {
        return std::ranges::none_of(row.children, is_table);
    };
    if (std::ranges::all_of(list.children, is_flat)) {
        return list_table(list).substr(1);
    }
    return fmt::to_string(fmt::join(to_vector<std::string>(list.children, object_tables), ""))
        .substr(1);
}

}  // namespace millrace::cli
