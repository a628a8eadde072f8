#include "operator/reconcile/topics/plan_rebalance.h"

#include <fmt/format.h>

#include <cmath>

#include "lib/base/collections.h"
#include "lib/rebalance/upkeep.h"
#include "operator/reconcile/cluster/balancing.h"
#include "operator/reconcile/cluster/scaling.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"

namespace millrace::kube_operator::reconcile {
namespace {

using rebalance::BrokerIds;
using rebalance::bytes_text;
using rebalance::Mode;

constexpr std::size_t kMessageMax = 800;
constexpr const char* kRestricted = "excludedTopics or maxBytes has changed";

Mode mode_of(const api::RebalanceSpec& spec) {
    if (spec.brokers.empty()) {
        return spec.mode == "Leaders" ? Mode::leaders : Mode::full;
    }
    return spec.mode == "AddBrokers" ? Mode::add : Mode::remove;
}

std::string blocked_text(std::vector<std::string> blocked) {
    constexpr std::size_t kNamed = 5;
    const std::size_t count = blocked.size();
    blocked.resize(std::min(count, kNamed));
    return count == 0 ? ""
                      : fmt::format("{} partitions cannot move: {}{}", count,
                                    fmt::join(blocked, "; "), count > kNamed ? "; ..." : "")
                            .substr(0, kMessageMax);
}

std::vector<api::BrokerLoad> loads_of(const rebalance::BrokerFigures& brokers, bool has_traffic) {
    const auto percent = [](double share) -> std::int64_t { return std::llround(100 * share); };
    const auto rate = [&](std::int64_t one) {
        return has_traffic ? std::optional(one) : std::nullopt;
    };
    std::vector<api::BrokerLoad> loads;
    for (const auto& [id, one] : brokers) {
        loads.push_back({id, one.replicas, one.leaders, one.bytes, rate(one.bytes_in),
                         rate(one.bytes_out), one.busy.transform(percent),
                         one.fill.transform(percent)});
    }
    return loads;
}

bool is_approved(const api::RebalanceSpec& spec, const api::Proposal& proposal) {
    return spec.approval == "Auto" || spec.approved_revision == proposal.revision;
}

bool is_stopped(const api::Rebalance& resource) {
    return resource.spec.action == "Stop" || resource.metadata.deleting();
}

bool changes_replicas(const api::RebalanceSpec& spec) {
    return spec.mode == "Replicas";
}

// "40 s", "12 min", "3 h"
std::string duration_text(std::int64_t seconds) {
    constexpr std::int64_t kMinute = 60;
    constexpr std::int64_t kHour = 3600;
    return seconds < 2 * kMinute ? fmt::format("{} s", seconds)
           : seconds < 2 * kHour ? fmt::format("{} min", seconds / kMinute)
                                 : fmt::format("{} h", seconds / kHour);
}

// Estimates the time left by the speed since the moves began, or since their throttle changed.
void estimate(const api::RebalanceProgress& before, api::RebalanceProgress& progress,
              WallTime now) {
    constexpr double kLongestSeconds = 1e9;
    const std::optional<WallTime> since = api::parse_time(before.measured_since);
    const bool goes_on = since && before.throttle == progress.throttle;
    progress.measured_since = goes_on ? before.measured_since : to_iso8601(now);
    progress.measured_from = goes_on ? before.measured_from : progress.bytes_left;
    const auto copied = static_cast<double>(progress.measured_from - progress.bytes_left);
    if (copied > 0 && progress.bytes_left > 0) {
        const double seconds =
            static_cast<double>(now.millis - since->millis) / double{kMillisPerSecond};
        progress.seconds_left = static_cast<std::int64_t>(std::clamp(
            seconds * static_cast<double>(progress.bytes_left) / copied, 1.0, kLongestSeconds));
    }
}

// The next status of one Rebalance.
class Transition {
 public:
    // ahead: the name of another Rebalance that goes first; empty: none.
    Transition(const RebalanceInput& input, const api::Rebalance& resource, std::string ahead)
        : x_input(input),
          x_resource(resource),
          x_spec(resource.spec),
          x_status(resource.status),
          x_ahead(std::move(ahead)) {}

