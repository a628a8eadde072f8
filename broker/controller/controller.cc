#include "broker/controller/controller.h"

#include <algorithm>

#include "broker/controller/log_elections.h"
#include "broker/controller/partition_events.h"
#include "broker/controller/staying_replicas.h"
#include "broker/events/event.h"
#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

namespace {

constexpr events::Kind kControllerElected{"controller_elected", "controller"};
constexpr events::Kind kControllerResigned{"controller_resigned", "controller"};
constexpr events::Kind kTopicVanished{"topic_vanished", "controller", LogLevel::warning,
                                      events::Weight::loss};

std::int32_t latest_controller_epoch(const TopicView& view) {
    std::int32_t latest = 0;
    for (const auto& [number, state] : view.states) {
        latest = std::max(latest, state.controller_epoch);
    }
    return latest;
}

}  // namespace

Controller::Controller(ControllerOptions options, Random& random)
    : x_context{.options = std::move(options)}, x_partitions(x_context, random) {}

// Ends an input. One step serves all inputs of a turn, so their requests to brokers are batched.
ControlEffects Controller::finish() {
    const bool controlling = x_context.is_controlling();
    if (controlling && !std::exchange(x_is_step_due, true)) {
        x_context.effects.emplace_back(Step{});
    }
    return std::exchange(x_context.effects, {});
}

ControlEffects Controller::step() {
    x_is_step_due = false;
    for (std::size_t i = 0;
         i < x_context.options.partitions_per_step && !x_context.unsent_reads.empty(); ++i) {
        x_context.effects.emplace_back(ReadTopic{std::move(x_context.unsent_reads.front())});
        x_context.unsent_reads.pop_front();
    }
    if (x_context.phase == Phase::loading && x_brokers.is_loaded() && x_topics_read &&
        x_deletions.is_loaded() && x_features.is_loaded() && x_context.topic_reads.empty()) {
        activate();
    }
    std::size_t budget = x_context.options.partitions_per_step;
    x_briefings.progress(budget);
    if (is_active() && x_briefings.empty()) {
        x_brokers.remove_dead_brokers();
        work_on_topics(budget);
        x_brokers.add_fresh_brokers();
        x_briefings.progress(budget);
    }
    if (is_active() && x_briefings.empty()) {
        work_on_topics(budget);
        x_isr_requests.answer_finished();
        x_elections.answer_finished();
        x_reassignments.answer_finished();
        x_reassignments.update_listed_node();
        x_context.flush_requests();
        x_shutdowns.answer_finished();
    }
    if (is_active()) {
        x_features.progress();
    }
    // Work that waits for ZooKeeper continues with its answer. A step that has used up its budget
    // may have left brokers to add.
    const bool has_work = budget == 0 || !x_context.unsent_reads.empty();
    return has_work ? finish() : std::exchange(x_context.effects, {});
}

void Controller::work_on_topics(std::size_t& budget) {
    while (budget > 0 && !x_context.dirty.empty() && x_context.can_write()) {
        const std::string name =
            std::move(x_context.dirty.extract(x_context.dirty.begin()).value());
        TopicInfo* topic = x_context.state.topic(name);
        if (topic != nullptr && !x_deletions.contains(name)) {
            x_partitions.reconcile_topic(name, *topic);
        }
        x_shutdowns.progress(name);
        x_isr_requests.progress(name);
        x_elections.progress(name);
        x_reassignments.progress(name);
        x_deletions.progress(name);
        if (topic != nullptr) {
            topic->is_node_too_large = false;  // the requests have been refused
        }
        budget -=
            std::clamp<std::size_t>(topic == nullptr ? 0 : topic->partitions.size(), 1, budget);
    }
}

ControlEffects Controller::start() {
    x_context.effects.emplace_back(ReadController{});
    return finish();
}

ControlEffects Controller::session_expired() {
    resign("its session with the coordinators has ended");
    x_controller_id = -1;
    return finish();
}

