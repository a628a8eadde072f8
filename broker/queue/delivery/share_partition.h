// The delivery state of one partition's records for one share group (KIP-932). It is pure, and it
// keeps ranges of offsets, so its cost does not depend on the number of records in a range.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/log/format/read.h"
#include "broker/queue/delivery/acknowledgements.h"
#include "broker/queue/delivery/given_up.h"
#include "broker/queue/state/state.h"
#include "lib/base/time.h"

namespace millrace::broker::queue {

// A member id. Many ranges share one copy.
using Member = std::shared_ptr<const std::string>;

// The settings of a group that govern deliveries.
struct DeliveryRules {
    Duration lock_duration = 30s;
    std::int32_t deliveries_max = 5;
    std::int32_t in_flight_max = 2000;
    bool allows_renew = true;
    bool writes_dead_letters = false;
};

// What one fetch wants from the partition.
struct Demand {
    Member member;
    std::int64_t records_max = 0;
    std::int64_t batch_size = 0;  // the preferred size of an acquired range
    bool is_exact = false;        // otherwise records_max is rounded up to the end of a batch
};

struct AcquiredRange {
    std::int64_t first_offset = 0;
    std::int64_t last_offset = 0;
    std::int16_t delivery_count = 0;

    bool operator==(const AcquiredRange&) const = default;
};

// Consecutive records that wait for their dead letters.
struct DeadRange {
    std::int64_t first_offset = 0;
    std::int64_t end_offset = 0;
    std::int16_t delivery_count = 0;
    bool is_rejected = false;  // otherwise they have reached the delivery limit

    bool operator==(const DeadRange&) const = default;
};

class SharePartition {
 public:
    // The most that rounding up to the end of a batch adds. It bounds the state and its writes.
    static constexpr std::int64_t kRoundingMax = 20'000;

    // Offsets that the stored batches leave out are available.
    SharePartition(std::int64_t start_offset, std::span<const share_state::StateBatch> stored);

    void set_rules(const DeliveryRules& rules) { x_rules = rules; }

    // All records below it are finished.
    std::int64_t start_offset() const { return x_start; }
    // The first offset that can be acquired, where the log has to be read.
    std::int64_t next_offset() const { return x_next; }
    // Offsets from the start offset to the last one that was handed out, without those that hold
    // nothing to deliver.
    std::int64_t in_flight() const { return x_end - x_start - x_absent; }
    // False while the limit of records in flight is reached and none of them is available.
    bool can_acquire() const { return x_available > 0 || room() > 0; }
    // About how many records below the offset the limit of records in flight allows to acquire.
    std::int64_t acquirable_below(std::int64_t offset) const;
    // When expire_locks has to be called next.
    std::optional<Instant> next_expiry() const { return x_next_expiry; }

    // The batches are those of the log from next_offset() on. Gaps between them, and aborted
    // batches, are passed for good.
    std::vector<AcquiredRange> acquire(const Demand& demand,
                                       std::span<const log::ListedBatch> batches, Instant now);

    struct Acknowledged {
        Refusal refusal;
        std::uint64_t write = 0;  // the number of the write that decides the outcome; 0 for none
    };
    // Applies all of the acknowledgements or none. They must have passed check_form. A renewal
    // takes effect at once, and all other types when their write has succeeded.
    Acknowledged acknowledge(const std::string& member,
                             std::span<const Acknowledgement> acknowledgements, Instant now);

    // Both take effect at once. A record becomes available, unless it is at the delivery limit.
    // They return the number of records that they have unlocked.
    std::int64_t expire_locks(Instant now);
    std::int64_t release_all(const std::string& member, Instant now);

    // Retention has deleted the records below the offset, so they are finished, except for those
    // that wait for their dead letters, and acquired ones behind these.
    // Returns whether anything has changed.
    bool advance_start(std::int64_t log_start_offset);

    // The number of records that wait for their dead letters.
    std::int64_t archiving() const { return x_archiving; }
    // Whether records are archiving, also if only in a write or in the stored state.
    bool owes_letters() const {
        return x_archiving > 0 || x_begins_archiving || x_archive_write != 0;
    }
    // The first of those records whose state is stored, so that no leader delivers them again.
    std::vector<DeadRange> dead_ranges(std::int64_t records_max) const;
    // Finishes the records below end_offset in ranges that dead_ranges has returned.
    void archive(std::span<const DeadRange> ranges, std::int64_t end_offset);

