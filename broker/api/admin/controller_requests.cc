#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "broker/api/admin/doubted_replicas.h"
#include "broker/api/call/authorization.h"
#include "broker/api/call/handlers.h"
#include "broker/api/call/links.h"
#include "broker/api/call/replica_orders.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/share_service.h"
#include "broker/drivers/transaction_service.h"
#include "broker/metadata/zk_paths.h"
#include "broker/replica/replication.h"
#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

using kafka::LeaderAndIsrPartition;
using kafka::LeaderAndIsrPartitionError;
using kafka::LeaderAndIsrRequest;

// The controller announces a new assignment first, and then tells the replicas that have left to
// delete their logs. A replica that was running waits so long for that order.
constexpr Duration kStopReplicaWait = 10s;
constexpr Duration kMoveEndPause = 10ms;  // for the end of a move between log directories

// Fences requests of an earlier controller, and those meant for an earlier life of this broker.
template <class Request>
ErrorCode check_epochs(Services& services, const Request& request) {
    if (request.broker_epoch >= 0 && request.broker_epoch < services.broker_epoch()) {
        return ErrorCode::stale_broker_epoch;
    }
    if (request.controller_epoch < services.controller_epoch) {
        return ErrorCode::stale_controller_epoch;
    }
    services.controller_epoch = request.controller_epoch;
    return ErrorCode::none;
}

void follow_leadership(Services& services, replica::Partition& partition, bool begins) {
    begins = begins && partition.log().config().mirror != log::MirrorRole::restoring;
    if (partition.id().topic == kafka::kTransactionTopic) {
        if (begins) {
            services.transactions.lead(partition);
        } else if (!partition.leads()) {
            services.transactions.resign(partition.id().partition.value());
        }
    }
    if (partition.id().topic == kafka::kShareTopic) {
        if (begins) {
            services.share.coordinator().lead(partition);
        } else if (!partition.leads()) {
            services.share.coordinator().resign(partition.id().partition.value());
        }
    }
    if (partition.id().topic != kafka::kGroupTopic) {
        return;
    }
    if (begins) {
        services.groups.lead(partition);
    } else if (!partition.leads()) {
        services.groups.resign(partition.id().partition.value(),
                               partition.leadership().leader_epoch);
    }
}

void resign_coordinators(Services& services, const kafka::TopicPartition& id,
                         std::optional<std::int32_t> leader_epoch) {
    if (id.topic == kafka::kTransactionTopic) {
        services.transactions.resign(id.partition.value());
    }
    if (id.topic == kafka::kShareTopic) {
        services.share.coordinator().resign(id.partition.value());
    }
    if (id.topic == kafka::kGroupTopic) {
        services.groups.resign(id.partition.value(), leader_epoch);
    }
}

ErrorCode code_of(const Error& error) {
    if (error.code == Errc::conflict) {
        return ErrorCode::inconsistent_topic_id;
    }
    return error.code == Errc::invalid_argument ? ErrorCode::invalid_topic_exception
                                                : ErrorCode::kafka_storage_error;
}

// Takes a replica out of service, and keeps its records in a -stray directory. Returns false if
// that has to wait for the end of a move.
bool set_aside(Services& services, const kafka::TopicPartition& id, std::string reason) {
    const Status stopped = services.replicas.stop(id, true, std::move(reason));
    if (!stopped && stopped.error().code == Errc::busy) {
        return false;
    }
    if (!stopped) {
        log_error("replica", "cannot set {} aside: {}", id.to_string(), stopped.error().message);
    }
    return true;
}

// A log from before the start may be that of another topic of the same name, as after a restore of
// the coordinators. It must not stay in place: the deletion of this topic would take it along.
// Returns false if it has to wait.
bool set_other_topic_aside(Services& services, const kafka::TopicPartition& id,
                           const kafka::Uuid& topic_id) {
    const replica::Partition* partition = services.replicas.find(id);
    if (partition == nullptr || partition->leadership().leader_epoch >= 0 || topic_id.is_zero()) {
        return true;
    }
    const auto stored = partition->log().topic_id();
    return !stored || *stored == topic_id ||
           set_aside(services, id,
                     fmt::format("it has the topic id {}, and the controller says {}",
                                 stored->to_string(), topic_id.to_string()));
}

// A producer that names its topic by name would get acknowledgements for records that go into the
// log of a former topic. The log stays in place, because only an order deletes it.
void stop_former_topic(Services& services, const replica::Partition& partition) {
    if (partition.leads() || partition.follows()) {
        const kafka::TopicPartition id = partition.id();
        log_warning(
            "replica",
            "{} is no longer served, because the topic with its id {} does not exist any more",
            id.to_string(), partition.log().topic_id().value_or(kafka::Uuid()).to_string());
        resign_coordinators(services, id, std::nullopt);
        (void)services.replicas.stop(id, false);
    }
}

