// One broker. It starts, wires and stops the log directories, the listeners, the session with the
// coordinators, and the services that API handlers work on.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/api/records/dead_letter_writer.h"
#include "broker/cluster/clock_watch.h"
#include "broker/cluster/cluster_service.h"
#include "broker/cluster/controller_driver.h"
#include "broker/cluster/dynamic_configs.h"
#include "broker/cluster/feature_watch.h"
#include "broker/cluster/node_feature.h"
#include "broker/cluster/scram_users.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/share_service.h"
#include "broker/drivers/transaction_service.h"
#include "broker/events/recorder.h"
#include "broker/queue/delivery/queues.h"
#include "broker/replica/replication.h"
#include "broker/server/deleted_topics.h"
#include "broker/server/history_watch.h"
#include "broker/server/listener_set.h"
#include "broker/server/log_directories.h"
#include "broker/server/zk_session.h"

namespace millrace::broker::backup {
class BackupService;
}  // namespace millrace::broker::backup

namespace millrace::broker::link {
class LinkService;
}  // namespace millrace::broker::link

namespace millrace::broker::tier {
class TierService;
}  // namespace millrace::broker::tier

namespace millrace::broker::server {

class AclStore;
class PlannedStop;

// The states of Kafka's BrokerState metric.
enum class BrokerState : std::int8_t {
    not_running = 0,
    starting = 1,
    recovery = 2,
    running = 3,
    pending_shutdown = 6,
    shutting_down = 7,
};

class Node {
 public:
    // runtime outlives the node. on_end gets the exit code: 0 after stop(), else what went wrong is in the log.
    Node(runtime::Runtime runtime, Config config, std::function<void(int)> on_end);
    ~Node();
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    // Opens the log directories (blocking: recovery), binds the listeners and starts towards the coordinators. Meanwhile
    // on_progress hears how far it is, in words. So many threads load logs where num.recovery.threads.per.data.dir is unset.
    // Errors: busy, address_in_use, invalid_argument, io_error, disk_full, malformed.
    Status start(const std::function<void(std::string)>& on_progress = {}, unsigned processors = 1);
    // Tells the controller, closes the logs in order, ends the session; then on_end(0).
    void stop();

    BrokerState state() const { return x_state; }
    // ok once this broker is part of the cluster's metadata.
    Status ready() const;
    std::int32_t broker_id() const { return x_session.identity().broker_id; }
    const std::string& cluster_id() const { return x_session.identity().cluster_id; }
    controller::MetadataCache& metadata() { return x_metadata; }
    replica::ReplicaSet* replicas() { return x_replicas.get(); }
    const ControllerDriver* controller() const { return x_controller.get(); }
    const Acceptor& acceptor() const { return x_listeners.acceptor(); }
    api::GroupService* groups() { return x_groups.get(); }
    // Null until the broker is registered.
    const api::Services* services() const { return x_services.get(); }
    const SessionStatistics& sessions() const { return x_session.statistics(); }
    const runtime::RecentLatency& sync_times() const { return x_directories.sync_times(); }
    // Where this broker reaches another one, or itself; nullopt: the broker is not known to live.
    std::optional<runtime::Endpoint> address_of(std::int32_t id) const;
    // What every connection to a broker starts from: the TLS and the login of the inter-broker listener. The same object for life.
    const kafka::ClientOptions& peer_client() const { return x_listeners.peer_client(); }
    const ListenerTls& tls() const { return x_listeners.tls(); }
    // Towards the coordinators. After start().
    const zk::ClientSecurity& client_security() const { return x_session.security(); }
    // Of the latest controller whose requests were taken; 0 before the first.
    std::int32_t controller_epoch() const {
        return x_services == nullptr ? 0 : x_services->controller_epoch;
    }
    std::vector<log::LogDirectory*> directories() { return x_directories.all(); }
    // Null until the broker is registered.
    const tier::TierService* tier() const { return x_services ? x_tier.get() : nullptr; }
    const log::Cleaner* cleaner() const { return x_directories.cleaner(); }

