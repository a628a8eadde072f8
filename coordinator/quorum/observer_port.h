// The part of a follower that serves observers in place of its leader (observerMasterPort): their connections, and what their clients ask.
#pragma once

#include <vector>

#include "coordinator/quorum/learner_port.h"
#include "coordinator/quorum/learner_server.h"
#include "coordinator/zab/keeper_agreement.h"
#include "coordinator/zab/observer_master.h"

namespace millrace::coordinator::server {

class ObserverPort final : private LearnerPort::Owner {
 public:
    // All outlive it. follower: serves; server: hands on what clients ask.
    ObserverPort(const RoleContext& context, const zab::Learner& follower, LearnerServer& server);
    ~ObserverPort();

    // This server's log is durable up to here.
    void synced(std::int64_t zxid) { x_master.synced(zxid); }
    // A transaction was applied. designated_leader: whom a reconfiguration has named.
    void applied(const tree::Txn& txn, zab::ServerId designated_leader);
    // Whether the leader offers Keeper's additions. This server offers them only if its own observers have them too.
    void set_keeper_allowed(bool allowed);

    std::vector<SyncedObserver> observers() const { return x_port.observers(); }
    void invariants() const { x_master.invariants(); }

 private:
    void connected(zab::LearnerId observer) override;
    void received(zab::LearnerId observer, const zab::Packet& packet) override;
    void closed(zab::LearnerId observer) override;
    std::vector<zab::LearnerId> take_pending() override { return x_master.take_pending(); }
    zab::LearnerOutput take_output(zab::LearnerId observer) override;
    void snapshot_moved(zab::LearnerId observer) override;
    zab::Learners& learners() override { return x_master.observers(); }

    // What clients of an observer ask. Errors: malformed.
    Status forwarded(zab::LearnerId observer, const zab::Packet& packet);
    void perform(const zab::ObserverMasterStep& step);
    void plan_tick();
    void review_keeper();
    const zab::QuorumView& view() const { return *x_context.database.views().committed; }

    const RoleContext& x_context;
    LearnerServer& x_server;
    zab::ObserverMaster x_master;
    LearnerPort x_port;
    zab::KeeperAgreement x_keeper;
    bool x_keeper_allowed = false;
    runtime::TimerId x_tick = runtime::TimerId::none;
    runtime::Life x_life;
};

// Where observers find those who may serve them: each voter's address with this port.
std::vector<runtime::Endpoint> observer_endpoints(zab::QuorumServer voter, std::uint16_t port,
                                                  bool on_all);

}  // namespace millrace::coordinator::server