// Returns nothing if the partition has to wait for the end of a move.
std::optional<ErrorCode> apply(Services& services, const std::string& topic, const kafka::Uuid& id,
                               const LeaderAndIsrPartition& state, const ElectionFacts& facts) {
    if (std::ranges::find(state.replicas, services.broker_id) == state.replicas.end()) {
        return ErrorCode::unknown_topic_or_partition;
    }
    const kafka::TopicPartition at{topic, kafka::PartitionId(state.partition_index)};
    if (!set_other_topic_aside(services, at, id)) {
        return std::nullopt;
    }
    if (services.replicas.is_uncreated(at)) {
        resign_coordinators(services, at, std::nullopt);
    }
    if (refuses_as_suspect(services, at, state, facts)) {
        return ErrorCode::kafka_storage_error;
    }
    if (stays_without_log(services, at, state)) {
        return ErrorCode::none;
    }
    if (!is_admitted(services, at, state)) {
        return ErrorCode::stale_controller_epoch;
    }
    const bool is_lost = has_lost_log(services, at, state);
    const auto partition = services.replicas.obtain(at, id, state.is_new);
    if (!partition && partition.error().code == Errc::conflict) {
        // An old tool may have cost the same topic its id (KAFKA-14190). It is served as long as its role stays.
        const replica::Partition& held = *services.replicas.find(topic, state.partition_index);
        if (state.is_new || state.leader != held.leadership().leader ||
            state.leader_epoch != held.leadership().leader_epoch) {
            stop_former_topic(services, held);
        }
    }
    if (!partition) {
        log_error("replica", "{}-{}: {}", topic, state.partition_index, partition.error().message);
        return code_of(partition.error());
    }
    if (is_lost && state.leader != services.broker_id) {  // until it has caught up
        (*partition)->log().set_suspect(true);
        services.replicas.mover().directory_of(at)->save_checkpoints([] {});
    }
    const replica::Leadership leadership{.leader = state.leader,
                                         .leader_epoch = state.leader_epoch,
                                         .partition_epoch = state.partition_epoch,
                                         .controller_epoch = state.controller_epoch,
                                         .isr = state.isr,
                                         .replicas = state.replicas,
                                         .adding = state.adding_replicas,
                                         .removing = state.removing_replicas};
    const Result<bool> begins = (*partition)->apply(leadership);
    if (!begins) {
        return ErrorCode::stale_controller_epoch;
    }
    services.replication.leader_changed(**partition);
    if (services.links != nullptr) {
        services.links->leader_changed(**partition);
    }
    follow_leadership(services, **partition, *begins);
    // This error makes the controller elect another replica (replica/hand_over.h).
    return services.replication.gives_up(**partition) ? ErrorCode::kafka_storage_error
                                                      : ErrorCode::none;
}

// The settings entities of topics of which this broker holds nothing yet.
std::vector<std::string> new_topics(const Services& services, const LeaderAndIsrRequest& request) {
    std::set<std::string> names;
    for (const auto& topic : request.topic_states) {
        names.insert(topic.topic_name);
    }
    std::vector<std::string> entities;
    for (const std::string& name : names) {
        if (kafka::check_topic_name(name) && services.replicas.of_topic(name).empty()) {
            entities.push_back(controller::paths::topic_entity(name));
        }
    }
    return entities;
}

