// Creates topics, adds partitions and requests deletions. In ZooKeeper mode a broker writes the
// znodes, and the controller does the rest. A request for many topics is worked through in turns.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/api/call/services.h"
#include "broker/cluster/awaited_changes.h"
#include "broker/cluster/controller_driver.h"
#include "broker/cluster/znodes.h"
#include "broker/metadata/topic_writes.h"

namespace millrace::broker::server {

class TopicAdmin {
 public:
    // Of one request: topics that are begun in a turn, and that wait for the coordinators.
    static constexpr std::size_t kTopicsUnderWayMax = 250;

    // All references outlive this object.
    TopicAdmin(runtime::Loop& loop, Znodes znodes, const settings::BrokerConfig& config,
               const controller::MetadataCache& metadata, ControllerDriver& controller,
               AwaitedChanges& awaited);

    // As the members of api::Cluster.
    void set_restore_gate(std::function<bool()> is_closed) { x_is_closed = std::move(is_closed); }

    void create_topics(std::vector<controller::TopicSpec> topics, api::CreateOptions options,
                       api::TopicOutcomes then);
    void add_partitions(std::vector<controller::MorePartitions> topics, api::CreateOptions options,
                        api::TopicOutcomes then);
    void delete_topics(std::vector<std::string> topics, std::int32_t timeout_ms,
                       api::TopicOutcomes then, const events::Asker& by);

 private:
    // The work for one topic. It fails with the errors of Znodes.
    using TopicJob = jobs::Job<controller::Refusal>;
    // One request: its topics are written, then it waits for the cluster to follow.
    struct Batch {
        Znodes znodes;
        api::CreateOptions options;
        api::TopicOutcomes then;
        Instant retry_until;
        std::vector<api::TopicOutcome> outcomes;
        std::function<TopicJob(Batch&, std::size_t)> begin;
        std::function<bool(const api::TopicOutcome&)> is_seen;  // the cluster shows the change
        std::map<std::string, std::size_t> planned;             // new topics, and their outcomes
    };
    using BatchPtr = std::shared_ptr<Batch>;

    BatchPtr make_batch(api::CreateOptions options, api::TopicOutcomes then) const;
    void run(const BatchPtr& batch);
    jobs::Job<> run_topic(Batch& batch, std::size_t at);
    ChangeOptions retries_of(const Batch& batch) const;
    void await_cluster(const BatchPtr& batch);

    TopicJob create_topic(Batch& batch, std::size_t at, const controller::TopicSpec& spec);
    // Returns false if another topic has the name.
    jobs::Job<bool> write_topic(const Batch& batch, const controller::TopicPlan& plan);
    TopicJob extend_topic(const Batch& batch, const controller::MorePartitions& wanted);
    TopicJob request_deletion(const Batch& batch, const api::TopicOutcome& outcome);
    // The known topics that have this name or collide with it.
    std::set<std::string, std::less<>> topics_like(const std::string& name) const;
    controller::BrokerRacks live_brokers() const;

    runtime::Loop& x_loop;
    Znodes x_znodes;
    const settings::BrokerConfig& x_config;
    const controller::MetadataCache& x_metadata;
    ControllerDriver& x_controller;
    AwaitedChanges& x_awaited;
    std::set<std::string, std::less<>> x_being_created;  // automatic ones: asked for once
    std::function<bool()> x_is_closed;
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::server
