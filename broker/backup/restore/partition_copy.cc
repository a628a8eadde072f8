#include "broker/backup/restore/partition_copy.h"

#include <fmt/format.h>

#include <deque>

#include "broker/backup/context/log_chunk.h"
#include "broker/backup/restore/copy_watch.h"
#include "broker/backup/restore/endings.h"
#include "broker/metadata/history.h"
#include "lib/kafka/record.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kLogBusyWait = 5ms;
constexpr Duration kAdoptionWait = 50ms;
constexpr Duration kCopyRetry = 1s;
constexpr int kTierPassesAwaited = 20;
constexpr std::size_t kAppendBytesUsual = 1 << 20;
constexpr std::uint64_t kSmallPartitionBytes = 512 << 10;
// Followers that fell further behind would leave the ISR.
constexpr std::size_t kUnreplicatedChunksMax = 4;

Status status_of(const log::AppendResult& result) {
    return result.ok() ? Status()
                       : fail(Errc::io_error, "cannot append to the log: " + result.message);
}

// Within this time tiered storage makes room, unless something keeps it from doing so.
Duration room_wait_max(const settings::TierSettings& tier, const log::LogConfig& config) {
    return kTierPassesAwaited * std::max<Duration>(tier.task_interval, 2s) +
           1ms * std::min<std::int64_t>(config.file_delete_delay_ms, INT32_MAX);
}

bool has_no_records(const log::PartitionLog& log) {
    return log.log_start_offset() == log.log_end_offset();
}

SharedBytes batch_without_records(std::int64_t first, std::int64_t last, std::int32_t epoch) {
    kafka::RecordBatchBuilder empty({.base_offset = kafka::Offset(first),
                                     .last_offset = kafka::Offset(last),
                                     .partition_leader_epoch = kafka::LeaderEpoch(epoch)});
    return SharedBytes(empty.build());
}

}  // namespace

PartitionCopy::PartitionCopy(BackupContext& context, CopyTurns& turns, CopyPlan plan)
    : x_context(context), x_turns(turns), x_plan(std::move(plan)) {
    if (!x_plan.lost.empty() && x_plan.lost.front().from <= x_start) {
        x_start = std::min(x_plan.lost.front().to, x_end);
    }
    x_job.start(run(), [](const Status& /*always_ok*/) {});
}

Result<replica::Partition*> PartitionCopy::led() const {
    replica::Partition* partition =
        TRY(x_context.led(x_plan.topic_id, x_plan.source.index, x_plan.leader_epoch));
    if (partition->log().config().mirror != log::MirrorRole::restoring) {
        return fail(Errc::conflict, "it is not being restored");
    }
    return partition;
}

Job<replica::Partition*> PartitionCopy::wait_until_open() {
    for (;;) {
        replica::Partition* partition = CO_TRY(led());
        log::PartitionLog& log = partition->log();
        if (log.gate().prepare() && !log.gate().is_backlogged() && !log.is_truncating()) {
            co_return partition;
        }
        CO_TRY(co_await jobs::after(x_context.loop(), kLogBusyWait));
    }
}

Job<> PartitionCopy::run() {
    for (Status status = co_await attempt(); !status; status = co_await attempt()) {
        x_problem = status.error().message;
        CO_TRY(co_await jobs::after(x_context.loop(), kCopyRetry));
    }
    x_problem.clear();
    co_return {};
}

Job<> PartitionCopy::attempt() {
    CO_TRY(co_await await_adoption());
    jobs::Turns::Turn large;
    const std::int64_t own_end = CO_TRY(led())->log().log_end_offset();
    if (own_end < std::min(x_plan.image->tier.end_offset, x_end) ||
        archive::piece_bytes(*x_plan.image, own_end) > kSmallPartitionBytes) {
        large = CO_TRY(co_await x_turns.large.take());
    }
    const jobs::Turns::Turn turn = CO_TRY(co_await x_turns.all.take());
    CO_TRY(co_await copy_records());
    CO_TRY(co_await reach_end());
    CO_TRY(co_await repeat_cut_over());
    CO_TRY(co_await end_transactions());
    if (CO_TRY(led())->id().topic == kafka::kGroupTopic) {
        CO_TRY(co_await dismiss_members());
    }
    co_return {};
}

