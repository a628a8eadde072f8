#include "lib/java/config_providers.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <optional>

#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/log.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/java/java_pattern.h"

namespace millrace::kafka {
namespace {

using Path = std::filesystem::path;
using Settings = std::map<std::string, std::string, std::less<>>;
using Value = std::optional<std::string>;

constexpr std::string_view kProviders = "config.providers";
constexpr std::string_view kFile = "FileConfigProvider";
constexpr std::string_view kDirectory = "DirectoryConfigProvider";
constexpr std::string_view kEnvironment = "EnvVarConfigProvider";
constexpr std::array kClasses{kFile, kDirectory, kEnvironment};
constexpr std::string_view kAllowedPaths = "allowed.paths";
constexpr std::string_view kAllowedVariables = "allowlist.pattern";
constexpr std::size_t kProvidedBytesMax = 16 << 20;  // of all values together

struct Provider {
    std::string class_name;           // without its package
    std::string parameter_key;        // of the one parameter that its class has
    std::vector<Path> allowed_paths;  // empty: all paths
    std::optional<JavaPattern> allowed_variables;
};

std::unexpected<Error> wrong(std::string_view key, std::string_view why) {
    return fail(Errc::invalid_argument, fmt::format("{}: {}", unicode::excerpt(key), why));
}

// Resolves "." and ".." by the text alone, as Kafka does, and drops a slash at the end.
Path normalized(std::string_view text) {
    const Path path = Path(text).lexically_normal();
    return path.has_filename() ? path : path.parent_path();
}

Status read_parameter(Provider& provider, std::string_view value) {
    if (provider.class_name == kEnvironment) {
        Result<JavaPattern> pattern = JavaPattern::compile(value);
        if (!pattern) {
            return wrong(provider.parameter_key, pattern.error().message);
        }
        provider.allowed_variables = std::move(*pattern);
        return {};
    }
    for (const std::string_view path : java::parse_list(value)) {
        if (path.starts_with('/')) {
            provider.allowed_paths.push_back(normalized(path));
        } else if (!path.empty()) {
            return wrong(provider.parameter_key,
                         fmt::format("the path {} is not absolute", unicode::excerpt(path)));
        }
    }
    if (!value.empty() && provider.allowed_paths.empty()) {
        return wrong(provider.parameter_key, "the list has no path");
    }
    return {};
}

// Whether an unknown parameter is probably meant to limit what its provider may read.
bool resembles_limit(std::string_view parameter) {
    const std::vector<std::string_view> limits{kAllowedPaths, kAllowedVariables};
    return parameter.starts_with("allow") || nearest_name(parameter, limits).has_value();
}

// A misspelled limit is an error. Kafka ignores unknown parameters, so others get only a warning.
Result<Provider> read_provider(const Settings& settings, std::string_view name,
                               std::string_view class_name) {
    Provider provider{.class_name = std::string(class_name.substr(class_name.rfind('.') + 1))};
    if (std::ranges::find(kClasses, provider.class_name) == kClasses.end()) {
        return provider;  // refused when a value needs it
    }
    const std::string prefix = fmt::format("{}.{}.param.", kProviders, name);
    provider.parameter_key = fmt::format(
        "{}{}", prefix, provider.class_name == kEnvironment ? kAllowedVariables : kAllowedPaths);
    for (auto at = settings.lower_bound(prefix);
         at != settings.end() && at->first.starts_with(prefix); ++at) {
        if (at->first == provider.parameter_key) {
            TRY(read_parameter(provider, at->second));
            continue;
        }
        const std::string why = fmt::format("{} has no such parameter; allowed: {}",
                                            provider.class_name, provider.parameter_key);
        if (resembles_limit(std::string_view(at->first).substr(prefix.size()))) {
            return wrong(at->first, why);
        }
        log_warning("config", "{} has no effect: {}", unicode::excerpt(at->first), why);
    }
    return provider;
}

// Kafka leaves such a variable as it stands, where it may become somebody's password.
std::unexpected<Error> not_allowed(const Provider& provider, std::string_view what) {
    return fail(
        Errc::invalid_argument,
        fmt::format("{} is not allowed by {}", unicode::excerpt(what), provider.parameter_key));
}

// The path that the provider may open for this one.
Result<std::string> allowed_path(const Provider& provider, const std::string& text) {
    if (provider.allowed_paths.empty()) {
        return text;
    }
    const Path path = normalized(text);
    const auto contains_path = [&path](const Path& allowed) {
        return std::ranges::mismatch(allowed, path).in1 == allowed.end();
    };
    if (std::ranges::none_of(provider.allowed_paths, contains_path)) {
        return not_allowed(provider, "the path " + text);
    }
    return path.string();
}

class Resolver {
 public:
    explicit Resolver(const ValueSources& sources) : x_sources(sources) {}

    Status declare_providers(const Settings& settings) {
        const auto declared = settings.find(kProviders);
        if (declared == settings.end()) {
            return {};
        }
        for (const std::string_view name : java::parse_list(declared->second)) {
            const auto named = settings.find(fmt::format("{}.{}.class", kProviders, name));
            if (named != settings.end() && !named->second.empty() && !x_providers.contains(name)) {
                x_providers.emplace(name, TRY(read_provider(settings, name, named->second)));
            }
        }
        return {};
    }

