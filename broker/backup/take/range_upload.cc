#include "broker/backup/take/range_upload.h"

#include <fmt/format.h>

#include "broker/backup/format/image_reader.h"
#include "broker/backup/take/piece_writer.h"
#include "broker/link/partition/mirror_record.h"

namespace millrace::broker::backup {
namespace {

using archive::UploadOrder;
using archive::UploadResult;

constexpr std::int64_t kCleanerLimitMillis = 300'000;
constexpr const char* kTierLoss =
    ", and tiered storage has lost some of them. The backup takes no new records there until you "
    "restore the lost object, or delete the records up to the next one";

std::int64_t horizon_of(const log::PartitionLog& log) {
    return std::min(std::max(log.compaction_reach(), log.compactions().highest_end),
                    log.high_watermark());
}

bool may_be_compacted(const log::PartitionLog& log) {
    return log.config().cleanup_compact || horizon_of(log) > 0 ||
           log.config().mirror != log::MirrorRole::none;
}

// Whether the log has the epoch of the last uploaded record at its offset. Deleted records that a
// crash has brought back have no known epoch, so only their checksum is compared, unless the log is
// compacted there.
bool note_divergence(const log::PartitionLog& log, const UploadOrder& order, UploadResult& result) {
    const std::int32_t epoch = log.epochs().epoch_at(order.from - 1);
    const bool is_compacted = order.from <= horizon_of(log);
    if (!order.has_last_epoch || order.from <= log.log_start_offset() ||
        (order.from <= log.high_watermark() &&
         (epoch == order.last_epoch || (epoch < 0 && !is_compacted)))) {
        return false;
    }
    const log::EpochEnd end = log.epochs().end_of(order.last_epoch, log.log_end_offset());
    // A replica that has copied a compacted log notes each epoch at the first batch that was left.
    // A later batch of the same epoch shows that the logs are equal up to there (KIP-101). A link
    // may use an epoch twice, so the gap makes the controller upload the log again.
    const std::int32_t shared_epoch = log.epochs().epoch_at(end.end_offset - 1);
    if (is_compacted && epoch < order.last_epoch && shared_epoch == order.last_epoch) {
        result.has_gaps = true;
        return false;
    }
    result.is_diverged = true;
    result.common_epoch = end.epoch < 0 ? log.epochs().latest() : end.epoch;
    // A log with only later epochs has nothing in common, wherever the first of them begins.
    const std::int64_t epoch_end = end.epoch < 0      ? INT64_MAX
                                   : shared_epoch < 0 ? 0
                                                      : end.end_offset;
    result.common_end = std::min({epoch_end, log.high_watermark(), order.from - 1});
    return true;
}

// A link may have cut the log, and copied other records with the same offsets and epoch. Its leader's
// epoch is then far above theirs, and has risen. So an end that cannot be compared is reported as a
// gap, after which the controller keeps nothing that another leader has read.
bool may_be_refilled(const UploadOrder& order) {
    return order.has_last_epoch && order.leader_epoch - mirror::kEpochLead / 2 >= order.last_epoch;
}

class RangeUpload {
 public:
    RangeUpload(BackupContext& context, PieceWriter& writer, const UploadOrder& order,
                Instant deadline)
        : x_context(context), x_writer(writer), x_order(order), x_deadline(deadline) {}

    Job<UploadResult> run();

 private:
    Result<replica::Partition*> led() const {
        return x_context.led(x_order.topic_id, x_order.index, x_order.leader_epoch);
    }
    Status pass_tiered(const replica::Partition& partition);
    Job<> compare_tiered();
    Job<Chunk> read_next();
    Job<> prove_last_record();
    Job<> upload_chunks();
    void limit_cleaner(log::PartitionLog& log, const log::CompactionWatch::Limit& before) const;

