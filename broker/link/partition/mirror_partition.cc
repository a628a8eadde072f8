#include "broker/link/partition/mirror_partition.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/link/partition/seal.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::mirror {
namespace {

constexpr Duration kCopyPauseMax = 2s;
constexpr Duration kLogBusyPause = 5ms;
constexpr Duration kUnderMinPause = 500ms;

constexpr events::Kind kMirrorStartRaised{"mirror_start_raised", "link", LogLevel::info,
                                          events::Weight::audit};
// A broker of the source that is cut off from its controller also names old epochs for a while.
constexpr Duration kLowEpochTime = 10s;
constexpr std::int64_t kFirstLagMsMax = to_millis(Duration::max() / 2);

// The files tell when a replica last appended, unless they were restored or copied.
CopyProgress first_progress(const log::PartitionLog& log, const MirrorRecord& record, Moment now) {
    if (log.log_start_offset() == log.log_end_offset()) {
        return {now, true};
    }
    const auto starts = log.segment_starts();
    const bool is_active_empty = starts.size() > 1 && starts.back().offset == log.log_end_offset();
    const std::int64_t appended_at = starts[starts.size() - (is_active_empty ? 2 : 1)].timestamp;
    const WallTime complete_at{std::min(
        {appended_at, now.wall.millis, record.behind_since < 0 ? INT64_MAX : record.behind_since})};
    const std::chrono::milliseconds age(
        std::min(now.wall.millis - complete_at.millis, kFirstLagMsMax));
    return {{now.steady - age, complete_at}, false};
}

// A leader forgets the ends of its followers when it cuts its log, and notes none that is too high.
std::vector<std::int32_t> uncut_followers(const replica::Partition& partition) {
    const auto confirmed = partition.readable_at(partition.log().log_end_offset());
    std::vector<std::int32_t> uncut = partition.leadership().replicas;
    std::erase_if(uncut, [&](std::int32_t broker) {
        return broker == partition.leadership().leader || std::ranges::count(confirmed, broker) > 0;
    });
    return uncut;
}

void report_cut(const replica::Partition& partition, MirrorPartition::Report& report) {
    report.is_done = false;
    if (const auto uncut = uncut_followers(partition); !uncut.empty()) {
        report.problem = fmt::format(
            "broker {} has not cut its replica yet; if it is gone, reassign the partition",
            uncut.front());
    } else {
        report.copied_end = partition.log().log_end_offset();
    }
}

}  // namespace

MirrorPartition::MirrorPartition(runtime::Loop& loop, replica::ReplicaSet& replicas,
                                 replica::Partition& partition,
                                 std::shared_ptr<const MirrorRecord> record,
                                 std::function<void()> on_unled)
    : x_loop(loop),
      x_replicas(replicas),
      x_id(partition.id()),
      x_record(std::move(record)),
      x_on_unled(std::move(on_unled)),
      x_progress(first_progress(partition.log(), *x_record, moment_of(loop))),
      x_backoff(10ms, kCopyPauseMax),
      x_watcher(partition, replica::News::high_watermark, [this] { on_news(); }) {
    advance_phase(partition);
}

replica::Partition* MirrorPartition::led() const {
    replica::Partition* partition = x_is_unled ? nullptr : x_replicas.find(x_id);
    return partition != nullptr && partition->leads() && !partition->log().failed() ? partition
                                                                                    : nullptr;
}

OwnLog MirrorPartition::own_log(const log::PartitionLog& log) const {
    return {log.log_start_offset(), log.log_end_offset(), log.epochs(), x_record->has_begun,
            x_record->skips_lost};
}

void MirrorPartition::changed() const {
    if (x_on_change) {
        x_on_change();
    }
}

void MirrorPartition::on_news() {
    replica::Partition* partition = led();
    if (partition == nullptr) {
        if (!std::exchange(x_is_unled, true)) {
            x_on_unled();
        }
        return;
    }
    x_progress.committed(partition->high_watermark());
    follow_log_start(*partition);
    if (x_awaits_followers && x_progress.may_fetch(partition->high_watermark())) {
        x_awaits_followers = false;
        changed();
    }
}

