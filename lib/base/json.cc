#include "lib/base/json.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/java_values.h"
#include "lib/base/ordered_json.h"
#include "lib/base/saved_text.h"
#include "lib/base/unicode.h"

namespace millrace {
namespace {

using Json = nlohmann::json;

constexpr std::string_view kWhitespace = " \t\r\n";

std::unexpected<Error> refuse(Errc code, std::string_view text, std::size_t offset,
                              std::string_view cause) {
    return fail(code, fmt::format("{}: {}", position_in(text, offset), cause));
}

// Runs before the parser. The library's own callback could count too, but with a callback the
// library walks an array again after each object in it, which takes quadratic time.
Status check_limits(std::string_view text) {
    if (text.size() > kJsonBytesMax) {
        return refuse(Errc::too_large, text, 0,
                      fmt::format("the JSON text has {} bytes; at most {} are allowed", text.size(),
                                  kJsonBytesMax));
    }
    std::size_t depth = 0;
    std::size_t values = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char c = text[at];
        if (is_quoted) {
            at += c == '\\' ? 1 : 0;
            is_quoted = c != '"';
            continue;
        }
        is_quoted = c == '"';
        const bool opens = c == '[' || c == '{';
        if (opens && ++depth > kJsonDepthMax) {
            return refuse(Errc::too_large, text, at,
                          fmt::format("the JSON text is nested too deeply; at most {} levels are "
                                      "allowed",
                                      kJsonDepthMax));
        }
        if ((opens || c == ',') && ++values > kJsonValuesMax) {
            return refuse(Errc::too_large, text, at,
                          fmt::format("the JSON text has more than {} values", kJsonValuesMax));
        }
        depth -= (c == ']' || c == '}') && depth > 0 ? 1 : 0;
    }
    return {};
}

// Receives the events of a second pass over a text that is not JSON, and keeps only the error.
struct ErrorFinder {
    std::size_t offset = 0;
    std::string cause;

    static bool null() { return true; }
    static bool boolean(bool) { return true; }
    static bool number_integer(std::int64_t) { return true; }
    static bool number_unsigned(std::uint64_t) { return true; }
    static bool number_float(double, const std::string&) { return true; }
    static bool string(std::string&) { return true; }
    static bool binary(Json::binary_t&) { return true; }
    static bool start_object(std::size_t) { return true; }
    static bool key(std::string&) { return true; }
    static bool end_object() { return true; }
    static bool start_array(std::size_t) { return true; }
    static bool end_array() { return true; }

    bool parse_error(std::size_t bytes_read, const std::string&, const Json::exception& error) {
        constexpr int kNumberOverflow = 406;
        offset = bytes_read > 0 ? bytes_read - 1 : 0;
        if (error.id == kNumberOverflow) {
            cause = "the number is out of range";
            return false;
        }
        // The library writes "... while parsing X - CAUSE; last read: 'TEXT'". The text may be a
        // secret, so only the cause is kept.
        std::string_view message = error.what();
        message = message.substr(0, message.find("; last read"));
        const std::size_t dash = message.find(" - ");
        cause = message.substr(dash == std::string_view::npos ? 0 : dash + 3);
        return false;
    }
};

// Names the mistakes that are common in handwritten files, and leaves others to the library.
std::unexpected<Error> explain_error(std::string_view text) {
    ErrorFinder found;
    (void)Json::sax_parse(text, &found);
    const auto malformed = [&](std::string_view cause) {
        return refuse(Errc::malformed, text, found.offset, cause);
    };
    if (text.find_first_not_of(kWhitespace) == std::string_view::npos) {
        return refuse(Errc::malformed, text, 0, "the text is empty");
    }
    if (found.offset >= text.size()) {
        return malformed("the text ends early; a bracket or a quote is not closed");
    }
    const std::string_view rest = text.substr(found.offset);
    const std::size_t previous = text.substr(0, found.offset).find_last_not_of(kWhitespace);
    if ((rest[0] == ']' || rest[0] == '}') && previous != std::string_view::npos &&
        text[previous] == ',') {
        found.offset = previous;
        return malformed(fmt::format("JSON allows no comma before '{}'", rest[0]));
    }
    if (found.cause != "invalid literal") {
        return malformed(found.cause);
    }
    if (rest[0] == '/' || rest[0] == '#') {
        return malformed("JSON allows no comments");
    }
    for (const std::string_view word : {"True", "TRUE", "False", "FALSE", "None", "Null", "NULL"}) {
        if (rest.starts_with(word)) {
            return malformed("JSON writes true, false and null in lower case");
        }
    }
    const unicode::Character next = unicode::first_character(rest);
    return malformed(fmt::format("unexpected character '{}'; {}",
                                 unicode::visible(rest.substr(0, next.length)),
                                 unicode::is_invisible(next.code)
                                     ? "remove it, or replace it with an ordinary space"
                                     : "JSON has ASCII punctuation and strings in double quotes"));
}

// Builds an OrderedJson from the parser's events. The library's own ordered type searches all keys
// for each new one, and rounds large integers.
struct OrderedBuilder {
    using Kind = OrderedJson::Kind;

