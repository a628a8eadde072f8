// The fields backup and restoreFrom of a KafkaCluster and of a CoordinatorEnsemble. They name a
// Secret and hold no key.
#pragma once

#include "lib/base/enum_names.h"
#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

struct BackupKey {
    std::string secret{};
    std::string entry{};  // empty: key

    bool is_set() const { return !secret.empty(); }
};

struct Backup {
    BackupKey key{};
    std::optional<std::int64_t> interval_s{};
    std::optional<std::int64_t> retention_days{};

    bool is_set() const { return key.is_set(); }
};

struct RestoreFrom {
    std::string source{};  // the ID of a cluster, or the name of an ensemble's backup
    std::string time{};    // RFC 3339; empty: the latest
    BackupKey key{};       // unset: that of the backup
    // An ensemble has none of the rest.
    std::optional<std::int64_t> cut{};
    bool allows_partial = false;
    bool is_quick = false;
    std::string confirmed_for{};  // the id of the restored cluster
    std::vector<std::string> excluded_topics{};
    bool skips_damage = false;
    bool skips_secrets = false;
    bool is_read_only = false;

    bool is_set() const { return !source.empty(); }
};

// The last cut of a cluster that stops.
struct SealStatus {
    std::string asked_at{};  // when the brokers were last asked to refuse writes
    std::string ticket{};
    std::string outcome{};  // empty: the stop still waits for the cut
};

// All times are RFC 3339, and empty if they are unknown.
struct BackupStatus {
    std::string name{};  // only of an ensemble
    std::string complete_until{};
    std::optional<std::int64_t> last_cut{};
    std::string last_time{};  // of the last whole cut, or of the last snapshot
    std::string checked_at{};
    std::string key_changed_at{};
    // An ensemble has none of the rest.
    std::string restorable_from{};
    std::string restorable_until{};
    std::string verified_at{};
    std::string key_fingerprint{};
    SealStatus seal{};
};

enum class RestorePhase : std::uint8_t {
    none,  // there has been no restoreFrom
    pending,
    checking,
    copying,
    opening,
    unconfirmed,
    completed,
    failed,
    ignored,    // there was data already
    abandoned,  // the field was removed before the restore
    unknown,
};
inline constexpr std::string_view kRestorePhaseNames[] = {
    "",          "Pending", "Checking", "Copying",   "Opening", "Unconfirmed",
    "Completed", "Failed",  "Ignored",  "Abandoned", "Unknown"};

constexpr std::string_view name_of(RestorePhase value) {
    return kRestorePhaseNames[static_cast<std::size_t>(value)];
}
constexpr RestorePhase restore_phase_of(std::string_view word) {
    return enum_named<RestorePhase>(kRestorePhaseNames, word);
}

struct RestoreStatus {
    RestorePhase phase = RestorePhase::none;
    std::string unknown_phase{};  // a later release's word, which is written back as it is
    std::string source{};
    std::string time{};
    std::string problem{};
    std::string attempt{};  // identifies the spec that was tried
    std::string request{};  // what was asked for by the restore that this data comes from
    // An ensemble has none of the rest.
    std::string ticket{};  // of an order that the controller has not decided on yet
    std::optional<std::int64_t> id{};
    std::optional<std::int64_t> cut{};
    std::optional<std::int64_t> done_bytes{};
    std::optional<std::int64_t> total_bytes{};
    std::optional<std::int64_t> seconds_left{};
    std::string checked_at{};
    std::vector<std::string> report{};
};

inline constexpr std::size_t kRestoreTextMax = 1000;  // of the problem, and of a report's sentence
inline constexpr std::size_t kRestoreReportMax = 32;

void describe_cluster_backup(FieldVisitor& visitor, Backup& backup, RestoreFrom& from);
void describe_cluster_backup(FieldVisitor& visitor, BackupStatus& backup, RestoreStatus& restore);
void describe_ensemble_backup(FieldVisitor& visitor, Backup& backup, RestoreFrom& from);
void describe_ensemble_backup(FieldVisitor& visitor, BackupStatus& backup, RestoreStatus& restore);

}  // namespace millrace::kube_operator::api
