#include "cli/kafka/backup/backup_task.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "cli/bucket/bucket_options.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/backup/backup_time.h"
#include "lib/base/collections.h"
#include "lib/base/config.h"
#include "lib/base/java_values.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

using kafka::BackupAction;

constexpr std::size_t kConnectionOptionCount = 2;
constexpr std::array kOwnBackupOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers of the cluster."},
    Option{"command-config", "file", "Client properties for that cluster."},
    Option{"from", "cluster-id", "The cluster whose backup is meant, if the bucket has several."},
    Option{"time", "time",
           "Take the last cut up to this time, such as 2026-03-01T14:30:00Z or "
           "'2026-03-01 15:30 +01:00'. The default is the latest whole cut."},
    Option{"cut", "number", "Take the cut with this number, which list shows."},
    Option{"topic", "name",
           "With restore, verify and purge: one topic, by its name or its id. Without --time or "
           "--cut, a restore takes the last cut that has it."},
    Option{"as", "name", "With restore --topic, and with cancel: the name of the new topic."},
    Option{"allow-partial", "", "Also take a cut that has missed some partitions."},
    Option{
        "dry-run", "",
        "With restore: print the plan, change nothing, and exit with status 1 if the restore would be refused. With confirm: only show what retention would delete."},
    Option{"exclude", "topic,...", "With the restore of a cluster: leave these topics out.", true},
    Option{
        "skip-damaged", "",
        "With restore: leave out the records of damaged objects, and name their offsets. It reads all objects, even with --quick."},
    Option{"with-offsets", "", "With restore --topic: also restore its consumer groups' offsets."},
    Option{
        "read-only", "",
        "With restore: write no pin to the backup, and copy tiered segments. A bucket that denies writes has the same effect."},
    Option{
        "without-secret", "",
        "With the restore of a cluster: leave out the users, ACLs, quotas, tokens, links and dynamic settings, which need millrace.backup.secret."},
    Option{"quick", "", "With verify and restore: check only the names and sizes of the objects."},
    Option{"no-wait", "", "With restore and cancel: exit as soon as the controller has the order."},
    Option{"wait", "", "With status: wait until the backup has all that was acknowledged so far."},
    Option{
        "timeout", "seconds",
        "With restore, cancel and status --wait: stop waiting after this time, and exit with status 1. "
        "The brokers go on."},
    Option{"owner", "cluster-id", "With unpin: the owner of the pin, which list shows."},
    Option{
        "cluster-is-gone", "",
        "With purge and retire: the cluster of --from will never run again. This also erases topics that it had not deleted, and their tiered records."},
    Option{"force", "", "With confirm, purge, retire and unpin: do not ask for confirmation."},
    Option{
        "json", "",
        "With status, list, verify and restore --dry-run: print JSON, in which null means unknown."},
};
constexpr auto kBackupOptions = with_bucket_options(kOwnBackupOptions);
constexpr Usage kBackupUsage{
    .program = "millrace backup",
    .summary =
        "Shows and checks the backup of a cluster, and restores the cluster or a topic from it.\n\n"
        "Actions:\n"
        "  status   Show what can be restored. Exit with status 1 if the backup fails.\n"
        "  list     Show the backups in the bucket, with their cuts, topics and pins.\n"
        "  verify   Read all objects of a cut. Exit with status 1 if one is damaged.\n"
        "  restore  Restore a cut into a cluster without topics, or one topic under a new name.\n"
        "  cancel   End a running restore, and delete the topics that it has created.\n"
        "  confirm  Let retention, compaction and links go on after the restore of a cluster.\n"
        "  resume   Go on with the backup after a conflict with a clone, or after a loss of records.\n"
        "  seal     Make the brokers refuse writes for ten minutes, and take a last cut.\n"
        "  unseal   Let them accept writes again.\n"
        "  purge    Erase a deleted topic from all cuts.\n"
        "  retire   Erase the whole backup of a cluster.\n"
        "  unpin    Release what the backup keeps for a restored cluster that no longer exists.\n\n"
        "Without a cluster, list, verify, purge, retire and unpin take --config or --url in place\n"
        "of --bootstrap-server.",
    .options = kBackupOptions,
    .operands = "<action>",
    .examples =
        "  millrace backup status --bootstrap-server localhost:9092\n"
        "  millrace backup restore --bootstrap-server localhost:9092 --topic orders --as "
        "orders-again\n"
        "  millrace backup restore --bootstrap-server new:9092 --time 2026-03-01T14:30:00Z\n"
        "  millrace backup verify --config config/server.properties\n",
    .misuse = exit_failed,
};

