#include "operator/reconcile/cluster/retention_hold.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/java_values.h"
#include "lib/base/json.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/claim_marks.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/resources/console.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;
using WantedBrokers = std::vector<Node*>;

constexpr const char* kByTakeOver = "TakeOver";
constexpr const char* kByRestore = "Restore";
constexpr const char* kByBrokers = "Brokers";

std::string known_to(const ClusterInput& input, const ClaimView& claim) {
    return input.cluster.metadata.uid + "/" + claim.uid;
}

// Why a claim has data that this KafkaCluster has not seen; empty if it has none.
// node: one of resources::per_claim.
std::string foreign_data_cause(const ClusterInput& input, const Node& node) {
    const api::ClusterNode* record = find_record(input.nodes, node.name());
    const bool has_served = record != nullptr && !record->status.served_hash.empty();
    const auto found = input.known.claims.find(resources::claim_name(node));
    if (found == input.known.claims.end()) {
        const bool gets_snapshot =
            !node.storage.claim.snapshot_name.empty() && node.claim_generation == 0 && !has_served;
        return gets_snapshot ? kByRestore : "";
    }
    const ClaimView& claim = found->second;
    if (claim.is_drained) {
        return "";
    }
    if (const std::string mark = mark_of(input.known, node, kAnnotationKnownTo); !mark.empty()) {
        return mark == known_to(input, claim) ? "" : kByRestore;
    }
    // The claim is new, or an earlier release has used it, which recorded the chroot on the first.
    Node first = node;
    first.volume_id = 0;
    const bool was_used = !mark_of(input.known, first, kAnnotationChroot).empty();
    if (!was_used && !has_served && !claim.taken_over_at.empty()) {
        return kByTakeOver;
    }
    if (!was_used && !claim.given.snapshot_name.empty()) {
        return kByRestore;
    }
    // The operator creates a ClusterNode before its claims.
    const bool has_data = was_used || has_served || record == nullptr;
    return has_data && std::ranges::count(input.cluster.status.used_ids, node.id) == 0 ? kByRestore
                                                                                       : "";
}

bool is_confirmed(const api::Metadata& cluster, const api::RetentionHoldStatus& hold) {
    const auto confirmed = cluster.annotations.find(std::string(api::kAnnotationConfirmRetention));
    return confirmed != cluster.annotations.end() && confirmed->second == hold.id;
}

bool is_backup_unconfirmed(const api::KafkaCluster& cluster) {
    return cluster.status.restore.phase == api::RestorePhase::unconfirmed;
}

struct ForeignData {
    std::string cause;       // of the first claim with foreign data; empty: there is none
    bool has_claim = false;  // one of these claims exists already
};

// A claim with foreign data is marked as known only while an unconfirmed hold is stored in the
// status, so that neither a crash of the operator nor an earlier confirmation loses the hold.
ForeignData examine_claims(const ClusterInput& input, const WantedBrokers& brokers,
                           ClusterPlan& plan) {
    const api::RetentionHoldStatus& stored = input.cluster.status.retention_hold;
    const bool is_stored = !stored.id.empty() && stored.cause != kByBrokers &&
                           !is_confirmed(input.cluster.metadata, stored);
    ForeignData found;
    for (const Node* broker : brokers) {
        for (const Node& node : resources::per_claim(*broker)) {
            const std::string cause = foreign_data_cause(input, node);
            const auto claim = input.known.claims.find(resources::claim_name(node));
            const bool exists = claim != input.known.claims.end();
            if (exists && (cause.empty() || is_stored)) {
                set_mark(input.known, node, kAnnotationKnownTo, known_to(input, claim->second),
                         plan.actions);
            }
            found.cause = found.cause.empty() ? cause : found.cause;
            found.has_claim = found.has_claim || (exists && !cause.empty());
        }
    }
    return found;
}

// Brokers read a value that is not valid as true.
bool says_hold(const std::optional<std::string>& value) {
    return value && java::parse_boolean(java::trim(*value)).value_or(true);
}

// What the brokers that serve say about the hold.
struct HoldView {
    std::map<std::int64_t, SettingLayers> layers;  // of the brokers that know the setting
    std::map<std::int64_t, HeldBytes> held;
    NodeIds unaware;  // their image does not know the setting
    bool has_answer = false;
    bool is_complete = true;

    bool any(std::optional<std::string> SettingLayers::* layer, bool holds) const {
        return std::ranges::any_of(layers, [&](const auto& one) {
            return one.second.*layer && says_hold(one.second.*layer) == holds;
        });
    }
    bool is_held() const { return !held.empty() || any(&SettingLayers::for_all, true); }
};

