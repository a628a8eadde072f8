#include "console/backup_views.h"

#include <nlohmann/json.hpp>
#include <ranges>
#include <string>
#include <vector>

#include "lib/kafka/backup_terms.h"

namespace millrace::console {
namespace {

using nlohmann::json;
using DescribedRestore = ClusterBackup::Described::Restore;

json cut_json(const kafka::BackupCut& cut) {
    if (cut.number < 0) {
        return nullptr;
    }
    return object({{"number", cut.number}, {"time", cut.time_ms}, {"whole", cut.is_whole}});
}

json restore_json(const Row& row) {
    const auto& restore = row.as<DescribedRestore>();
    return object({{"id", std::to_string(restore.id)},
                   {"source", restore.source},
                   {"cut", cut_json(restore.cut)},
                   {"topic", restore.topic},
                   {"new_name", restore.new_name},
                   {"state", restore.state},
                   {"problem", restore.problem},
                   {"done_bytes", restore.done_bytes},
                   {"total_bytes", restore.total_bytes},
                   {"time_left_ms", restore.time_left_ms},
                   {"report", json(restore.report)}});
}

bool has_ended(const DescribedRestore& restore) {
    return kafka::restore_state_of(restore.state) == kafka::RestoreState::done ||
           kafka::restore_state_of(restore.state) == kafka::RestoreState::failed;
}

}  // namespace

void warn_of_backup(Call& call, const ClusterState& state) {
    if (state.backup.trouble() && state.backup.exists()) {
        call.warn("The age of the backup is unknown, and its state may be out of date. " +
                  state.backup.trouble().message);
    }
}

json backup_json(const ClusterBackup& backup) {
    const ClusterBackup::Described& described = backup.described();
    if (!described.is_enabled) {
        return nullptr;
    }
    const bool knows_missed = described.last_cut.is_whole || described.missed_count > 0;
    return object({{"bucket", described.bucket},
                   {"cluster_id", described.cluster_id},
                   {"interval_ms", described.interval_ms},
                   {"retention_ms", described.retention_ms},
                   {"age_ms", backup.age_ms()},
                   {"too_old", backup.is_too_old()},
                   {"last_cut", cut_json(described.last_cut)},
                   {"last_whole_cut", cut_json(described.last_whole_cut)},
                   {"restorable_from", described.restorable_from_ms},
                   {"restorable_until", described.restorable_until_ms},
                   {"gap_count", std::ssize(described.gaps)},
                   {"verified_at", described.verified_at_ms},
                   {"all_read_at", described.all_read_at_ms},
                   {"key", described.key_fingerprint},
                   {"key_since", described.key_since_ms},
                   {"warnings", json(described.warnings)},
                   {"bucket_rules", json(described.bucket_rules)},
                   {"missed_count", knows_missed ? described.missed_count : kUnknown},
                   {"missed", json(described.missed)}});
}

void show_backup(Call& call, const ClusterState& state) {
    const ClusterBackup& backup = state.backup;
    if (!backup.is_read()) {
        call.fail(Trouble::busy, "The controller has not described the backup yet.");
        return;
    }
    if (backup.trouble() && !backup.exists()) {
        call.fail(backup.trouble());
        return;
    }
    warn_of_backup(call, state);
    std::vector<Row> rows;
    for (const bool is_past : {false, true}) {
        for (const DescribedRestore& restore : std::views::reverse(backup.described().restores)) {
            if (has_ended(restore) == is_past) {
                rows.push_back({restore.new_name, &restore});
            }
        }
    }
    call.answer({{"exists", backup.exists()},
                 {"backup", backup_json(backup)},
                 {"closed", backup.described().is_closed},
                 {"conflict", backup.described().has_conflict},
                 {"problem", backup.described().problem},
                 {"restores", call.page(std::move(rows), restore_json)}});
}

}  // namespace millrace::console
