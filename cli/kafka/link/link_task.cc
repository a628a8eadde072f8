#include "cli/kafka/link/link_task.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/collections.h"
#include "lib/base/config.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/java/java_pattern.h"

namespace millrace::cli {
namespace {

constexpr std::array kLinkOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers of the cluster that holds the copy."},
    Option{"command-config", "file", "Client properties for that cluster."},
    Option{"source", "host:port,...", "The brokers of the cluster to copy from."},
    Option{"source-config", "file",
           "Client properties for the source. Key stores and trust stores are read on this "
           "machine. Its bootstrap.servers counts if --source is not given."},
    Option{"topics", "pattern",
           "The topics to copy: a regular expression, in which a comma means \"or\". With other "
           "actions than create and update: only these topics of the link.",
           true},
    other_spelling("topic", "topics"),
    Option{"exclude-topics", "pattern", "The topics to leave out.", true},
    Option{"no-schemas", "", "Leave out _schemas, which is otherwise copied with any --topics."},
    Option{"groups", "pattern", "The groups whose offsets are copied; default: none.", true},
    other_spelling("group", "groups"),
    Option{"acls", "", "Copy ACLs too."},
    Option{"quotas", "", "Copy client quotas too."},
    Option{"rate", "bytes", "The most bytes per second for the whole link; default: no limit."},
    Option{"connections", "count", "Connections from each broker to each broker of the source."},
    Option{"replication-factor", "count", "The replication factor of the copies."},
    Option{"keep-log-start", "", "Keep the records that the source deletes."},
    Option{"reverse", "", "Attach the topics that exist here, as on the way back to a site."},
    Option{"quiet-time", "ms",
           "How long the source must stand still before a promotion completes; default: 3000."},
    Option{"partitions", "", "With status: show every partition."},
    Option{"json", "", "With status: print JSON, in which null means unknown."},
    Option{"wait", "", "With status: wait for all records and positions."},
    Option{"timeout", "seconds",
           "With promote, failover, detach and status --wait: stop waiting after this time, and "
           "exit with status 1. The brokers go on."},
    Option{"set-aside-tail", "", "Set aside the records that the source does not have."},
    Option{"skip-lost", "",
           "Restart the copy where the source's log begins. With create and update: always."},
    Option{"accept-gaps", "", "With resume: go on although tombstones or markers may be missing."},
    Option{"copy-anew", "", "With resume: delete the topics here, and copy them again."},
};
constexpr Usage kLinkUsage{
    .program = "millrace link",
    .summary =
        "Copies topics from another Kafka cluster with their offsets, and moves clients over.\n\n"
        "Actions:\n"
        "  create     Start copying. It needs --source and --topics.\n"
        "  update     Replace all settings of a link. It takes the options of create.\n"
        "  status     Show the state, the lag and the time left. Without a name, of all links.\n"
        "  pause      Stop copying until the link is resumed.\n"
        "  resume     Go on after a pause or a stop, or call off a promotion that still waits.\n"
        "  check      Try a promotion: list what blocks it, what is copied and what is not.\n"
        "  attach     Compare existing topics with the source, and make them mirrors.\n"
        "  detach     Take topics out of the link. They stay, and accept writes.\n"
        "  promote    Wait until nothing is missing, and then accept writes here.\n"
        "  failover   Accept writes here at once, without the source.\n"
        "  copy-back  After a promotion, write the newer records to the source at their offsets.\n"
        "  delete     Remove a link that has no mirror topics any more.",
    .options = kLinkOptions,
    .operands = "<action> [<name>]",
    .examples =
        "  millrace link create old --bootstrap-server new:9092 --source old:9092 --topics '.*' "
        "--groups '.*'\n"
        "  millrace link status old --bootstrap-server new:9092 --wait\n"
        "  millrace link promote old --bootstrap-server new:9092\n",
    .misuse = exit_failed,
};

struct VerbRow {
    std::string_view word;
    LinkVerb verb;
    std::string_view options;  // those that it takes besides the connection, separated by commas
};
constexpr std::string_view kSettingOptions =
    "source,source-config,topics,groups,acls,quotas,rate,connections,replication-factor,"
    "keep-log-start,reverse,quiet-time,exclude-topics,no-schemas,set-aside-tail,skip-lost";
constexpr std::array kVerbs{
    VerbRow{"create", LinkVerb::create, kSettingOptions},
    VerbRow{"update", LinkVerb::update, kSettingOptions},
    VerbRow{"status", LinkVerb::status, "partitions,json,wait,timeout"},
    VerbRow{"pause", LinkVerb::pause, ""},
    VerbRow{"resume", LinkVerb::resume, "topics,set-aside-tail,skip-lost,accept-gaps,copy-anew"},
    VerbRow{"check", LinkVerb::check, ""},
    VerbRow{"attach", LinkVerb::attach, "topics,set-aside-tail"},
    VerbRow{"detach", LinkVerb::detach, "topics,timeout"},
    VerbRow{"promote", LinkVerb::promote, "topics,timeout"},
    VerbRow{"failover", LinkVerb::failover, "topics,timeout"},
    VerbRow{"copy-back", LinkVerb::copy_back, "source,source-config,topics"},
    VerbRow{"delete", LinkVerb::remove, ""},
};

const VerbRow* verb_named(std::string_view word) {
    const bool is_status = word == "list" || word == "describe";
    return find_by(kVerbs, is_status ? "status" : word, &VerbRow::word);
}

// Takes the action out of the operands. The name may stand before it.
Result<const VerbRow*> take_verb(std::vector<std::string>& operands) {
    const auto found = std::ranges::find_if(operands, verb_named);
    if (found != operands.end()) {
        const VerbRow* const row = verb_named(*found);
        operands.erase(found);
        return row;
    }
    const auto words = to_vector<std::string_view>(kVerbs, &VerbRow::word);
    if (operands.empty()) {
        return invalid("An action is needed: {}.", fmt::join(words, ", "));
    }
    const std::string word = unicode::excerpt(operands.front());
    if (const auto nearest = nearest_name(word, words)) {
        return invalid("There is no action '{}'; did you mean {}?", word, *nearest);
    }
    return invalid("There is no action '{}'. The actions are {}.", word, fmt::join(words, ", "));
}

Status check_taken(const Options& options, const VerbRow& row) {
    const std::vector<std::string_view> taken = java::parse_list(row.options);
    for (const Option& option : std::span(kLinkOptions).subspan(2)) {
        if (options.has(option.name) && std::ranges::count(taken, option.name) == 0) {
            return invalid("{} cannot be used with {}.", options.spelling(option.name), row.word);
        }
    }
    return {};
}

// Empty if the option is absent. An empty value is refused, because it would mean all topics.
Result<std::string> pattern_of(const Options& options, std::string_view name) {
    const std::vector<std::string> parts = options.all(name);
    for (const std::string& part : parts) {
        if (trim_text(part, " \"'").empty() || !kafka::topic_filter(part)) {
            return invalid(
                "{} takes a regular expression, such as 'orders.*' or '.*' for all, not '{}'.",
                options.spelling(name), unicode::excerpt(part));
        }
    }
    return fmt::to_string(fmt::join(parts, ","));
}

Result<kafka::LinkRemedy> remedy_of(const Options& options, LinkVerb verb) {
    using kafka::LinkRemedy;
    LinkRemedy chosen = LinkRemedy::none;
    for (const auto& [name, remedy] : {std::pair("set-aside-tail", LinkRemedy::set_aside_tail),
                                       std::pair("skip-lost", LinkRemedy::skip_lost),
                                       std::pair("accept-gaps", LinkRemedy::accept_gaps),
                                       std::pair("copy-anew", LinkRemedy::copy_anew)}) {
        if (!options.has(name) || (remedy == LinkRemedy::skip_lost && verb != LinkVerb::resume)) {
            continue;
        }
        if (std::exchange(chosen, remedy) != LinkRemedy::none) {
            return invalid(
                "Give only one of --set-aside-tail, --skip-lost, --accept-gaps and --copy-anew.");
        }
        if (!options.has("topics")) {
            return invalid("--{} changes the copy, so it needs --topics.", name);
        }
    }
    return chosen;
}

Result<LinkSettings> settings_of(const Options& options, const std::string& topics) {
    namespace key = kafka::link_setting;
    if (!options.has("source") && !options.has("source-config")) {
        return invalid("--source is needed: the brokers of the cluster to copy from.");
    }
    if (topics.empty()) {
        return invalid("--topics is needed: the topics to copy, or '.*' for all.");
    }
    LinkSettings settings;
    settings.emplace(key::kTopics, topics);
    if (options.has("exclude-topics")) {
        settings.emplace(key::kExcludedTopics, TRY(pattern_of(options, "exclude-topics")));
    }
    if (options.has("groups")) {
        settings.emplace(key::kGroups, TRY(pattern_of(options, "groups")));
    }
    for (const auto& [name, setting, value] :
         {std::tuple("acls", key::kAcls, "true"), std::tuple("quotas", key::kQuotas, "true"),
          std::tuple("reverse", key::kReverse, "true"),
          std::tuple("skip-lost", key::kSkipLost, "true"),
          std::tuple("no-schemas", key::kSchemas, "false"),
          std::tuple("keep-log-start", key::kFollowLogStart, "false")}) {
        if (options.has(name)) {
            settings.emplace(setting, value);
        }
    }
    // The brokers know the upper limits.
    for (const auto& [name, setting, least] :
         {std::tuple("rate", key::kRate, 1), std::tuple("connections", key::kConnections, 1),
          std::tuple("replication-factor", key::kReplicationFactor, 1),
          std::tuple("quiet-time", key::kQuietTime, 0)}) {
        if (const auto number = TRY(options.number(name, least, INT64_MAX))) {
            settings.emplace(setting, std::to_string(*number));
        }
    }
    return settings;
}

}  // namespace

