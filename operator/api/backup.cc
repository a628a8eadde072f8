#include "operator/api/backup.h"

#include "operator/api/certificates.h"

namespace millrace::kube_operator::api {
namespace {

constexpr std::int64_t kBackupNumberMax = std::int64_t{1} << 62;

void describe_backup_key(FieldVisitor& v, BackupKey& key, const ObjectField& field) {
    v.begin_object("key", field);
    describe_secret_name(v, key.secret);
    v.text("entry", key.entry,
           {.doc = "The key in the Secret that contains at least 16 printable ASCII characters. "
                   "Defaults to key."});
    v.end_object();
}

void describe_backup_fields(FieldVisitor& v, Backup& backup, std::string_view interval_doc) {
    constexpr std::int64_t kSecondsInDay = 86'400;
    constexpr std::int64_t kDaysMax = 3'650;
    describe_backup_key(v, backup.key,
                        {.doc = "The key that encrypts the secrets in the backup. A restore needs "
                                "it, so keep a copy outside Kubernetes and the bucket. The "
                                "operator never generates it.",
                         .required = true});
    v.integer("intervalSeconds", backup.interval_s,
              {.doc = interval_doc, .min = 1, .max = kSecondsInDay});
    v.integer("retentionDays", backup.retention_days,
              {.doc = "The number of days that a restore can go back. Defaults to 7.",
               .min = 1,
               .max = kDaysMax});
}

void describe_restore_fields(FieldVisitor& v, RestoreFrom& from) {
    v.text("time", from.time,
           {.doc = "The time to go back to, in UTC and whole seconds, such as "
                   "2026-01-31T12:00:00Z. If unset, the latest state is restored.",
            .pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$",
            .date_time = true});
    describe_backup_key(v, from.key,
                        {.doc = "The key of the backup that is restored. Defaults to "
                                "spec.backup.key."});
}

void describe_backup_times(FieldVisitor& v, BackupStatus& backup) {
    v.text("keyChangedAt", backup.key_changed_at,
           {.doc = "The time of the last change of the key. A restore to an earlier time needs the "
                   "former key.",
            .date_time = true});
    v.text("completeUntil", backup.complete_until,
           {.doc = "The time until which the bucket has everything. It also advances while nothing "
                   "changes.",
            .date_time = true});
    v.text(
        "checkedAt", backup.checked_at,
        {.doc = "The time of these figures. They are refreshed once a minute.", .date_time = true});
}

void describe_restore_phase(FieldVisitor& v, RestoreStatus& restore, const TextField& rule) {
    std::string word(restore.phase == RestorePhase::unknown ? restore.unknown_phase
                                                            : name_of(restore.phase));
    v.text("phase", word, rule);
    restore.phase = restore_phase_of(word);
    restore.unknown_phase = restore.phase == RestorePhase::unknown ? word : "";
}

void describe_restore_outcome(FieldVisitor& v, RestoreStatus& restore) {
    v.text("source", restore.source, {.doc = "The backup that is restored."});
    v.text("time", restore.time,
           {.doc = "The instant whose state is restored.", .date_time = true});
    v.text("problem", restore.problem,
           {.doc = "Why the restore has failed or was ignored, or what it waits for.",
            .length_max = kRestoreTextMax});
    v.text("attempt", restore.attempt, {.doc = "A hash of the spec that was last tried."});
    v.text("request", restore.request,
           {.doc = "The spec.restoreFrom that was carried out on this data, in short.",
            .length_max = kRestoreTextMax});
}

void describe_restore_options(FieldVisitor& v, RestoreFrom& from) {
    v.text_list("excludeTopics", from.excluded_topics,
                {.doc = "The names of topics that are not restored.", .items_max = 1024},
                {.doc = ""});
    v.boolean("skipDamaged", from.skips_damage,
              "Whether the records of damaged objects are left out. Defaults to false.", false);
    v.boolean("withoutKey", from.skips_secrets,
              "Whether all that the backup's key encrypts is left out, such as users and ACLs, so "
              "that any key is accepted. Defaults to false.",
              false);
    v.boolean("readOnly", from.is_read_only,
              "Whether the restore writes nothing to the backup, and copies tiered segments in "
              "place of pinning them. Defaults to false.",
              false);
}

void describe_backup_evidence(FieldVisitor& v, BackupStatus& backup) {
    const auto time = [&v](const char* name, std::string& value, const char* doc) {
        v.text(name, value, {.doc = doc, .date_time = true});
    };
    time("restorableFrom", backup.restorable_from,
         "The earliest time that the controller has found restorable with the present key.");
    time("restorableUntil", backup.restorable_until, "The latest such time.");
    time("verifiedAt", backup.verified_at,
         "The time of the last check that the backup has passed.");
    v.text("keyFingerprint", backup.key_fingerprint,
           {.doc = "The fingerprint of the present key."});
    v.begin_object("seal", {.doc = "The last cut of a cluster that stops."});
    time("askedAt", backup.seal.asked_at, "When the brokers were last asked to refuse writes.");
    v.text("ticket", backup.seal.ticket, {.doc = "The ticket of that request, while it runs."});
    v.text(
        "outcome", backup.seal.outcome,
        {.doc = "Whether the backup has all records, or why not.", .length_max = kRestoreTextMax});
    v.end_object();
}

}  // namespace

void describe_cluster_backup(FieldVisitor& v, Backup& backup, RestoreFrom& from) {
    v.begin_object("backup", {.doc = "A continuous backup of the whole cluster to spec.bucket."});
    describe_backup_fields(v, backup,
                           "The number of seconds between two cuts. A restore loses the records "
                           "since the last one. Defaults to 10.");
    v.end_object();
    v.begin_object("restoreFrom",
                   {.doc = "The backup in spec.bucket from which a new cluster starts. It can be "
                           "removed afterwards. With other data, the cluster reports Stalled.",
                    .rules = {{"!has(self.time) || !has(self.cut)", "set either time or cut"}}});
    v.text("clusterId", from.source,
           {.doc = "The status.clusterId of the cluster that was backed up.",
            .pattern = "^[A-Za-z0-9_-]+$",
            .required = true});
    describe_restore_fields(v, from);
    v.integer("cut", from.cut,
              {.doc = "The number of the cut to restore, in place of time.",
               .min = 0,
               .max = kBackupNumberMax});
    v.boolean("allowPartial", from.allows_partial,
              "Whether a cut that has missed partitions may be restored. Defaults to false.",
              false);
    v.boolean("quickCheck", from.is_quick,
              "Whether only the names and sizes of the objects are checked before the restore "
              "begins, and not their contents. Defaults to false.",
              false);
    describe_restore_options(v, from);
    v.text(
        "confirmedFor", from.confirmed_for,
        {.doc = "The status.clusterId of this cluster. It lets retention, compaction and links go "
                "on once the cluster is restored. Retention then deletes the records that have "
                "aged since the backup.",
         .pattern = "^[A-Za-z0-9_-]+$"});
    v.end_object();
}

void describe_cluster_backup(FieldVisitor& v, BackupStatus& backup, RestoreStatus& restore) {
    const auto figure = [&v](const char* name, std::optional<std::int64_t>& value,
                             const char* doc) {
        v.integer(name, value, {.doc = doc, .min = 0, .max = kBackupNumberMax});
    };
    v.begin_object("backup", {.doc = "The state of the backup."});
    figure("lastCut", backup.last_cut, "The number of the last cut that has missed no partition.");
    v.text("lastCutTime", backup.last_time, {.doc = "The time of that cut.", .date_time = true});
    describe_backup_times(v, backup);
    describe_backup_evidence(v, backup);
    v.end_object();
    v.begin_object("restore", {.doc = "The state of spec.restoreFrom."});
    describe_restore_phase(
        v, restore,
        {.doc = "Pending, Checking, Copying, Opening, Unconfirmed, Completed, Failed, Ignored "
                "or Abandoned. Clients are served from Unconfirmed on."});
    describe_restore_outcome(v, restore);
    v.text("ticket", restore.ticket,
           {.doc = "The ticket of the order, while the controller looks for the cut."});
    figure("id", restore.id, "The ID under which millrace backup status shows the restore.");
    figure("cut", restore.cut, "The number of the cut that is restored.");
    figure("doneBytes", restore.done_bytes, "The bytes that the present phase has processed.");
    figure("totalBytes", restore.total_bytes, "The bytes that the present phase has to process.");
    figure("secondsLeft", restore.seconds_left,
           "The estimated time left. It is absent if unknown.");
    v.text("checkedAt", restore.checked_at,
           {.doc = "The time of these figures. They are refreshed every five seconds.",
            .date_time = true});
    v.text_list("report", restore.report,
                {.doc = "The plan of the restore, what was aborted, and what clients should do.",
                 .items_max = kRestoreReportMax},
                {.doc = "", .length_max = kRestoreTextMax});
    v.end_object();
}

void describe_ensemble_backup(FieldVisitor& v, Backup& backup, RestoreFrom& from) {
    v.begin_object("backup", {.doc = "Scheduled snapshots in spec.bucket, for an ensemble that is "
                                     "used without brokers."});
    describe_backup_fields(v, backup,
                           "The number of seconds between two snapshots. Defaults to 3600.");
    v.end_object();
    v.begin_object("restoreFrom",
                   {.doc = "The backup in spec.bucket from which a new ensemble starts. It can be "
                           "removed afterwards. With other data, the ensemble reports Stalled."});
    v.text("name", from.source,
           {.doc = "The status.backup.name of the ensemble that was backed up.",
            .pattern = "^[A-Za-z0-9_-][A-Za-z0-9._-]*$",
            .length_max = 200,
            .required = true});
    describe_restore_fields(v, from);
    v.end_object();
}

void describe_ensemble_backup(FieldVisitor& v, BackupStatus& backup, RestoreStatus& restore) {
    v.begin_object("backup", {.doc = "The state of the backup."});
    v.text("name", backup.name,
           {.doc = "The name of the backup in the bucket, which a restore needs. It consists of "
                   "the namespace, the name and the beginning of the UID of this resource."});
    v.text("lastSnapshotTime", backup.last_time,
           {.doc = "The time of the newest snapshot.", .date_time = true});
    describe_backup_times(v, backup);
    v.end_object();
    v.begin_object("restore", {.doc = "The state of spec.restoreFrom."});
    describe_restore_phase(v, restore,
                           {.doc = "Pending, Completed, Failed, Ignored or Abandoned."});
    describe_restore_outcome(v, restore);
    v.end_object();
}

}  // namespace millrace::kube_operator::api