struct ActionRow {
    std::string_view word;
    std::optional<BackupAction> action;
    std::string_view options;  // those that it takes besides the connection, separated by commas
    bool needs_cluster = false;
};
constexpr std::array kActions{
    ActionRow{"status", std::nullopt, "json,wait,timeout", true},
    ActionRow{"list", BackupAction::list, "from,time,cut,json"},
    ActionRow{"verify", BackupAction::verify, "from,time,cut,topic,allow-partial,quick,json"},
    ActionRow{"restore", BackupAction::restore,
              "from,time,cut,topic,as,allow-partial,quick,no-wait,timeout,dry-run,json,exclude,"
              "skip-damaged,with-offsets,read-only,without-secret",
              true},
    ActionRow{"cancel", BackupAction::cancel, "as,no-wait,timeout", true},
    ActionRow{"confirm", BackupAction::confirm, "dry-run,force", true},
    ActionRow{"resume", BackupAction::resume, "", true},
    ActionRow{"seal", BackupAction::seal, "", true},
    ActionRow{"unseal", BackupAction::unseal, "", true},
    ActionRow{"purge", BackupAction::purge, "from,topic,force,cluster-is-gone"},
    ActionRow{"retire", BackupAction::retire, "from,force,cluster-is-gone"},
    ActionRow{"unpin", BackupAction::unpin, "from,owner,force"},
};

Result<const ActionRow*> action_of(const Options& options) {
    const auto words = to_vector<std::string_view>(kActions, &ActionRow::word);
    std::vector<std::string> operands = options.operands();
    const auto named = std::ranges::find_first_of(operands, words);
    if (operands.empty()) {
        return invalid("An action is needed: {}.", fmt::join(words, ", "));
    }
    if (named == operands.end()) {
        const std::string word = unicode::excerpt(operands.front());
        const auto nearest = nearest_name(word, words);
        return nearest ? invalid("There is no action '{}'; did you mean {}?", word, *nearest)
                       : invalid("There is no action '{}'. The actions are {}.", word,
                                 fmt::join(words, ", "));
    }
    const ActionRow* const row = find_by(kActions, *named, &ActionRow::word);
    operands.erase(named);
    if (!operands.empty()) {
        return invalid("Unexpected argument '{}'. {}", unicode::excerpt(operands.front()),
                       options.has("time")
                           ? "Put a time with spaces in quotes."
                           : "Name a topic with --topic, and a backup with --from.");
    }
    return row;
}

// An empty value, as an unset shell variable leaves it, would choose the default.
Status check_own_options(const Options& options, const ActionRow& row) {
    const std::vector<std::string_view> taken = java::parse_list(row.options);
    for (const Option& option : std::span(kOwnBackupOptions).subspan(kConnectionOptionCount)) {
        if (!options.has(option.name)) {
            continue;
        }
        if (std::ranges::count(taken, option.name) == 0) {
            return invalid("--{} cannot be used with {}.", option.name, row.word);
        }
        if (!option.value.empty() && unicode::trim_spaces(*options.text(option.name)).empty()) {
            return invalid("--{} has an empty value.", option.name);
        }
    }
    return {};
}

Status check_connection(const Options& options, const ActionRow& row) {
    const auto* const of_bucket = std::ranges::find_if(
        kBucketOptions, [&options](const Option& option) { return options.has(option.name); });
    if (options.has("bootstrap-server")) {
        if (of_bucket == kBucketOptions.end()) {
            return {};
        }
        return invalid(
            "--{} cannot be used with --bootstrap-server, because the cluster uses its own bucket.{}",
            of_bucket->name,
            options.has("config") ? " Give client properties with --command-config." : "");
    }
    if (row.needs_cluster) {
        return invalid("{} needs --bootstrap-server: the brokers of the cluster{}.", row.word,
                       row.action == BackupAction::restore ? " to restore into" : "");
    }
    if (!options.has("config") && !options.has("url")) {
        return invalid("{} needs --bootstrap-server, or a bucket with --config or --url.",
                       row.word);
    }
    return options.has("command-config") ? invalid("--command-config needs --bootstrap-server.")
                                         : Status();
}