ControlEffects Controller::changed(Watched what, const std::string& topic) {
    const bool controlling = x_context.is_controlling();
    switch (what) {
        case Watched::controller:
            x_context.effects.emplace_back(ReadController{});
            break;
        case Watched::brokers:
            if (controlling) {
                x_context.effects.emplace_back(ReadBrokers{});
            }
            break;
        case Watched::topics:
            if (controlling) {
                x_context.effects.emplace_back(ReadTopics{});
            }
            break;
        case Watched::topic:
            // Also while its first read is under way, which may have passed the change already, and when nothing could be read.
            if (controlling) {
                x_context.read_topic(topic);
            }
            break;
        case Watched::deletions:
            if (controlling) {
                x_context.effects.emplace_back(ReadDeletions{});
            }
            break;
        case Watched::log_dir_events:
            if (controlling) {
                x_context.effects.emplace_back(ReadLogDirEvents{});
            }
            break;
        case Watched::reassignments:
            if (controlling) {
                x_context.effects.emplace_back(ReadReassignments{});
            }
            break;
        case Watched::preferred_elections:
            if (controlling) {
                x_context.effects.emplace_back(ReadPreferredElections{});
            }
            break;
        case Watched::levels:
            if (controlling) {
                x_context.effects.emplace_back(ReadLevels{});
            }
            break;
    }
    return finish();
}

ControlEffects Controller::controller_read(const ControllerView& view, WallTime now) {
    x_controller_id = view.record ? view.record->broker_id : -1;
    if (view.record && !view.ours) {
        x_last_controller_id = x_controller_id;
    }
    const bool controlling = x_context.is_controlling();
    if (view.record && view.ours) {
        // The answer to our election was lost, and it had happened.
        if (x_context.phase == Phase::electing && view.epoch == x_context.epoch) {
            become(view.epoch, view.epoch_version);
        } else if (x_context.phase == Phase::idle) {
            step_down(view);
        }
    } else if (controlling) {
        resign("it no longer owns the znode /controller");
        if (!view.record) {
            elect(view, now);
        }
    } else if (!view.record) {
        elect(view, now);
    } else {
        x_context.phase = Phase::idle;
    }
    return finish();
}

void Controller::elect(const ControllerView& view, WallTime now) {
    x_context.phase = Phase::electing;
    x_context.epoch = view.epoch + 1;
    x_context.epoch_version = view.epoch_version + 1;  // what it will be
    x_context.is_epoch_marked = view.is_epoch_marked;
    x_context.state.floors = view.floors;
    ControllerRecord record;
    record.broker_id = x_context.options.broker_id;
    record.timestamp = now.millis;
    // Both or neither: whoever holds the node has also fenced his predecessor.
    x_context.write({zk::CreateOp{std::string(paths::kController), encode(record),
                                  x_context.options.acl, zk::CreateMode::ephemeral},
                     zk::SetDataOp{std::string(paths::kControllerEpoch),
                                   encode_controller_epoch(x_context.epoch, view.is_epoch_marked),
                                   view.epoch_version}},
                    PendingElection{});
}

void Controller::election_finished(zk::ErrorCode error) {
    if (x_context.phase != Phase::electing) {
        return;
    }
    if (error == zk::ErrorCode::ok) {
        become(x_context.epoch, x_context.epoch_version);
        return;
    }
    if (error != zk::ErrorCode::connection_loss) {
        x_context.phase = Phase::idle;
    }
    x_context.effects.emplace_back(ReadController{});
}

void Controller::become(std::int32_t epoch, std::int32_t epoch_version) {
    x_context.phase = Phase::loading;
    x_controller_id = x_context.options.broker_id;
    x_context.epoch = epoch;
    x_context.epoch_version = epoch_version;
    x_context.effects.emplace_back(Elected{epoch});
    const std::int32_t last = std::exchange(x_last_controller_id, x_controller_id);
    x_context.emit({kControllerElected, events::of_broker(x_controller_id),
                    fmt::format("this broker is the controller, epoch {}", epoch),
                    last < 0 ? "" : fmt::format("in place of broker {}", last)});
    x_context.write(
        {zk::CreateOp{std::string(paths::kFeature),
                      encode(FeatureRecord{.version = x_context.options.protocol.feature_node,
                                           .features = {}}),
                      x_context.options.acl, zk::CreateMode::persistent}},
        PendingAny{});
    x_context.effects.emplace_back(ClearNotifications{x_context.epoch_check()});
    x_context.effects.emplace_back(ReadLogDirEvents{});
    x_context.effects.emplace_back(ReadLevels{});
    x_context.effects.emplace_back(ReadBrokers{});
    x_context.effects.emplace_back(ReadTopics{});
    x_context.effects.emplace_back(ReadDeletions{});
    x_context.effects.emplace_back(ReadPreferredElections{});
    x_context.effects.emplace_back(ReadReassignments{});
}

