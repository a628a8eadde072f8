// The controller of a Kafka cluster in ZooKeeper mode: elected over /controller, it keeps every partition led and tells the
// brokers. A pure core: what ZooKeeper and brokers say comes in, reads, writes and requests go out.
//
// An input only changes the picture of the cluster and marks the topics that it concerns. step()
// then compares a limited number of marked topics with what they should be, and asks for another
// step while work is left. What differs is written to ZooKeeper under the controller epoch; when
// the write has happened, memory follows and the brokers are told. So a successor resumes from
// ZooKeeper alone, wherever its predecessor stopped.
//
// The owner performs effects in their order over one ZooKeeper session, sends requests to each broker first in, first out with
// endless retry while the broker lives, and feeds back what it learns. A watch that fires is reported with changed().
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/controller/briefings.h"
#include "broker/controller/election_requests.h"
#include "broker/controller/feature_updates.h"
#include "broker/controller/isr_requests.h"
#include "broker/controller/live_brokers.h"
#include "broker/controller/producer_id_requests.h"
#include "broker/controller/reassignment_requests.h"
#include "broker/controller/shutdown_requests.h"
#include "lib/base/random.h"
#include "lib/base/time.h"

namespace millrace::broker::controller {

struct ControllerView {
    std::optional<ControllerRecord> record;  // nullopt: no controller
    bool ours = false;                       // its owner is our session
    std::int32_t epoch = 0;
    std::int32_t epoch_version = 0;  // of the node /controller_epoch
    bool is_epoch_marked = false;
    // Read after the epoch. Raising them changes the version of that znode, and so ends a term.
    EpochFloors floors = {};
};

class Controller {
 public:
    // The random source names topics that have no id; it must outlive the controller.
    Controller(ControllerOptions options, Random& random);
    Controller(const Controller&) = delete;
    Controller& operator=(const Controller&) = delete;

    // A new session, the first one or a later one: look who controls, and run for it.
    ControlEffects start();
    // Everything of the old session is void. start() follows with the next one.
    ControlEffects session_expired();
    // A watch has fired; the topic only for Watched::topic.
    ControlEffects changed(Watched what, const std::string& topic = {});
    // The answer to the effect Step.
    ControlEffects step();

    ControlEffects controller_read(const ControllerView& view, WallTime now);
    ControlEffects brokers_read(std::map<std::int32_t, LiveBroker> brokers);
    ControlEffects topics_read(const std::set<std::string>& topics);
    // nullopt: there is no such topic.
    ControlEffects topic_read(const std::string& topic, const std::optional<TopicView>& view);
    // Its node holds nothing that can be read: what is known of the topic stays.
    ControlEffects topic_unreadable(const std::string& topic);
    ControlEffects deletions_read(const std::set<std::string>& topics);
    // nullopt: there is no such node.
    ControlEffects preferred_elections_read(
        const std::optional<std::vector<kafka::TopicPartition>>& partitions);
    ControlEffects listed_reassignments_read(std::optional<ListedReassignments> listed);
    ControlEffects producer_ids_read(const Result<std::int64_t>& first_free,
                                     std::int32_t node_version);
    // An empty record stands for a missing znode.
    ControlEffects levels_read(const Result<LevelsRecord>& record);
    ControlEffects feature_reports_read(std::map<std::int32_t, FeatureReport> reports, Instant now);
    ControlEffects written(WriteTicket ticket, zk::ErrorCode error,
                           const zk::MultiResults& results);
    ControlEffects log_dir_events_read(const LogDirEvents& events);
    ControlEffects leader_and_isr_answered(std::int32_t broker_id,
                                           const kafka::LeaderAndIsrResponse& response);
    // The answer to a StopReplica, with the request it belongs to.
    ControlEffects stop_replica_answered(std::int32_t broker_id,
                                         const kafka::StopReplicaRequest& request,
                                         const kafka::StopReplicaResponse& response);
    // The same for an OffsetForLeaderEpoch. Null: the answer is overdue, and may still come.
    ControlEffects log_ends_answered(std::int32_t broker_id,
                                     const kafka::OffsetForLeaderEpochRequest& request,
                                     const kafka::OffsetForLeaderEpochResponse* response);

