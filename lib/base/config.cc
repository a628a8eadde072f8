#include "lib/base/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace {
namespace {

constexpr std::string_view kDefault = "default";

std::string_view type_name(KeyType type) {
    switch (type) {
        case KeyType::text:
            return "text";
        case KeyType::boolean:
            return "true or false";
        case KeyType::int16:
            return "an integer of 16 bits";
        case KeyType::int32:
            return "an integer of 32 bits";
        case KeyType::int64:
            return "an integer of 64 bits";
        case KeyType::real:
            return "a number";
        case KeyType::list:
            return "a list separated by commas";
        case KeyType::class_name:
            return "the name of a Java class";
        case KeyType::password:
            return "a password";
    }
    UNREACHABLE();
}

std::string range_text(const ConfigKey& key) {
    const bool has_min = key.min > -std::numeric_limits<double>::infinity();
    const bool has_max = key.max < std::numeric_limits<double>::infinity();
    if (!has_min && !has_max) {
        return std::string(type_name(key.type));
    }
    if (has_min && has_max) {
        return fmt::format("{} to {}", key.min, key.max);
    }
    return has_min ? fmt::format("{} or more", key.min) : fmt::format("{} or less", key.max);
}

// The number in its usual spelling. Errors: invalid_argument.
template <class T>
Result<std::string> read_number(const ConfigKey& key, std::string_view text,
                                std::optional<T> value) {
    if (!value) {
        return fail(Errc::invalid_argument,
                    fmt::format("'{}' is not {}; allowed: {}", unicode::excerpt(text),
                                type_name(key.type), range_text(key)));
    }
    const auto number = static_cast<double>(*value);
    if (!(number >= key.min && number <= key.max)) {
        return fail(Errc::invalid_argument, fmt::format("{} is out of range; allowed: {}",
                                                        unicode::excerpt(text), range_text(key)));
    }
    return java::to_text(*value);
}

Status check_allowed(const ConfigKey& key, std::string_view text) {
    if (key.allowed.empty() || std::ranges::find(key.allowed, text) != key.allowed.end()) {
        return {};
    }
    return fail(Errc::invalid_argument,
                fmt::format("'{}' is not known; allowed: {}", unicode::excerpt(text),
                            fmt::join(key.allowed, ", ")));
}

std::optional<std::int32_t> short_number(std::string_view text) {
    const auto number = java::parse_int32(text);
    return number && *number == static_cast<std::int16_t>(*number) ? number : std::nullopt;
}

Result<std::string> read_typed(const ConfigKey& key, std::string_view text) {
    switch (key.type) {
        case KeyType::text:
        case KeyType::class_name:
        case KeyType::password:
            TRY(check_allowed(key, text));
            return std::string(text);
        case KeyType::boolean:
            if (const auto value = java::parse_boolean(text)) {
                return std::string(*value ? "true" : "false");
            }
            if (std::ranges::find(key.allowed, text) != key.allowed.end()) {
                return std::string(text);
            }
            return fail(Errc::invalid_argument,
                        fmt::format("'{}' is not a truth value; allowed: true, false",
                                    unicode::excerpt(text)));
        case KeyType::int16:
            return read_number(key, text, short_number(text));
        case KeyType::int32:
            return read_number(key, text,
                               key.is_decoded ? java::decode_int32(text) : java::parse_int32(text));
        case KeyType::int64:
            return read_number(key, text, java::parse_int64(text));
        case KeyType::real:
            return read_number(key, text, java::parse_double(text));
        case KeyType::list:
            for (const std::string& part : java::list_elements(text)) {
                TRY(check_allowed(key, part));
            }
            return fmt::format("{}", fmt::join(java::parse_list(text), ","));
    }
    UNREACHABLE();
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    for (std::size_t j = 0; j <= b.size(); ++j) {
        row[j] = j;
    }
    for (std::size_t i = 1; i <= a.size(); ++i) {
        std::size_t diagonal = row[0];
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const std::size_t replace = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
            diagonal = row[j];
            row[j] = std::min({replace, row[j] + 1, row[j - 1] + 1});
        }
    }
    return row[b.size()];
}

