// The state that all parts of the controller share, and the effects that they produce.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/controller/cluster_state.h"
#include "broker/controller/control_tasks.h"
#include "broker/controller/controller_options.h"
#include "broker/controller/elections.h"

namespace millrace::broker::controller {

enum class Phase : std::uint8_t { idle, electing, loading, active };

struct ControlContext {
    ControllerOptions options;
    Phase phase = Phase::idle;
    std::int32_t epoch = 0;          // ours, or the one we run for
    std::int32_t epoch_version = 0;  // of the znode /controller_epoch
    bool is_epoch_marked = false;    // see encode_controller_epoch
    // A registered broker that does not support these levels counts as down.
    kafka::FeatureLevels required_levels;
    ClusterState state;
    std::set<std::int32_t> live;           // ids of state.brokers, for elections
    std::set<std::string> topic_reads;     // topics that are being read
    std::deque<std::string> unsent_reads;  // topic reads that no step has started yet
    std::set<std::string> dirty;           // topics that a step has to reconcile
    ControlRequests requests;
    ControlEffects effects;
    PendingWrites writes;

    bool is_active() const { return phase == Phase::active; }
    bool is_controlling() const { return phase == Phase::loading || phase == Phase::active; }
    bool can_write() const { return writes.operations() < options.operations_under_way; }
    zk::CheckOp epoch_check() const;
    WriteTicket write(std::vector<zk::MultiOp> ops, Pending pending);
    void read_topic(const std::string& topic);
    ElectionInput election_input(const TopicInfo& topic, const PartitionInfo& partition) const;
    ControlRequests::Sender sender() const;
    void send(std::vector<ControlSend> sends);
    void emit(events::Event event) { effects.emplace_back(std::move(event)); }
    void flush_requests() { send(requests.flush(state, sender())); }

    // Accepts a request of an administrator, or refuses it at once.
    template <class Task>
    void begin(std::vector<Task>& tasks, Task task) {
        if (is_active() && tasks.size() < options.waiting_max) {
            mark_topics(tasks.emplace_back(std::move(task)).open);
            return;
        }
        const auto error =
            is_active() ? kafka::ErrorCode::request_timed_out : kafka::ErrorCode::not_controller;
        effects.emplace_back(Answer{task.token, refused(std::move(task), error)});
    }
    template <class Value>
    void mark_topics(const std::map<kafka::TopicPartition, Value>& by_partition) {
        for (const auto& [at, value] : by_partition) {
            dirty.insert(dirty.end(), at.topic);
        }
    }
};

}  // namespace millrace::broker::controller
