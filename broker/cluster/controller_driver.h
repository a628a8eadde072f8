// Runs the controller's effects: reads and writes of the coordinators, requests to brokers, answers.
// Every broker has one; it controls only while it is elected.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "broker/cluster/control_channel.h"
#include "broker/cluster/coordinator_reads.h"
#include "broker/controller/controller.h"
#include "broker/network/listing_pace.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/zk/client.h"

namespace millrace::broker::server {

struct ControllerDriverOptions {
    controller::ControllerOptions core;
    std::function<runtime::Endpoint()> own_address;  // of this broker, for requests to itself
    Duration request_timeout = 30s;                  // controller.socket.timeout.ms
    // How often leaders go back to the brokers that are named first; zero: they do not.
    Duration balance_every{};
    // Whether a topic may be led by a replica out of sync; asked when the topic is read.
    std::function<bool(const std::string& topic)> unclean_election;
    std::function<std::int32_t(const std::string& topic)> epoch_floor = [](const std::string&) {
        return 0;
    };
    // Told when another broker, or none (-1), became the controller.
    std::function<void(std::int32_t broker_id)> on_controller;
    // Told after each step of the core.
    std::function<void()> on_step;
    kafka::ClientOptions client = {};  // what connections start from: TLS and login
    events::Sink events = {};
};

class ControllerDriver {
 public:
    ControllerDriver(runtime::Runtime runtime, ControllerDriverOptions options);
    ~ControllerDriver();
    ControllerDriver(const ControllerDriver&) = delete;
    ControllerDriver& operator=(const ControllerDriver&) = delete;

    // A session is there; client and reads stay valid until session_expired or the end.
    void start(zk::Client& client, CoordinatorReads& reads);
    void session_expired();

    // The settings of a topic, or of all topics, may be others now: a partition without a leader may be waiting for that.
    void settings_changed(const std::optional<std::string>& topic);
    // This broker has written the znode. The controller need not wait for a listing to learn of it.
    void topic_created(const std::string& topic);
    void deletion_requested(const std::string& topic);

    void levels_changed() { perform(x_core.changed(controller::Watched::levels)); }

    const controller::Controller& core() const { return x_core; }
    events::Sink sink() const { return x_options.events; }
    // By broker; none unless this one controls.
    const std::map<std::int32_t, std::unique_ptr<ControlChannel>>& channels() const {
        return x_channels;
    }
    void controlled_shutdown(std::int32_t broker_id, std::int64_t broker_epoch,
                             std::function<void(controller::ShutdownAnswer)> then);
    void alter_partition(const kafka::AlterPartitionRequest& request,
                         std::function<void(kafka::AlterPartitionResponse)> then);
    void allocate_producer_ids(std::int32_t broker_id, std::int64_t broker_epoch,
                               std::function<void(controller::ProducerIdsAnswer)> then);
    void elect_leaders(controller::ElectionKind kind,
                       const std::set<kafka::TopicPartition>& partitions,
                       std::function<void(controller::PartitionsAnswer)> then,
                       const events::Asker& by);
    void alter_reassignments(const controller::WantedReplicas& wanted, bool may_resize,
                             std::function<void(controller::PartitionsAnswer)> then,
                             const events::Asker& by);
    void update_features(const kafka::UpdateFeaturesRequest& request,
                         std::function<void(controller::FeaturesAnswer)> then);

 private:
    // Where the answer to a request of the core goes.
    template <class Expected>
    controller::ControlToken expect(std::function<void(Expected)> then);
    void perform(controller::ControlEffects effects);
    void perform(const controller::ReadController&);
    void perform(const controller::ReadBrokers&);
    void perform(const controller::ReadTopics&);
    void perform(const controller::ReadTopic& effect);
    void perform(const controller::ReadDeletions&);
    void perform(const controller::ReadPreferredElections&);
    void perform(const controller::ReadReassignments&);
    void perform(const controller::ReadProducerIds&);
    void perform(const controller::ReadLogDirEvents&);
    void perform(const controller::ReadLevels&);
    void perform(const controller::ReadFeatureReports& effect);
    void perform(controller::Write& effect);
    void perform(const controller::DeleteTree& effect);
    void perform(const controller::ClearNotifications& effect);
    void perform(const controller::Connect& effect);
    void perform(const controller::Disconnect& effect);
    void perform(controller::Send& effect);
    void perform(const controller::Answer& effect);
    void perform(const controller::Step&);
    void perform(const controller::Elected&);
    void perform(const controller::Resigned&);
    void perform(events::Event& event) const { sink().emit(std::move(event)); }
    static void perform(const controller::LoweringWaits& effect);
    void await_lost_writes();
    void read_feature_reports();
    void balance_leaders_after(Duration delay);

    std::function<void()> on_change(controller::Watched what, const std::string& topic = {});
    // Lists a node with a child for each topic, and watches it.
    void list_topics(
        std::string_view path, controller::Watched what, ListingPace& pace,
        controller::ControlEffects (controller::Controller::*take)(const std::set<std::string>&));
    void await_controller();
    void read_epoch(controller::ControllerView view);
    void read_floors(controller::ControllerView view);
    void make_epoch(const controller::ControllerView& view);
    // A node that administrators make when they want something; null without it.
    void read_wishes(std::string_view path, controller::Watched what,
                     std::function<void(const zk::NodeData*)> then);
    void read_states(const std::string& topic, std::shared_ptr<controller::TopicView> view);
    void finish_topic_read(const std::string& topic, std::shared_ptr<controller::TopicView> view);
    static void take_state(controller::TopicView& view, std::int32_t partition,
                           const std::string& path, const zk::Answer<zk::NodeData>& answer);
    void delete_all(const std::string& path, const zk::CheckOp& epoch,
                    std::function<void(zk::ErrorCode)> then);
    void clear_children(const std::string& path, const zk::CheckOp& epoch);
    void disconnect(std::int32_t broker_id);
    void tell_controller();

    runtime::Runtime x_runtime;
    ControllerDriverOptions x_options;
    controller::Controller x_core;
    // Both of the present session; null without one.
    zk::Client* x_client = nullptr;
    CoordinatorReads* x_reads = nullptr;
    bool x_awaits_lost_writes = false;
    std::map<std::int32_t, std::unique_ptr<ControlChannel>> x_channels;
    std::uint64_t x_next_token = 1;
    std::map<std::uint64_t, std::function<void(const controller::Answer&)>> x_waiting;
    std::int32_t x_told_controller = -1;
    runtime::TimerId x_balance = runtime::TimerId::none;
    runtime::TimerId x_reports = runtime::TimerId::none;
    ListingPace x_topics_pace;
    ListingPace x_deletions_pace;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
