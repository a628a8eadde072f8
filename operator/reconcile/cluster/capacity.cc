#include "operator/reconcile/cluster/capacity.h"

#include <fmt/format.h>

#include "lib/base/collections.h"
#include "operator/api/quantity.h"
#include "operator/reconcile/cluster/balancing.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

// Null if the pool has changed since the last look, or if there was none.
const PoolAdvice* advice_for(const ClusterInput& input, const api::BrokerPool& pool) {
    const PoolAdvice* advice = find_value(input.advice.pools, pool.metadata.uid);
    return advice != nullptr && advice->generation == pool.metadata.generation ? advice : nullptr;
}

// Every broker that runs or may have data counts.
std::int64_t count_brokers(const ClusterInput& input, const api::BrokerPool& pool) {
    std::set<std::int64_t> ids = ids_of_pool(input, pool.metadata.name);
    if (ids.empty()) {
        ids = to_set<std::int64_t>(pool.spec.take_over, &api::ExistingClaim::node_id);
    }
    for (const auto& [name, claim] : input.known.claims) {
        if (claim.pool == pool.metadata.name && claim.volume_id == 0 && !claim.is_drained) {
            ids.insert(claim.node_id);
        }
    }
    return ids.empty() ? pool.spec.replicas : std::ssize(ids);
}

void report_claims(const ClusterInput& input, const api::BrokerPool& pool,
                   api::BrokerPoolStatus& status) {
    status.drained_claims.clear();
    const std::set<std::int64_t> ids = ids_of_pool(input, pool.metadata.name);
    for (const auto& [name, claim] : input.known.claims) {
        if (claim.pool != pool.metadata.name) {
            continue;
        }
        // The removal of a broker marks only its first claim.
        const auto marks = [&claim](const auto& one) {
            return one.second.pool == claim.pool && one.second.node_id == claim.node_id &&
                   one.second.volume_id == 0 && one.second.is_drained;
        };
        if (ids.contains(claim.node_id)) {
            std::string& largest = status.grown_sizes[std::to_string(claim.volume_id)];
            // A request that the storage has not met is no size for a new claim.
            const std::string& met = std::ranges::min(claim.size, claim.capacity, {}, bytes_of);
            largest = std::ranges::max(largest, met, {}, bytes_of);
        } else if (std::ssize(status.drained_claims) < api::kPoolReplicasMax &&
                   std::ranges::any_of(input.known.claims, marks)) {
            status.drained_claims.push_back(name);
        }
    }
    const PoolAdvice* advice = advice_for(input, pool);
    if (pool.spec.storage.grow_limit.empty()) {
        status.grown_sizes.clear();
        withdraw(status.conditions, kGrowthBlocked);
    } else if (advice != nullptr && advice->grown.empty()) {
        stamp_or_withdraw(status.conditions, kGrowthBlocked, advice->growth_block,
                          status.observed_generation, input.environment.now);
    }
}

// The condition about a step that was undone, or null.
const api::Condition* undone_step(const api::BrokerPoolStatus& status) {
    const api::Condition* last = api::find_condition(status.conditions, kScalingBlocked);
    const bool is_undone =
        last != nullptr && (last->reason == "Unschedulable" || last->reason == "NotStarted" ||
                            last->reason == "DrainBlocked");
    return is_undone ? last : nullptr;
}