std::string origin_of(const ConfigSource& source, const Property& entry) {
    return source.origin.empty() ? fmt::format("{}:{}", source.name, entry.line) : source.origin;
}

// The first family that has the name. A prefix with a * is a pattern of whole names: "listener.name.*.max.connections". One
// that ends in a dot leaves the end open: "listener.name.*.ssl.".
const ConfigFamily* family_of(const ConfigSchema& schema, std::string_view name) {
    const auto matches = [&](const ConfigFamily& family) {
        const std::size_t star = family.prefix.find('*');
        return name.starts_with(family.prefix.substr(0, star)) &&
               (star == std::string_view::npos ||
                name.substr(star).ends_with(family.prefix.substr(star + 1)) ||
                (family.prefix.ends_with('.') &&
                 name.substr(star).contains(family.prefix.substr(star + 1))));
    };
    const auto found = std::ranges::find_if(schema.families, matches);
    return found == schema.families.end() ? nullptr : &*found;
}

// The one rule for which values are hidden. An unknown key may be a misspelled password, and a
// value from a config provider was kept out of the file on purpose.
bool is_secret(const ConfigKey* key, const ConfigFamily* family, const Property& entry) {
    const bool is_known =
        key != nullptr || (family != nullptr && family->effect == KeyEffect::honoured);
    if (!is_known || entry.is_provided || (key != nullptr && key->type == KeyType::password)) {
        return true;
    }
    const std::string name = lower_case(entry.key);
    constexpr std::array<std::string_view, 5> kEndings{"password", "secret", "jaas.config",
                                                       "keystore.key", "superdigest"};
    // A family accepts any name, so its members can be misspelled too.
    constexpr std::array<std::string_view, 6> kParts{"pass", "pwd",        "secret",
                                                     "jaas", "credential", "superdigest"};
    if (std::ranges::any_of(kEndings, [&](auto ending) { return name.ends_with(ending); })) {
        return true;
    }
    const std::string_view last_word = std::string_view(name).substr(name.rfind('.') + 1);
    constexpr std::array<std::string_view, 3> kLastWords{"password", "secret", "token"};
    return key == nullptr &&
           (std::ranges::any_of(kParts, [&](auto part) { return name.contains(part); }) ||
            nearest_name(last_word, kLastWords));
}

std::string unknown_key_warning(const ConfigSchema& schema, std::string_view where,
                                std::string_view name) {
    // Without a separator the value is a part of the key, and it may be a password.
    for (const std::string_view sign : {"\uff1d", "\uff1a"}) {
        if (const std::size_t at = name.find(sign); at != std::string_view::npos) {
            return fmt::format("{}: {}: the line is ignored: it has the full-width '{}'; write '='",
                               where, unicode::excerpt(name.substr(0, at)), sign);
        }
    }
    const auto known = to_vector<std::string_view>(schema.keys, &ConfigKey::name);
    const auto nearest = nearest_name(name, known);
    return fmt::format("{}: {}: unknown key{}", where, unicode::excerpt(name),
                       nearest ? fmt::format("; did you mean {}?", *nearest) : "");
}

// Warns of what a line of a file makes a part of the value although it does not look like one.
void check_spelling(const Property& entry, const ConfigValue& value,
                    std::vector<std::string>& warnings) {
    const std::string_view text = value.text;
    const auto warn = [&](std::string_view what) {
        warnings.push_back(
            fmt::format("{}: {}: {}", value.origin, unicode::excerpt(entry.key), what));
    };
    if (text.contains(" #") || text.contains("\t#") || text.contains("\u3000#") ||
        text.contains("\u00a0#")) {
        warn(
            "the '#' and the text after it are part of the value; a comment needs a line of its own");
    }
    if (text.size() > 1 && text.front() == text.back() && (text[0] == '"' || text[0] == '\'')) {
        warn("the quotes are part of the value; a properties file needs none");
    }
    if (unicode::trim_spaces(text).size() != text.size()) {
        const std::size_t leading = text.size() - unicode::trim_leading_spaces(text).size();
        const std::string_view spaces =
            leading > 0 ? text.substr(0, leading) : text.substr(unicode::trim_spaces(text).size());
        warn(fmt::format("the value {} with the invisible '{}', which is part of it",
                         leading > 0 ? "begins" : "ends", unicode::excerpt(spaces)));
    }
}

