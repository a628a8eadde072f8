// A server while it leads an ensemble: the quorum port with the connections of its learners, and what the Leader decides about them.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/quorum/leader_server.h"
#include "coordinator/quorum/learner_port.h"
#include "coordinator/quorum/origin.h"
#include "coordinator/quorum/role.h"
#include "coordinator/zab/keeper_agreement.h"
#include "coordinator/zab/leader.h"
#include "coordinator/zab/proposal_pacer.h"

namespace millrace::coordinator::server {

class LeaderRole final : public Role, private LearnerPort::Owner {
 public:
    // backup: takes the place of what the ensemble has; null for none.
    // origin: has the state that a new ensemble begins with; null for any other ensemble.
    explicit LeaderRole(const RoleContext& context,
                        std::unique_ptr<tree::NodeTree> backup = nullptr, Origin* origin = nullptr);
    ~LeaderRole() override;

    std::string_view mode() const override { return "leader"; }
    const tree::Sessions* sessions() const override;
    bool broadcasts() const override { return x_server != nullptr; }
    LeaderServer* leader_server() override {
        return x_is_over || x_hands_over ? nullptr : x_server.get();
    }
    LeaderFigures leader_figures() const override;
    std::vector<SyncedObserver> observers() const override { return x_port.observers(); }
    void new_views() override;
    Status hand_over() override;
    std::map<zab::ServerId, std::int64_t> durable() const override { return x_leader.durable(); }
    void stop() override;
    void invariants() const override;

 private:
    void listen();
    void connected(zab::LearnerId learner) override;
    void received(zab::LearnerId learner, const zab::Packet& packet) override;
    void closed(zab::LearnerId learner) override;
    std::vector<zab::LearnerId> take_pending() override;
    zab::LearnerOutput take_output(zab::LearnerId learner) override {
        return x_leader.take_output(learner);
    }
    void snapshot_moved(zab::LearnerId learner) override;
    zab::Learners& learners() override { return x_leader.learners(); }
    // What clients of a learner ask. Errors: malformed.
    Status forwarded(zab::LearnerId learner, const zab::Packet& packet);
    Status ordered(zab::LearnerId learner, const zab::Packet& packet);
    void perform(zab::LeaderStep step);
    void restore(std::int64_t zxid);
    void serve();
    void review_keeper();
    void confirm(std::function<void()> then);
    void answer_questions();
    void commit();
    void applied(const tree::Txn& txn, const tree::Outcome& outcome);
    std::expected<std::string, zk::ErrorCode> reconfigure(const zk::ReconfigRequest& request,
                                                          std::int64_t zxid) const;
    void end(std::string why, std::optional<zab::ServerId> next_leader = std::nullopt);
    void plan_tick();
    void check_disk();
    // At the end of this turn, output goes to the learners. New transactions go to them and to the
    // log too, unless the pacer makes them wait.
    void plan_flush();
    void flush();
    void send_batch();

    RoleContext x_context;
    std::unique_ptr<tree::NodeTree> x_backup;  // until a quorum has accepted the epoch
    Origin* x_origin;
    zab::Leader x_leader;
    LearnerPort x_port;
    zab::KeeperAgreement x_keeper;
    std::unique_ptr<LeaderServer> x_server;  // while it serves
    Instant x_serves_since;
    runtime::TimerId x_tick = runtime::TimerId::none;
    Instant x_tick_due;
    std::optional<Instant> x_log_full_since;  // without a sync
    tree::Identities x_identities;            // of a forwarded request; kept for its capacity
    struct Question {
        std::int64_t number = 0;  // see Leader::confirm()
        std::int64_t behind = 0;  // the last transaction before it
        std::function<void()> then;
    };
    std::deque<Question> x_questions;
    std::optional<std::int64_t> x_asked;  // in this turn
    std::int64_t x_committed = 0;         // by a quorum; questions may hold it up
    bool x_hands_over = false;            // orders nothing any more
    zab::ProposalPacer x_pacer;
    runtime::TimerId x_end_of_wait = runtime::TimerId::none;  // of the pacer's wait
    bool x_flush_planned = false;
    bool x_is_over = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
