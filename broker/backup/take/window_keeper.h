// Decides when cuts have left the window beyond doubt, runs the collector, and removes
// this cluster's pins when they are no longer needed.
#pragma once

#include "broker/backup/format/collector.h"
#include "broker/backup/take/cut_chain.h"
#include "lib/base/condemnation.h"

namespace millrace::broker::backup {

class WindowKeeper {
 public:
    // It begins when the chain has a cut.
    WindowKeeper(ControlContext& context, archive::Backup backup, CutChain& chain);

    const std::string& problem() const { return x_problem; }
    // The number of the oldest cut of the window.
    std::int64_t kept_from() const { return x_kept_from; }
    // `state` is the one from which the next cut goes on, or null.
    bool may_need_topic(const kafka::Uuid& id, const archive::Cut* state) const;
    // For the header of the next cut.
    void note_window(kafka::CutHeader& header);

 private:
    // The oldest start of the window that has not been collected yet. The cuts record it, so that
    // frequent changes of the controller do not postpone the deletion for ever.
    struct Pending {
        std::int64_t start_ms = 0;
        Instant since;
    };

    Job<> keep_collecting();
    std::optional<std::int64_t> due_window_start();
    Duration delay() const;
    Job<> collect();
    void report(const archive::Collection& result) const;
    Job<> release_origin(archive::CutName oldest_kept);
    Job<> release_stray_pins(std::vector<archive::Pin> pins);

    ControlContext& x_context;
    archive::Backup x_backup;
    CutChain& x_chain;
    Condemnation x_condemnation;
    std::optional<Pending> x_pending;
    archive::Blanked x_blanked;
    std::optional<Instant> x_blanked_at;
    std::int64_t x_longest_window_ms = -1;  // -1 before the first header
    std::int64_t x_noted_window_ms = -1;
    std::string x_problem;
    std::optional<std::set<kafka::Uuid>> x_pinned_topics;  // nothing before the first collection
    std::int64_t x_kept_from = 0;
    std::set<std::string> x_stray_pins;  // their owners
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::backup
