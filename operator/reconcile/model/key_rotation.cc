#include "operator/reconcile/model/key_rotation.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/reconcile/model/conditions.h"

namespace millrace::kube_operator::reconcile {

RotationDecision decide_rotation(const RotationProgress& progress, WallTime now) {
    // A kubelet takes up to two minutes to update a mounted Secret.
    constexpr std::int64_t kOlderImageMillis = 300'000;
    // No CA lasts longer, and a year of five digits could not be read back.
    constexpr std::int64_t kOverlapSecondsMax = kAuthorityDays * 86'400;

    // Nodes with certificates of an expired CA cannot answer, so nothing is waited for.
    if (progress.ca_has_expired) {
        return TakeNextStep{};
    }
    if (progress.outdated_secret) {
        return *progress.outdated_secret;
    }
    // Clients cannot be asked, so they get a fixed time from when all Secrets are up to date. It
    // begins again if overlapSeconds was lowered below the time that is left.
    if (progress.overlap_s) {
        const WallTime latest{now.millis +
                              std::min(*progress.overlap_s, kOverlapSecondsMax) * kMillisPerSecond};
        if (!progress.overlap_end || progress.overlap_end->millis > latest.millis) {
            return BeginOverlap{latest};
        }
    }
    if (!progress.outdated_nodes.empty()) {
        return RotationWait{kWaitingForNodes, progress.outdated_nodes};
    }
    const WallTime end{progress.overlap_end.value_or(now).millis +
                       (progress.has_older_image ? kOlderImageMillis : 0)};
    if (progress.overlap_s && end.millis > now.millis) {
        return RotationWait{
            kWaitingForClients,
            fmt::format("clients{} to read their Secrets again, until {}",
                        progress.has_older_image ? " and nodes of an older image" : "",
                        to_iso8601(end))};
    }
    return TakeNextStep{};
}

}  // namespace millrace::kube_operator::reconcile
