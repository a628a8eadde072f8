#include "coordinator/zab/learner.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "coordinator/zab/history.h"
#include "lib/base/check.h"
#include "lib/zk/op_code.h"

namespace millrace::coordinator::zab {
namespace {

// What a learner expects in each State, for errors.
constexpr std::array<std::string_view, 10> kExpectations = {
    "no more",
    "LEADERINFO",
    "nothing, as it stores acceptedEpoch",
    "DIFF, TRUNC or SNAP",
    "nothing, as it takes over a snapshot",
    "the leader's history",
    "transactions",
    "transactions",
    "UPTODATE",
    "transactions",
};

// As Java's logs write a zxid.
std::string hex(std::int64_t zxid) {
    return fmt::format("0x{:x}", static_cast<std::uint64_t>(zxid));
}

}  // namespace

Learner::Learner(const LearnerOptions& options, const Epochs& epochs, const LogEnd& log)
    : x_options(options), x_epochs(epochs), x_log(log) {
    const bool votes = options.type == LearnerType::participant;
    const std::size_t packet =
        begin_packet(x_out, votes ? PacketType::follower_info : PacketType::observer_info,
                     first_of(epochs.accepted));
    zk::LearnerInfo{options.me, kQuorumProtocol, options.config_version}.encode(x_out);
    if (options.keeper) {
        x_out.text(kKeeperMark);
    }
    end_packet(x_out, packet);
}

LearnerStep Learner::receive(const Packet& packet) {
    CHECK(x_state != State::resyncs, "the bytes behind SNAP are no packets");
    if (!expects(packet.type)) {
        return end(fmt::format("the leader sent {} {} to a learner that expects {}",
                               name_of(packet.type), hex(packet.zxid),
                               kExpectations[static_cast<std::size_t>(x_state)]));
    }
    LearnerStep step;
    if (const Status taken = take(packet, step); !taken) {
        return end(taken.error().message);
    }
    if (x_options.keeper && (step.serve || step.ping)) {
        step.keeper = as_text(packet.data) == kKeeperMark;
    }
    return step;
}

bool Learner::expects(PacketType type) const {
    switch (type) {
        case PacketType::proposal:
        case PacketType::commit:
        case PacketType::inform:
        case PacketType::commit_and_activate:
        case PacketType::inform_and_activate:
        case PacketType::ping:
            return x_state >= State::learns;
        case PacketType::sync:
        case PacketType::revalidate:
            return x_state == State::serving;
        case PacketType::leader_info:
            return x_state == State::waits_for_epoch;
        case PacketType::diff:
        case PacketType::trunc:
        case PacketType::snap:
            return x_state == State::waits_for_sync;
        case PacketType::new_leader:
            return x_state == State::learns;
        case PacketType::up_to_date:
            return x_state == State::waits_for_quorum;
        case PacketType::request:
        case PacketType::ack:
        case PacketType::follower_info:
        case PacketType::observer_info:
        case PacketType::ack_epoch:
            return false;
    }
    return false;
}

Status Learner::take(const Packet& packet, LearnerStep& step) {
    switch (packet.type) {
        case PacketType::proposal:
            return log(packet.zxid, packet.data, step);
        case PacketType::commit:
            return commit(packet.zxid, step);
        case PacketType::inform:
            return inform(packet.zxid, packet.data, step);
        case PacketType::commit_and_activate: {
            const Activation activation = TRY(Activation::decode(packet.data));
            TRY(commit(packet.zxid, step));
            return activate(packet.zxid, activation.designated_leader, step);
        }
        case PacketType::inform_and_activate: {
            const Activation activation = TRY(Activation::decode(packet.data));
            TRY(inform(packet.zxid, activation.transaction, step));
            return activate(packet.zxid, activation.designated_leader, step);
        }
        case PacketType::ping:
            // Java's leaders ping from NEWLEADER on, and take nothing but its ACK for an answer.
            x_ping = packet.zxid;
            step.ping = serving();
            return {};
        case PacketType::sync:
            return take_sync_answer(step);
        case PacketType::revalidate:
            step.session = TRY(SessionAnswer::decode(packet.data));
            return {};
        case PacketType::leader_info:
            return take_epoch(packet, step);
        case PacketType::new_leader:
            return take_history(packet, step);
        case PacketType::up_to_date:
            begin_to_serve(step);
            return {};
        case PacketType::diff:
        case PacketType::trunc:
        case PacketType::snap:
            return take_sync(packet, step);
        case PacketType::request:
        case PacketType::ack:
        case PacketType::follower_info:
        case PacketType::observer_info:
        case PacketType::ack_epoch:
            break;  // of learners; not expected
    }
    return {};
}

Status Learner::take_epoch(const Packet& packet, LearnerStep& step) {
    TRY(decode_int32(packet.data));
    x_epoch = epoch_of(packet.zxid);
    if (x_epoch < x_epochs.accepted) {
        return fail(Errc::conflict,
                    fmt::format("the leader's epoch {} is older than {}, which was accepted "
                                "from another leader",
                                x_epoch, x_epochs.accepted));
    }
    constexpr std::int64_t kLastEpoch = 0x7fffffff;
    if (x_epoch == kLastEpoch) {
        return fail(Errc::conflict, "the leader's epoch leaves none for the next leader");
    }
    if (x_epoch == x_epochs.accepted) {
        acknowledge_epoch(kAcceptedBefore);
        return {};
    }
    x_epochs.accepted = x_epoch;
    step.epochs = x_epochs;
    x_state = State::stores_epoch;
    return {};
}

void Learner::acknowledge_epoch(std::int64_t current) {
    const std::size_t packet = begin_packet(x_out, PacketType::ack_epoch, x_log.logged);
    x_out.int32(static_cast<std::int32_t>(current));
    end_packet(x_out, packet);
    x_state = State::waits_for_sync;
}

Status Learner::take_sync(const Packet& packet, LearnerStep& step) {
    if (packet.type == PacketType::diff) {
        begin_history(x_log.logged);
        return {};
    }
    if (packet.zxid < 0 || epoch_of(packet.zxid) > x_epoch) {
        return fail(Errc::conflict, fmt::format("the leader of epoch {} sent {} {}", x_epoch,
                                                name_of(packet.type), hex(packet.zxid)));
    }
    x_state = State::resyncs;
    if (packet.type == PacketType::snap) {
        step.snapshot = x_snapshot = packet.zxid;
        return {};
    }
    if (packet.zxid > x_log.logged) {
        return fail(Errc::conflict,
                    fmt::format("the leader sent TRUNC {} for a log that ends at {}",
                                hex(packet.zxid), hex(x_log.logged)));
    }
    step.truncate = x_cut = packet.zxid;
    return {};
}

LearnerStep Learner::resynced(std::int64_t last_logged) {
    CHECK(x_state == State::resyncs);
    CHECK(!x_snapshot || last_logged == *x_snapshot);
    x_log = {.logged = last_logged, .durable = last_logged};
    // Counter 0 is the beginning of an epoch, where no transaction stands. The log ends right, and the next leader goes on from there.
    const bool ends_early = x_cut && last_logged < *x_cut && counter_of(*x_cut) != 0;
    if (ends_early || (x_cut && last_logged > *x_cut)) {
        return end(
            fmt::format("the leader sent TRUNC {}, to which this server cannot go back: its log "
                        "ends at {} now",
                        hex(*x_cut), hex(last_logged)));
    }
    begin_history(last_logged);
    return {};
}

// What the leader leaves in place is part of its history.
void Learner::begin_history(std::int64_t last_logged) {
    x_committed = last_logged;
    x_state = State::learns;
}

Status Learner::log(std::int64_t zxid, BytesView transaction, LearnerStep& step) {
    if (is_in_snapshot(zxid)) {
        return {};
    }
    const tree::TxnEntry entry = TRY(tree::TxnEntry::decode(transaction));
    const std::int64_t epoch = epoch_of(zxid);
    const bool is_next = entry.header.zxid == zxid && follows(x_log.logged, zxid);
    // An epoch is the leader's own, or over; then all of it is committed before the next one begins.
    const bool fits = epoch == x_epoch || (epoch < x_epoch && x_state == State::learns);
    const bool none_waits = x_committed == x_log.logged;
    if (!is_next || !fits || (!none_waits && zxid != x_log.logged + 1)) {
        return fail(Errc::conflict,
                    fmt::format("the leader of epoch {} sent transaction {} in packet {} "
                                "behind {}; committed is {}",
                                x_epoch, hex(entry.header.zxid), hex(zxid), hex(x_log.logged),
                                hex(x_committed)));
    }
    if (entry.header.type == tree::TxnType::reconfig) {
        x_reconfig = TRY(QuorumView::of_transaction(entry.header, entry.record));
    }
    step.log = {.header = entry.header,
                .record = {entry.record.begin(), entry.record.end()},
                .digest = entry.digest};
    x_next = none_waits ? zxid : x_next;
    x_log.logged = zxid;
    return {};
}

// Java's leaders send again what came in while they wrote the snapshot.
bool Learner::is_in_snapshot(std::int64_t zxid) const {
    return x_state == State::learns && x_snapshot && zxid <= *x_snapshot;
}

Status Learner::commit(std::int64_t zxid, LearnerStep& step) {
    if (is_in_snapshot(zxid)) {
        return {};
    }
    if (x_committed == x_log.logged || zxid != x_next) {
        return fail(Errc::conflict, fmt::format("the leader committed {} behind {}; the "
                                                "log ends at {}",
                                                hex(zxid), hex(x_committed), hex(x_log.logged)));
    }
    x_committed = zxid;
    x_next = zxid + 1;
    if (serving()) {
        step.commit = zxid;
    }
    return {};
}

std::optional<std::int64_t> Learner::take_commits(BytesView& bytes) {
    if (!serving() || x_committed == x_log.logged) {
        return std::nullopt;
    }
    const std::int64_t last = take_run(bytes, PacketType::commit, x_next - 1, x_log.logged);
    if (last < x_next) {
        return std::nullopt;
    }
    x_committed = last;
    x_next = last + 1;
    return last;
}

Status Learner::inform(std::int64_t zxid, BytesView transaction, LearnerStep& step) {
    // Older leaders propose to observers too what is under way when they join.
    if (x_committed == x_log.logged) {
        TRY(log(zxid, transaction, step));
    }
    return commit(zxid, step);
}

Status Learner::activate(std::int64_t zxid, ServerId designated_leader, LearnerStep& step) {
    if (is_in_snapshot(zxid)) {
        return {};
    }
    if (!x_reconfig || x_reconfig->version() != zxid) {
        return fail(Errc::conflict,
                    fmt::format("the leader activated the configuration of transaction {}, "
                                "which has none",
                                hex(zxid)));
    }
    const bool has_place = x_reconfig->type_of(x_options.me) == x_options.type &&
                           designated_leader == x_options.leader;
    std::optional<QuorumView>& view = serving() ? step.view : x_view;
    view = std::exchange(x_reconfig, std::nullopt);
    if (x_options.reconfig && !has_place) {
        x_state = State::over;
        step.over = "the ensemble was reconfigured";
        step.successor = designated_leader;
    }
    return {};
}

// What was committed before has brought its views into force by then. One that is still under way waits for its own commit.
void Learner::begin_to_serve(LearnerStep& step) {
    x_state = State::serving;
    step.commit = x_committed;
    // The version is the zxid of the reconfiguration; counter 0 is the first one, which the leader of that epoch has given itself.
    // A leader puts a view of an earlier epoch into force when it begins to serve, even if its transaction was lost.
    const bool is_under_way = x_view && x_view->version() > x_committed &&
                              epoch_of(x_view->version()) == x_epoch &&
                              counter_of(x_view->version()) != 0;
    if (!x_view || is_under_way) {
        step.serve = true;
        return;
    }
    const bool is_newer = x_view->version() > x_options.config_version;
    step.serve =
        !x_options.reconfig || !is_newer ||
        (x_view->type_of(x_options.me) == x_options.type && x_view->is_voter(x_options.leader));
    step.view = std::exchange(x_view, std::nullopt);
    if (!step.serve) {
        x_state = State::over;
        step.over = "the configuration that has come into force has another place for this server";
    }
}

Status Learner::take_history(const Packet& packet, LearnerStep& step) {
    if (packet.zxid != first_of(x_epoch)) {
        return fail(Errc::conflict, fmt::format("the leader of epoch {} sent NEWLEADER {}", x_epoch,
                                                hex(packet.zxid)));
    }
    // With currentEpoch this server would no longer count as empty, and its ACK would give the leader a quorum.
    if (x_options.is_new && x_log.logged == 0) {
        x_has_refused_empty_leader = true;
        return fail(Errc::conflict,
                    fmt::format("server {} was elected and has begun an empty ensemble instead of "
                                "the restore; stop it, empty its version-2 directory, and start "
                                "it as a Millrace server with millrace.restore.from",
                                x_options.leader));
    }
    // None from leaders of 3.4.
    if (!packet.data.empty()) {
        x_view = TRY(QuorumView::parse_foreign(as_text(packet.data)));
        step.proposed_view = x_options.reconfig ? x_view : std::nullopt;
    }
    x_history = x_log.logged;
    x_acknowledged = std::max(x_committed, first_of(x_epoch));
    x_state = State::makes_durable;
    store_history(step);
    return {};
}

void Learner::store_history(LearnerStep& step) {
    if (x_log.durable >= x_history) {
        x_epochs.current = x_epoch;
        step.epochs = x_epochs;
        x_state = State::stores_history;
    }
}

void Learner::stored() {
    if (x_state == State::stores_epoch) {
        acknowledge_epoch(x_epochs.current);
    } else if (x_state == State::stores_history) {
        x_state = State::waits_for_quorum;
        Packet{.type = PacketType::ack, .zxid = first_of(x_epoch)}.encode(x_out);
        acknowledge_transactions();
    } else {
        CHECK(x_state == State::over, "no epochs were to be stored");
    }
}

LearnerStep Learner::synced(std::int64_t zxid) {
    CHECK(zxid <= x_log.logged, "more is durable than was logged");
    x_log.durable = std::max(x_log.durable, zxid);
    LearnerStep step;
    if (x_state == State::makes_durable) {
        store_history(step);
    } else {
        acknowledge_transactions();
    }
    return step;
}

// Java's leaders count an ACK for the transaction that it names alone.
void Learner::acknowledge_transactions() {
    if (x_state < State::waits_for_quorum || x_options.type == LearnerType::observer) {
        return;
    }
    while (x_acknowledged < x_log.durable) {
        ++x_acknowledged;
        Packet{.type = PacketType::ack, .zxid = x_acknowledged}.encode(x_out);
    }
}

LearnerStep Learner::end(std::string why) {
    x_state = State::over;
    LearnerStep step;
    step.over = std::move(why);
    return step;
}

Status Learner::take_sync_answer(LearnerStep& step) {
    if (x_syncs == 0) {
        return fail(Errc::conflict, "the leader answered a sync that nobody asked for");
    }
    --x_syncs;
    step.sync_passed = true;
    return {};
}

void Learner::answer_ping(std::span<const HeardSession> heard) {
    const std::size_t packet = begin_packet(x_out, PacketType::ping, x_ping);
    std::ranges::for_each(heard, [this](const HeardSession& session) { session.encode(x_out); });
    end_packet(x_out, packet);
}

void Learner::forward(const ForwardedRequest& request, const std::vector<zk::Id>& identities,
                      Route route) {
    const std::size_t packet = begin_packet(x_out, PacketType::request, std::to_underlying(route));
    request.encode(x_out);
    end_packet(x_out, packet, &identities);
    x_syncs += request.type == static_cast<std::int32_t>(zk::OpCode::sync) ? 1 : 0;
}

void Learner::ask_session(const HeardSession& session, Route route) {
    const std::size_t packet =
        begin_packet(x_out, PacketType::revalidate, std::to_underlying(route));
    session.encode(x_out);
    end_packet(x_out, packet);
}

void Learner::invariants() const {
    CHECK(x_log.durable <= x_log.logged);
    if (x_state > State::waits_for_epoch) {
        CHECK(x_epochs.accepted == x_epoch);
    }
    if (x_state >= State::learns) {
        CHECK(x_committed <= x_log.logged);
    }
    if (x_state > State::learns) {
        CHECK(x_history <= x_log.logged);
    }
    if (x_state >= State::stores_history) {
        CHECK(x_history <= x_log.durable, "an epoch begins with a history that may be lost");
        CHECK(x_epochs.current == x_epoch);
    }
    if (x_state >= State::waits_for_quorum && x_options.type == LearnerType::participant) {
        CHECK(x_acknowledged >= x_log.durable);
    }
}

}  // namespace millrace::coordinator::zab
