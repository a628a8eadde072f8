#include "coordinator/quorum/learner_role.h"

#include <algorithm>

#include "coordinator/quorum/election_port.h"
#include "lib/base/backoff.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

namespace {

// A leader listens when it knows that it leads, which may be a moment after its followers know it.
constexpr Backoff kConnectPauses{5ms, 100ms};
constexpr Duration kConnectRetryTime = 500ms;
// Where nobody answers, another address is tried, and names are looked up again.
constexpr Duration kConnectTryMax = 1s;
// Packets that the leader has not read.
constexpr std::size_t kToLeaderBytesHigh = 16 << 20;
constexpr std::size_t kToLeaderBytesMax = std::size_t{1} << 30;
// Of a snapshot that comes faster than the disk takes it.
constexpr std::size_t kSnapshotBytesWaitingMax = 16 << 20;

std::vector<runtime::Endpoint> quorum_endpoints(const RoleContext& context, zab::ServerId id) {
    const zab::QuorumServer* server = context.database.views().line_of(id);
    if (server == nullptr) {
        return {};
    }
    std::vector<runtime::Endpoint> places =
        endpoints_of(*server, &zab::PeerAddress::quorum_port, false);
    const runtime::Endpoint seen{context.leader_host, places.front().port};
    if (!seen.host.empty() && std::ranges::find(places, seen) == places.end()) {
        places.push_back(seen);
    }
    return places;
}

// Where the leader is. With observerMasterPort an observer learns from a follower instead, each from another one.
std::vector<runtime::Endpoint> places_to_learn(const RoleContext& context, zab::ServerId leader,
                                               zab::LearnerType type) {
    const zab::QuorumViews& views = context.database.views();
    const std::uint16_t port = context.ensemble.observer_master_port;
    const std::size_t followers = views.committed->voters().size() - 1;
    if (port == 0 || type == zab::LearnerType::participant || followers == 0) {
        return quorum_endpoints(context, leader);
    }
    std::vector<runtime::Endpoint> places;
    for (const zab::ServerId voter : views.committed->voters()) {
        if (voter != leader) {
            std::ranges::copy(observer_endpoints(views.committed->servers().at(voter), port, false),
                              std::back_inserter(places));
        }
    }
    const std::size_t first = context.runtime.loop.random().below(places.size());
    std::ranges::rotate(places, places.begin() + static_cast<std::ptrdiff_t>(first));
    return places;
}

}  // namespace

LearnerRole::LearnerRole(const RoleContext& context, zab::ServerId leader, zab::LearnerType type,
                         Duration delay, Origin* origin)
    : x_context(context),
      x_leader_id(leader),
      x_leader(places_to_learn(context, leader, type)),
      x_type(type),
      x_origin(origin),
      x_learner({.me = context.ensemble.me,
                 .leader = leader,
                 .type = type,
                 .config_version = context.database.views().committed->version(),
                 .reconfig = context.options.reconfig_enabled,
                 .keeper = context.options.keeper_extensions,
                 .is_new = origin != nullptr},
                context.database.epochs(),
                // The vote of this server was for what is durable.
                {.logged = context.database.history().last(),
                 .durable = context.database.history().last()}),
      x_next_leader(leader),
      x_began(context.runtime.loop.now() + delay),
      x_heard(x_began) {
    x_context.database.set_events({.synced = [this](std::int64_t zxid) { synced(zxid); },
                                   .applied =
                                       [this](const tree::Txn& txn, const tree::Outcome& outcome) {
                                           x_context.clients.applied(txn, outcome);
                                           if (x_observers) {
                                               x_observers->applied(txn, x_next_leader);
                                           }
                                       },
                                   .settled = [this] { x_context.clients.settled(); }});
    x_context.runtime.loop.run_at(x_began, x_life.guard([this] { connect(); }));
}

LearnerRole::~LearnerRole() {
    x_context.database.set_events({});
}

std::string_view LearnerRole::mode() const {
    return x_type == zab::LearnerType::observer ? "observer" : "follower";
}

void LearnerRole::connect() {
    if (x_leader.empty()) {
        end("the leader is not in the configuration");
        return;
    }
    const runtime::Endpoint& to = x_leader[x_tries % x_leader.size()];
    x_context.runtime.network.connect(
        to, std::min(kConnectTryMax, x_context.ensemble.leader_connect_max),
        x_life.guard([this](Result<std::unique_ptr<runtime::Stream>> stream) {
            connected(std::move(stream));
        }));
}

