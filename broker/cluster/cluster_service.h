// Implements api::Cluster. It passes each request of an API handler to the class that writes the
// znodes, or to the controller of this broker.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "broker/api/call/services.h"
#include "broker/cluster/awaited_changes.h"
#include "broker/cluster/config_writer.h"
#include "broker/cluster/controller_driver.h"
#include "broker/cluster/dynamic_configs.h"
#include "broker/cluster/producer_id_blocks.h"
#include "broker/cluster/quorum_probe.h"
#include "broker/cluster/topic_admin.h"

namespace millrace::broker::server {

class ClusterService : public api::Cluster {
 public:
    // All references outlive this object.
    ClusterService(runtime::Loop& loop, const Znodes& znodes, std::int32_t broker_id,
                   const settings::BrokerConfig& config, controller::MetadataCache& metadata,
                   ControllerDriver& controller, DynamicConfigs& configs,
                   ProducerIdBlocks::Remember remember, runtime::Network& to_coordinators);

    // `client` is null while there is no session.
    void set_client(zk::Client* client) { x_quorum.set_client(client); }
    // The metadata or the state of the controller has changed: requests that wait for topics to come or go are looked at.
    void cluster_changed() { x_awaited.check(); }

    void keep_producer_ids_apart(Random& random) { x_producer_ids.keep_apart(random); }
    void set_lowest_producer_id(std::int64_t id) { x_producer_ids.set_lowest(id); }
    // While it returns true, no topic comes, grows or goes, and no producer gets an id.
    void set_restore_gate(const std::function<bool()>& is_closed) {
        x_is_closed = is_closed;
        x_topics.set_restore_gate(is_closed);
    }

    bool is_controller() const override { return x_controller.core().is_active(); }
    std::int32_t restored_epoch() const override {
        return x_controller.core().state().floors.waiting_epoch;
    }
    void read_election_facts(std::int32_t controller_id, std::int64_t broker_epoch,
                             std::vector<kafka::TopicPartition> suspects,
                             std::function<void(api::ElectionFacts)> then) override;
    void create_topics(std::vector<controller::TopicSpec> topics, api::CreateOptions options,
                       api::TopicOutcomes then) override {
        x_topics.create_topics(std::move(topics), std::move(options), std::move(then));
    }
    void add_partitions(std::vector<controller::MorePartitions> topics, api::CreateOptions options,
                        api::TopicOutcomes then) override {
        x_topics.add_partitions(std::move(topics), std::move(options), std::move(then));
    }
    void delete_topics(std::vector<std::string> topics, std::int32_t timeout_ms,
                       api::TopicOutcomes then, const events::Asker& by) override {
        x_topics.delete_topics(std::move(topics), timeout_ms, std::move(then), by);
    }
    const controller::ConfigMap& config_of(const std::string& entity) const override {
        return x_configs.of(entity);
    }
    bool is_config_in_doubt(const std::string& entity) const override {
        return x_configs.is_in_doubt(entity);
    }
    void refresh_config(std::string entity, std::function<void()> then) override {
        x_configs.refresh(entity, std::move(then));
    }
    void load_configs(const std::vector<std::string>& entities,
                      std::function<void()> then) override {
        x_configs.load_all(entities, std::move(then));
    }
    void catch_up_configs(std::function<void()> then) override {
        x_configs.catch_up(std::move(then));
    }
    void alter_config(std::string entity, api::ConfigChanges changes, bool replace,
                      std::function<void(kafka::ErrorCode, std::string)> then,
                      const events::Asker& by) override {
        x_config_writer.alter(std::move(entity), std::move(changes), replace, std::move(then), by);
    }
    void new_producer_id(std::function<void(kafka::ErrorCode, std::int64_t)> then) override {
        x_is_closed() ? then(kafka::ErrorCode::coordinator_load_in_progress, -1)
                      : x_producer_ids.next(std::move(then));
    }
    void elect_leaders(controller::ElectionKind kind,
                       const std::set<kafka::TopicPartition>& partitions, std::int32_t timeout_ms,
                       api::PartitionOutcomes then, const events::Asker& by) override;
    void alter_reassignments(const controller::WantedReplicas& wanted, bool may_resize,
                             api::PartitionOutcomes then, const events::Asker& by) override;
    std::map<kafka::TopicPartition, controller::PartitionAssignment> reassignments() const override;
    void update_features(const kafka::UpdateFeaturesRequest& request,
                         std::function<void(kafka::ErrorCode, std::string)> then) override {
        x_controller.update_features(request, [then](controller::FeaturesAnswer answer) {
            then(answer.error, std::move(answer.message));
        });
    }
    void describe_quorum(QuorumProbe::Done then) override { x_quorum.describe(std::move(then)); }
    void controlled_shutdown(const kafka::ControlledShutdownRequest& request,
                             std::function<void(kafka::ControlledShutdownResponse)> then) override;
    void alter_partition(const kafka::AlterPartitionRequest& request,
                         std::function<void(kafka::AlterPartitionResponse)> then) override {
        x_controller.alter_partition(request, std::move(then));
    }
    void allocate_producer_ids(
        const kafka::AllocateProducerIdsRequest& request,
        std::function<void(kafka::AllocateProducerIdsResponse)> then) override;

 private:
    Znodes x_znodes;
    controller::MetadataCache& x_metadata;
    ControllerDriver& x_controller;
    DynamicConfigs& x_configs;
    AwaitedChanges x_awaited;
    TopicAdmin x_topics;
    SettingsEvents x_settings_events;
    ConfigWriter x_config_writer;
    ProducerIdBlocks x_producer_ids;
    QuorumProbe x_quorum;
    std::function<bool()> x_is_closed = [] { return false; };
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::server
