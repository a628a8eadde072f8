// A cluster for tests of the API handlers of one broker.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "broker/api/call/services.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::testing {

using kafka::ErrorCode;

// The rest of a cluster, which agrees to everything and remembers nothing.
class AgreeableCluster final : public api::Cluster {
 public:
    explicit AgreeableCluster(runtime::Loop& loop) : x_loop(loop) {}

    // Settings of new topics come when the test calls these.
    bool is_slow = false;
    std::size_t refreshes = 0;
    std::vector<std::function<void()>> late;

    bool is_in_doubt = false;

    bool is_controller() const override { return true; }
    std::int32_t restored_epoch() const override { return 0; }
    void read_election_facts(std::int32_t, std::int64_t, std::vector<kafka::TopicPartition>,
                             std::function<void(api::ElectionFacts)> then) override {
        then(election_facts);
    }
    void create_topics(std::vector<controller::TopicSpec> topics, api::CreateOptions,
                       api::TopicOutcomes then) override {
        std::vector<api::TopicOutcome> outcomes;
        for (const controller::TopicSpec& topic : topics) {
            outcomes.push_back({.topic = topic.name});
        }
        answer(std::move(outcomes), std::move(then));
    }
    void add_partitions(std::vector<controller::MorePartitions> topics, api::CreateOptions,
                        api::TopicOutcomes then) override {
        std::vector<api::TopicOutcome> outcomes;
        for (const controller::MorePartitions& topic : topics) {
            outcomes.push_back({.topic = topic.topic});
        }
        answer(std::move(outcomes), std::move(then));
    }
    void delete_topics(std::vector<std::string> topics, std::int32_t, api::TopicOutcomes then,
                       const events::Asker&) override {
        std::vector<api::TopicOutcome> outcomes;
        for (const std::string& topic : topics) {
            outcomes.push_back({.topic = topic, .error = ErrorCode::request_timed_out});
        }
        answer(std::move(outcomes), std::move(then));
    }
    void update_features(const kafka::UpdateFeaturesRequest&,
                         std::function<void(ErrorCode, std::string)> then) override {
        x_loop.post([then] { then(ErrorCode::invalid_update_version, "Refused."); });
    }
    void describe_quorum(std::function<void(const kafka::DescribeQuorumResponse&)> then) override {
        x_loop.post([then] { then({}); });
    }
    const controller::ConfigMap& config_of(const std::string&) const override { return x_config; }
    bool is_config_in_doubt(const std::string&) const override { return is_in_doubt; }
    void refresh_config(std::string, std::function<void()> then) override {
        ++refreshes;
        x_loop.post(std::move(then));
    }
    void load_configs(const std::vector<std::string>& entities,
                      std::function<void()> then) override {
        if (is_slow && !entities.empty()) {
            late.push_back(std::move(then));
        } else {
            then();
        }
    }
    void catch_up_configs(std::function<void()> then) override { x_loop.post(std::move(then)); }
    void alter_config(std::string, api::ConfigChanges, bool,
                      std::function<void(ErrorCode, std::string)> then,
                      const events::Asker&) override {
        x_loop.post([then = std::move(then)] { then(ErrorCode::none, ""); });
    }
    void new_producer_id(std::function<void(ErrorCode, std::int64_t)> then) override {
        x_loop.post([then = std::move(then), id = ++x_last_id] { then(ErrorCode::none, id); });
    }
    void elect_leaders(controller::ElectionKind, const std::set<kafka::TopicPartition>& partitions,
                       std::int32_t, api::PartitionOutcomes then, const events::Asker&) override {
        std::vector<controller::PartitionOutcome> outcomes;
        for (const kafka::TopicPartition& partition : partitions) {
            outcomes.push_back({.partition = partition});
        }
        x_loop.post([outcomes = std::move(outcomes), then = std::move(then)] { then(outcomes); });
    }
    void alter_reassignments(const controller::WantedReplicas& wanted, bool /*may_resize*/,
                             api::PartitionOutcomes then, const events::Asker&) override {
        std::set<kafka::TopicPartition> partitions;
        for (const auto& [partition, target] : wanted) {
            partitions.insert(partition);
        }
        elect_leaders(controller::ElectionKind::preferred, partitions, 0, std::move(then), {});
    }
    std::map<kafka::TopicPartition, controller::PartitionAssignment> reassignments()
        const override {
        return {};
    }
    void controlled_shutdown(const kafka::ControlledShutdownRequest&,
                             std::function<void(kafka::ControlledShutdownResponse)> then) override {
        x_loop.post([then = std::move(then)] { then({}); });
    }
    void alter_partition(const kafka::AlterPartitionRequest&,
                         std::function<void(kafka::AlterPartitionResponse)> then) override {
        x_loop.post([then = std::move(then)] { then({}); });
    }
    void allocate_producer_ids(
        const kafka::AllocateProducerIdsRequest&,
        std::function<void(kafka::AllocateProducerIdsResponse)> then) override {
        x_loop.post([then = std::move(then)] { then({}); });
    }

    api::ElectionFacts election_facts;

 private:
    void answer(std::vector<api::TopicOutcome> outcomes, api::TopicOutcomes then) {
        x_loop.post([outcomes = std::move(outcomes), then = std::move(then)] { then(outcomes); });
    }

    runtime::Loop& x_loop;
    controller::ConfigMap x_config{{"cleanup.policy", "delete"}};
    std::int64_t x_last_id = 0;
};

}  // namespace millrace::broker::testing
