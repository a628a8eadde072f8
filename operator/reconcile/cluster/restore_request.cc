#include "operator/reconcile/cluster/restore_request.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "operator/reconcile/cluster/backup_settings.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/claim_marks.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kNoRequest = "true";

}  // namespace

std::string request_of(const api::RestoreFrom& from) {
    std::string text = from.source;
    if (from.cut) {
        text += fmt::format(" at cut {}", *from.cut);
    } else if (!from.time.empty()) {
        text += " at " + from.time;
    }
    if (std::vector<std::string> names = from.excluded_topics; !names.empty()) {
        std::ranges::sort(names);
        text += fmt::format(" without {} topics ({})", names.size(), attempt_of(names));
    }
    return text;
}

std::string recorded_request(const NodeKnowledge& known) {
    for (const auto& [name, claim] : known.claims) {
        const std::string mark =
            value_or(claim.marks, std::string(kAnnotationRestored), kNoRequest);
        if (mark != kNoRequest && !claim.is_drained && !claim.is_abandoned) {
            return mark.substr(0, api::kRestoreTextMax);
        }
    }
    return "";
}

void record_request(const api::RestoreStatus& restore, const NodeKnowledge& known,
                    const std::vector<resources::Node>& nodes, std::vector<Action>& actions) {
    if (restore.phase == api::RestorePhase::none || is_restore_pending(restore) ||
        is_restoring(restore)) {
        return;
    }
    for (const resources::Node& node : nodes) {
        set_mark(known, node, kAnnotationRestored,
                 restore.request.empty() ? kNoRequest : restore.request, actions);
    }
}

std::optional<api::Condition> ignored_restore(std::string_view kind, const api::RestoreFrom& from,
                                              const api::RestoreStatus& restore) {
    // Releases before 0.5.0 have recorded no request.
    const bool is_same = restore.request == request_of(from);
    const bool is_done =
        restore.phase == api::RestorePhase::ignored
            ? is_same
            : restore.source == from.source && (is_same || restore.request.empty());
    if (!from.is_set() || is_done || is_restore_pending(restore) || is_restoring(restore)) {
        return std::nullopt;
    }
    return condition(
        kRestoreIgnored, true, kRestoreIgnored,
        fmt::format(
            "spec.restoreFrom was not carried out, because the nodes have {}; to keep that "
            "data, remove the field; to restore, create a {} with another name, or delete "
            "this one with its claims and create it again",
            restore.request.empty() ? "started without it" : "the data of " + restore.request,
            kind));
}

}  // namespace millrace::kube_operator::reconcile
