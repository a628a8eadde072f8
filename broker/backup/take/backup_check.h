// Runs the audit of the controller's own backup regularly, and keeps what it has shown.
#pragma once

#include "broker/backup/format/audit.h"
#include "broker/backup/take/cut_chain.h"

namespace millrace::broker::backup {

class BackupCheck {
 public:
    // Asks for a full cut that does without these objects.
    using Mend = std::function<void(const std::set<archive::ObjectId>&)>;
    BackupCheck(ControlContext& context, archive::Backup backup, CutChain& chain, Mend mend);

    // The first check follows the first round of cuts, and so does one after each mending, and one
    // when the cuts are whole again.
    void round_ended();
    // The command verify has found these objects damaged.
    void suspect(const std::set<archive::ObjectId>& objects);
    bool has_damage() const { return !x_damage.empty(); }
    // Adds to a response that has the cuts.
    void describe(kafka::DescribeBackupResponse& out) const;

 private:
    Job<> keep_checking();
    Job<> check();
    void note_damage(const archive::Cut& newest, const archive::AuditReport& report);
    void doubt_tiers(std::set<archive::PartitionId> damaged);
    void note_window(const archive::AuditReport& report);
    bool is_whole_cut_unchecked() const;
    Duration pause() const;
    std::string problem() const;
    Duration period() const;
    std::uint64_t budget() const;

    ControlContext& x_context;
    archive::Backup x_backup;
    CutChain& x_chain;
    Mend x_mend;
    archive::Audit x_audit{x_backup, x_context.broker.keyring};
    std::int64_t x_partition_weight = 0;
    std::optional<Instant> x_due;
    bool x_awaits_round = true;
    Instant x_passed_at = x_context.broker.loop().now();  // when the last passed check began
    Duration x_took{};
    std::int64_t x_verified_at_ms = -1;
    std::int64_t x_pass_began_ms = -1;
    std::int64_t x_all_read_at_ms = -1;
    std::vector<archive::CutName> x_restorable;
    std::string x_damage;  // of the newest cut
    std::set<archive::PartitionId> x_damaged_tiers;
    std::string x_failure;  // of the last check
    std::string x_window_loss;
    bool x_has_passed_partial = false;  // the last cut that passed lacks partitions
    bool x_lacks_key = false;
    bool x_has_twin = false;
    jobs::Signal x_wake{x_context.broker.loop()};
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::backup