    BackupContext& x_context;
    PieceWriter& x_writer;
    const UploadOrder& x_order;
    Instant x_deadline;
    bool x_has_tier_loss = false;
    UploadResult x_result{.reached = x_order.from};
};

// What tiered storage has uploaded is not uploaded again.
Status RangeUpload::pass_tiered(const replica::Partition& partition) {
    const log::PartitionLog& log = partition.log();
    const auto point = x_context.tier.point_of(partition);
    if (!point) {
        const bool may_have_uploads = log.config().is_tiered() && !x_order.has_last_epoch &&
                                      x_context.services.features.has(kafka::Feature::tier) &&
                                      x_order.from < log.ends().active_segment;
        return may_have_uploads ? fail(Errc::busy, "its leader has not read its manifest yet")
                                : Status();
    }
    // The records then come from the disk, or the cut says that it lacks them.
    x_has_tier_loss = point->has_loss;
    x_result.is_diverged =
        point->has_loss && x_order.has_tiered && x_order.to != archive::kOnlyCompare;
    const bool is_usable = point->figures.segments > 0 &&
                           point->figures.start <= x_order.start_offset &&
                           (log.config().is_tiered() || log.has_remote_part());
    x_result.has_tier = true;
    x_result.tier = {point->committed.epoch,
                     point->committed.number,
                     static_cast<std::int64_t>(point->committed.nonce),
                     point->has_manifest,
                     is_usable ? point->figures.end : 0,
                     point->figures.last_epoch};
    x_result.reached = std::max(x_result.reached, x_result.tier.end_offset);
    return {};
}

// Tiered segments replace the pieces, but before version 0.9.1 a lone broker with another disk wrote
// other records in the same epoch. The cleaner's limit tells if the last piece was read since this log
// was opened.
Job<> RangeUpload::compare_tiered() {
    log::PartitionLog& log = CO_TRY(led())->log();
    const std::int64_t end = x_order.from;
    if (!x_order.has_last_crc || x_result.tier.end_offset < end || may_be_compacted(log) ||
        log.compactions().limit.end_offset == end) {
        co_return {};
    }
    const auto image = std::make_shared<archive::Image>();
    image->end_offset = image->uploaded_end = end;
    image->tier = x_result.tier;
    const archive::Backup backup = CO_TRY(x_context.backup_of(x_context.services.cluster_id));
    archive::ImageReader reader(backup, {x_order.topic_id, x_order.index}, image, end - 1);
    const auto batch = co_await reader.next();
    if (!batch) {
        co_return archive::is_damage(batch.error()) ? Status() : fail(batch.error());
    }
    if (const auto header = log::parse_batch_header(batch->view());
        !header || header->crc != x_order.last_crc) {
        x_result.is_diverged = true;
        x_result.common_epoch = INT32_MAX;
        x_result.common_end = end - 1;
    }
    co_return {};
}

Job<Chunk> RangeUpload::read_next() {
    log::PartitionLog& log = CO_TRY(led())->log();
    const bool is_first = x_result.reached == x_order.from;
    if (x_result.reached < std::min(log.ends().first_segment, x_order.to)) {
        co_return fail(
            Errc::not_found,
            fmt::format("the records below offset {} left the disk{}", log.ends().first_segment,
                        x_has_tier_loss ? kTierLoss : " before their upload"));
    }
    auto chunk = co_await read_chunk(
        log, {.offset = x_result.reached,
              .end_offset = std::max(x_order.to, x_result.reached),
              .last_crc =
                  is_first && x_order.has_last_crc ? std::optional(x_order.last_crc) : std::nullopt,
              .continues = is_first && x_order.has_last_epoch,
              .may_be_compacted = may_be_compacted(log)});
    CO_TRY(led());
    co_return chunk;
}

// The absence of a difference is no proof, since retention or the cleaner may have removed it.
Job<> RangeUpload::prove_last_record() {
    const log::PartitionLog& log = CO_TRY(led())->log();
    bool has_record = x_order.has_last_epoch && x_order.from > log.log_start_offset() &&
                      log.epochs().epoch_at(x_order.from - 1) == x_order.last_epoch;
    if (has_record && x_result.reached == x_order.from) {
        const Chunk chunk = CO_TRY(co_await read_next());
        has_record = !chunk.is_diverged && !chunk.is_uncompared;
    }
    x_result.common_end = has_record ? x_order.from : 0;
    co_return {};
}

// Returns only the errors of the store.
Job<> RangeUpload::upload_chunks() {
    using enum PieceWriter::Place;
    for (bool compares =
             may_be_refilled(x_order) && x_order.has_last_crc && x_result.reached == x_order.from;
         compares || x_result.reached < x_order.to; compares = false) {
        const auto chunk = co_await read_next();
        if (!chunk || chunk->is_diverged) {
            x_result.problem = chunk ? "" : chunk.error().message;
            x_result.is_diverged = chunk.has_value();
            x_result.common_epoch = INT32_MAX;
            x_result.common_end = x_order.from - 1;
            break;
        }
        const bool is_large = chunk->batches.size() >= archive::kLargePieceBytes ||
                              chunk->end_offset < x_order.to || !x_result.pieces.empty();
        if (!chunk->batches.empty()) {
            const auto place = is_large ? alone : x_order.is_shared ? with_any : with_its_topic;
            x_result.pieces.push_back(
                CO_TRY(co_await x_writer.add(x_order.topic_id, x_result.reached, *chunk, place)));
        }
        x_result.reached = chunk->end_offset;
        x_result.has_gaps |= chunk->has_gaps || (compares && chunk->is_uncompared);
        if (x_context.loop().now() >= x_deadline) {
            break;
        }
    }
    co_return {};
}

// A compaction between two reads of a range would make the first one useless.
void RangeUpload::limit_cleaner(log::PartitionLog& log,
                                const log::CompactionWatch::Limit& before) const {
    const bool is_finished = x_result.reached >= x_order.to && !x_order.stops_cleaner;
    const std::int64_t earlier = before.end_offset == log::kNoLimit ? 0 : before.end_offset;
    const std::int64_t end = x_order.is_rewrite ? std::max(x_order.to, earlier) : x_order.to;
    log.compactions().limit =
        x_result.problem.empty()
            ? log::CompactionWatch::Limit{is_finished ? end : 0,
                                          x_context.now_ms() + kCleanerLimitMillis}
            : before;
}

Job<UploadResult> RangeUpload::run() {
    auto partition = led();
    if (!partition) {
        co_return UploadResult{.problem = partition.error().message};
    }
    if (note_divergence((*partition)->log(), x_order, x_result)) {
        co_return x_result;
    }
    if (const Status passed = x_order.is_rewrite ? Status() : pass_tiered(**partition); !passed) {
        co_return UploadResult{.problem = passed.error().message};
    }
    CO_TRY(co_await compare_tiered());
    partition = led();
    if (!partition) {
        co_return UploadResult{.problem = partition.error().message};
    }
    if (x_result.is_diverged) {
        co_return x_result;
    }
    if (x_order.to == archive::kOnlyCompare) {
        const Status compared = co_await prove_last_record();
        co_return compared ? x_result : UploadResult{.problem = compared.error().message};
    }
    const auto before = std::exchange((*partition)->log().compactions().limit,
                                      {0, x_context.now_ms() + kCleanerLimitMillis});
    const Status stored = co_await upload_chunks();
    if (const auto after = led(); after && stored) {
        log::PartitionLog& log = (*after)->log();
        limit_cleaner(log, before);
        // The log no longer has the tiered segments with which the image ends.
        x_result.has_gaps |=
            may_be_refilled(x_order) && !x_order.has_last_crc &&
            x_result.tier.end_offset < x_order.from &&
            (x_result.has_tier || !(log.config().is_tiered() || log.has_remote_part()));
        x_result.horizon = horizon_of(log);
        x_result.read_by = {
            x_order.leader_epoch,
            archive::compaction_count(log.compactions().begun, x_context.loop().random())};
    } else if (after) {
        (*after)->log().compactions().limit = before;
    } else {
        x_result.problem = after.error().message;
    }
    CO_TRY(stored);
    co_return std::move(x_result);
}

}  // namespace

Job<kafka::UploadResults> upload_ranges(BackupContext& context, archive::Backup backup,
                                        kafka::UploadOrders orders) {
    const Instant deadline = context.loop().now() + 1ms * orders.time_ms;
    PieceWriter writer(context, std::move(backup), orders.birth);
    kafka::UploadResults all;
    for (const UploadOrder& order : orders.orders) {
        RangeUpload upload(context, writer, order, deadline);
        all.results.push_back(CO_TRY(co_await upload.run()));
        if (context.loop().now() >= deadline) {
            break;
        }
    }
    CO_TRY(co_await writer.finish());
    co_return all;
}

}  // namespace millrace::broker::backup
