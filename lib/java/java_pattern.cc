#include "lib/java/java_pattern.h"

#include <fmt/format.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>

#include "lib/base/text.h"

namespace millrace::kafka {
namespace {

// Enough for every sensible expression on the 249 bytes of a topic's name, and less than a tenth of a second.
constexpr std::uint32_t kStepsMax = 1'000'000;
constexpr std::uint32_t kHeapKibibytesMax = 4096;
constexpr int kNestingMax = 32;
constexpr std::size_t kReplacedBytesMax = 16 * 1024;

struct NamedClass {
    std::string_view java;   // within \p{…}
    std::string_view posix;  // within [:…:]
};
constexpr std::array kNamedClasses{
    NamedClass{"Lower", "lower"}, NamedClass{"Upper", "upper"}, NamedClass{"ASCII", "ascii"},
    NamedClass{"Alpha", "alpha"}, NamedClass{"Digit", "digit"}, NamedClass{"Alnum", "alnum"},
    NamedClass{"Punct", "punct"}, NamedClass{"Graph", "graph"}, NamedClass{"Print", "print"},
    NamedClass{"Blank", "blank"}, NamedClass{"Cntrl", "cntrl"}, NamedClass{"XDigit", "xdigit"},
    NamedClass{"Space", "space"},
};

// Rewrites an expression of Java for PCRE2.
class Translator {
 public:
    explicit Translator(std::string_view text) : x_text(text) {}

    Result<std::string> run() {
        while (!ended()) {
            TRY(take_item());
        }
        return std::move(x_out);
    }

 private:
    bool ended() const { return x_at >= x_text.size(); }
    std::string_view rest() const { return x_text.substr(x_at); }
    bool next_is(std::string_view text) const { return rest().starts_with(text); }

    std::unexpected<Error> wrong(std::string_view what) const {
        return fail(Errc::invalid_argument,
                    fmt::format("{} near index {}: {}", what, x_at, x_text));
    }

    void copy(std::size_t count) {
        x_out += x_text.substr(x_at, count);
        x_at += std::min(count, x_text.size() - x_at);
    }

    Status take_item() {
        switch (x_text[x_at]) {
            case '\\':
                x_out += TRY(escape(false));
                return {};
            case '[':
                x_out += TRY(character_class(0));
                return {};
            case '(':
                return take_group();
            case '{':
                return take_count();
            default:
                copy(1);
                return {};
        }
    }

    // {2}, {2,} or {2,5}; Java takes a '{' for nothing else.
    Status take_count() {
        const std::size_t end = rest().find('}');
        const std::string_view count =
            rest().substr(1, end == std::string_view::npos ? 0 : end - 1);
        const std::size_t comma = count.find(',');
        const bool digits = count.find_first_not_of("0123456789,") == std::string_view::npos;
        if (count.empty() || comma == 0 || !digits ||
            count.find(',', comma + 1) != std::string_view::npos) {
            return wrong("Illegal repetition");
        }
        copy(end + 1);
        return {};
    }

    Status take_group() {
        if (next_is("(*")) {
            return wrong("Dangling meta character '*'");
        }
        if (!next_is("(?")) {
            copy(1);
            return {};
        }
        constexpr std::array<std::string_view, 6> kKinds{"(?:", "(?=",  "(?!",
                                                         "(?>", "(?<=", "(?<!"};
        for (const std::string_view kind : kKinds) {
            if (next_is(kind)) {
                copy(kind.size());
                return {};
            }
        }
        if (next_is("(?<")) {
            copy(3);
            return {};
        }
        return take_flags();
    }

    // (?i) and (?i-s:…). d, u and U change nothing for names in ASCII; in Perl U means another thing.
    Status take_flags() {
        x_at += 2;
        std::string flags;
        while (!ended() && std::string_view("idmsuxU-").find(x_text[x_at]) != std::string::npos) {
            if (std::string_view("duU").find(x_text[x_at]) == std::string::npos) {
                flags += x_text[x_at];
            }
            ++x_at;
        }
        if (ended() || (x_text[x_at] != ')' && x_text[x_at] != ':')) {
            return wrong("Unknown inline modifier");
        }
        x_out += "(?" + flags;
        copy(1);
        return {};
    }

