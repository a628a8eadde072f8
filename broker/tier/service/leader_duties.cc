#include "broker/tier/service/leader_duties.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/partition/local_part.h"
#include "broker/log/partition/log_retention.h"
#include "broker/tier/format/head_rules.h"
#include "broker/tier/service/catch_up.h"
#include "broker/tier/service/segment_upload.h"
#include "lib/base/log.h"

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kLineagesSetAsideMax = 16;
// One commit takes several small segments.
constexpr std::size_t kSegmentsPerCommitMax = 64;
constexpr std::uint64_t kBytesPerCommitUsual = 64 << 20;

// Where the next upload begins.
std::int64_t pending_offset(const log::PartitionLog& log, const bucket::Lineage& lineage) {
    return lineage.empty() ? log.log_start_offset() : lineage.end();
}

// After an unclean election, a leader may upload records that its predecessor had deleted. A replica
// that returns must still learn of that deletion, or it would look for its records in vain.
void keep_higher_start(bucket::Manifest& manifest, const log::PartitionLog& log) {
    const bucket::Lineage& deleted = manifest.current;
    if (deleted.empty() && deleted.start > log.log_start_offset() &&
        !deleted.epochs.entries().empty() && log.config().mirror == log::MirrorRole::none &&
        manifest.set_aside.size() < kLineagesSetAsideMax) {
        manifest.set_aside.push_back(deleted);
    }
}

// The source of such a mirror has other records at the offsets that the lineage counts as deleted.
bool is_cut_below(const log::PartitionLog& log, const bucket::Lineage& lineage) {
    const log::MirrorRole role = log.config().mirror;
    return role != log::MirrorRole::none && role != log::MirrorRole::restoring &&
           log.log_end_offset() < lineage.start;
}

bucket::Expiry expiry_of(log::PartitionLog& log) {
    const log::RetentionLimits limits = log::renew_retention_limits(log);
    return {limits.now_millis, limits.retention_ms, limits.retention_bytes};
}

void keep_first_error(Status& first, Status next) {
    if (first) {
        first = std::move(next);
    }
}

using events::Weight;
constexpr events::Kind kRemoteSetAside{"tier_records_set_aside", "tier", LogLevel::warning,
                                       Weight::loss};
constexpr events::Kind kBucketLeft{"tier_ended", "tier", LogLevel::info, Weight::audit};

std::string retention_cause(const bucket::Expiry& expiry) {
    return fmt::format("of the retention with retention.ms={} and retention.bytes={}",
                       expiry.retention_ms, expiry.retention_bytes);
}

}  // namespace

bool LeaderDuties::has_followed_cut(const log::PartitionLog& log) const {
    return x_is_closed || x_followed_generation == log.generation();
}

bool LeaderDuties::is_urgent(const log::PartitionLog& log) const {
    if (x_is_closed) {
        return log.config().is_tiered();
    }
    if (!x_ledger.is_open() || !has_followed_cut(log) || x_catalog.findings().has_repaired) {
        return true;
    }
    const bucket::Lineage& lineage = x_ledger.manifest()->current;
    return next_upload(log, lineage) || x_ledger.collection_due() <= x_catalog.context().now() ||
           (!log.config().is_retention_held &&
            bucket::has_segment_below(lineage, log.log_start_offset()));
}

Job<> LeaderDuties::open() {
    if (!x_ledger.is_open()) {
        x_followed_generation.reset();
    }
    CO_TRY(co_await x_ledger.open());
    CO_TRY(co_await follow_log());
    CO_TRY(x_catalog.context().may_upload());
    co_return co_await x_ledger.note_checked();
}