const Usage& link_usage() {
    return kLinkUsage;
}

Result<LinkTask> link_task_of(const Options& options) {
    constexpr std::int64_t kSecondsMax = 365LL * 24 * 60 * 60;
    std::vector<std::string> operands = options.operands();
    const VerbRow& row = *TRY(take_verb(operands));
    if (operands.size() > 1) {
        return invalid(
            "{} takes one name, but got '{}' and '{}'. Put a pattern in quotes, so that the shell "
            "does not expand it.",
            row.word, unicode::excerpt(operands[0]), unicode::excerpt(operands[1]));
    }
    LinkTask task{.verb = row.verb,
                  .name = operands.empty() ? "" : operands.front(),
                  .source = options.text_or("source", ""),
                  .source_config = options.text_or("source-config", ""),
                  .shows_partitions = options.has("partitions"),
                  .prints_json = options.has("json"),
                  .waits = options.has("wait")};
    if (task.name.empty() && task.verb != LinkVerb::status) {
        return invalid("The name of the link is needed, as in 'millrace link {} old'.", row.word);
    }
    if (!options.has("bootstrap-server")) {
        return invalid("--bootstrap-server is needed: the cluster that holds the copy.");
    }
    TRY(check_taken(options, row));
    task.topics = TRY(pattern_of(options, "topics"));
    if (task.topics.empty() && (task.verb == LinkVerb::attach || task.verb == LinkVerb::detach)) {
        return invalid("--topics is needed: the topics to {}.", row.word);
    }
    task.remedy = TRY(remedy_of(options, task.verb));
    if (const auto seconds = TRY(options.number("timeout", 1, kSecondsMax))) {
        if (task.verb == LinkVerb::status && !task.waits) {
            return invalid("With status, --timeout needs --wait.");
        }
        task.timeout = std::chrono::seconds(*seconds);
    }
    if (task.verb == LinkVerb::create || task.verb == LinkVerb::update) {
        task.settings = TRY(settings_of(options, task.topics));
    }
    return task;
}

}  // namespace millrace::cli