void LearnerRole::connected(Result<std::unique_ptr<runtime::Stream>> stream) {
    runtime::Loop& loop = x_context.runtime.loop;
    if (!stream) {
        const Duration passed = loop.now() - x_began;
        const bool tried_all = x_tries + 1 >= x_leader.size();
        const Duration allowed = x_context.ensemble.leader_connect_max;
        const bool is_silent = stream.error().code == Errc::timed_out;
        if (tried_all && passed > (is_silent ? allowed : std::min(kConnectRetryTime, allowed))) {
            end("the leader cannot be reached: " + stream.error().message);
            return;
        }
        loop.run_after(kConnectPauses.pause_after(++x_tries), x_life.guard([this] { connect(); }));
        return;
    }
    x_stream = std::move(*stream);
    x_stream->set_handler(this);
    const std::size_t packet_bytes_max =
        std::max(x_context.ensemble.packet_bytes_max, zab::kCloseSessionBytesMax);
    x_stream->set_limits({.input_bytes_max = packet_bytes_max + (1 << 20),
                          .output_bytes_high = kToLeaderBytesHigh,
                          .output_bytes_max = kToLeaderBytesMax});
    x_heard = loop.now();
    watch_silence();
    plan_flush();
}

void LearnerRole::watch_silence() {
    const Duration limit = x_server ? x_context.ensemble.sync_limit : x_context.ensemble.init_limit;
    runtime::Loop& loop = x_context.runtime.loop;
    // While it waits, a learner does not report its sessions. Its clients must move before they expire.
    if (waits_for_disk() && !x_server) {
        x_heard = loop.now();
    }
    if (loop.now() - x_heard >= limit) {
        end(fmt::format("{} for {} ms",
                        waits_for_disk() ? "the disk has held up all transactions"
                                         : "the leader has said nothing",
                        to_millis(limit)));
        return;
    }
    loop.run_after(std::max(limit / 8, Duration(1ms)), x_life.guard([this] { watch_silence(); }));
}

std::size_t LearnerRole::on_bytes(BytesView bytes) {
    x_heard = x_context.runtime.loop.now();
    BytesView rest = bytes;
    if (const Status taken = take(rest); !taken) {
        end(taken.error().message);
    }
    regulate_reading();
    return x_is_over ? bytes.size() : bytes.size() - rest.size();
}

Status LearnerRole::take(BytesView& bytes) {
    while (!x_is_over && !waits_for_disk() && !bytes.empty()) {
        if (x_snapshot) {
            bytes = bytes.subspan(TRY(x_snapshot->add(bytes)));
            continue;
        }
        if (const std::optional<std::int64_t> committed = x_learner.take_commits(bytes)) {
            perform({.commit = committed});
            continue;
        }
        const std::optional<zab::Packet> packet =
            TRY(zab::take_leader_packet(bytes, x_context.ensemble.packet_bytes_max));
        if (!packet) {
            break;
        }
        perform(x_learner.receive(*packet));
    }
    return {};
}

void LearnerRole::synced(std::int64_t zxid) {
    if (x_observers) {
        x_observers->synced(zxid);
    }
    perform(x_learner.synced(zxid));
    regulate_reading();
}

void LearnerRole::on_closed(const Status& why) {
    end(why ? "the leader has closed the connection" : why.error().message);
}

void LearnerRole::on_writable() {
    if (x_server) {
        x_server->set_leader_slow(false);
        x_context.clients.settled();
    }
}

void LearnerRole::end(std::string why, std::optional<zab::ServerId> next_leader) {
    if (std::exchange(x_is_over, true)) {
        return;
    }
    if (x_learner.has_refused_empty_leader()) {
        x_origin->show_obstacle(why);
    }
    x_context.over(std::move(why), next_leader);
}