// All is read. Brokers must know each other's addresses before the first LeaderAndIsr names a leader.
void Controller::activate() {
    x_context.phase = Phase::active;
    x_context.state.has_backup =
        x_context.required_levels.has(kafka::Feature::backup) || x_features.is_damaged();
    x_brokers.activate();
    for (const auto& [name, topic] : x_context.state.topics()) {
        x_context.dirty.insert(x_context.dirty.end(), name);
    }
    x_briefings.add({.brokers = x_context.live});
}

// Forgets everything that only a controller knows. Nothing more is sent or written after this.
void Controller::resign(std::string why) {
    const bool was = x_context.is_controlling();
    x_context.phase = Phase::idle;
    for (const auto& [id, broker] : x_context.state.brokers) {
        x_context.effects.emplace_back(Disconnect{id});
    }
    x_id_requests.resign();
    x_shutdowns.resign();
    x_isr_requests.resign();
    x_elections.resign();
    x_reassignments.resign();
    x_features.resign();
    x_context.state = {};
    x_context.live.clear();
    x_brokers.resign();
    x_topics_read = false;
    x_context.topic_reads.clear();
    x_context.unsent_reads.clear();
    x_context.dirty.clear();
    x_briefings.resign();
    x_deletions.resign();
    x_context.requests.clear();
    // Outcomes of writes under way mean nothing to a later term.
    x_context.writes.clear();
    if (was) {
        x_context.effects.emplace_back(Resigned{});
        x_context.emit({kControllerResigned, events::of_broker(x_context.options.broker_id),
                        "this broker is no longer the controller", "", std::move(why)});
    }
}

// Another broker seems to have been elected.
void Controller::moved(std::string why) {
    resign(std::move(why));
    x_controller_id = -1;
    x_context.effects.emplace_back(ReadController{});
}

// This broker has resigned and still owns /controller, so nobody would run for it.
void Controller::step_down(const ControllerView& view) {
    x_context.write({zk::CheckOp{std::string(paths::kControllerEpoch), view.epoch_version},
                     zk::DeleteOp{std::string(paths::kController)}},
                    PendingStepDown{});
}

ControlEffects Controller::written(WriteTicket ticket, zk::ErrorCode error,
                                   const zk::MultiResults& results) {
    const std::optional<Pending> write = x_context.writes.take(ticket);
    if (!write) {
        return {};
    }
    const bool election = std::holds_alternative<PendingElection>(*write);
    const bool any = std::holds_alternative<PendingAny>(*write);
    const bool fenced = error != zk::ErrorCode::ok && !results.empty() &&
                        results.front().error == zk::ErrorCode::bad_version;
    if (fenced && !election && !any) {
        moved("a write under its controller epoch has failed");
        return finish();
    }
    if (error != zk::ErrorCode::session_expired) {
        write_finished(*write, error);
    }
    return finish();
}

void Controller::write_finished(const Pending& write, zk::ErrorCode error) {
    if (std::holds_alternative<PendingElection>(write)) {
        election_finished(error);
    } else if (const auto* states = std::get_if<PendingStates>(&write)) {
        x_partitions.finished(*states, error);
    } else if (const auto* moves = std::get_if<PendingMoves>(&write)) {
        x_partitions.finished(*moves, error);
    } else if (const auto* topic_id = std::get_if<PendingTopicId>(&write)) {
        x_partitions.finished(*topic_id, error);
    } else if (const auto* removal = std::get_if<PendingRemoval>(&write)) {
        x_deletions.finished(*removal, error);
    } else if (const auto* ids = std::get_if<PendingProducerIds>(&write)) {
        x_id_requests.finished(*ids, error);
    } else if (const auto* listed = std::get_if<PendingListed>(&write)) {
        x_reassignments.finished(*listed, error);
    } else if (const auto* node = std::get_if<PendingElectionsNode>(&write)) {
        x_elections.finished(*node, error);
    } else if (const auto* levels = std::get_if<PendingLevels>(&write)) {
        x_features.finished(*levels, error);
        if (error != zk::ErrorCode::ok) {
            moved("the write of the feature levels has failed");
        }
    } else if (std::holds_alternative<PendingStepDown>(write) &&
               (error == zk::ErrorCode::ok || error == zk::ErrorCode::connection_loss)) {
        x_context.effects.emplace_back(ReadController{});
    }
}