    api::RebalanceStatus run(rebalance::Changes& changes) {
        x_status.observed_generation = x_resource.metadata.generation;
        if (x_status.phase == "Completed") {
            complete();
        } else if (x_status.phase == "Executing") {
            execute(changes);
        } else if (is_stopped(x_resource)) {
            enter_stopped();
        } else if (x_status.proposal.moves.empty()) {
            propose();
        } else {
            begin();
        }
        return std::move(x_status);
    }

 private:
    void enter(const std::string& phase, const std::string& message) {
        x_status.phase = phase;
        stamp(x_status.conditions,
              condition("Ready", phase == "Completed", phase, message.substr(0, kMessageMax)),
              x_status.observed_generation, x_input.now);
        mark_progress(x_status.conditions, x_status.observed_generation, x_input.now);
    }
    void enter_stopped() {
        x_status.progress.seconds_left.reset();
        x_status.progress.measured_since.clear();
        enter("Stopped", "stopped; spec.action Run resumes");
    }
    void complete() {
        const std::string& blocked = x_status.proposal.blocked;
        enter("Completed", blocked.empty() ? "nothing is left to move" : blocked);
    }
    void plan_again(const std::string& why) {
        x_status.proposal = {.revision = x_status.proposal.revision};
        x_status.progress = {};
        enter("Planning", why);
    }

    // The brokers that are to hold no replica: its own, or those of the cluster's drain.
    BrokerIds leaving() const {
        for (const api::Rebalance& other : x_input.rebalances) {
            if (changes_replicas(x_spec) && other.metadata.name == drain_name(x_spec.cluster)) {
                return broker_ids(other.spec.brokers);
            }
        }
        return mode_of(x_spec) == Mode::remove ? broker_ids(x_spec.brokers) : BrokerIds();
    }

    rebalance::Restrictions restrictions() const {
        return {x_spec.excluded_topics, x_spec.bytes_max};
    }

    // Whether the spec has changed and forbids what the proposal would do.
    bool breaks_restrictions() const {
        const rebalance::Restrictions wanted = restrictions();
        const api::Proposal& proposal = x_status.proposal;
        return proposal.bytes > wanted.bytes_max.value_or(INT64_MAX) ||
               std::ranges::any_of(proposal.moves, [&wanted](const api::PartitionMove& move) {
                   return wanted.excludes(move.topic);
               });
    }

    Result<rebalance::Plan> make_plan() const {
        if (const std::string why = obstacle(); !why.empty()) {
            return fail(Errc::busy, why);
        }
        if (x_spec.mode == "Disks") {
            return plan_directories(*x_input.snapshot, restrictions());
        }
        rebalance::Restrictions allowed = restrictions();
        if (is_balance_run(x_resource)) {
            // In doubt, only leaders and hard goals cause moves.
            allowed.resting = x_input.resting && load_doubt(*x_input.snapshot).empty()
                                  ? *x_input.resting
                                  : key_set(x_input.snapshot->partitions);
        }
        return changes_replicas(x_spec)
                   ? plan_replicas(*x_input.snapshot, x_spec.topic,
                                   static_cast<std::size_t>(x_spec.replicas.value_or(1)), leaving())
                   : rebalance::plan(*x_input.snapshot, mode_of(x_spec), broker_ids(x_spec.brokers),
                                     allowed);
    }

    // Why it can neither plan nor begin; empty: it can. A plan made without one of the brokers would leave that one out.
    std::string obstacle() const {
        if (!x_ahead.empty()) {
            return "waiting for Rebalance " + x_ahead;
        }
        if (!x_input.snapshot) {
            return x_input.snapshot.error().message;
        }
        return yields_to_volume_drain() ? "waiting for the drain of a volume" : absent_broker();
    }

    // Each would move back the logs that the other has moved.
    bool yields_to_volume_drain() const {
        return x_spec.mode == "Disks" && x_input.is_draining_volumes;
    }

