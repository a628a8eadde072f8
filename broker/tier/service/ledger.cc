#include "broker/tier/service/ledger.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/tier/format/head_rules.h"
#include "lib/base/log.h"

namespace millrace::broker::tier {
namespace {

// Without a reason, the objects are listed after so many deletion delays: six hours by default.
constexpr int kDelaysBetweenSweeps = 360;
constexpr int kLossRecheckDelays = 5;
constexpr int kBackupRechecks = 36;  // between two sweeps

Duration time_between_sweeps(const settings::TierSettings& settings) {
    return std::clamp<Duration>(settings.delete_delay, 1s, 240s) * kDelaysBetweenSweeps;
}

std::unexpected<Error> taken_over() {
    return fail(Errc::conflict, "a later leader has taken over the remote part");
}

}  // namespace

Result<log::PartitionLog*> Ledger::led_log() const {
    replica::Partition& partition = *TRY(x_catalog.partition());
    if (!partition.leads() || partition.leadership().leader_epoch != x_leader_epoch) {
        return fail(Errc::conflict, "this broker no longer leads the partition");
    }
    return &partition.log();
}

bucket::Stamp Ledger::new_stamp() {
    TierContext& context = x_catalog.context();
    return {x_leader_epoch, ++context.stamp_number, context.runtime.loop.random().next()};
}

bool Ledger::is_open() const {
    return manifest() != nullptr && x_catalog.head() && x_catalog.head()->owner == x_owner;
}

void Ledger::expect_orphans() {
    x_orphans_settled = x_catalog.context().now() + x_catalog.context().settings.delete_delay;
    if (!std::exchange(x_expects_orphans, true)) {
        x_sweep_due = std::min(x_sweep_due, x_orphans_settled);
    }
}

void Ledger::survey_soon(bool doubts_manifest) {
    x_doubts_manifest |= doubts_manifest;
    x_sweep_due = x_catalog.context().now();
}

Job<> Ledger::note_checked() {
    if (x_catalog.head()->unchecked.epoch < 0) {
        co_return {};
    }
    const auto edit = [this](bucket::Head& head) -> Status {
        head.unchecked = {};
        return head.owner == x_owner ? Status() : taken_over();
    };
    co_return co_await x_catalog.update_head(edit);
}

Job<> Ledger::claim() {
    TierContext& context = x_catalog.context();
    x_sweep_due =
        x_expects_orphans ? x_sweep_due : context.now() + time_between_sweeps(context.settings);
    const auto edit = [&](bucket::Head& head) -> Status {
        const log::PartitionLog& log = *TRY(led_log());
        if (head.owner != bucket::Stamp()) {
            expect_orphans();
        }
        // No leader waits for the bucket before there is a head.
        if (head.owner == bucket::Stamp() && !log.has_remote_part() &&
            log.config().mirror == log::MirrorRole::none) {
            head.unchecked = {0, 0};
        } else if (head.unchecked.epoch < 0 && TRY(x_catalog.partition())->was_held_for_bucket()) {
            head.unchecked = {x_leader_epoch, log.log_end_offset()};
        }
        context.stamp_number =
            std::max({context.stamp_number, head.owner.number, head.committed.number});
        x_owner = new_stamp();
        return bucket::take_over(head, x_owner);
    };
    co_return co_await x_catalog.update_head(edit);
}

void Ledger::forget_failure() {
    x_catalog.context().misplaced.erase(x_catalog.key().id);
    x_catalog.findings().salvaged = nullptr;
}

// The result has no stamp, because it is not stored yet.
Job<Shared<bucket::Manifest>> Ledger::rebuild_manifest(Error loss) {
    const bucket::Head head = *x_catalog.head();
    const std::string name = x_catalog.key().id.to_string();
    const std::string& url = x_catalog.context().store.store().name();
    const std::int64_t start = std::max(head.figures.start, CO_TRY(led_log())->log_start_offset());
    const auto rebuilt = CO_TRY(co_await rebuild_lineage(x_catalog, start));
    const log::PartitionLog& log = *CO_TRY(led_log());
    // One broker with a wrong URL must not take the partition to another bucket.
    const bool has_rest = log.log_end_offset() >= head.figures.end &&
                          (head.url == url || start >= head.figures.end ||
                           x_catalog.context().writers.share_bucket(
                               CO_TRY(x_catalog.partition())->leadership().replicas));
    // A later sweep deletes what the lineage lacks, so this disk must have that.
    const std::int64_t uploaded = log.log_end_offset() == 0
                                      ? head.figures.end
                                      : std::min(head.figures.end, log.log_end_offset());
    const std::int64_t needed = std::max(log.local_start_offset(), has_rest ? 0 : uploaded);
    if (rebuilt && rebuilt->end() >= needed) {
        x_former_end = uploaded;
        log_warning("tier", "{}: {}; the manifest is built again from {} segments", name,
                    loss.message, rebuilt->segment_count());
        co_return std::make_shared<const bucket::Manifest>(bucket::Manifest{.current = *rebuilt});
    }
    if (!rebuilt && (has_rest || head.url == url) && !log.has_remote_part()) {
        log_warning("tier",
                    "{}: {}; the bucket has no segment either, and the log is uploaded again", name,
                    loss.message);
        co_return std::make_shared<const bucket::Manifest>();
    }
    const bool has_moved = !head.url.empty() && head.url != url;
    if (rebuilt) {
        x_catalog.findings().salvaged =
            std::make_shared<const bucket::Manifest>(bucket::Manifest{.current = *rebuilt});
    } else if (has_moved && !is_open()) {
        x_catalog.context().misplaced.insert(x_catalog.key().id);
    }
    co_return fail(
        Errc::not_found,
        fmt::format("{}, and the segments in {} end at offset {} and not at {}{}. Correct "
                    "millrace.bucket.url, restore the objects, elect a replica that has the "
                    "records, or give them up with kafka-delete-records.sh",
                    loss.message, url, rebuilt ? rebuilt->end() : start, needed,
                    has_moved ? "; they were written to " + head.url : ""));
}

// A crash within a commit leaves a manifest that the head does not know. But a leader writes the head
// before its first object, and deletes a manifest only after the head has named a later one.
Job<> Ledger::check_for_restore(bucket::Stamp latest) {
    constexpr Duration kDeposedWithin = 30s;
    TierContext& context = x_catalog.context();
    if (latest.epoch <= x_leader_epoch) {
        const auto own = co_await x_catalog.manifest();
        if (own || own.error().code == Errc::malformed) {
            co_return {};
        }
        if (!is_lost(own)) {
            co_return fail(own.error());
        }
    }
    // Unlike a read, a write cannot miss a successor.
    const auto edit = [this](const bucket::Head& head) -> Status {
        return head.owner == x_owner ? Status() : taken_over();
    };
    CO_TRY(co_await x_catalog.update_head(edit));
    // A head that was deleted fences nobody, so this broker may be a former leader.
    if (x_catalog.head()->committed == bucket::Stamp() && !context.writers.is_behind()) {
        x_outranked_at = x_outranked_at.value_or(context.now());
        if (context.now() - *x_outranked_at < kDeposedWithin) {
            co_return taken_over();
        }
    }
    co_return context.writers.admit_behind(x_leader_epoch, latest.epoch);
}

// A later manifest may be that of a copy, which has used the same leader epochs for other records.
// If it lacks the last segment of the head's manifest, a log that reaches that one stays with it.
Job<Shared<bucket::Manifest>> Ledger::prefer_own_history(Shared<bucket::Manifest> later) {
    const auto found = co_await x_catalog.manifest();
    if (is_lost(found)) {
        co_return later;
    }
    bucket::Manifest own = *CO_TRY(found);
    const log::PartitionLog& log = *CO_TRY(led_log());
    if (own.current.recent.empty() || later->current.start >= own.current.end() ||
        bucket::agreed_end(own.current, log.epochs(), log.log_end_offset()) <
            std::max<std::int64_t>(log.local_start_offset(), 1)) {
        co_return later;
    }
    const SegmentRun run =
        CO_TRY(co_await x_catalog.segments_at(later->current, own.current.end() - 1));
    if (!run.segments.empty() && run.segments.front() == own.current.recent.back()) {
        co_return later;
    }
    own.stamp = {};
    own.set_aside.push_back(later->current);
    own.set_aside.back().may_return = false;
    co_return std::make_shared<const bucket::Manifest>(std::move(own));
}

Job<Shared<bucket::Manifest>> Ledger::find_manifest() {
    TierContext& context = x_catalog.context();
    const bucket::Head head = *x_catalog.head();
    const auto latest = CO_TRY(co_await find_latest_manifest(x_catalog));
    if (latest > head.committed) {
        CO_TRY(co_await check_for_restore(*latest));
    }
    if (latest && latest->epoch > x_leader_epoch) {
        co_return taken_over();
    }
    const auto stamp = bucket::manifest_to_continue(head, latest);
    if (!stamp) {
        if (CO_TRY(led_log())->has_remote_part()) {
            co_return co_await rebuild_manifest({Errc::not_found, "the partition has no manifest"});
        }
        co_return std::make_shared<const bucket::Manifest>();
    }
    context.stamp_number = std::max(context.stamp_number, stamp->number);
    const auto found = co_await context.cache.manifest(x_catalog.prefix(), *stamp);
    if (is_lost(found)) {
        bucket::Manifest rebuilt = *CO_TRY(co_await rebuild_manifest(found.error()));
        if (const auto own = co_await x_catalog.manifest(); !is_lost(own)) {
            rebuilt.set_aside = CO_TRY(own)->set_aside;
        }
        co_return std::make_shared<const bucket::Manifest>(std::move(rebuilt));
    }
    x_catalog.note_origins(*CO_TRY(found));
    if (head.has_manifest && *stamp != head.committed) {
        co_return co_await prefer_own_history(*found);
    }
    if (head.has_manifest || CO_TRY(led_log())->has_remote_part()) {
        co_return found;
    }
    // It may be a late write from before tiering was switched off and its objects were deleted.
    const auto survey = co_await survey_objects(x_catalog, *found, {});
    if (!survey && survey.error().code != Errc::not_found) {
        co_return fail(survey.error());
    }
    if (survey && survey->lost_count == 0) {
        co_return found;
    }
    bucket::Manifest doubted;
    if (survey && survey->lost_count < (*found)->current.segment_count()) {
        doubted.set_aside.push_back((*found)->current);
        doubted.set_aside.back().may_return = false;
    }
    co_return std::make_shared<const bucket::Manifest>(std::move(doubted));
}

Job<> Ledger::open() {
    if (is_open()) {
        co_return {};
    }
    x_catalog.keep(nullptr);
    x_collector.withdraw();  // the manifest that is found may need those objects
    CO_TRY(co_await claim());
    CO_TRY(co_await x_catalog.context().writers.admit(x_leader_epoch));
    const jobs::Turns::Turn turn = CO_TRY(co_await x_catalog.context().errands.take());
    const auto found = CO_TRY(co_await find_manifest());
    forget_failure();
    x_is_log_ahead = found->current.end() <= CO_TRY(led_log())->log_end_offset();
    const bucket::Head& head = *x_catalog.head();
    const bool is_nothing =
        found->stamp == bucket::Stamp() && found->current.empty() && found->set_aside.empty();
    if (head.has_manifest ? found->stamp == head.committed : is_nothing) {
        x_catalog.keep(found);
        co_return {};
    }
    // Nothing is deleted on the strength of a manifest that no leader is known to have committed.
    expect_orphans();
    co_return co_await write_manifest(*found, {});
}

Job<> Ledger::note_loss(const Survey& survey) {
    x_loss = survey.lost_count == 0
                 ? ""
                 : fmt::format(
                       "{} objects are missing or have a wrong size, such as {}. Those that a "
                       "disk has are uploaded again; restore the others, or delete the records "
                       "below offset {}",
                       survey.lost_count, bucket::key_of(x_catalog.prefix(), survey.first_lost),
                       survey.lost_end);
    if (x_catalog.head()->lost_start == survey.lost_start &&
        x_catalog.head()->lost_end == survey.lost_end) {
        co_return {};
    }
    const auto edit = [&](bucket::Head& head) -> Status {
        head.lost_start = survey.lost_start;
        head.lost_end = survey.lost_end;
        return head.owner == x_owner ? Status() : taken_over();
    };
    co_return co_await x_catalog.update_head(edit);
}

Job<> Ledger::write_head(bucket::Stamp stamp, Shared<bucket::Manifest> manifest) {
    const bool has_manifest = manifest->stamp != bucket::Stamp();
    const auto edit = [&](bucket::Head& head) -> Status {
        return bucket::apply_commit(head, {x_owner, stamp, has_manifest ? manifest.get() : nullptr,
                                           x_catalog.context().store.store().name(),
                                           TRY(x_catalog.partition())->leadership().replicas});
    };
    const Status written = co_await x_catalog.update_head(edit);
    x_catalog.keep(written ? manifest : nullptr);  // after an error, open finds out what counts
    co_return written;
}

Job<> Ledger::write_manifest(bucket::Manifest next, Names garbage) {
    TierContext& context = x_catalog.context();
    CO_TRY(context.writers.may_write());
    while (next.current.recent.size() > bucket::kSegmentsPerPage) {
        const bucket::Stamp stamp = new_stamp();
        Bytes page = bucket::encode_page(
            stamp, bucket::SegmentSpan(next.current.recent).first(bucket::kSegmentsPerPage));
        CO_TRY(co_await context.store.put(
            bucket::key_of(x_catalog.prefix(), {bucket::ObjectKind::page, stamp}),
            SharedBytes(std::move(page))));
        bucket::spill_page(next.current, stamp);
    }
    CO_TRY(led_log());
    next.stamp = new_stamp();
    next.topic = x_catalog.key().id.topic;
    next.origins = x_catalog.origins();
    const auto stored = std::make_shared<const bucket::Manifest>(std::move(next));
    CO_TRY(co_await context.store.put(
        bucket::key_of(x_catalog.prefix(), {bucket::ObjectKind::manifest, stored->stamp}),
        SharedBytes(bucket::encode_manifest(*stored))));
    if (x_catalog.head()->has_manifest) {
        garbage.push_back(x_catalog.head()->manifest_name());
    }
    CO_TRY(co_await write_head(stored->stamp, stored));
    x_collector.add(garbage, context.settings.delete_delay);
    co_return {};
}

Job<> Ledger::commit(bucket::Manifest next, Names garbage) {
    const jobs::Turns::Turn turn = CO_TRY(co_await x_catalog.context().errands.take());
    const Status written = co_await write_manifest(std::move(next), std::move(garbage));
    if (!written) {
        expect_orphans();
    }
    co_return written;
}

Job<> Ledger::commit_nothing() {
    expect_orphans();
    return write_head(new_stamp(), std::make_shared<const bucket::Manifest>());
}

Instant Ledger::collection_due() const {
    return x_has_removal_news ? Instant() : x_sweep_due;
}

void Ledger::emptied(bool has_left_out) {
    x_has_removal_news = true;
    if (has_left_out) {
        expect_orphans();
    }
}

Job<> Ledger::remove(Names names) {
    const jobs::Turns::Turn turn = CO_TRY(co_await x_catalog.context().removals.take());
    if (!is_open() || CO_TRY(led_log())->config().is_retention_held) {
        co_return fail(Errc::conflict, "deletions are held");
    }
    if (x_catalog.context().leaves_deletions_to_backup()) {
        co_return {};
    }
    CO_TRY(x_catalog.context().writers.may_remove());
    Counters& counters = x_catalog.counters();
    counters.delete_requests += names.size();
    const Status removed = co_await x_catalog.context().store.remove(x_catalog.prefix(), names);
    x_has_removal_news |= !removed;
    counters.delete_errors += removed ? 0 : 1;
    co_return removed;
}

Job<> Ledger::collect() {
    TierContext& context = x_catalog.context();
    x_has_removal_news = false;
    if (x_sweep_due > context.now()) {
        co_return {};
    }
    // The uploads of this partition would wait with it, so it comes back instead.
    if (!context.sweeps.is_free()) {
        const Duration pause_max = std::clamp<Duration>(context.settings.delete_delay, 100ms, 10s);
        x_sweep_due = context.now() + Duration(context.runtime.loop.random().below(
                                          static_cast<std::uint64_t>(pause_max.count())));
        co_return {};
    }
    const jobs::Turns::Turn sweeping = CO_TRY(co_await context.sweeps.take());
    const jobs::Turns::Turn turn = CO_TRY(co_await context.errands.take());
    const Status swept = co_await sweep();
    if (!swept && swept.error().code == Errc::conflict) {
        co_return swept;
    }
    x_sweep_problem = swept ? "" : swept.error().message;
    if (!swept) {
        x_sweep_due =
            context.now() + std::clamp<Duration>(context.settings.task_interval, 250ms, 30s);
    }
    co_return {};
}

Job<> Ledger::replace_pages(Error loss) {
    const Shared<bucket::Manifest> former = manifest();
    x_collector.withdraw();
    expect_orphans();
    bucket::Manifest next = *CO_TRY(co_await rebuild_manifest(std::move(loss)));
    for (const bucket::Lineage& lineage : former->set_aside) {
        if (const Status pages = co_await check_pages(x_catalog, lineage); !is_lost(pages)) {
            CO_TRY(pages);
            next.set_aside.push_back(lineage);
        }
    }
    co_return co_await write_manifest(std::move(next), {});
}

Job<> Ledger::sweep() {
    TierContext& context = x_catalog.context();
    const Instant began = context.now();
    CO_TRY(co_await x_catalog.read_head());
    if (!is_open()) {
        co_return taken_over();
    }
    const Shared<bucket::Manifest> current = manifest();
    const Status pages = co_await check_pages(x_catalog, current->current);
    if (is_lost(pages)) {
        co_return co_await replace_pages(pages.error());
    }
    CO_TRY(pages);
    Survey survey =
        CO_TRY(co_await survey_objects(x_catalog, current, x_catalog.head()->committed));
    CO_TRY(co_await note_loss(survey));
    survey.lacks_manifest |=
        std::exchange(x_doubts_manifest, false) && x_catalog.head()->has_manifest;
    // The head of a partition that has left the bucket stays until the backup has removed its objects.
    const bool is_backed_up = context.leaves_deletions_to_backup();
    if (is_backed_up && !survey.unneeded.empty() && !x_catalog.head()->has_manifest) {
        x_orphans_settled = context.now() + time_between_sweeps(context.settings) / kBackupRechecks;
    }
    if (!is_backed_up &&
        (current->current.end() >= x_former_end || !x_catalog.head()->has_manifest)) {
        x_collector.add(survey.unneeded, x_orphans_settled - context.now(),
                        survey.has_more_unneeded);
    }
    x_expects_orphans = began < x_orphans_settled;
    x_sweep_due = x_expects_orphans ? x_orphans_settled
                                    : context.now() + time_between_sweeps(context.settings);
    if (survey.lost_count > 0) {
        x_sweep_due = std::min(
            x_sweep_due,
            context.now() +
                kLossRecheckDelays * std::clamp<Duration>(context.settings.delete_delay, 1s, 240s));
    }
    if (!survey.lacks_manifest &&
        !(survey.uncommitted && survey.uncommitted->epoch <= x_leader_epoch)) {
        co_return {};
    }
    // A commit turns the leftovers of failed attempts into garbage.
    if (survey.uncommitted) {
        context.stamp_number = std::max(context.stamp_number, survey.uncommitted->number);
    }
    expect_orphans();
    const auto& replicas = CO_TRY(x_catalog.partition())->leadership().replicas;
    if (!x_catalog.head()->has_manifest && bucket::have_all_returned(*x_catalog.head(), replicas)) {
        co_return co_await commit_nothing();
    }
    co_return co_await write_manifest(*current, {});
}

bool Ledger::is_clean() const {
    return is_open() && !x_catalog.head()->has_manifest && !x_expects_orphans &&
           x_collector.is_empty();
}

Job<> Ledger::close() {
    x_catalog.keep(nullptr);
    CO_TRY(co_await x_catalog.context().heads.remove(x_catalog.key(), x_owner));
    co_return co_await x_catalog.read_head();
}

}  // namespace millrace::broker::tier