void Controller::forget_topic(const std::string& name) {
    if (x_context.state.topic(name) != nullptr && !x_deletions.contains(name)) {
        x_context.emit({kTopicVanished, events::of_topic(name),
                        "the controller no longer manages the topic, whose logs stay on the disks",
                        "", "a client of the coordinators has deleted its znode"});
    }
    x_context.state.erase(name);
}

ControlEffects Controller::topics_read(const std::set<std::string>& topics) {
    if (!x_context.is_controlling()) {
        return finish();
    }
    x_topics_read = true;
    const ClusterState::Difference difference = x_context.state.compare(topics);
    for (const std::string& name : difference.gone) {
        forget_topic(name);
        x_context.dirty.insert(name);
    }
    for (const std::string& name : difference.unknown) {
        if (!x_context.topic_reads.contains(name)) {
            x_context.read_topic(name);
        }
    }
    return finish();
}

ControlEffects Controller::topic_read(const std::string& topic,
                                      const std::optional<TopicView>& view) {
    if (!x_context.is_controlling()) {
        return finish();
    }
    x_context.topic_reads.erase(topic);
    // Each later epoch counts once, so that a znode with a wrong one cannot cause elections for ever.
    if (const std::int32_t epoch = view ? latest_controller_epoch(*view) : 0;
        epoch > x_context.epoch && x_successor_epochs.insert(epoch).second) {
        moved(fmt::format("the controller of epoch {} has changed {}", epoch, topic));
        return finish();
    }
    if (view) {
        const ClusterState::Taken taken = x_context.state.take(topic, *view);
        // Written by this controller, and the answer was lost: nobody has been told. One that loads tells all when it is done.
        if (x_context.phase == Phase::active && !x_deletions.contains(topic)) {
            const Cause cause{"the controller has found this change in the coordinators"};
            for (const auto& [number, before] : taken.reassigned) {
                report_assignment(x_context, {topic, kafka::PartitionId(number)}, before, cause);
            }
            for (const auto& [number, before] : taken.changed) {
                report_state(x_context, {topic, kafka::PartitionId(number)}, before, cause);
                x_partitions.announce({topic, kafka::PartitionId(number)});
            }
            for (const auto& [number, brokers] : taken.left) {
                x_partitions.stop_strangers({topic, kafka::PartitionId(number)}, brokers);
            }
        }
    } else {
        forget_topic(topic);
    }
    x_context.dirty.insert(topic);
    return finish();
}

ControlEffects Controller::topic_unreadable(const std::string& topic) {
    x_context.topic_reads.erase(topic);
    if (TopicInfo* known = x_context.state.topic(topic)) {
        known->is_unreadable = true;
    }
    if (x_context.is_controlling()) {
        x_context.dirty.insert(topic);
    }
    return finish();
}

ControlEffects Controller::brokers_read(std::map<std::int32_t, LiveBroker> brokers) {
    x_brokers.brokers_read(std::move(brokers));
    return finish();
}

ControlEffects Controller::log_dir_events_read(const LogDirEvents& events) {
    x_brokers.log_dir_events_read(events);
    return finish();
}

ControlEffects Controller::deletions_read(const std::set<std::string>& topics) {
    x_deletions.deletions_read(topics);
    return finish();
}

ControlEffects Controller::stop_replica_answered(std::int32_t broker_id,
                                                 const kafka::StopReplicaRequest& request,
                                                 const kafka::StopReplicaResponse& response) {
    x_deletions.stop_replica_answered(broker_id, request, response);
    return finish();
}

ControlEffects Controller::alter_partition(ControlToken token,
                                           const kafka::AlterPartitionRequest& request) {
    x_isr_requests.alter_partition(token, request);
    return finish();
}

ControlEffects Controller::controlled_shutdown(ControlToken token, std::int32_t broker_id,
                                               std::int64_t broker_epoch) {
    x_shutdowns.controlled_shutdown(token, broker_id, broker_epoch);
    return finish();
}

ControlEffects Controller::allocate_producer_ids(ControlToken token, std::int32_t broker_id,
                                                 std::int64_t broker_epoch) {
    x_id_requests.allocate_producer_ids(token, broker_id, broker_epoch);
    return finish();
}

ControlEffects Controller::producer_ids_read(const Result<std::int64_t>& first_free,
                                             std::int32_t node_version) {
    x_id_requests.producer_ids_read(first_free, node_version);
    return finish();
}

ControlEffects Controller::elect_leaders(ControlToken token, ElectionKind kind,
                                         const std::set<kafka::TopicPartition>& partitions,
                                         const events::Asker& by) {
    x_elections.elect_leaders(token, kind, partitions, by);
    return finish();
}