HoldView view_hold(const ClusterInput& input, const WantedBrokers& brokers) {
    HoldView view;
    for (const Node* node : brokers) {
        const PodView* pod = find_pod(input.pods, node->name());
        const auto report = std::ranges::find(input.reports, node->id, &BrokerReport::broker_id);
        // A broker that is starting knows only its file.
        const bool has_report = pod != nullptr && serves(*pod) && report != input.reports.end();
        if (has_report && report->held) {
            view.held[node->id] = *report->held;
        }
        const auto settings = input.settings.find(node->id);
        if (!has_report || settings == input.settings.end()) {
            view.is_complete = false;
            continue;
        }
        view.has_answer = true;
        const auto found = settings->second.find(kRetentionHoldKey);
        if (found == settings->second.end() || found->second.type != SettingType::boolean) {
            view.unaware.push_back(node->id);
        } else {
            view.layers[node->id] = found->second;
        }
    }
    return view;
}

// Undoes whatever switches the hold off. is_own: the operator has begun the hold.
void enforce_hold(const HoldView& view, bool is_own, ClusterPlan& plan) {
    for (const auto& [id, layers] : view.layers) {
        const bool lacks_default = is_own && !says_hold(layers.for_all);
        const bool is_exempt =
            layers.own && !says_hold(layers.own) && (is_own || says_hold(layers.for_all));
        if (lacks_default) {
            plan.requests.defaults[kRetentionHoldKey] = "true";
        }
        if (is_exempt) {
            plan.requests.hold_resets.push_back(id);
        }
        if (is_exempt || (lacks_default && layers.for_all && !layers.own)) {
            plan.actions.emplace_back(Announce{
                true, "RetentionHoldRestored",
                fmt::format("An override of {} had switched the hold off on broker {}, so records "
                            "may have been deleted. The hold is in force again.",
                            kRetentionHoldKey, id)});
        }
    }
}

// Returns whether the hold has ended on the brokers. No broker gets an override of its own, which
// would hide a cluster default that the brokers set later.
bool release_hold(const HoldView& view, ClusterPlan& plan) {
    const bool may_have_file = !view.is_complete || view.any(&SettingLayers::file, true);
    bool has_ended = view.has_answer && view.held.empty();
    for (const auto& [id, layers] : view.layers) {
        if (says_hold(layers.for_all) || (may_have_file && !layers.for_all)) {
            plan.requests.defaults[kRetentionHoldKey] =
                may_have_file ? std::optional<std::string>("false") : std::nullopt;
            has_ended = false;
        }
        if (layers.own) {
            plan.requests.hold_resets.push_back(id);
            has_ended = false;
        }
    }
    return has_ended;
}

void add_up_held_bytes(const HoldView& view, std::size_t brokers, api::RetentionHoldStatus& hold) {
    hold.is_partial = false;
    const auto total = [&](std::optional<std::int64_t> HeldBytes::* figure) {
        std::optional<std::int64_t> sum;
        std::size_t counted = 0;
        for (const auto& [id, bytes] : view.held) {
            if (bytes.*figure) {
                sum = sum.value_or(0) + *(bytes.*figure);
                ++counted;
            }
        }
        hold.is_partial = hold.is_partial || (sum && counted < brokers);
        return sum;
    };
    hold.retention_bytes = total(&HeldBytes::retention);
    hold.compaction_bytes = total(&HeldBytes::compaction);
}

std::string confirm_command(const api::Metadata& cluster, const api::RetentionHoldStatus& hold) {
    return fmt::format("kubectl annotate -n {} kafkacluster {} --overwrite {}={}",
                       cluster.namespace_name, cluster.name, api::kAnnotationConfirmRetention,
                       hold.id);
}

api::Condition hold_condition(const ClusterInput& input, const HoldView& view,
                              const api::RetentionHoldStatus& hold) {
    const bool is_from_backup = hold.cause == kByBrokers && is_backup_unconfirmed(input.cluster);
    const std::string command = confirm_command(input.cluster.metadata, hold) +
                                (is_from_backup ? ", or set spec.restoreFrom.confirmedFor to " +
                                                      input.cluster.status.cluster_id
                                                : "");
    const std::string_view occasion = hold.cause == kByTakeOver ? "after a take-over"
                                      : hold.cause == kByRestore || is_from_backup
                                          ? "after a restore"
                                          : "by the brokers' setting millrace.retention.hold";
    if (!view.unaware.empty()) {
        return condition(kRetentionHeld, false, "HoldUnsupported",
                         fmt::format("retention and compaction should be held {}, but the image of "
                                     "broker {} ignores the hold; set a newer spec.image, or check "
                                     "the retention settings and run: {}",
                                     occasion, view.unaware.front(), command));
    }
    const auto amount = [&hold](const std::optional<std::int64_t>& bytes) {
        return bytes ? fmt::format("{}{} bytes", hold.is_partial ? "at least " : "", *bytes)
                     : "a number of bytes that is not known yet";
    };
    return condition(
        kRetentionHeld, true, "AwaitingConfirmation",
        fmt::format("retention and compaction are held {}; retention would delete {}, and "
                    "compaction would process {}{}; check the retention settings, then run: {}",
                    occasion, amount(hold.retention_bytes), amount(hold.compaction_bytes),
                    hold.is_partial ? " (not every broker is counted)" : "", command));
}

