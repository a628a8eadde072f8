#include "broker/server/principal_mapper.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <fmt/format.h>
#include <pcre2.h>

#include <array>
#include <cctype>
#include <optional>

#include "lib/base/java_values.h"

namespace millrace::broker::server {
namespace {

using Pattern = std::shared_ptr<pcre2_code>;

PCRE2_SPTR units(std::string_view text) {
    return reinterpret_cast<PCRE2_SPTR>(text.data());
}

Result<Pattern> compile(const std::string& text, std::uint32_t options = 0) {
    int error = 0;
    std::size_t at = 0;
    Pattern pattern(
        pcre2_compile(units(text), text.size(), options | PCRE2_UTF, &error, &at, nullptr),
        pcre2_code_free);
    if (pattern == nullptr) {
        std::array<char, 256> why{};
        pcre2_get_error_message(error, reinterpret_cast<PCRE2_UCHAR*>(why.data()), why.size());
        return fail(Errc::invalid_argument, fmt::format("pattern '{}': {}", text, why.data()));
    }
    return pattern;
}

// The text with every match replaced. Nothing: there is no match, or the result would be longer than any name.
std::optional<std::string> replace_all(const Pattern& pattern, std::string_view text,
                                       std::string_view replacement) {
    std::string result(16 * 1024, '\0');
    std::size_t size = result.size();
    const std::uint32_t options =
        PCRE2_SUBSTITUTE_GLOBAL | PCRE2_SUBSTITUTE_EXTENDED | PCRE2_SUBSTITUTE_UNSET_EMPTY;
    if (pcre2_substitute(pattern.get(), units(text), text.size(), 0, options, nullptr, nullptr,
                         units(replacement), replacement.size(),
                         reinterpret_cast<PCRE2_UCHAR*>(result.data()), &size) <= 0) {
        return std::nullopt;
    }
    return result.substr(0, size);
}

// A replacement of Java in the words of PCRE2. A reference takes digits as long as they name a group; Kafka leaves one that names
// none as it stands.
std::string translate(std::string_view java, std::uint32_t groups) {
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

// Takes the text up to the next slash that has no backslash before it, and the slash.
std::optional<std::string> take_part(std::string_view& rest) {
    for (std::size_t i = 0; i < rest.size(); i += rest[i] == '\\' ? 2 : 1) {
        if (rest[i] == '/') {
            return std::string(std::exchange(rest, rest.substr(i + 1)).substr(0, i));
        }
    }
    return std::nullopt;
}

}  // namespace

struct PrincipalMapper::Rule {
    Pattern whole;  // the same, anchored at both ends
    Pattern anywhere;
    std::string replacement;
    std::string_view recasing;  // a replacement that changes the case; empty: none
};

Result<PrincipalMapper> PrincipalMapper::parse(std::string_view rules) {
    constexpr std::string_view kRule = "RULE:";
    PrincipalMapper mapper;
    for (rules = java::trim(rules); !rules.empty(); rules = java::trim(rules)) {
        const std::string_view first = java::trim(rules.substr(0, rules.find(',')));
        if (first == "DEFAULT") {
            mapper.x_rules.emplace_back();
        } else if (!first.empty()) {
            rules = rules.starts_with(kRule) ? rules.substr(kRule.size()) : "";
            const auto pattern = take_part(rules);
            const auto replacement = take_part(rules);
            if (!replacement) {
                return fail(
                    Errc::invalid_argument,
                    fmt::format(
                        "'{}' begins no rule; allowed: DEFAULT, RULE:pattern/replacement/[L|U]",
                        first));
            }
            Rule rule{.whole = TRY(compile(*pattern, PCRE2_ANCHORED | PCRE2_ENDANCHORED)),
                      .anywhere = TRY(compile(*pattern)),
                      .recasing = rules.starts_with('L')   ? "\\L$0"
                                  : rules.starts_with('U') ? "\\U$0"
                                                           : ""};
            std::uint32_t groups = 0;
            pcre2_pattern_info(rule.whole.get(), PCRE2_INFO_CAPTURECOUNT, &groups);
            rule.replacement = translate(*replacement, groups);
            mapper.x_rules.push_back(std::make_shared<const Rule>(std::move(rule)));
        }
        rules.remove_prefix(std::min(rules.find(','), rules.size() - 1) + 1);
    }
    if (mapper.x_rules.empty()) {
        mapper.x_rules.emplace_back();
    }
    return mapper;
}

Result<std::string> PrincipalMapper::name_of(std::string_view subject) const {
    static const Pattern kEverything = *compile(".+", PCRE2_DOTALL);
    for (const auto& rule : x_rules) {
        if (rule == nullptr) {
            return std::string(subject);
        }
        if (!replace_all(rule->whole, subject, "")) {
            continue;
        }
        const auto name = replace_all(rule->anywhere, subject, rule->replacement);
        if (!name) {
            break;
        }
        return rule->recasing.empty()
                   ? *name
                   : replace_all(kEverything, *name, rule->recasing).value_or("");
    }
    return fail(
        Errc::not_found,
        fmt::format(
            "no rule of ssl.principal.mapping.rules applies to '{}'; add one, or DEFAULT at the end",
            subject));
}

}  // namespace millrace::broker::server
