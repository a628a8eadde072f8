#include "console/call.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::console {
namespace {

using nlohmann::json;

constexpr std::size_t kWarningsMax = 8;
constexpr std::size_t kHexBytesMax = 256 << 10;

// Names from the cluster may be invalid UTF-8.
std::string text_of(const json& value) {
    return value.dump(-1, ' ', false, json::error_handler_t::replace);
}

json real_json(double value) {
    return value < 0 ? json() : json(std::round(value * 10) / 10);
}

// Binary numbers are often valid UTF-8 too, but consist mostly of control characters. The escape
// character does not count, because colored text is full of it.
bool is_mostly_text(std::string_view text) {
    const auto controls = std::ranges::count_if(text, [](unsigned char c) {
        return (c < ' ' && c != '\t' && c != '\n' && c != '\r' && c != 0x1b) || c == 0x7f;
    });
    const bool is_single = controls == 1 && text.size() > 2;
    return unicode::is_utf8(text) && (is_single || controls * 8 <= std::ssize(text));
}

}  // namespace

Field::Field(const char* name, const json& value)
    : x_name(name), x_type(Type::json), x_address(&value) {}
Field::Field(const char* name, std::string_view value)
    : x_name(name), x_type(Type::text), x_text(value) {}
Field::Field(const char* name, const std::string& value) : Field(name, std::string_view(value)) {}
Field::Field(const char* name, const char* value) : Field(name, std::string_view(value)) {}
Field::Field(const char* name, const std::optional<std::string>& value)
    : x_name(name),
      x_type(value ? Type::text : Type::null),
      x_text(value ? *value : std::string_view()) {}
Field::Field(const char* name, const std::vector<std::int32_t>& value)
    : x_name(name), x_type(Type::ids), x_address(&value) {}
Field::Field(const char* name, bool value) : x_name(name), x_type(Type::flag), x_integer(value) {}
Field::Field(const char* name, std::int64_t value)
    : x_name(name), x_type(value < 0 ? Type::null : Type::integer), x_integer(value) {}
Field::Field(const char* name, std::int32_t value) : Field(name, std::int64_t{value}) {}
Field::Field(const char* name, std::size_t value) : Field(name, static_cast<std::int64_t>(value)) {}
Field::Field(const char* name, double value) : x_name(name), x_type(Type::real), x_real(value) {}
Field::Field(const char* name, const std::vector<double>& value)
    : x_name(name), x_type(Type::series), x_address(&value) {}

json Field::value() const {
    json list = json::array();
    switch (x_type) {
        case Type::null:
            return nullptr;
        case Type::json:
            return *static_cast<const json*>(x_address);
        case Type::text:
            return std::string(x_text);
        case Type::flag:
            return x_integer != 0;
        case Type::integer:
            return x_integer;
        case Type::real:
            return real_json(x_real);
        case Type::ids:
            for (const std::int64_t id :
                 *static_cast<const std::vector<std::int32_t>*>(x_address)) {
                list.push_back(id);
            }
            break;
        case Type::series:
            for (const double point : *static_cast<const std::vector<double>*>(x_address)) {
                list.push_back(real_json(point));
            }
            break;
    }
    return list;
}

json object(std::initializer_list<Field> fields) {
    json result = json::object();
    for (const Field& field : fields) {
        result[field.x_name] = field.value();
    }
    return result;
}

json bytes_json(std::optional<BytesView> bytes, std::size_t bytes_max, bool as_hex) {
    if (!bytes) {
        return nullptr;
    }
    std::string_view shown = unicode::prefix(as_text(*bytes), bytes_max);
    const bool is_text = !as_hex && is_mostly_text(shown);
    if (!is_text) {
        shown = as_text(*bytes).substr(0, std::min(bytes_max, kHexBytesMax));
    }
    json result = is_text ? object({{"text", shown}}) : object({{"hex", to_hex(as_bytes(shown))}});
    result["size"] = static_cast<std::int64_t>(bytes->size());
    if (shown.size() < bytes->size()) {
        result["truncated"] = true;
    }
    return result;
}