// The controller has written a manifest, behind which tiered storage begins an empty log.
Job<> PartitionCopy::await_adoption() {
    if (!x_plan.adopts_tiered || x_plan.image->tier.end_offset == 0 ||
        CO_TRY(led())->log().log_end_offset() > 0) {
        co_return {};
    }
    const std::string key =
        archive::manifest_key(x_context.services.cluster_id, x_plan.source,
                              archive::adopted_stamp(x_plan.source, x_plan.epoch_floor));
    const auto size = co_await x_plan.backup.store().size_of(key);
    if (!size) {
        co_return size.error().code == Errc::not_found ? Status() : fail(size.error());
    }
    while (CO_TRY(led())->log().log_end_offset() == 0) {
        const log::PartitionLog& log = CO_TRY(led())->log();
        const auto remote = log.remote();
        x_problem = !log.config().has_bucket ? "its leader lacks remote.log.storage.system.enable"
                    : remote != nullptr      ? remote->problem()
                                             : "";
        CO_TRY(co_await jobs::after(x_context.loop(), kAdoptionWait));
    }
    co_return {};
}

Job<> PartitionCopy::copy_records() {
    const std::int64_t own_end = CO_TRY(co_await wait_until_open())->log().log_end_offset();
    IntactReader reader(x_plan.backup, x_plan.source, x_plan.image, x_plan.lost,
                        std::max(own_end, x_start), x_plan.blocks);
    std::deque<std::int64_t> ends;
    for (;;) {
        SharedBytes batches = CO_TRY(co_await reader.next());
        if (batches.empty()) {
            co_return {};
        }
        if (x_plan.is_renamed()) {
            auto retired = x_plan.backup.store().compute<SharedBytes>([batches] {
                return Result<SharedBytes>(SharedBytes(retire_producers(batches.view())));
            });
            batches = CO_TRY(co_await retired);
        }
        if (!x_plan.lost.empty()) {
            CO_TRY(co_await fill(x_start, log::parse_batch_header(batches.view())->base_offset));
        }
        CO_TRY(co_await append(batches));
        x_problem.clear();
        x_context.figures.restored_bytes += batches.size();
        ends.push_back(CO_TRY(led())->log().log_end_offset());
        for (; ends.size() > kUnreplicatedChunksMax; ends.pop_front()) {
            while (CO_TRY(led())->high_watermark() < ends.front()) {
                CO_TRY(co_await jobs::after(x_context.loop(), kLogBusyWait));
            }
        }
    }
}

// The start of the log may lie inside the first batch, or in a gap of compaction before it.
Job<> PartitionCopy::append(SharedBytes batches) {
    const std::int64_t base = log::parse_batch_header(batches.view()).value().base_offset;
    const std::int64_t first = std::min(base, x_start);
    if (log::PartitionLog& log = CO_TRY(co_await wait_until_open())->log();
        has_no_records(log) && (log.log_end_offset() < first || log.log_end_offset() > base)) {
        CO_TRY(log.truncate_fully_and_start_at(first));
    }
    for (BytesView left = batches.view(); !left.empty();) {
        replica::Partition& partition = *CO_TRY(co_await wait_until_open());
        const auto segment_bytes = static_cast<std::size_t>(partition.log().config().segment_bytes);
        const auto [size, end] = first_append(left, std::min(kAppendBytesUsual, segment_bytes));
        if (!partition.log().gate().space()->check(log::SpaceUse::bulk, size)) {
            x_problem = no_room_text(x_context.services.broker_id);
            x_lacks_room_since = x_lacks_room_since.value_or(x_context.loop().now());
            CO_TRY(co_await jobs::after(x_context.loop(), kCopyRetry));
            continue;
        }
        x_lacks_room_since.reset();
        CO_TRY(status_of(partition.append_copied(left.first(size), batches)));
        if (partition.log().log_end_offset() < end) {
            co_return fail(Errc::malformed,
                           fmt::format("the log has not taken the batch at offset {}",
                                       partition.log().log_end_offset()));
        }
        left = left.subspan(size);
        if (!left.empty()) {
            CO_TRY(co_await jobs::after(x_context.loop(), {}));
        }
    }
    co_return {};
}

// All records may have been deleted, or the last ones removed by compaction.
Job<> PartitionCopy::reach_end() {
    if (CO_TRY(led())->log().log_end_offset() >= x_end) {
        co_return {};
    }
    if (x_start == x_end) {
        co_return CO_TRY(co_await wait_until_open())->log().truncate_fully_and_start_at(x_end);
    }
    co_return co_await fill(x_plan.lost.empty() ? x_end - 1 : x_start, x_end);
}

// Covers the offsets that the log lacks with empty batches, since a gap would count as damage.
Job<> PartitionCopy::fill(std::int64_t from, std::int64_t to) {
    from = std::max(from, CO_TRY(led())->log().log_end_offset());
    for (; from < to; from += INT32_MAX) {
        const std::int32_t epoch = CO_TRY(led())->log().epochs().latest();
        CO_TRY(co_await append(
            batch_without_records(from, std::min(to, from + INT32_MAX) - 1, epoch)));
    }
    co_return {};
}