// The resource version differs for each hold of a resource, and the UID for each resource.
std::string new_hold_id(const api::Metadata& cluster) {
    constexpr std::size_t kDigits = 8;
    const std::string hash =
        Node{.arguments = {cluster.uid, cluster.resource_version}}.settings_hash();
    // YAML would read an ID without the letters as a number.
    return "hold-" + hash.substr(hash.size() - kDigits);
}

void await_confirmation(const ClusterInput& input, const WantedBrokers& brokers,
                        const HoldView& view, ClusterPlan& plan) {
    const bool is_own = plan.status.retention_hold.cause != kByBrokers;
    for (Node* node : brokers) {
        node->holds_retention = is_own;
    }
    enforce_hold(view, is_own, plan);
    // Somebody has deleted the default, which uncovers the files of a hold that was confirmed.
    if (!is_own && view.any(&SettingLayers::file, true) &&
        !view.any(&SettingLayers::for_all, true) && !view.any(&SettingLayers::for_all, false)) {
        plan.requests.defaults[kRetentionHoldKey] = "false";
    }
    add_up_held_bytes(view, brokers.size(), plan.status.retention_hold);
    stamp(plan.status.conditions, hold_condition(input, view, plan.status.retention_hold),
          input.cluster.metadata.generation, input.environment.now);
}

void end_hold(ClusterPlan& plan, std::string reason, std::string message) {
    plan.status.retention_hold = {};
    withdraw(plan.status.conditions, kRetentionHeld);
    plan.actions.emplace_back(Announce{false, std::move(reason), std::move(message)});
}

void decide_hold(const ClusterInput& input, const WantedBrokers& brokers, ClusterPlan& plan) {
    const api::Metadata& cluster = input.cluster.metadata;
    const HoldView view = view_hold(input, brokers);
    const auto [cause, has_claim] = examine_claims(input, brokers, plan);
    api::RetentionHoldStatus& hold = plan.status.retention_hold;
    if (!cause.empty() && (hold.id.empty() || hold.cause == kByBrokers ||
                           (has_claim && is_confirmed(cluster, hold)))) {
        hold = {.id = new_hold_id(cluster), .cause = cause};
    } else if (hold.id.empty() && view.is_held() && !awaits_restore(input.cluster)) {
        hold = {.id = new_hold_id(cluster), .cause = kByBrokers};
    }
    if (hold.id.empty()) {
        if (view.is_complete && view.any(&SettingLayers::for_all, false) &&
            !view.any(&SettingLayers::file, true)) {
            plan.requests.defaults[kRetentionHoldKey] = std::nullopt;
        }
        return;
    }
    // The confirmation of a restore from a backup ends the hold, and plan_restore() sends it.
    if (!is_confirmed(cluster, hold) || is_backup_unconfirmed(input.cluster) ||
        is_restoring(input.cluster.status.restore)) {
        if (hold.cause == kByBrokers && view.has_answer && !view.is_held()) {
            end_hold(plan, "RetentionResumed", "The hold was ended on the brokers.");
        } else {
            await_confirmation(input, brokers, view, plan);
        }
    } else if (release_hold(view, plan) && cause.empty()) {
        end_hold(plan, "RetentionConfirmed", "Retention and compaction go on.");
    } else {
        stamp(plan.status.conditions,
              condition(kRetentionHeld, true, "Releasing",
                        "the hold is confirmed; waiting for the brokers to end it"),
              cluster.generation, input.environment.now);
    }
}

}  // namespace

void plan_retention_hold(const ClusterInput& input, std::vector<PoolNodes>& pools,
                         ClusterPlan& plan) {
    WantedBrokers brokers;
    for (PoolNodes& pool : pools) {
        for (Node& node : pool.nodes) {
            brokers.push_back(&node);
        }
    }
    decide_hold(input, brokers, plan);
    for (const Node* node : brokers) {
        if (node->holds_retention && find_pod(input.pods, node->name()) == nullptr) {
            plan.held_starts.push_back(node->id);
        }
    }
}

void defer_held_starts(const ClusterInput& input, std::string_view obstacle, ClusterPlan& plan) {
    // A hold applies to all brokers.
    const std::string console = resources::console_name(input.cluster.metadata.name);
    std::set<std::string> deferred;
    std::erase_if(plan.actions, [&](const Action& action) {
        if (const auto* news = std::get_if<Announce>(&action)) {
            return deferred.contains(news->node);
        }
        const auto* apply = std::get_if<ApplyObject>(&action);
        if (apply == nullptr || apply->node.empty() || apply->node == console ||
            find_pod(input.pods, apply->node) != nullptr ||
            json_or_null(apply->json)["kind"] != "Pod") {
            return false;
        }
        deferred.insert(apply->node);
        return true;
    });
    for (api::Condition& held : plan.status.conditions) {
        if (held.type == kRetentionHeld) {
            held.message = fmt::format(
                "no broker is started until the operator has checked that no stored override "
                "switches the hold off, but {}; correct that, or start the brokers without the "
                "hold by running: {}",
                obstacle, confirm_command(input.cluster.metadata, plan.status.retention_hold));
        }
    }
}

}  // namespace millrace::kube_operator::reconcile
