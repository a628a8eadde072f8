// Finds the records that the repair of a compacted log would bring back to life. Pure.
//
// Replicas are compacted independently, so each may have removed a tombstone or a marker that the
// records of the other one still need:
//
// - The other replica has removed it from the damaged offsets, and this one has the older value or
//   the records of that transaction.
// - This replica has removed it behind the damage, and the other one sends the older value or the
//   records of that transaction.
//
// A record is declared dead only on evidence: the other replica has compacted it away, or holds a
// later committed record of its key or the marker that aborts it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "broker/log/format/peer_batches.h"

namespace millrace::broker::log {

// What has to be left out of the repaired log.
struct RepairEdits {
    std::vector<std::int64_t> dead_records;  // offsets, sorted
    // These two have the base offsets of batches whose marker is in neither part of the log.
    std::set<std::int64_t> dead_batches;
    std::set<std::int64_t> committed_batches;  // they stay, outside of a transaction
    // Keys that count as deleted only because the other replica lacks their values.
    std::int64_t deleted_keys = 0;

    // Whether an edit lies in [first_offset, end_offset).
    bool touch(std::int64_t first_offset, std::int64_t end_offset) const;
    bool is_dead(std::int64_t offset) const;
};

class DeadRecords {
 public:
    enum class Origin {
        kept,      // an own batch that depends on nothing in the damage
        compared,  // an own batch before damaged offsets that the other replica has compacted
        taken,     // from the other replica
    };

    explicit DeadRecords(std::int64_t memory_bytes) : x_memory_left(memory_bytes) {}

    // These three are called in the order of the offsets. Errors: too_large (the memory is used
    // up), and those of visit_records.
    //
    // A batch of the repaired log. `other` is its version in the other replica, if that has one. It
    // must be looked up for the origin `compared`, and for a batch that has lost records here.
    Status pass(const WholeBatch& batch, Origin origin, const std::optional<WholeBatch>& other);
    // A batch of the other replica that compaction has removed here.
    Status pass_removed(const WholeBatch& other);
    // Damaged offsets that the other replica has compacted.
    void pass_lost_offsets();

    // Whether later batches cannot change the result any more, if none of them is taken or compared.
    bool is_settled() const;
    RepairEdits finish();

 private:
    // A value that may be the last record of its key in the repaired log.
    struct Suspect {
        std::int64_t offset = 0;
        bool is_dead = false;
        bool is_superseded = false;  // so are all before it then
    };
    struct KeyUse {
        std::string key;
        std::int64_t offset = 0;
    };
    // What a batch or a transaction means for earlier records, once it is known to be committed.
    struct Effects {
        std::vector<KeyUse> suspects;
        std::vector<KeyUse> staying;  // records that stay in the log, and hide earlier ones
        std::vector<KeyUse> removed;  // records that only the other replica has
        std::vector<std::int64_t> taken_batches;
        std::vector<std::int64_t> unmatched_batches;  // own ones that the other replica lacks
        bool is_in_other = false;                     // the other replica has one of its batches
    };

    Status note_records(const WholeBatch& batch, Origin origin,
                        const std::optional<WholeBatch>& other, Effects& effects);
    Status note_removed(const WholeBatch& other, const std::optional<WholeBatch>& own,
                        Effects& effects);
    void end_transaction(std::int64_t producer_id, bool is_committed, bool has_marker);
    void commit(const Effects& effects);
    void abort(const Effects& effects);
    void note_use(std::vector<KeyUse>& uses, std::string key, std::int64_t offset);
    void release(const Effects& effects);
    void erase_suspects(const std::string& key, std::int64_t first, std::int64_t end);
    Status check_memory() const;

    std::int64_t x_memory_left;
    std::unordered_map<std::string, std::vector<Suspect>> x_suspects;  // by key, in offset order
    std::map<std::int64_t, Effects> x_open;                            // by producer id
    RepairEdits x_edits;
};

}  // namespace millrace::broker::log
