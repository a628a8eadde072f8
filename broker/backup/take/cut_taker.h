// Takes a cut in every interval, and has the backup checked and collected. It lives on the controller while the backup
// is enabled and has no conflict.
#pragma once

#include "broker/backup/take/backup_check.h"
#include "broker/backup/take/instant.h"
#include "broker/backup/take/metadata_export.h"
#include "broker/backup/take/shrunk_logs.h"
#include "broker/backup/take/window_keeper.h"

namespace millrace::broker::backup {

class CutTaker {
 public:
    // It begins at once.
    CutTaker(ControlContext& context, archive::Backup backup);
    // Calls those that wait for a cut in a later turn.
    ~CutTaker();
    CutTaker(const CutTaker&) = delete;
    CutTaker& operator=(const CutTaker&) = delete;

    void describe(kafka::DescribeBackupResponse& out) const;
    archive::Currency currency() const;
    void after_next_cut(std::function<void()> then);
    // Begins a round soon, and returns the cut that has its state. Errors: conflict (it has missed
    // partitions), timed_out, and those of the round.
    Future<kafka::BackupCut> cut_now(Duration limit);
    bool may_need_topic(const kafka::Uuid& id) const {
        return x_keeper.may_need_topic(id, x_state.get());
    }
    // The next cut is a full one, and does without these objects.
    void note_lost(const std::set<archive::ObjectId>& objects);
    ShrunkLogs& shrunk_logs() { return x_shrunk; }
    BackupCheck& check() { return x_check; }

 private:
    using Askers = std::vector<std::function<void(Result<kafka::BackupCut>)>>;

    Job<> keep_cutting();
    Job<> take_cut();
    Job<> upload_and_append(archive::CutDraft& draft, const HeldInstant& instant);
    Job<> run_orders(archive::CutDraft& draft, Instant deadline);
    Job<> run_orders_of(archive::CutDraft& draft, std::int32_t broker, Instant deadline);
    bool needs_writing(const archive::Cut& cut, bool is_whole, std::int64_t time_ms) const;
    bool retries_soon() const;
    void tell_waiters(std::size_t count);
    void tell_askers(const Status& taken);
    bool would_hide_whole_cut(const HeldInstant& instant) const;
    void fill_header(kafka::CutHeader& header);

    ControlContext& x_context;
    archive::Backup x_backup;
    CutChain x_chain{x_context, x_backup};
    WindowKeeper x_keeper{x_context, x_backup, x_chain};
    BackupCheck x_check{x_context, x_backup, x_chain, std::bind_front(&CutTaker::note_lost, this)};
    ShrunkLogs x_shrunk{x_context, x_backup};
    MetadataExport x_export{x_context};
    Shared<archive::Cut> x_state;  // null until the chain is open; it may be ahead of the last cut
    archive::Misses x_misses;
    std::int64_t x_whole_at_ms = -1;
    int x_failures = 0;  // consecutive rounds without a whole cut
    std::string x_problem;
    std::string x_key_problem;
    Instant x_was_whole_at = x_context.broker.loop().now();
    std::int64_t x_current_until_ms = -1;  // the last cut was the state of the cluster until then
    std::int64_t x_clock_offset_ms = 0;    // of the wall clock from the monotonic one
    std::optional<std::set<archive::ObjectId>> x_lost;
    Askers x_askers;  // for the next round
    Askers x_askers_of_round;
    bool x_is_rewriting = false;
    std::vector<std::function<void()>> x_waiters;
    std::size_t x_answered_waiters = 0;  // the first ones, which came before the present hold
    jobs::Signal x_wake{x_context.broker.loop()};
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::backup
