#include "cli/container/mounted_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kDebeziumFile = "/kafka/config/server.properties";
// The settings by which the plan decides what runs. debezium/kafka overwrites them at every start,
// so its file holds those of an earlier container.
constexpr auto kPlanKeys = std::to_array<std::string_view>(
    {"zookeeper.connect", "listeners", "advertised.listeners", "broker.id", "node.id"});

std::string variable_of_key(std::string_view key) {
    std::string name = "KAFKA_";
    for (const char c : upper_case(key)) {
        name += c == '.' ? "_" : c == '_' ? "__" : c == '-' ? "___" : std::string(1, c);
    }
    return name;
}

// The broker reads the value of a variable like that of a property.
std::string as_variable(std::string_view value) {
    std::string escaped;
    for (const char c : java::trim(value)) {
        escaped.append(c == '\\' ? 2 : 1, c);
    }
    return escaped;
}

// A command line is visible to every process, and its values are not unescaped.
bool fits_command_line(const std::string& key, std::string_view value) {
    return !key.contains("password") && !key.contains("jaas") && !key.contains("secret") &&
           !key.ends_with(".key") && !value.contains('\\');
}

struct SettingsFile {
    std::string path;
    bool wins = false;  // over the variables, as in Bitnami's directory for mounted files
};

SettingsFile find_settings_file(const Container& container, Image image, Variables& variables) {
    const std::string own = take_variable(variables, "KAFKA_MOUNTED_CONF_DIR");
    const std::array<SettingsFile, 6> files{{
        {own.empty() ? "" : own + "/server.properties", true},
        {image == Image::debezium ? std::string(kDebeziumFile) : ""},
        {"/mnt/shared/config/server.properties"},
        {"/opt/kafka/config/server.properties"},
        {"/bitnami/kafka/config/server.properties", true},
        {"/opt/bitnami/kafka/config/server.properties"},
    }};
    const auto found = std::ranges::find_if(
        files, [&](const SettingsFile& file) { return container.mounts.contains(file.path); });
    return found == files.end() ? SettingsFile() : *found;
}

// Earlier Millrace images let the file win and the Java images let the variable win, so the data may
// have been kept under either value. The longer retention deletes nothing that one of them kept.
bool file_retains_longer(const Property& entry, std::string_view variable) {
    constexpr auto kKeys =
        std::to_array<std::string_view>({"log.retention.ms", "log.retention.minutes",
                                         "log.retention.hours", "log.retention.bytes"});
    const std::int64_t of_file = java::parse_int64(java::trim(entry.value)).value_or(0);
    const std::int64_t given = java::parse_int64(variable).value_or(-1);
    return std::ranges::count(kKeys, entry.key) > 0 && given >= 0 &&
           (of_file < 0 || of_file > given);
}

// Makes a setting of a file that the broker reads agree with the variable of the same setting.
Status reconcile_with_variable(const SettingsFile& file, const Property& entry,
                               Variables& variables, MountedSettings& mounted, Notices& notices) {
    const std::string name = variable_of_key(entry.key);
    const std::string value = as_variable(entry.value);
    if (entry.key == "broker.id") {
        mounted.broker_id = value;
    }
    if (has_value(variables, name) && variables[name] != value) {
        if (!file.wins && entry.key == "log.cleanup.policy") {
            return fail(Errc::invalid_argument,
                        fmt::format("{}={} contradicts {}={} in {}, and either could delete "
                                    "records; remove one of them",
                                    name, variables[name], entry.key, value, file.path));
        }
        if (!file.wins && fits_command_line(entry.key, variables[name]) &&
            !file_retains_longer(entry, variables[name])) {
            notices.push_back(fmt::format("{} overrides {} of {}", name, entry.key, file.path));
            mounted.arguments.insert(mounted.arguments.end(),
                                     {"--override", entry.key + "=" + variables[name]});
            return {};
        }
        notices.push_back(
            fmt::format("{}: no effect, because {} sets {}", name, file.path, entry.key));
        variables.erase(name);
    }
    if (std::ranges::count(kPlanKeys, entry.key) > 0) {
        set_default(variables, name, value);
    }
    return {};
}

}  // namespace

Result<MountedSettings> read_mounted_settings(const Container& container, Image image,
                                              Variables& variables, Notices& notices) {
    const SettingsFile file = find_settings_file(container, image, variables);
    MountedSettings mounted;
    if (file.path.empty()) {
        return mounted;
    }
    const std::string text = TRY(container.read_file(file.path));
    const auto entries =
        TRY(with_context(file.path, parse_properties(text), Errc::invalid_argument));
    const bool is_debeziums = file.path == kDebeziumFile;
    const bool is_kraft = has_value(variables, "KAFKA_PROCESS_ROLES") ||
                          std::ranges::any_of(entries, [](const Property& entry) {
                              return entry.key == "process.roles" && !entry.value.empty();
                          });
    if (!is_kraft && !is_debeziums) {
        mounted.arguments = {file.path};
    }
    for (const Property& entry : entries) {
        const std::string name = variable_of_key(entry.key);
        if (entry.key == "log.dirs") {
            mounted.log_directories = is_debeziums ? "" : java::trim(entry.value);
            if (file.wins) {
                variables.erase(name);
            }
        } else if (!mounted.arguments.empty()) {
            TRY(reconcile_with_variable(file, entry, variables, mounted, notices));
        } else if (file.wins) {
            variables[name] = as_variable(entry.value);
        } else if (!is_debeziums || (std::ranges::count(kPlanKeys, entry.key) == 0 &&
                                     entry.key != "process.roles")) {
            set_default(variables, name, as_variable(entry.value));
        }
    }
    return mounted;
}

}  // namespace millrace::cli