// Gives each partition of a request its role, and answers.
void follow_controller(Services& services, const std::shared_ptr<const LeaderAndIsrRequest>& kept,
                       const Call<LeaderAndIsrRequest>& call, std::shared_ptr<const bool> is_gone,
                       ElectionFacts facts) {
    ReplicaOrders orders{.is_gone = std::move(is_gone)};
    std::vector<std::pair<const kafka::Uuid*, const LeaderAndIsrPartition*>> states;
    for (const auto& topic : kept->topic_states) {
        for (const LeaderAndIsrPartition& state : topic.partition_states) {
            orders.partitions.push_back(
                {topic.topic_name, kafka::PartitionId(state.partition_index)});
            states.emplace_back(&topic.topic_id, &state);
        }
    }
    orders.check_epochs = [&services, kept] { return check_epochs(services, *kept); };
    orders.perform = [&services, facts = std::move(facts), states = std::move(states)](
                         const kafka::TopicPartition& id, std::size_t index) {
        return apply(services, id.topic, *states[index].first, *states[index].second, facts);
    };
    orders.respond = [kept, call](ErrorCode fenced, std::span<const ErrorCode> errors) {
        kafka::LeaderAndIsrResponse response;
        response.error_code = wire_code(fenced);
        auto error = errors.begin();
        for (std::size_t i = 0; fenced == ErrorCode::none && i < kept->topic_states.size(); ++i) {
            const auto& topic = kept->topic_states[i];
            if (call.version() >= 5) {
                response.topics.push_back({topic.topic_id, {}});
            }
            auto& answers = call.version() >= 5 ? response.topics.back().partition_errors
                                                : response.partition_errors;
            for (const LeaderAndIsrPartition& state : topic.partition_states) {
                LeaderAndIsrPartitionError& answer = answers.emplace_back();
                answer.topic_name = topic.topic_name;
                answer.partition_index = state.partition_index;
                answer.error_code = wire_code(*error++);
            }
        }
        call.respond(response);
    };
    perform_orders(services.loop, services.replicas, std::move(orders));
}

// One partition to stop, whatever version named it.
struct Stop {
    std::string topic;
    std::int32_t partition = 0;
    std::int32_t leader_epoch = -1;
    bool deletes = false;
};

std::vector<Stop> stops_of(const kafka::StopReplicaRequest& request) {
    std::vector<Stop> stops;
    stops.reserve(request.ungrouped_partitions.size());
    for (const auto& partition : request.ungrouped_partitions) {
        stops.push_back(
            {partition.topic_name, partition.partition_index, -1, request.delete_partitions});
    }
    for (const auto& topic : request.topics) {
        for (const std::int32_t partition : topic.partition_indexes) {
            stops.push_back({topic.name, partition, -1, request.delete_partitions});
        }
    }
    for (const auto& topic : request.topic_states) {
        for (const auto& state : topic.partition_states) {
            stops.push_back({topic.topic_name, state.partition_index, state.leader_epoch,
                             state.delete_partition});
        }
    }
    return stops;
}

// Returns nothing if the partition has to wait for the end of a move.
std::optional<ErrorCode> stop(Services& services, const Stop& wanted) {
    const replica::Partition* partition = services.replicas.find(wanted.topic, wanted.partition);
    const bool is_stale = partition != nullptr && wanted.leader_epoch >= 0 &&
                          wanted.leader_epoch < partition->leadership().leader_epoch;
    if (is_stale) {
        return ErrorCode::fenced_leader_epoch;
    }
    const kafka::TopicPartition id{wanted.topic, kafka::PartitionId(wanted.partition)};
    if (wanted.deletes) {
        services.suspects.forget(id);
    }
    const bool has_epoch = !wanted.deletes && wanted.leader_epoch >= 0;
    resign_coordinators(services, id,
                        has_epoch ? std::optional(wanted.leader_epoch) : std::nullopt);
    // An order that was under way at the backup may now meet a later topic of the same name.
    const bool is_doubted = wanted.deletes && services.config.values().cleaner.is_held &&
                            partition != nullptr && partition->leadership().leader_epoch < 0;
    constexpr std::int32_t kEpochOfDeletedTopic = -2;
    std::optional<std::string> stray_reason;
    if (is_doubted) {
        stray_reason =
            "its deletion was ordered before this broker started, and millrace.retention.hold is true";
    } else if (partition != nullptr && partition->is_needed_for_repair() &&
               wanted.leader_epoch != kEpochOfDeletedTopic) {
        stray_reason =
            "it was reassigned while another replica is damaged, and may be the only intact one";
    }
    const Status status = services.replicas.stop(id, wanted.deletes, std::move(stray_reason));
    if (!status && status.error().code == Errc::busy) {
        return std::nullopt;
    }
    if (!status) {
        log_error("replica", "cannot stop {}-{}: {}", wanted.topic, wanted.partition,
                  status.error().message);
        return ErrorCode::kafka_storage_error;
    }
    return ErrorCode::none;
}

// Sets the replica aside after the delay, unless it has been deleted or assigned again by then.
void set_aside_later(Services& services, const replica::Partition& partition, Duration delay,
                     const std::string& reason) {
    const auto retry = [&services, id = partition.id(), epoch = partition.leadership().leader_epoch,
                        topic_id = partition.log().topic_id(), reason] {
        const replica::Partition* still = services.replicas.find(id);
        if (still != nullptr && still->leadership().leader_epoch == epoch &&
            still->log().topic_id() == topic_id && !set_aside(services, id, reason)) {
            set_aside_later(services, *still, kMoveEndPause, reason);
        }
    };
    services.replicas.mover().directory_of(partition.id())->run_after(delay, retry);
}

