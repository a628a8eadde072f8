// The parts of one log. Each owns its state, and this class only holds them together. It is for
// broker/log alone; other modules use PartitionLog.
#pragma once

#include <vector>

#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/log_ends.h"
#include "broker/log/format/retention.h"
#include "broker/log/partition/append_gate.h"
#include "broker/log/partition/doubts.h"
#include "broker/log/partition/durability.h"
#include "broker/log/partition/log_home.h"
#include "broker/log/partition/log_life.h"
#include "broker/log/partition/producer_history.h"
#include "broker/log/partition/segment_roller.h"
#include "broker/log/partition/tier_link.h"
#include "broker/log/partition/truncation.h"
#include "broker/log/segment/log_view.h"
#include "broker/log/segment/recent_places.h"
#include "broker/log/segment/segment_claims.h"
#include "broker/log/segment/segment_set.h"

namespace millrace::broker::log {

class BackgroundRead;

class LogParts : public LogHome {
 public:
    LogParts(LogHome home, std::uint64_t jitter_seed)
        : LogHome(std::move(home)), x_roller(*this, jitter_seed) {}
    ~LogParts() { queue()->detach(x_life.is_discarded()); }
    LogParts(const LogParts&) = delete;
    LogParts& operator=(const LogParts&) = delete;

    auto& life(this auto& self) { return self.x_life; }
    auto& segments(this auto& self) { return self.x_segments; }
    auto& epochs(this auto& self) { return self.x_epochs; }
    auto& durability(this auto& self) { return self.x_durability; }
    auto& producers(this auto& self) { return self.x_producers; }
    auto& claims(this auto& self) { return self.x_claims; }
    auto& gate(this auto& self) { return self.x_gate; }
    auto& roller(this auto& self) { return self.x_roller; }
    auto& truncations(this auto& self) { return self.x_truncations; }
    auto& tier(this auto& self) { return self.x_tier; }
    auto& doubts(this auto& self) { return self.x_doubts; }
    RetentionDelay& retention_delay() { return x_retention_delay; }
    FreshOffsets& fresh() { return x_fresh; }
    // Reads that no fetch has used yet, and that the next one for the same offset may take.
    auto& parked_reads() { return x_parked_reads; }
    std::weak_ptr<LogParts> weak() { return watch(*this); }

    LogEnds ends() const;
    // The time by which things expire. While expiry is held it is 0, at which nothing is old.
    std::int64_t expiry_millis() const {
        return context().loop.expiry_now().value_or(WallTime()).millis;
    }
    // A view of the log itself, for this turn of the loop. Its reads fail instead of waiting.
    LogView view_of_memory();
    // A view of the log itself that may block, which is allowed only while the log is loading.
    LogView view_while_loading();

    // Raises the start of the log, and has the other parts forget what lies below it.
    void raise_start(std::int64_t offset);
    // Both only queue their change. The second one syncs the log directory.
    Status rename_directory(const std::string& directory);
    Status sync_directory_name();
    // Whether the log was found in order and has not changed, so that closing has nothing to do.
    bool is_as_found() const;
    // Writes the tails of the indexes and the producer snapshot, and syncs everything. Blocks, and
    // nothing may be in flight.
    Status close(SyncBy sync_by = SyncBy::log);

 private:
    LogView::Source view_source();

    LogLife x_life{*this};
    SegmentSet x_segments;
    LeaderEpochs x_epochs;
    Durability x_durability{*this, x_life, x_segments, x_epochs};
    ProducerHistory x_producers{*this};
    SegmentClaims x_claims;
    AppendGate x_gate{*this};
    SegmentRoller x_roller;
    Truncations x_truncations{*this};
    TierLink x_tier{*this};
    Doubts x_doubts;
    RetentionDelay x_retention_delay;
    FreshOffsets x_fresh;
    std::vector<std::shared_ptr<BackgroundRead>> x_parked_reads;
};

}  // namespace millrace::broker::log