void MirrorPartition::update(std::shared_ptr<const MirrorRecord> record) {
    const auto before = std::exchange(x_record, std::move(record));
    replica::Partition* partition = led();
    if (partition == nullptr) {
        return;
    }
    if (before->resumes != x_record->resumes ||
        (before->phase != x_record->phase && x_record->phase == Phase::rewinding)) {
        x_is_sealed = false;
        const Stop ended =
            value_or(before->stops, x_id.partition.value(), std::exchange(x_stop, {}));
        if (ended.cause == StopCause::diverged && !own_log(partition->log()).is_empty()) {
            x_copy.doubt_from(ended.first);
        }
        x_low_epoch_since.reset();
        x_problem.clear();
        x_copy.reconnected();
        x_rewind.reset();
    }
    if (before->source_topic_id != x_record->source_topic_id) {
        x_source_stop = StopCause::none;
    }
    if (x_rewind != nullptr && own_log(partition->log()).is_empty()) {
        x_progress = first_progress(partition->log(), *x_record, moment_of(x_loop));
    }
    if (x_record->phase != Phase::rewinding ||
        !x_record->rewinds.contains(x_id.partition.value())) {
        x_rewind.reset();
    }
    x_backoff.reset();
    advance_phase(*partition);
    changed();
}

// These stops are not stored, so the controller reports none of them.
void MirrorPartition::set_source_stop(StopCause cause) {
    constexpr events::Kind kSourceGone{"mirror_source_gone", "link", LogLevel::warning};
    if (std::exchange(x_source_stop, cause) != cause && cause != StopCause::none) {
        x_replicas.surroundings().events.emit(
            {kSourceGone, events::of_partition(x_id),
             fmt::format("its copy by the link {} has stopped", x_record->link), "",
             cause == StopCause::topic_deleted ? "the source no longer has the topic"
                                               : "the source has created the topic anew"});
    }
}

Stop MirrorPartition::stop(const log::PartitionLog& log) const {
    if (const Stop* stored = find_value(x_record->stops, x_id.partition.value())) {
        return *stored;
    }
    const bool has_own = log.epochs().epoch_at(log.log_end_offset() - 1) >= x_record->epoch_floor;
    if (!has_own && !x_has_copied &&
        is_cut_undone(*x_record, x_id.partition.value(), own_log(log))) {
        return {StopCause::cut_undone};
    }
    if (x_stop.cause != StopCause::none) {
        return x_stop;
    }
    // This can follow an order that was called off before it had set the rest of the log aside.
    if (const auto reopened = log.first_reopened_offset(); reopened && !has_own) {
        return {StopCause::diverged, *reopened, log.log_end_offset()};
    }
    return {has_own ? StopCause::own_records : x_source_stop};
}

// A higher epoch may be that of a cut-over of which this broker has not heard yet.
bool MirrorPartition::is_in_fetching_epoch(const replica::Partition& partition) const {
    const std::int32_t lead = partition.leadership().leader_epoch - x_record->epoch_floor;
    return x_record->fetches() && lead >= 0 && lead < kEpochLead;
}

bool MirrorPartition::accepts_source_epoch(std::int32_t epoch) {
    const std::int32_t own = last_epoch();
    if (epoch < 0 || epoch >= own || own >= x_record->epoch_floor) {
        x_low_epoch_since.reset();
        return true;
    }
    x_low_epoch_since = x_low_epoch_since.value_or(x_loop.now());
    x_problem =
        fmt::format("the source names the leader epoch {}, and the copy has {}", epoch, own);
    if (x_loop.now() - *x_low_epoch_since >= kLowEpochTime && x_stop.cause == StopCause::none) {
        x_stop = {StopCause::epoch_went_back, epoch, own};
    }
    return false;
}

void MirrorPartition::attach(std::function<void()> on_change, bool follows_log_start) {
    x_on_change = std::move(on_change);
    x_follows_log_start = follows_log_start;
    x_copy.reconnected();
}

void MirrorPartition::detach() {
    follow_clock(nullptr);
    x_on_change = nullptr;
    x_source_start = -1;
}

// A batch that cannot be read is not compared.
void MirrorPartition::read_last_batch(log::PartitionLog& log) {
    x_last_batch = LastBatch::reading;
    const auto header = std::make_shared<std::optional<log::BatchHeader>>();
    const std::int64_t last = log.log_end_offset() - 1;
    log.look_up(
        {.first_offset = last, .last_offset = last},
        [header, last](log::LogView& view) -> Status {
            const log::ReadResult read =
                TRY(view.read({.offset = last, .upper_bound = last + 1, .whole_batch_min = true}));
            if (read.size > 0) {
                *header = TRY(log::BatchCursor(read.file, read.position, read.position + read.size,
                                               log::kBatchHeaderBytes)
                                  .next_intact());
            }
            return {};
        },
        x_life.guard([this, header](const Status& status) {
            const bool retries = !status && (status.error().code == Errc::conflict ||
                                             status.error().code == Errc::busy);
            x_last_batch = retries ? LastBatch::unread : LastBatch::known;
            if (*header) {
                x_copy.set_last_batch(**header);
            }
        }));
}

