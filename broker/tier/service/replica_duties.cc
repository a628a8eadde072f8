#include "broker/tier/service/replica_duties.h"

#include <algorithm>

#include "broker/log/partition/local_part.h"
#include "broker/log/partition/returned_segment.h"
#include "broker/tier/format/head_rules.h"
#include "broker/tier/service/segment_export.h"
#include "lib/base/log.h"

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kBlocksDownloadedAhead = 12;
constexpr Duration kReliefInterval = 2s;
constexpr int kIntervalsBetweenRepairs = 10;

std::unexpected<Error> no_head() {
    return fail(Errc::conflict, "the partition has no manifest yet");
}

}  // namespace

void ReplicaDuties::want_start(std::int64_t leader_start, std::int64_t leader_local_start) {
    if (const auto partition = x_catalog.partition()) {
        x_wanted_start = {(*partition)->leadership().leader_epoch, leader_start,
                          leader_local_start};
    }
}

bool ReplicaDuties::is_urgent(const log::PartitionLog& log) const {
    const bool can_make_room =
        log.config().is_tiered() && x_catalog.context().now() >= x_next_relief &&
        log.gate().space()->level() != log::SpaceLevel::ample && log::has_local_excess(log);
    return x_wanted_start || x_has_more_to_drop || can_make_room ||
           (!log.config().is_tiered() && (!x_has_left || log::is_marked_as_tiered(log)));
}

Job<> ReplicaDuties::pass(std::int64_t uploaded) {
    x_has_more_to_drop = false;
    x_drop_goal = CO_TRY(x_catalog.log())->local_start_offset() + uploaded;
    if (const auto wanted = std::exchange(x_wanted_start, std::nullopt)) {
        Counters& counters = x_catalog.counters();
        const Status started = co_await start_from_bucket(*wanted);
        counters.follower_start_errors += started || started.error().code == Errc::conflict ? 0 : 1;
        CO_TRY(with_context("cannot begin from the bucket", started));
    }
    if (!CO_TRY(x_catalog.log())->config().is_tiered()) {
        const Status left = co_await leave_bucket();
        x_catalog.findings().lacks_room = !left && left.error().code == Errc::disk_full;
        if (x_catalog.goes_on_tiering(*CO_TRY(x_catalog.log()))) {
            CO_TRY(co_await apply_local_retention());
        }
        co_return left;
    }
    x_catalog.findings().lacks_room = false;
    x_has_left = false;
    x_given_up = {};
    x_room.reset();
    x_next_relief = x_catalog.context().now() + kReliefInterval;
    const Status repaired = co_await repair_objects();
    CO_TRY(co_await apply_local_retention());
    co_return repaired;
}

Job<> ReplicaDuties::settle_start() {
    if (!log::has_guessed_start(*CO_TRY(x_catalog.log()))) {
        co_return {};
    }
    CO_TRY(co_await x_catalog.read_head());
    const bucket::Head& head = *x_catalog.head();
    const bool relies = head.figures.segments > 0 &&
                        !head.returned.contains(x_catalog.context().services.broker_id);
    co_return log::settle_guessed_start(*CO_TRY(x_catalog.log()), head.figures.start,
                                        relies ? head.figures.end : 0);
}

// The range is narrowed to what the disk and the head's manifest share. A leader uploads under new
// names what it cannot repair.
Job<SecuredRange> ReplicaDuties::secure(CheckedRange range) {
    const auto manifest = CO_TRY(co_await x_catalog.manifest());
    const log::PartitionLog& log = *CO_TRY(x_catalog.log());
    range.first = std::max(range.first, log.local_start_offset());
    range.end =
        std::min({range.end, log.high_watermark(), x_catalog.checked_end(log),
                  bucket::agreed_end(manifest->current, log.epochs(), log.log_end_offset())});
    SecuredRange secured = CO_TRY(co_await secure_objects(x_catalog, manifest->current, range));
    const replica::Partition& partition = *CO_TRY(x_catalog.partition());
    if ((secured.obstacle == Likeness::lost || secured.obstacle == Likeness::different) &&
        partition.leads() && !partition.log().config().is_copy_disabled) {
        x_catalog.findings().unusable_from = secured.end;
        secured.problem = fail(Errc::conflict, "the leader is about to upload its records again");
    }
    co_return secured;
}

// A loss that no disk can repair lasts, and must not cost a comparison in every pass.
Job<> ReplicaDuties::repair_objects() {
    TierContext& context = x_catalog.context();
    const auto& head = x_catalog.head();
    if (!head || context.now() < x_next_repair ||
        (!x_is_doubted && head->lost_end <= CO_TRY(x_catalog.log())->local_start_offset())) {
        co_return {};
    }
    x_next_repair = context.now() + kIntervalsBetweenRepairs * context.settings.task_interval;
    CO_TRY(co_await x_catalog.read_head());
    CheckedRange range = std::exchange(x_is_doubted, false)
                             ? CheckedRange{0, log::kNoLimit, Depth::all}
                             : CheckedRange{head->lost_start, head->lost_end, Depth::last_block};
    for (;;) {
        const SecuredRange secured = CO_TRY(co_await secure(range));
        if (secured.obstacle_end == 0 || x_catalog.findings().unusable_from) {
            co_return secured.problem;
        }
        range.first = secured.obstacle_end;
    }
}

