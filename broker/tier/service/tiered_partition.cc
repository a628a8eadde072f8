#include "broker/tier/service/tiered_partition.h"

#include <algorithm>
#include <ranges>

#include "broker/log/partition/local_part.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kReadsMax = 20'000;  // of the whole broker
constexpr Duration kErrorDelay = 250ms;    // Java's consumer repeats a failed fetch without a pause
constexpr Duration kProblemLoggedEvery = 300s;

}  // namespace

TieredPartition::TieredPartition(TierContext& context, jobs::Jobs& reads, PartitionKey key,
                                 std::shared_ptr<Counters> counters)
    : x_catalog(context, std::move(key), std::move(counters)), x_reads(reads) {}

void TieredPartition::stop() {
    x_is_stopped = true;
    x_pass.clear();
    x_leader.reset();
}

void TieredPartition::tick() {
    const auto held = x_catalog.partition();
    if (x_is_stopped || !held) {
        return;
    }
    const replica::Partition& partition = **held;
    const std::int32_t epoch = partition.leads() ? partition.leadership().leader_epoch : -1;
    if (epoch != (x_leader ? x_leader->leader_epoch() : -1)) {
        x_pass.clear();
        x_leader.reset();
        if (epoch >= 0) {
            x_leader.emplace(x_catalog, epoch);
        }
        x_due = {};
        x_retry.reset();
        x_problem.clear();
    }
    if (x_leader && !x_leader->pass_result() &&
        x_leader->pass_result().error().code != Errc::conflict) {
        note_problem(x_leader->pass_result().error().message);
    }
    // Until it has a leader, the settings of the replica may not have been read.
    const Instant now = x_catalog.context().now();
    if (x_pass.size() > 0 || now < x_retry.until() ||
        (!partition.leads() && !partition.follows())) {
        return;
    }
    if (now >= x_due || x_retry.is_failing() || x_replica.is_urgent(partition.log()) ||
        (x_leader && x_leader->is_urgent(partition.log()))) {
        x_due = now + x_catalog.context().settings.task_interval;
        x_pass.start(pass(), [this](const Status& status) { passed(status); });
    }
}

Job<> TieredPartition::pass() {
    CO_TRY(co_await x_replica.settle_start());
    Status led;
    const auto before = figures();
    const log::PartitionLog& log = *CO_TRY(x_catalog.log());
    const bool lacks_level = log.config().is_tiered() && !x_catalog.context().may_tier();
    if (x_leader && lacks_level && !log.has_remote_part() &&
        !x_catalog.context().heads.topics().contains(key().topic_id)) {
        led = fail(Errc::conflict, "millrace.tier.version is not raised");
    } else if (x_leader) {
        led = co_await x_leader->pass();
    }
    const std::int64_t uploaded = before ? figures().value_or(*before).end - before->end : 0;
    const Status kept = co_await x_replica.pass(uploaded);
    co_return led || (!kept && led.error().code == Errc::conflict) ? kept : led;
}

// A conflict means that something has changed meanwhile, which is no problem of the bucket.
void TieredPartition::passed(const Status& status) {
    const Instant now = x_catalog.context().now();
    const Duration pause_max =
        std::clamp(x_catalog.context().settings.task_interval, kFirstPause, kPauseMax);
    const bool is_conflict = !status && status.error().code == Errc::conflict;
    status ? x_retry.reset()
           : x_retry.failed(now, is_conflict ? std::min<Duration>(pause_max, 2s) : pause_max);
    if (is_conflict) {
        log_debug("tier", "{}: {}", key().id.to_string(), status.error().message);
        return;
    }
    const std::string loss = x_leader ? x_leader->loss() : "";
    const std::string& lasting = x_leader && loss.empty() ? x_leader->collection_problem() : loss;
    note_problem(status ? lasting : status.error().message);
    if (status) {
        tick_soon();
    }
}

// An empty text says that there is no problem any more.
void TieredPartition::note_problem(std::string problem) {
    const Instant now = x_catalog.context().now();
    const std::string name = key().id.to_string();
    const std::string before = std::exchange(x_problem, std::move(problem));
    if (!x_problem.empty() && (before.empty() || now - x_problem_logged_at > kProblemLoggedEvery)) {
        x_problem_logged_at = now;
        log_limited(LogLevel::error, "tier", now, "{}: {}", name, x_problem);
    } else if (x_problem.empty() && !before.empty()) {
        log_limited(LogLevel::info, "tier", now, "{}: the bucket is in order again", name);
    }
}

// The delay bounds the rate of passes, whatever makes them urgent.
void TieredPartition::tick_soon() {
    x_catalog.context().runtime.loop.run_after(5ms, [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->tick();
        }
    });
}

