#include "broker/network/principal_mapper.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "lib/base/java_values.h"
#include "lib/java/java_pattern.h"

namespace millrace::broker::server {
namespace {

using kafka::JavaPattern;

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
    JavaPattern pattern;
    std::string replacement;
    JavaPattern::Case letters;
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
            using enum JavaPattern::Case;
            mapper.x_rules.push_back(
                std::make_shared<const Rule>(TRY(JavaPattern::compile(*pattern)), *replacement,
                                             rules.starts_with('L')   ? lower
                                             : rules.starts_with('U') ? upper
                                                                      : kept));
        }
        rules.remove_prefix(std::min(rules.find(','), rules.size() - 1) + 1);
    }
    if (mapper.x_rules.empty()) {
        mapper.x_rules.emplace_back();
    }
    return mapper;
}

Result<std::string> PrincipalMapper::name_of(std::string_view subject) const {
    for (const auto& rule : x_rules) {
        if (rule == nullptr) {
            return std::string(subject);
        }
        if (TRY(rule->pattern.matches(subject))) {
            return rule->pattern.replace_all(subject, rule->replacement, rule->letters);
        }
    }
    return fail(
        Errc::not_found,
        fmt::format(
            "no rule of ssl.principal.mapping.rules applies to '{}'; add one, or DEFAULT at the end",
            subject));
}

}  // namespace millrace::broker::server
