#include "coordinator/quorum/leader_role.h"

#include "coordinator/quorum/election_port.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

namespace {

using zab::PacketType;
using zk::OpCode;

// Nothing is written while a leader hands over; an election is quicker then.
constexpr Duration kHandOverMax = 1s;

// Each observer behind a follower is an owner of its own (zab::Route). Otherwise a write that is late
// on its way through one could be committed after those that its client has since sent through another.
tree::SessionOwner owner_of(zab::LearnerId learner, const zab::Packet& packet) {
    const auto route = static_cast<std::uint32_t>(packet.zxid);
    return tree::SessionOwner{std::to_underlying(learner) << 32 | route};  // learners count from 1
}

}  // namespace

LeaderRole::LeaderRole(const RoleContext& context, std::unique_ptr<tree::NodeTree> backup,
                       Origin* origin)
    : x_context(context),
      x_backup(std::move(backup)),
      x_origin(origin),
      x_leader({.me = context.ensemble.me,
                .tick = context.options.tick,
                .init_limit = context.ensemble.init_limit,
                .sync_limit = context.ensemble.sync_limit,
                .reconfig = context.options.reconfig_enabled,
                .backup = x_backup ? std::optional(x_backup->last_zxid()) : std::nullopt,
                .is_new = origin != nullptr},
               context.database.views(), context.database.epochs(), context.database.history(),
               context.runtime.loop.now()),
      x_port(x_context, *this),
      x_pacer(context.ensemble.busy_txns) {
    x_context.database.set_events(
        {.synced =
             [this](std::int64_t zxid) {
                 x_log_full_since.reset();
                 x_pacer.synced(zxid, x_context.runtime.loop.now());
                 perform(x_leader.synced(zxid));
             },
         .applied = [this](const tree::Txn& txn,
                           const tree::Outcome& outcome) { applied(txn, outcome); },
         .settled = [this] { x_context.clients.settled(); },
         .logged =
             [this] {
                 x_pacer.add();
                 plan_flush();
             }});
    x_context.runtime.loop.post(x_life.guard([this] { listen(); }));
}

LeaderRole::~LeaderRole() {
    x_context.runtime.loop.cancel(x_tick);
    x_context.runtime.loop.cancel(x_end_of_wait);
    x_context.database.set_events({});
    if (x_pacer.waiting() > 0) {
        x_context.database.flush();
    }
}

const tree::Sessions* LeaderRole::sessions() const {
    return x_server ? &x_server->sessions() : nullptr;
}

LeaderFigures LeaderRole::leader_figures() const {
    return {.learners = x_leader.figures(),
            .uptime = x_server ? x_context.runtime.loop.now() - x_serves_since : Duration(),
            .pending_syncs = x_questions.size()};
}

void LeaderRole::listen() {
    const Status listens =
        x_port.listen(endpoints_of(x_context.database.own_line(), &zab::PeerAddress::quorum_port,
                                   x_context.ensemble.listen_on_all));
    if (!listens) {
        end("the quorum port cannot be taken: " + listens.error().message);
        return;
    }
    // What this server had logged when it was elected is durable.
    perform(x_leader.synced(x_context.database.history().last()));
    perform(x_leader.tick(x_context.runtime.loop.now()));
    if (x_origin != nullptr) {
        x_origin->read(x_life.guard([this](std::int64_t zxid) {
            perform(x_leader.offer(zxid, x_context.runtime.loop.now()));
        }));
    }
}

void LeaderRole::connected(zab::LearnerId learner) {
    perform(x_leader.connected(learner, x_context.runtime.loop.now()));
}

void LeaderRole::closed(zab::LearnerId learner) {
    if (zab::LeaderStep step = x_leader.lost(learner); step.over) {
        end(std::move(*step.over), step.successor);
    }
    review_keeper();
}

