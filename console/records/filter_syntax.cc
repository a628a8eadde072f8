// Reads the syntax that field_filter.h describes.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "console/records/field_filter.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::console {
namespace {

class FilterParser {
 public:
    explicit FilterParser(std::string_view text) : x_rest(text) {}

    Result<FieldFilter> whole() {
        FieldFilter filter = TRY(joined(Kind::any));
        if (!x_rest.empty()) {
            return expected("'and', 'or' or the end");
        }
        return filter;
    }

 private:
    using Kind = FieldFilter::Kind;
    using Root = FieldFilter::Root;

    static constexpr std::string_view kEndsName = " \t()=!<>\"'.[]";
    static constexpr std::string_view kEndsWord = " \t()=!<>\"'";

    std::unexpected<Error> expected(std::string_view what) const {
        return fail(
            Errc::invalid_argument,
            fmt::format("expected {} at {}", what,
                        x_rest.empty() ? "the end" : "'" + unicode::excerpt(x_rest, 30) + "'"));
    }

    bool take_sign(std::string_view sign) {
        x_rest = unicode::trim_leading_spaces(x_rest);
        const bool is_there = x_rest.starts_with(sign);
        x_rest.remove_prefix(is_there ? sign.size() : 0);
        return is_there;
    }

    std::string_view next_word(std::string_view ends) {
        x_rest = unicode::trim_leading_spaces(x_rest);
        return x_rest.substr(0, x_rest.find_first_of(ends));
    }

    bool take_keyword(std::string_view keyword) {
        const bool is_there = lower_case(next_word(kEndsName)) == keyword;
        x_rest.remove_prefix(is_there ? keyword.size() : 0);
        return is_there;
    }

    // Double quotes have the escapes of JSON, and single quotes have none.
    Result<std::string> quoted() {
        const char quote = x_rest[0];
        std::size_t end = 1;
        while (end < x_rest.size() && x_rest[end] != quote) {
            end += quote == '"' && x_rest[end] == '\\' ? 2U : 1U;
        }
        if (end >= x_rest.size()) {
            return expected("a closing quote for the text");
        }
        std::string text(x_rest.substr(1, end - 1));
        if (quote == '"') {
            const auto value = read_ordered_json(x_rest.substr(0, end + 1));
            if (!value) {
                return expected("a text with the escapes of JSON");
            }
            text = value->text;
        }
        x_rest.remove_prefix(end + 1);
        return text;
    }

    Result<std::string> word_or_quoted(std::string_view ends, std::string_view what) {
        const std::string_view word = next_word(ends);
        if (x_rest.starts_with('"') || x_rest.starts_with('\'')) {
            return quoted();
        }
        if (word.starts_with("\u201c") || word.starts_with("\u2018")) {
            return expected("a straight quote");
        }
        if (word.empty()) {
            return expected(what);
        }
        x_rest.remove_prefix(word.size());
        return std::string(word);
    }

    // The number may be in quotes.
    Result<OrderedJson> number(std::string_view what) {
        const std::string_view start = unicode::trim_leading_spaces(x_rest);
        const std::string text = TRY(word_or_quoted(kEndsWord, what));
        if (const auto value = read_ordered_json(text); value && value->is_number()) {
            return *value;
        }
        x_rest = start;
        return expected(what);
    }

    Result<FieldFilter> joined(Kind kind) {
        FieldFilter filter{.kind = kind};
        do {
            filter.terms.push_back(TRY(kind == Kind::any ? joined(Kind::all) : term()));
        } while (take_keyword(kind == Kind::any ? "or" : "and"));
        return filter;
    }

    Result<FieldFilter> term() {
        if (++x_terms > FieldFilter::kTermsMax) {
            return fail(Errc::invalid_argument,
                        fmt::format("it has more than {} conditions, negations and parentheses",
                                    FieldFilter::kTermsMax));
        }
        FieldFilter filter;
        if (take_keyword("not")) {
            filter.kind = Kind::negation;
            filter.terms.push_back(TRY(term()));
        } else if (take_sign("(")) {
            filter = TRY(joined(Kind::any));
            if (!take_sign(")")) {
                return expected("')'");
            }
        } else {
            TRY(read_path(filter));
            TRY(read_test(filter));
        }
        return filter;
    }

    Status read_path(FieldFilter& filter) {
        constexpr std::array kRoots{"key", "value", "header", "partition", "offset", "timestamp"};
        const auto* const root =
            std::ranges::find_if(kRoots, [this](const char* name) { return take_keyword(name); });
        if (root == kRoots.end()) {
            return expected(
                "a field that begins with key, value, header, partition, offset or timestamp");
        }
        filter.root = static_cast<Root>(root - kRoots.begin());
        if (filter.root == Root::header) {
            if (!take_sign(".")) {
                return expected("a dot and the name of a header");
            }
            std::string name = TRY(word_or_quoted(kEndsWord, "the name of a header"));
            filter.path.push_back({.name = std::move(name)});
        }
        while (filter.root <= Root::value) {
            if (take_sign(".")) {
                std::string name = TRY(word_or_quoted(kEndsName, "the name of a field"));
                filter.path.push_back({.name = std::move(name)});
            } else if (take_sign("[")) {
                const std::string_view digits = next_word(kEndsName);
                const auto index = parse_integer<std::size_t>(digits);
                if (!index || !take_sign(digits) || !take_sign("]")) {
                    return expected("an index such as [0]");
                }
                filter.path.push_back({.index = index});
            } else {
                break;
            }
        }
        return {};
    }

    Status read_test(FieldFilter& filter) {
        constexpr auto kSigns =
            std::to_array<std::string_view>({"==", "!=", "<=", ">=", "=", "<", ">"});
        if (take_keyword("exists")) {
            filter.kind = Kind::exists;
            return {};
        }
        if (take_keyword("contains")) {
            filter.kind = Kind::contains;
            filter.literal.text = lower_case(TRY(word_or_quoted(kEndsWord, "a text")));
            return {};
        }
        const auto* const sign =
            std::ranges::find_if(kSigns, [this](std::string_view one) { return take_sign(one); });
        if (sign == kSigns.end()) {
            return expected("=, !=, <, <=, >, >=, 'contains' or 'exists'");
        }
        filter.kind = Kind::comparison;
        filter.accepted = *sign == "!="
                              ? FieldFilter::Accepted{true, false, true}
                              : FieldFilter::Accepted{sign->contains('<'), sign->contains('='),
                                                      sign->contains('>')};
        if (filter.root >= Root::partition) {
            filter.literal = TRY(
                number(filter.root == Root::timestamp ? "milliseconds since 1970" : "a number"));
            return {};
        }
        // A word without quotes is a number, true, false or null if it can be one.
        const auto scalar = read_ordered_json(next_word(kEndsWord));
        filter.literal.kind = OrderedJson::Kind::string;
        filter.literal.text = TRY(word_or_quoted(kEndsWord, "a value"));
        if (scalar && !scalar->is_array() && !scalar->is_object()) {
            filter.literal = *scalar;
        }
        return {};
    }

    std::string_view x_rest;
    int x_terms = 0;
};

}  // namespace

Result<FieldFilter> parse_field_filter(std::string_view text) {
    if (text.size() > FieldFilter::kBytesMax) {
        return fail(Errc::invalid_argument,
                    fmt::format("it has more than {} bytes", FieldFilter::kBytesMax));
    }
    return FilterParser(unicode::trim_spaces(text)).whole();
}

}  // namespace millrace::console
