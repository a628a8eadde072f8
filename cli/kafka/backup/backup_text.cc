#include "cli/kafka/backup/backup_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <ranges>

#include "cli/kafka/admin/report_text.h"
#include "cli/kafka/backup/backup_time.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "lib/kafka/backup_terms.h"
#include "lib/rebalance/planner.h"

namespace millrace::cli {
namespace {

using Json = nlohmann::json;
using ListedBackup = CommandOutcome::Backup;
using unicode::visible;

constexpr std::size_t kShownCutsMax = 10;

std::string size_text(std::int64_t bytes) {
    return bytes < 0 ? "unknown" : rebalance::bytes_text(bytes);
}

std::string window_text(std::int64_t millis) {
    constexpr std::int64_t kDayMillis = 86'400'000;
    return millis > 0 && millis % kDayMillis == 0 ? counted(millis / kDayMillis, "day")
                                                  : time_span_text(millis);
}

std::string labelled(std::string_view label, std::string_view text) {
    return fmt::format("  {:<15} {}\n", label, text);
}

std::string restored_thing(const RestoreView& restore) {
    return restore.topic.empty()
               ? "the cluster"
               : visible(fmt::format("topic {} as {}", restore.topic, restore.new_name));
}

std::string restore_status_text(const RestoreView& restore, bool is_latest) {
    std::string out = fmt::format("\nRestore {} of {}\n", restore.id, restored_thing(restore));
    out += labelled(
        "From", fmt::format("{} of cluster {}", cut_text(restore.cut), visible(restore.source)));
    out += labelled("State", restore_progress_text(restore));
    const bool is_unconfirmed =
        kafka::restore_state_of(restore.state) == kafka::RestoreState::unconfirmed;
    if (is_unconfirmed || is_latest) {
        for (const std::string& sentence : restore.report) {
            out += labelled("Report", visible(sentence));
        }
    }
    if (is_unconfirmed) {
        out +=
            labelled("Next", "Retention, compaction and links wait for 'millrace backup confirm'.");
    }
    return out;
}

std::string evidence_text(const BackupView& backup) {
    if (backup.check_period_ms < 0) {
        return "";
    }
    std::string window = backup.is_unrestorable ? "not the newest cut" : "unknown";
    if (backup.restorable_from_ms >= 0) {
        window = fmt::format("from {} to {}", instant_text(backup.restorable_from_ms),
                             instant_text(backup.restorable_until_ms));
    }
    std::string out = labelled("Restorable", window);
    for (const auto& [from, to] : backup.gaps) {
        out += labelled("Except", "from " + instant_text(from) + " to " + instant_text(to));
    }
    out += labelled("Verified",
                    backup.verified_at_ms < 0 ? "not yet" : instant_text(backup.verified_at_ms));
    if (backup.all_read_at_ms != backup.verified_at_ms) {
        out += labelled("All bytes read", backup.all_read_at_ms < 0
                                              ? "not yet"
                                              : "since " + instant_text(backup.all_read_at_ms));
    }
    if (backup.read_period_ms >= 0) {
        out += labelled("Damage is found",
                        fmt::format("within {} if a listing shows it, and otherwise within {}",
                                    time_span_text(backup.check_period_ms),
                                    time_span_text(backup.read_period_ms)));
    }
    return out +
           labelled(
               "Key",
               (backup.key_fingerprint.empty() ? "unknown" : visible(backup.key_fingerprint)) +
                   (backup.key_since_ms < 0 ? "" : ", since " + instant_text(backup.key_since_ms)));
}

std::string topic_state_text(const ListedBackup::Topic& topic) {
    if (topic.is_purged) {
        return "purged";
    }
    return topic.last_seen_ms < 0 ? "-" : "deleted; last seen " + instant_text(topic.last_seen_ms);
}

std::string listed_backup_text(const ListedBackup& backup) {
    std::string out = fmt::format("Backup of cluster {}: {}\n", visible(backup.cluster_id),
                                  counted(backup.cut_count, "cut"));
    if (!backup.name.empty()) {
        out += labelled("Name", visible(backup.name));
    }
    if (!backup.origin.empty()) {
        out += labelled(
            "Origin",
            fmt::format("restored from cluster {}{}", visible(backup.origin),
                        backup.is_unconfirmed ? ", and not confirmed, as in a drill" : ""));
    }
    out += labelled("Oldest", cut_text(backup.oldest));
    out += labelled("Newest whole", cut_text(backup.newest_whole));
    TableRows cuts;
    for (const kafka::BackupCut& cut :
         std::span(backup.cuts).last(std::min(backup.cuts.size(), kShownCutsMax))) {
        cuts.push_back({figure_text(cut.number), instant_text(cut.time_ms),
                        cut.is_whole ? "whole" : "partial"});
    }
    out += fitted_table({"CUT", "TIME", "STATE"}, cuts);
    if (!cuts.empty() && std::ssize(cuts) < backup.cut_count) {
        out += "--time or --cut shows earlier cuts.\n";
    }
    TableRows topics;
    for (const ListedBackup::Topic& topic : backup.topics) {
        topics.push_back({visible(topic.name), topic.topic_id.to_string(),
                          figure_text(topic.partition_count), size_text(topic.bytes),
                          topic_state_text(topic)});
    }
    out += fitted_table({"TOPIC", "ID", "PARTITIONS", "UNTIERED-SIZE", "NOTE"}, topics);
    TableRows pins;
    for (const ListedBackup::Pin& pin : backup.pins) {
        pins.push_back({visible(pin.owner), figure_text(pin.cut)});
    }
    return out + fitted_table({"PIN-OWNER", "CUT"}, pins);
}

Json known_figure(std::int64_t number) {
    return number < 0 ? Json() : Json(number);
}

Json cut_json(const kafka::BackupCut& cut) {
    if (cut.number < 0) {
        return nullptr;
    }
    return {{"number", cut.number},
            {"time", cut.time_ms < 0 ? Json() : Json(instant_text(cut.time_ms))},
            {"time_ms", known_figure(cut.time_ms)},
            {"is_whole", cut.is_whole}};
}

Json restore_json(const RestoreView& restore) {
    return {{"id", restore.id},
            {"source", restore.source},
            {"cut", cut_json(restore.cut)},
            {"topic", restore.topic},
            {"new_name", restore.new_name},
            {"state", restore.state},
            {"problem", restore.problem},
            {"done_bytes", known_figure(restore.done_bytes)},
            {"total_bytes", known_figure(restore.total_bytes)},
            {"time_left_ms", known_figure(restore.time_left_ms)},
            {"report", restore.report}};
}

Json listed_topic_json(const ListedBackup::Topic& topic) {
    return {{"name", topic.name},
            {"topic_id", topic.topic_id.to_string()},
            {"partition_count", known_figure(topic.partition_count)},
            {"bytes", known_figure(topic.bytes)},
            {"is_deleted", topic.last_seen_ms >= 0 || topic.is_purged},
            {"last_seen_ms", known_figure(topic.last_seen_ms)},
            {"is_purged", topic.is_purged}};
}

Json listed_backup_json(const ListedBackup& backup) {
    const auto pin_json = [](const ListedBackup::Pin& pin) {
        return Json{{"owner", pin.owner}, {"cut", known_figure(pin.cut)}};
    };
    return {{"cluster_id", backup.cluster_id},
            {"name", backup.name},
            {"origin", backup.origin},
            {"is_unconfirmed", backup.is_unconfirmed},
            {"cut_count", backup.cut_count},
            {"oldest", cut_json(backup.oldest)},
            {"newest_whole", cut_json(backup.newest_whole)},
            {"cuts", to_vector<Json>(backup.cuts, cut_json)},
            {"topics", to_vector<Json>(backup.topics, listed_topic_json)},
            {"pins", to_vector<Json>(backup.pins, pin_json)}};
}

std::string printed(const Json& value) {
    return value.dump(2, ' ', true, Json::error_handler_t::replace) + "\n";
}

}  // namespace

std::string cut_text(const kafka::BackupCut& cut) {
    return cut.number < 0 ? "none"
                          : fmt::format("{}cut {} of {}", cut.is_whole ? "" : "partial ",
                                        cut.number, instant_text(cut.time_ms));
}

std::string bytes_done_text(std::int64_t done, std::int64_t total) {
    if (done < 0 || total == 0) {
        return "";
    }
    if (total < 0) {
        return size_text(done);
    }
    const double share = std::min(static_cast<double>(done) / static_cast<double>(total), 1.0);
    return fmt::format("{} of {} ({} %)", size_text(done), size_text(total),
                       static_cast<int>(share * 100));
}

std::string sentences_text(std::span<const std::string> sentences) {
    std::string out;
    for (const std::string& sentence : sentences) {
        out += visible(sentence) + "\n";
    }
    return out;
}

std::string backup_status_text(const BackupView& backup, std::int64_t now_ms) {
    const std::string_view working = backup_failure(backup, now_ms).empty() ? "working" : "failing";
    std::string out = fmt::format("Backup of cluster {}: {}\n", visible(backup.cluster_id),
                                  backup.is_enabled ? working : "off");
    if (backup.is_enabled) {
        out += labelled("Bucket", visible(backup.bucket));
        out += labelled("Schedule", fmt::format("a cut every {}, kept for {}",
                                                time_span_text(backup.interval_ms),
                                                window_text(backup.retention_ms)));
        out += labelled("Last whole cut", cut_text(backup.last_whole_cut));
        if (backup.last_cut.number != backup.last_whole_cut.number) {
            out += labelled("Last cut", cut_text(backup.last_cut));
        }
        const std::int64_t age = backup_age_ms(backup, now_ms);
        out += labelled(
            "Age", age < 0 ? "unknown"
                           : fmt::format("{}; the bucket has everything up to {}",
                                         time_span_text(age), instant_text(backup.whole_at_ms)));
        out += evidence_text(backup);
    }
    for (const std::string& partition : backup.missed) {
        out += labelled("Missed", visible(partition));
    }
    if (const std::int64_t more = backup.missed_count - std::ssize(backup.missed); more > 0) {
        out += labelled("Missed", counted(more, "more partition"));
    }
    if (!backup.problem.empty()) {
        out += labelled("Problem", visible(backup.problem));
    }
    for (const std::string& warning : backup.warnings) {
        out += labelled("Warning", visible(warning));
    }
    for (const std::string& rule : backup.bucket_rules) {
        out += labelled("Bucket rule", visible(rule));
    }
    if (backup.is_closed) {
        out += labelled("Clients", "wait until the cluster is restored");
    }
    for (const RestoreView& restore : backup.restores) {
        out += restore_status_text(restore, &restore == &backup.restores.back());
    }
    return out;
}

std::string backup_status_json(const BackupView& backup, std::int64_t now_ms) {
    const auto gap_json = [](const auto& gap) { return Json::array({gap.from_ms, gap.to_ms}); };
    return printed({{"is_working", backup_failure(backup, now_ms).empty()},
                    {"is_enabled", backup.is_enabled},
                    {"bucket", backup.bucket},
                    {"cluster_id", backup.cluster_id},
                    {"interval_ms", known_figure(backup.interval_ms)},
                    {"retention_ms", known_figure(backup.retention_ms)},
                    {"last_cut", cut_json(backup.last_cut)},
                    {"last_whole_cut", cut_json(backup.last_whole_cut)},
                    {"whole_at_ms", known_figure(backup.whole_at_ms)},
                    {"age_ms", known_figure(backup_age_ms(backup, now_ms))},
                    {"missed_count", backup.missed_count},
                    {"missed", backup.missed},
                    {"problem", backup.problem},
                    {"has_conflict", backup.has_conflict},
                    {"is_closed", backup.is_closed},
                    {"restorable_from_ms", known_figure(backup.restorable_from_ms)},
                    {"restorable_until_ms", known_figure(backup.restorable_until_ms)},
                    {"verified_at_ms", known_figure(backup.verified_at_ms)},
                    {"all_read_at_ms", known_figure(backup.all_read_at_ms)},
                    {"check_period_ms", known_figure(backup.check_period_ms)},
                    {"read_period_ms", known_figure(backup.read_period_ms)},
                    {"gaps", to_vector<Json>(backup.gaps, gap_json)},
                    {"key_since_ms", known_figure(backup.key_since_ms)},
                    {"key_fingerprint", backup.key_fingerprint},
                    {"lacks_former_key", backup.lacks_former_key},
                    {"is_unrestorable", backup.is_unrestorable},
                    {"warnings", backup.warnings},
                    {"bucket_rules", backup.bucket_rules},
                    {"lost_partitions", backup.lost_partitions},
                    {"is_sealed", backup.is_sealed},
                    {"restores", to_vector<Json>(backup.restores, restore_json)}});
}

std::string backup_list_text(const CommandOutcome& list) {
    std::string out = list.backups.empty() ? "The bucket has no backup.\n" : "";
    for (const ListedBackup& backup : list.backups) {
        out += (out.empty() ? "" : "\n") + listed_backup_text(backup);
    }
    if (list.backups.size() > 1) {
        out += "\n--from chooses one of these backups, and shows its topics.\n";
    }
    return out + (list.notes.empty() ? "" : "\n") + sentences_text(list.notes);
}

std::string backup_list_json(const CommandOutcome& list) {
    return printed(
        {{"backups", to_vector<Json>(list.backups, listed_backup_json)}, {"notes", list.notes}});
}

std::string verification_text(const CommandOutcome& outcome, bool is_quick) {
    std::string out;
    for (const std::string& fault : outcome.faults) {
        out += fmt::format("DAMAGE: {}\n", visible(fault));
    }
    out += sentences_text(outcome.notes);
    if (outcome.faults.empty()) {
        out += fmt::format("Checked {}{}: no damage found.\n",
                           is_quick ? "the names and sizes of the objects of " : "",
                           cut_text(outcome.cut));
    }
    return out;
}

std::string verification_json(const CommandOutcome& outcome) {
    return printed(
        {{"cut", cut_json(outcome.cut)}, {"faults", outcome.faults}, {"notes", outcome.notes}});
}

std::string restore_progress_text(const RestoreView& restore) {
    std::string out = visible(restore.state);
    const bool has_bytes =
        kafka::restore_state_of(restore.state) == kafka::RestoreState::checking ||
        kafka::restore_state_of(restore.state) == kafka::RestoreState::copying;
    if (has_bytes) {
        const std::string done = bytes_done_text(restore.done_bytes, restore.total_bytes);
        out += fmt::format("{}{}, time left {}", done.empty() ? "" : ": ", done,
                           time_span_text(restore.time_left_ms));
    }
    return restore.problem.empty() ? out : out + "; " + visible(restore.problem);
}

std::string earlier_restore_text(const BackupView& backup, std::string_view new_name) {
    for (const RestoreView& restore : backup.restores | std::views::reverse) {
        if (restore.new_name == new_name &&
            (kafka::restore_state_of(restore.state) == kafka::RestoreState::done ||
             kafka::restore_state_of(restore.state) == kafka::RestoreState::unconfirmed)) {
            return fmt::format(
                ". Restore {} of {} has ended before, with {}; see 'millrace backup status'",
                restore.id, restored_thing(restore), cut_text(restore.cut));
        }
    }
    return "";
}

std::string restore_report_text(const RestoreView& restore, std::string_view connection) {
    std::string out =
        fmt::format("Restored {}.\n{}", restored_thing(restore), sentences_text(restore.report));
    if (kafka::restore_state_of(restore.state) == kafka::RestoreState::unconfirmed) {
        out += fmt::format(
            "\nNext, check the topics and their retention. Then let retention, compaction and "
            "links go on:\n  millrace backup confirm{}\n",
            connection);
    } else if (!restore.topic.empty()) {
        out += fmt::format(
            "\nNext, read the topic:\n  kafka-console-consumer.sh{} --topic {} --from-beginning\n",
            connection, visible(restore.new_name));
    }
    return out;
}

}  // namespace millrace::cli