void retire(Services& services, const replica::Partition& partition, const std::string& reason) {
    const kafka::TopicPartition id = partition.id();
    (void)stop(services, {.topic = id.topic, .partition = id.partition.value()});
    if (partition.leadership().leader_epoch >= 0) {
        set_aside_later(services, partition, kStopReplicaWait, reason);
    } else if (!set_aside(services, id, reason)) {
        set_aside_later(services, partition, kMoveEndPause, reason);
    }
}

// A creation is not announced among the changes of settings, so this broker may still have those of
// a deleted topic of the name. As the controller, it would hold unclean elections by them.
void read_settings_of_new_topics(Services& services, const kafka::UpdateMetadataRequest& request) {
    if (!services.metadata.has_all_topics()) {
        return;
    }
    std::vector<std::string> entities;
    for (const auto& topic : request.topic_states) {
        const controller::CachedTopic* known = services.metadata.topic(topic.topic_name);
        if ((known == nullptr || known->id != topic.topic_id) &&
            kafka::check_topic_name(topic.topic_name)) {
            entities.push_back(controller::paths::topic_entity(topic.topic_name));
        }
    }
    services.cluster.load_configs(entities, [] {});
}

// The replicas that a new topic of the same name has on this broker are left to LeaderAndIsr.
void stop_former_topics(Services& services, const kafka::UpdateMetadataRequest& request) {
    for (const auto& topic : request.topic_states) {
        const controller::CachedTopic* known = services.metadata.topic(topic.topic_name);
        if (known == nullptr || known->id.is_zero()) {
            continue;
        }
        for (const replica::Partition* partition : services.replicas.of_topic(topic.topic_name)) {
            if (partition->log().topic_id().value_or(known->id) == known->id) {
                continue;
            }
            const auto state = known->partitions.find(partition->id().partition.value());
            if (state == known->partitions.end() ||
                std::ranges::count(state->second.replicas, services.broker_id) == 0) {
                stop_former_topic(services, *partition);
            }
        }
    }
}

// Sets aside the replicas that the assignment no longer names, unless StopReplica deletes them.
// This broker may have been away when they left, but the assignment may as well come from an old
// backup.
void set_strays_aside(Services& services, const kafka::UpdateMetadataRequest& request) {
    for (const auto& topic : request.topic_states) {
        for (const auto& state : topic.partition_states) {
            const replica::Partition* partition =
                services.replicas.find(topic.topic_name, state.partition_index);
            // A controller of Kafka names the new replicas while old ones still count as in sync, and may die before the next step.
            const bool is_needed =
                std::ranges::find(state.replicas, services.broker_id) != state.replicas.end() ||
                std::ranges::find(state.isr, services.broker_id) != state.isr.end();
            if (partition == nullptr || partition->log().failed() || is_needed ||
                state.leader < 0 || partition->log().topic_id() != topic.topic_id ||
                state.leader_epoch <= partition->leadership().leader_epoch) {
                continue;
            }
            retire(
                services, *partition,
                fmt::format("it is assigned to the brokers {}", fmt::join(state.replicas, ", ")));
        }
    }
}

}  // namespace

void note_later_epoch(Services& services, std::int32_t controller_epoch) {
    services.controller_epoch = std::max(services.controller_epoch, controller_epoch);
}

void forget_deleted_topics(Services& services, const std::map<std::string, kafka::Uuid>& topics) {
    std::set<std::string> names;
    for (const auto& [name, id] : topics) {
        names.insert(name);
        for (const replica::Partition* partition : services.replicas.of_topic(name)) {
            if (partition->log().topic_id() == id) {
                stop_former_topic(services, *partition);
            }
        }
    }
    services.groups.perform(services.groups.core().forget_topics(names, services.groups.moment()));
}

void stop_failed_replicas(Services& services) {
    for (replica::Partition* partition : services.replicas.all()) {
        if (partition->log().failed()) {
            partition->stop();
            resign_coordinators(services, partition->id(), std::nullopt);
        }
    }
}

void set_replica_config(Services& services, replica::Partition& partition,
                        const log::LogConfig& config) {
    const bool ends_restore = partition.log().config().mirror == log::MirrorRole::restoring &&
                              config.mirror != log::MirrorRole::restoring;
    partition.log().set_config(config);
    if (!ends_restore || !partition.leads()) {
        return;
    }
    if (partition.log().config().mirror == log::MirrorRole::none) {
        partition.log().begin_leader_epoch(partition.leadership().leader_epoch);
    }
    follow_leadership(services, partition, true);
}