Job<> LeaderDuties::pass() {
    if (const log::PartitionLog& log = *CO_TRY(x_ledger.led_log());
        log.config().is_tiered() || log.has_remote_part()) {
        x_is_closed = false;
    } else if (!x_is_closed && !x_ledger.is_open()) {
        CO_TRY(co_await x_catalog.read_head());
        x_is_closed = !x_catalog.has_znode();
    }
    if (x_is_closed) {
        co_return {};
    }
    if (const Status opened = co_await open(); !opened) {
        if (const Errc code = opened.error().code; code != Errc::conflict && code != Errc::busy) {
            x_open_error = code;
            expire_without_store();
        }
        co_return awaits_bucket(*CO_TRY(x_ledger.led_log()))
            ? with_context(
                  "it is not served, because the bucket has later records. Make the bucket readable, or elect a replica that has them",
                  opened)
            : opened;
    }
    if (std::exchange(x_catalog.findings().has_repaired, false)) {
        x_ledger.survey_soon(false);
    }
    x_pass_result = co_await apply_retention();
    const bool is_held = CO_TRY(x_ledger.led_log())->config().is_retention_held;
    if (!is_held) {
        keep_first_error(x_pass_result, co_await trim());
    }
    if (x_ledger.is_open()) {
        keep_first_error(x_pass_result, co_await upload());
    }
    if (x_ledger.is_open()) {
        keep_first_error(x_pass_result, co_await x_ledger.collect());
    }
    if (x_ledger.is_open() && !is_held) {
        keep_first_error(x_pass_result, co_await give_up());
    }
    co_return std::exchange(x_pass_result, {});
}

// Once all of the remote part has expired, the retention of the local segments takes over.
void LeaderDuties::expire_without_store() const {
    const auto log = x_ledger.led_log();
    if (!log || !x_catalog.head_fits(**log) || x_open_error == Errc::already_exists) {
        return;
    }
    const bucket::Expiry expiry = expiry_of(**log);
    if (expiry.is_too_old(x_catalog.head()->newest_millis)) {
        x_catalog.raise_start(x_catalog.head()->figures.end, retention_cause(expiry));
    }
}

// A store that is down stops no producer, unless the head says that the log is behind.
bool LeaderDuties::awaits_bucket(const log::PartitionLog& log) const {
    if (x_is_closed || x_has_caught_up || x_ledger.is_log_ahead()) {
        return false;
    }
    const auto& head = x_catalog.head();
    const bool is_empty = log.log_end_offset() == 0;
    if (!head || head->owner.epoch != x_leader_epoch) {
        return is_empty || !x_open_error;
    }
    if (head->figures.end > log.log_end_offset()) {
        return is_empty || x_open_error != Errc::not_found;
    }
    return !x_open_error && !x_catalog.context().writers.is_store_silent();
}

// The bucket may have records that this log lacks. A log that is only behind takes them, and one
// that has others, or a mirror that was cut, sets them aside.
Job<> LeaderDuties::follow_log() {
    const log::PartitionLog& before = *CO_TRY(x_ledger.led_log());
    const std::uint64_t generation = before.generation();
    const Shared<bucket::Manifest> manifest = x_ledger.manifest();
    const bucket::Lineage& best =
        bucket::best_lineage(*manifest, before.epochs(), before.log_end_offset());
    const std::int64_t by_epochs =
        bucket::agreed_end(best, before.epochs(), before.log_end_offset());
    std::int64_t agreed = by_epochs;
    const bool is_new = x_followed_generation != generation;
    if (is_new) {
        agreed = CO_TRY(co_await confirm_agreement(x_catalog, best, agreed));
    }
    if (&best == &manifest->current) {
        if (CO_TRY(co_await continue_from_bucket(x_catalog, x_ledger, agreed))) {
            co_return co_await follow_log();
        }
    }
    const log::PartitionLog& log = *CO_TRY(x_ledger.led_log());
    if (is_new) {
        CO_TRY(abort_orphaned_transactions(x_catalog, x_ledger, best.empty() ? 0 : agreed));
    }
    x_has_caught_up = true;
    if (const auto unusable = std::exchange(x_catalog.findings().unusable_from, std::nullopt);
        unusable && !is_new) {
        agreed = std::min(agreed, std::max(*unusable, log.local_start_offset()));
    }
    // Earlier leaders have deleted what lies below the start of the lineage. They may have been those
    // of a clone, so a hold keeps what the disk has.
    std::int64_t start = best.empty() || agreed <= best.start || log.config().is_retention_held
                             ? std::min(best.start, log.local_start_offset())
                             : best.start;
    const std::int64_t expired =
        std::min(bucket::expired_end(*manifest, log.epochs(), log.log_end_offset()),
                 log.local_start_offset());
    if (expired > agreed) {
        start = std::max(start, expired);
    }
    x_catalog.raise_start(start);
    if (log.log_start_offset() < start) {
        co_return fail(Errc::conflict, "the high watermark is still below the start of the log");
    }
    if (&best != &manifest->current || (!best.empty() && agreed < best.end()) ||
        is_cut_below(log, best)) {
        CO_TRY(co_await switch_lineage(manifest, best, agreed, agreed < by_epochs));
    }
    x_followed_generation = generation;
    co_return {};
}