    // Says which broker that stays is not registered; empty: all are.
    std::string absent_broker() const {
        for (const std::int32_t id : broker_ids(x_input.brokers)) {
            if (!x_input.snapshot->brokers.contains(id) && !rebalance::contains(leaving(), id)) {
                return fmt::format("waiting for broker {}", id);
            }
        }
        return "";
    }

    void propose() {
        Result<rebalance::Plan> plan = make_plan();
        if (!plan) {
            enter("Planning", plan.error().message);
            return;
        }
        api::Proposal& proposal = x_status.proposal;
        proposal = {.revision = proposal.revision,
                    .blocked = blocked_text(std::move(plan->blocked))};
        if (plan->moves.empty() && !proposal.blocked.empty() &&
            (mode_of(x_spec) == Mode::remove || changes_replicas(x_spec))) {
            enter("Blocked", proposal.blocked);
            return;
        }
        ++proposal.revision;
        proposal.before = plan->before;
        proposal.after = plan->after;
        const bool has_traffic = x_input.snapshot->has_traffic;
        proposal.load = x_input.snapshot->is_measured ? "Measured"
                        : has_traffic                 ? "Estimated"
                                                      : "Unknown";
        proposal.load_problem = x_input.snapshot->load_problem.substr(0, kMessageMax);
        proposal.brokers_before = loads_of(plan->brokers_before, has_traffic);
        proposal.brokers_after = loads_of(plan->brokers_after, has_traffic);
        proposal.is_partial = std::ssize(plan->moves) > api::kProposalMovesMax;
        plan->moves.resize(std::min<std::size_t>(plan->moves.size(), api::kProposalMovesMax));
        for (const rebalance::Move& move : plan->moves) {
            proposal.moves.push_back({move.partition.topic, move.partition.partition.value(),
                                      NodeIds(move.from.begin(), move.from.end()),
                                      NodeIds(move.to.begin(), move.to.end()), move.directory});
        }
        proposal.bytes = next_step(*x_input.snapshot, plan->moves, {}, 0).bytes_left;
        x_status.progress = {.moves = fmt::format("0/{}", proposal.moves.size()),
                             .bytes_left = proposal.bytes};
        proposal.moves.empty() ? complete() : begin();
    }

    void begin() {
        const api::Proposal& proposal = x_status.proposal;
        const std::string size =
            fmt::format("{} moves, {} to copy", proposal.moves.size(), bytes_text(proposal.bytes));
        if (breaks_restrictions()) {
            plan_again(kRestricted);
        } else if (!is_approved(x_spec, proposal)) {
            enter("Proposed",
                  fmt::format("{}; set spec.approvedRevision to {}", size, proposal.revision));
        } else if (const std::string why = obstacle(); !why.empty()) {
            enter("Proposed", why);
        } else if (lacks_room(*x_input.snapshot, moves_of(proposal))) {
            plan_again("the disks no longer have room for the proposal");
        } else {
            enter("Executing", size);
        }
    }

    // Why the plan is given up; empty: it is not.
    std::string invalidation(const std::vector<rebalance::Move>& moves) const {
        const BrokerIds existing = broker_ids(x_input.brokers);
        const BrokerIds drained = leaving();
        for (const rebalance::Move& move : moves) {
            for (const std::int32_t id : move.to) {
                // The drain of a lost broker waits for a change of replicas, and keeps the ClusterNode.
                if (!x_input.snapshot->brokers.contains(id) &&
                    (!rebalance::contains(existing, id) || rebalance::contains(drained, id))) {
                    return fmt::format("broker {} of the plan was removed", id);
                }
            }
        }
        if (yields_to_volume_drain()) {
            return "interrupted by the drain of a volume";
        }
        if (breaks_restrictions()) {
            return kRestricted;
        }
        return x_ahead.empty() ? "" : "interrupted by Rebalance " + x_ahead;
    }

    // Whether brokers that are to be emptied have a replica.
    bool has_replicas_left() const {
        const BrokerIds leaving = broker_ids(x_spec.brokers);
        return mode_of(x_spec) == Mode::remove &&
               std::ranges::any_of(x_input.snapshot->partitions, [&](const auto& entry) {
                   return std::ranges::find_first_of(leaving, entry.second.replicas) !=
                          leaving.end();
               });
    }