// Without a batch in an epoch of its cut-over, a promoted log would keep the producers of its source.
// It gets the last of those epochs, because the lost cluster may have used the others.
Job<> PartitionCopy::repeat_cut_over() {
    const log::PartitionLog& log = CO_TRY(co_await wait_until_open())->log();
    const std::int32_t cut_over = kafka::cut_over_of(x_plan.image->leader_epoch);
    const std::int32_t epoch = (cut_over * kafka::kCutOverStep) + controller::kEpochStep - 1;
    const std::int64_t end = log.log_end_offset();
    if (x_plan.stays_mirror || x_plan.is_renamed() || cut_over <= log.producers().cut_over() ||
        log.producers().producers().empty() || epoch < log.epochs().latest()) {
        co_return {};
    }
    co_return co_await append(batch_without_records(end, end, epoch));
}

Job<> PartitionCopy::append_endings(std::vector<Bytes> batches) {
    for (const Bytes& batch : batches) {
        replica::Partition& partition = *CO_TRY(co_await wait_until_open());
        CO_TRY(status_of(partition.append_seal(batch)));
    }
    co_return {};
}

Job<> PartitionCopy::end_transactions() {
    const log::PartitionLog& log = CO_TRY(co_await wait_until_open())->log();
    if (log.is_in_doubt()) {
        co_return fail(Errc::malformed, "its damaged log awaits a repair");
    }
    if (x_plan.stays_mirror) {
        co_return {};
    }
    co_return co_await append_endings(
        ending_markers(log.producers(), x_end, x_plan.committed, x_context.now_ms()));
}

Job<std::set<std::string>> PartitionCopy::left_out_topics() const {
    std::set<std::string> names = x_plan.excluded;
    const auto purged = CO_TRY(co_await x_plan.backup.list_purged());
    for (const kafka::Uuid& id : purged) {
        if (x_plan.cut->topics.contains(id) &&
            x_context.services.metadata.topic_name(id) == nullptr) {
            names.insert(x_plan.cut->topics.at(id)->name);
        }
    }
    co_return names;
}

// A member that has survived could otherwise commit an offset from the records that were lost.
Job<> PartitionCopy::dismiss_members() {
    auto left_out = CO_TRY(co_await left_out_topics());
    const auto members = std::make_shared<GroupMembers>(std::move(left_out));
    const log::LogEnds ends = CO_TRY(led())->log().ends();
    for (std::int64_t next = ends.start; next < ends.end;) {
        log::PartitionLog& log = CO_TRY(led())->log();
        const Chunk chunk = CO_TRY(co_await read_chunk(
            log, {.offset = next, .end_offset = ends.end, .may_be_compacted = true}));
        auto replayed = x_plan.backup.store().compute<void>(
            [members, batches = chunk.batches] { return members->replay(batches.view()); });
        CO_TRY(co_await replayed);
        next = chunk.end_offset;
    }
    co_return co_await append_endings(members->dismissals(x_context.now_ms()));
}

// The high watermark of a log that was restarted says nothing about its followers.
kafka::CopyReport::Partition PartitionCopy::report() {
    kafka::CopyReport::Partition report{
        .topic_id = x_plan.topic_id, .index = x_plan.source.index, .problem = x_problem};
    const auto found = led();
    if (!found) {
        return report;
    }
    replica::Partition& partition = **found;
    const log::PartitionLog& log = partition.log();
    report.end_offset = partition.high_watermark();
    // One topic must not keep the disk of a serving cluster full. A closed cluster can wait.
    if (x_plan.is_renamed() && x_lacks_room_since &&
        x_context.loop().now() - *x_lacks_room_since >
            room_wait_max(x_context.services.config.values().tier, log.config())) {
        report.end_offset = -1;
    } else if (partition.is_under_min() && !x_lacks_room_since) {
        report.problem = "fewer replicas are in sync than min.insync.replicas asks for";
    }
    if (x_job.size() > 0 || report.end_offset < log.log_end_offset() || !partition.is_stored()) {
        return report;
    }
    if (log.log_start_offset() < x_start) {
        (void)partition.delete_records_before(x_start);
    }
    const auto complete = partition.readable_at(log.log_end_offset());
    const auto has_start = [&](std::int32_t id) {
        return partition.follower_log_start(id) >= x_start;
    };
    report.is_done = log.log_end_offset() == 0 || std::ranges::count_if(complete, has_start) + 1 ==
                                                      std::ssize(partition.leadership().isr);
    return report;
}

}  // namespace millrace::broker::backup