// Why the step under way has to be undone.
std::optional<api::Condition> step_failure(const ClusterInput& input, const api::BrokerPool& pool,
                                           const api::BrokerPoolStatus& status) {
    const api::Condition* drain = api::find_condition(status.conditions, "Draining");
    if (status.scaling_from > pool.spec.replicas && drain != nullptr &&
        drain->reason == "DrainBlocked") {
        return condition(kScalingBlocked, true, drain->reason, drain->message);
    }
    if (status.scaling_from >= pool.spec.replicas || pool.spec.replicas_min >= pool.spec.replicas) {
        return std::nullopt;
    }
    for (const PodView& pod : input.pods) {
        const api::ClusterNode* record = find_record(input.nodes, pod.name);
        const Duration age = 1ms * (input.environment.now.millis - pod.created.millis);
        if (pod.pool == pool.metadata.name && pod.waiting_reason == "Unschedulable" &&
            age >= policy_of(input.cluster).patience && record != nullptr &&
            record->status.served_hash.empty()) {
            return condition(kScalingBlocked, true, pod.waiting_reason, trouble(pod));
        }
    }
    const auto served = std::ranges::count_if(input.nodes, [&pool](const api::ClusterNode& node) {
        return node.spec.pool == pool.metadata.name && !node.status.served_hash.empty();
    });
    const api::Condition* ready = api::find_condition(status.conditions, "Ready");
    const auto longest =
        policy_of(input.cluster).patience + 1s * input.cluster.spec.rollout.stall_timeout_s;
    if (served < pool.spec.replicas && ready->status != "True" &&
        has_lasted(status.conditions, "Ready", input.environment.now, longest)) {
        return condition(kScalingBlocked, true, "NotStarted", ready->message);
    }
    return std::nullopt;
}

// Returns whether a step is under way, or has failed a short while ago.
bool follow_step(const ClusterInput& input, const api::BrokerPool& pool,
                 api::BrokerPoolStatus& status) {
    const WallTime now = input.environment.now;
    if (status.scaling_from) {
        if (std::optional<api::Condition> failure = step_failure(input, pool, status)) {
            failure->message += "; the step is undone, and will be tried again later";
            stamp(status.conditions, *failure, status.observed_generation, now);
            status.autoscaled_replicas = std::exchange(status.scaling_from, std::nullopt);
        } else if (status.replicas == pool.spec.replicas &&
                   status.ready_replicas == status.replicas) {
            status.scaling_from.reset();
        }
        return true;
    }
    const api::Condition* last = undone_step(status);
    return last != nullptr && last->observed_generation == status.observed_generation &&
           !has_lasted(status.conditions, kScalingBlocked, now, policy_of(input.cluster).hour());
}

void begin_step(const ClusterInput& input, const api::BrokerPool& pool, const PoolAdvice& advice,
                api::BrokerPoolStatus& status, ClusterPlan& plan) {
    if (!advice.replicas || advice.brokers != pool.spec.replicas) {
        return;
    }
    const std::int64_t wanted = *advice.replicas;
    const auto [to_all, to_routine] = obstacles_of(input, plan.status);
    const std::string& awaited = to_all.empty() && wanted < advice.brokers ? to_routine : to_all;
    const bool is_uneven = advice.why.reason == "NeedsBalancing";
    std::optional<api::Condition> block = advice.why;
    if (!awaited.empty() && (is_uneven || wanted > advice.brokers)) {
        block = condition(kScalingBlocked, true, "Waiting", "overloaded; waiting for " + awaited);
    } else if (is_uneven && input.cluster.spec.balancing.mode != "Auto") {
        block->message += "; run a Rebalance, or set balancing.mode of the cluster to Auto";
    } else if (advice.why.reason != "AtMaximum" && advice.why.reason != "MoreWouldNotHelp") {
        block.reset();
    }
    stamp_or_withdraw(status.conditions, kScalingBlocked, block, status.observed_generation,
                      input.environment.now);
    if (wanted == advice.brokers) {
        return;
    }
    if (!awaited.empty()) {
        status.recommendation += "; waiting for " + awaited;
        return;
    }
    status.scaling_from = std::exchange(status.autoscaled_replicas, wanted);
    plan.actions.emplace_back(Announce{
        false, "Autoscaling",
        fmt::format("From {} to {} brokers: {}.", advice.brokers, wanted, advice.why.message),
        pool.metadata.name});
}

}  // namespace

std::int64_t bytes_of(const std::string& quantity) {
    return api::Quantity::parse(quantity).value_or(api::Quantity()).bytes();
}