    // What follows a backslash, \Q…\E as a whole.
    Result<std::string> escape(bool in_class) {
        if (x_at + 1 >= x_text.size()) {
            return wrong("Unexpected internal error");
        }
        const char letter = x_text[x_at + 1];
        if (letter == 'Q') {
            return quotation();
        }
        if (letter == 'p' || letter == 'P') {
            return property(in_class);
        }
        if (letter == 'u') {
            const std::string_view digits = x_text.substr(std::min(x_at + 2, x_text.size()), 4);
            const bool hexadecimal =
                digits.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
            if (digits.size() != 4 || !hexadecimal) {
                return wrong("Illegal Unicode escape sequence");
            }
            x_at += 6;
            return fmt::format("\\x{{{}}}", digits);
        }
        constexpr std::string_view kOutside = "0123456789tnrfaexcdDhHsSvVwWbBAGZzRXk";
        constexpr std::string_view kInside = "0tnrfaexcdDhHsSvVwW";
        const bool is_letter = (letter >= 'a' && letter <= 'z') ||
                               (letter >= 'A' && letter <= 'Z') || (letter >= '0' && letter <= '9');
        if (is_letter && (in_class ? kInside : kOutside).find(letter) == std::string_view::npos) {
            return wrong("Illegal/unsupported escape sequence");
        }
        x_at += 2;
        return fmt::format("\\{}", letter);
    }

    std::string quotation() {
        x_at += 2;
        const std::size_t end = std::min(rest().find("\\E"), rest().size());
        std::string out;
        for (const char c : rest().substr(0, end)) {
            const bool plain = (c & 0x80) != 0 || (c >= 'a' && c <= 'z') ||
                               (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
            out += plain ? "" : "\\";
            out += c;
        }
        x_at += std::min(end + 2, rest().size());
        return out;
    }

    Result<std::string> property(bool in_class) {
        const bool other = x_text[x_at + 1] == 'P';
        const bool braced = x_text.substr(x_at + 2).starts_with('{');
        const std::size_t end = braced ? x_text.find('}', x_at) : x_at + 2;
        if (end == std::string_view::npos || end >= x_text.size()) {
            return wrong("Unclosed character family");
        }
        std::string_view name =
            braced ? x_text.substr(x_at + 3, end - x_at - 3) : x_text.substr(end, 1);
        x_at = end + 1;
        for (const NamedClass& row : kNamedClasses) {
            if (row.java == name) {
                const std::string posix = fmt::format("[:{}{}:]", other ? "^" : "", row.posix);
                return in_class ? posix : fmt::format("[{}]", posix);
            }
        }
        if (name.starts_with("Is")) {
            name.remove_prefix(2);
        }
        return fmt::format("\\{}{{{}}}", other ? 'P' : 'p', name);
    }

    // A class is the union of its letters and of the classes within it; && cuts unions with each other. Both become
    // alternatives and look-aheads, which Perl has instead.
    Result<std::string> character_class(int depth) {
        if (depth > kNestingMax) {
            return wrong("Too many classes within each other");
        }
        ++x_at;
        const bool negated = next_is("^");
        x_at += negated ? 1 : 0;
        std::vector<std::string> sides;
        std::string letters;
        std::vector<std::string> classes;
        const auto end_side = [&] {
            if (!letters.empty()) {
                classes.insert(classes.begin(), fmt::format("[{}]", letters));
            }
            if (!classes.empty()) {
                sides.push_back(classes.size() == 1
                                    ? classes.front()
                                    : fmt::format("(?:{})", fmt::join(classes, "|")));
            }
            letters.clear();
            classes.clear();
        };
        for (bool first = true; !next_is("]") || first; first = false) {
            if (ended()) {
                return wrong("Unclosed character class");
            }
            if (next_is("[")) {
                classes.push_back(TRY(character_class(depth + 1)));
            } else if (next_is("&&")) {
                x_at += 2;
                end_side();
            } else if (next_is("\\")) {
                // No range begins at a class such as \w: Java takes a '-' behind one as a letter, and PCRE2 refuses it.
                const bool is_class = rest().find_first_of("dDhHsSvVwWpP") == 1;
                letters += TRY(escape(true));
                letters += is_class && next_is("-") ? "\\" : "";
            } else {
                // In Perl these may mean more: not, the end, a class by name.
                letters += next_is("^") || next_is("]") || next_is(":") ? "\\" : "";
                letters += x_text[x_at++];
            }
        }
        ++x_at;
        end_side();
        return joined(sides, negated);
    }

    static std::string joined(const std::vector<std::string>& sides, bool negated) {
        std::string out;
        for (std::size_t i = 0; i + 1 < sides.size(); ++i) {
            out += fmt::format("(?={})", sides[i]);
        }
        out += sides.empty() ? "" : sides.back();
        if (!negated) {
            return sides.size() > 1 ? fmt::format("(?:{})", out) : out;
        }
        const bool plain = sides.size() == 1 && out.starts_with('[');
        return plain ? fmt::format("[^{}", out.substr(1)) : fmt::format("(?:(?!{})[\\s\\S])", out);
    }

    std::string_view x_text;
    std::size_t x_at = 0;
    std::string x_out;
};

std::string message_of(int error) {
    std::array<char, 256> text{};
    pcre2_get_error_message(error, reinterpret_cast<PCRE2_UCHAR*>(text.data()), text.size());
    return text.data();
}

Result<std::shared_ptr<const void>> compile_code(std::string_view expression) {
    const std::string translated = TRY(Translator(expression).run());
    const std::shared_ptr<pcre2_compile_context> context(pcre2_compile_context_create(nullptr),
                                                         pcre2_compile_context_free);
    pcre2_set_newline(context.get(), PCRE2_NEWLINE_ANY);
    int error = 0;
    std::size_t at = 0;
    std::shared_ptr<const void> code(
        pcre2_compile(reinterpret_cast<PCRE2_SPTR>(translated.data()), translated.size(), PCRE2_UTF,
                      &error, &at, context.get()),
        [](const void* made) {
            pcre2_code_free(static_cast<pcre2_code*>(const_cast<void*>(made)));
        });
    if (code == nullptr) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} near index {}: {}", message_of(error),
                                std::min(at, expression.size()), expression));
    }
    return code;
}

