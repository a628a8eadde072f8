// What a restore concludes from the records of a cut, and appends to the logs. Pure.
#pragma once

#include <map>
#include <set>

#include "broker/group/records.h"
#include "broker/log/format/producer_state.h"
#include "broker/txn/transaction.h"

namespace millrace::broker::backup {

// The transactions that are open at the end of __transaction_state. A marker follows the record that
// prepares it, and that follows the acknowledged data. So a cut has all data of a prepared one.
class OpenTransactions {
 public:
    // Takes whole batches in order. Errors: malformed, unsupported.
    Status replay(BytesView batches);
    void add(const OpenTransactions& other) {
        x_open.insert(other.x_open.begin(), other.x_open.end());
    }
    const std::map<std::string, txn::Transaction>& all() const { return x_open; }

 private:
    std::map<std::string, txn::Transaction> x_open;
};

// The members that the groups of one partition of __consumer_offsets have at its end.
class GroupMembers {
 public:
    explicit GroupMembers(std::set<std::string> left_out = {}) : x_left_out(std::move(left_out)) {}

    // Takes whole batches in order, and passes over records that a coordinator would skip.
    Status replay(BytesView batches);
    // The batches that leave every group empty, and without offsets in the topics that are left out.
    std::vector<Bytes> dismissals(std::int64_t now_millis) const;

 private:
    std::set<std::string> x_left_out;
    std::set<group::OffsetKey> x_stale_offsets;
    std::map<std::string, group::GroupValue> x_classic;
    std::map<std::string, std::set<group::ModernKey>> x_modern;
};

// The offsets that groups have in one topic, at the end of a partition of __consumer_offsets.
class TopicOffsets {
 public:
    struct Commit {
        std::int64_t position = 0;  // counts the records, since the latest one wins
        std::int64_t offset = -1;   // -1 if it has been deleted
        std::string metadata = {};
    };
    using Commits = std::map<group::OffsetKey, Commit>;

    explicit TopicOffsets(std::string topic) : x_topic(std::move(topic)) {}

    // Takes whole batches in order. Errors: malformed.
    Status replay(BytesView batches);
    void end_transaction(std::int64_t producer_id, bool is_committed);
    const Commits& committed() const { return x_committed; }

 private:
    std::string x_topic;
    std::int64_t x_position = 0;
    Commits x_committed;
    std::map<std::int64_t, Commits> x_pending;  // by the producer id
};

// The first batches that one append takes: they fit into the limit and into one segment. There is at
// least one.
struct AppendSlice {
    std::size_t size = 0;
    std::int64_t end_offset = 0;
};
AppendSlice first_append(BytesView batches, std::size_t bytes_max);

// A topic that is restored into a living cluster gets producer ids that no cluster gives out. A living
// producer would otherwise meet its old sequence numbers there, and lose records as duplicates.
constexpr std::int64_t retired_id(std::int64_t producer_id) {
    return producer_id | std::int64_t{1} << 62;
}
Bytes retire_producers(BytesView batches);

// A marker for each transaction that is open below end_offset. Those of other producers than
// `committed` are aborted.
std::vector<Bytes> ending_markers(const log::ProducerState& producers, std::int64_t end_offset,
                                  const std::set<std::int64_t>& committed, std::int64_t now_millis);

}  // namespace millrace::broker::backup
