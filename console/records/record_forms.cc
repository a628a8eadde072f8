#include "console/records/record_forms.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "console/call.h"
#include "lib/base/base64.h"
#include "lib/base/json_writer.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::console {
namespace {

using nlohmann::json;

constexpr std::size_t kNameBytesMax = 256;

// How much of a record is shown.
struct Cut {
    std::size_t bytes;
    std::size_t headers;
    std::size_t header_bytes;
};
constexpr Cut kInList{1 << 10, 20, 256};
constexpr Cut kAlone{2 << 20, 200, 16 << 10};

// The fields that describe a meaning, without the empty ones.
std::vector<std::pair<const char*, std::string_view>> labels_of(const Meaning& meaning) {
    std::vector<std::pair<const char*, std::string_view>> labels{
        {"format", meaning.format},
        {"type", unicode::prefix(meaning.type_name, kNameBytesMax)},
        {"schema_id", meaning.schema_id},
        {"problem", meaning.problem}};
    std::erase_if(labels, [](const auto& label) { return label.second.empty(); });
    return labels;
}

json part_json(std::optional<BytesView> bytes, const Meaning& meaning, const Cut& cut,
               bool as_hex) {
    json part = bytes_json(bytes, cut.bytes, as_hex || !meaning.schema_id.empty());
    for (const auto& [name, text] : labels_of(meaning)) {
        part[name] = std::string(text);
    }
    if (!meaning.json.empty()) {
        part["decoded"] = std::string(unicode::prefix(meaning.json, cut.bytes));
    }
    return part;
}

std::string exported_part(std::optional<BytesView> bytes, const Meaning& meaning = {}) {
    if (!bytes) {
        return "null";
    }
    ObjectText out;
    const std::string_view data = as_text(*bytes);
    is_plain_text(data) ? out.shown("text", data) : out.shown("base64", to_base64(data));
    for (const auto& [name, text] : labels_of(meaning)) {
        out.shown(name, text);
    }
    if (!meaning.json.empty()) {
        out.json("decoded", meaning.json);
    }
    return out.close();
}

std::string exported_headers(const kafka::Record& record) {
    ArrayText list;
    for (const auto& [key, value] : record.headers) {
        ObjectText out;
        is_plain_text(key) ? out.shown("key", key) : out.shown("key_base64", to_base64(key));
        list.add(out.json("value", exported_part(value)).close());
    }
    return list.close();
}

// The cell of a key or a value, and that of its format.
std::string csv_part(std::optional<BytesView> bytes, const Meaning& meaning) {
    if (!bytes) {
        return ",null";
    }
    if (!meaning.json.empty()) {
        return inert_cell(meaning.json) + ',' + lower_case(meaning.format);
    }
    const std::string_view data = as_text(*bytes);
    return is_plain_text(data) ? inert_cell(data) + ",text"
                               : inert_cell(to_base64(data)) + ",base64";
}

}  // namespace

json record_json(const ShownRecord& shown, bool is_alone, bool as_hex) {
    const Cut& cut = is_alone ? kAlone : kInList;
    const kafka::Record& record = shown.record;
    json headers = json::array();
    for (const kafka::RecordHeader& header :
         std::span(record.headers).first(std::min(record.headers.size(), cut.headers))) {
        headers.push_back(object({{"key", unicode::prefix(header.key, kNameBytesMax)},
                                  {"value", bytes_json(header.value, cut.header_bytes, as_hex)}}));
    }
    json result = object({{"partition", shown.partition},
                          {"offset", record.offset},
                          {"timestamp", record.timestamp},
                          {"key", part_json(record.key, shown.meaning.key, cut, as_hex)},
                          {"value", part_json(record.value, shown.meaning.value, cut, as_hex)},
                          {"headers", headers},
                          {"headers_total", record.headers.size()}});
    if (shown.transaction != nullptr) {
        result["transaction"] = shown.transaction;
    }
    return result;
}

std::string json_line(const ShownRecord& shown) {
    const kafka::Record& record = shown.record;
    ObjectText out;
    out.shown("topic", shown.topic)
        .number("partition", shown.partition)
        .number("offset", record.offset)
        .number("timestamp", record.timestamp);
    if (shown.transaction != nullptr) {
        out.shown("transaction", shown.transaction);
    }
    out.json("key", exported_part(record.key, shown.meaning.key))
        .json("value", exported_part(record.value, shown.meaning.value))
        .json("headers", exported_headers(record));
    return out.close() + '\n';
}

std::string inert_cell(std::string_view text) {
    constexpr std::u32string_view kStartsFormula = U"=+-@\uff1d\uff0b\uff0d\uff20";
    // A spreadsheet that expects another separator ignores the quotes, and splits at these.
    constexpr std::u32string_view kMayEndCell = U";\t\r\n";
    std::string cell = "\"";
    bool is_at_start = true;
    while (!text.empty()) {
        const unicode::Character next = unicode::first_character(text);
        if (is_at_start && kStartsFormula.contains(next.code)) {
            cell += '\'';
        } else if (next.code == '"') {
            cell += '"';
        }
        is_at_start = kMayEndCell.contains(next.code) ||
                      (is_at_start &&
                       (next.code == ' ' || next.code == '"' || unicode::is_invisible(next.code)));
        cell += text.substr(0, next.length);
        text.remove_prefix(next.length);
    }
    return cell + '"';
}

std::string csv_line(const ShownRecord& shown) {
    const kafka::Record& record = shown.record;
    return fmt::format("{},{},{},{},{},{},{},{}\r\n", inert_cell(shown.topic), shown.partition,
                       record.offset, record.timestamp < 0 ? "" : std::to_string(record.timestamp),
                       shown.transaction != nullptr ? shown.transaction : "",
                       csv_part(record.key, shown.meaning.key),
                       csv_part(record.value, shown.meaning.value),
                       record.headers.empty() ? "" : inert_cell(exported_headers(record)));
}

}  // namespace millrace::console