std::shared_ptr<pcre2_match_context> bounds() {
    std::shared_ptr<pcre2_match_context> context(pcre2_match_context_create(nullptr),
                                                 pcre2_match_context_free);
    pcre2_set_match_limit(context.get(), kStepsMax);
    pcre2_set_heap_limit(context.get(), kHeapKibibytesMax);
    return context;
}

// A replacement of Java in the words of PCRE2. A reference takes digits as long as they name a group; Kafka leaves one that names
// none as it stands.
std::string translate_replacement(std::string_view java, std::uint32_t groups) {
    const auto digit_at = [java](std::size_t i) {
        return i < java.size() && std::isdigit(static_cast<unsigned char>(java[i])) != 0
                   ? std::optional(static_cast<std::uint32_t>(java[i] - '0'))
                   : std::nullopt;
    };
    std::string text;
    for (std::size_t i = 0; i < java.size(); ++i) {
        if (java.substr(i).starts_with("${")) {
            text += '$';
        } else if (java[i] == '$' && digit_at(i + 1).value_or(groups + 1) <= groups) {
            std::uint32_t group = *digit_at(++i);
            while (digit_at(i + 1) && group * 10 + *digit_at(i + 1) <= groups) {
                group = group * 10 + *digit_at(++i);
            }
            text += fmt::format("${{{}}}", group);
        } else {
            const char literal = java[i] == '\\' && i + 1 < java.size() ? java[++i] : java[i];
            text += literal == '$' || literal == '\\' ? std::string{'\\', literal}
                                                      : std::string{literal};
        }
    }
    return text;
}