// A refuted lineage has the epochs of this log without its records, so it never counts again.
Job<> LeaderDuties::switch_lineage(Shared<bucket::Manifest> manifest, const bucket::Lineage& best,
                                   std::int64_t agreed, bool is_refuted) {
    const bool is_mirror = CO_TRY(x_ledger.led_log())->config().mirror != log::MirrorRole::none;
    bucket::Manifest next{.current = best};
    const SegmentRun page =
        CO_TRY(co_await x_catalog.segments_of(bucket::page_at(best, agreed - 1)));
    bucket::cut_back(next.current, agreed, page.segments);
    if (const log::PartitionLog& log = *CO_TRY(x_ledger.led_log()); is_cut_below(log, best)) {
        next.current = {.start = log.log_start_offset()};
    }
    const auto set_aside = [&](const bucket::Lineage& lineage) {
        const bool has_nothing = &lineage == &manifest->current && lineage.empty();
        if (!has_nothing && (&lineage != &best || agreed < best.end())) {
            next.set_aside.push_back(lineage);
            next.set_aside.back().may_return &= !is_mirror && !(is_refuted && &lineage == &best);
        }
    };
    std::ranges::for_each(manifest->set_aside, set_aside);
    set_aside(manifest->current);
    if (next.set_aside.size() > kLineagesSetAsideMax) {
        next.set_aside.erase(next.set_aside.begin());
    }
    CO_TRY(co_await x_ledger.commit(std::move(next), {}));
    x_ledger.expect_orphans();
    if (&best == &manifest->current && best.empty()) {
        co_return {};
    }
    x_catalog.emit(
        kRemoteSetAside, "records in the bucket are set aside there until retention passes them",
        fmt::format("it had records up to offset {}, and this log shares them up to {}",
                    manifest->current.end(), agreed),
        is_refuted
            ? "objects are lost or have other records, so the leader uploads its own again"
            : "the leader lacks them, as after an unclean election or the truncation of a mirror");
    co_return {};
}

// Retention only raises the start of the log, which works while the store is down.
Job<> LeaderDuties::apply_retention() {
    const log::PartitionLog& log = *CO_TRY(x_ledger.led_log());
    const Shared<bucket::Manifest> manifest = x_ledger.manifest();
    const bucket::Lineage& lineage = manifest->current;
    bucket::Expiry expiry = expiry_of(*CO_TRY(x_ledger.led_log()));
    expiry.bytes_left = lineage.bytes() + log::tail_from(log, lineage.end()).bytes;
    std::int64_t start = lineage.start;
    const auto take = [&](const bucket::Extent& extent) {
        const bool is_taken = expiry.take(extent);
        start = is_taken ? extent.end_offset : start;
        return is_taken;
    };
    bool goes_on = !lineage.empty();
    Status result;
    for (const bucket::PageEntry& page : lineage.pages) {
        if (!goes_on || take(page)) {
            continue;
        }
        goes_on = false;
        if (expiry.is_due(page.first)) {
            const auto run = co_await x_catalog.segments_of(&page);
            goes_on = run && std::ranges::all_of(run->segments, take);
            result = run ? Status() : fail(run.error());
        }
    }
    if (goes_on) {
        (void)std::ranges::all_of(lineage.recent, take);
    }
    if (start > lineage.start && start > CO_TRY(x_ledger.led_log())->log_start_offset()) {
        x_catalog.raise_start(start, retention_cause(expiry));
    }
    co_return result;
}

