#include "broker/tier/format/head_rules.h"

#include <algorithm>

namespace millrace::broker::bucket {

Status take_over(Head& head, const Stamp& owner) {
    if (head.owner.epoch > owner.epoch) {
        return fail(Errc::conflict, "a later leader has taken over the remote part");
    }
    head.owner = owner;
    return {};
}

Status apply_commit(Head& head, const Commit& commit) {
    if (head.owner != commit.owner) {
        return fail(Errc::conflict, "another leader has taken over the remote part");
    }
    if (commit.manifest == nullptr && !have_all_returned(head, commit.replicas)) {
        return fail(Errc::conflict, "a replica needs the bucket again");
    }
    const Lineage nothing;
    const Lineage& current = commit.manifest != nullptr ? commit.manifest->current : nothing;
    head.committed = commit.stamp;
    head.has_manifest = commit.manifest != nullptr;
    head.url = commit.url;
    head.figures = figures_of(current);
    head.newest_millis = current.newest_millis();
    return {};
}

Status note_returned(Head& head, std::int32_t broker_id) {
    if (head.owner == Stamp()) {
        return fail(Errc::conflict, "the partition has left the bucket");
    }
    head.returned.insert(broker_id);
    return {};
}

bool have_all_returned(const Head& head, std::span<const std::int32_t> replicas) {
    return std::ranges::all_of(replicas,
                               [&](std::int32_t id) { return head.returned.contains(id); });
}

// The only replica may keep its leader epoch across a restart.
std::int64_t unchecked_start(const Head& head, const log::LeaderEpochs& epochs) {
    std::int64_t start = INT64_MAX;
    for (const auto& [epoch, offset] : epochs.entries()) {
        if (head.unchecked.epoch >= 0 && epoch >= head.unchecked.epoch) {
            start = std::min(start,
                             epoch == head.unchecked.epoch ? head.unchecked.start_offset : offset);
        }
    }
    return start;
}

bool fits_log(const Head& head, const log::LeaderEpochs& epochs, std::int64_t high_watermark) {
    return head.figures.segments > 0 && head.figures.end <= high_watermark &&
           head.figures.end <= unchecked_start(head, epochs) &&
           epochs.epoch_at(head.figures.end - 1) == head.figures.last_epoch;
}

// The latest manifest in the bucket descends from the last one that was committed. It is ahead of
// the head after a crash within a commit, and after a restore of the coordinators.
std::optional<Stamp> manifest_to_continue(const Head& head, const std::optional<Stamp>& latest) {
    if (latest && *latest > head.committed) {
        return latest;
    }
    return head.has_manifest ? std::optional(head.committed) : std::nullopt;
}

}  // namespace millrace::broker::bucket