// The replacement is in the words of PCRE2.
Result<std::string> substitute(const void* code, std::string_view text,
                               std::string_view replacement) {
    std::string result(kReplacedBytesMax, '\0');
    std::size_t size = result.size();
    const int count = pcre2_substitute(
        static_cast<const pcre2_code*>(code), reinterpret_cast<PCRE2_SPTR>(text.data()),
        text.size(), 0,
        PCRE2_SUBSTITUTE_GLOBAL | PCRE2_SUBSTITUTE_EXTENDED | PCRE2_SUBSTITUTE_UNSET_EMPTY, nullptr,
        bounds().get(), reinterpret_cast<PCRE2_SPTR>(replacement.data()), replacement.size(),
        reinterpret_cast<PCRE2_UCHAR*>(result.data()), &size);
    if (count < 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("cannot replace in '{}': {}", text, message_of(count)));
    }
    return result.substr(0, size);
}

}  // namespace

Result<JavaPattern> JavaPattern::compile(std::string_view expression) {
    return JavaPattern(TRY(compile_code(expression)));
}

Result<bool> JavaPattern::matches(std::string_view text) const {
    const auto* const code = static_cast<const pcre2_code*>(x_code.get());
    const std::shared_ptr<pcre2_match_data> data(
        pcre2_match_data_create_from_pattern(code, nullptr), pcre2_match_data_free);
    const int result = pcre2_match(code, reinterpret_cast<PCRE2_SPTR>(text.data()), text.size(), 0,
                                   PCRE2_ANCHORED | PCRE2_ENDANCHORED, data.get(), bounds().get());
    if (result >= 0) {
        return true;
    }
    // A text that is not UTF-8 matches nothing.
    if (result == PCRE2_ERROR_NOMATCH ||
        (result <= PCRE2_ERROR_UTF8_ERR1 && result >= PCRE2_ERROR_UTF8_ERR21)) {
        return false;
    }
    return fail(Errc::too_large,
                fmt::format("the regular expression takes too many steps on '{}'", text));
}

Result<std::string> JavaPattern::replace_all(std::string_view text, std::string_view replacement,
                                             Case letters) const {
    std::uint32_t groups = 0;
    pcre2_pattern_info(static_cast<const pcre2_code*>(x_code.get()), PCRE2_INFO_CAPTURECOUNT,
                       &groups);
    std::string result =
        TRY(substitute(x_code.get(), text, translate_replacement(replacement, groups)));
    if (letters == Case::kept) {
        return result;
    }
    static const std::shared_ptr<const void> kEverything = *compile_code("(?s).+");
    return substitute(kEverything.get(), result, letters == Case::lower ? "\\L$0" : "\\U$0");
}

Result<std::vector<std::string_view>> java_split(std::string_view text,
                                                 std::string_view expression) {
    const std::shared_ptr<const void> code = TRY(compile_code(expression));
    const std::shared_ptr<pcre2_match_data> data(pcre2_match_data_create(1, nullptr),
                                                 pcre2_match_data_free);
    const std::size_t* const match = pcre2_get_ovector_pointer(data.get());
    std::vector<std::string_view> pieces;
    for (std::size_t at = 0; at < text.size(); at = match[1]) {
        // The first search checks the encoding of the whole text.
        const int result =
            pcre2_match(static_cast<const pcre2_code*>(code.get()),
                        reinterpret_cast<PCRE2_SPTR>(text.data()), text.size(), at,
                        PCRE2_NOTEMPTY | (at == 0 ? 0 : PCRE2_NO_UTF_CHECK), data.get(), nullptr);
        if (result == PCRE2_ERROR_NOMATCH) {
            pieces.push_back(text.substr(at));
            break;
        }
        if (result < 0) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "cannot split at {}: the text is not UTF-8, or the search takes too many steps",
                    expression));
        }
        pieces.push_back(text.substr(at, match[0] - at));
    }
    while (!pieces.empty() && pieces.back().empty()) {
        pieces.pop_back();
    }
    return pieces;
}

Result<JavaPattern> topic_filter(std::string_view text) {
    std::string expression(text);
    std::erase(expression, ' ');
    std::ranges::replace(expression, ',', '|');
    expression = std::string(trim_text(expression, "\"'"));
    auto pattern = JavaPattern::compile(expression);
    if (!pattern) {
        return fail(Errc::invalid_argument, fmt::format("{} is an invalid regex.", expression));
    }
    return pattern;
}

}  // namespace millrace::kafka