void handle_leader_and_isr(Services& services, LeaderAndIsrRequest request,
                           Call<LeaderAndIsrRequest> call) {
    // Versions 0 and 1 name the topic in each partition.
    for (LeaderAndIsrPartition& state : std::exchange(request.ungrouped_partition_states, {})) {
        auto& topic = request.topic_states.emplace_back();
        topic.topic_name = state.topic_name;
        topic.partition_states.push_back(std::move(state));
    }
    // A new log takes no record before the settings of its topic are known: clients would take their refusal for final.
    std::vector<std::string> fresh = new_topics(services, request);
    add_doubted_settings(services, request, fresh);
    const auto is_gone = std::make_shared<bool>(false);
    call.when_gone([is_gone] { *is_gone = true; });
    const auto kept = std::make_shared<const LeaderAndIsrRequest>(std::move(request));
    const auto follow = [&services, kept, call, is_gone](ElectionFacts facts) {
        // The controller has sent an abandoned request again, and later ones may have followed.
        if (!*is_gone) {
            follow_controller(services, kept, call, is_gone, std::move(facts));
        }
    };
    services.cluster.load_configs(fresh, [&services, kept, follow] {
        if (auto suspects = electable_suspects(services, *kept); suspects.empty()) {
            follow({.controller = ControllerKind::unknown});
        } else {
            services.cluster.read_election_facts(kept->controller_id, services.broker_epoch(),
                                                 std::move(suspects), follow);
        }
    });
}

void handle_stop_replica(Services& services, kafka::StopReplicaRequest request,
                         Call<kafka::StopReplicaRequest> call) {
    const auto stops = std::make_shared<const std::vector<Stop>>(stops_of(request));
    const auto is_gone = std::make_shared<bool>(false);
    call.when_gone([is_gone] { *is_gone = true; });
    ReplicaOrders orders{.is_gone = is_gone};
    for (const Stop& wanted : *stops) {
        if (wanted.deletes) {
            orders.deletions.push_back(orders.partitions.size());
        }
        orders.partitions.push_back({wanted.topic, kafka::PartitionId(wanted.partition)});
    }
    orders.check_epochs = [&services, request = std::move(request)] {
        return check_epochs(services, request);
    };
    orders.perform = [&services, stops](const kafka::TopicPartition& /*id*/, std::size_t index) {
        return stop(services, (*stops)[index]);
    };
    orders.respond = [stops, call](ErrorCode fenced, std::span<const ErrorCode> errors) {
        kafka::StopReplicaResponse response;
        response.error_code = wire_code(fenced);
        for (std::size_t i = 0; i < errors.size(); ++i) {
            response.partition_errors.push_back(
                {(*stops)[i].topic, (*stops)[i].partition, wire_code(errors[i])});
        }
        call.respond(response);
    };
    perform_orders(services.loop, services.replicas, std::move(orders));
}

void handle_update_metadata(Services& services, kafka::UpdateMetadataRequest request,
                            Call<kafka::UpdateMetadataRequest> call) {
    kafka::UpdateMetadataResponse response;
    const ErrorCode fenced = check_epochs(services, request);
    response.error_code = wire_code(fenced);
    if (fenced == ErrorCode::none) {
        if (services.authorization != nullptr) {
            services.authorization->controller = call.principal();
        }
        read_settings_of_new_topics(services, request);
        const controller::MetadataCache::Change change = services.metadata.apply(request);
        if (!change.removed_topics.empty()) {
            GroupService& groups = services.groups;
            groups.perform(groups.core().forget_topics(change.removed_topics, groups.moment()));
        }
        stop_former_topics(services, request);
        set_strays_aside(services, request);
        if (services.suspects.must_ask_again(services.metadata)) {
            services.replication.notify_controller();
        }
        services.on_metadata();
    }
    call.respond(response);
}

void handle_alter_partition(Services& services, kafka::AlterPartitionRequest request,
                            Call<kafka::AlterPartitionRequest> call) {
    services.cluster.alter_partition(
        request, [call](kafka::AlterPartitionResponse response) { call.respond(response); });
}

void handle_controlled_shutdown(Services& services, kafka::ControlledShutdownRequest request,
                                Call<kafka::ControlledShutdownRequest> call) {
    services.cluster.controlled_shutdown(
        request, [call](kafka::ControlledShutdownResponse response) { call.respond(response); });
}

}  // namespace millrace::broker::api