    Fractions fractions;
    OrderedJson root;
    std::vector<OrderedJson*> open;
    std::string next_key;

    OrderedJson& add(Kind kind) {
        OrderedJson& value = open.empty() ? root : open.back()->children.emplace_back();
        value.kind = kind;
        value.key = std::exchange(next_key, {});
        return value;
    }
    bool scalar(Kind kind, std::string text) {
        add(kind).text = std::move(text);
        return true;
    }
    bool start(Kind kind) {
        open.push_back(&add(kind));
        return true;
    }

    bool null() { return scalar(Kind::null, "null"); }
    bool boolean(bool value) { return scalar(Kind::boolean, value ? "true" : "false"); }
    bool number_integer(std::int64_t value) { return scalar(Kind::integer, std::to_string(value)); }
    bool number_unsigned(std::uint64_t value) {
        return scalar(Kind::integer, std::to_string(value));
    }
    bool number_float(double value, const std::string& given) {
        const std::string text =
            fractions == Fractions::exact ? java::big_decimal_text(given).value_or(given) : given;
        if (text.find_first_of(".eE") == std::string::npos) {
            return scalar(Kind::integer, text);
        }
        return scalar(Kind::real, fractions == Fractions::rounded ? java::to_text(value) : text);
    }
    bool string(const std::string& value) { return scalar(Kind::string, value); }
    static bool binary(Json::binary_t&) { return false; }
    bool start_object(std::size_t) { return start(Kind::object); }
    bool key(const std::string& name) {
        next_key = name;
        return true;
    }
    bool end_object() {
        open.back()->index_keys();
        return end_array();
    }
    bool start_array(std::size_t) { return start(Kind::array); }
    bool end_array() {
        open.pop_back();
        return true;
    }
    static bool parse_error(std::size_t, const std::string&, const Json::exception&) {
        return false;
    }
};

}  // namespace

Result<OrderedJson> read_ordered_json(std::string_view text, Fractions fractions) {
    TRY(check_limits(text));
    OrderedBuilder builder{.fractions = fractions};
    if (!Json::sax_parse(text, &builder)) {
        return explain_error(text);
    }
    return std::move(builder.root);
}

Result<Json> read_json(std::string_view text) {
    TRY(check_limits(text));
    Json value = Json::parse(text, nullptr, false);
    if (value.is_discarded()) {
        return explain_error(text);
    }
    return value;
}

Result<Json> read_leading_json(std::string_view text) {
    const bool is_object = text.find('{') < text.find('[');
    std::size_t depth = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; is_object && at < text.size(); ++at) {
        if (is_quoted) {
            is_quoted = text[at] != '"';
            at += text[at] == '\\' ? 1 : 0;
        } else if (text[at] == '}' && depth == 1) {
            return read_json(text.substr(0, at + 1));
        } else {
            is_quoted = text[at] == '"';
            depth += text[at] == '{' ? 1 : 0;
            depth -= text[at] == '}' && depth > 0 ? 1 : 0;
        }
    }
    return read_json(text);
}

Json json_or_null(std::string_view text) {
    Result<Json> value = read_json(text);
    return value ? std::move(*value) : Json();
}

}  // namespace millrace
