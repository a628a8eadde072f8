// Takes a cut in every interval, and runs the collector. It lives on the controller while the backup
// is enabled and has no conflict.
#pragma once

#include "broker/backup/format/collector.h"
#include "broker/backup/take/cut_chain.h"
#include "broker/backup/take/metadata_export.h"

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
    std::int64_t whole_at_ms() const { return x_whole_at_ms; }
    void after_next_cut(std::function<void()> then);
    bool may_need_topic(const kafka::Uuid& id) const;
    // The next cut does without these objects.
    void note_lost(const std::set<archive::ObjectId>& objects);

 private:
    Job<> keep_cutting();
    Job<> take_cut();
    Job<> upload_and_append(archive::CutDraft& draft, std::int64_t time_ms);
    Job<> run_orders(archive::CutDraft& draft, Instant deadline);
    Job<> run_orders_of(archive::CutDraft& draft, std::int32_t broker, Instant deadline);
    bool needs_writing(const archive::Cut& cut, bool is_whole, std::int64_t time_ms) const;
    void tell_waiters(std::size_t count);
    Job<> keep_collecting();
    Job<> collect();
    Job<> release_origin(archive::CutName oldest_kept);
    Job<> release_stray_pins(std::vector<archive::Pin> pins);

    ControlContext& x_context;
    archive::Backup x_backup;
    CutChain x_chain{x_context, x_backup};
    MetadataExport x_export{x_context};
    Shared<archive::Cut> x_state;  // null until the chain is open; it may be ahead of the last cut
    archive::Misses x_misses;
    std::int64_t x_whole_at_ms = -1;
    std::string x_problem;
    std::string x_collector_problem;
    std::set<archive::ObjectId> x_lost;
    std::optional<std::set<kafka::Uuid>> x_pinned_topics;  // nothing before the first collection
    std::int64_t x_kept_from = 0;        // the number of the oldest cut that is kept
    std::set<std::string> x_stray_pins;  // their owners
    std::vector<std::function<void()>> x_waiters;
    std::size_t x_answered_waiters = 0;  // the first ones, which came before the present hold
    jobs::Signal x_wake{x_context.broker.loop()};
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::backup