void LeaderRole::review_keeper() {
    if (!x_context.options.keeper_extensions || x_is_over) {
        return;
    }
    const auto lacking = x_keeper.review(true, learners(), x_context.database.views());
    if (x_server) {
        x_context.clients.set_keeper_obstacle(keeper_obstacle(true, lacking));
    }
    plan_flush();
}

void LeaderRole::received(zab::LearnerId learner, const zab::Packet& packet) {
    if (x_is_over) {
        return;
    }
    zab::LeaderStep step = x_leader.receive(learner, packet, x_context.runtime.loop.now());
    const bool is_forwarded = step.forwarded;
    perform(std::move(step));
    if (packet.type == PacketType::follower_info || packet.type == PacketType::observer_info) {
        review_keeper();
    }
    if (is_forwarded && x_server && x_leader.serving() && !x_hands_over) {
        if (const Status done = forwarded(learner, packet); !done) {
            x_port.drop(learner, done.error().message);
        }
        plan_flush();
    }
}

Status LeaderRole::forwarded(zab::LearnerId learner, const zab::Packet& packet) {
    if (packet.type == PacketType::request) {
        return ordered(learner, packet);
    }
    for (const zab::HeardSession& heard : TRY(zab::decode_heard_sessions(packet.data))) {
        if (packet.type == PacketType::revalidate) {
            const bool lives =
                x_server->take_up(heard.session, heard.timeout, owner_of(learner, packet));
            // What the session has written before is applied there first.
            x_server->when_applied([this, learner, session = heard.session, lives] {
                x_leader.learners().answer_session(learner, {.session = session, .lives = lives});
                plan_flush();
            });
        } else {
            x_server->touch(heard.session);
        }
    }
    return {};
}

Status LeaderRole::ordered(zab::LearnerId learner, const zab::Packet& packet) {
    const zab::ForwardedRequest request = TRY(zab::ForwardedRequest::decode(packet.data));
    const auto op = static_cast<OpCode>(request.type);
    if (op == OpCode::sync) {
        x_server->when_current([this, learner] {
            x_leader.learners().pass_sync(learner);
            plan_flush();
        });
        return {};
    }
    if (op == OpCode::create_session) {
        wire::Reader in(request.body);
        const std::int32_t timeout_ms = in.int32();
        if (!in.ok()) {
            return fail(Errc::malformed, "a new session without a timeout");
        }
        x_server->begin_session(request.session, timeout_ms, owner_of(learner, packet));
        return {};
    }
    if (op == OpCode::close_session) {
        x_server->close_session(request.session, request.cxid);
        return {};
    }
    x_identities.clear();
    if (packet.identities) {
        for (const zk::Id& id : *packet.identities) {
            x_identities.push_back({.scheme = id.scheme, .id = id.id});
        }
    }
    x_server->order({.session = request.session,
                     .cxid = request.cxid,
                     .op = op,
                     .body = request.body,
                     .who = x_identities},
                    owner_of(learner, packet));
    return {};
}

void LeaderRole::perform(zab::LeaderStep step) {
    Database& database = x_context.database;
    if (step.proposed_view) {
        database.propose_view(std::move(*step.proposed_view));
    }
    if (step.epochs) {
        database.store_epochs(*step.epochs, x_life.guard([this] {
            perform(x_leader.stored(x_context.runtime.loop.now()));
        }));
    }
    if (step.restore) {
        restore(*step.restore);
    }
    if (step.serve) {
        serve();
    }
    x_committed = step.commit.value_or(x_committed);
    answer_questions();
    commit();
    for (const auto& [learner, why] : step.drop) {
        x_port.drop(learner, why);
    }
    if (step.over) {
        end(std::move(*step.over), step.successor);
        return;
    }
    plan_flush();
    plan_tick();
    if (const auto successor = x_hands_over ? x_leader.successor() : std::nullopt) {
        end("another server is to lead", successor);
    }
}