template <class T>
void TieredPartition::answer(Job<T> job, Done<T> done) {
    ++x_catalog.counters().fetch_requests;
    auto end = [self = shared_from_this(), done = std::move(done)](Result<T> result) {
        runtime::Loop& loop = self->x_catalog.context().runtime.loop;
        if (!result && result.error().code != Errc::conflict) {
            ++self->x_catalog.counters().fetch_errors;
            log_limited(LogLevel::error, "tier", loop.now(), "{}: cannot read the remote part: {}",
                        self->key().id.to_string(), result.error().message);
        }
        const bool is_delayed = !result && result.error().code != Errc::conflict;
        runtime::Task tell = self->x_catalog.context().life.guard(
            [done, result = std::move(result)]() mutable { done(std::move(result)); });
        if (is_delayed) {
            loop.run_after(kErrorDelay, std::move(tell));
        } else {
            loop.post(std::move(tell));
        }
    };
    if (x_reads.size() >= kReadsMax) {
        end(fail(Errc::busy, "too many reads are waiting for the bucket"));
    } else {
        x_reads.start(std::move(job), std::move(end));
    }
}

void TieredPartition::read(const log::RemoteRead& request, Done<log::RemoteRecords> done) {
    answer(x_reader.read(request), std::move(done));
}

void TieredPartition::search(std::optional<std::int64_t> timestamp, Done<log::RemoteSearch> done) {
    answer(x_reader.search(timestamp), std::move(done));
}

std::optional<log::RemoteFigures> TieredPartition::figures() const {
    const auto& head = x_catalog.head();
    const bool is_current = head && x_leader && head->owner.epoch == x_leader->leader_epoch();
    return is_current ? std::optional(head->figures) : std::nullopt;
}

std::string TieredPartition::problem() const {
    const auto log = x_catalog.log();
    if (x_problem.empty() && log && (*log)->config().is_tiered() &&
        !x_catalog.context().may_tier()) {
        return "nothing is uploaded until millrace.tier.version is raised; the controller's log "
               "says what it waits for";
    }
    return x_problem;
}

// A follower can begin only behind a segment that has the state of the producers. It gets the rest
// from this broker, as it gets everything once tiering is off.
std::int64_t TieredPartition::replicated_from() const {
    const auto log = x_catalog.log();
    if (!log || !(*log)->config().is_tiered()) {
        return 0;
    }
    if (x_catalog.kept() == nullptr) {
        return (*log)->local_start_offset();
    }
    for (const bucket::RemoteSegment& segment :
         x_catalog.kept()->current.recent | std::views::reverse) {
        if (!segment.is_cut) {
            return std::min(segment.end_offset, (*log)->local_start_offset());
        }
    }
    return 0;
}

void TieredPartition::follow_from_bucket(std::int64_t leader_start,
                                         std::int64_t leader_local_start) {
    x_replica.want_start(leader_start, leader_local_start);
    tick_soon();
}

bool TieredPartition::has_followed_cut() const {
    const auto log = x_catalog.log();
    return log && ((x_leader && x_leader->has_followed_cut(**log)) ||
                   (!x_catalog.context().may_tier() &&
                    !x_catalog.context().heads.topics().contains(key().topic_id)));
}

std::optional<TierPoint> TieredPartition::point() const {
    const auto log = x_catalog.log();
    const auto& head = x_catalog.head();
    if (!log || !figures() || x_catalog.kept() == nullptr || !x_leader->has_followed_cut(**log)) {
        return std::nullopt;
    }
    const bool has_loss = head->lost_end > (*log)->log_start_offset();
    const bool is_usable = x_catalog.head_fits(**log) && !has_loss;
    // A cut whose instant precedes the deletion of lost records must not count on their segments.
    log::RemoteFigures intact = is_usable ? head->figures : log::RemoteFigures();
    intact.start = std::max(intact.start, head->lost_end);
    return TierPoint{head->committed, head->has_manifest, intact, has_loss};
}

bool TieredPartition::awaits_bucket(const replica::Partition& partition) const {
    return !x_leader || x_leader->leader_epoch() != partition.leadership().leader_epoch ||
           x_leader->awaits_bucket(partition.log());
}

void TieredPartition::doubt() {
    x_replica.doubt();
    if (x_leader) {
        x_leader->doubt();
    }
}

PartitionReport TieredPartition::report(const replica::Partition& partition) const {
    const log::PartitionLog& log = partition.log();
    PartitionReport report{.id = key().id,
                           .leads = partition.leads(),
                           .is_tiered = log.config().is_tiered(),
                           .local_start = log.local_start_offset(),
                           .local_bytes = log.size_bytes(),
                           .remote = figures(),
                           .problem = problem()};
    if (report.leads && report.is_tiered && !log.config().is_copy_disabled) {
        const bool has_uploads = report.remote && report.remote->segments > 0;
        const log::LocalTail tail =
            log::tail_from(log, std::max(has_uploads ? report.remote->end : 0, report.local_start));
        report.lag_bytes = tail.closed_bytes;
        report.lag_segments = tail.closed_segments;
    }
    return report;
}

}  // namespace millrace::broker::tier
