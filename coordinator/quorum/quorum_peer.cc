#include "coordinator/quorum/quorum_peer.h"

#include <fmt/format.h>

#include <utility>

#include "coordinator/quorum/leader_role.h"
#include "coordinator/quorum/learner_role.h"
#include "coordinator/quorum/quorum_transport.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

using zab::ServerState;

namespace {

// What clients have asked is answered before the server ends, unless the ensemble cannot do it.
constexpr Duration kLastAnswersMax = 1s;
constexpr Duration kLastAnswersCheck = 5ms;
constexpr Duration kDrainInRoleMax = 1s;
// Without a leader for so long, or a tick if that is longer, a server counts as cut off.
constexpr Duration kReadsAfterMin = 2s;

}  // namespace

QuorumPeer::QuorumPeer(QuorumTransport& transport, const ServerOptions& options,
                       Statistics& statistics, Database& database, Events events)
    : x_runtime(transport.for_learners()),
      x_options(options),
      x_statistics(statistics),
      x_database(database),
      x_events(std::move(events)),
      x_clients(&x_events.renew_clients()),
      x_election(
          transport.for_elections(), options, database.views(), database.own_line(),
          {.elected = [this] { x_runtime.loop.post(x_life.guard([this] { elected(); })); },
           .outdated = [this](const zab::QuorumView& view) { x_database.activate_view(view); },
           .failed = [this](const Error& error) { x_events.failed(error); }}) {
    database.on_new_views([this] { new_views(); });
}

QuorumPeer::~QuorumPeer() {
    x_database.on_new_views({});
}

void QuorumPeer::start(Origin* origin) {
    x_origin = origin;
    x_election.start();
    choose_leader(std::nullopt);
}

// A server votes with what is durable, and goes on with it under a leader that the one before has named.
void QuorumPeer::choose_leader(std::optional<zab::ServerId> named) {
    x_looks_since = x_runtime.loop.now();
    ++x_statistics.elections_begun;
    if (x_options.ensemble->read_only) {
        plan_reads();
    }
    drain(x_life.guard([this, named](bool has_withdrawn) {
        // With a backup it has something that no other server has, or one with the same history might be elected.
        const zab::LoggedHistory mine{.epoch = x_database.epochs().current,
                                      .zxid = x_database.history().last() + (x_backup ? 1 : 0)};
        if (named && !has_withdrawn) {
            x_election.appoint(*named, mine);
        } else {
            x_election.look(mine);
        }
        end_role();
    }));
}

// A server whose disk hangs must not go on saying that it leads: the others would elect nobody.
void QuorumPeer::drain(std::function<void(bool has_withdrawn)> then) {
    const auto has_withdrawn = std::make_shared<bool>(false);
    const runtime::TimerId timer =
        x_runtime.loop.run_after(kDrainInRoleMax, x_life.guard([this, has_withdrawn] {
            log_warning("quorum",
                        "this server waits for its disk, and leaves the ensemble meanwhile");
            *has_withdrawn = true;
            x_election.withdraw();
            end_role();
        }));
    x_database.drain([&loop = x_runtime.loop, timer, has_withdrawn, then = std::move(then)] {
        loop.cancel(timer);
        then(*has_withdrawn);
    });
}

void QuorumPeer::plan_reads() {
    x_runtime.loop.run_after(
        std::max(kReadsAfterMin, x_options.tick), x_life.guard([this, since = x_looks_since] {
            if (x_stopping || x_role || since != x_looks_since || needs_origin()) {
                return;
            }
            log_warning("quorum", "there is no leader; read-only clients are served");
            x_read_only =
                std::make_unique<ReadOnlyServer>(x_runtime.loop, *x_clients, x_options.tick);
            x_clients->serve(*x_read_only, 0);
        }));
}

void QuorumPeer::new_views() {
    const zab::QuorumViews& views = x_database.views();
    log_info("quorum", "the ensemble's configuration is {:x} now{}", views.committed->version(),
             views.proposed ? fmt::format(", {:x} is proposed", views.proposed->version()) : "");
    x_election.set_views(views, x_database.own_line());
    if (x_role) {
        x_role->new_views();
    }
    x_events.reconfigured();
}