Status check_restore_options(const Options& options) {
    if (options.has("topic") != options.has("as")) {
        return invalid(options.has("as") ? "--as needs --topic: the topic to restore."
                                         : "--topic needs --as: the name of the new topic.");
    }
    if (options.has("with-offsets") && !options.has("topic")) {
        return invalid("--with-offsets needs --topic. A whole cluster always gets its offsets.");
    }
    if (options.has("json") && !options.has("dry-run")) {
        return invalid("--json cannot be used with restore, unless it has --dry-run.");
    }
    for (const std::string_view name : {"exclude", "without-secret"}) {
        if (options.has(name) && options.has("topic")) {
            return invalid("--{} cannot be used with --topic.", name);
        }
    }
    return {};
}

Status check_combination(const Options& options, const ActionRow& row) {
    if (options.has("time") && options.has("cut")) {
        return invalid("Give only one of --time and --cut.");
    }
    if (row.action == BackupAction::restore) {
        TRY(check_restore_options(options));
    }
    if (row.action == BackupAction::retire && !options.has("from")) {
        return invalid("retire needs --from: the id of the cluster whose backup is to be erased.");
    }
    if (row.action == BackupAction::purge && !options.has("topic")) {
        return invalid("purge needs --topic: the deleted topic to erase.");
    }
    if (row.action == BackupAction::unpin && !options.has("owner")) {
        return invalid("unpin needs --owner. 'millrace backup list' shows the owners of the pins.");
    }
    if (options.has("timeout") && options.has("no-wait")) {
        return invalid("--timeout cannot be used with --no-wait.");
    }
    if (options.has("timeout") && !row.action && !options.has("wait")) {
        return invalid("With status, --timeout needs --wait.");
    }
    return {};
}

Result<kafka::RunBackupCommandRequest> request_of(const Options& options, BackupAction action) {
    const auto name = [&options](std::string_view option) {
        return std::string(unicode::trim_spaces(options.text_or(option, "")));
    };
    kafka::RunBackupCommandRequest request{.action = std::to_underlying(action),
                                           .source = name("from"),
                                           .topic = name("topic"),
                                           .new_name = name("as"),
                                           .allows_partial = options.has("allow-partial"),
                                           .is_quick = options.has("quick"),
                                           .owner = name("owner"),
                                           .skips_damage = options.has("skip-damaged"),
                                           .brings_offsets = options.has("with-offsets"),
                                           .is_read_only = options.has("read-only"),
                                           .skips_secrets = options.has("without-secret"),
                                           .cluster_is_gone = options.has("cluster-is-gone")};
    for (const std::string& list : options.all("exclude")) {
        for (const std::string_view topic : java::parse_list(list)) {
            request.excluded.emplace_back(unicode::trim_spaces(topic));
        }
    }
    if (action == BackupAction::restore && options.has("dry-run")) {
        request.action = std::to_underlying(BackupAction::plan);
    }
    request.cut = TRY(options.number("cut", 0, INT64_MAX)).value_or(-1);
    if (const auto text = options.text("time")) {
        const Result<std::int64_t> time = parse_instant(*text);
        if (!time) {
            return invalid("--time '{}' {}.", unicode::excerpt(*text), time.error().message);
        }
        request.time_ms = *time;
    }
    return request;
}

// A value that a shell would act on is replaced by a word that stands for it.
std::string option_for_shell(const Options& options, std::string_view name, std::string_view word) {
    const auto is_plain = [](char letter) {
        return std::isalnum(static_cast<unsigned char>(letter)) != 0 ||
               std::string_view("-_.,:/").contains(letter);
    };
    const auto value = options.text(name);
    return value ? fmt::format(" --{} {}", name,
                               std::ranges::all_of(*value, is_plain) ? *value : word)
                 : "";
}

}  // namespace

const Usage& backup_usage() {
    return kBackupUsage;
}

Result<BackupTask> backup_task_of(const Options& options) {
    constexpr std::int64_t kSecondsMax = 365LL * 24 * 60 * 60;
    const ActionRow& row = *TRY(action_of(options));
    TRY(check_own_options(options, row));
    TRY(check_connection(options, row));
    TRY(check_combination(options, row));
    const bool is_final = row.options.contains("force");
    BackupTask task{.action = row.action,
                    .connection = option_for_shell(options, "bootstrap-server", "BROKERS") +
                                  option_for_shell(options, "command-config", "FILE"),
                    .prints_json = options.has("json"),
                    .waits = row.action ? !options.has("no-wait") : options.has("wait"),
                    .asks = is_final && !options.has("force"),
                    .is_dry_run = options.has("dry-run")};
    if (row.action) {
        task.request = TRY(request_of(options, *row.action));
    }
    if (const auto seconds = TRY(options.number("timeout", 1, kSecondsMax))) {
        task.timeout = std::chrono::seconds(*seconds);
    }
    return task;
}

}  // namespace millrace::cli
