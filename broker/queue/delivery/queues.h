// The queues and the share sessions of one broker.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/queue/delivery/past_fences.h"
#include "broker/queue/delivery/share_sessions.h"
#include "lib/kafka/features.h"

namespace millrace::broker::queue {

struct LetterCounts {
    std::uint64_t letters = 0;
    std::uint64_t without_copy = 0;
    std::uint64_t requests = 0;
    std::uint64_t failed_requests = 0;
};

class Queues {
 public:
    // The references outlive it.
    Queues(runtime::Loop& loop, replica::ReplicaSet& replicas, const group::GroupConfigs& configs,
           SubmitState submit);
    ~Queues() { emit_given_up(); }

    ShareSessions& sessions() { return x_sessions; }
    const ShareSessions& sessions() const { return x_sessions; }
    // Ends the session and releases the records that its member has acquired.
    void close(ShareSession& session);
    // Returns a function that closes the sessions of a connection. It may outlive this object.
    std::function<void()> closer_of(const void* connection);
    // Ends all sessions, because share groups were switched off.
    void close_all();
    // share.version has changed.
    void set_levels(const kafka::FeatureLevels& levels);

    void set_letter_writer(WriteLetters write) { x_context.write_letters = std::move(write); }
    // Those of a group are forgotten some time after its settings were deleted.
    LetterCounts& letter_counts(const std::string& group);
    const std::map<std::string, LetterCounts>& letter_counts() const { return x_letter_counts; }

    // Null if there is none.
    Queue* find(const std::string& group, const PartitionId& id) const;
    // Returns an open queue. This broker leads the partition.
    std::shared_ptr<Queue> obtain(const ShareSession& session, const PartitionId& id,
                                  replica::Partition& partition);

    // Runs the task at the end of the turn, unless this object is destroyed before.
    void run_later(std::function<void()> task);

    void for_each(const std::function<void(const Queue&)>& visit) const;
    const QueueContext& context() const { return x_context; }
    // Sessions that have ended with their connection.
    std::uint64_t evictions() const { return x_evictions; }

 private:
    using OfGroup = std::map<PartitionId, std::shared_ptr<Queue>>;

    void schedule(std::shared_ptr<Queue> queue);
    void request_step();
    void step_due();
    void report(const std::string& group, const kafka::TopicPartition& at, GivenUp& records);
    void report_and_pause();
    void emit_given_up();
    void drop(const Queue& queue);

    // The sessions come last, because the end of a subscription schedules its queue.
    runtime::Life x_life;
    QueueContext x_context;
    std::map<std::string, OfGroup> x_groups;
    PastFences x_fences;
    std::vector<std::shared_ptr<Queue>> x_due;
    std::vector<std::function<void()>> x_tasks;
    std::uint64_t x_evictions = 0;
    std::map<std::string, LetterCounts> x_letter_counts;
    std::map<std::pair<std::string, kafka::TopicPartition>, GivenUp> x_unreported;
    bool x_is_report_paused = false;
    ShareSessions x_sessions;
};

}  // namespace millrace::broker::queue
