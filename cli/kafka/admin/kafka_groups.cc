// kafka-groups.sh: lists the groups of every type (Kafka's GroupsCommand).
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/group_admin.h"
#include "cli/kafka/admin/group_options.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

constexpr std::array kListingOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"list", "", "List the groups."},
    Option{"group-type", "type", "Only groups of this type: classic, consumer, share or streams."},
    Option{"protocol", "name", "Only groups with this protocol type, such as consumer or connect."},
    Option{"consumer", "", "Only consumer groups, with either protocol."},
    Option{"share", "", "Only share groups."},
    Option{"streams", "", "Only streams groups, which Millrace's brokers do not have."},
};
constexpr Usage kListingUsage{
    .program = "kafka-groups.sh",
    .summary = "Lists the groups of every type.",
    .options = kListingOptions,
    .operands = "",
    .examples = "  kafka-groups.sh --bootstrap-server localhost:9092 --list\n",
    .misuse = exit_failed,
};

std::optional<std::string> listing_misuse(const Options& options) {
    if (!options.has("list")) {
        return "Command must include exactly one action: --list.";
    }
    constexpr std::array<std::string_view, 4> kTypes{"classic", "consumer", "share", "streams"};
    const std::string type = options.text_or("group-type", "classic");
    if (!known_names(type, "type", kTypes) || type.empty() || type.contains(',')) {
        return "--group-type must be a valid group type.";
    }
    return conflicting_option(options, "consumer", "group-type,protocol,share,streams")
        .or_else(
            [&] { return conflicting_option(options, "share", "group-type,protocol,streams"); })
        .or_else([&] { return conflicting_option(options, "streams", "group-type,protocol"); });
}

bool is_listed(const GroupListing& group, const Options& options) {
    if (options.has("consumer")) {
        return group.is_of_consumers();
    }
    const std::string type = options.has("share")     ? "share"
                             : options.has("streams") ? "streams"
                                                      : options.text_or("group-type", group.type);
    return java::equals_ignoring_case(type, group.type) &&
           options.text_or("protocol", group.protocol) == group.protocol;
}

Status print_all_groups(AdminSession& session, const Options& options) {
    std::vector<GroupListing> groups = TRY(list_groups(session));
    std::erase_if(groups, [&](const GroupListing& group) { return !is_listed(group, options); });
    std::size_t width = 20;
    for (const GroupListing& group : groups) {
        width = std::max({width, group.group.size(), group.protocol.size()});
    }
    constexpr std::string_view kForm = "{1:<{0}} {2:<{0}} {3:<{0}}{4}\n";
    fmt::print(kForm, width, "GROUP", "TYPE", "PROTOCOL", "");
    for (const GroupListing& group : groups) {
        fmt::print(kForm, width, group.group, group.type, group.protocol, " ");
    }
    return {};
}

}  // namespace

int kafka_groups(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kListingUsage,
                                       .required = "bootstrap-server",
                                       .misuse = listing_misuse,
                                       .run = print_all_groups,
                                       .error_prefix = "Error while executing groups command : ",
                                       .error_stream = stdout});
}

}  // namespace millrace::cli
