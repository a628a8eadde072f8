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
#include "broker/metadata/topic_writes.h"
#include "lib/runtime/life.h"

namespace millrace::broker::server {

class TopicAdmin {
 public:
    // Of one request: topics that are begun in a turn, and that wait for the coordinators.
    static constexpr std::size_t kTopicsUnderWayMax = 250;

    // All references outlive this object.
    TopicAdmin(runtime::Loop& loop, const settings::BrokerConfig& config,
               const controller::MetadataCache& metadata, ControllerDriver& controller,
               AwaitedChanges& awaited);

    // Null without a session.
    void set_client(zk::Client* client) { x_client = client; }

    // As the members of api::Cluster.
    void set_restore_gate(std::function<bool()> is_closed) { x_is_closed = std::move(is_closed); }

    void create_topics(std::vector<controller::TopicSpec> topics, api::CreateOptions options,
                       api::TopicOutcomes then);
    void add_partitions(std::vector<controller::MorePartitions> topics, api::CreateOptions options,
                        api::TopicOutcomes then);
    void delete_topics(std::vector<std::string> topics, std::int32_t timeout_ms,
                       api::TopicOutcomes then);

 private:
    // One request: its topics are written, then it waits for the cluster to follow.
    struct Job;
    using JobPtr = std::shared_ptr<Job>;
    struct Job {
        api::CreateOptions options;
        api::TopicOutcomes then;
        Instant retry_until;
        std::vector<api::TopicOutcome> outcomes;
        std::function<void(const JobPtr&, std::size_t)> begin;  // ends in finish_topic
        std::function<bool(const api::TopicOutcome&)> is_seen;  // the cluster shows the change
        std::map<std::string, std::size_t> planned;             // new topics, and their outcomes
        std::size_t begun = 0;
        std::size_t finished = 0;
        bool is_turn_due = false;
    };
    struct GrownTopic {
        std::string name;
        controller::TopicRecord record;
    };

    JobPtr make_job(api::CreateOptions options, api::TopicOutcomes then) const;
    void take_turn(const JobPtr& job);
    void schedule_turn(const JobPtr& job);
    void finish_topic(const JobPtr& job, std::size_t at,
                      kafka::ErrorCode error = kafka::ErrorCode::none, std::string message = {});
    void fail_topic(const JobPtr& job, std::size_t at, zk::ErrorCode error);
    // False: there is no session, and the topic has failed.
    bool has_session(const JobPtr& job, std::size_t at);
    bool should_retry(const Job& job, zk::ErrorCode error) const;
    void await_cluster(const JobPtr& job);

    void plan_topic(const JobPtr& job, std::size_t at, const controller::TopicSpec& spec);
    void create_topic(const JobPtr& job, std::size_t at, const controller::TopicPlan& plan,
                      controller::ConfigNode config_node);
    void compare_topic(const JobPtr& job, std::size_t at, const controller::TopicPlan& plan);
    void extend_topic(const JobPtr& job, std::size_t at, const controller::MorePartitions& wanted);
    void write_topic(const JobPtr& job, std::size_t at, const GrownTopic& topic,
                     std::int32_t version);
    void check_topic(const JobPtr& job, std::size_t at, const GrownTopic& topic,
                     std::int32_t version);
    void request_deletion(const JobPtr& job, std::size_t at);
    void check_deletion(const JobPtr& job, std::size_t at);
    // The known topics that have this name or collide with it.
    std::set<std::string, std::less<>> topics_like(const std::string& name) const;
    controller::BrokerRacks live_brokers() const;

    runtime::Loop& x_loop;
    const settings::BrokerConfig& x_config;
    const controller::MetadataCache& x_metadata;
    ControllerDriver& x_controller;
    AwaitedChanges& x_awaited;
    zk::Client* x_client = nullptr;
    std::set<std::string, std::less<>> x_being_created;  // automatic ones: asked for once
    std::function<bool()> x_is_closed;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
