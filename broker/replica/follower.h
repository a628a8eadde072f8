// What a follower does with the answer of its leader: append, cut its log where it parts from the leader's, start anew, or wait
// (Kafka's AbstractFetcherThread). A pure core for one partition; the fetcher performs the steps.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "broker/log/format/leader_epochs.h"
#include "lib/base/backoff.h"
#include "lib/base/bytes.h"
#include "lib/base/time.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::replica {

// Leader and follower hear of a new epoch at about the same time: whoever asks too early tries again soon.
inline Backoff fetch_backoff(Duration longest) {
    return {10ms, std::max<Duration>(longest, 10ms)};
}

class Follower {
 public:
    struct Append {};  // what the answer carries
    struct Cut {       // everything from this offset on differs, or may
        std::int64_t end = 0;
        std::int64_t leader_epoch_end = -1;  // where the last shared epoch ends on the leader
        std::int64_t leader_committed = -1;
        std::int64_t leader_start = -1;
        std::int32_t shared_epoch = -1;
        bool is_probed = false;  // compaction does not explain it
    };
    struct StartAt {  // the leader has nothing of what is here: begin again there
        std::int64_t offset = 0;
    };
    struct StartFromBucket {  // the leader has the next records only there
        std::int64_t start = 0;
        std::int64_t local_start = 0;
    };
    struct AskRange {  // the leader's log start and log end are needed
        bool with_local_start = false;
    };
    struct Pause {};
    using Step = std::variant<Append, Cut, StartAt, StartFromBucket, AskRange, Pause>;

    struct Answer {
        kafka::ErrorCode error = kafka::ErrorCode::none;
        log::EpochEnd
            diverging;  // the epoch fetched last, or the one before it, ends there; epoch -1: no divergence
        std::int64_t high_watermark = -1;
        std::int64_t log_start = -1;
        BytesView records = {};
    };
    struct OwnLog {
        std::int64_t end = 0;
        log::EpochEnd same_epoch;  // where the epoch of Answer::diverging ends here
        std::int64_t high_watermark = 0;
    };

    explicit Follower(Duration pause_max) : x_backoff(fetch_backoff(pause_max)) {}

    // When the leader may be asked again.
    Instant ready_at() const { return x_backoff.until(); }

    Step answered(const Answer& answer, const OwnLog& own, Instant now);
    // The batches of an answer up to the first one whose leader epoch is lower than the one before it, here or in the log. A leader
    // that steps down may cut and refill the file that it is still sending. A first batch counts when it comes a second time.
    BytesView trusted(BytesView records, std::int32_t latest_epoch);
    // A leader that has copied a compacted log lacks the epochs of which no record was left. The next
    // fetch begins at the cut, and the committed records stay if the leader has none in their place.
    void probe(const Cut& cut) { x_probe = cut; }
    const std::optional<Cut>& probed() const { return x_probe; }
    // What the last answer carried is in the log.
    void appended() { x_backoff.succeeded(); }
    // After AskRange.
    struct Range {
        std::int64_t start = 0;
        std::int64_t end = 0;
        std::int64_t local_start = 0;  // 0 unless it was asked for
    };
    Step range_known(const Range& leader, std::int64_t own_end, Instant now);
    // Something went wrong that time may mend.
    void failed(Instant now) { x_backoff.failed(now); }

 private:
    Step probe_answered(Cut cut, const Answer& answer, const OwnLog& own, Instant now);

    std::optional<Cut> x_probe;
    Backoff x_backoff;
    bool x_doubts = false;  // the last records were refused whole
};

// The records that a cut would remove.
struct Tail {
    std::int64_t first = 0;
    std::int64_t high_watermark = 0;  // as far as this replica knows
    std::int64_t end = 0;
    std::int32_t last_epoch = -1;
    bool is_in_sync = false;
    bool has_crashed = false;  // so the high watermark may be that of an old checkpoint
    bool is_mirror = false;
    bool is_held = false;  // millrace.retention.hold
    // The leader may lack their epoch only because compaction has left no record of it.
    bool may_be_compacted = false;
    bool is_probed = false;
    std::int64_t log_start = 0;
    std::int64_t compaction_reach = 0;  // above the end in an unfinished copy of compacted records
    bool is_compacted = false;
    bool has_missed_cut_over = false;
};
struct PastElections {
    std::int32_t leader_epoch = -1;   // of the state that was read
    std::int32_t unclean_epoch = -1;  // of the last unclean election that is known
    bool allows_unclean = false;      // unclean.leader.election.enable
    bool may_be_forgotten = false;  // Kafka's controller would have dropped the mark of one by now
};
enum class TailVerdict : std::uint8_t {
    inquire,  // it depends on the elections
    probe,    // see Follower::probe
    truncate,
    offer,  // they are set aside unless a comparison of the logs elects this replica
    set_aside,
    hold,  // they were given up, and are set aside when the hold ends
    keep   // the leader has lost them by accident
};
TailVerdict judge_tail(const Tail& tail, const std::optional<PastElections>& elections);
// Whether compaction, here or elsewhere, may have removed values because of records or markers that
// the leader lacks. The replica would join the ISR without them, so it copies the whole log again.
bool must_start_anew(const Tail& tail, TailVerdict verdict);

}  // namespace millrace::broker::replica