void QuorumPeer::elected() {
    if (x_stopping || x_role || x_election.state() == ServerState::looking) {
        return;
    }
    const Duration took = x_runtime.loop.now() - x_looks_since;
    x_statistics.election_time.add(took);
    log_info("election", "{} {} after {} ms", zab::name_of(x_election.state()),
             x_election.vote().leader, to_millis(took));
    if (x_read_only) {
        x_clients = &x_events.renew_clients();
        x_read_only.reset();
    }
    if (x_backup && x_election.state() != ServerState::leading) {
        x_backup.reset();
        restored(fail(Errc::conflict,
                      fmt::format("server {} was elected meanwhile, and the ensemble has what it "
                                  "had: send the snapshot there",
                                  x_election.vote().leader)));
    }
    const auto links = x_election.links();
    const auto link = links.find(x_election.vote().leader);
    const RoleContext context{
        .runtime = x_runtime,
        .options = x_options,
        .ensemble = *x_options.ensemble,
        .leader_host = link == links.end() ? "" : link->second.host,
        .statistics = x_statistics,
        .database = x_database,
        .clients = *x_clients,
        .synced =
            [this](std::int64_t epoch) {
                x_election.synced(epoch);
                x_backoff.reset();
                if (x_origin != nullptr) {
                    x_origin->forget();
                }
                restored(x_database.nodes().last_zxid());
            },
        .failed = x_events.failed,
        .over =
            [this](const std::string& why, std::optional<zab::ServerId> next_leader) {
                // What clients were answered in this turn leaves first.
                x_runtime.loop.at_turn_end(x_life.guard([this, why, next_leader] {
                    x_runtime.loop.post(
                        x_life.guard([this, why, next_leader] { role_over(why, next_leader); }));
                }));
            }};
    Origin* origin = needs_origin() ? x_origin : nullptr;
    if (x_election.state() == ServerState::leading) {
        x_role = std::make_unique<LeaderRole>(context, std::move(x_backup), origin);
    } else {
        x_role = std::make_unique<LearnerRole>(context, x_election.vote().leader,
                                               x_election.state() == ServerState::observing
                                                   ? zab::LearnerType::observer
                                                   : zab::LearnerType::participant,
                                               x_backoff.attempt(x_election.vote().leader), origin);
    }
}

Status QuorumPeer::leads() const {
    if (x_role && x_role->mode() == "leader" && x_role->broadcasts()) {
        return {};
    }
    return fail(Errc::conflict,
                leader() ? fmt::format("server {} leads: send the snapshot there, for all members",
                                       *leader())
                         : "there is no leader, who would take the snapshot for all members");
}

void QuorumPeer::restore(std::unique_ptr<tree::NodeTree> backup, Restored then) {
    if (const Status here = leads(); !here) {
        then(fail(here.error()));
        return;
    }
    if (zab::epoch_of(backup->last_zxid()) > zab::kForeignEpochMax) {
        then(fail(Errc::malformed,
                  fmt::format("the snapshot's zxid {:#x} leaves no epochs", backup->last_zxid())));
        return;
    }
    x_backup = std::move(backup);
    x_restored = std::move(then);
    role_over("a backup is to take the place of all", std::nullopt);
    // Nobody expects it to happen any more when a quorum comes much later.
    x_runtime.loop.run_after(x_options.ensemble->init_limit, x_life.guard([this,
                                                                           since = x_looks_since] {
        if (x_backup && since == x_looks_since) {
            x_backup.reset();
            restored(fail(Errc::conflict, "no quorum has elected a leader; nothing has changed"));
        }
    }));
}

void QuorumPeer::restored(const Result<std::int64_t>& result) {
    if (const Restored told = std::exchange(x_restored, {})) {
        told(result);
    }
}

void QuorumPeer::role_over(const std::string& why, std::optional<zab::ServerId> next_leader) {
    if (x_stopping || !x_role) {
        return;
    }
    log_warning("quorum", "no {} any more: {}", x_role->mode(), why);
    if (!x_backup) {
        restored(fail(Errc::busy,
                      "no quorum has taken the snapshot over yet, and this server may bring it to "
                      "the others when it leads again: see what they have before you try again"));
    }
    // Servers that lose their leader ask this one who leads, and by then it must follow the one that it has named.
    if (!next_leader) {
        end_role();
    }
    choose_leader(next_leader);
}

void QuorumPeer::end_role() {
    if (x_role) {
        x_role.reset();
        x_clients = &x_events.renew_clients();
    }
}

std::string_view QuorumPeer::zab_state() const {
    return !x_role ? "election" : x_role->broadcasts() ? "broadcast" : "synchronization";
}

void QuorumPeer::stop(std::function<void()> stopped) {
    x_stopping = true;
    if (x_role) {
        x_role->stop();
    }
    wait_for_answers(x_runtime.loop.now() + kLastAnswersMax, std::move(stopped));
}

void QuorumPeer::wait_for_answers(Instant until, std::function<void()> then) {
    if (x_clients->outstanding() == 0 || x_runtime.loop.now() >= until) {
        drain([then = std::move(then)](bool) { then(); });
        return;
    }
    x_runtime.loop.run_after(kLastAnswersCheck,
                             x_life.guard([this, until, then = std::move(then)]() mutable {
                                 wait_for_answers(until, std::move(then));
                             }));
}

void QuorumPeer::invariants() const {
    x_election.invariants();
    if (x_role) {
        x_role->invariants();
    }
}

}  // namespace millrace::coordinator::server