// Says what is wrong with a value that no message may quote.
std::string hidden_value_error(const ConfigKey& key, bool is_provided) {
    const std::string allowed = key.accepts != nullptr ? std::string(key.doc)
                                : key.allowed.empty() || key.type == KeyType::boolean
                                    ? range_text(key)
                                    : fmt::format("{}", fmt::join(key.allowed, ", "));
    return fmt::format("the value{} is not valid and is not shown; allowed: {}",
                       is_provided ? " from the config provider" : "", allowed);
}

std::string no_effect_warning(std::string_view where, std::string_view name, std::string_view why) {
    return fmt::format("{}: {} has no effect: {}", where, unicode::excerpt(name), why);
}

// Checks one entry and brings its value into the usual spelling; returns the text of an error, or nothing. Warnings are appended.
std::optional<std::string> judge(const ConfigKey& key, const Property& entry, ConfigValue& value,
                                 std::vector<std::string>& warnings) {
    auto read = read_value(key, value.text);
    if (!read) {
        return fmt::format(
            "{}: {}: {}", value.origin, key.name,
            value.is_secret ? hidden_value_error(key, entry.is_provided) : read.error().message);
    }
    value.text = std::move(*read);
    const bool is_default = key.default_value && *key.default_value == value.text;
    if (key.effect == KeyEffect::refused && !is_default) {
        return fmt::format("{}: {}: {}", value.origin, key.name, key.note);
    }
    if (key.effect == KeyEffect::no_effect && !is_default) {
        warnings.push_back(no_effect_warning(value.origin, key.name, key.note));
    }
    return std::nullopt;
}

}  // namespace

Result<std::string> read_value(const ConfigKey& key, std::string_view text) {
    std::string value = TRY(read_typed(key, text));
    if (key.accepts != nullptr && !key.accepts(value)) {
        return fail(Errc::invalid_argument,
                    fmt::format("'{}' is not allowed: {}", unicode::excerpt(text), key.doc));
    }
    return value;
}

Result<Config> Config::build(const ConfigSchema& schema, std::span<const ConfigSource> sources) {
    Config config;
    for (const ConfigKey& key : schema.keys) {
        if (key.default_value) {
            config.x_values[std::string(key.name)] = {std::string(*key.default_value),
                                                      std::string(kDefault)};
        }
    }
    TRY(config.take(schema, sources));
    return config;
}

Result<Config> Config::with(const ConfigSchema& schema, const ConfigSource& layer) const {
    Config config;
    config.x_values = x_values;
    TRY(config.take(schema, std::span(&layer, 1)));
    return config;
}

Status Config::take(const ConfigSchema& schema, std::span<const ConfigSource> sources) {
    std::map<std::string_view, const ConfigKey*> declared;
    for (const ConfigKey& key : schema.keys) {
        declared.emplace(key.name, &key);
    }
    std::vector<std::string> errors;
    for (const ConfigSource& source : sources) {
        for (const Property& entry : source.entries) {
            const auto known = declared.find(entry.key);
            // Numbers and names are read without the blanks that editors leave at the end of a line.
            ConfigValue value{std::string(java::trim(entry.value)), origin_of(source, entry)};
            const ConfigFamily* family = family_of(schema, entry.key);
            value.is_secret =
                is_secret(known == declared.end() ? nullptr : known->second, family, entry);
            if (source.origin.empty() && !entry.is_provided) {
                check_spelling(entry, value, x_warnings);
            }
            if (known != declared.end()) {
                if (auto error = judge(*known->second, entry, value, x_warnings)) {
                    errors.push_back(std::move(*error));
                }
            } else if (family != nullptr && family->effect == KeyEffect::refused) {
                errors.push_back(fmt::format("{}: {}: {}", value.origin, entry.key, family->note));
            } else if (family != nullptr && family->effect == KeyEffect::no_effect) {
                x_warnings.push_back(no_effect_warning(value.origin, entry.key, family->note));
            } else if (family == nullptr) {
                x_warnings.push_back(unknown_key_warning(schema, value.origin, entry.key));
                if (!schema.keep_unknown) {
                    continue;
                }
            }
            x_values[entry.key] = std::move(value);
        }
    }
    if (!errors.empty()) {
        return fail(Errc::invalid_argument, fmt::format("{}", fmt::join(errors, "\n")));
    }
    return {};
}

