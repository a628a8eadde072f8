#include "broker/server/node.h"

#include <algorithm>

#include "broker/api/call/config_entries.h"
#include "broker/api/call/handlers.h"
#include "broker/backup/service/backup_service.h"
#include "broker/cluster/acl_store.h"
#include "broker/cluster/stored_passwords.h"
#include "broker/link/control/link_service.h"
#include "broker/metadata/zk_paths.h"
#include "broker/server/election_inquiry.h"
#include "broker/server/exit_code.h"
#include "broker/server/planned_stop.h"
#include "broker/server/service_options.h"
#include "broker/tier/service/tier_service.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/version.h"

namespace millrace::broker::server {

using controller::paths::topic_entity;

Node::Node(runtime::Runtime runtime, Config config, std::function<void(int)> on_end)
    : x_runtime(runtime),
      x_config(std::move(config)),
      x_on_end(std::move(on_end)),
      x_listeners(runtime, x_config, x_metadata,
                  [this](const sasl::ScramKind& kind, const std::string& name, bool is_token) {
                      return x_scram_users.account_of(kind, name, is_token);
                  }),
      x_directories(runtime, x_config, directory_hooks()),
      x_session(runtime, x_config, session_hooks()),
      x_znodes(runtime.loop,
               [this] { return x_cluster->is_controller() ? x_controller->core().epoch() : -1; }),
      x_history(runtime.loop, x_session, x_metadata,
                {.on_deposed = [this](auto epoch) { api::note_later_epoch(*x_services, epoch); },
                 .on_fatal = [this] { end(kExitStart); }}),
      x_deleted_topics(
          runtime.loop, x_session, x_metadata,
          [this](const auto& topics) { api::forget_deleted_topics(*x_services, topics); }),
      x_configs(
          runtime.loop, [this](const std::string& entity) { config_changed(entity); },
          [this] {
              apply_topic_settings(std::nullopt);
              x_directories.settings_changed();  // the cleaner looks at the logs again
          }),
      x_scram_users(x_configs),
      x_offload(runtime.disk) {}

// Closing connections need the services, while connections to other brokers need the TLS stores.
// So the connections of clients are destroyed first, and the rest of x_listeners almost last.
Node::~Node() {
    x_shutdown.reset();
    x_listeners.destroy_connections();
}

LogDirectories::Hooks Node::directory_hooks() {
    LogDirectories::Hooks hooks{.events = x_events.sink()};
    hooks.config_of = [this](const std::string& topic) { return replica_settings(topic).log; };
    hooks.is_assigned = [this](const log::PartitionLog& log) {
        const controller::CachedTopic* topic = x_metadata.topic(log.partition().topic);
        return topic != nullptr && topic->partitions.contains(log.partition().partition.value()) &&
               (topic->id.is_zero() || log.topic_id().value_or(topic->id) == topic->id);
    };
    hooks.knows_assignment = [this] { return x_metadata_epochs.first >= 0; };
    hooks.on_failure = [this] {
        if (x_replicas != nullptr) {  // otherwise the first LeaderAndIsr finds it out
            api::stop_failed_replicas(*x_services);
            x_session.notify_directory_failure();
        }
    };
    hooks.on_last_failure = [this] { end(kExitDisk); };
    return hooks;
}

ZkSession::Hooks Node::session_hooks() {
    return {.record = [this] { return registration_record(); },
            .on_connected = [this] { read_stored_listeners(); },
            .on_registered = [this] { registered(); },
            .on_reconnected = [this] { x_history.changed(); },
            .on_ended = [this] { session_ended(); },
            .on_fatal = [this](int exit_code) { end(exit_code); }};
}

Status Node::ready() const {
    if (x_stopping) {
        return fail(Errc::shutting_down, "the broker is stopping");
    }
    TRY(x_listeners.certified());
    if (broker_id() < 0 || x_services == nullptr) {
        return fail(Errc::busy, "not registered with the coordinators yet");
    }
    if (x_metadata.controller_id() < 0 || !x_metadata.is_alive(broker_id())) {
        return fail(Errc::busy, "this broker is not in the metadata of a controller yet");
    }
    return {};
}

Status Node::start(const std::function<void(std::string)>& on_progress, unsigned processors) {
    x_state = BrokerState::starting;
    if (settings().coordinators.empty()) {
        return fail(Errc::invalid_argument,
                    "zookeeper.connect: must be set to host:port[,host:port][/chroot]");
    }
    TRY(x_listeners.prepare());
    TRY(x_session.prepare());
    TRY(backup::BackupService::check_settings(config()));
    x_tier = TRY(tier::TierService::make(x_runtime, x_znodes, config()));
    x_state = BrokerState::recovery;
    TRY(x_directories.open(on_progress, processors));
    TRY(x_history.open(directories()));
    TRY(x_listeners.bind());
    x_listeners.when_certified([this] { x_session.start(); });
    return {};
}

// This has to precede the first registration, because Kafka's controller keeps the first address
// that it has read.
void Node::read_stored_listeners() {
    const std::int32_t id = settings().broker_id >= 0
                                ? settings().broker_id
                                : x_directories.stored_broker_id().value_or(-1);
    if (x_services != nullptr || id < 0) {
        register_broker();
        return;
    }
    const std::string path = controller::paths::config(controller::paths::broker_entity(id));
    const auto take = [this, path](const zk::Answer<zk::NodeData>& answer) {
        if (answer.error == zk::ErrorCode::connection_loss ||
            answer.error == zk::ErrorCode::session_expired ||
            answer.error == zk::ErrorCode::auth_failed || x_stopping) {
            return;  // asked again on the next connection
        }
        const Status bound = x_listeners.bind_stored(
            controller::decode_config(answer.value.data).value_or(controller::ConfigMap()), path);
        if (!bound) {
            log_error("listener",
                      "{}; free the address, or change them with kafka-configs.sh --zookeeper",
                      bound.error().message);
            end(kExitStart);
            return;
        }
        register_broker();
    };
    x_session.client().get_data(path, {}, take);
}

void Node::register_broker() {
    x_session.register_broker(x_directories.stored_broker_id(), x_directories.stored_cluster_id());
}

controller::BrokerRegistration Node::registration_record() const {
    return {.endpoints = registered_endpoints(x_listeners.listeners()),
            .timestamp = x_runtime.loop.wall_now().millis,
            .rack = settings().rack,
            .millrace = controller::MillraceMark{std::string(runtime::version()),
                                                 kafka::FeatureLevels::highest()}};
}

void Node::registered() {
    for (log::LogDirectory* directory : directories()) {
        const Status status = directory->set_meta(broker_id(), cluster_id());
        if (!x_directories.is_any_online()) {
            return;  // on_last_failure has ended the broker
        }
        if (!status && directory->online()) {
            log_error("broker", "{}: {}", directory->path(), status.error().message);
            end(kExitStart);
            return;
        }
    }
    log_info("broker", "registered as broker {} of cluster {}, epoch {}", broker_id(), cluster_id(),
             x_session.identity().broker_epoch);
    if (x_services == nullptr) {
        make_services();
        make_feature_watch();
    }
    x_history.attach([this] { use_session(); });
}

void Node::use_session() {
    x_session.reads()->get_data(std::string(controller::paths::kClusterId), {},
                                [this](const zk::Answer<zk::NodeData>& answer) {
                                    if (answer.ok()) {
                                        x_scram_users.set_cluster_id_node(answer.value);
                                    }
                                });
    x_znodes.attach(x_session.client(), *x_session.reads());
    x_clock.attach(broker_id());
    x_cluster->set_client(&x_session.client());
    learn_transaction_topic();
    x_feature_watch->attach();
    std::ranges::for_each(x_node_features, &NodeFeature::attach);
    x_configs.attach(x_session.client(), broker_id(),
                     [this] { x_feature_watch->when_known([this] { load_stored_state(); }); });
}

void Node::load_stored_state() {
    load_acls(
        [this] { load_tokens([this] { learn_group_topic([this] { settings_loaded(); }); }); });
}

void Node::detach_znodes() {
    x_znodes.detach();
    std::ranges::for_each(x_node_features, &NodeFeature::detach);
}

void Node::session_ended() {
    detach_znodes();
    if (x_tokens != nullptr) {
        x_tokens->detach();
    }
    x_configs.detach();
    if (x_acls != nullptr) {
        x_acls->detach();
    }
    if (x_cluster != nullptr) {
        x_cluster->set_client(nullptr);
        x_controller->session_expired();
    }
    x_history.detach();
}

void Node::make_replicas() {
    replica::Surroundings around = replica_surroundings(settings(), broker_id(), x_runtime.loop);
    around.events = x_events.sink();
    around.propose = [this](const replica::Partition& partition, const replica::IsrProposal& isr) {
        x_replication->propose(partition, isr);
    };
    x_replicas = std::make_unique<replica::ReplicaSet>(directories(), std::move(around));
    x_replicas->mover().set_rate(settings().directory_move_throttle);
    replica::Replication::Options options = replication_options(settings(), broker_id());
    options.broker_epoch = [this] { return x_session.identity().broker_epoch; };
    options.endpoint = [this](std::int32_t id) { return address_of(id); };
    options.controller = [this] { return address_of(x_metadata.controller_id()); };
    options.notify_controller = [this] { x_session.notify_directory_failure(); };
    options.client = peer_client();
    options.inquire =
        election_inquiry(x_session, x_metadata, std::bind_front(&Node::topic_settings, this));
    x_replication =
        std::make_unique<replica::Replication>(x_runtime, *x_replicas, std::move(options));
}

void Node::make_controller() {
    auto options =
        controller_options(settings(), broker_id(), x_listeners.listeners().inter_broker);
    options.client = peer_client();
    options.events = x_events.sink();
    options.own_address = [this] { return own_address(x_listeners.listeners()); };
    options.epoch_floor = [this](const std::string& topic) {
        return std::max(x_links->epoch_floor(topic),
                        backup::restore_floor(x_configs.of(topic_entity(topic))));
    };
    options.core.copy_end = [this](const kafka::TopicPartition& at) {
        return x_links->copy_end(at.topic, at.partition.value());
    };
    options.unclean_election = [this](const std::string& topic) {
        return topic_settings(topic).unclean_leader_election;
    };
    options.on_controller = [this](std::int32_t id) {
        x_metadata.set_controller_id(id);
        if (x_shutdown != nullptr && id >= 0) {
            x_shutdown->controller_changed();
        }
    };
    options.on_step = [this] { cluster_changed(); };
    x_controller = std::make_unique<ControllerDriver>(x_runtime, std::move(options));
}

void Node::make_services() {
    make_replicas();
    make_controller();
    x_cluster = std::make_unique<ClusterService>(
        x_runtime.loop, x_znodes, broker_id(), x_config, x_metadata, *x_controller, x_configs,
        std::bind_front(&HistoryWatch::remember, &x_history), x_session.security().network());
    const auto controls = [this] { return x_cluster->is_controller(); };
    x_tokens = TokenStore::make(loop(), x_znodes, config(), controls, x_events.sink());
    x_scram_users.set_tokens(x_tokens.get());
    x_groups = std::make_unique<api::GroupService>(x_runtime.loop, *x_replicas, x_config,
                                                   x_metadata, x_features);
    const api::Peers peers{x_runtime, broker_id(),
                           [this](std::int32_t id) { return address_of(id); }, peer_client()};
    x_share = std::make_unique<api::ShareService>(peers, x_config, x_features, *x_replicas,
                                                  x_metadata, *x_groups,
                                                  [this] { api::create_share_topic(*x_services); });
    x_transactions = std::make_unique<api::TransactionService>(peers, x_config, *x_replicas,
                                                               x_metadata, *x_groups, x_features);
    x_queues = std::make_unique<queue::Queues>(
        x_runtime.loop, *x_replicas, x_config.groups(),
        [this](auto request, auto done) { x_links->submit(std::move(request), std::move(done)); });
    x_features.add({.feature = kafka::Feature::share,
                    .on_level = [this] { x_queues->set_levels(x_features.levels()); }});
    if (!settings().authorizer.empty()) {
        x_acls =
            std::make_unique<AclStore>(loop(), x_znodes, settings(), controls, x_events.sink());
    }
    x_services = std::make_unique<api::Services>(
        api::Services{.loop = x_runtime.loop,
                      .config = x_config,
                      .broker_id = broker_id(),
                      .cluster_id = cluster_id(),
                      .broker_epoch = [this] { return x_session.identity().broker_epoch; },
                      .features = x_features,
                      .replicas = *x_replicas,
                      .replication = *x_replication,
                      .metadata = x_metadata,
                      .groups = *x_groups,
                      .transactions = *x_transactions,
                      .share = *x_share,
                      .queues = *x_queues,
                      .cluster = *x_cluster,
                      .offload = x_offload,
                      .authorization = x_acls == nullptr ? nullptr : &x_acls->authorization(),
                      .tokens = x_tokens.get(),
                      .fetch_sessions = {settings().fetch_sessions_max, x_runtime.loop.random()},
                      .on_metadata = [this] { metadata_changed(); },
                      .events = x_events.sink(),
                      .recorder = &x_events});
    x_services->admits = std::bind_front(&HistoryWatch::admits, &x_history);
    x_services->check_settings = std::bind_front(&ListenerSet::check_settings, &x_listeners);
    x_dead_letters = std::make_unique<api::DeadLetterWriter>(peers, *x_services);
    make_node_features(peers);
}

void Node::make_node_features(const api::Peers& peers) {
    x_links = link::LinkService::make(
        peers, *x_services, x_znodes,
        {.check_epoch_floor = [this](const auto& topic) { x_controller->settings_changed(topic); },
         .on_used = [this] { x_cluster->keep_producer_ids_apart(loop().random()); }});
    x_services->links = x_links.get();
    x_tier->connect(*x_services, std::bind_front(&HistoryWatch::follow_bucket, &x_history));
    x_backups = backup::BackupService::make(
        peers, *x_services, x_znodes, *x_tier,
        {std::bind_front(&HistoryWatch::raise_epochs_above, &x_history),
         std::bind_front(&ClusterService::set_lowest_producer_id, x_cluster.get()),
         [this](std::int32_t epoch) { (void)x_history.follow_bucket(epoch); }});
    x_services->backups = x_backups.get();
    x_cluster->set_restore_gate([this] { return x_backups->is_closed(); });
    x_node_features = {x_backups.get(), x_links.get(), x_tier.get()};
}

void Node::make_feature_watch() {
    x_feature_watch = std::make_unique<FeatureWatch>(
        x_znodes, broker_id(), x_features, *x_replicas,
        FeatureWatch::Hooks{.on_change =
                                [this] {
                                    x_controller->levels_changed();
                                    x_history.changed();
                                },
                            .on_producers_outdated = [this] { x_listeners.renew_producers(); },
                            .on_fatal = [this] { end(kExitStart); }});
}

void Node::load_acls(std::function<void()> then) {
    if (x_acls == nullptr) {
        then();
        return;
    }
    x_acls->attach(x_session.client(), [this, then = std::move(then)](const Status& loaded) {
        if (!loaded) {
            log_error("broker", "cannot start: {}", loaded.error().message);
            end(kExitStart);
            return;
        }
        then();
    });
}

void Node::load_tokens(std::function<void()> then) {
    if (x_tokens == nullptr) {
        then();
        return;
    }
    x_tokens->attach(x_session.client(), std::move(then));
}

// The number of partitions is fixed when the topic is made, by whichever broker; every group has its place by it.
void Node::learn_group_topic(std::function<void()> then) {
    if (x_knows_group_topic) {
        then();
        return;
    }
    if (x_session.reads() == nullptr) {
        return;  // asked again in the next session
    }
    x_session.reads()->get_data(
        controller::paths::topic(kafka::kGroupTopic), {},
        [this, then = std::move(then)](const zk::Answer<zk::NodeData>& answer) {
            const auto topic = controller::decode_topic(answer.value.data);
            if (answer.ok() && topic && !topic->partitions.empty()) {
                x_knows_group_topic = true;
                x_scram_users.set_group_topic_id(topic->id);
                x_groups->core().set_offsets_topic_partitions(
                    static_cast<std::int32_t>(topic->partitions.size()));
            }
            then();
        });
}

// Metadata from a controller of Apache Kafka lacks the partitions that have never had a leader.
void Node::learn_transaction_topic() {
    if (x_session.reads() == nullptr || x_transactions->core().knows_partition_count() ||
        x_metadata.topic(kafka::kTransactionTopic) == nullptr) {
        return;
    }
    const auto learn = [this](const zk::Answer<zk::NodeData>& answer) {
        if (const auto topic = controller::decode_topic(answer.value.data); answer.ok() && topic) {
            x_transactions->core().set_partition_count(
                static_cast<std::int32_t>(topic->partitions.size()));
        }
    };
    x_session.reads()->get_data(controller::paths::topic(kafka::kTransactionTopic), {}, learn);
}

void Node::settings_loaded() {
    if (x_stopping) {
        return;
    }
    if (x_state != BrokerState::running) {
        // Not before: what the coordinators hold may keep records that the file alone would let go, and allow larger ones.
        x_directories.start();
        x_replicas->mover().resume();
        x_directories.start_cleaner();
        std::ranges::for_each(x_node_features, &NodeFeature::start);
        if (const Status serving = x_listeners.serve(*x_services); !serving) {
            log_error("listener", "{}", serving.error().message);
            end(kExitStart);
            return;
        }
        x_state = BrokerState::running;
        update_listeners();  // the settings may have changed since the registration
        renew_stored_passwords(x_config, broker_id(), *x_cluster);
        // In Kafka's words: Testcontainers and start scripts wait for them.
        log_info("broker", "[KafkaServer id={}] started", broker_id());
    }
    x_controller->start(x_session.client(), *x_session.reads());
}

std::optional<runtime::Endpoint> Node::address_of(std::int32_t id) const {
    if (id == broker_id()) {
        return own_address(x_listeners.listeners());
    }
    const auto broker = x_metadata.broker(id, x_listeners.listeners().inter_broker);
    if (!broker) {
        return std::nullopt;
    }
    return runtime::Endpoint{broker->host, static_cast<std::uint16_t>(broker->port)};
}

void Node::cluster_changed() {
    if (x_backups != nullptr) {
        x_cluster->cluster_changed();
        std::ranges::for_each(x_node_features, &NodeFeature::controller_changed);
    }
}

void Node::metadata_changed() {
    x_history.changed();
    const std::pair epochs(x_session.identity().broker_epoch, controller_epoch());
    if (const auto before = std::exchange(x_metadata_epochs, epochs);
        before.first >= 0 && before != epochs) {
        x_deleted_topics.check();
    }
    x_share->forget_topics(x_metadata.take_deleted_ids());
    learn_transaction_topic();
    if (const controller::CachedTopic* topic = x_metadata.topic(kafka::kGroupTopic)) {
        x_scram_users.set_group_topic_id(topic->id);
        learn_group_topic([] {});
    }
    cluster_changed();
    // A new controller takes requests from the moment when it sends its own first.
    if (x_shutdown != nullptr &&
        std::exchange(x_shutdown_epoch, controller_epoch()) != controller_epoch()) {
        x_shutdown->controller_changed();
    }
}

void Node::config_changed(const std::string& entity) {
    x_history.changed();
    if (entity.starts_with(kTopicPrefix)) {
        const std::string topic = entity.substr(kTopicPrefix.size());
        x_links->settings_changed(topic, [&] { apply_topic_settings(topic); });
    } else if (const auto limited = quota::Entity::from_path(entity)) {
        for (const std::string& remark : x_services->quotas.set(*limited, x_configs.of(entity))) {
            log_warning("config", "quotas of {}: {}", entity, remark);
        }
    } else if (const auto group_id = api::group_of_entity(entity)) {
        x_config.set_group(*group_id, x_configs.of(entity));
    } else {
        set_broker_config();
        update_listeners();
        x_listeners.reconfigure_security();
    }
}

void Node::update_listeners() {
    if (x_state == BrokerState::running && x_listeners.update()) {
        x_session.update_registration();
    }
}

settings::TopicSettings Node::topic_settings(const std::string& topic) const {
    auto own = settings::with_own(settings().topics, x_configs.of(topic_entity(topic)));
    own.log.is_deletion_paused = x_configs.is_in_doubt(topic_entity(topic));
    own.unclean_leader_election &= !own.log.is_deletion_paused;
    own.log.tier_delete_delay_ms = to_millis(settings().tier.delete_delay);
    if (x_links != nullptr) {
        x_links->set_role(topic, own.log);
    }
    if (backup::restore_floor(x_configs.of(topic_entity(topic))) > 0) {
        own.log.mirror = log::MirrorRole::restoring;
    }
    return own;
}

void Node::set_broker_config() {
    const auto& for_all = x_configs.of(std::string(controller::paths::kAllBrokersEntity));
    const auto& own = x_configs.of(controller::paths::broker_entity(broker_id()));
    if (for_all == x_config.for_all() && own == x_config.own()) {
        return;
    }
    for (const std::string& remark : x_config.set_dynamic(for_all, own)) {
        log_warning("config", "{}", remark);
    }
    x_listeners.update_limits();
    x_directories.settings_changed();
    x_replication->set_fetchers(settings().replica_fetchers);
    apply_topic_settings(std::nullopt);
}

void Node::apply_topic_settings(const std::optional<std::string>& only) {
    set_replica_configs(*x_services, only, std::bind_front(&Node::replica_settings, this));
    set_throttle_rates(*x_services);
    if (only) {
        set_throttled_replicas(*x_services, *only, topic_settings(*only));
    }
    x_controller->settings_changed(only);
}

void Node::stop() {
    if (x_stopping) {
        return;
    }
    x_stopping = true;
    log_info("broker", "stopping");
    const BrokerState before = std::exchange(x_state, BrokerState::pending_shutdown);
    x_session.stop();
    x_deleted_topics.stop();
    // A broker that no controller has contacted yet leads no partitions.
    if (before != BrokerState::running || controller_epoch() == 0) {
        finish_stop();
        return;
    }
    x_shutdown_epoch = controller_epoch();
    ControlledShutdown::Options options;
    options.broker_id = broker_id();
    options.controller = [this] { return address_of(x_metadata.controller_id()); };
    options.client = peer_client();
    x_shutdown = std::make_unique<PlannedStop>(x_runtime, x_config, x_session, *x_backups, options);
    x_shutdown->begin([this] { finish_stop(); });
}

void Node::finish_stop() {
    x_state = BrokerState::shutting_down;
    x_session.abandon();
    x_directories.stop_cleaner();
    x_listeners.stop();
    detach_znodes();
    if (x_replication != nullptr) {
        x_dead_letters.reset();
        std::ranges::for_each(x_node_features, &NodeFeature::stop);
        x_replication->stop();
        x_transactions->stop();
        x_replicas->mover().stop();
    }
    const auto close_directories = x_life.guard([this] {
        x_directories.close([this](bool all_closed) {
            if (x_state != BrokerState::not_running) {
                end(all_closed ? kExitOk : kExitDisk);
            }
        });
    });
    x_history.finish([this, close_directories] {
        x_session.close([this, close_directories] { x_history.when_idle(close_directories); });
    });
}

void Node::end(int exit_code) {
    x_stopping = true;
    x_state = BrokerState::not_running;
    x_session.abandon();
    x_on_end(exit_code);
}

}  // namespace millrace::broker::server
