#include "broker/tier/service/catch_up.h"

#include <fmt/format.h>

#include "broker/log/partition/local_part.h"
#include "broker/tier/service/object_check.h"
#include "lib/kafka/record.h"

namespace millrace::broker::tier {
namespace {

constexpr events::Kind kLeadsBehind{"tier_log_lost", "tier", LogLevel::warning,
                                    events::Weight::loss};
constexpr events::Kind kOrphanAborted{"tier_transaction_aborted", "tier", LogLevel::warning,
                                      events::Weight::loss};

// A mirror gets its records from its source again.
bool may_continue(const log::PartitionLog& log) {
    const log::LogConfig& config = log.config();
    if (log.log_end_offset() == 0) {
        return config.mirror == log::MirrorRole::none ||
               config.mirror == log::MirrorRole::restoring;
    }
    return config.mirror == log::MirrorRole::none &&
           (config.has_remote_storage || !config.deletes_on_disable);
}

const log::ProducerEntry* find_orphan(const log::PartitionLog& log, std::int64_t uploaded_end) {
    if (log.config().mirror != log::MirrorRole::none || log.is_in_doubt()) {
        return nullptr;
    }
    for (const auto& [id, producer] : log.producers().producers()) {
        if (producer.transaction_first_offset && !producer.batches.empty() &&
            producer.batches.back().last_offset < uploaded_end) {
            return &producer;
        }
    }
    return nullptr;
}

}  // namespace

Job<std::int64_t> confirm_agreement(Catalog& catalog, const bucket::Lineage& lineage,
                                    std::int64_t agreed) {
    const std::int64_t first = std::max(lineage.start, CO_TRY(catalog.log())->local_start_offset());
    while (agreed > first) {
        const auto run = co_await catalog.segments_at(lineage, agreed - 1);
        if (is_lost(run)) {
            break;
        }
        const bucket::RemoteSegment segment = CO_TRY(run).segments.front();
        const Likeness found =
            CO_TRY(co_await compare_object(catalog, segment, {first, agreed, Depth::last_block}));
        if (found == Likeness::same) {
            co_return agreed;
        }
        if (found != Likeness::different) {
            break;
        }
        agreed = std::max(segment.base_offset, first);
    }
    co_return std::min(agreed, catalog.checked_end(*CO_TRY(catalog.log())));
}

Job<bool> continue_from_bucket(Catalog& catalog, Ledger& ledger, std::int64_t agreed) {
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): it must outlive the waits.
    const Shared<bucket::Manifest> manifest = ledger.manifest();
    const bucket::Lineage& lineage = manifest->current;
    const log::PartitionLog& before = *CO_TRY(ledger.led_log());
    const CheckedRange own{before.local_start_offset(), before.log_end_offset(),
                           Depth::all_if_small};
    if (agreed < own.end || lineage.end() <= own.end || !may_continue(before)) {
        co_return false;
    }
    CO_TRY(co_await catalog.rely_on_bucket());
    log::RemoteBase base{lineage.start, lineage.start, {}, log::encode_producer_snapshot({})};
    if (const auto last = CO_TRY(co_await catalog.choose_base(lineage, lineage.end()))) {
        const auto state = co_await catalog.context().cache.state(catalog.place_of(*last));
        if (is_lost(state) && own.end > 0) {
            co_return false;
        }
        base = {lineage.start, last->end_offset, lineage.epochs, CO_TRY(state)};
    }
    const std::int64_t end = base.end;
    if (end <= own.end) {
        co_return false;
    }
    const SecuredRange secured = CO_TRY(co_await secure_objects(catalog, lineage, own));
    if (secured.obstacle == Likeness::lost || secured.obstacle == Likeness::different) {
        co_return false;
    }
    CO_TRY(secured.problem);
    log::PartitionLog& log = *CO_TRY(ledger.led_log());
    if (log.log_end_offset() != own.end) {
        co_return false;
    }
    catalog.raise_start(base.start);
    base.start = std::max(base.start, log.log_start_offset());
    CO_TRY(log::start_above_remote(log, std::move(base)));
    log.set_high_watermark(end);
    replica::Partition& partition = *CO_TRY(catalog.partition());
    if (log.config().mirror == log::MirrorRole::none) {
        log.begin_leader_epoch(partition.leadership().leader_epoch);
        catalog.emit(kLeadsBehind, "records that were never uploaded are lost",
                     fmt::format("the log continues at offset {}, after those in the bucket", end),
                     own.end == 0
                         ? "this broker leads with an empty log"
                         : fmt::format("this broker leads with a log that ends at {}", own.end));
    }
    partition.lead_anew();
    co_return true;
}

Status abort_orphaned_transactions(Catalog& catalog, Ledger& ledger, std::int64_t uploaded_end) {
    for (;;) {
        log::PartitionLog& log = *TRY(ledger.led_log());
        const log::ProducerEntry* producer = find_orphan(log, uploaded_end);
        if (producer == nullptr) {
            return {};
        }
        if (log.gate().is_blocked()) {
            return fail(Errc::conflict, "the log takes no transaction marker yet");
        }
        std::string detail = fmt::format("of producer {}, from offset {} on", producer->producer_id,
                                         *producer->transaction_first_offset);
        const Bytes marker = kafka::end_transaction_batch(
            {.producer_id = kafka::ProducerId(producer->producer_id),
             .producer_epoch = kafka::ProducerEpoch(producer->epoch),
             .coordinator_epoch = kafka::CoordinatorEpoch(std::max(producer->coordinator_epoch, 0)),
             .commit = false,
             .timestamp = catalog.context().runtime.loop.stamp_now().millis});
        const log::AppendResult appended = TRY(catalog.partition())->append_seal(marker);
        if (!appended.ok()) {
            return fail(Errc::io_error, fmt::format("cannot abort the transaction {}: {}", detail,
                                                    appended.message));
        }
        catalog.emit(kOrphanAborted, "a transaction is aborted", std::move(detail),
                     "its marker, and perhaps its last records, were lost before their upload");
    }
}

}  // namespace millrace::broker::tier
