// The group coordinator core with its effects performed: appends go to partitions of __consumer_offsets that this broker
// leads, answers go back to the calls that wait.
#pragma once

#include <functional>
#include <map>

#include "broker/drivers/coordinator_logs.h"
#include "broker/drivers/features.h"
#include "broker/drivers/regex_resolver.h"
#include "broker/group/coordinator.h"
#include "broker/metadata/metadata_cache.h"
#include "broker/replica/replica_set.h"
#include "broker/settings/broker_config.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::api {

class GroupService final : public group::ClusterView {
 public:
    // All references outlive the service.
    GroupService(runtime::Loop& loop, replica::ReplicaSet& replicas,
                 const settings::BrokerConfig& config, const controller::MetadataCache& metadata,
                 Features& features);
    ~GroupService() override;
    GroupService(const GroupService&) = delete;
    GroupService& operator=(const GroupService&) = delete;

    group::Coordinator& core() { return x_core; }
    RegexResolver& regex_resolver() { return x_regex_resolver; }
    group::Moment moment() const;
    // The partition of __consumer_offsets that holds a group.
    kafka::TopicPartition partition_of(const std::string& group_id) const;

    // Whether a member of this consumer group subscribes with the regular expression.
    bool uses_regex(const std::string& group_id, const std::string& regex) const;

    using Reply = std::function<void(const group::Response&)>;
    // Registers who waits for an answer; the token goes into the request of the core.
    group::Token expect(Reply reply);
    // Performs what a step of the core asked for.
    void perform(std::vector<group::Effect> effects);

    // This broker began to lead a partition of __consumer_offsets: its log is read in slices, then its groups are served.
    void lead(replica::Partition& partition);
    // It leads it no more. No epoch: the partition is gone.
    void resign(std::int32_t partition, std::optional<std::int32_t> leader_epoch);

    bool knows_topics() const override { return x_metadata.has_all_topics(); }
    std::uint64_t topics_version() const override { return x_metadata.topics_version(); }
    std::optional<group::TopicFacts> topic(std::string_view name) const override;
    const std::string* topic_name(const kafka::Uuid& id) const override {
        return x_metadata.topic_name(id);
    }
    const group::GroupConfigs& configs() const override { return x_group_configs; }
    bool has_consumer_groups() const override { return x_features.has(kafka::Feature::group); }
    bool is_retention_held() const override {
        return x_settings.cleaner.is_held || x_loop.expiry_now() != x_loop.wall_now();
    }

 private:
    Status replay(std::int32_t partition, const kafka::BatchView& batch,
                  const kafka::Record& record);
    void append(const group::Append& append);
    void arm_timer();
    // Of one partition, or of all.
    void warn_of_unserved_groups(std::optional<std::int32_t> partition) const;
    void report_uncommitted_loads(kafka::Dependents& out) const;

    runtime::Loop& x_loop;
    replica::ReplicaSet& x_replicas;
    const settings::BrokerSettings& x_settings;
    const group::GroupConfigs& x_group_configs;
    const controller::MetadataCache& x_metadata;
    const Features& x_features;
    CoordinatorLogs x_logs;
    group::Coordinator x_core;
    RegexResolver x_regex_resolver{x_loop, x_metadata, *this};
    Duration x_commit_timeout;
    std::uint64_t x_next_token = 1;
    std::map<std::uint64_t, Reply> x_waiting;
    std::map<std::int32_t, std::int64_t> x_load_ends;  // by partition: where its last load ends
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::optional<Instant> x_timer_at;
};

}  // namespace millrace::broker::api