Job<> LeaderDuties::trim_lineage(bucket::Lineage& lineage, std::int64_t start,
                                 Ledger::Names& garbage) {
    const SegmentRun page =
        CO_TRY(co_await x_catalog.segments_of(bucket::page_inside(lineage, start)));
    if (!lineage.pages.empty() && lineage.pages.front().end_offset <= start) {
        x_ledger.expect_orphans();
    }
    for (const bucket::SegmentSpan segments :
         {page.segments, bucket::SegmentSpan(lineage.recent)}) {
        for (const bucket::RemoteSegment& segment : segments) {
            if (segment.end_offset <= start) {
                garbage.push_back(segment.name());
            }
        }
    }
    bucket::trim_front(lineage, start, page.segments);
    co_return {};
}

// Takes the segments below the start of the log out of the manifest.
Job<> LeaderDuties::trim() {
    const log::PartitionLog& log = *CO_TRY(x_ledger.led_log());
    const std::int64_t start = log.log_start_offset();
    const bucket::Expiry expiry = expiry_of(*CO_TRY(x_ledger.led_log()));
    const auto is_over = [&](const bucket::Lineage& lineage) {
        return lineage.end() <= start || (lineage.empty() && !lineage.may_return);
    };
    const auto expires = [&](const bucket::Lineage& lineage) {
        return !lineage.empty() && expiry.is_too_old(lineage.newest_millis());
    };
    const auto changes = [&](const bucket::Lineage& lineage) {
        return is_over(lineage) || expires(lineage) || bucket::has_segment_below(lineage, start);
    };
    if (!bucket::has_segment_below(x_ledger.manifest()->current, start) &&
        std::ranges::none_of(x_ledger.manifest()->set_aside, changes)) {
        co_return {};
    }
    bucket::Manifest next = *x_ledger.manifest();
    const bool shares_objects = !next.set_aside.empty();
    for (bucket::Lineage& lineage : next.set_aside) {
        if (expires(lineage)) {
            lineage = {
                .start = lineage.end(), .epochs = lineage.epochs, .may_return = lineage.may_return};
        }
    }
    std::erase_if(next.set_aside, is_over);
    Ledger::Names garbage;
    CO_TRY(co_await trim_lineage(next.current, start, garbage));
    for (bucket::Lineage& lineage : next.set_aside) {
        CO_TRY(co_await trim_lineage(lineage, start, garbage));
    }
    if (shares_objects) {
        garbage.clear();
        x_ledger.expect_orphans();
    }
    co_return co_await x_ledger.commit(std::move(next), std::move(garbage));
}

Status LeaderDuties::check_no_gap() const {
    const log::PartitionLog& log = *TRY(x_ledger.led_log());
    const std::int64_t pending =
        std::max(pending_offset(log, x_ledger.manifest()->current), log.log_start_offset());
    if (pending >= log.local_start_offset()) {
        return {};
    }
    return fail(Errc::not_found,
                fmt::format("the offsets {} to {} are neither on this broker nor in the bucket {}. "
                            "Correct millrace.bucket.url, make a replica that has them the leader, "
                            "or give them up with kafka-delete-records.sh",
                            pending, log.local_start_offset() - 1,
                            x_catalog.context().store.store().name()));
}

std::optional<log::SegmentFacts> LeaderDuties::next_upload(const log::PartitionLog& log,
                                                           const bucket::Lineage& lineage) const {
    const std::int64_t offset = pending_offset(log, lineage);
    const bool may_upload = x_catalog.goes_on_tiering(log) && !log.config().is_copy_disabled &&
                            log.config().mirror != log::MirrorRole::closed &&
                            x_catalog.context().may_tier() && has_followed_cut(log) &&
                            offset >= log.log_start_offset();
    return may_upload ? log::uploadable_segment(log, offset) : std::nullopt;
}

