#include "operator/reconcile/cluster/broker_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "operator/reconcile/cluster/backup_settings.h"
#include "operator/reconcile/cluster/bucket_choice.h"
#include "operator/reconcile/cluster/bucket_settings.h"
#include "operator/reconcile/cluster/capacity.h"
#include "operator/reconcile/cluster/cluster_restore.h"
#include "operator/reconcile/cluster/derived_names.h"
#include "operator/reconcile/cluster/feature_levels.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/cluster/volumes.h"
#include "operator/reconcile/nodes/claim_sizes.h"
#include "operator/reconcile/nodes/lost_nodes.h"
#include "operator/reconcile/nodes/machine_values.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/reconcile/nodes/take_over.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;
using resources::Role;

constexpr std::int64_t kInternalReplicasMax = 3;

std::map<std::string, std::string> broker_settings(const ClusterInput& input,
                                                   const api::BrokerPool& pool, std::int64_t id,
                                                   const std::string& connect) {
    // Kafka's defaults ask for three brokers.
    const std::int64_t replicas = internal_topic_replicas(input);
    // insert keeps existing keys: the pool overrides the cluster, which overrides the defaults.
    std::map<std::string, std::string> entries = pool.spec.config;
    entries.insert(input.cluster.spec.config.begin(), input.cluster.spec.config.end());
    entries.emplace("offsets.topic.replication.factor", std::to_string(replicas));
    entries.emplace("transaction.state.log.replication.factor", std::to_string(replicas));
    entries.emplace("transaction.state.log.min.isr", replicas < kInternalReplicasMax ? "1" : "2");
    entries["broker.id"] = std::to_string(id);
    // Ids come from the operator, also those above reserved.broker.max.id.
    entries["broker.id.generation.enable"] = "false";
    // The broker refuses these beside the operator's broker.id and inter.broker.listener.name.
    entries.erase("node.id");
    entries.erase("security.inter.broker.protocol");
    entries["log.dirs"] = resources::log_directory(0);
    entries["zookeeper.connect"] = connect;
    return entries;
}

// missing: what its listeners wait for.
Node wanted_node(const ClusterInput& input, const api::BrokerPool& pool, std::int64_t id,
                 const std::string& connect, const api::Bucket& bucket, std::string& missing) {
    const api::KafkaCluster& cluster = input.cluster;
    Node node;
    node.role = Role::broker;
    node.id = id;
    node.namespace_name = cluster.metadata.namespace_name;
    node.cluster = cluster.metadata.name;
    node.pool = pool.metadata.name;
    node.owner = {"BrokerPool", pool.metadata.name, pool.metadata.uid};
    node.image = broker_image(input);
    node.storage = pool.spec.storage;
    node.claim_generation = claim_generation(node, input.pods, input.nodes, input.known);
    give_existing_claims(pool.spec.take_over, input.known, node);
    node.starts_with_features = node.existing_claims.empty() && starts_with_features(cluster);
    node.resources = pool.spec.resources;
    node.pod = pool.spec.pod;
    node.cluster_restart = restart_request(cluster.metadata);
    node.pool_restart = restart_request(pool.metadata);
    const ListenerLayout layout = listener_layout(input);
    std::map<std::string, std::string> entries = broker_settings(input, pool, id, connect);
    give_bucket_settings(bucket, entries);
    give_backup_settings(bucket, cluster.spec.backup, input.backup_key, entries);
    node.arguments = {fmt::format("{}/server.properties", resources::kConfigPath)};
    node.encoder_version = entries.contains(kEncoderKey) ? "" : input.encoder_version;
    missing = give_listeners(input, layout, node);
    give_broker_tls(input, node);
    // Brokers of an older image are not restarted for it.
    const std::string more_super_users =
        entries.contains("super.users") && knows_admin_tls(input) ? entries["super.users"] : "";
    for (const auto& [key, value] : listener_settings(cluster, layout, more_super_users)) {
        // As arguments they change with the pod and its ports only. A shared listener has them in the file: moving them would restart brokers.
        if (layout.has_own_listener) {
            node.arguments.insert(node.arguments.end(), {"--override", key + "=" + value});
        } else {
            entries[key] = value;
        }
    }
    node.files = {{"server.properties", resources::properties_text(entries)}};
    node.arguments.emplace_back("--override");
    node.arguments.push_back(fmt::format("millrace.admin.listener={}:{}", resources::kAnyAddress,
                                         resources::kBrokerAdminPort));
    return node;
}

