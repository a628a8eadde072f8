#include "broker/tier/service/catalog.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/tier/format/head_rules.h"
#include "broker/tier/service/survey.h"

namespace millrace::broker::tier {

Catalog::Catalog(TierContext& context, PartitionKey key, std::shared_ptr<Counters> counters)
    : x_context(context),
      x_key(std::move(key)),
      x_prefix(bucket::partition_prefix(context.services.cluster_id, x_key.topic_id,
                                        x_key.id.partition.value())),
      x_counters(std::move(counters)) {}

Result<replica::Partition*> Catalog::partition() const {
    replica::Partition* held = x_context.services.replicas.find(x_key.id);
    if (held == nullptr || held->log().topic_id() != x_key.topic_id || held->log().failed()) {
        return fail(Errc::conflict, "the replica is no longer on this broker");
    }
    return held;
}

std::string Catalog::prefix_of(const bucket::Stamp& stamp) const {
    const bucket::Origin* origin = bucket::origin_of(x_origins, stamp);
    return origin == nullptr ? x_prefix
                             : bucket::partition_prefix(origin->cluster_id, x_key.topic_id,
                                                        x_key.id.partition.value());
}

void Catalog::note_origins(const bucket::Manifest& manifest) {
    if (!manifest.origins.empty()) {
        x_origins = manifest.origins;
    }
}

Result<log::PartitionLog*> Catalog::log() const {
    return &TRY(partition())->log();
}

Future<> Catalog::look_up(const log::LookUpRange& range, log::LookUpWork work) const {
    return Future<>([&](const auto& done) {
        if (const auto found = log()) {
            (*found)->look_up(range, std::move(work), done);
        } else {
            done(fail(found.error()));
        }
    });
}

void Catalog::raise_start(std::int64_t offset, std::string why) const {
    constexpr events::Kind kDeleted{"tier_records_deleted", "tier", LogLevel::info,
                                    events::Weight::audit};
    replica::Partition* held = partition().value_or(nullptr);
    if (held == nullptr) {
        return;
    }
    const std::int64_t before = held->log().log_start_offset();
    offset = std::min(offset, held->high_watermark());
    if (offset > before) {
        (void)held->delete_records_before(offset);
    }
    if (const std::int64_t start = held->log().log_start_offset(); start > before) {
        emit(kDeleted, "tiered records are deleted",
             fmt::format("offsets {} to {}", before, start - 1), std::move(why));
    }
}

void Catalog::emit(const events::Kind& kind, std::string what, std::string detail,
                   std::string why) const {
    x_context.services.events.emit(
        {kind, events::of_partition(x_key.id), std::move(what), std::move(detail), std::move(why)});
}

Job<> Catalog::read_head() {
    x_head = CO_TRY(co_await x_context.heads.read(x_key)).value_or(bucket::Head());
    co_return {};
}

Job<> Catalog::update_head(HeadStore::Edit edit) {
    x_head = CO_TRY(co_await x_context.heads.update(x_key, std::move(edit)));
    co_return {};
}

Job<> Catalog::rely_on_bucket() {
    const std::int32_t id = x_context.services.broker_id;
    CO_TRY(co_await read_head());
    if (!x_head->returned.contains(id)) {
        co_return {};
    }
    const auto edit = [id](bucket::Head& head) -> Status {
        return head.returned.erase(id) > 0 ? Status() : fail(Errc::conflict, "the head is gone");
    };
    co_return co_await update_head(edit);
}

bool Catalog::head_fits(const log::PartitionLog& log) const {
    return x_head && bucket::fits_log(*x_head, log.epochs(), log.high_watermark());
}

std::int64_t Catalog::checked_end(const log::PartitionLog& log) const {
    return std::max(bucket::unchecked_start(*x_head, log.epochs()), log.local_start_offset());
}

Job<std::optional<bucket::RemoteSegment>> Catalog::choose_base(const bucket::Lineage& lineage,
                                                               std::int64_t local_start) {
    const auto is_whole = [](const bucket::RemoteSegment& segment) { return !segment.is_cut; };
    for (std::int64_t next = std::max(local_start - 1, lineage.start); next < lineage.end();) {
        const SegmentRun run = CO_TRY(co_await segments_at(lineage, next));
        if (const auto found = std::ranges::find_if(run.segments, is_whole);
            found != run.segments.end()) {
            co_return *found;
        }
        next = run.segments.back().end_offset;
    }
    const auto backwards = lineage.recent | std::views::reverse;
    const auto last = std::ranges::find_if(backwards, is_whole);
    co_return last == backwards.end() ? std::nullopt : std::optional(*last);
}

Job<Shared<bucket::Manifest>> Catalog::manifest() {
    if (!x_head) {
        CO_TRY(co_await read_head());
    }
    if (!x_head->has_manifest) {
        co_return std::make_shared<const bucket::Manifest>();
    }
    if (x_kept != nullptr && x_kept->stamp == x_head->committed) {
        co_return x_kept;
    }
    const bool is_copy = x_context.writers.is_copy();
    auto stored = co_await x_context.cache.manifest(
        x_prefix, is_copy && x_borrowed ? *x_borrowed : x_head->committed);
    if (is_copy && is_lost(stored)) {
        x_borrowed = CO_TRY(co_await find_latest_manifest(*this));
        stored =
            co_await x_context.cache.manifest(x_prefix, x_borrowed.value_or(x_head->committed));
    }
    note_origins(*CO_TRY(stored));
    co_return stored;
}

Job<LogInBucket> Catalog::find_log(std::int64_t needed_end) {
    auto stored = co_await manifest();
    if (is_lost(stored) && x_findings.salvaged != nullptr) {
        stored = x_findings.salvaged;
    }
    LogInBucket found{CO_TRY(std::move(stored))};
    const log::PartitionLog& own = *CO_TRY(log());
    found.lineage = &bucket::best_lineage(*found.manifest, own.epochs(), own.log_end_offset());
    found.end = std::min(bucket::agreed_end(*found.lineage, own.epochs(), own.log_end_offset()),
                         checked_end(own));
    raise_start(std::min(found.lineage->start, own.local_start_offset()));
    if (found.end < needed_end) {
        co_return fail(Errc::not_found,
                       fmt::format("the bucket {} has this log only up to offset {}, and not to {}",
                                   x_context.store.store().name(), found.end, needed_end));
    }
    co_return found;
}

Job<SegmentRun> Catalog::segments_of(const bucket::PageEntry* page) {
    if (page == nullptr) {
        co_return SegmentRun{};
    }
    const std::string prefix = prefix_of(page->stamp);
    const auto stored = CO_TRY(co_await x_context.cache.page(prefix, page->stamp));
    co_return SegmentRun{stored, CO_TRY(with_context(bucket::key_of(prefix, page->name()),
                                                     bucket::live_segments(*page, *stored)))};
}

Job<SegmentRun> Catalog::segments_at(const bucket::Lineage& lineage, std::int64_t offset) {
    if (offset < lineage.start) {
        co_return fail(Errc::not_found, fmt::format("offset {} has been deleted", offset));
    }
    SegmentRun run{.segments = lineage.recent};
    if (const bucket::PageEntry* page = bucket::page_at(lineage, offset)) {
        run = CO_TRY(co_await segments_of(page));
    }
    run.segments = bucket::segments_from(run.segments, offset);
    co_return run;
}

}  // namespace millrace::broker::tier
