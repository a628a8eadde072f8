// A mirror partition that this broker leads. It performs what the cores decide on the log, and its
// part of each phase of the topic.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/link/partition/copy.h"
#include "broker/link/partition/copy_progress.h"
#include "broker/link/partition/log_rewind.h"
#include "lib/base/backoff.h"
#include "lib/kafka/client/client.h"
#include "lib/kafka/links.h"

namespace millrace::broker::mirror {

inline Moment moment_of(const runtime::Loop& loop) {
    return {loop.now(), loop.wall_now()};
}

class MirrorPartition {
 public:
    using Report = kafka::ReportMirrorsResponse::Topic::Partition;
    using Response = kafka::FetchResponse::Topic::Partition;

    // The references outlive this object. on_unled is called when the partition is led no more, and
    // must not destroy this object at once.
    MirrorPartition(runtime::Loop& loop, replica::ReplicaSet& replicas,
                    replica::Partition& partition, std::shared_ptr<const MirrorRecord> record,
                    std::function<void()> on_unled);
    MirrorPartition(const MirrorPartition&) = delete;
    MirrorPartition& operator=(const MirrorPartition&) = delete;

    const kafka::TopicPartition& id() const { return x_id; }
    const MirrorRecord& record() const { return *x_record; }
    // Null once this broker has ceased to lead the partition, even if it leads it again.
    replica::Partition* led() const;
    // The record or the leadership has changed.
    void update(std::shared_ptr<const MirrorRecord> record);
    // Also repeats a step of the phase that has failed.
    Report report();

    // What the source's metadata says.
    void set_source_stop(StopCause cause);
    // Returns whether a leader with this epoch may be asked.
    bool accepts_source_epoch(std::int32_t epoch);
    void set_problem(std::string problem) { x_problem = std::move(problem); }
    void paused() { x_progress.interrupted(); }

    // A fetcher takes the partition. It is told through on_change when wish may give another result.
    void attach(std::function<void()> on_change, bool follows_log_start);
    void detach();

    struct Wish {
        std::optional<Copy::Position> position = std::nullopt;  // nothing: it is not fetched now
        std::optional<Instant> retry_at = std::nullopt;
        bool is_brief = false;  // it waits for the disk or the followers
    };
    Wish wish();
    // Whether an answer for this position may be taken now.
    bool expects(const Copy::Position& position) const;
    // The fetcher's session has the partition, so the source reports every change of it. The time
    // is that of the last request that was answered. Null ends this.
    void follow_clock(const Moment* answered_at);
    // For an expected answer without an error. Returns the bytes that were appended.
    std::size_t take(const Response& answer, const kafka::ReceivedRecords& received,
                     Moment asked_at);
    void take_range(log::EpochStart first, std::int64_t end);
    // For a source whose Fetch cannot take the last epoch, and which is asked where that ends.
    std::int32_t last_epoch() const;
    void take_epoch_end(std::int32_t asked, const log::EpochEnd& end);
    void failed(std::string problem);

 private:
    OwnLog own_log(const log::PartitionLog& log) const;
    Stop stop(const log::PartitionLog& log) const;
    bool is_in_fetching_epoch(const replica::Partition& partition) const;
    void on_news();
    void changed() const;
    void read_last_batch(log::PartitionLog& log);
    void read_clock(const replica::Partition& partition);
    void follow_log_start(replica::Partition& partition) const;
    void perform(const Copy::Step& step, replica::Partition& partition);
    void advance_phase(replica::Partition& partition);
    void report_phase(const replica::Partition& partition, Report& report) const;

    runtime::Loop& x_loop;
    replica::ReplicaSet& x_replicas;
    kafka::TopicPartition x_id;
    std::shared_ptr<const MirrorRecord> x_record;
    std::function<void()> x_on_unled;
    bool x_is_unled = false;

    Copy x_copy;
    CopyProgress x_progress;
    enum class LastBatch : std::uint8_t { unread, reading, known };
    LastBatch x_last_batch = LastBatch::unread;
    bool x_has_copied = false;  // the log ends with what this leader has fetched
    Stop x_stop;
    StopCause x_source_stop = StopCause::none;
    std::optional<Instant> x_low_epoch_since;
    std::string x_problem;
    Backoff x_backoff;

    std::function<void()> x_on_change;
    const Moment* x_clock = nullptr;
    bool x_has_heard = false;  // the answer that was just taken had the source's true end
    bool x_follows_log_start = false;
    std::int64_t x_source_start = -1;
    std::int64_t x_heard_start = -1;  // the same, but it outlasts the connection
    bool x_awaits_followers = false;

    std::unique_ptr<LogRewind> x_rewind;
    bool x_is_sealed = false;
    replica::Partition::Watcher x_watcher;
    runtime::Life x_life;
};

}  // namespace millrace::broker::mirror