// Ids that belong to something now, over the whole cluster.
std::set<std::int64_t> ids_in_use(const ClusterInput& input) {
    auto ids = to_set<std::int64_t>(input.nodes,
                                    [](const api::ClusterNode& node) { return node.spec.node_id; });
    for (const PodView& pod : input.pods) {
        ids.insert(pod.node_id);
    }
    return ids;
}

// The lowest free id whose claim holds data of this pool: a pool that was deleted and made again goes on with it. Claims of
// drained brokers come last.
std::optional<std::int64_t> id_with_data(const ClusterInput& input, const api::BrokerPool& pool,
                                         const std::set<std::int64_t>& taken) {
    std::optional<std::pair<bool, std::int64_t>> lowest;
    for (const auto& [name, claim] : input.known.claims) {
        const bool in_range =
            !claim.taken_over_at.empty() ||
            (claim.node_id >= pool.spec.first_id && claim.node_id <= pool.spec.last_id);
        if (claim.pool == pool.metadata.name && claim.volume_id == 0 && in_range &&
            !taken.contains(claim.node_id)) {
            const std::pair rank(claim.is_drained, claim.node_id);
            lowest = std::min(lowest.value_or(rank), rank);
        }
    }
    return lowest ? std::optional(lowest->second) : std::nullopt;
}

std::optional<std::int64_t> free_id(const ClusterInput& input, const api::BrokerPool& pool,
                                    const std::set<std::int64_t>& taken) {
    if (const auto known = id_with_data(input, pool, taken)) {
        return known;
    }
    const std::vector<std::int64_t>& ever_used = input.cluster.status.used_ids;
    std::optional<std::int64_t> second_choice;
    for (std::int64_t id = pool.spec.first_id; id <= pool.spec.last_id; ++id) {
        if (taken.contains(id) || has_existing_claim(input, id)) {
            continue;
        }
        if (std::ranges::find(ever_used, id) == ever_used.end()) {
            return id;
        }
        if (!second_choice) {
            second_choice = id;
        }
    }
    return second_choice;
}

}  // namespace

std::set<std::int64_t> ids_of_pool(const ClusterInput& input, const std::string& pool) {
    std::set<std::int64_t> ids;
    for (const api::ClusterNode& node : input.nodes) {
        if (node.spec.pool == pool) {
            ids.insert(node.spec.node_id);
        }
    }
    for (const PodView& pod : input.pods) {
        if (pod.pool == pool) {
            ids.insert(pod.node_id);
        }
    }
    return ids;
}

NodeIds leaving_order(const ClusterInput& input, const api::BrokerPool& pool) {
    NodeIds first;
    // A step of autoscale that is undone takes back the brokers that it could not start.
    for (const api::ClusterNode& record : input.nodes) {
        if (pool.spec.replicas_max && record.status.served_hash.empty()) {
            first.push_back(record.spec.node_id);
        }
    }
    std::ranges::copy(pool.spec.remove_node_ids, std::back_inserter(first));
    std::ranges::copy(pool.spec.drain_node_ids, std::back_inserter(first));
    std::set<std::int64_t> others = ids_of_pool(input, pool.metadata.name);
    NodeIds order;
    std::ranges::copy_if(first, std::back_inserter(order),
                         [&](auto id) { return others.erase(id) > 0; });
    std::ranges::copy(removal_order(input, others), std::back_inserter(order));
    return order;
}

