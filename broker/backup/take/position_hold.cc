#include "broker/backup/take/position_hold.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::backup {
namespace {

constexpr Duration kHoldLimitMax = 500ms;

}  // namespace

// The positions are read in the same turn, so that all of them precede the first release.
void PositionHold::hold(const kafka::HoldOrder& order) {
    end();
    replica::ReplicaSet& replicas = x_context.services.replicas;
    replicas.hold().begin();
    x_round = order.round;
    x_began = x_context.loop().now();
    const Duration limit = std::min<Duration>(1ms * order.limit_ms, kHoldLimitMax);
    x_timer = x_context.loop().run_after(limit, [this] {
        ++x_context.figures.expired_holds;
        end();
    });
    x_positions.clear();
    for (const replica::Partition* partition : replicas.all()) {
        if (!partition->leads() || partition->log().failed()) {
            continue;
        }
        const log::PartitionLog& log = partition->log();
        x_positions.push_back({.topic_id = log.topic_id().value_or(kafka::Uuid()),
                               .index = partition->id().partition.value(),
                               .leader_epoch = partition->leadership().leader_epoch,
                               .start_offset = log.log_start_offset(),
                               .end_offset = partition->knows_end() ? log.high_watermark() : -1});
        // A log may be about to go on behind the bucket, and a mirror to be cut.
        if (partition->check_leader(-1) != kafka::ErrorCode::none) {
            x_positions.back().end_offset = -1;
        }
    }
}

void PositionHold::end() {
    x_context.loop().cancel(std::exchange(x_timer, runtime::TimerId::none));
    if (replica::Hold& hold = x_context.services.replicas.hold(); hold.is_on()) {
        const Instant now = x_context.loop().now();
        x_context.figures.holds.add(now - x_began, now);
        hold.release();
    }
}

Status PositionHold::release(const kafka::HoldOrder& order) {
    if (order.round != x_round || !x_context.services.replicas.hold().is_on()) {
        return fail(Errc::timed_out,
                    fmt::format("the brokers did not all answer within {} ms", order.limit_ms));
    }
    end();
    return {};
}

Result<kafka::PositionReport> PositionHold::report(const kafka::HoldOrder& order) {
    if (order.round != std::exchange(x_round, 0)) {
        return fail(Errc::conflict, "another cut has begun");
    }
    kafka::PositionReport report{std::exchange(x_positions, {})};
    std::erase_if(report.positions,
                  [](const auto& position) { return position.topic_id.is_zero(); });
    for (archive::Position& position : report.positions) {
        const auto partition =
            x_context.led(position.topic_id, position.index, position.leader_epoch);
        position.needs_bucket = true;
        if (!partition) {
            continue;
        }
        const log::PartitionLog& log = (*partition)->log();
        position.log_bytes = static_cast<std::int64_t>(log.size_bytes());
        position.is_compacted =
            log.config().cleanup_compact || log.compaction_reach() > log.log_start_offset();
        position.needs_bucket = log.config().is_tiered() || log.has_remote_part();
        if (const auto point = x_context.tier.point_of(**partition)) {
            position.tier_epoch = point->committed.epoch;
            position.tier_number = point->has_loss ? -1 : point->committed.number;
        }
    }
    return report;
}

}  // namespace millrace::broker::backup
