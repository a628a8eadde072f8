#include "operator/reconcile/cluster/adviser.h"

#include <fmt/format.h>

#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "operator/reconcile/cluster/balancing.h"
#include "operator/reconcile/cluster/capacity.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"

namespace millrace::kube_operator::reconcile {
namespace {

// Topics that do not exist yet need their replicas too.
std::int64_t fewest_brokers(const ClusterInput& input) {
    std::int64_t fewest = internal_topic_replicas(input);
    for (const auto& [key, value] : input.cluster.spec.config) {
        if (key.ends_with(".replication.factor")) {
            fewest = std::max(fewest, java::parse_int64(value).value_or(0));
        }
    }
    return fewest;
}

rebalance::Pool policy_pool(const ClusterInput& input, const api::BrokerPool& pool) {
    const NodeIds ids = leaving_order(input, pool);
    const std::int64_t others = std::ssize(input.nodes) - std::ssize(ids);
    const bool can_grow = std::ranges::none_of(pool.status.conditions, [](const auto& one) {
        return one.reason == kCannotExpand || one.reason == "ResizeFailed";
    });
    return {.name = pool.metadata.name,
            .brokers = broker_ids(ids),
            .min = std::max(pool.spec.replicas_min.value_or(1), fewest_brokers(input) - others),
            .max = pool.spec.replicas_max.value_or(api::kPoolReplicasMax),
            .is_automatic = pool.spec.replicas_max.has_value(),
            .volume_limit = can_grow ? bytes_of(pool.spec.storage.grow_limit) : 0};
}

// The last part of a path tells the volume, because the local mode mounts volumes elsewhere.
rebalance::Space space_of(const rebalance::Snapshot& snapshot, const ClaimView& claim) {
    const std::string wanted = resources::log_directory(claim.volume_id);
    if (const auto* broker = find_value(snapshot.brokers, broker_ids({claim.node_id}).front())) {
        for (const auto& [path, directory] : broker->directories) {
            if (directory.space && path.ends_with(wanted.substr(wanted.rfind('/')))) {
                return *directory.space;
            }
        }
    }
    return {};
}

// The brokers whose disks fill with copies.
std::set<std::int64_t> receivers_of(const rebalance::Snapshot& snapshot) {
    std::set<std::int64_t> ids;
    for (const auto& [name, partition] : snapshot.partitions) {
        std::ranges::copy_if(partition.replicas, std::inserter(ids, ids.end()), [&](auto id) {
            return partition.is_reassigning || !rebalance::contains(partition.isr, id);
        });
    }
    for (const auto& [id, broker] : snapshot.brokers) {
        const auto receives = [](const auto& one) { return !one.second.arriving.empty(); };
        if (std::ranges::any_of(broker.directories, receives)) {
            ids.insert(id);
        }
    }
    return ids;
}

// A new process knows this much of the past, because the last run is kept.
Duration time_since_run(const ClusterInput& input, Duration longest) {
    const WallTime now = input.environment.now;
    for (const api::Rebalance& run : input.rebalances) {
        const api::Condition* ready = api::find_condition(run.status.conditions, "Ready");
        if (is_balance_run(run) && ready != nullptr) {
            const WallTime ended = api::parse_time(ready->last_transition_time).value_or(now);
            longest = 1ms * std::clamp<std::int64_t>(now.millis - ended.millis, 0, longest / 1ms);
        }
    }
    return longest;
}

}  // namespace

// Figures change at every look. A message keeps them for a while, so that statuses stay as they are.
api::Condition Adviser::steady(const char* type, const std::string& subject,
                               const rebalance::Verdict& verdict) {
    std::string words = verdict.reason + verdict.message;
    std::erase_if(words, [](char one) { return one >= '0' && one <= '9'; });
    const auto told = x_told.try_emplace(subject + words, verdict.message, x_now).first;
    return condition(type, true, verdict.reason, told->second.first);
}

// A run counts in full once it ends, even if it was stopped or deleted.
void Adviser::note_runs(const ClusterInput& input) {
    for (const api::Rebalance& run : input.rebalances) {
        if (is_balance_run(run) && run.status.phase == "Executing") {
            x_begun = run.status.proposal;
            return;
        }
        if (run.metadata.name == x_offered && run.status.phase == "Completed") {
            x_begun = run.status.proposal;
        }
    }
    if (const std::optional<api::Proposal> ended = std::exchange(x_begun, std::nullopt)) {
        note_run(moves_of(*ended), ended->bytes, x_now, x_balance);
        x_offered.clear();
    }
}

void Adviser::advise_growth(const ClusterInput& input, const rebalance::Snapshot& snapshot,
                            const api::BrokerPool& pool, PoolAdvice& advice) {
    const std::int64_t limit = bytes_of(pool.spec.storage.grow_limit);
    const std::set<std::int64_t> receivers = receivers_of(snapshot);
    const std::set<std::int64_t> ids = ids_of_pool(input, pool.metadata.name);
    for (const auto& [name, claim] : input.known.claims) {
        if (limit == 0 || claim.pool != pool.metadata.name || !ids.contains(claim.node_id) ||
            (claim.volume_id != 0 &&
             find_by(pool.spec.volumes, claim.volume_id, &api::Volume::id) == nullptr)) {
            continue;
        }
        const bool is_copying = receivers.contains(claim.node_id) || awaits_restore(input.cluster);
        auto [verdict, size] =
            decide_growth({space_of(snapshot, claim), bytes_of(claim.size), limit, is_copying},
                          x_policy, x_now, x_growth[name]);
        if (size) {
            advice.grown[name] = *size;
        } else if (verdict.reason == "LimitReached" ||
                   (verdict.reason != "Sufficient" && !advice.growth_block)) {
            verdict.message = fmt::format("claim {}: {}", name, verdict.message);
            advice.growth_block = steady(kGrowthBlocked, name + claim.size, verdict);
        }
    }
}

Advice Adviser::advise(const ClusterInput& input, const rebalance::Snapshot& snapshot,
                       Instant now) {
    const api::KafkaCluster& cluster = input.cluster;
    x_policy = policy_of(cluster);
    x_now = now;
    std::erase_if(x_told, [&](auto& one) { return now - one.second.second >= x_policy.patience; });
    std::erase_if(x_growth, [&](auto& one) { return !input.known.claims.contains(one.first); });
    if (!x_balance.known_since) {
        x_balance.known_since = Instant{now.since_start - time_since_run(input, x_policy.day())};
    }
    note_runs(input);
    Advice advice;
    if (cluster.spec.balancing.is_on()) {
        rebalance::Obstacles obstacles = obstacles_of(input, cluster.status);
        if (const api::Rebalance* open = open_run(input)) {
            obstacles.to_all = "Rebalance " + open->metadata.name;
        }
        auto [verdict, run] = decide_balance(snapshot, x_policy, obstacles, now, x_balance);
        if (run) {
            advice.run = x_offered = run_name(cluster.metadata.name, input.environment.now);
            advice.bytes_max = run->bytes_max;
            x_resting = std::move(run->resting);
        }
        advice.balance = steady(kBalanced, advice.run + obstacles.to_all, verdict);
    }
    const auto pools = to_vector<rebalance::Pool>(
        input.pools, [&input](const api::BrokerPool& pool) { return policy_pool(input, pool); });
    const auto sizes = decide_sizes(snapshot, pools, x_policy, now, x_sizes);
    for (std::size_t i = 0; i < pools.size(); ++i) {
        const api::Metadata& pool = input.pools[i].metadata;
        PoolAdvice& one = advice.pools[pool.uid];
        one = {pool.generation, std::ssize(pools[i].brokers), sizes[i].replicas,
               steady(kScalingBlocked, pool.uid, sizes[i].verdict)};
        advise_growth(input, snapshot, input.pools[i], one);
    }
    return advice;
}

Duration look_pause(const ClusterInput& input) {
    const bool acts = input.cluster.spec.balancing.is_on() ||
                      std::ranges::any_of(input.pools, [](const api::BrokerPool& pool) {
                          return pool.spec.replicas_max || !pool.spec.storage.grow_limit.empty();
                      });
    return policy_of(input.cluster).patience / (acts ? 10 : 2);
}

}  // namespace millrace::kube_operator::reconcile
