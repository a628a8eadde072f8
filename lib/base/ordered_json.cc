#include "lib/base/ordered_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <numeric>

namespace millrace {

double OrderedJson::number() const {
    return std::strtod(text.c_str(), nullptr);
}

const OrderedJson* OrderedJson::find(std::string_view name) const {
    const auto found = std::lower_bound(
        by_key.begin(), by_key.end(), name,
        [&](std::uint32_t at, std::string_view sought) { return children[at].key < sought; });
    return found != by_key.end() && children[*found].key == name ? &children[*found] : nullptr;
}

void OrderedJson::index_keys() {
    by_key.resize(children.size());
    std::iota(by_key.begin(), by_key.end(), 0U);
    std::sort(by_key.begin(), by_key.end(), [&](std::uint32_t a, std::uint32_t b) {
        const int order = children[a].key.compare(children[b].key);
        return order != 0 ? order < 0 : a < b;
    });
    std::vector<bool> is_merged;
    for (std::size_t first = 0, next = 1; next < by_key.size(); ++next) {
        OrderedJson& kept = children[by_key[first]];
        if (kept.key != children[by_key[next]].key) {
            first = next;
            continue;
        }
        kept = std::move(children[by_key[next]]);
        kept.is_duplicate = true;
        is_merged.resize(children.size());
        is_merged[by_key[next]] = true;
    }
    if (is_merged.empty()) {
        return;
    }
    std::vector<OrderedJson> distinct;
    for (std::size_t at = 0; at < children.size(); ++at) {
        if (!is_merged[at]) {
            distinct.push_back(std::move(children[at]));
        }
    }
    children = std::move(distinct);
    index_keys();
}

void append_json(std::string& out, const OrderedJson& value, KeyOrder order) {
    if (value.is_string()) {
        append_json_string(out, value.text);
        return;
    }
    if (!value.is_array() && !value.is_object()) {
        out += value.kind == OrderedJson::Kind::null ? std::string_view("null") : value.text;
        return;
    }
    const bool is_sorted = value.is_object() && order == KeyOrder::sorted;
    out += value.is_object() ? '{' : '[';
    for (std::size_t at = 0; at < value.children.size(); ++at) {
        const OrderedJson& child = value.children[is_sorted ? value.by_key[at] : at];
        out += at == 0 ? "" : ",";
        if (value.is_object()) {
            append_json_string(out, child.key);
            out += ':';
        }
        append_json(out, child, order);
    }
    out += value.is_object() ? '}' : ']';
}

// The size is counted first, because a schema has an escape every few bytes.
void append_json_string(std::string& out, std::string_view text) {
    // The letter that follows the backslash, or 0 for a byte that needs no escape.
    static constexpr auto kLetters = [] {
        constexpr std::string_view kShort = "\"\\\b\t\n\f\r";
        std::array<char, 256> table{};
        std::fill_n(table.begin(), 0x20, 'u');
        for (std::size_t at = 0; at < kShort.size(); ++at) {
            table[static_cast<unsigned char>(kShort[at])] = "\"\\btnfr"[at];
        }
        return table;
    }();
    const auto letter_of = [](char c) { return kLetters[static_cast<unsigned char>(c)]; };
    std::size_t size = text.size() + 2;
    for (const char c : text) {
        size += (letter_of(c) != 0 ? 1U : 0U) + (letter_of(c) == 'u' ? 4U : 0U);
    }
    out.resize(out.size() + size, '"');
    char* to = out.data() + out.size() - size + 1;
    for (const char c : text) {
        if (const char letter = letter_of(c); letter == 0) {
            *to++ = c;
        } else if (letter == 'u') {
            to = fmt::format_to(to, "\\u{:04X}", static_cast<int>(c));
        } else {
            *to++ = '\\';
            *to++ = letter;
        }
    }
}

}  // namespace millrace