MirrorPartition::Wish MirrorPartition::wish() {
    replica::Partition* partition = led();
    if (partition == nullptr || !is_in_fetching_epoch(*partition) ||
        stop(partition->log()).cause != StopCause::none ||
        x_record->unconfirmed_cuts.contains(x_id.partition.value())) {
        return {};
    }
    log::PartitionLog& log = partition->log();
    const Instant now = x_loop.now();
    if (now < x_backoff.until()) {
        return {.retry_at = x_backoff.until()};
    }
    if (partition->is_under_min()) {
        x_problem = "fewer replicas are in sync here than min.insync.replicas asks for";
        return {.retry_at = now + kUnderMinPause};
    }
    // It has led this log as an ordinary one for a moment, and has noted an epoch without records.
    if (log.epochs().latest() >= x_record->epoch_floor && !log.is_truncating()) {
        log.truncate_to(log.log_end_offset(), [](const Status&) {});
    }
    if (x_last_batch == LastBatch::unread && own_log(log).is_empty()) {
        x_last_batch = LastBatch::known;
    } else if (x_last_batch == LastBatch::unread) {
        read_last_batch(log);
    }
    if (x_last_batch != LastBatch::known || log.is_truncating() || log.gate().is_blocked()) {
        return {.retry_at = now + kLogBusyPause};
    }
    x_awaits_followers = !x_progress.may_fetch(partition->high_watermark());
    if (x_awaits_followers) {
        return {.retry_at = now + kUnderMinPause, .is_brief = true};
    }
    if (!log.gate().prepare() || log.gate().is_backlogged()) {
        return {.retry_at = now + kLogBusyPause};
    }
    return {.position = x_copy.position(own_log(log))};
}

bool MirrorPartition::expects(const Copy::Position& position) const {
    const replica::Partition* partition = led();
    if (partition == nullptr || !is_in_fetching_epoch(*partition)) {
        return false;
    }
    const log::PartitionLog& log = partition->log();
    return stop(log).cause == StopCause::none && x_last_batch == LastBatch::known &&
           !log.gate().is_blocked() && log.gate().prepare() &&
           x_copy.position(own_log(log)) == position;
}

void MirrorPartition::read_clock(const replica::Partition& partition) {
    if (x_clock != nullptr) {
        x_progress.heard(x_progress.source_end(), *x_clock, partition.high_watermark());
    }
}

void MirrorPartition::follow_clock(const Moment* answered_at) {
    if (const replica::Partition* partition = x_clock == nullptr ? nullptr : led()) {
        read_clock(*partition);
    }
    x_clock = std::exchange(x_has_heard, false) ? answered_at : nullptr;
}

void MirrorPartition::follow_log_start(replica::Partition& partition) const {
    const std::int64_t start = std::min(x_source_start, partition.high_watermark());
    const std::int64_t before = partition.log().log_start_offset();
    if (x_follows_log_start && x_record->fetches() && start > before) {
        (void)partition.delete_records_before(start);
    }
    if (const std::int64_t now = partition.log().log_start_offset(); now > before) {
        x_replicas.surroundings().events.emit({kMirrorStartRaised,
                                               events::of_partition(x_id),
                                               "records are deleted",
                                               fmt::format("offsets {} to {}", before, now - 1),
                                               "the source has deleted them",
                                               {"link " + x_record->link}});
    }
}