// A Java learner takes the answers to what it has forwarded in the order of its requests, or it waits for ever: what is written behind a
// sync is committed behind it.
void LeaderRole::commit() {
    const std::int64_t up_to =
        x_questions.empty() ? x_committed : std::min(x_committed, x_questions.front().behind);
    if (up_to > x_context.database.history().last_committed()) {
        x_pacer.committed(up_to, x_context.runtime.loop.now());
        x_context.database.commit(up_to);
    }
}

void LeaderRole::restore(std::int64_t zxid) {
    if (x_origin != nullptr) {
        x_backup = x_origin->take();
    }
    x_context.database.restore(std::move(x_backup), zxid, x_life.guard([this] {
        perform(x_leader.restored(x_context.runtime.loop.now()));
    }));
}

void LeaderRole::serve() {
    Database& database = x_context.database;
    // Followers have these as part of the history that they took over.
    database.commit(database.history().last());
    if (const auto view = database.views().proposed) {
        database.activate_view(*view);
    }
    if (x_leader.hands_over()) {
        end("the configuration that has come into force has another place for this server");
        return;
    }
    log_info("quorum", "leader of epoch {}, at zxid {:#x}", x_leader.epoch(),
             database.nodes().last_zxid());
    x_serves_since = x_context.runtime.loop.now();
    // A backup stands in the place of the first transaction.
    const std::int64_t last = std::max(zab::first_of(x_leader.epoch()), database.history().last());
    const auto propose = [this] {
        const tree::Txn& txn = *std::prev(x_context.database.history().end());
        x_context.statistics.proposal_size.add(
            static_cast<std::int64_t>(txn.entry().encoded_size()));
        x_context.statistics.proposals += 1;
    };
    x_server = std::make_unique<LeaderServer>(
        x_context.runtime.loop, x_context.options, x_context.statistics, database,
        x_context.clients, last,
        LeaderServer::Followers{
            .proposed = propose,
            .confirm = [this](std::function<void()> then) { confirm(std::move(then)); },
            .reconfigure = [this](const zk::ReconfigRequest& request,
                                  std::int64_t zxid) { return reconfigure(request, zxid); }});
    x_context.synced(x_leader.epoch());
    x_server->start();
    review_keeper();
    if (x_context.ensemble.leader_serves) {
        x_context.clients.serve(*x_server, zab::first_of(x_leader.epoch()));
    }
}

// What is asked in one turn leaves together, so one question is enough for it.
void LeaderRole::confirm(std::function<void()> then) {
    if (!x_asked) {
        x_asked = x_leader.confirm();
        plan_flush();
    }
    x_questions.push_back({.number = *x_asked,
                           .behind = x_context.database.history().last(),
                           .then = std::move(then)});
    answer_questions();
}

void LeaderRole::answer_questions() {
    while (!x_questions.empty() && x_questions.front().number <= x_leader.confirmed()) {
        const Question answered = std::move(x_questions.front());
        x_questions.pop_front();
        answered.then();
    }
}

void LeaderRole::applied(const tree::Txn& txn, const tree::Outcome& outcome) {
    if (x_server) {
        x_context.statistics.quorum_ack_latency.add(age_of(txn, x_context.runtime.loop));
        x_leader.applied(txn);
        x_context.clients.applied(txn, outcome);
        x_server->applied(txn);
    }
}

std::expected<std::string, zk::ErrorCode> LeaderRole::reconfigure(
    const zk::ReconfigRequest& request, std::int64_t zxid) const {
    auto view = zab::reconfigure(x_context.database.views(), request, x_context.ensemble.reconfig);
    if (!view) {
        return std::unexpected(view.error());
    }
    if (!x_leader.is_followed_by(*view)) {
        return std::unexpected(zk::ErrorCode::new_config_no_quorum);
    }
    view->set_version(zxid);
    return view->to_string();
}