Job<> LeaderDuties::upload_next(bucket::Lineage& lineage, Ledger::Names& garbage) {
    const log::PartitionLog& before = *CO_TRY(x_ledger.led_log());
    const SegmentExport::Source source{.topic = x_catalog.key().id.topic,
                                       .facts = next_upload(before, lineage).value(),
                                       .first_offset = pending_offset(before, lineage),
                                       .generation = before.generation(),
                                       .may_end_in_gap = before.cleaned_to().has_value()};
    const log::LeaderEpochs epochs = before.epochs();
    Counters& counters = x_catalog.counters();
    ++counters.copy_requests;
    const auto uploaded = co_await upload_segment(x_catalog, source, x_ledger.new_stamp());
    if (!uploaded) {
        counters.copy_errors += uploaded.error().code == Errc::conflict ? 0 : 1;
        x_ledger.expect_orphans();
        co_return with_context(
            fmt::format("cannot upload the segment at offset {}", source.first_offset),
            Status(fail(uploaded.error())));
    }
    const bucket::RemoteSegment& segment = uploaded->segment;
    counters.copied_bytes += segment.bytes;
    bucket::append_segment(lineage, segment, epochs);
    if (uploaded->has_upload_mark) {
        garbage.push_back({bucket::ObjectKind::upload, segment.stamp, segment.base_offset});
    }
    co_return {};
}

Job<> LeaderDuties::upload() {
    CO_TRY(check_no_gap());
    if (!next_upload(*CO_TRY(x_ledger.led_log()), x_ledger.manifest()->current)) {
        co_return {};
    }
    if (const auto& misplaced = x_catalog.context().misplaced; !misplaced.empty()) {
        co_return fail(
            Errc::invalid_argument,
            "nothing is uploaded while millrace.bucket.url may be wrong; see the problem of " +
                misplaced.begin()->to_string());
    }
    jobs::Turns::Turn turn = CO_TRY(co_await x_catalog.context().copies.take());
    bucket::Manifest next = *x_ledger.manifest();
    keep_higher_start(next, *CO_TRY(x_ledger.led_log()));
    const std::uint64_t bytes_max = next.current.bytes() + kBytesPerCommitUsual;
    Ledger::Names garbage;
    Status result;
    std::size_t count = 0;
    while (result && count < kSegmentsPerCommitMax && next.current.bytes() < bytes_max &&
           next_upload(*CO_TRY(x_ledger.led_log()), next.current)) {
        result = co_await upload_next(next.current, garbage);
        count += result ? 1 : 0;
    }
    turn.reset();
    if (count > 0 && !has_followed_cut(*CO_TRY(x_ledger.led_log()))) {
        x_ledger.expect_orphans();
    } else if (count > 0) {
        keep_first_error(result, co_await x_ledger.commit(std::move(next), std::move(garbage)));
    }
    co_return result;
}

// Once tiering is off and no replica needs the bucket, the objects go, and then the head.
Job<> LeaderDuties::give_up() {
    if (const log::PartitionLog& log = *CO_TRY(x_ledger.led_log());
        log.config().is_tiered() || log.has_remote_part()) {
        co_return {};
    }
    CO_TRY(co_await x_catalog.read_head());
    const auto& replicas = CO_TRY(x_catalog.partition())->leadership().replicas;
    if (!x_ledger.is_open() || !bucket::have_all_returned(*x_catalog.head(), replicas)) {
        co_return {};
    }
    if (x_catalog.head()->has_manifest) {
        CO_TRY(co_await x_ledger.commit_nothing());
        x_catalog.emit(kBucketLeft, "its objects are deleted", "",
                       "no replica needs the bucket any more");
        co_return {};
    }
    if (x_ledger.is_clean()) {
        CO_TRY(co_await x_ledger.close());
        x_is_closed = true;
    }
    co_return {};
}

}  // namespace millrace::broker::tier
