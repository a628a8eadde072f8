#include "cli/frame/profiles.h"

#include <fmt/format.h>

#include <array>
#include <filesystem>

#include "cli/frame/input_file.h"
#include "cli/frame/server_process.h"
#include "lib/base/collections.h"
#include "lib/base/saved_text.h"
#include "lib/base/unicode.h"
#include "lib/java/config_providers.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/program.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kProfileSuffix = ".properties";

using KeyName = std::pair<std::string_view, std::string_view>;
constexpr std::array kForeignKeys{
    KeyName{"brokers", "bootstrap.servers"},
    KeyName{"metadata.broker.list", "bootstrap.servers"},
    KeyName{"user", "sasl.username"},
    KeyName{"pass", "sasl.password"},
    KeyName{"sasl.mechanisms", "sasl.mechanism"},
    KeyName{"tls.ca", "ssl.truststore.location"},
    KeyName{"ssl.ca.location", "ssl.truststore.location"},
    KeyName{"tls.cert", "ssl.certificate.location"},
    KeyName{"tls.key", "ssl.key.location"},
    KeyName{"registry.hosts", "schema.registry.url"},
};

// Gives the key its usual name. Returns false if it cannot be the key of a client property.
bool normalize_key(Property& entry) {
    if (entry.key == "registry.hosts" && !entry.value.contains("://")) {
        entry.value.insert(0, "http://");
    }
    if (const KeyName* const known = find_by(kForeignKeys, entry.key, &KeyName::first)) {
        entry.key = known->second;
    }
    return entry.key.contains('.') || entry.key == "acks" || entry.key == "retries";
}

// Takes bootstrap.servers from the entries, unless the cluster is known already.
Status take_brokers(Options& options, std::vector<Property> entries, const std::string& origin) {
    std::array layers{ConfigSource{.name = origin, .entries = std::move(entries)}};
    TRY(kafka::resolve_variables(layers, {read_text_file, runtime::read_environment()}));
    std::ranges::reverse(layers[0].entries);  // the last one counts
    if (const auto* const found = find_by(layers[0].entries, "bootstrap.servers", &Property::key)) {
        options.offer_cluster(unicode::trim_spaces(found->value), origin);
    }
    return {};
}

bool is_open_to_others(const std::string& path) {
    using enum std::filesystem::perms;
    std::error_code ignored;
    return (std::filesystem::status(path, ignored).permissions() & (group_all | others_all)) !=
           none;
}

Status take_profile(const Usage& usage, Options& options, const std::string& name) {
    TRY(check_profile_exists(name));
    const std::string path = profile_path(name);
    if (is_open_to_others(path) && is_open_to_others(profile_directory())) {
        fmt::print(stderr, "WARNING: Other users may read this profile. Run: chmod 600 {}\n", path);
    }
    TRY(take_brokers(options, TRY(read_client_file(path)), "the profile " + name));
    if (!options.has("bootstrap-server")) {
        return fail(Errc::invalid_argument, path + ": the profile has no bootstrap.servers");
    }
    if (const auto key = original_name(usage, "command-config"); !options.has(key)) {
        options.set(key, {path});
    }
    return {};
}

}  // namespace

Status resolve_cluster(const Usage& usage, Options& options) {
    const auto is_known = [&options] { return options.has("bootstrap-server"); };
    TRY(take_brokers(options, TRY(read_client_pairs(options.all("config-opt"))), ""));
    if (const auto name = options.text("profile")) {
        return take_profile(usage, options, *name);
    }
    // A pipe can be read only once, and that is left to the command.
    const auto file = options.text(original_name(usage, "command-config"));
    if (file && !is_known()) {
        if (std::error_code ignored; std::filesystem::is_fifo(*file, ignored)) {
            return fail(Errc::invalid_argument, *file + " is a pipe, so give --bootstrap-server");
        }
        TRY(take_brokers(options, TRY(read_client_file(*file)), *file));
    }
    for (const char* const variable : {"MILLRACE_BOOTSTRAP_SERVER", "MILLRACE_BROKERS"}) {
        if (const std::string value = from_environment(variable); !value.empty()) {
            options.offer_cluster(value, variable);
        }
    }
    if (is_known()) {
        return {};
    }
    if (const std::string name = TRY(current_profile()); !name.empty()) {
        return take_profile(usage, options, name);
    }
    // The other commands would wait a minute for a broker, so they ask for an address instead.
    if (usage.is_everyday || EventRunner().can_connect({"127.0.0.1", 9092}, 1s)) {
        options.offer_cluster(kDefaultBrokers, kDefaultCluster);
    } else {
        fmt::print(stderr, "No profile is in use, and nothing listens at {}.\n", kDefaultBrokers);
    }
    return {};
}

std::string cluster_name(const Options& options) {
    const std::string& origin = options.cluster_origin();
    return unicode::visible(options.text_or("bootstrap-server", "") +
                            (origin.empty() ? "" : " (" + origin + ")"));
}

std::string profile_directory() {
    return from_environment("XDG_CONFIG_HOME", from_environment("HOME") + "/.config") +
           "/millrace/profiles";
}

std::string profile_path(std::string_view name) {
    return fmt::format("{}/{}{}", profile_directory(), name, kProfileSuffix);
}

std::string current_profile_path() {
    return profile_directory() + "/current";
}

bool is_profile_file(std::string_view path) {
    return path.starts_with(profile_directory() + "/");
}

std::vector<std::string> profile_names() {
    const auto listed = runtime::make_posix_file_system()->list(profile_directory());
    std::vector<std::string> names;
    for (const auto& entry : listed.value_or(std::vector<runtime::DirectoryEntry>())) {
        if (entry.name.ends_with(kProfileSuffix)) {
            names.push_back(entry.name.substr(0, entry.name.size() - kProfileSuffix.size()));
        }
    }
    return names;
}

Status check_profile_exists(const std::string& name) {
    const std::vector<std::string> names = profile_names();
    if (std::ranges::count(names, name) > 0) {
        return {};
    }
    return fail(Errc::not_found,
                fmt::format("there is no profile '{}' in {}{}", unicode::excerpt(name),
                            profile_directory(), suggestion(name, names)));
}

Result<std::string> current_profile() {
    std::string name = from_environment("MILLRACE_PROFILE");
    if (!name.empty() || !runtime::make_posix_file_system()->exists(current_profile_path())) {
        return name;
    }
    return parse_input_file(current_profile_path(), decode_saved_value);
}

Result<std::vector<Property>> read_client_file(const std::string& path) {
    std::vector<Property> entries = TRY(parse_input_file(path, parse_properties));
    for (Property& entry : entries) {
        if (!normalize_key(entry) && (entry.value.empty() || is_profile_file(path))) {
            return fail(Errc::malformed,
                        fmt::format("{}: line {}: this is no client property; write key=value, and "
                                    "end a line that goes on with a backslash",
                                    path, entry.line));
        }
    }
    return entries;
}

Result<std::vector<Property>> read_client_pairs(const std::vector<std::string>& pairs) {
    std::vector<Property> entries;
    for (const std::string& pair : pairs) {
        auto [key, value] = split_pair(pair);
        entries.push_back({std::move(key), std::move(value)});
        if (!pair.contains('=') || !normalize_key(entries.back())) {
            return fail(Errc::invalid_argument,
                        fmt::format("client property number {} is not known, or not of the form "
                                    "key=value, as in -X security.protocol=SSL",
                                    entries.size()));
        }
    }
    return entries;
}

}  // namespace millrace::cli
