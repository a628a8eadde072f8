// The share coordinator of one partition of __share_group_state. It is a pure core. Its owner
//   - reads the log into replay() before the first request,
//   - appends the batch that next_append() returns with acks=all, and reports that to appended(),
//   - delivers what take_answers() returns.
// One append is under way at a time. It holds one record for each share partition that has changed,
// however many requests changed it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/queue/state/state.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::broker::share_state {

// The owner's name for one request. Each token is answered exactly once.
using Token = std::uint64_t;

struct Completion {
    Token token = 0;
    Outcome outcome;
};

struct Record {
    Bytes key;
    std::optional<Bytes> value;  // nullopt: a tombstone
};

class Coordinator {
 public:
    // The most batches that one share partition may have. A snapshot of them takes 400 kB.
    static constexpr std::size_t kBatchesMax = 20'000;

    explicit Coordinator(std::int32_t updates_per_snapshot)
        : x_updates_per_snapshot(updates_per_snapshot) {}
    // The queue of changes points into the entries.
    Coordinator(const Coordinator&) = delete;
    Coordinator& operator=(const Coordinator&) = delete;

    // Why a request is invalid whatever the state; empty if it is valid.
    static std::string_view check(const Request& request);

    // Records of unknown kinds are skipped. Errors: malformed, unsupported; nothing changes then.
    Status replay(std::int64_t offset, BytesView key, std::optional<BytesView> value);

    // The request is answered when everything that it has seen or changed is committed.
    // is_known says whether the topic has this partition.
    void submit(Token token, const Request& request, bool is_known);
    // Deletes the state of topics that were deleted.
    void forget_topics(const std::set<kafka::Uuid>& topic_ids);
    // Writes a new snapshot for each share partition that has had none since the previous call, if
    // most records of the log are superseded. Otherwise an idle one would prevent all pruning.
    void snapshot_cold_partitions();

    // Empty if nothing has changed, or if an append is under way.
    std::vector<Record> next_append(WallTime now);
    // After an error the records may or may not be in the log.
    void appended(kafka::ErrorCode error, std::int64_t base_offset);
    // Answers all requests that wait. The coordinator must not be used after take_answers().
    void resign();
    std::vector<Completion> take_answers() { return std::exchange(x_answers, {}); }

    // The records below this offset may be deleted.
    std::int64_t first_needed_offset(std::int64_t high_watermark) const;

    using Visitor = std::function<void(const Key&, const State&)>;
    // The states include changes that are not committed yet.
    void for_each(const Visitor& visit) const;
    std::optional<std::string> invariants() const;

 private:
    static constexpr std::size_t kAppendBytesMax = 256 << 10;

    // What the log lacks of an entry, not counting the append under way.
    enum class Unwritten : std::uint8_t { nothing, update, snapshot };
    struct Entry {
        std::optional<State> state;  // includes what is not committed; nullopt: deleted
        std::int32_t snapshot_epoch = -1;
        std::int32_t updates = 0;  // since the last snapshot
        std::int64_t created_at = 0;
        // Of the first record that a replay needs; -1: no record is known to be in the log.
        std::int64_t first_offset = -1;
        Unwritten unwritten = Unwritten::nothing;
        std::vector<StateBatch> unwritten_batches;  // for the next update
        bool is_queued = false;
        bool is_appending = false;
        bool is_appending_snapshot = false;
        std::vector<Completion> after_this_append;
        std::vector<Completion> after_next_append;
    };
    using Entries = std::map<Key, Entry>;

    kafka::ErrorCode initialize(Entries::iterator entry, const State& wanted);
    kafka::ErrorCode write(Entries::iterator entry, const State& written);
    Outcome perform(const Request& request, Entries::iterator entry);
    void change(Entries::iterator entry, Unwritten kind);
    Record record_of(const Key& key, Entry& entry, WallTime now) const;
    void release(std::vector<Completion>& waiting, kafka::ErrorCode error);

    std::int32_t x_updates_per_snapshot;
    Entries x_entries;
    std::deque<Entries::iterator> x_queue;         // each entry at most once
    std::vector<Entries::iterator> x_appending;    // in the order of their records
    std::size_t x_append_bytes = kAppendBytesMax;  // an append ends with the record that reaches it
    std::int64_t x_log_end = 0;                    // after the last replayed or committed record
    bool x_has_committed = false;
    std::int64_t x_cold_before = 0;
    std::vector<Completion> x_answers;
};

}  // namespace millrace::broker::share_state