std::size_t MirrorPartition::take(const Response& answer, const kafka::ReceivedRecords& received,
                                  Moment asked_at) {
    replica::Partition& partition = *led();
    log::PartitionLog& log = partition.log();
    follow_clock(nullptr);
    Copy::Rules rules{.epoch_floor = x_record->epoch_floor};
    if (!x_record->accepts_gaps) {
        rules.overdue_ms =
            x_progress.overdue_ms(log.config().delete_retention_ms, moment_of(x_loop));
    }
    if (const std::size_t bytes = answer.records.bytes.size(); bytes > 0) {
        if (const Status room = log.gate().space()->check(log::SpaceUse::bulk, bytes); !room) {
            // The source's retention may be what makes room here.
            if (x_copy.is_verified(own_log(log))) {
                x_source_start = answer.log_start_offset;
                follow_log_start(partition);
            }
            failed(room.error().message);
            return 0;
        }
    }
    const Copy::Step step = x_copy.answered(
        {.diverging = {answer.diverging_epoch.epoch, answer.diverging_epoch.end_offset},
         .high_watermark = answer.high_watermark,
         .records = answer.records.bytes,
         .checked_bytes = received.checked_bytes,
         .log_start = answer.log_start_offset},
        own_log(log), rules);
    const auto* append = std::get_if<Copy::Append>(&step);
    if (append == nullptr) {
        perform(step, partition);
        return 0;
    }
    if (append->restart_at) {
        (void)log.truncate_fully_and_start_at(*append->restart_at);  // a failure is the append's
    }
    if (!append->records.empty()) {
        if (const auto result = partition.append_copied(append->records, received.owner);
            !result.ok()) {
            x_last_batch = LastBatch::unread;
            failed(fmt::format("cannot append to the log: {}", result.message));
            return 0;
        }
        x_has_copied = true;
        x_progress.appended(append->records.size(), log.log_end_offset());
    }
    x_backoff.succeeded();
    if (answer.high_watermark < log.log_end_offset()) {
        x_problem = fmt::format("the source's high watermark is {}, and the copy ends at {}",
                                answer.high_watermark, log.log_end_offset());
    } else if (x_copy.is_verified(own_log(log))) {
        x_problem.clear();
        x_has_heard = true;
        x_heard_start = x_source_start = answer.log_start_offset;
        x_progress.heard(answer.high_watermark, asked_at, partition.high_watermark());
        follow_log_start(partition);
    }
    return append->records.size();
}

// A source that has replaced the last records and then deleted them answers as one whose leader has
// changed at the end of the copy. That is too common for a stop, unless the epoch has jumped as in a
// restore and the copy would delete the records too.
void MirrorPartition::take_range(log::EpochStart first, std::int64_t end) {
    constexpr events::Kind kUnverified{"mirror_end_unverified", "link", LogLevel::warning};
    replica::Partition* partition = led();
    if (partition == nullptr) {
        return;
    }
    const OwnLog own = own_log(partition->log());
    const auto [start_epoch, start] = first;
    if (start == own.end && !own.is_empty() && start != x_heard_start && start_epoch >= 0 &&
        start_epoch != last_epoch()) {
        if (x_follows_log_start && start_epoch - last_epoch() >= kEpochLead / 2) {
            perform(Stop{StopCause::diverged, own.start, own.end}, *partition);
            return;
        }
        x_replicas.surroundings().events.emit(
            {kUnverified,
             events::of_partition(x_id),
             "the copy goes on without a comparison",
             fmt::format("the source may have replaced records before offset {}", own.end),
             "it has deleted them all, and has changed its leader since they were copied",
             {"link " + x_record->link}});
    }
    perform(x_copy.range_known(start, end, own), *partition);
}

std::int32_t MirrorPartition::last_epoch() const {
    const replica::Partition* partition = led();
    return partition == nullptr ? -1 : partition->log().epochs().latest();
}

void MirrorPartition::take_epoch_end(std::int32_t asked, const log::EpochEnd& end) {
    replica::Partition* partition = led();
    if (partition != nullptr && asked == last_epoch() && asked < x_record->epoch_floor &&
        end.epoch >= 0 && end.end_offset >= 0 &&
        (end.epoch < asked || end.end_offset < partition->log().log_end_offset())) {
        perform(x_copy.answered({.diverging = end}, own_log(partition->log()), {}), *partition);
    }
}

void MirrorPartition::failed(std::string problem) {
    x_backoff.failed(x_loop.now());
    follow_clock(nullptr);
    if (!problem.empty()) {
        log_limited(LogLevel::warning, "link", x_loop.now(), "{}: {}", x_id.to_string(), problem);
        x_problem = std::move(problem);
    }
}

void MirrorPartition::perform(const Copy::Step& step, replica::Partition& partition) {
    if (const auto* start = std::get_if<Copy::StartAt>(&step)) {
        x_replicas.surroundings().events.emit({kMirrorStartRaised,
                                               events::of_partition(x_id),
                                               "the copy begins late",
                                               fmt::format("at offset {}", start->offset),
                                               "the source has no earlier records",
                                               {"link " + x_record->link}});
        if (const Status done = partition.log().truncate_fully_and_start_at(start->offset); !done) {
            failed(done.error().message);
        }
    } else if (const auto* wait = std::get_if<Copy::Wait>(&step)) {
        failed(wait->problem);
    } else if (const auto* stop = std::get_if<Stop>(&step)) {
        x_stop = *stop;
        x_source_start = -1;
        x_problem.clear();
    }
}