    // Requests of brokers; each token gets one Answer. Epochs: -1 is a broker too old to know its own.
    ControlEffects alter_partition(ControlToken token, const kafka::AlterPartitionRequest& request);
    ControlEffects controlled_shutdown(ControlToken token, std::int32_t broker_id,
                                       std::int64_t broker_epoch);
    ControlEffects allocate_producer_ids(ControlToken token, std::int32_t broker_id,
                                         std::int64_t broker_epoch);
    // Requests of administrators, answered in the same way.
    ControlEffects elect_leaders(ControlToken token, ElectionKind kind,
                                 const std::set<kafka::TopicPartition>& partitions,
                                 const events::Asker& by = {});
    ControlEffects alter_reassignments(ControlToken token, const WantedReplicas& wanted,
                                       bool may_resize = true, const events::Asker& by = {});
    ControlEffects update_features(ControlToken token, const kafka::UpdateFeaturesRequest& request,
                                   Instant now);

    // Brokers that lead too few of the partitions whose preferred leader they are get them back.
    ControlEffects balance_leaders();
    // Partitions that are not led by their preferred leader.
    std::size_t count_led_elsewhere() const { return x_elections.count_led_elsewhere(); }
    // Leaders elected from outside the ISR, or in spite of a suspect log, since this process began.
    std::uint64_t unclean_elections() const { return x_partitions.unclean_elections(); }

    // Elected and done with loading.
    bool is_active() const { return x_context.is_active(); }
    // -1: nobody, as far as known.
    std::int32_t controller_id() const { return x_controller_id; }
    std::int32_t epoch() const { return x_context.epoch; }
    const ClusterState& state() const { return x_context.state; }
    bool is_being_deleted(const std::string& topic) const { return x_deletions.contains(topic); }
    // All that a deletion can do without brokers that are down is done; its end comes with them.
    bool is_deleted_where_live(const std::string& topic) const {
        return x_deletions.is_deleted_where_live(topic);
    }

    std::optional<std::string> invariants() const;

 private:
    ControlEffects finish();
    void work_on_topics(std::size_t& budget);
    void elect(const ControllerView& view, WallTime now);
    void election_finished(zk::ErrorCode error);
    void become(std::int32_t epoch, std::int32_t epoch_version);
    void activate();
    void resign(std::string why);
    void forget_topic(const std::string& name);
    void moved(std::string why);
    void step_down(const ControllerView& view);
    void write_finished(const Pending& write, zk::ErrorCode error);

    std::int32_t x_controller_id = -1;
    std::int32_t x_last_controller_id = -1;     // stays while there is none
    std::set<std::int32_t> x_successor_epochs;  // this broker has resigned for them
    bool x_topics_read = false;
    bool x_is_step_due = false;

    // Each part holds references to parts that are declared before it.
    ControlContext x_context;
    PartitionStates x_partitions;
    TopicDeletions x_deletions{x_context};
    ProducerIdRequests x_id_requests{x_context};
    ShutdownRequests x_shutdowns{x_context, x_partitions, x_deletions};
    IsrRequests x_isr_requests{x_context, x_partitions, x_deletions};
    ElectionRequests x_elections{x_context, x_partitions, x_deletions};
    ReassignmentRequests x_reassignments{x_context, x_partitions, x_deletions};
    Briefings x_briefings{x_context, x_partitions, x_deletions};  // decisions wait for these
    LiveBrokers x_brokers{x_context, x_partitions, x_deletions, x_briefings, x_shutdowns};
    FeatureUpdates x_features{x_context, x_brokers, x_deletions};
};

}  // namespace millrace::broker::controller
