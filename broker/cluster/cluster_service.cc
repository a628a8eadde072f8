#include "broker/cluster/cluster_service.h"

#include <span>

#include "broker/metadata/zk_paths.h"
#include "lib/jobs/in_parallel.h"

namespace millrace::broker::server {

using controller::PartitionOutcome;

namespace {

// The epoch of a broker is the zxid of its registration, and its session sees all earlier znodes.
jobs::Job<api::ElectionFacts> election_facts(Znodes znodes, std::int32_t controller_id,
                                             std::int64_t broker_epoch,
                                             std::vector<kafka::TopicPartition> suspects) {
    namespace paths = controller::paths;
    constexpr std::size_t kReadsAtOnce = 64;
    const Znodes::Node registration = CO_TRY(co_await znodes.get(paths::broker(controller_id)));
    const auto broker = controller::decode_broker(data_of(registration));
    api::ElectionFacts facts;
    if (!broker || !broker->millrace) {
        facts.controller = broker ? api::ControllerKind::kafka : api::ControllerKind::unknown;
    }
    const auto deleted = CO_TRY(co_await znodes.children(std::string(paths::kDeleteTopics)));
    facts.deleted_topics.insert(deleted.begin(), deleted.end());
    const auto read_birth = [&](std::size_t i) -> jobs::Job<> {
        const kafka::TopicPartition& id = suspects[i];
        const Znodes::Node state =
            CO_TRY(co_await znodes.get(paths::partition_state(id.topic, id.partition.value())));
        if (!state || state->stat.czxid > broker_epoch) {
            facts.new_partitions.insert(id);
        }
        co_return {};
    };
    CO_TRY(co_await jobs::in_parallel(suspects.size(), kReadsAtOnce, read_birth));
    co_return facts;
}

}  // namespace

ClusterService::ClusterService(runtime::Loop& loop, const Znodes& znodes, std::int32_t broker_id,
                               const settings::BrokerConfig& config,
                               controller::MetadataCache& metadata, ControllerDriver& controller,
                               DynamicConfigs& configs, ProducerIdBlocks::Remember remember,
                               runtime::Network& to_coordinators)
    : x_znodes(znodes),
      x_metadata(metadata),
      x_controller(controller),
      x_configs(configs),
      x_awaited(loop),
      x_topics(loop, znodes, config, metadata, controller, x_awaited),
      x_settings_events(controller.sink()),
      x_config_writer(znodes, x_settings_events),
      x_producer_ids(znodes, broker_id, std::move(remember)),
      x_quorum(loop, to_coordinators,
               zk::ConnectString::parse(config.values().coordinators)->servers, metadata) {
    // Every broker reads a change, and one reports it.
    configs.observe([this, own = controller::paths::broker_entity(broker_id)](
                        const std::string& entity, const auto& before, const auto& after) {
        if (x_controller.core().is_active() || (entity == own && x_metadata.controller_id() >= 0)) {
            x_settings_events.read(entity, before, after);
        }
    });
}

void ClusterService::read_election_facts(std::int32_t controller_id, std::int64_t broker_epoch,
                                         std::vector<kafka::TopicPartition> suspects,
                                         std::function<void(api::ElectionFacts)> then) {
    x_jobs.start(
        election_facts(x_znodes, controller_id, broker_epoch, std::move(suspects)),
        [then = std::move(then)](const Result<api::ElectionFacts>& facts) {
            then(facts ? *facts : api::ElectionFacts{.controller = api::ControllerKind::unknown});
        });
}

void ClusterService::controlled_shutdown(
    const kafka::ControlledShutdownRequest& request,
    std::function<void(kafka::ControlledShutdownResponse)> then) {
    x_controller.controlled_shutdown(
        request.broker_id, request.broker_epoch,
        [then = std::move(then)](const controller::ShutdownAnswer& answer) {
            kafka::ControlledShutdownResponse response;
            response.error_code = static_cast<std::int16_t>(answer.error);
            for (const kafka::TopicPartition& partition : answer.remaining) {
                response.remaining_partitions.push_back(
                    {partition.topic, partition.partition.value()});
            }
            then(response);
        });
}

void ClusterService::allocate_producer_ids(
    const kafka::AllocateProducerIdsRequest& request,
    std::function<void(kafka::AllocateProducerIdsResponse)> then) {
    x_controller.allocate_producer_ids(
        request.broker_id, request.broker_epoch,
        [then = std::move(then)](const controller::ProducerIdsAnswer& answer) {
            kafka::AllocateProducerIdsResponse response;
            response.error_code = static_cast<std::int16_t>(answer.error);
            response.producer_id_start = answer.first;
            response.producer_id_len = answer.count;
            then(response);
        });
}

void ClusterService::elect_leaders(controller::ElectionKind kind,
                                   const std::set<kafka::TopicPartition>& partitions,
                                   std::int32_t timeout_ms, api::PartitionOutcomes then,
                                   const events::Asker& by) {
    const auto is_seen = [this](const PartitionOutcome& outcome) {
        const auto* known =
            x_metadata.partition(outcome.partition.topic, outcome.partition.partition.value());
        return outcome.leader < 0 || (known != nullptr && known->leader == outcome.leader);
    };
    x_controller.elect_leaders(
        kind, partitions,
        [this, timeout_ms, is_seen, then = std::move(then)](controller::PartitionsAnswer answer) {
            const auto elected =
                std::make_shared<std::vector<PartitionOutcome>>(std::move(answer.outcomes));
            x_awaited.add(
                elected->size(), timeout_ms,
                [elected, is_seen](std::size_t at) { return is_seen((*elected)[at]); },
                [elected, is_seen, then](std::size_t first_unseen) {
                    for (PartitionOutcome& outcome : std::span(*elected).subspan(first_unseen)) {
                        if (!is_seen(outcome)) {
                            outcome.error = kafka::ErrorCode::request_timed_out;
                        }
                    }
                    then(std::move(*elected));
                });
        },
        by);
}

void ClusterService::alter_reassignments(const controller::WantedReplicas& wanted, bool may_resize,
                                         api::PartitionOutcomes then, const events::Asker& by) {
    x_controller.alter_reassignments(
        wanted, may_resize,
        [then = std::move(then)](controller::PartitionsAnswer answer) {
            then(std::move(answer.outcomes));
        },
        by);
}

std::map<kafka::TopicPartition, controller::PartitionAssignment> ClusterService::reassignments()
    const {
    std::map<kafka::TopicPartition, controller::PartitionAssignment> found;
    for (const auto& [name, topic] : x_controller.core().state().topics()) {
        for (const auto& [number, partition] : topic.partitions) {
            if (controller::is_reassigned(partition.assignment) &&
                !x_controller.core().is_being_deleted(name)) {
                found.emplace(kafka::TopicPartition{name, kafka::PartitionId(number)},
                              partition.assignment);
            }
        }
    }
    return found;
}

}  // namespace millrace::broker::server
