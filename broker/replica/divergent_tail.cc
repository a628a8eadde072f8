#include "broker/replica/divergent_tail.h"

#include <algorithm>

#include "broker/events/event.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/tail_copy.h"
#include "lib/base/limited_log.h"
#include "lib/wire/crc32c.h"

namespace millrace::broker::replica {

namespace {

constexpr events::Kind kReplicaTruncated{"replica_truncated", "replica", LogLevel::info,
                                         events::Weight::audit};
constexpr events::Kind kTailKept{"tail_kept", "replica", LogLevel::error, events::Weight::loss};
constexpr events::Kind kTailSetAside{"tail_set_aside", "replica", LogLevel::warning,
                                     events::Weight::loss};

constexpr Duration kTailWorkPause = 20ms;
constexpr Duration kInquiryPause = 1s;
constexpr Duration kTailReportPause = 600s;
// A comparison interrupts the partition, and cannot succeed with a leader of Apache Kafka.
constexpr Duration kComparisonPause = 3s;
constexpr int kComparisonsMax = 3;

// All segments of a tail go into one directory, also if the broker restarts between them.
std::string stray_folder_of(const Partition& partition) {
    const std::string topic_id = partition.log().topic_id().value_or(kafka::Uuid{}).to_string();
    Random random(std::uint64_t{wire::crc32c(as_bytes(topic_id))} << 32U |
                  static_cast<std::uint32_t>(partition.leadership().leader_epoch));
    return runtime::join_path(runtime::parent_of(partition.log().directory()),
                              log::stray_folder_name(partition.id(), kafka::Uuid::make(random)));
}

Tail tail_of(const Partition& partition, ReplicaSet& replicas, const Follower::Cut& cut) {
    const log::PartitionLog& log = partition.log();
    const std::int32_t epoch = partition.leadership().leader_epoch;
    const std::int32_t last_epoch = log.epochs().epoch_at(log.log_end_offset() - 1);
    return {.first = std::max(cut.end, log.log_start_offset()),
            .high_watermark = log.high_watermark(),
            .end = log.log_end_offset(),
            .last_epoch = last_epoch,
            .is_in_sync = partition.may_be_in_sync(),
            .has_crashed = !partition.has_fresh_watermark() &&
                           !replicas.mover().directory_of(partition.id())->was_clean(),
            .is_mirror = log.config().mirror != log::MirrorRole::none,
            .is_held = log.config().is_retention_held,
            .may_be_compacted = (log.config().cleanup_compact || log.cleaned_to()) &&
                                cut.leader_epoch_end >= log.high_watermark(),
            .is_probed = cut.is_probed,
            .log_start = log.log_start_offset(),
            .compaction_reach = log.compaction_reach(),
            .is_compacted =
                log.config().cleanup_compact || log.compaction_reach() > log.log_start_offset(),
            .has_missed_cut_over =
                epoch / kafka::kCutOverStep >
                std::max(last_epoch, partition.fetched_epoch()) / kafka::kCutOverStep};
}

}  // namespace

void report_truncation(const events::Sink& sink, const kafka::TopicPartition& id,
                       std::int32_t leader, std::int64_t new_end, std::int64_t old_end) {
    // A former leader that wrote nothing only forgets its epoch.
    if (new_end < old_end) {
        sink.emit({kReplicaTruncated, events::of_partition(id), "the replica is truncated",
                   fmt::format("offsets {} to {}", new_end, old_end - 1),
                   fmt::format("its leader, broker {}, lacks these records", leader)});
    }
}

// The leader of a mirror takes the next fetch for the proof that a cut is durable.
bool is_cut_unfinished(const log::PartitionLog& log) {
    return log.is_truncating() || !log.durability().is_settled() ||
           (log.config().mirror == log::MirrorRole::closed && log.durability().is_syncing());
}

void truncate_replica(Partition& partition, std::int64_t new_end, const events::Sink& sink,
                      std::function<void(const Status&)> then) {
    log::PartitionLog& log = partition.log();
    // The cut of a mirror is no loss, but compaction may have removed values that only the records
    // behind it supersede. The leader has them, or gets them again from the source.
    if (log.config().mirror != log::MirrorRole::none && new_end < log.log_end_offset() &&
        log.compaction_reach() > new_end) {
        new_end = std::min(new_end, log.log_start_offset());
    }
    log.truncate_to(new_end,
                    [sink, id = partition.id(), leader = partition.leadership().leader, new_end,
                     end = log.log_end_offset(), then = std::move(then)](const Status& cut) {
                        if (cut) {
                            report_truncation(sink, id, leader, new_end, end);
                        }
                        then(cut);
                    });
}

bool is_outdated_copy(const Partition& partition, ReplicaSet& replicas) {
    const Follower::Cut at_end{.end = partition.log().log_end_offset()};
    // A log that has just started from the bucket has copied nothing.
    return partition.log().local_start_offset() < at_end.end &&
           must_start_anew(tail_of(partition, replicas, at_end), TailVerdict::truncate);
}

std::int64_t DivergentTail::kept_records() const {
    const log::PartitionLog& log = x_partition.log();
    return log.high_watermark() -
           std::min(std::max(x_kept_from, log.log_start_offset()), log.high_watermark());
}

std::optional<std::int64_t> DivergentTail::permit(const Follower::Cut& cut,
                                                  const ElectionInquiry& inquire,
                                                  Follower& follower) {
    if (x_elections && x_elections->leader_epoch < x_partition.leadership().leader_epoch) {
        x_elections.reset();
    }
    const Tail tail = tail_of(x_partition, x_replicas, cut);
    const TailVerdict verdict = judge_tail(tail, x_elections);
    if (verdict == TailVerdict::probe) {
        follower.probe(cut);
        return std::nullopt;
    }
    x_retry_at = std::max(x_retry_at, now() + kTailWorkPause);
    const auto new_end = act_on(tail, verdict, cut, inquire);
    if (!new_end) {
        follower.failed(x_retry_at);
    }
    return new_end;
}

std::optional<std::int64_t> DivergentTail::act_on(const Tail& tail, TailVerdict verdict,
                                                  const Follower::Cut& cut,
                                                  const ElectionInquiry& inquire) {
    const bool is_whole = must_start_anew(tail, verdict);
    if (verdict == TailVerdict::truncate) {
        return is_whole ? set_aside(cut.end, true) : cut.end;
    }
    // As the leader, a replica with a lower start would serve deleted records again.
    if (verdict == TailVerdict::set_aside ||
        (verdict == TailVerdict::offer &&
         (cut.leader_start > tail.log_start || !ask_for_comparison(cut, 1)))) {
        return set_aside(cut.end, is_whole);
    }
    if (verdict == TailVerdict::keep) {
        ask_for_comparison(cut, kComparisonsMax);
    }
    if (verdict == TailVerdict::keep || verdict == TailVerdict::hold) {
        keep(cut);
    }
    if (now() >= x_next_inquiry) {
        x_next_inquiry = now() + kInquiryPause;
        inquire(x_partition.id(),
                x_life.guard([this](const PastElections& found) { x_elections = found; }));
    }
    return std::nullopt;
}

void DivergentTail::keep(const Follower::Cut& cut) {
    const Leadership& leadership = x_partition.leadership();
    x_kept_from = cut.end;
    x_retry_at = now() + kInquiryPause;
    if (now() >= x_next_report) {
        x_next_report = now() + kTailReportPause;
        x_replicas.surroundings().events.emit(
            {kTailKept, events::of_partition(x_partition.id()),
             fmt::format(
                 "broker {} leads without the committed offsets {} to {}. This replica keeps "
                 "them and stays out of sync. If it is not elected by itself, stop the in-sync "
                 "replicas and run an unclean election to serve them. To give them up, {}run "
                 "kafka-configs.sh --alter --topic {} --add-config "
                 "unclean.leader.election.enable=true, and undo that when this replica is in sync",
                 leadership.leader, cut.end, x_partition.high_watermark() - 1,
                 x_partition.log().config().is_retention_held ? "end millrace.retention.hold, "
                                                              : "",
                 x_partition.id().topic)});
    }
}

bool DivergentTail::ask_for_comparison(const Follower::Cut& cut, int times_max) {
    if (cut.leader_committed > cut.end) {
        return false;  // the leader has committed other records at these offsets
    }
    if (x_comparisons < times_max && now() >= x_next_comparison) {
        ++x_comparisons;
        x_next_comparison = now() + kComparisonPause;
        x_replicas.surroundings().propose(x_partition,
                                          {.leader_epoch = x_partition.leadership().leader_epoch});
    }
    return now() < x_next_comparison;
}

std::optional<std::int64_t> DivergentTail::set_aside(std::int64_t new_end, bool is_whole) {
    log::PartitionLog& log = x_partition.log();
    new_end = is_whole ? log.log_start_offset() : new_end;
    const std::int64_t end = std::min(x_saved_from, log.log_end_offset());
    if (is_whole ? end <= new_end : end < log.log_end_offset()) {
        return std::max(x_saved_from, new_end);
    }
    if (std::exchange(x_is_copying, true)) {
        return std::nullopt;
    }
    const std::string folder = stray_folder_of(x_partition);
    const auto copied = [this, folder, end, is_whole](const Result<std::int64_t>& from) {
        const std::string name = x_partition.id().to_string();
        x_is_copying = false;
        if (!from) {
            x_retry_at = now() + kInquiryPause;
            log_limited(LogLevel::warning, "replica", now(),
                        "{} stays out of sync until the records that its leader lacks are set "
                        "aside: {}",
                        name, from.error().message);
            return;
        }
        x_saved_from = *from;
        if (log::LogDirectory* directory = x_replicas.mover().directory_of(x_partition.id())) {
            directory->note_stray(folder);
        }
        x_replicas.surroundings().events.emit(
            {kTailSetAside, events::of_partition(x_partition.id()),
             fmt::format(
                 "the leader lacks {}the offsets {} to {}, which are set aside in {}. "
                 "Remove that directory when its records are not needed",
                 is_whole
                     ? "records that compaction may have relied on, so the replica copies again "
                     : "",
                 *from, end - 1, folder)});
    };
    log::copy_last_segment(log, new_end, end, folder, x_life.guard(copied));
    return std::nullopt;
}

}  // namespace millrace::broker::replica