void LearnerRole::perform(zab::LearnerStep step) {
    Database& database = x_context.database;
    if (step.truncate) {
        x_truncates = true;
        database.truncate(*step.truncate, x_life.guard([this] { resynced(); }));
    }
    if (step.snapshot) {
        x_snapshot = database.receive_snapshot(
            *step.snapshot, x_life.guard([this] { regulate_reading(); }),
            x_life.guard([this](Result<storage::ReceivedSnapshot> received) {
                install(std::move(received));
            }));
    }
    if (step.proposed_view) {
        database.propose_view(std::move(*step.proposed_view));
    }
    if (step.log) {
        if (x_server) {
            x_context.statistics.proposal_latency.add(age_of(*step.log, x_context.runtime.loop));
        }
        database.log(std::move(*step.log));
    }
    if (step.epochs) {
        database.store_epochs(*step.epochs, x_life.guard([this] {
            x_learner.stored();
            plan_flush();
        }));
    }
    x_next_leader = step.successor.value_or(x_leader_id);
    if (step.commit) {
        database.commit(*step.commit);
    }
    if (step.view && !accepts_view(*step.view)) {
        return;
    }
    if (step.serve) {
        serve();
    }
    if (step.keeper && x_observers) {
        x_observers->set_keeper_allowed(*step.keeper);
    } else if (step.keeper) {
        x_context.clients.set_keeper_obstacle(keeper_obstacle(*step.keeper, std::nullopt));
    }
    if (step.sync_passed && x_server) {
        x_server->sync_passed();
    }
    if (step.session && x_server) {
        x_server->session_checked(*step.session);
    }
    if (step.ping) {
        x_learner.answer_ping(x_server ? x_server->take_heard() : std::vector<zab::HeardSession>());
    }
    if (x_learner.has_output()) {
        plan_flush();
    }
    if (step.over) {
        end(std::move(*step.over), step.successor);
    }
}

// What comes behind a cut or a snapshot needs it, and everything comes as fast as the disk takes it.
bool LearnerRole::waits_for_disk() const {
    return x_truncates || x_context.database.full() ||
           (x_snapshot &&
            (x_snapshot->ended() || x_snapshot->waiting_bytes() > kSnapshotBytesWaitingMax));
}

void LearnerRole::regulate_reading() {
    if (x_stream && waits_for_disk()) {
        x_stream->pause_reading();
    } else if (x_stream) {
        x_stream->resume_reading();
    }
}

void LearnerRole::install(Result<storage::ReceivedSnapshot> received) {
    if (!received) {
        end("the snapshot of the leader cannot be taken: " + received.error().message);
        return;
    }
    x_context.database.install(std::move(*received), x_life.guard([this] {
        x_snapshot.reset();
        resynced();
    }));
}

void LearnerRole::resynced() {
    x_truncates = false;
    x_heard = x_context.runtime.loop.now();
    perform(x_learner.resynced(x_context.database.history().last()));
    regulate_reading();
}

// Without reconfigEnabled this server votes by the lines of its zoo.cfg. Those of a former configuration could help two leaders to a quorum.
bool LearnerRole::accepts_view(const zab::QuorumView& view) {
    if (x_context.options.reconfig_enabled) {
        x_context.database.activate_view(view);
        return true;
    }
    const zab::QuorumView& own = *x_context.database.views().committed;
    const auto weighs_the_same = [&](zab::ServerId id) {
        return own.weight(id) == view.weight(id);
    };
    if (view.version() <= own.version() ||
        (view.voters() == own.voters() && std::ranges::all_of(own.voters(), weighs_the_same))) {
        return true;
    }
    const std::string why = fmt::format(
        "the ensemble was reconfigured at zxid {:x}, and reconfigEnabled is false here: set it to "
        "true as on the other servers, or write the new server lines to the configuration of this one; "
        "then start it again",
        view.version());
    x_context.failed({Errc::invalid_argument, why});
    end(why);
    return false;
}

void LearnerRole::serve() {
    log_info("quorum", "{} of the leader of epoch {}, at zxid {:#x}", mode(), x_learner.epoch(),
             x_context.database.nodes().last_zxid());
    x_server = std::make_unique<LearnerServer>(x_context.runtime.loop, x_context.options,
                                               x_context.database, x_context.clients, x_learner,
                                               [this] { plan_flush(); });
    x_context.synced(x_learner.epoch());
    x_context.clients.serve(*x_server, zab::first_of(x_learner.epoch()));
    if (x_context.ensemble.observer_master_port != 0 && x_type == zab::LearnerType::participant) {
        x_observers = std::make_unique<ObserverPort>(x_context, x_learner, *x_server);
    }
}

std::vector<SyncedObserver> LearnerRole::observers() const {
    return x_observers ? x_observers->observers() : std::vector<SyncedObserver>();
}

void LearnerRole::invariants() const {
    x_learner.invariants();
    if (x_observers) {
        x_observers->invariants();
    }
}

void LearnerRole::plan_flush() {
    if (!std::exchange(x_flush_planned, true)) {
        x_context.runtime.loop.at_turn_end(x_life.guard([this] {
            x_flush_planned = false;
            if (x_stream && x_learner.has_output()) {
                x_stream->write(x_learner.take_output());
                if (x_server) {
                    x_server->set_leader_slow(x_stream->write_queue_full());
                }
            }
        }));
    }
}

void LearnerRole::stop() {
    x_context.clients.pause();
}

}  // namespace millrace::coordinator::server
