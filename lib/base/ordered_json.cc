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

void append_json_string(std::string& out, std::string_view text) {
    constexpr std::string_view kEscaped = "\"\\\b\t\n\f\r";
    constexpr std::string_view kLetters = "\"\\btnfr";
    static constexpr auto kNeedsEscape = [] {
        std::array<bool, 256> table{};
        std::fill_n(table.begin(), 0x20, true);
        table['"'] = table['\\'] = true;
        return table;
    }();
    out += '"';
    while (true) {
        const auto* const stop =
            std::find_if(text.begin(), text.end(), [](unsigned char c) { return kNeedsEscape[c]; });
        out += std::string_view(text.begin(), stop);
        if (stop == text.end()) {
            break;
        }
        const char c = *stop;
        text = {stop + 1, text.end()};
        if (const std::size_t at = kEscaped.find(c); at != std::string_view::npos) {
            out += '\\';
            out += kLetters[at];
        } else {
            out += fmt::format("\\u{:04X}", static_cast<int>(c));
        }
    }
    out += '"';
}

}  // namespace millrace