void MirrorPartition::advance_phase(replica::Partition& partition) {
    log::PartitionLog& log = partition.log();
    const auto order = x_record->rewinds.find(x_id.partition.value());
    if (x_record->phase == Phase::rewinding && order != x_record->rewinds.end()) {
        if (x_rewind == nullptr) {
            x_rewind = std::make_unique<LogRewind>(x_loop, x_replicas, x_id, order->second);
            x_copy = {};
            x_has_copied = false;
            x_last_batch = LastBatch::unread;
            x_progress = first_progress(log, *x_record, moment_of(x_loop));
            x_source_start = -1;
        }
        x_rewind->advance();
    }
    if (x_record->phase != Phase::sealing || x_is_sealed || !partition.knows_transactions() ||
        partition.leadership().leader_epoch < x_record->epoch_floor || !log.gate().prepare() ||
        log.gate().is_blocked()) {
        return;
    }
    const CutOver copy =
        end_of_copy(log.epochs(), log.log_end_offset(), log.producers(), x_record->epoch_floor);
    const CutOver* noted = find_value(x_record->cut_overs, x_id.partition.value());
    if (noted != nullptr && noted->offset != copy.offset && noted->aborted != copy.aborted) {
        return;  // the controller has to list these transactions first
    }
    for (const Bytes& batch : sealing_batches(copy, log.log_end_offset(), x_record->epoch_floor,
                                              log.producers(), x_loop.wall_now().millis)) {
        if (const log::AppendResult result = partition.append_seal(batch); !result.ok()) {
            x_problem = fmt::format("cannot end the copy: {}", result.message);
            return;
        }
    }
    x_is_sealed = true;
}

void MirrorPartition::report_phase(const replica::Partition& partition, Report& report) const {
    const log::PartitionLog& log = partition.log();
    const bool has_epoch = report.leader_epoch >= x_record->epoch_floor;
    // A follower in sync may lead next, and would bring its tail back.
    const bool are_followers_cut =
        std::ranges::none_of(uncut_followers(partition),
                             [&](std::int32_t broker) { return partition.is_in_sync(broker); });
    if (x_record->phase == Phase::rewinding) {
        report.is_done = has_epoch && !log.durability().is_syncing() &&
                         (x_rewind == nullptr || (x_rewind->is_done() && are_followers_cut));
        report.problem = x_rewind == nullptr ? "" : x_rewind->problem();
        report.copied_end =
            std::max(log.log_end_offset(), x_rewind == nullptr ? -1 : x_rewind->common_end());
        return;
    }
    report.is_done = has_epoch && report.high_watermark == log.log_end_offset() &&
                     partition.knows_transactions() &&
                     (x_record->phase == Phase::stopping || (x_is_sealed && are_followers_cut));
    report.problem = !partition.knows_transactions() ? "its damaged log awaits a repair"
                     : partition.is_under_min()      ? "too few replicas are in sync"
                     : x_record->phase == Phase::sealing && !x_is_sealed ? x_problem
                                                                         : "";
    const CutOver copy =
        end_of_copy(log.epochs(), log.log_end_offset(), log.producers(), x_record->epoch_floor);
    report.copied_end = copy.offset;
    report.copied_epoch = copy.epoch;
    for (const OpenTransaction& open : copy.aborted) {
        report.open_transactions.push_back({open.producer_id, open.first_offset});
    }
}

MirrorPartition::Report MirrorPartition::report() {
    replica::Partition& partition = *led();
    advance_phase(partition);
    read_clock(partition);
    Report report{.index = x_id.partition.value(),
                  .leader_epoch = partition.leadership().leader_epoch,
                  .high_watermark = partition.high_watermark()};
    if (x_progress.source_end() >= 0) {
        const Moment now = moment_of(x_loop);
        report.source_end_offset = x_progress.source_end();
        report.source_age_ms = now.millis_since(x_progress.heard_at());
        report.lag_ms = now.millis_since(x_progress.complete_at());
    }
    if (!x_record->fetches()) {
        report_phase(partition, report);
        return report;
    }
    const Stop stopped = stop(partition.log());
    report.stop_cause = std::to_underlying(stopped.cause);
    report.stop_first = stopped.first;
    report.stop_end = stopped.end;
    report.problem = x_problem;
    report.is_done = x_clock != nullptr && x_copy.is_verified(own_log(partition.log()));
    if (x_record->unconfirmed_cuts.contains(report.index) &&
        stopped.cause != StopCause::cut_undone) {
        report_cut(partition, report);
    }
    return report;
}

}  // namespace millrace::broker::mirror
