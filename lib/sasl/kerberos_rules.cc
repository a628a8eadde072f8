#include "lib/sasl/kerberos_rules.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/sasl/text.h"

namespace millrace::sasl {
namespace {

// Null for no expression.
Result<std::unique_ptr<RE2>> compile(const std::string& expression) {
    if (expression.empty()) {
        return nullptr;
    }
    auto pattern = std::make_unique<RE2>(expression, RE2::Quiet);
    if (!pattern->ok()) {
        return fail(Errc::invalid_argument,
                    fmt::format("the pattern '{}' of a Kerberos rule is not one of RE2: {}",
                                expression, pattern->error()));
    }
    return pattern;
}

// Java writes a group as $1 and quotes with a backslash; RE2 writes it as \1.
std::string to_rewrite(std::string_view replacement) {
    std::string rewrite;
    for (std::size_t at = 0; at < replacement.size(); ++at) {
        if (replacement[at] == '\\' && at + 1 < replacement.size()) {
            ++at;
            rewrite.append(replacement[at] == '\\' ? 2 : 1, replacement[at]);
        } else {
            rewrite += replacement[at] == '$' ? '\\' : replacement[at];
        }
    }
    return rewrite;
}

// The format with each $n replaced by parts[n]; nullopt if there is no such part.
std::optional<std::string> fill(std::string_view format,
                                const std::vector<std::string_view>& parts) {
    std::string text;
    while (format.contains('$')) {
        text += format.substr(0, format.find('$'));
        format.remove_prefix(format.find('$') + 1);
        const std::string_view digits = format.substr(0, format.find_first_not_of("0123456789"));
        const auto index = java::parse_int32(digits);
        if (!index || std::cmp_greater_equal(*index, parts.size())) {
            return std::nullopt;
        }
        text += parts[static_cast<std::size_t>(*index)];
        format.remove_prefix(digits.size());
    }
    return text.append(format);
}

}  // namespace

struct KerberosRules::Rule {
    bool is_default = false;
    std::size_t components = 0;
    std::string format;
    std::unique_ptr<RE2> filter;  // null: every name passes
    std::unique_ptr<RE2> from;    // null: nothing is replaced
    std::string rewrite;
    std::string repeat;       // "g" or empty
    std::string letter_case;  // "L", "U" or empty

    // parts[0] is the realm, the components follow. nullopt: the rule does not apply.
    std::optional<std::string> apply(const std::vector<std::string_view>& parts) const {
        auto name = components + 1 == parts.size() ? fill(format, parts) : std::nullopt;
        if (!name || (filter && !RE2::FullMatch(*name, *filter))) {
            return std::nullopt;
        }
        if (from && repeat.empty()) {
            RE2::Replace(&*name, *from, rewrite);
        } else if (from) {
            RE2::GlobalReplace(&*name, *from, rewrite);
        }
        if (!letter_case.empty()) {
            *name = letter_case == "L" ? lower_case(*name) : upper_case(*name);
        }
        return name;
    }
};

Result<KerberosRules> KerberosRules::parse(std::string_view rules, std::string default_realm) {
    const RE2 grammar(R"([\s,]*(?:(DEFAULT)|RULE:\[(\d{1,2}):([^\]]*)\](?:\(([^)]*)\))?)"
                      R"((?:s/([^/]*)/([^/]*)/(g)?)?/?([LU])?)[\s,]*)");
    KerberosRules parsed;
    parsed.x_default_realm = std::move(default_realm);
    re2::StringPiece rest(rules.data(), rules.size());
    while (!rest.empty()) {
        auto rule = std::make_shared<Rule>();
        std::string default_word;
        std::string components;
        std::string filter;
        std::string from;
        std::string to;
        if (!RE2::Consume(&rest, grammar, &default_word, &components, &rule->format, &filter, &from,
                          &to, &rule->repeat, &rule->letter_case)) {
            return fail(Errc::invalid_argument,
                        fmt::format("'{}' is no Kerberos rule; allowed: DEFAULT, or "
                                    "RULE:[n:format](pattern)s/from/to/",
                                    std::string_view(rest.data(), rest.size())));
        }
        rule->is_default = !default_word.empty();
        rule->components = static_cast<std::size_t>(java::parse_int32(components).value_or(0));
        rule->filter = TRY(compile(filter));
        rule->from = TRY(compile(from));
        rule->rewrite = to_rewrite(to);
        if (!fill(rule->format, std::vector<std::string_view>(rule->components + 1))) {
            return fail(Errc::invalid_argument,
                        fmt::format("the format '{}' of a Kerberos rule may use $0 to ${} only",
                                    rule->format, rule->components));
        }
        parsed.x_rules.push_back(std::move(rule));
    }
    return parsed;
}

Result<std::string> KerberosRules::short_name(std::string_view principal) const {
    const auto halves = split_text(principal, '@', kPartsMax);
    if (halves.size() == 1) {
        return std::string(principal);
    }
    std::vector<std::string_view> parts = split_text(halves[0], '/', kPartsMax);
    if (halves.size() > 2 || parts.size() > 2) {
        return fail(Errc::malformed, fmt::format("{} is no Kerberos name", shown(principal)));
    }
    parts.insert(parts.begin(), halves[1]);
    for (const auto& rule : x_rules) {
        if (rule->is_default && parts[0] == x_default_realm) {
            return std::string(parts[1]);
        }
        const auto name = rule->is_default ? std::nullopt : rule->apply(parts);
        if (name && name->find_first_of("/@") != std::string::npos) {
            return fail(Errc::malformed, fmt::format("a rule turns {} into {}, which has a / or @",
                                                     shown(principal), shown(*name)));
        }
        if (name) {
            return *name;
        }
    }
    return fail(Errc::not_found,
                fmt::format("no rule applies to the Kerberos principal {}", shown(principal)));
}

}  // namespace millrace::sasl
