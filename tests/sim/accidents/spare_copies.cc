#include "tests/sim/accidents/spare_copies.h"

#include <algorithm>

namespace millrace::sim {

namespace {

bool is_alone(const broker::replica::Partition& leader) {
    return std::ranges::count_if(leader.leadership().replicas,
                                 [&](std::int32_t id) { return leader.is_in_sync(id); }) < 2;
}

}  // namespace

void SpareCopies::look(const broker::replica::Partition& leader, bool is_victim) {
    Ends& ends = x_partitions[leader.id().to_string()];
    if (ends.topic_id != leader.log().topic_id()) {
        ends = {leader.log().topic_id()};
    }
    // A link may cut its mirror, and then copies other records to the same offsets.
    if (leader.log().config().mirror != broker::log::MirrorRole::none) {
        ends.committed = std::min(ends.committed, leader.log().log_end_offset());
        ends.spare = std::min(ends.spare, ends.committed);
    }
    const auto& replicas = leader.leadership().replicas;
    ends.needs_two = replicas.size() > 1 && leader.log().config().in_sync_min > 1;
    ends.committed = std::max(ends.committed, leader.high_watermark());
    if (!is_alone(leader) || (!is_victim && replicas.size() > 1)) {
        ends.spare = std::max(ends.spare, leader.high_watermark());
    }
}

std::int64_t SpareCopies::spare_end(const std::string& partition) const {
    const auto found = x_partitions.find(partition);
    return found == x_partitions.end() ? 0 : found->second.spare;
}

bool SpareCopies::covers(const std::string& partition) const {
    const auto found = x_partitions.find(partition);
    return found != x_partitions.end() && found->second.committed <= found->second.spare;
}

bool SpareCopies::covers_all() const {
    return std::ranges::all_of(x_partitions, [this](const auto& one) { return covers(one.first); });
}

bool SpareCopies::will_cover(const std::string& partition) const {
    return covers(partition) && x_partitions.at(partition).needs_two;
}

bool SpareCopies::has_lost_tail(const broker::replica::Partition& leader) const {
    const std::string name = leader.id().to_string();
    const std::int64_t end = spare_end(name);
    if (!is_alone(leader) || !covers(name) || leader.log().log_end_offset() <= end) {
        return false;
    }
    std::int64_t base_offset = 0;
    for (const auto& start : leader.log().segment_starts()) {
        base_offset = start.offset <= end ? start.offset : base_offset;
    }
    return std::ranges::any_of(leader.log().damage(), [&](const auto& damage) {
        return damage.segment_base_offset >= base_offset;
    });
}

}  // namespace millrace::sim