    struct Write {
        std::uint64_t number = 0;
        share_state::State state;  // without the epochs
    };
    // Makes begin_write return a write even if nothing has changed.
    void request_write() { x_wants_write = true; }
    // Returns all changes since the last write. One write is under way at a time. With
    // even_if_empty and without changes, it returns a write that leaves the stored state as it is.
    std::optional<Write> begin_write(bool even_if_empty = false);
    // After a failure, the records of the write's acknowledgements are acquired as before.
    void end_write(bool is_stored);
    // Whether it has no locks and nothing to write.
    bool is_idle() const { return !x_next_expiry && !x_wants_write && !x_is_writing; }
    GivenUp& given_up() { return x_given_up; }

    std::optional<std::string> invariants() const;

 private:
    // The first five numbers are those of the protocol. An absent offset has no record to deliver.
    enum class State : std::int8_t {
        available = 0,
        acquired = 1,
        acknowledged = 2,
        archiving = 3,
        archived = 4,
        absent = 5,
    };

    // Why a record is archiving or archived. It is not stored.
    enum class Cause : std::uint8_t { unknown, rejected, exhausted };

    // What holds for every offset of a range.
    struct Facts {
        State state = State::available;
        std::int16_t deliveries = 0;
        // The portion is what was first acquired together with this offset, and is delivered
        // together again. It is empty for offsets that the stored state has left out.
        std::int64_t portion_first = 0;
        std::int64_t portion_end = 0;
        Member owner = nullptr;
        Instant lock_end{};
        std::uint64_t write = 0;  // if not 0, that write changes the state to next_state
        State next_state = State::available;
        bool is_unwritten = false;  // the state has changed at once, and no write has said so yet
        bool is_being_written = false;  // it becomes unwritten again if the present write fails
        Cause cause = Cause::unknown;

        bool operator==(const Facts&) const = default;
    };
    struct Range {
        std::int64_t end = 0;
        Facts facts;
    };
    using Ranges = std::map<std::int64_t, Range>;  // by first offset

    struct Acquisition;

    static bool is_finished(State state) {
        return state >= State::acknowledged && state != State::archiving;
    }

    std::int64_t room() const { return x_rules.in_flight_max - in_flight(); }
    void append(std::int64_t end, const Facts& facts);
    // Returns the range that begins at the offset, which lies between the start and the end.
    Ranges::iterator split(std::int64_t offset);
    std::int64_t first_available(std::int64_t from) const;
    // Joins equal neighbours, moves the start offset and updates the derived members.
    void settle();

    void pass(std::int64_t first, std::int64_t end);
    void open_portion(std::int64_t first, const Acquisition& acquisition);
    std::int64_t take_portion(std::int64_t first, Acquisition& acquisition);

    Refusal check_ownership(const std::string& member,
                            const Acknowledgement& acknowledgement) const;
    bool apply(std::int64_t first, std::int64_t end, AcknowledgeType type, Instant now);
    State state_after_failure() const;
    State state_after_release(const Facts& facts) const;

    DeliveryRules x_rules;
    GivenUp x_given_up;
    Ranges x_ranges;  // they cover [x_start, x_end) without gaps
    std::int64_t x_start;
    std::int64_t x_end;
    std::int64_t x_next = 0;
    std::int64_t x_available = 0;  // the number of available offsets below x_end
    std::int64_t x_absent = 0;     // the number of absent offsets
    std::int64_t x_archiving = 0;
    bool x_begins_archiving = false;  // when an acknowledgement is stored
    std::uint64_t x_archive_write =
        0;  // if not 0, this write or a later one has to store archive()
    std::optional<Instant> x_next_expiry;
    // Records below x_unconfirmed_end may have been archived without a confirmed write. That is
    // settled when x_stored_start, the start offset of the last successful write, has passed them.
    std::int64_t x_unconfirmed_end = 0;
    std::int64_t x_stored_start = 0;
    std::int64_t x_writing_start = 0;  // of the write that is under way
    std::uint64_t x_next_write = 1;
    bool x_wants_write = false;
    bool x_is_writing = false;
};

}  // namespace millrace::broker::queue