std::int64_t internal_topic_replicas(const ClusterInput& input) {
    const api::KafkaClusterStatus& status = input.cluster.status;
    if (status.internal_topic_replicas > 0) {
        return status.internal_topic_replicas;
    }
    if (!status.used_ids.empty()) {
        return 1;  // made by a release that knew one replica only
    }
    std::int64_t brokers = 0;
    for (const api::BrokerPool& pool : input.pools) {
        brokers += pool.spec.replicas;
    }
    return std::clamp<std::int64_t>(brokers, 1, kInternalReplicasMax);
}

std::string settings_text(const ClusterInput& input, const api::BrokerPool& pool) {
    auto entries = broker_settings(input, pool, pool.spec.first_id, "localhost:2181");
    // bucket_fault() checks these, and screen_specs() reports those that conflict.
    if (input.cluster.spec.bucket.is_set()) {
        std::erase_if(entries, [](const auto& entry) { return api::is_bucket_key(entry.first); });
        entries.erase("millrace.backup.enable");  // the check would miss the bucket
    }
    // The check runs without the certificate and the login of the pods, and would refuse this for want of them.
    if (const auto acl = entries.find("zookeeper.set.acl");
        acl != entries.end() && java::parse_boolean(java::trim(acl->second)).value_or(false) &&
        input.cluster.spec.access.proves_identity()) {
        entries.erase(acl);
    }
    return resources::properties_text(entries);
}

namespace {

void report(PoolNodes& pool, std::string reason, std::string message) {
    if (pool.problem.empty()) {
        pool.problem_reason = std::move(reason);
        pool.problem = std::move(message);
    }
}

// Adds ids, or chooses those that leave, until there are as many as wanted.
void choose_ids(const ClusterInput& input, std::set<std::int64_t>& taken,
                std::set<std::int64_t>& ids, PoolNodes& wanted) {
    const api::BrokerPoolSpec& spec = wanted.pool->spec;
    const auto replicas = static_cast<std::size_t>(spec.replicas);
    for (const std::int64_t id : leaving_order(input, *wanted.pool)) {
        if (ids.size() - wanted.leaving.size() > replicas) {
            wanted.leaving.insert(id);
        }
    }
    for (const std::int64_t id : spec.drain_node_ids) {
        if (ids.contains(id) && !wanted.leaving.contains(id)) {
            wanted.emptied.insert(id);
        }
    }
    const std::optional<std::int64_t>& patience = input.cluster.spec.balancing.node_loss_s;
    for (const api::ClusterNode& record : input.nodes) {
        const std::int64_t id = record.spec.node_id;
        if (patience && ids.contains(id) && !wanted.leaving.contains(id) &&
            is_lost_for(&record, *patience, input.environment.now)) {
            wanted.emptied.insert(id);
        }
    }
    if (awaits_take_over(input.known, *wanted.pool)) {
        const api::Condition why = input.known.take_over.problem.value_or(labelling_claims());
        report(wanted, why.reason, why.message);
        return;
    }
    while (ids.size() < replicas) {
        const auto id = free_id(input, *wanted.pool, taken);
        if (!id) {
            report(wanted, "NoFreeId",
                   fmt::format("nodeIdRange {}-{} has no free id for {} brokers", spec.first_id,
                               spec.last_id, replicas));
            break;
        }
        taken.insert(*id);
        ids.insert(*id);
    }
}

// If the objects of any broker would be refused, no broker is added. If it is an existing one, none
// is restarted either.
void check_names(const ClusterInput& input, const std::set<std::int64_t>& existing,
                 std::set<std::int64_t>& ids, PoolNodes& wanted) {
    const std::optional<NameFault> fault = pool_fault(input.cluster, *wanted.pool, ids);
    if (!fault) {
        return;
    }
    report(wanted, fault->reason, fault->message);
    wanted.has_name_fault = true;
    ids = existing;
    if (pool_fault(input.cluster, *wanted.pool, existing)) {
        wanted.listeners_wait_for = fault->message;
    }
}

// Gives the broker its further volumes, each with a log directory.
void add_volumes(const ClusterInput& input, const PoolNodes& pool, Node& node) {
    node.volumes = volumes_of(input, pool.pool->spec, node);
    std::string directories = resources::log_directory(0);
    for (const resources::Volume& volume : node.volumes) {
        if (volume.is_mounted) {
            directories += "," + resources::log_directory(volume.claim.id);
        }
    }
    if (directories.contains(',')) {
        node.arguments.insert(node.arguments.end(), {"--override", "log.dirs=" + directories});
    }
}

// A node whose settings the broker would refuse keeps those it has; one that has none is not built.
bool settle(const ClusterInput& input, Node& node, PoolNodes& wanted) {
    const std::string name = node.name();
    if (input.known.foreign_nodes.contains(name)) {
        report(wanted, "NameTaken",
               fmt::format("ClusterNode {} already exists and belongs to something else; "
                           "choose another name for the cluster or the pool",
                           name));
        return false;
    }
    if (!wanted.frozen) {
        return true;
    }
    const auto stored = input.known.stored_settings.find(name);
    if (stored == input.known.stored_settings.end()) {
        return false;
    }
    node.files["server.properties"] = stored->second;
    return true;
}

void freeze_if_refused(const ClusterInput& input, const BucketChoice& bucket, PoolNodes& wanted) {
    const auto refused = input.known.refused_settings.find(wanted.pool->metadata.name);
    if (refused != input.known.refused_settings.end()) {
        wanted.frozen = true;
        report(wanted, "ConfigRefused", refused->second);
    }
    if (bucket.refusal && bucket.freezes) {
        wanted.frozen = true;
        report(wanted, bucket.refusal->reason, bucket.refusal->message);
    }
    if (const std::optional<api::Condition> obstacle = backup_start_obstacle(input)) {
        wanted.frozen = true;
        report(wanted, obstacle->reason, obstacle->message);
    }
}

}  // namespace