void LeaderRole::new_views() {
    send_batch();  // the new views may end this server's right to propose
    x_leader.set_views(x_context.database.views());
    if (x_leader.hands_over()) {
        log_info("quorum", "the new configuration has another leader");
        stop();
    }
    review_keeper();
    // What the old view's quorum held up may be committed by the new one's.
    x_context.runtime.loop.post(x_life.guard([this] { perform(x_leader.synced(0)); }));
}

void LeaderRole::end(std::string why, std::optional<zab::ServerId> next_leader) {
    if (!std::exchange(x_is_over, true)) {
        x_context.over(std::move(why), next_leader);
    }
}

std::vector<zab::LearnerId> LeaderRole::take_pending() {
    x_asked.reset();
    return x_leader.take_pending();
}

void LeaderRole::snapshot_moved(zab::LearnerId learner) {
    x_leader.snapshot_moved(learner, x_context.runtime.loop.now());
}

void LeaderRole::plan_flush() {
    if (!std::exchange(x_flush_planned, true)) {
        x_context.runtime.loop.at_turn_end(x_life.guard([this] { flush(); }));
    }
}

void LeaderRole::flush() {
    x_flush_planned = false;
    runtime::Loop& loop = x_context.runtime.loop;
    loop.cancel(std::exchange(x_end_of_wait, runtime::TimerId::none));
    // A sync is answered after everything that was ordered before it, so nothing waits then.
    const bool may_wait = x_pacer.waiting() > 0 && x_questions.empty() && !x_is_over;
    if (const auto until = may_wait ? x_pacer.waits_until(loop.now()) : std::nullopt) {
        x_end_of_wait = loop.run_at(*until, [this] { plan_flush(); });
    } else {
        send_batch();
    }
    x_port.flush();
}

void LeaderRole::send_batch() {
    if (x_pacer.waiting() == 0) {
        return;
    }
    x_pacer.sent(x_context.database.history().last(), x_context.runtime.loop.now());
    // Requests may come in the turn in which the role ends. Nobody is told that they are done.
    if (x_leader.serving()) {
        x_leader.propose();
    }
    x_context.database.flush();
}

void LeaderRole::plan_tick() {
    if (x_tick != runtime::TimerId::none && x_tick_due == x_leader.deadline() && !x_is_over) {
        return;
    }
    x_context.runtime.loop.cancel(x_tick);
    if (x_is_over) {
        return;  // the deadline of a leader that has given up stays where it was
    }
    x_tick_due = x_leader.deadline();
    x_tick = x_context.runtime.loop.run_at(x_tick_due, [this] {
        x_tick = runtime::TimerId::none;
        check_disk();
        perform(x_leader.tick(x_context.runtime.loop.now()));
    });
}

// The followers commit without this server's disk, so their writes would pile up here without limit.
void LeaderRole::check_disk() {
    const Instant now = x_context.runtime.loop.now();
    if (!x_context.database.full()) {
        x_log_full_since.reset();
    } else if (!x_log_full_since) {
        x_log_full_since = now;
    } else if (now - *x_log_full_since >= x_context.ensemble.sync_limit) {
        end("the disk has held up all transactions for syncLimit");
    }
}

Status LeaderRole::hand_over() {
    const std::size_t in_sync = x_leader.durable().size();
    if (!x_server || x_hands_over || in_sync < 2) {
        return fail(Errc::busy, "no follower is in sync");
    }
    stop();
    x_hands_over = true;
    x_context.runtime.loop.run_after(kHandOverMax, x_life.guard([this] {
        end("no follower had everything in time to take over");
    }));
    x_context.runtime.loop.post(x_life.guard([this] { perform({}); }));
    return {};
}

void LeaderRole::stop() {
    x_context.clients.pause();
    if (x_server) {
        x_server->stop();
    }
}

void LeaderRole::invariants() const {
    x_leader.invariants();
    if (x_server) {
        x_server->invariants();
    }
}

}  // namespace millrace::coordinator::server
