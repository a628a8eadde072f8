#include "cli/kafka/admin/group_options.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

constexpr std::array<std::string_view, 5> kGroupActions{"list", "describe", "delete",
                                                        "reset-offsets", "delete-offsets"};

std::optional<std::string> reset_misuse(const Options& options,
                                        std::span<const std::string_view> scenarios) {
    if (options.has("dry-run") && options.has("execute")) {
        return "Option [reset-offsets] only accepts one of [execute] and [dry-run]";
    }
    const auto given = given_options(options, scenarios);
    if (given.size() > 1) {
        return not_together(given[0], given[1]);
    }
    if (given.empty()) {
        return fmt::format("Option '[reset-offsets]' requires one of the following scenarios: [{}]",
                           fmt::join(scenarios, "], ["));
    }
    if (!options.has("all-topics") && !options.has("topic") && !options.has("from-file")) {
        return "One of the reset scopes should be defined: --all-topics, --topic.";
    }
    return std::nullopt;
}

}  // namespace

std::optional<std::string> group_tool_misuse(const Options& options,
                                             std::span<const std::string_view> scenarios) {
    const auto actions = given_options(options, kGroupActions);
    if (actions.size() != 1) {
        return "Command must include exactly one action: --list, --describe, --delete, "
               "--reset-offsets, --delete-offsets";
    }
    const std::string_view action = actions.front();
    if (options.has("group") && (options.has("all-groups") || action == "list")) {
        return not_together("group", action == "list" ? "list" : "all-groups");
    }
    if (options.has("topic") && (action == "list" || action == "describe")) {
        return not_together("topic", action);
    }
    if (options.has("topic") && action == "delete") {
        return "The consumer does not support topic-specific offset deletion from a consumer group.";
    }
    if (action == "delete-offsets" && (!options.has("group") || !options.has("topic"))) {
        return "Option [delete-offsets] takes the following options: [group], [topic]";
    }
    if (action != "list" && !options.has("group") && !options.has("all-groups")) {
        return fmt::format("Option [{}] takes one of these options: [group], [all-groups]", action);
    }
    const std::array<std::string_view, 3> views{"members", "offsets", "state"};
    if (action == "describe" && given_options(options, views).size() > 1) {
        return "Option [describe] takes at most one of these options: [members], [offsets], [state]";
    }
    return action == "reset-offsets" ? reset_misuse(options, scenarios) : std::nullopt;
}

Result<std::vector<std::string>> known_names(std::string_view text, std::string_view kind,
                                             std::span<const std::string_view> known) {
    std::vector<std::string> names;
    for (const std::string_view word : java::parse_list(text)) {
        const auto found = std::ranges::find_if(known, [word](std::string_view name) {
            return java::equals_ignoring_case(name, word);
        });
        if (found == known.end()) {
            return invalid("Invalid {0} list '{1}'. Valid {0}s are: {2}", kind, text,
                           fmt::join(known, ", "));
        }
        names.emplace_back(*found);
    }
    return names;
}

}  // namespace millrace::cli
