// A port where learners connect to their leader, or observers to the follower that serves them: connections, packets, snapshots on their way.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "coordinator/quorum/role.h"
#include "coordinator/zab/learners.h"
#include "lib/runtime/life.h"

namespace millrace::coordinator::server {

class LearnerPort {
 public:
    // Who decides about the learners.
    class Owner {
     public:
        virtual void connected(zab::LearnerId learner) = 0;
        virtual void received(zab::LearnerId learner, const zab::Packet& packet) = 0;
        virtual void closed(zab::LearnerId learner) = 0;
        // See zab::Learners.
        virtual std::vector<zab::LearnerId> take_pending() = 0;
        virtual zab::LearnerOutput take_output(zab::LearnerId learner) = 0;
        virtual void snapshot_moved(zab::LearnerId learner) = 0;
        virtual zab::Learners& learners() = 0;

     protected:
        ~Owner() = default;
    };

    // All outlive it.
    LearnerPort(const RoleContext& context, Owner& owner);
    ~LearnerPort();
    LearnerPort(const LearnerPort&) = delete;
    LearnerPort& operator=(const LearnerPort&) = delete;

    // Errors: busy, io_error, invalid_argument.
    Status listen(const std::vector<runtime::Endpoint>& endpoints);
    void drop(zab::LearnerId learner, std::string_view why);
    // What the owner has for its learners leaves at the end of this turn.
    void plan_flush();
    // Hands that output to the connections at once.
    void flush();
    std::vector<SyncedObserver> observers() const;

 private:
    class Connection;

    void accept(std::unique_ptr<runtime::Stream> stream);
    void closed(zab::LearnerId learner);
    // One learner after the other: what many lack at once would keep the disk from everything else.
    void look_into_log(zab::LearnerId learner, const zab::LogSection& section);
    void look_into_log();
    void found_in_log(zab::LearnerId learner, std::int64_t up_to, std::optional<Bytes> packets);

    const RoleContext& x_context;
    Owner& x_owner;
    std::vector<std::unique_ptr<runtime::Listener>> x_listeners;
    std::map<zab::LearnerId, std::unique_ptr<Connection>> x_connections;
    std::deque<std::pair<zab::LearnerId, zab::LogSection>> x_log_askers;  // one a connection
    bool x_reads_log = false;
    std::uint64_t x_last_connection = 0;
    bool x_flush_planned = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