bool Config::has(std::string_view key) const {
    return x_values.contains(key);
}

bool Config::is_set(std::string_view key) const {
    const auto found = x_values.find(key);
    return found != x_values.end() && found->second.origin != kDefault;
}

const ConfigValue& Config::value(std::string_view key) const {
    const auto found = x_values.find(key);
    CHECK(found != x_values.end(),
          "asked for a configuration key that is neither set nor declared");
    return found->second;
}

const std::string& Config::text(std::string_view key) const {
    return value(key).text;
}

bool Config::boolean(std::string_view key) const {
    return text(key) == "true" || text(key) == "yes";
}

std::int32_t Config::int32(std::string_view key) const {
    const auto parsed = java::parse_int32(text(key));
    CHECK(parsed.has_value());
    return *parsed;
}

std::int64_t Config::int64(std::string_view key) const {
    const auto parsed = java::parse_int64(text(key));
    CHECK(parsed.has_value());
    return *parsed;
}

double Config::real(std::string_view key) const {
    const auto parsed = java::parse_double(text(key));
    CHECK(parsed.has_value());
    return *parsed;
}

std::vector<std::string> Config::list(std::string_view key) const {
    return java::list_elements(text(key));
}

std::map<std::string, ConfigValue> Config::family(std::string_view prefix) const {
    std::map<std::string, ConfigValue> members;
    for (auto at = x_values.lower_bound(prefix); at != x_values.end(); ++at) {
        if (!at->first.starts_with(prefix)) {
            break;
        }
        members.emplace(at->first.substr(prefix.size()), at->second);
    }
    return members;
}

std::string Config::to_string() const {
    std::string out;
    for (const auto& [key, value] : x_values) {
        fmt::format_to(std::back_inserter(out), "{}={}  # {}\n", unicode::visible(key),
                       value.is_secret ? "[hidden]" : unicode::visible(value.text), value.origin);
    }
    return out;
}

std::optional<std::string_view> nearest_name(std::string_view name,
                                             std::span<const std::string_view> candidates) {
    std::optional<std::string_view> best;
    std::size_t best_distance = name.size() / 3 + 1;
    for (const std::string_view candidate : candidates) {
        // The distance is at least the difference of the lengths, which costs nothing to compute.
        if (std::max(name.size(), candidate.size()) - std::min(name.size(), candidate.size()) >=
            best_distance) {
            continue;
        }
        const std::size_t distance = edit_distance(name, candidate);
        if (distance < best_distance) {
            best = candidate;
            best_distance = distance;
        }
    }
    return best;
}

std::string describe_keys(const ConfigSchema& schema) {
    std::string out;
    for (const ConfigKey& key : schema.keys) {
        fmt::format_to(std::back_inserter(out), "{}\n    {}\n    {}; default: {}\n", key.name,
                       key.doc, type_name(key.type), key.default_value.value_or("unset"));
        if (!key.note.empty()) {
            fmt::format_to(std::back_inserter(out), "    note: {}{}\n",
                           key.effect == KeyEffect::no_effect ? "has no effect: " : "", key.note);
        }
    }
    return out;
}

}  // namespace millrace