void recall_replicas(ClusterInput& input) {
    for (api::BrokerPool& pool : input.pools) {
        api::BrokerPoolSpec& spec = pool.spec;
        if (spec.replicas_min && spec.replicas_max && !pool.metadata.deleting()) {
            auto chosen = pool.status.autoscaled_replicas.value_or(count_brokers(input, pool));
            // Only a step removes brokers. A status from a backup may be older than they are.
            if (!pool.status.scaling_from && undone_step(pool.status) == nullptr) {
                chosen = std::max(chosen, std::ssize(ids_of_pool(input, pool.metadata.name)));
            }
            spec.replicas = std::max(*spec.replicas_min, std::min(chosen, *spec.replicas_max));
        }
    }
}

void give_grown_sizes(const ClusterInput& input, const api::BrokerPool& pool,
                      resources::Node& node) {
    const std::int64_t limit = bytes_of(node.storage.grow_limit);
    if (limit == 0) {
        return;
    }
    const auto raise = [&](std::int64_t volume, std::string& size) {
        resources::Node one = node;
        one.volume_id = volume;
        const ClaimView* claim = find_value(input.known.claims, resources::claim_name(one));
        std::string grown = claim != nullptr
                                ? claim->size
                                : value_or(pool.status.grown_sizes, std::to_string(volume), "");
        grown = bytes_of(grown) < limit ? grown : node.storage.grow_limit;
        size = bytes_of(grown) > bytes_of(size) ? grown : size;
    };
    raise(0, node.storage.size);
    for (resources::Volume& volume : node.volumes) {
        raise(volume.claim.id, volume.claim.size);
    }
}

std::map<std::string, std::string> growing_claims(const ClusterInput& input,
                                                  const api::BrokerPool& pool,
                                                  const resources::Node& node) {
    constexpr std::int64_t kMebibyte = 1 << 20;
    const PoolAdvice* advice = advice_for(input, pool);
    std::map<std::string, std::string> sizes;
    for (const resources::Node& one : resources::per_claim(node)) {
        const std::string name = resources::claim_name(one);
        const std::int64_t wanted = advice == nullptr ? 0 : value_or(advice->grown, name, 0);
        if (wanted > bytes_of(one.storage.size)) {
            sizes[name] = wanted < bytes_of(one.storage.grow_limit)
                              ? fmt::format("{}Mi", (wanted + kMebibyte - 1) / kMebibyte)
                              : one.storage.grow_limit;
        }
    }
    return sizes;
}

void plan_capacity(const ClusterInput& input, const api::BrokerPool& pool,
                   api::BrokerPoolStatus& status, ClusterPlan& plan) {
    report_claims(input, pool, status);
    const PoolAdvice* advice = advice_for(input, pool);
    if (advice != nullptr) {
        status.recommended_replicas = advice->replicas;
        status.recommendation = advice->why.reason + ": " + advice->why.message;
    }
    if (!pool.spec.replicas_max || pool.metadata.deleting()) {
        status.autoscaled_replicas = status.scaling_from = std::nullopt;
        withdraw(status.conditions, kScalingBlocked);
        return;
    }
    status.autoscaled_replicas = pool.spec.replicas;
    // A higher minimum is a step too, which can be undone once the minimum is corrected.
    if (pool.status.replicas > 0 && pool.status.replicas < pool.spec.replicas_min) {
        status.scaling_from = status.scaling_from.value_or(pool.status.replicas);
    }
    if (!follow_step(input, pool, status) && advice != nullptr) {
        begin_step(input, pool, *advice, status, plan);
    }
}

std::vector<Refusal> report_refused_growth(const ClusterInput& input, std::vector<Refusal> refusals,
                                           ClusterPlan& plan) {
    for (std::size_t i = 0; i < plan.pools.size(); ++i) {
        const PoolAdvice* advice = advice_for(input, input.pools.at(i));
        const auto is_growth = [advice](const Refusal& refusal) {
            return advice != nullptr && advice->grown.contains(refusal.node);
        };
        if (const auto first = std::ranges::find_if(refusals, is_growth); first != refusals.end()) {
            api::BrokerPoolStatus& status = plan.pools[i].second;
            stamp(status.conditions, condition(kGrowthBlocked, true, kCannotExpand, first->message),
                  status.observed_generation, input.environment.now);
        }
        std::erase_if(refusals, is_growth);
    }
    return refusals;
}

}  // namespace millrace::kube_operator::reconcile