// The leader may not have made the manifest fit its log yet. The next fetch then finds the
// divergence by its epoch, and the log begins again.
Job<> ReplicaDuties::start_from_bucket(WantedStart wanted) {
    CO_TRY(co_await x_catalog.rely_on_bucket());
    const auto manifest = CO_TRY(co_await x_catalog.manifest());
    const bucket::Lineage& lineage = manifest->current;
    const auto base = CO_TRY(co_await x_catalog.choose_base(lineage, wanted.local_start));
    if (!base || base->end_offset > x_catalog.head()->figures.end) {
        co_return no_head();
    }
    if (const SecuredRange own = CO_TRY(co_await secure({0, log::kNoLimit, Depth::all_if_small}));
        own.obstacle != Likeness::different) {
        CO_TRY(own.problem);
    }
    Bytes snapshot = CO_TRY(co_await x_catalog.context().cache.state(x_catalog.place_of(*base)));
    replica::Partition& partition = *CO_TRY(x_catalog.partition());
    const std::int64_t start = std::max(wanted.start, lineage.start);
    if (!partition.follows() || partition.leadership().leader_epoch != wanted.leader_epoch ||
        partition.log().log_end_offset() >= std::min(base->end_offset, wanted.local_start) ||
        start > base->end_offset) {
        co_return {};
    }
    log_info("tier", "{}: starts anew at offset {}; the bucket has the records from {} on",
             partition.id().to_string(), base->end_offset, start);
    ++x_catalog.counters().follower_starts;
    co_return log::start_above_remote(
        partition.log(), {start, base->end_offset, lineage.epochs, std::move(snapshot)});
}

Job<> ReplicaDuties::apply_local_retention() {
    log::PartitionLog* log = CO_TRY(x_catalog.log());
    if (!x_catalog.context().may_tier() || log->config().is_retention_held) {
        co_return {};
    }
    CO_TRY(co_await Future<>([&](const auto& done) { log::prepare_local_retention(*log, done); }));
    log = CO_TRY(x_catalog.log());
    if (const Instant now = x_catalog.context().now(); !log->config().is_copy_disabled &&
                                                       now >= x_next_roll &&
                                                       CO_TRY(log::roll_for_upload(*log))) {
        x_next_roll = now + x_catalog.context().settings.task_interval;
    }
    if (!log::has_local_excess(*log)) {
        co_return {};
    }
    co_return co_await drop_secured();
}

// Each step is short, so little time passes between the look at an object and the drop. The pass ends
// after a while, because the uploads of a leader wait for it. It first drops as much as was uploaded,
// or the disk of a busy leader would fall ever further behind.
Job<> ReplicaDuties::drop_secured() {
    constexpr std::size_t kSmallSegmentsAtOnce = 8;
    const Instant deadline = x_catalog.context().now() + kReliefInterval;
    CO_TRY(co_await x_catalog.rely_on_bucket());
    for (log::PartitionLog* log = CO_TRY(x_catalog.log()); x_catalog.head_fits(*log);
         log = CO_TRY(x_catalog.log())) {
        x_catalog.raise_start(x_catalog.head()->figures.start);
        const std::int64_t end = log::droppable_end(
            *log, x_catalog.head()->figures.end,
            std::cmp_greater(log->config().segment_bytes, kPartBytes) ? 1 : kSmallSegmentsAtOnce);
        if (end <= log->ends().first_segment) {
            break;
        }
        const std::uint64_t generation = log->generation();
        const Depth depth = CO_TRY(x_catalog.partition())->leads() &&
                                    log->gate().space()->level() == log::SpaceLevel::ample
                                ? Depth::all
                                : Depth::all_if_small;
        const SecuredRange secured = CO_TRY(co_await secure({0, end, depth}));
        log = CO_TRY(x_catalog.log());
        if (log->generation() != generation || !x_catalog.goes_on_tiering(*log) ||
            !CO_TRY(log::drop_uploaded(*log, secured.end)) || !secured.problem) {
            co_return secured.problem;
        }
        x_has_more_to_drop = x_catalog.context().now() >= deadline && secured.end >= x_drop_goal;
        if (x_has_more_to_drop) {
            break;
        }
        CO_TRY(
            co_await Future<>([&](const auto& done) { log::prepare_local_retention(*log, done); }));
    }
    co_return {};
}

