#include "broker/tier/service/ledger.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/tier/format/head_rules.h"
#include "lib/base/log.h"

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kGarbageKeptMax = 4096;  // a sweep finds the rest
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
        x_sweep_due = x_orphans_settled;
    }
}

Job<> Ledger::claim() {
    TierContext& context = x_catalog.context();
    x_sweep_due =
        x_expects_orphans ? x_sweep_due : context.now() + time_between_sweeps(context.settings);
    const auto edit = [&](bucket::Head& head) -> Status {
        TRY(led_log());
        if (head.owner != bucket::Stamp()) {
            expect_orphans();
        }
        context.stamp_number =
            std::max({context.stamp_number, head.owner.number, head.committed.number});
        x_owner = new_stamp();
        return bucket::take_over(head, x_owner);
    };
    co_return co_await x_catalog.update_head(edit);
}

// The result has no stamp, because it is not stored yet.
Job<Shared<bucket::Manifest>> Ledger::rebuild_manifest(Error loss) {
    const bucket::Head head = *x_catalog.head();
    const std::string name = x_catalog.key().id.to_string();
    const std::string& url = x_catalog.context().store.store().name();
    const std::int64_t start = std::max(head.figures.start, CO_TRY(led_log())->log_start_offset());
    const auto rebuilt = CO_TRY(co_await rebuild_lineage(x_catalog, start));
    const log::PartitionLog& log = *CO_TRY(led_log());
    // The next sweep deletes what the lineage lacks, so no replica may need any of that.
    const std::int64_t needed =
        std::max(log.local_start_offset(), log.log_end_offset() == 0
                                               ? head.figures.end
                                               : std::min(head.figures.end, log.log_end_offset()));
    if (rebuilt && rebuilt->end() >= needed) {
        log_warning("tier", "{}: {}; the manifest is built again from {} segments", name,
                    loss.message, rebuilt->segment_count());
        co_return std::make_shared<const bucket::Manifest>(bucket::Manifest{.current = *rebuilt});
    }
    if (!rebuilt && head.url == url && !log.has_remote_part()) {
        log_warning("tier",
                    "{}: {}; the bucket has no segment either, and the log is uploaded again", name,
                    loss.message);
        co_return std::make_shared<const bucket::Manifest>();
    }
    co_return fail(
        Errc::not_found,
        fmt::format("{}, and the segments in {} end at offset {} and not at {}{}. Correct "
                    "millrace.bucket.url, restore the objects, or give the records up "
                    "with kafka-delete-records.sh",
                    loss.message, url, rebuilt ? rebuilt->end() : start, needed,
                    head.url.empty() || head.url == url
                        ? ""
                        : fmt::format("; they were written to {}", head.url)));
}

// A higher manifest may be that of a clone, which has used the same leader epochs for other records.
// While leaders delete nothing, a log that reaches back to the head's manifest needs no later one.
// Null if the bucket has to tell.
Job<Shared<bucket::Manifest>> Ledger::manifest_of_head() {
    const bucket::Head head = *x_catalog.head();
    const log::PartitionLog& log = *CO_TRY(led_log());
    const bool reaches_head = !log.has_remote_part() ||
                              (head.has_manifest && head.figures.end >= log.local_start_offset());
    if (!x_catalog.context().leaves_deletions_to_backup() || log.log_end_offset() == 0 ||
        !reaches_head) {
        co_return nullptr;
    }
    auto found = co_await x_catalog.manifest();
    if (!found &&
        (found.error().code == Errc::not_found || found.error().code == Errc::malformed)) {
        co_return nullptr;
    }
    co_return found;
}

Job<Shared<bucket::Manifest>> Ledger::find_manifest() {
    if (auto own = CO_TRY(co_await manifest_of_head())) {
        co_return own;
    }
    TierContext& context = x_catalog.context();
    const bucket::Head head = *x_catalog.head();
    const auto latest = CO_TRY(co_await find_latest_manifest(x_catalog));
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
    if (!found &&
        (found.error().code == Errc::not_found || found.error().code == Errc::malformed)) {
        co_return co_await rebuild_manifest(found.error());
    }
    if (found) {
        x_catalog.note_origins(**found);
    }
    if (!found || head.has_manifest || CO_TRY(led_log())->has_remote_part()) {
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
    CO_TRY(co_await claim());
    const jobs::Turns::Turn turn = CO_TRY(co_await x_catalog.context().errands.take());
    const auto found = CO_TRY(co_await find_manifest());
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
                       "{} objects are missing or have a wrong size, such as {}; restore "
                       "them, or delete the records below offset {}. Until then replicas "
                       "keep what they have of them",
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
    if (x_garbage_count + garbage.size() > kGarbageKeptMax) {
        expect_orphans();
    } else if (!garbage.empty()) {
        x_garbage_count += garbage.size();
        x_garbage.push_back({context.now() + context.settings.delete_delay, std::move(garbage)});
    }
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
    return x_garbage.empty() ? x_sweep_due : std::min(x_sweep_due, x_garbage.front().due);
}

Job<> Ledger::remove(Names names) {
    if (x_catalog.context().leaves_deletions_to_backup()) {
        co_return {};
    }
    Counters& counters = x_catalog.counters();
    counters.delete_requests += names.size();
    const Status removed =
        co_await x_catalog.context().store.remove(x_catalog.prefix(), std::move(names));
    counters.delete_errors += removed ? 0 : 1;
    co_return removed;
}

Job<> Ledger::collect() {
    TierContext& context = x_catalog.context();
    if (collection_due() > context.now()) {
        co_return {};
    }
    const jobs::Turns::Turn turn = CO_TRY(co_await context.errands.take());
    Names names;
    std::ptrdiff_t due = 0;
    for (; due < std::ssize(x_garbage) && x_garbage.begin()[due].due <= context.now(); ++due) {
        const Names& more = x_garbage.begin()[due].names;
        names.insert(names.end(), more.begin(), more.end());
    }
    CO_TRY(co_await remove(names));
    x_garbage.erase(x_garbage.begin(), x_garbage.begin() + due);
    x_garbage_count -= names.size();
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
    co_return co_await sweep();
}

Job<> Ledger::sweep() {
    TierContext& context = x_catalog.context();
    const Instant began = context.now();
    CO_TRY(co_await x_catalog.read_head());
    if (!is_open()) {
        co_return taken_over();
    }
    const Shared<bucket::Manifest> current = manifest();
    Survey survey =
        CO_TRY(co_await survey_objects(x_catalog, current, x_catalog.head()->committed));
    CO_TRY(co_await note_loss(survey));
    for (const Garbage& waiting : x_garbage) {
        std::erase_if(survey.unneeded, [&](const auto& name) {
            return std::ranges::count(waiting.names, name) > 0;
        });
    }
    // The head of a partition that has left the bucket stays until the backup has removed its objects.
    const bool is_backed_up = context.leaves_deletions_to_backup();
    if (is_backed_up && !survey.unneeded.empty() && !x_catalog.head()->has_manifest) {
        x_orphans_settled = context.now() + time_between_sweeps(context.settings) / kBackupRechecks;
    }
    CO_TRY(co_await remove(std::move(survey.unneeded)));
    x_expects_orphans = (survey.has_more_unneeded && !is_backed_up) || began < x_orphans_settled;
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
    return is_open() && !x_catalog.head()->has_manifest && !x_expects_orphans && x_garbage.empty();
}

Job<> Ledger::close() {
    x_catalog.keep(nullptr);
    CO_TRY(co_await x_catalog.context().heads.remove(x_catalog.key(), x_owner));
    co_return co_await x_catalog.read_head();
}

}  // namespace millrace::broker::tier