ControlEffects Controller::preferred_elections_read(
    const std::optional<std::vector<kafka::TopicPartition>>& partitions) {
    x_elections.preferred_elections_read(partitions);
    return finish();
}

ControlEffects Controller::balance_leaders() {
    x_elections.balance_leaders();
    return finish();
}

ControlEffects Controller::alter_reassignments(ControlToken token, const WantedReplicas& wanted,
                                               bool may_resize, const events::Asker& by) {
    x_reassignments.alter_reassignments(token, wanted, may_resize, by);
    return finish();
}

ControlEffects Controller::listed_reassignments_read(std::optional<ListedReassignments> listed) {
    x_reassignments.listed_reassignments_read(std::move(listed));
    return finish();
}

ControlEffects Controller::levels_read(const Result<LevelsRecord>& record) {
    x_features.levels_read(record);
    return finish();
}

ControlEffects Controller::feature_reports_read(std::map<std::int32_t, FeatureReport> reports,
                                                Instant now) {
    x_features.reports_read(std::move(reports), now);
    return finish();
}

ControlEffects Controller::update_features(ControlToken token,
                                           const kafka::UpdateFeaturesRequest& request,
                                           Instant now) {
    x_features.update(token, request, now);
    return finish();
}

ControlEffects Controller::leader_and_isr_answered(std::int32_t broker_id,
                                                   const kafka::LeaderAndIsrResponse& response) {
    return x_brokers.leader_and_isr_answered(broker_id, response) ? finish() : ControlEffects{};
}

ControlEffects Controller::log_ends_answered(std::int32_t broker_id,
                                             const kafka::OffsetForLeaderEpochRequest& request,
                                             const kafka::OffsetForLeaderEpochResponse* response) {
    record_log_ends(x_context, broker_id, request, response);
    if (response != nullptr) {
        record_whole_reads(x_context, request, *response);
    }
    return finish();
}

std::optional<std::string> Controller::invariants() const {
    const bool controlling = x_context.is_controlling();
    if (!controlling && (!x_context.state.topics().empty() || !x_context.state.brokers.empty())) {
        return "a broker that does not control remembers the cluster";
    }
    for (const auto& [name, topic] : x_context.state.topics()) {
        for (const auto& [number, partition] : topic.partitions) {
            const std::string at = fmt::format("{}-{}", name, number);
            if (partition.state && partition.state->controller_epoch > x_context.epoch) {
                return at + ": its state is of a later controller";
            }
            if (partition.state && partition.state->isr.empty()) {
                return at + ": no replica is in sync";
            }
            if (partition.state && partition.state->leader >= 0 &&
                std::ranges::find(partition.state->isr, partition.state->leader) ==
                    partition.state->isr.end()) {
                return at + ": its leader is not in sync";
            }
            // The same epoch stays when the leader has changed its ISR. If a read has shown a later
            // state since the write began, the version of the znode makes the write fail.
            // The floor of a mirror topic may have risen again since the write began.
            if (partition.writing && partition.state &&
                partition.writing->partition_epoch == partition.state->partition_epoch &&
                (partition.writing->leader_epoch <= partition.state->leader_epoch ||
                 partition.writing->leader_epoch > partition.epoch_floor) &&
                partition.writing->leader_epoch != partition.state->leader_epoch + 1 &&
                partition.writing->leader_epoch != x_context.state.floors.leader_epoch &&
                partition.writing->leader_epoch != x_context.state.floors.waiting_epoch &&
                (partition.writing->leader_epoch != partition.state->leader_epoch ||
                 partition.writing->leader != partition.state->leader)) {
                return at + ": a write skips a leader epoch, or changes its leader";
            }
        }
    }
    if (x_context.phase == Phase::active && x_context.live != x_context.state.live_ids()) {
        return "the set of live brokers is not that of the picture";
    }
    if (is_active() && !x_is_step_due &&
        (!x_briefings.empty() || (!x_context.dirty.empty() && x_context.can_write()))) {
        return "work is left and no step is asked for";
    }
    if (auto broken = x_context.state.invariants()) {
        return broken;
    }
    if (!controlling &&
        (!x_id_requests.empty() || !x_shutdowns.empty() || !x_isr_requests.empty() ||
         !x_elections.empty() || !x_reassignments.empty() || !x_features.empty())) {
        return "requests wait for a controller that is none";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::controller
