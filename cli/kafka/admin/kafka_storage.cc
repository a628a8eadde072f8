// kafka-storage.sh: cluster ids, and what the log directories of a broker say about themselves.
#include <fmt/format.h>

#include <array>
#include <filesystem>
#include <map>
#include <set>

#include "broker/journal/journal_directory.h"
#include "cli/frame/input_file.h"
#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/java/config_providers.h"
#include "lib/kafka/uuid.h"
#include "lib/runtime/program.h"

namespace millrace::cli {
namespace {

constexpr Option format_option(std::string_view name, std::string_view value, char letter) {
    return {.name = name,
            .value = value,
            .doc = "No effect: an option of format, which is for KRaft.",
            .repeatable = true,
            .letter = letter};
}
constexpr std::array kStorageOptions{
    Option{.name = "config",
           .value = "file",
           .doc = "The broker's configuration file.",
           .letter = 'c'},
    format_option("cluster-id", "id", 't'),
    format_option("add-scram", "credential", 'S'),
    format_option("ignore-formatted", "", 'g'),
    format_option("release-version", "version", 'r'),
    format_option("feature", "name=level", 'f'),
    format_option("standalone", "", 's'),
    format_option("no-initial-controllers", "", 'N'),
    format_option("initial-controllers", "list", 'I'),
};
constexpr Usage kStorageUsage{
    .program = "kafka-storage.sh",
    .summary =
        "Shows the log directories of a broker, or prints a random UUID. In ZooKeeper mode a\n"
        "broker formats its directories itself, so format only says what to do.",
    .options = kStorageOptions,
    .operands = "info|format|random-uuid",
    .examples = "  kafka-storage.sh info --config config/server.properties\n",
    .misuse = exit_failed,
};

using MetaProperties = std::map<std::string, std::string>;

Result<MetaProperties> read_entries(const std::string& path) {
    auto parsed = TRY(parse_input_file(path, [](std::string_view text) {
        return parse_properties(broker::journal::without_mark(text));
    }));
    std::array layers{ConfigSource{.name = path, .entries = std::move(parsed), .origin = ""}};
    TRY(kafka::resolve_variables(layers, {read_text_file, runtime::read_environment()}));
    MetaProperties entries;
    for (const Property& entry : layers.front().entries) {
        entries[entry.key] = java::trim(entry.value);
    }
    return entries;
}

bool is_for_kraft(const MetaProperties& settings) {
    return !value_or(settings, "process.roles", "").empty();
}

std::set<std::string> log_directories(const MetaProperties& settings) {
    const std::string list =
        value_or(settings, "log.dirs", value_or(settings, "log.dir", "/tmp/kafka-logs")) + "," +
        value_or(settings, "metadata.log.dir", "");
    return to_set<std::string>(java::list_elements(list));
}

// The known keys of a meta.properties file. The error is the problem to show.
Result<MetaProperties> read_metadata(const std::filesystem::path& directory) {
    const std::string path = (directory / "meta.properties").string();
    auto entries = read_entries(path);
    if (!entries) {
        return fail(entries.error().code,
                    entries.error().code == Errc::not_found
                        ? fmt::format("{} is not formatted.", directory.string())
                        : fmt::format("Error loading {}: {}", path, entries.error().message));
    }
    const std::string version = entries->try_emplace("version", "0").first->second;
    if (version != "0" && version != "1") {
        return fail(Errc::malformed,
                    fmt::format("Error loading {}: Unknown meta.properties version number {}", path,
                                version));
    }
    std::erase_if(*entries, [&version](const auto& entry) {
        const std::string& key = entry.first;
        return key != "version" && key != "cluster.id" && key != "directory.id" &&
               key != (version == "0" ? "broker.id" : "node.id");
    });
    return entries;
}

struct StorageInfo {
    std::vector<std::string> directories;
    std::optional<MetaProperties> metadata;  // of the first directory that has some
    std::vector<std::string> problems;
};

void inspect(const std::string& directory, StorageInfo& info) {
    std::error_code error;
    if (!std::filesystem::is_directory(directory, error)) {
        const bool exists = std::filesystem::exists(directory, error);
        info.problems.push_back(directory + (exists ? " is not a directory" : " does not exist"));
        return;
    }
    info.directories.push_back(directory);
    auto metadata = read_metadata(directory);
    const auto differs = [&](const std::string& key) {
        return value_or(*metadata, key, "") != value_or(*info.metadata, key, "");
    };
    if (!metadata) {
        info.problems.push_back(metadata.error().message);
    } else if (!info.metadata) {
        info.metadata = std::move(*metadata);
    } else if (differs("cluster.id")) {
        info.problems.emplace_back("Mismatched cluster IDs between storage directories.");
    } else if (differs("broker.id") || differs("node.id")) {
        info.problems.emplace_back("Mismatched node IDs between storage directories.");
    }
}

void print_list(const std::vector<std::string>& lines, std::string_view one,
                std::string_view many) {
    if (!lines.empty()) {
        fmt::print("Found {}:\n  {}\n\n", lines.size() == 1 ? one : many, fmt::join(lines, "\n  "));
    }
}

int print_info(const MetaProperties& settings) {
    const std::set<std::string> directories = log_directories(settings);
    if (directories.empty()) {
        fmt::print("No directories specified.\n");
        return exit_ok;
    }
    StorageInfo info;
    for (const std::string& directory : directories) {
        inspect(directory, info);
    }
    print_list(info.directories, "log directory", "log directories");
    if (info.metadata) {
        std::vector<std::string> pairs;
        for (const auto& [key, value] : *info.metadata) {
            pairs.push_back(fmt::format("{}={}", key, value));
        }
        fmt::print("Found metadata: {{{}}}\n\n", fmt::join(pairs, ", "));
        if (is_for_kraft(settings) != (info.metadata->at("version") == "1")) {
            info.problems.emplace_back(
                is_for_kraft(settings)
                    ? "The kafka configuration file appears to be for a cluster in KRaft mode, but "
                      "the directories are formatted for legacy mode."
                    : "The kafka configuration file appears to be for a legacy cluster, but the "
                      "directories are formatted for a cluster in KRaft mode.");
        }
    }
    print_list(info.problems, "problem", "problems");
    return info.problems.empty() ? exit_ok : exit_failed;
}

int explain_format(std::string_view reason) {
    fmt::print(stderr, "{}\n", reason);
    fmt::print(stderr,
               "Skip this step: a broker formats its log directories when it first starts. Run "
               "zookeeper-server-start.sh and then kafka-server-start.sh, or 'millrace dev' for "
               "both.\n");
    return exit_failed;
}

}  // namespace

int kafka_storage(const Invocation& invocation) {
    const auto options = read_options(kStorageUsage, invocation);
    if (!options) {
        return options.error();
    }
    const std::string action = sole_operand(*options);
    if (action == "random-uuid") {
        EventRunner runner;
        fmt::print("{}\n", kafka::Uuid::make(runner.loop().random()).to_string());
        return exit_ok;
    }
    if (action != "info" && action != "format") {
        return misuse_error(invocation,
                            "Exactly one command is required: info, format or random-uuid.");
    }
    if (!options->has("config")) {
        return misuse_error(invocation, "argument --config/-c is required");
    }
    const auto settings = read_entries(*options->text("config"));
    if (action == "info") {
        return settings ? print_info(*settings) : failure(invocation, settings.error().message);
    }
    if (!settings) {
        return explain_format(settings.error().message);
    }
    return explain_format(
        is_for_kraft(*settings)
            ? "The kafka configuration file is for KRaft mode (process.roles), and Millrace runs in "
              "ZooKeeper mode. Use a file with zookeeper.connect, such as config/server.properties."
            : "The kafka configuration file appears to be for a legacy cluster. Formatting is only "
              "supported for clusters in KRaft mode.");
}

}  // namespace millrace::cli
