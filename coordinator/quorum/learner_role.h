// A server while it follows or observes a leader: the connection to it, and what the Learner decides about its packets.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/quorum/learner_server.h"
#include "coordinator/quorum/observer_port.h"
#include "coordinator/quorum/origin.h"
#include "coordinator/quorum/role.h"
#include "coordinator/storage/snapshot_receiver.h"
#include "coordinator/zab/learner.h"

namespace millrace::coordinator::server {

class LearnerRole final : public Role, private runtime::StreamHandler {
 public:
    // Connects to the leader after the delay. origin: null unless this server is empty and has one; it outlives the role.
    LearnerRole(const RoleContext& context, zab::ServerId leader, zab::LearnerType type,
                Duration delay, Origin* origin);
    ~LearnerRole() override;

    std::string_view mode() const override;
    const tree::Sessions* sessions() const override { return nullptr; }
    bool broadcasts() const override { return x_server != nullptr; }
    std::vector<SyncedObserver> observers() const override;
    void stop() override;
    void invariants() const override;

 private:
    std::size_t on_bytes(BytesView bytes) override;
    void on_closed(const Status& why) override;
    void on_writable() override;

    void connect();
    void connected(Result<std::unique_ptr<runtime::Stream>> stream);
    // Takes what it can off the front of bytes. Errors: malformed.
    Status take(BytesView& bytes);
    void perform(zab::LearnerStep step);
    void synced(std::int64_t zxid);
    bool waits_for_disk() const;
    void regulate_reading();
    void install(Result<storage::ReceivedSnapshot> received);
    void resynced();
    // False, and the role ends, when the server cannot go on with this configuration.
    bool accepts_view(const zab::QuorumView& view);
    void serve();
    void end(std::string why, std::optional<zab::ServerId> next_leader = std::nullopt);
    void plan_flush();
    void watch_silence();

    RoleContext x_context;
    zab::ServerId x_leader_id;
    std::vector<runtime::Endpoint>
        x_leader;  // addresses, tried in turn; of an observer perhaps those of followers
    zab::LearnerType x_type;
    Origin* x_origin;
    zab::Learner x_learner;
    std::unique_ptr<LearnerServer> x_server;    // while it serves
    std::unique_ptr<ObserverPort> x_observers;  // of a follower that serves some
    zab::ServerId x_next_leader;                // by the last reconfiguration
    std::unique_ptr<storage::SnapshotReceiver> x_snapshot;
    std::unique_ptr<runtime::Stream> x_stream;
    std::size_t x_tries = 0;
    Instant x_began;
    Instant x_heard;
    bool x_truncates = false;  // the end of the log is being cut off
    bool x_flush_planned = false;
    bool x_is_over = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
