#include "operator/reconcile/cluster/last_cut.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr std::int64_t kLastCutPatienceMillis = 60'000;
constexpr std::int64_t kSealLifeMillis = 600'000;  // after which brokers take writes again

std::int64_t seal_age(const api::SealStatus& seal, WallTime now) {
    const std::optional<WallTime> asked = api::parse_time(seal.asked_at);
    return asked ? std::abs(now.millis - asked->millis) : kSealLifeMillis;
}

void miss_last_cut(const ClusterInput& input, std::string_view why, ClusterPlan& plan) {
    api::BackupStatus& backup = plan.status.backup;
    if (input.backup && input.backup->complete_until) {
        backup.complete_until = to_iso8601(*input.backup->complete_until);
    }
    backup.seal.ticket.clear();
    backup.seal.outcome =
        fmt::format("the bucket has no last cut, so the backup may lack {}: {:.800}",
                    backup.complete_until.empty() ? "all records"
                                                  : "the records since " + backup.complete_until,
                    why);
    plan.actions.emplace_back(Announce{true, "LastCutFailed", backup.seal.outcome});
}

void await_last_cut(const ClusterInput& input, ClusterPlan& plan) {
    api::BackupStatus& backup = plan.status.backup;
    const std::optional<RestoreAnswer>& answer = input.answers.backup_action;
    const bool is_late = seal_age(backup.seal, input.environment.now) >= kLastCutPatienceMillis;
    if (answer && answer->ticket == 0 && answer->whole_cut) {
        backup.last_cut = answer->whole_cut;
        backup.last_time = to_iso8601(answer->cut_time);
        backup.complete_until = std::max(backup.complete_until, backup.last_time);
        backup.seal.ticket.clear();
        backup.seal.outcome =
            fmt::format("cut {} of the backup has all records", *answer->whole_cut);
    } else if (answer && answer->ticket == 0 && !answer->is_passing) {
        miss_last_cut(input, answer->refusal, plan);
    } else if (input.backup && !input.backup->knows_plans) {
        miss_last_cut(input, "the image of the brokers takes none", plan);
    } else if (std::ranges::none_of(input.pods, has_ready_server)) {
        miss_last_cut(input, "no broker is ready", plan);
    } else if (is_late && (answer || !input.backup)) {
        miss_last_cut(input,
                      answer && !answer->refusal.empty()
                          ? answer->refusal
                          : "the controller has not taken it within a minute",
                      plan);
    } else if (answer) {
        backup.seal.ticket = answer->ticket == 0 ? "" : std::to_string(answer->ticket);
    } else if (input.backup) {
        plan.requests.backup_action = kafka::BackupAction::seal;
        plan.requests.backup_ticket = parse_integer<std::int64_t>(backup.seal.ticket).value_or(0);
    }
}

}  // namespace

bool take_last_cut(const ClusterInput& input, ClusterPlan& plan) {
    api::SealStatus& seal = plan.status.backup.seal;
    const WallTime now = input.environment.now;
    const bool is_backed_up =
        input.cluster.spec.backup.is_set() || !plan.status.backup.checked_at.empty();
    if (!is_backed_up || awaits_restore(input.cluster) ||
        std::ranges::all_of(input.pods, &PodView::deleting)) {
        return true;
    }
    // The status has the seal before the brokers do, so that a withdrawn stop always lifts it.
    if (seal_age(seal, now) >= kSealLifeMillis) {
        seal = {.asked_at = to_iso8601(now)};
        return false;
    }
    if (seal.outcome.empty()) {
        await_last_cut(input, plan);
        return false;
    }
    // A long stop renews the seal. Partitions are offline by now, so that cut does not count.
    if (input.answers.backup_action) {
        seal.asked_at = input.answers.backup_action->is_passing ? seal.asked_at : to_iso8601(now);
    } else if (seal_age(seal, now) >= kSealLifeMillis / 2 && input.backup &&
               input.backup->knows_plans) {
        plan.requests.backup_action = kafka::BackupAction::seal;
    }
    return true;
}

void lift_seal(const ClusterInput& input, ClusterPlan& plan) {
    api::SealStatus& seal = plan.status.backup.seal;
    const std::optional<RestoreAnswer>& answer = input.answers.backup_action;
    if (seal.asked_at.empty()) {
        return;
    }
    if (input.pods.empty() || (input.backup && !input.backup->knows_plans) ||
        (answer && answer->refusal.empty()) ||
        seal_age(seal, input.environment.now) >= kSealLifeMillis + kLastCutPatienceMillis) {
        seal = {};
    } else if (!answer && input.backup) {
        plan.requests.backup_action = kafka::BackupAction::unseal;
    }
}

}  // namespace millrace::kube_operator::reconcile
