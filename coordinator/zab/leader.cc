#include "coordinator/zab/leader.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "lib/base/check.h"

namespace millrace::coordinator::zab {
namespace {

using State = LearnerHandler::State;

// Where the counter of an epoch is given up: far enough from 0xffffffff for what is proposed until the role has ended.
constexpr std::int64_t kCounterMax = 0xfff00000;

// Its own epochs are later than any that this server has heard of: the zxids of what it begins with, and the versions of views, go up only.
std::int64_t highest_known(const LeaderOptions& options, const QuorumViews& views,
                           const Epochs& epochs, const History& history) {
    const std::int64_t version = epoch_of(views.last_version());
    return std::max({epochs.accepted, epochs.current, epoch_of(history.last()),
                     epoch_of(options.backup.value_or(0)),
                     version <= kForeignEpochMax ? version : 0});
}

}  // namespace

Leader::Leader(const LeaderOptions& options, QuorumViews views, const Epochs& epochs,
               const History& history, Instant now)
    : x_options(options),
      x_views(std::move(views)),
      x_epochs(epochs),
      x_history(history),
      x_inherited(history.last()),
      x_phase_since(now),
      x_next_tick(now),
      x_highest_accepted(highest_known(options, x_views, epochs, history)),
      x_introduced({options.me}),
      x_committed(history.last()),
      x_learners({.init = options.init_limit,
                  .sync = options.sync_limit,
                  .output_bytes = options.output_bytes_max}) {}

LeaderStep Leader::connected(LearnerId learner, Instant now) {
    LeaderStep step;
    if (!x_learners.add(learner, now)) {
        step.drop.emplace_back(learner, "this leader has 1000 learners already");
    }
    return step;
}

LeaderStep Leader::receive(LearnerId learner, const Packet& packet, Instant now) {
    LeaderStep step;
    const auto found = x_learners.all().find(learner);
    if (found == x_learners.all().end()) {
        return step;
    }
    found->second.heard(now);
    const PacketType type = packet.type;
    if (type == PacketType::ack) {
        acknowledge(found, packet.zxid, now, step);
    } else if (type == PacketType::follower_info || type == PacketType::observer_info) {
        introduce(found, packet, now, step);
    } else if (type == PacketType::ack_epoch) {
        accept_epoch(found, packet, now, step);
    } else if (found->second.state() == State::serves &&
               (type == PacketType::request || type == PacketType::revalidate ||
                type == PacketType::ping)) {
        step.forwarded = true;
        if (type == PacketType::ping) {
            ping_answered(found->second);
        }
    } else {
        drop(found, fmt::format("it sent {} out of turn", name_of(type)), step);
    }
    return step;
}

void Leader::introduce(Learners::Map::iterator learner, const Packet& packet, Instant now,
                       LeaderStep& step) {
    LearnerHandler& handler = learner->second;
    if (handler.state() != State::connected) {
        return drop(learner, "it introduced itself twice", step);
    }
    const Status accepted = handler.introduce(packet, x_views.last_version());
    if (!accepted) {
        return drop(learner, accepted.error().message, step);
    }
    const ServerId server = handler.server();
    if (server == x_options.me) {
        return drop(learner, fmt::format("it has the id of this leader, {}", server), step);
    }
    const std::int64_t accepted_epoch = epoch_of(packet.zxid);
    if (x_phase == Phase::gathers_epochs) {
        x_highest_accepted = std::max(x_highest_accepted, accepted_epoch);
    } else if (accepted_epoch > x_epoch && x_views.committed->servers().contains(server)) {
        return make_way(server, accepted_epoch, step);
    }
    if (handler.is_follower()) {
        // Two connections would count as one vote; the earlier one is broken, though nobody has noticed.
        const auto earlier = std::ranges::find_if(x_learners.all(), [&](const auto& other) {
            return other.first != learner->first && other.second.is_follower() &&
                   other.second.server() == server;
        });
        if (earlier != x_learners.all().end()) {
            drop(earlier, fmt::format("server {} has connected again", server), step);
        }
        x_introduced.insert(server);
    }
    handler.enter(State::introduced, now);
    if (x_phase > Phase::stores_epoch) {
        handler.name_epoch(x_epoch, now);
    }
    advance(now, step);
}

// A member that has accepted a later epoch, of a leader that came to nothing, can follow only the next leader. That one begins a still
// later epoch, since this server accepts that of the member, too.
void Leader::make_way(ServerId server, std::int64_t accepted_epoch, LeaderStep& step) {
    x_epochs.accepted = accepted_epoch;
    step.epochs = x_epochs;
    give_up(fmt::format("server {} has accepted epoch {:x} and cannot follow epoch {:x}", server,
                        accepted_epoch, x_epoch),
            step);
}

void Leader::accept_epoch(Learners::Map::iterator learner, const Packet& packet, Instant now,
                          LeaderStep& step) {
    LearnerHandler& handler = learner->second;
    const Result<std::int32_t> current = decode_int32(packet.data);
    if (handler.state() != State::accepts_epoch || !current) {
        return drop(learner, "its ACKEPOCH is out of turn, or has no epoch", step);
    }
    if (epoch_of(packet.zxid) > x_epoch) {
        return drop(learner,
                    fmt::format("its log ends with {:#x}, in a later epoch than {:x}", packet.zxid,
                                x_epoch),
                    step);
    }
    handler.set_last_logged(packet.zxid);
    handler.enter(State::waits_for_sync, now);
    const ServerId server = handler.server();
    const bool is_vote = handler.is_follower() && x_views.is_voter(server) &&
                         *current != kAcceptedBefore && packet.zxid != kNoDatabase;
    if (x_phase == Phase::agrees_on_epoch && is_vote) {
        if (std::pair(std::int64_t{*current}, packet.zxid) >
            std::pair(x_epochs.current, x_inherited)) {
            return give_up(
                fmt::format("server {} is ahead of this one: epoch {:x}, zxid {:#x}; "
                            "here: epoch {:x}, zxid {:#x}",
                            server, *current, packet.zxid, x_epochs.current, x_inherited),
                step);
        }
        x_accepted.insert(server);
    }
    advance(now, step);
}

void Leader::acknowledge(Learners::Map::iterator learner, std::int64_t zxid, Instant now,
                         LeaderStep& step) {
    LearnerHandler& handler = learner->second;
    if (!handler.is_forwarded()) {
        return drop(learner, "it sent ACK before NEWLEADER", step);
    }
    if (zxid < first_of(x_epoch)) {
        return;  // of the inherited history, which NEWLEADER covers
    }
    if (zxid == first_of(x_epoch)) {
        if (handler.state() != State::learns) {
            return;  // of UPTODATE, which nobody waits for
        }
        handler.enter(State::synchronised, now);
        if (serving()) {
            handler.admit(now);
        }
    } else if (handler.is_follower() && !handler.acknowledge(zxid)) {
        return drop(learner, fmt::format("it acknowledged {:#x}, which it was not sent", zxid),
                    step);
    }
    // Some releases acknowledge transactions before NEWLEADER (ZOOKEEPER-4685); these count together with it.
    if (handler.is_follower() && handler.state() != State::learns) {
        x_durable[handler.server()] = handler.acknowledged();
        commit_up_to(handler.acknowledged(), step);
        advance(now, step);
    }
}

LeaderStep Leader::lost(LearnerId learner) {
    LeaderStep step;
    const auto found = x_learners.all().find(learner);
    if (found != x_learners.all().end()) {
        remove(found);
        end_handover(step);
    }
    return step;
}

void Leader::drop(Learners::Map::iterator learner, std::string reason, LeaderStep& step) {
    step.drop.emplace_back(learner->first, std::move(reason));
    remove(learner);
}

void Leader::remove(Learners::Map::iterator learner) {
    if (learner->second.is_follower() && learner->second.state() >= State::synchronised) {
        x_durable.erase(learner->second.server());
    }
    x_learners.remove(learner->first);
}

void Leader::enter(Phase phase, Instant now) {
    x_phase = phase;
    x_phase_since = now;
}

bool Leader::may_begin(const std::set<ServerId>& servers) const {
    return x_options.is_new ? x_options.backup && std::ranges::includes(servers, x_views.voters())
                            : x_views.is_quorum(servers);
}

LeaderStep Leader::offer(std::int64_t backup, Instant now) {
    LeaderStep step;
    if (x_phase == Phase::gathers_epochs) {
        x_options.backup = backup;
        x_highest_accepted = std::max(x_highest_accepted, epoch_of(backup));
        advance(now, step);
    }
    return step;
}

// Takes the next step to a serving leader if a quorum is ready for it.
void Leader::advance(Instant now, LeaderStep& step) {
    if (x_phase == Phase::gathers_epochs && may_begin(x_introduced)) {
        x_epoch = x_highest_accepted + 1;
        x_epochs.accepted = x_epoch;
        step.epochs = x_epochs;
        // A server that wants to join may have another list of servers; from now on this one is newer.
        if (x_options.reconfig && x_views.last_version() == 0) {
            step.proposed_view = *x_views.committed;
            step.proposed_view->set_version(first_of(x_epoch));
        }
        enter(Phase::stores_epoch, now);
    } else if (x_phase == Phase::agrees_on_epoch && may_begin(x_accepted)) {
        if (x_options.backup) {
            enter(Phase::restores, now);
            step.restore = first_of(x_epoch) + 1;
        } else {
            begin_to_synchronise(now, step);
        }
    } else if (x_phase == Phase::synchronises && x_durable.contains(x_options.me) &&
               x_views.is_quorum_if([this](ServerId id) { return x_durable.contains(id); })) {
        enter(Phase::serves, now);
        step.serve = true;
        for (auto& [id, learner] : x_learners.all()) {
            if (learner.state() == State::synchronised) {
                learner.admit(now);
            }
        }
    }
}

void Leader::begin_to_synchronise(Instant now, LeaderStep& step) {
    enter(Phase::synchronises, now);
    for (auto& [id, learner] : x_learners.all()) {
        if (learner.state() == State::waits_for_sync) {
            learner.enter(State::waits_for_sync, now);
        }
    }
    store_current_epoch(step);
}

LeaderStep Leader::restored(Instant now) {
    LeaderStep step;
    x_inherited = x_synced = x_committed = x_history.last();
    if (x_phase == Phase::restores) {
        begin_to_synchronise(now, step);
    }
    return step;
}

// currentEpoch says that this server has the history of that epoch, so the history is durable before.
void Leader::store_current_epoch(LeaderStep& step) {
    if (x_phase == Phase::synchronises && !x_stores_current_epoch && x_synced >= x_inherited) {
        x_stores_current_epoch = true;
        x_epochs.current = x_epoch;
        step.epochs = x_epochs;
    }
}

LeaderStep Leader::stored(Instant now) {
    LeaderStep step;
    if (x_phase == Phase::stores_epoch) {
        enter(Phase::agrees_on_epoch, now);
        x_accepted.insert(x_options.me);
        for (auto& [id, learner] : x_learners.all()) {
            if (learner.state() == State::introduced) {
                learner.name_epoch(x_epoch, now);
            }
        }
    } else if (x_phase == Phase::synchronises) {
        CHECK(x_stores_current_epoch, "no epochs were to be stored");
        x_durable[x_options.me] = x_synced;
    }
    advance(now, step);
    return step;
}

LeaderStep Leader::synced(std::int64_t zxid) {
    LeaderStep step;
    x_synced = std::max(x_synced, zxid);
    store_current_epoch(step);
    if (serving()) {
        x_durable[x_options.me] = x_synced;
        commit_up_to(x_synced, step);
        if (epoch_of(x_history.last()) == x_epoch && counter_of(x_history.last()) >= kCounterMax) {
            give_up(fmt::format("epoch {:x} has no zxids left; the next leader begins a new one",
                                x_epoch),
                    step);
        }
    }
    return step;
}

void Leader::commit_up_to(std::int64_t acknowledged, LeaderStep& step) {
    if (!serving() || acknowledged <= x_committed) {
        return;
    }
    const std::int64_t durable = mark_of_quorum(x_durable, x_committed);
    if (durable > x_committed) {
        x_committed = durable;
        step.commit = durable;
    }
}

std::int64_t Leader::mark_of_quorum(const Marks& marks, std::int64_t floor) const {
    std::int64_t reached = floor;
    for (const auto& [server, mark] : marks) {
        const auto has_it = [&marks, wanted = mark](ServerId id) {
            const auto found = marks.find(id);
            return found != marks.end() && found->second >= wanted;
        };
        if (mark > reached && x_views.is_quorum_if(has_it)) {
            reached = mark;
        }
    }
    return reached;
}

std::int64_t Leader::confirm() {
    x_answered[x_options.me] = ++x_question;
    x_confirmed = mark_of_quorum(x_answered, x_confirmed);
    for (auto& [id, learner] : x_learners.all()) {
        // One that has a PING already is asked again when it has answered.
        if (learner.state() == State::serves && learner.is_follower() && !learner.is_pinged()) {
            learner.ping(last_proposed(), x_question);
        }
    }
    return x_question;
}

void Leader::ping_answered(LearnerHandler& learner) {
    const std::int64_t question = learner.ping_answered();
    if (!learner.is_follower()) {
        return;
    }
    std::int64_t& answered = x_answered[learner.server()];
    answered = std::max(answered, question);
    x_confirmed = mark_of_quorum(x_answered, x_confirmed);
    if (x_confirmed < x_question && answered < x_question && !learner.is_pinged()) {
        learner.ping(last_proposed(), x_question);
    }
}

void Leader::give_up(std::string reason, LeaderStep& step) {
    x_phase = Phase::over;
    x_learners.clear();
    x_durable.clear();
    step.over = std::move(reason);
}

LeaderStep Leader::tick(Instant now) {
    LeaderStep step;
    if (now < x_next_tick || x_phase == Phase::over) {
        return step;
    }
    // Time counts in ticks: while this process stood still, it could hear nobody.
    const Duration pause = now - x_next_tick;
    x_phase_since = x_phase_since + pause;
    x_next_tick = now + x_options.tick / 2;
    x_is_half_tick = !x_is_half_tick;
    for (auto next = x_learners.all().begin(); next != x_learners.all().end();) {
        const auto learner = next++;
        learner->second.excuse(pause);
        if (std::optional<std::string> failure = learner->second.failure(now)) {
            drop(learner, std::move(*failure), step);
        }
    }
    check_quorum(now, step);
    advance(now, step);
    for (auto& [id, learner] : x_learners.all()) {
        if (learner.state() == State::serves) {
            learner.ping(last_proposed(), x_question);
        }
    }
    return step;
}

void Leader::check_quorum(Instant now, LeaderStep& step) {
    if (hands_over()) {
        if (now - x_phase_since >= x_options.sync_limit) {
            give_up("the new configuration has another leader, which did not take over", step);
        }
        end_handover(step);
        return;
    }
    if (serving()) {
        // Learners that are still being synchronised count, as in Java: there is no better leader for them.
        std::set<ServerId> present = {x_options.me};
        for (const auto& [id, learner] : x_learners.all()) {
            if (learner.is_follower()) {
                present.insert(learner.server());
            }
        }
        if (!x_is_half_tick && !x_views.is_quorum(present)) {
            give_up(fmt::format("no quorum follows any more, only servers {}",
                                fmt::join(present, ", ")),
                    step);
        }
        return;
    }
    if (now - x_phase_since < x_options.init_limit) {
        return;
    }
    const auto late = [&](std::string_view what, const auto& servers) {
        give_up(fmt::format("no quorum has {} within initLimit, {} ms, only servers {}", what,
                            to_millis(x_options.init_limit), fmt::join(servers, ", ")),
                step);
    };
    if (x_options.is_new && x_phase <= Phase::agrees_on_epoch) {
        give_up(x_options.backup
                    ? fmt::format(
                          "a new ensemble starts from a snapshot only with all its voting "
                          "members, and only servers {} have joined within initLimit",
                          fmt::join(x_phase == Phase::agrees_on_epoch ? x_accepted : x_introduced,
                                    ", "))
                    : "the snapshot that the new ensemble starts from has not been read yet",
                step);
    } else if (x_phase == Phase::gathers_epochs) {
        late("come", x_introduced);
    } else if (x_phase == Phase::agrees_on_epoch) {
        late("accepted the epoch", x_accepted);
    } else if (x_phase == Phase::synchronises) {
        late("taken over the history", std::views::keys(x_durable));
    }
}

void Leader::propose() {
    CHECK(serving(), "nobody has this leader's history");
    send_proposals();
}

void Leader::send_proposals() {
    const std::int64_t from = std::max({x_sent, x_inherited, x_history.begin_zxid()});
    for (auto txn = x_history.behind(from); txn != x_history.end(); ++txn) {
        x_packet.clear();
        encode_transaction(PacketType::proposal, txn->entry(), x_packet);
        for (auto& [id, learner] : x_learners.all()) {
            learner.propose(txn->header.zxid, x_packet.view());
        }
    }
    x_sent = x_history.last();
}

void Leader::applied(const tree::Txn& txn) {
    const std::int64_t zxid = txn.header.zxid;
    // A quorum can have it without a proposal: a learner is synchronized with the whole history.
    if (zxid > x_sent) {
        send_proposals();
    }
    const bool activates = txn.header.type == tree::TxnType::reconfig;
    if (activates && hands_over()) {
        x_successor = longest_log();
    }
    const ServerId leader = x_successor.value_or(x_options.me);
    x_packet.clear();
    wire::Writer& out = x_packet;
    if (activates) {
        encode_activation(PacketType::commit_and_activate, leader, txn, out);
    } else {
        Packet{.type = PacketType::commit, .zxid = zxid}.encode(out);
    }
    const std::size_t commit_size = out.size();
    for (auto& [id, learner] : x_learners.all()) {
        if (learner.is_follower()) {
            learner.commit(zxid, out.view().first(commit_size));
            continue;
        }
        if (out.size() == commit_size && activates) {
            encode_activation(PacketType::inform_and_activate, leader, txn, out);
        } else if (out.size() == commit_size) {
            encode_transaction(PacketType::inform, txn.entry(), out);
        }
        learner.commit(zxid, out.view().subspan(commit_size));
    }
}

std::int64_t Leader::last_proposed() const {
    return std::max(first_of(x_epoch), x_history.last());
}

Leader::Output Leader::take_output(LearnerId learner) {
    LearnerHandler* const found = x_learners.take(learner);
    if (found == nullptr) {
        return {};
    }
    if (found->state() != State::waits_for_sync || !synchronises()) {
        return {.bytes = found->take_output()};
    }
    // An observer hears of a view that is under way when it is in force.
    const bool names_proposed = x_views.proposed && (found->is_follower() || !serving());
    const QuorumView& view = names_proposed ? *x_views.proposed : *x_views.committed;
    const std::string text = view.to_string();
    return found->synchronise(
        x_history, x_committed, x_synced,
        {.type = PacketType::new_leader, .zxid = first_of(x_epoch), .data = as_bytes(text)});
}

void Leader::snapshot_moved(LearnerId learner, Instant now) {
    LearnerHandler* const found = x_learners.find(learner);
    if (found == nullptr || found->state() != State::learns) {
        return;
    }
    found->enter(State::learns, now);
    if (x_phase == Phase::synchronises && found->is_follower()) {
        x_phase_since = now;
    }
}

}  // namespace millrace::coordinator::zab
