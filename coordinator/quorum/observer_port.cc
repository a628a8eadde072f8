#include "coordinator/quorum/observer_port.h"

#include "coordinator/quorum/election_port.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

using zab::PacketType;

ObserverPort::ObserverPort(const RoleContext& context, const zab::Learner& follower,
                           LearnerServer& server)
    : x_context(context),
      x_server(server),
      x_master({.epoch = follower.epoch(),
                .tick = context.options.tick,
                .init_limit = context.ensemble.init_limit,
                .sync_limit = context.ensemble.sync_limit},
               context.database.history(), context.runtime.loop.now()),
      x_port(context, *this) {
    x_master.synced(follower.durable());
    const Status listens = x_port.listen(observer_endpoints(context.database.own_line(),
                                                            context.ensemble.observer_master_port,
                                                            context.ensemble.listen_on_all));
    if (listens) {
        log_info("quorum", "observers may learn here, on port {}",
                 context.ensemble.observer_master_port);
    } else {
        log_error("quorum", "cannot serve observers: {} (observerMasterPort)",
                  listens.error().message);
    }
    plan_tick();
}

ObserverPort::~ObserverPort() {
    x_context.runtime.loop.cancel(x_tick);
}

void ObserverPort::connected(zab::LearnerId observer) {
    perform(x_master.connected(observer, x_context.runtime.loop.now()));
}

void ObserverPort::received(zab::LearnerId observer, const zab::Packet& packet) {
    const zab::ObserverMasterStep step =
        x_master.receive(observer, packet, view(), x_context.runtime.loop.now());
    perform(step);
    if (packet.type == PacketType::observer_info) {
        review_keeper();
    }
    if (step.forwarded) {
        if (const Status done = forwarded(observer, packet); !done) {
            x_port.drop(observer, done.error().message);
        }
    }
}

void ObserverPort::closed(zab::LearnerId observer) {
    x_master.lost(observer);
    review_keeper();
}

void ObserverPort::set_keeper_allowed(bool allowed) {
    x_keeper_allowed = allowed;
    review_keeper();
}

void ObserverPort::review_keeper() {
    if (x_context.options.keeper_extensions) {
        const auto lacking =
            x_keeper.review(x_keeper_allowed, learners(), x_context.database.views());
        x_context.clients.set_keeper_obstacle(keeper_obstacle(x_keeper_allowed, lacking));
        x_port.plan_flush();
    }
}

Status ObserverPort::forwarded(zab::LearnerId observer, const zab::Packet& packet) {
    const auto route = static_cast<zab::Route>(observer);
    if (packet.type == PacketType::request) {
        const auto request = TRY(zab::ForwardedRequest::decode(packet.data));
        if (request.type == static_cast<std::int32_t>(zk::OpCode::create_session) &&
            request.body.size() < sizeof(std::int32_t)) {
            // The leader would leave this server for it, with all its clients.
            return fail(Errc::malformed, "a new session without a timeout");
        }
        x_server.forward(request, packet.identities.value_or(std::vector<zk::Id>()), route,
                         x_life.guard([this, observer] {
                             x_master.observers().pass_sync(observer);
                             x_port.plan_flush();
                         }));
        return {};
    }
    for (const zab::HeardSession& heard : TRY(zab::decode_heard_sessions(packet.data))) {
        if (packet.type == PacketType::ping) {
            x_server.touch(heard.session);
            continue;
        }
        x_server.check_session(heard, route, x_life.guard([this, observer, heard](bool lives) {
            x_master.observers().answer_session(observer,
                                                {.session = heard.session, .lives = lives});
            x_port.plan_flush();
        }));
    }
    return {};
}

void ObserverPort::applied(const tree::Txn& txn, zab::ServerId designated_leader) {
    x_master.applied(txn, designated_leader);
    x_port.plan_flush();
}

zab::LearnerOutput ObserverPort::take_output(zab::LearnerId observer) {
    return x_master.take_output(observer, view());
}

void ObserverPort::snapshot_moved(zab::LearnerId observer) {
    x_master.snapshot_moved(observer, x_context.runtime.loop.now());
}

void ObserverPort::perform(const zab::ObserverMasterStep& step) {
    for (const auto& [observer, why] : step.drop) {
        x_port.drop(observer, why);
    }
    x_port.plan_flush();
}

void ObserverPort::plan_tick() {
    x_tick = x_context.runtime.loop.run_at(x_master.deadline(), [this] {
        perform(x_master.tick(x_context.runtime.loop.now()));
        plan_tick();
    });
}

std::vector<runtime::Endpoint> observer_endpoints(zab::QuorumServer voter, std::uint16_t port,
                                                  bool on_all) {
    for (zab::PeerAddress& address : voter.addresses) {
        address.quorum_port = port;
    }
    return endpoints_of(voter, &zab::PeerAddress::quorum_port, on_all);
}

}  // namespace millrace::coordinator::server
