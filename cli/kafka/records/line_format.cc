#include "cli/kafka/records/line_format.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>

#include "lib/base/config.h"
#include "lib/base/java_values.h"
#include "lib/java/java_pattern.h"

namespace millrace::cli {
namespace {

// One line being taken apart from its front.
class LineParser {
 public:
    LineParser(const LineFormat& format, std::string_view line, std::uint64_t number)
        : x_format(format), x_rest(line), x_number(number) {}

    Result<kafka::Message> run() {
        kafka::Message message;
        if (x_format.parse_headers) {
            const auto headers = TRY(take_until(x_format.headers_delimiter, "headers delimiter"));
            if (headers && headers != x_format.null_marker) {
                for (const std::string_view pair : TRY(split_pairs(*headers))) {
                    message.headers.push_back(TRY(split_header(pair)));
                }
            }
        }
        if (x_format.parse_key) {
            if (const auto key = TRY(take_until(x_format.key_separator, "key separator"))) {
                message.key = with_null(*key);
            }
        }
        message.value = with_null(x_rest);
        return message;
    }

 private:
    std::optional<BytesView> with_null(std::string_view text) const {
        return text == x_format.null_marker ? std::nullopt : std::optional(as_bytes(text));
    }

    // What stands before the separator, which is taken too; nothing when it is missing and that is no error.
    Result<std::optional<std::string_view>> take_until(std::string_view separator,
                                                       std::string_view what) {
        const std::size_t at = x_rest.find(separator);
        if (at == std::string_view::npos) {
            if (x_format.ignore_error) {
                return std::optional<std::string_view>{};
            }
            return fail(Errc::malformed,
                        fmt::format("No {} found on line number {}: '{}'", what, x_number, x_rest));
        }
        const std::string_view part = x_rest.substr(0, at);
        x_rest.remove_prefix(at + separator.size());
        return std::optional(part);
    }

    // Splits as String.split() does, which drops empty pieces at the end.
    Result<std::vector<std::string_view>> split_pairs(std::string_view text) const {
        const std::string& separator = x_format.headers_separator;
        if (x_format.headers_separator_is_pattern) {
            return kafka::java_split(text, separator);
        }
        const bool text_is_empty = text.empty();
        std::vector<std::string_view> pairs;
        for (bool more = true; more;) {
            const std::size_t end = text.find(separator);
            more = end != std::string_view::npos;
            pairs.push_back(text.substr(0, end));
            text.remove_prefix(more ? end + separator.size() : text.size());
        }
        while (!text_is_empty && !pairs.empty() && pairs.back().empty()) {
            pairs.pop_back();
        }
        return pairs;
    }

    Result<kafka::RecordHeader> split_header(std::string_view pair) const {
        const std::size_t at = pair.find(x_format.header_key_separator);
        if (at != std::string_view::npos) {
            if (pair.substr(0, at) == x_format.null_marker) {
                return fail(
                    Errc::malformed,
                    fmt::format("Header keys should not be equal to the null marker '{}' as "
                                "they can't be null",
                                *x_format.null_marker));
            }
            return kafka::RecordHeader{
                .key = pair.substr(0, at),
                .value = with_null(pair.substr(at + x_format.header_key_separator.size()))};
        }
        if (x_format.ignore_error) {
            return kafka::RecordHeader{.key = pair, .value = std::nullopt};
        }
        return fail(Errc::malformed,
                    fmt::format("No header key separator found in pair '{}' on line number {}",
                                pair, x_number));
    }

    const LineFormat& x_format;
    std::string_view x_rest;
    std::uint64_t x_number;
};

// Java reads headers.separator as a regular expression. A separator that would split between all
// characters there, such as "|", is taken literally.
bool is_pattern(std::string_view separator) {
    if (separator.size() < 2 || separator.find_first_of(R"(\[(*+?|{)") == std::string_view::npos) {
        return false;
    }
    const auto pattern = kafka::JavaPattern::compile(separator);
    return pattern && !pattern->matches("").value_or(true);
}

}  // namespace

Status set_property(LineFormat& format, std::string_view name, std::string_view value) {
    const std::map<std::string_view, bool*> flags{
        {"parse.key", &format.parse_key},
        {"parse.headers", &format.parse_headers},
        {"ignore.error", &format.ignore_error},
    };
    const std::map<std::string_view, std::string*> texts{
        {"key.separator", &format.key_separator},
        {"headers.delimiter", &format.headers_delimiter},
        {"headers.separator", &format.headers_separator},
        {"headers.key.separator", &format.header_key_separator},
    };
    if (const auto flag = flags.find(name); flag != flags.end()) {
        *flag->second = java::parse_boolean(value).value_or(false);
        return {};
    }
    if (const auto text = texts.find(name); text != texts.end()) {
        *text->second = value;
        format.headers_separator_is_pattern = is_pattern(format.headers_separator);
        return {};
    }
    if (name == "null.marker") {
        format.null_marker = value;
        return {};
    }
    std::vector<std::string_view> known{"null.marker"};
    std::ranges::copy(flags | std::views::keys, std::back_inserter(known));
    std::ranges::copy(texts | std::views::keys, std::back_inserter(known));
    const auto nearest = nearest_name(name, known);
    const std::string hint =
        nearest ? fmt::format("did you mean {}?", *nearest)
                : "the known properties are parse.key, parse.headers, ignore.error, "
                  "key.separator, headers.delimiter, headers.separator, "
                  "headers.key.separator and null.marker";
    return fail(Errc::not_found,
                fmt::format("--property {} is unknown and is ignored; {}", name, hint));
}

std::optional<std::string_view> encoding_warning(std::string_view first_line) {
    if (first_line.starts_with("\xef\xbb\xbf")) {
        return "the input begins with a byte order mark, which is sent as a part of the first "
               "message; save the file as UTF-8 without BOM";
    }
    const bool has_mark = first_line.starts_with("\xff\xfe") || first_line.starts_with("\xfe\xff");
    const bool is_half_nul = first_line.size() >= 4 &&
                             ((first_line[0] == 0) != (first_line[1] == 0)) &&
                             (first_line[0] == 0) == (first_line[2] == 0) &&
                             (first_line[1] == 0) == (first_line[3] == 0);
    if (has_mark || is_half_nul) {
        return "the input looks like UTF-16, and its bytes are sent unchanged; convert it first "
               "with iconv -f UTF-16 -t UTF-8";
    }
    return std::nullopt;
}

Status check(const LineFormat& format) {
    for (const std::string* separator : {&format.key_separator, &format.headers_delimiter,
                                         &format.headers_separator, &format.header_key_separator}) {
        if (separator->empty()) {
            return fail(Errc::invalid_argument, "--property: a separator must not be empty");
        }
    }
    const bool clear = format.headers_delimiter != format.headers_separator &&
                       format.headers_delimiter != format.header_key_separator &&
                       format.headers_separator != format.header_key_separator;
    if (format.parse_headers && !clear) {
        return fail(Errc::invalid_argument,
                    "--property: headers.delimiter, headers.separator and headers.key.separator "
                    "must differ");
    }
    return {};
}

Result<kafka::Message> message_of(const LineFormat& format, std::string_view line,
                                  std::uint64_t number) {
    return LineParser(format, line, number).run();
}

}  // namespace millrace::cli
