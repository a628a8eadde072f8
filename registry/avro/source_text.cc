#include "registry/avro/source_text.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <string>

#include "lib/base/unicode.h"

namespace millrace::registry::avro {
namespace {

// The length of the comment at the start of the text, or 0.
std::size_t comment_length(std::string_view text) {
    if (text.starts_with("//")) {
        return std::min(text.find_first_of("\r\n"), text.size());
    }
    const std::size_t end = text.starts_with("/*") ? text.find("*/", 2) : std::string_view::npos;
    return end == std::string_view::npos ? 0 : end + 2;
}

// Replaces comments with blanks, so that errors keep their lines. Returns the number of values.
std::size_t blank_comments(std::string& text) {
    std::size_t values = 0;
    bool is_quoted = false;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char c = text[at];
        if (is_quoted) {
            at += c == '\\' ? 1 : 0;
            is_quoted = c != '"';
        } else if (c == '/') {
            const std::size_t length = comment_length(std::string_view(text).substr(at));
            if (length == 0) {
                break;  // The reader of JSON stops here too.
            }
            std::replace_if(&text[at], &text[at + length], [](char d) { return d != '\n'; }, ' ');
        } else {
            is_quoted = c == '"';
            values += c == ',' || c == '[' || c == '{' ? 1 : 0;
        }
    }
    return values;
}

}  // namespace

Result<OrderedJson> SourceReader::read(std::string_view text) {
    const auto refuse = [](std::size_t limit, std::string_view unit) {
        return fail(Errc::too_large,
                    fmt::format("the schema and its references have more than {} {}", limit, unit));
    };
    x_bytes += text.size();
    if (x_bytes > x_bytes_max) {
        return refuse(x_bytes_max, "bytes");
    }
    std::string plain(text);
    x_values += blank_comments(plain);
    if (x_values > x_values_max) {
        return refuse(x_values_max, "JSON values");
    }
    return read_ordered_json(plain);
}

bool is_valid_name(std::string_view name) {
    if (unicode::is_ascii(name)) {
        const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
        const auto is_allowed = [&](char c) {
            return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || is_digit(c);
        };
        return !name.empty() && !is_digit(name[0]) && std::ranges::all_of(name, is_allowed);
    }
    // Java looks at units of UTF-16, so it takes no character above U+FFFF for a letter.
    static const RE2 pattern(R"([\p{L}_][\p{L}\p{Nd}_]*)");
    return std::ranges::none_of(name, [](unsigned char c) { return c >= 0xf0; }) &&
           RE2::FullMatch(re2::StringPiece(name.data(), name.size()), pattern);
}

}  // namespace millrace::registry::avro