std::vector<PoolNodes> wanted_brokers(const ClusterInput& input, const std::string& connect) {
    std::vector<PoolNodes> pools;
    std::set<std::int64_t> taken = ids_in_use(input);
    const std::string node_problem = node_check_problem(input);
    const BucketChoice bucket = choose_bucket(input);
    const std::string& account = bucket.in_effect.pod_account().empty()
                                     ? input.cluster.status.bucket.pod_account()
                                     : bucket.in_effect.pod_account();
    for (const api::BrokerPool& pool : input.pools) {
        PoolNodes wanted;
        wanted.pool = &pool;
        freeze_if_refused(input, bucket, wanted);
        const std::set<std::int64_t> existing = ids_of_pool(input, pool.metadata.name);
        std::set<std::int64_t> ids = existing;
        choose_ids(input, taken, ids, wanted);
        check_names(input, existing, ids, wanted);
        for (const std::int64_t id : ids) {
            std::string missing;
            Node node = wanted_node(input, pool, id, connect, bucket.in_effect, missing);
            if (std::string problem = give_machine_values(input, pool, node); !problem.empty()) {
                report(wanted, "NodeCheckFailed", std::move(problem));
            }
            add_volumes(input, wanted, node);
            give_grown_sizes(input, pool, node);
            if (!settle(input, node, wanted)) {
                continue;
            }
            give_bucket_mounts(account, node);
            give_broker_backup(input, bucket.in_effect, wanted.frozen, node);
            if (!node_problem.empty()) {
                missing = node_problem;
                report(wanted, "NodeCheckFailed", missing);
            }
            if (!input.access_problem.empty()) {
                missing = input.access_problem;
                report(wanted, "CoordinatorAccess", missing);
            }
            if (!missing.empty()) {
                report(wanted, "WaitingForListener", missing);
                wanted.listeners_wait_for = missing;
            }
            // A broker that has data runs with the listeners that it can have; a new one waits for all.
            const bool waits = !missing.empty() && !existing.contains(id);
            (waits ? wanted.unborn : wanted.nodes).push_back(std::move(node));
        }
        wanted.warning = claims_warning(wanted.nodes, input.known, input.environment.now);
        if (!wanted.warning) {
            wanted.warning = assumed_values_warning(wanted.nodes);
        }
        pools.push_back(std::move(wanted));
    }
    return pools;
}

}  // namespace millrace::kube_operator::reconcile