    void execute(rebalance::Changes& changes) {
        if (!x_input.snapshot) {
            const bool is_abandoned = x_input.brokers.empty() && x_resource.metadata.deleting();
            enter(is_abandoned ? "Stopped" : "Executing", x_input.snapshot.error().message);
            return;
        }
        const std::vector<rebalance::Move> moves = moves_of(x_status.proposal);
        api::RebalanceProgress& progress = x_status.progress;
        if (const std::string why = invalidation(moves); is_stopped(x_resource) || !why.empty()) {
            changes =
                stop(*x_input.snapshot, moves, progress.throttle > 0 || x_spec.limits.throttle > 0);
            progress.throttle = 0;
            is_stopped(x_resource) ? enter_stopped() : plan_again(why);
            return;
        }
        if (!has_finalizer(x_resource)) {
            return;
        }
        const bool is_run = is_balance_run(x_resource);
        const bool is_fill = x_resource.metadata.name == x_spec.cluster + "-scale-up";
        // These begin under a high load, which a fixed throttle might never catch up with.
        const bool adapts = x_spec.limits.throttle == api::kDefaultThrottle &&
                            (is_run || (is_fill && x_input.has_autoscale));
        rebalance::Step step = next_step(
            *x_input.snapshot, moves,
            {x_spec.limits.throttle, x_spec.limits.moves_per_broker, adapts}, progress.throttle);
        changes = std::move(step.changes);
        progress = {fmt::format("{}/{}", step.done, moves.size()), step.bytes_left,
                    changes.throttle ? changes.throttle->rate : progress.throttle};
        if (step.done < moves.size()) {
            estimate(x_resource.status.progress, progress, x_input.now);
            const std::optional<std::int64_t>& left = progress.seconds_left;
            enter("Executing", progress_text(step, moves.size()) +
                                   (left ? "; about " + duration_text(*left) + " more" : ""));
        } else if (const std::string absent = absent_broker();
                   changes.throttle && !absent.empty()) {
            // Only a broker itself removes its throttle.
            progress.throttle = x_resource.status.progress.throttle;
            changes = {};
            enter("Executing", absent + ", to remove its throttle");
        } else if ((x_status.proposal.is_partial && !x_spec.bytes_max && !is_run) ||
                   has_replicas_left()) {
            plan_again("more partitions have to move");
        } else {
            complete();
        }
    }

    const RebalanceInput& x_input;
    const api::Rebalance& x_resource;
    const api::RebalanceSpec& x_spec;
    api::RebalanceStatus x_status;
    std::string x_ahead;
};

}  // namespace

bool is_active(const api::Rebalance& resource) {
    const api::RebalanceStatus& status = resource.status;
    return status.phase == "Executing" ||
           (status.phase != "Completed" && !is_stopped(resource) &&
            (status.proposal.moves.empty() || is_approved(resource.spec, status.proposal)));
}

bool has_finalizer(const api::Rebalance& resource) {
    return std::ranges::count(resource.metadata.finalizers, kRebalanceFinalizer) > 0;
}

RebalancePlan plan_rebalances(const RebalanceInput& input) {
    std::string executing;
    std::string
        drain;  // it goes first for as long as it exists: nothing else may fill the brokers that it has emptied
    for (const api::Rebalance& resource : input.rebalances) {
        const std::string& name = resource.metadata.name;
        executing = resource.status.phase == "Executing" ? name : executing;
        drain = name == drain_name(resource.spec.cluster) ? name : drain;
    }
    RebalancePlan plan;
    for (const api::Rebalance& resource : input.rebalances) {
        const std::string& name = resource.metadata.name;
        // A drain may be waiting for a topic to have fewer replicas.
        const std::string preceding = changes_replicas(resource.spec) ? "" : drain;
        const std::string& first = executing.empty() || executing == name ? preceding : executing;
        plan.statuses.push_back(
            Transition(input, resource, first == name ? "" : first).run(plan.changes));
        if (plan.statuses.back().phase == "Executing") {
            executing = name;
        }
    }
    return plan;
}

}  // namespace millrace::kube_operator::reconcile