// One pass brings back one segment, so that the duties of a leader go on meanwhile.
Job<> ReplicaDuties::leave_bucket() {
    log::PartitionLog* log = CO_TRY(x_catalog.log());
    const bool deletes = log->config().deletes_on_disable && !log->config().has_remote_storage;
    const auto due =
        x_given_up.renew(deletes ? std::optional(log::kNoLimit) : std::nullopt,
                         x_catalog.context().now(), x_catalog.context().settings.delete_delay);
    if (log->has_remote_part() && !deletes) {
        co_return with_context("cannot bring the records back", co_await bring_back_segment());
    }
    x_room.reset();
    if (log->has_remote_part() && due && !log->config().is_retention_held &&
        !log->config().is_deletion_paused) {
        x_catalog.raise_start(log->local_start_offset(),
                              "tiering was switched off with remote.log.delete.on.disable=true");
    }
    if (log->has_remote_part()) {
        co_return fail(Errc::conflict, "the records in the bucket may not be deleted yet");
    }
    CO_TRY(co_await Future<>([&](const auto& done) { log::remove_tier_mark(*log, done); }));
    CO_TRY(co_await x_catalog.read_head());
    const std::int32_t id = x_catalog.context().services.broker_id;
    if (x_catalog.has_znode() && !x_catalog.head()->returned.contains(id)) {
        const auto edit = [this, id](bucket::Head& head) -> Status {
            if (TRY(x_catalog.log())->has_remote_part()) {
                return fail(Errc::conflict, "the log has a remote part again");
            }
            return bucket::note_returned(head, id);
        };
        CO_TRY(co_await x_catalog.update_head(edit));
    }
    x_has_left = true;
    co_return {};
}

Future<> ReplicaDuties::on_lane(runtime::DiskLane lane, std::function<Status()> work) {
    return off_the_loop<void>(
        [&](runtime::Task task, runtime::Task then) {
            x_catalog.context().runtime.disk.submit(lane, std::move(task), std::move(then));
        },
        std::move(work));
}

Job<> ReplicaDuties::download(std::shared_ptr<log::ReturnedSegment> into,
                              bucket::RemoteSegment segment, runtime::DiskLane lane) {
    ObjectCache& cache = x_catalog.context().cache;
    const SegmentPlace place = x_catalog.place_of(segment);
    const auto index = CO_TRY(co_await cache.index(place));
    const std::size_t count =
        std::min(index->block_at(into->end_offset() - 1) + 1, index->blocks.size());
    for (auto blocks = std::span(index->blocks).first(count); !blocks.empty();
         blocks = blocks.subspan(1)) {
        for (std::size_t i = 0; i < std::min(kBlocksDownloadedAhead, blocks.size()); ++i) {
            cache.read_ahead(place, blocks.subspan(i));
        }
        const SharedBytes bytes = CO_TRY(co_await cache.block(place, blocks.front()));
        cache.release(segment.stamp, blocks.front());
        CO_TRY(x_room->spend(bytes.size()));
        CO_TRY(co_await on_lane(lane, [into, bytes] { return into->append(bytes.view()); }));
    }
    co_return co_await on_lane(lane, [into, index] { return into->finish(index->aborted); });
}

Job<> ReplicaDuties::bring_back_segment() {
    TierContext& context = x_catalog.context();
    const jobs::Turns::Turn turn = CO_TRY(co_await context.copies.take());
    CO_TRY(co_await x_catalog.rely_on_bucket());
    const std::int64_t end = CO_TRY(x_catalog.log())->local_start_offset();
    const auto remote = co_await x_catalog.find_log(end);
    if (!CO_TRY(x_catalog.log())->has_remote_part()) {
        co_return {};
    }
    const bucket::Lineage& lineage = *CO_TRY(remote).lineage;
    const bucket::RemoteSegment segment =
        CO_TRY(co_await x_catalog.segments_at(lineage, end - 1)).segments.front();
    Bytes snapshot;
    if (segment.base_offset > lineage.start) {
        const bucket::RemoteSegment before =
            CO_TRY(co_await x_catalog.segments_at(lineage, segment.base_offset - 1))
                .segments.front();
        if (!before.is_cut) {
            snapshot = CO_TRY(co_await context.cache.state(x_catalog.place_of(before)));
        }
    }
    log::PartitionLog& log = *CO_TRY(x_catalog.log());
    if (log.ends().first_segment != end) {
        co_return fail(Errc::conflict, "the log has changed");
    }
    const auto [lane, is_new] = context.lanes.try_emplace(log.threads().background);
    if (is_new) {
        lane->second = context.runtime.disk.new_lane_in(lane->first);
    }
    const std::uint64_t on_disk = log.size_bytes() - log::tail_from(log, lineage.end()).bytes;
    const std::uint64_t needed =
        std::max(lineage.bytes() - std::min(lineage.bytes(), on_disk), segment.bytes);
    CO_TRY(x_room.emplace(log.gate().space()).ask(needed));
    const auto returned = std::make_shared<log::ReturnedSegment>(log, segment.base_offset);
    Status result = co_await download(returned, segment, lane->second);
    if (result) {
        const auto now = x_catalog.log();
        result = now ? returned->install(**now, snapshot) : fail(now.error());
    }
    if (!result) {
        CO_TRY(co_await on_lane(lane->second, [returned] {
            returned->discard();
            return Status();
        }));
    }
    co_return result;
}

}  // namespace millrace::broker::tier