std::string trouble_body(const Trouble& trouble) {
    constexpr std::array kKinds{"unreachable", "denied", "not_found", "not_configured",
                                "invalid",     "busy",   "failed",    "unconfirmed"};
    return text_of(object(
        {{"error", object({{"kind", kKinds.at(trouble.kind)}, {"message", trouble.message}})}}));
}

bool contains_ignoring_case(std::string_view text, std::string_view lowered) {
    return lowered.empty() || lower_case(text).contains(lowered);
}

Call::Call(Query query, Send send) : x_query(std::move(query)), x_send(std::move(send)) {}

Call::~Call() {
    report({Trouble::unconfirmed, "The console has stopped before the answer came."});
}

void Call::report(const Trouble& trouble) {
    if (x_witness) {
        std::exchange(x_witness, nullptr)(x_subject, trouble);
    }
}

Trouble Call::check() const {
    for (const char* const name : {"offset", "limit", "at", "broker", "partition"}) {
        const bool is_id =
            name == std::string_view("broker") || name == std::string_view("partition");
        if (has(name) && (number(name) < 0 || (is_id && number(name) > INT32_MAX))) {
            return {Trouble::invalid,
                    fmt::format("The {} '{}' is not a whole number in the allowed range.",
                                name == std::string_view("at") ? "position" : name,
                                unicode::excerpt(text(name), 40))};
        }
    }
    return {};
}

bool Call::has(const char* name) const {
    return !text(name).empty();
}

const std::string& Call::text(const char* name) const {
    static const std::string kAbsent;
    const auto found = x_query.find(name);
    return found == x_query.end() ? kAbsent : found->second;
}

std::int64_t Call::number(const char* name, std::int64_t otherwise) const {
    return java::parse_int64(text(name)).value_or(otherwise);
}

std::string_view Call::sort_field() const {
    return trim_text(text("sort"), "-");
}

std::size_t Call::select(std::vector<Row>& rows) const {
    const std::string wanted = lower_case(text("q"));
    std::erase_if(rows, [&](const Row& row) {
        return !wanted.empty() &&
               !contains_ignoring_case(row.partition < 0
                                           ? std::string(row.name)
                                           : fmt::format("{}-{}", row.name, row.partition),
                                       wanted);
    });
    const bool descends = text("sort").starts_with('-');
    const bool has_ranks = std::ranges::any_of(rows, [](const Row& row) { return row.rank != 0; });
    if (has_ranks) {
        std::size_t place = 0;
        for (Row& row : rows) {
            row.rank = descends ? -row.rank : row.rank;
            row.place = place++;
        }
        std::ranges::sort(rows, {}, [](const Row& row) { return std::pair(row.rank, row.place); });
    } else if (descends &&
               (sort_field() == "name" || sort_field() == "id" || sort_field() == "topic")) {
        std::ranges::reverse(rows);
    }
    const auto total = std::ssize(rows);
    rows.erase(rows.begin(), rows.begin() + std::min(number("offset", 0), total));
    rows.resize(static_cast<std::size_t>(
        std::min({number("limit", kPageSize), kPageSizeMax, std::ssize(rows)})));
    return static_cast<std::size_t>(total);
}

json Call::page_of(std::size_t total, json items) const {
    json result = object({{"total", total}, {"offset", number("offset", 0)}});
    result["items"] = std::move(items);
    return result;
}

json Call::page(std::vector<Row> rows, const std::function<json(const Row&)>& render) const {
    const std::size_t total = select(rows);
    json items = json::array();
    for (const Row& row : rows) {
        items.push_back(render(row));
    }
    return page_of(total, std::move(items));
}

void Call::warn(const std::string& sentence) {
    if (!sentence.empty() && x_warnings.size() < kWarningsMax &&
        std::ranges::find(x_warnings, sentence) == x_warnings.end()) {
        x_warnings.push_back(sentence);
    }
}

void Call::answer(std::initializer_list<Field> fields) {
    report({});
    if (x_send) {
        json result = object(fields);
        result["warnings"] = x_warnings;
        std::exchange(x_send, nullptr)(text_of(result));
    }
}

void Call::fail(const Trouble& trouble) {
    report(trouble);
    if (x_send) {
        std::exchange(x_send, nullptr)(trouble_body(trouble));
    }
}

}  // namespace millrace::console