    const events::RecentEvents& recent_events() const { return x_events.recent(); }
    runtime::Loop& loop() const { return x_runtime.loop; }
    runtime::DiskPool& workers() const { return x_runtime.disk; }
    // In force now.
    const Config& config() const { return x_config.in_force(); }
    const settings::BrokerSettings& settings() const { return x_config.values(); }
    settings::TopicSettings topic_settings(const std::string& topic) const;

 private:
    LogDirectories::Hooks directory_hooks();
    ZkSession::Hooks session_hooks();
    // Binds the listeners that the coordinators hold for this broker, and then registers it.
    void read_stored_listeners();
    void register_broker();
    controller::BrokerRegistration registration_record() const;
    void registered();
    // Reads the settings and levels, once a restore of the coordinators has been ruled out or answered.
    void use_session();
    // Loads what else must be known before the broker serves, once the settings and levels are.
    void load_stored_state();
    void session_ended();
    void detach_znodes();
    void update_listeners();
    // then runs when the delegation tokens are known, if there can be any.
    void load_tokens(std::function<void()> then);
    void make_services();
    void make_replicas();
    void make_node_features(const api::Peers& peers);
    void make_controller();
    void make_feature_watch();
    // then runs when the ACLs are known, if the broker has an authorizer.
    void load_acls(std::function<void()> then);
    // Reads how many partitions __consumer_offsets has.
    void learn_group_topic(std::function<void()> then);
    // The same for __transaction_state, once the metadata show it.
    void learn_transaction_topic();
    // The settings of topics and brokers are known.
    void settings_loaded();
    // The metadata or the state of the controller have changed.
    void cluster_changed();
    void metadata_changed();
    void config_changed(const std::string& entity);
    settings::TopicSettings replica_settings(const std::string& topic) const {
        x_configs.warn_if_missing(topic);
        return topic_settings(topic);
    }
    void set_broker_config();
    // To the logs of one topic, or of all.
    void apply_topic_settings(const std::optional<std::string>& only);
    void finish_stop();
    void end(int exit_code);

    runtime::Runtime x_runtime;
    events::Recorder x_events{x_runtime.loop};
    settings::BrokerConfig x_config;
    std::function<void(int)> x_on_end;
    BrokerState x_state = BrokerState::not_running;
    controller::MetadataCache x_metadata;
    api::Features x_features;
    ListenerSet x_listeners;
    LogDirectories x_directories;
    ZkSession x_session;
    Znodes x_znodes;
    ClockWatch x_clock{x_runtime.loop, x_znodes, x_events.sink()};
    HistoryWatch x_history;
    DeletedTopics x_deleted_topics;
    // The epochs of this broker and of the controller at the last UpdateMetadata.
    std::pair<std::int64_t, std::int32_t> x_metadata_epochs{-1, 0};
    DynamicConfigs x_configs;
    ScramUsers x_scram_users;
    std::unique_ptr<ControllerDriver> x_controller;
    std::unique_ptr<ClusterService> x_cluster;
    std::unique_ptr<FeatureWatch> x_feature_watch;
    std::unique_ptr<api::GroupService> x_groups;
    std::unique_ptr<api::TransactionService> x_transactions;
    std::unique_ptr<api::ShareService> x_share;
    std::unique_ptr<TokenStore> x_tokens;  // null without a secret key
    api::Offload x_offload;
    bool x_knows_group_topic = false;
    std::unique_ptr<AclStore> x_acls;  // null without an authorizer
    std::unique_ptr<api::Services> x_services;
    // Declared after the services, which waiting fetches need when their partition is destroyed.
    std::unique_ptr<replica::ReplicaSet> x_replicas;
    std::unique_ptr<replica::Replication> x_replication;
    std::unique_ptr<queue::Queues> x_queues;
    std::unique_ptr<api::DeadLetterWriter> x_dead_letters;  // null once the logs begin to close
    std::unique_ptr<link::LinkService> x_links;
    std::unique_ptr<tier::TierService> x_tier;
    std::unique_ptr<backup::BackupService> x_backups;
    std::vector<NodeFeature*> x_node_features;  // those three, once the broker is registered
    std::unique_ptr<PlannedStop> x_shutdown;
    std::int32_t x_shutdown_epoch = 0;  // of the controller that x_shutdown has last asked
    bool x_stopping = false;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