    // Replaces the variables of the entry. What a provider gives is not searched for variables.
    Status resolve(Property& entry) {
        std::string resolved;
        std::string_view rest = entry.value;
        while (true) {
            const std::size_t open = rest.find("${");
            const std::size_t close = rest.find('}', open);
            if (close == std::string_view::npos) {
                break;
            }
            if (const Value value = TRY(look_up(rest.substr(open + 2, close - open - 2)))) {
                x_provided_bytes += value->size();
                if (x_provided_bytes > kProvidedBytesMax) {
                    return fail(Errc::too_large,
                                fmt::format("the config providers give more than {} MiB",
                                            kProvidedBytesMax >> 20));
                }
                resolved.append(rest.substr(0, open)).append(*value);
                entry.is_provided = true;
            } else {
                resolved.append(rest.substr(0, close + 1));
            }
            rest.remove_prefix(close + 1);
        }
        entry.value = resolved.append(rest);
        return {};
    }

 private:
    // The value of "provider:key" or "provider:path:key"; nullopt if there is none.
    Result<Value> look_up(std::string_view variable) {
        const std::size_t first = variable.find(':');
        const auto found = x_providers.find(variable.substr(0, first));
        if (first == std::string_view::npos || found == x_providers.end()) {
            return std::nullopt;
        }
        const Provider& provider = found->second;
        const std::string_view rest = variable.substr(first + 1);
        const std::size_t second = rest.find(':');
        const std::string path(second == std::string_view::npos ? "" : rest.substr(0, second));
        const std::string key(second == std::string_view::npos ? rest : rest.substr(second + 1));
        if (provider.class_name == kEnvironment) {
            return from_environment(provider, key);
        }
        if (provider.class_name != kFile && provider.class_name != kDirectory) {
            // Otherwise the variable itself would become the value, and perhaps a password.
            return fail(Errc::unsupported,
                        fmt::format("the provider {} is a Java class, which cannot be loaded; "
                                    "built in: Kafka's {}",
                                    provider.class_name, fmt::join(kClasses, ", ")));
        }
        if (path.empty()) {
            return std::nullopt;
        }
        return provider.class_name == kFile
                   ? from_properties(TRY(allowed_path(provider, path)), key)
                   : from_whole_file(TRY(allowed_path(provider, path + "/" + key)));
    }

    Result<Value> from_environment(const Provider& provider, const std::string& name) const {
        if (provider.allowed_variables && !TRY(provider.allowed_variables->matches(name))) {
            return not_allowed(provider, "the environment variable " + name);
        }
        return optional_value(x_sources.environment, name);
    }

    Result<Value> from_whole_file(const std::string& path) const {
        Result<std::string> text = decode_saved_text(TRY(x_sources.read_file(path)));
        if (!text) {
            return wrong(path, text.error().message);
        }
        return std::move(*text);
    }

    Result<Value> from_properties(const std::string& path, const std::string& key) {
        const auto [file, is_unread] = x_files.try_emplace(path);
        if (is_unread) {
            auto properties = parse_properties(TRY(x_sources.read_file(path)));
            if (!properties) {
                return wrong(path, properties.error().message);
            }
            for (Property& property : *properties) {
                file->second.emplace(std::move(property.key), std::move(property.value));
            }
        }
        return optional_value(file->second, key);
    }

    const ValueSources& x_sources;
    std::map<std::string, Provider, std::less<>> x_providers;
    std::map<std::string, Settings> x_files;  // each properties file is read once
    std::size_t x_provided_bytes = 0;
};

// Replaces the word wherever it is not a part of a longer word or of a key. Case is ignored,
// because listener names are shown in upper case.
void hide_word(std::string& message, std::string_view word) {
    constexpr std::string_view kHidden = "[hidden]";
    const auto continues_word = [&message](std::size_t at) {
        return at < message.size() &&
               (std::isalnum(static_cast<unsigned char>(message[at])) != 0 || message[at] == '.');
    };
    for (std::size_t at = 0; !word.empty() && at + word.size() <= message.size(); ++at) {
        if (java::equals_ignoring_case(std::string_view(message).substr(at, word.size()), word) &&
            !continues_word(at - 1) && !continues_word(at + word.size())) {
            message.replace(at, word.size(), kHidden);
            at += kHidden.size() - 1;
        }
    }
}

}  // namespace

Status resolve_variables(std::span<ConfigSource> layers, const ValueSources& sources) {
    Settings settings;
    for (const ConfigSource& layer : layers) {
        for (const Property& entry : layer.entries) {
            if (entry.key.starts_with(kProviders)) {
                settings[entry.key] = java::trim(entry.value);
            }
        }
    }
    Resolver resolver(sources);
    TRY(resolver.declare_providers(settings));
    for (ConfigSource& layer : layers) {
        for (Property& entry : layer.entries) {
            TRY(with_context(entry.key, resolver.resolve(entry)));
        }
    }
    return {};
}

std::string hide_provided_values(std::string message, std::span<const ConfigSource> layers) {
    constexpr std::size_t kPartBytesMin = 3;  // shorter parts would hide line numbers
    for (const ConfigSource& layer : layers) {
        for (const Property& entry : layer.entries) {
            // No message quotes these, and hiding the words that equal one would give it away.
            if (!entry.is_provided || entry.key.ends_with("password") ||
                entry.key.ends_with("secret") || entry.key.ends_with("keystore.key") ||
                entry.key.ends_with("jaas.config")) {
                continue;
            }
            const std::string_view value = java::trim(entry.value);
            if (value.size() >= kPartBytesMin) {
                hide_word(message, value);
            }
            for (const std::string& part : words_of(value, ",:;/= \t\r\n")) {
                if (part.size() >= kPartBytesMin) {
                    hide_word(message, part);
                }
            }
        }
    }
    return message;
}

}  // namespace millrace::kafka
