#include "lib/base/properties.h"

#include <fmt/format.h>

#include <map>
#include <optional>

#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace {
namespace {

bool is_blank(char c) {
    return c == ' ' || c == '\t' || c == '\f';
}

std::string_view without_leading_blanks(std::string_view text) {
    while (!text.empty() && is_blank(text.front())) {
        text.remove_prefix(1);
    }
    return text;
}

// The four digits behind "\u"; nothing when they are not four hexadecimal digits.
std::optional<std::uint32_t> code_unit(std::string_view digits) {
    return digits.size() == 4 ? parse_integer<std::uint32_t>(digits, 16) : std::nullopt;
}

bool is_high_surrogate(std::uint32_t unit) {
    return unit >= 0xd800 && unit < 0xdc00;
}

bool is_low_surrogate(std::uint32_t unit) {
    return unit >= 0xdc00 && unit < 0xe000;
}

// A logical line: physical lines joined at trailing backslashes, escapes still in place.
struct LogicalLine {
    std::string text;
    int number = 0;
};

// Hands out logical lines; blank lines and comments are skipped.
class LineReader {
 public:
    explicit LineReader(std::string_view text) : x_rest(text) {}

    bool next(LogicalLine& line) {
        std::string_view physical;
        while (take_physical(physical)) {
            physical = unicode::trim_leading_spaces(physical);
            if (physical.empty() || physical.front() == '#' || physical.front() == '!') {
                continue;
            }
            line = {std::string(physical), x_number};
            // What was joined so far ends in an even number of backslashes, so the piece at hand alone decides.
            while (ends_in_continuation(physical)) {
                line.text.pop_back();
                if (!take_physical(physical)) {
                    break;
                }
                physical = without_leading_blanks(physical);
                line.text += physical;
            }
            return true;
        }
        return false;
    }

 private:
    static bool ends_in_continuation(std::string_view text) {
        std::size_t backslashes = 0;
        while (backslashes < text.size() && text[text.size() - 1 - backslashes] == '\\') {
            ++backslashes;
        }
        return backslashes % 2 == 1;
    }

    bool take_physical(std::string_view& line) {
        if (x_rest.empty()) {
            return false;
        }
        ++x_number;
        line = take_line(x_rest);
        return true;
    }

    std::string_view x_rest;
    int x_number = 0;
};

// Appends the character whose digits stand behind "\u" at the start of rest. Characters beyond 16 bits are written as two units;
// half of one becomes "?", as in Java. Returns how many bytes of rest it took; 0 when there are not four digits.
std::size_t append_escaped(std::string& out, std::string_view rest) {
    constexpr std::size_t kDigits = 4;
    constexpr std::size_t kPair = 10;  // both units and what stands between them
    const std::optional<std::uint32_t> unit = code_unit(rest.substr(0, kDigits));
    if (!unit) {
        return 0;
    }
    const std::string_view behind = rest.substr(kDigits);
    const std::optional<std::uint32_t> low = is_high_surrogate(*unit) && behind.starts_with("\\u")
                                                 ? code_unit(behind.substr(2, kDigits))
                                                 : std::nullopt;
    if (low && is_low_surrogate(*low)) {
        unicode::append_utf8(out, 0x10000 + ((*unit - 0xd800) << 10) + (*low - 0xdc00));
        return kPair;
    }
    const bool is_half = is_high_surrogate(*unit) || is_low_surrogate(*unit);
    unicode::append_utf8(out, is_half ? '?' : *unit);
    return kDigits;
}

Result<std::string> unescape(std::string_view text, int line) {
    std::string out;
    out.reserve(text.size());
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '\\' || i + 1 == text.size()) {
            if (text[i] != '\\') {
                out.push_back(text[i]);
            }
            continue;
        }
        const char c = text[++i];
        switch (c) {
            case 't':
                out.push_back('\t');
                break;
            case 'n':
                out.push_back('\n');
                break;
            case 'r':
                out.push_back('\r');
                break;
            case 'f':
                out.push_back('\f');
                break;
            case 'u': {
                const std::size_t taken = append_escaped(out, text.substr(i + 1));
                if (taken == 0) {
                    return fail(Errc::malformed,
                                fmt::format("line {}: \\u needs four hexadecimal digits", line));
                }
                i += taken;
                break;
            }
            default:
                out.push_back(c);
        }
    }
    return out;
}

// Where the key of a logical line ends: the first separator that no backslash protects.
std::size_t key_length(std::string_view line) {
    for (std::size_t i = 0; i < line.size(); ++i) {
        if (line[i] == '\\') {
            ++i;
        } else if (line[i] == '=' || line[i] == ':' || is_blank(line[i])) {
            return i;
        }
    }
    return line.size();
}

// Key and value of a logical line, with their escapes. Java takes a no-break or full-width space
// beside a key for a part of the key, so the setting is lost; here it counts as a blank. Such a
// space after the separator belongs to the value, as in Java, unless one precedes the separator too.
std::pair<std::string_view, std::string_view> split_entry(std::string_view line) {
    const std::size_t key_end = key_length(line);
    std::string_view key = line.substr(0, key_end);
    if (!unicode::is_ascii(key) && !key.contains('\\')) {
        key = unicode::trim_spaces(key);
    }
    const std::string_view rest = unicode::trim_leading_spaces(line.substr(key_end));
    if (!rest.starts_with('=') && !rest.starts_with(':')) {
        return {key, without_leading_blanks(line.substr(key_end))};
    }
    const std::string_view gap = line.substr(key.size(), line.size() - rest.size() - key.size());
    return {key, unicode::is_ascii(gap) ? without_leading_blanks(rest.substr(1))
                                        : unicode::trim_leading_spaces(rest.substr(1))};
}

}  // namespace

Result<std::vector<Property>> parse_properties(std::string_view text) {
    if (text.size() > kPropertiesBytesMax) {
        return fail(Errc::too_large,
                    fmt::format("line 1: the file has {} bytes; at most {} are allowed",
                                text.size(), kPropertiesBytesMax));
    }
    std::vector<Property> entries;
    std::map<std::string, std::size_t, std::less<>> places;  // by key
    const std::string decoded = TRY(decode_saved_text(text));
    LineReader lines(decoded);
    LogicalLine line;
    while (lines.next(line)) {
        const auto [escaped_key, escaped_value] = split_entry(line.text);
        std::string key = TRY(unescape(escaped_key, line.number));
        std::string value = TRY(unescape(escaped_value, line.number));
        const auto [same, fresh] = places.try_emplace(key, entries.size());
        if (fresh) {
            entries.push_back({std::move(key), std::move(value), line.number});
        } else {
            entries[same->second] = {std::move(key), std::move(value), line.number};
        }
    }
    return entries;
}

}  // namespace millrace
