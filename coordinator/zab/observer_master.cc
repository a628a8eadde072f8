#include "coordinator/zab/observer_master.h"

#include <fmt/format.h>

#include "coordinator/zab/zxid.h"

namespace millrace::coordinator::zab {

namespace {

using State = LearnerHandler::State;

}  // namespace

ObserverMaster::ObserverMaster(const ObserverMasterOptions& options, const History& history,
                               Instant now)
    : x_options(options),
      x_history(history),
      x_next_tick(now + options.tick / 2),
      x_observers({.init = options.init_limit,
                   .sync = options.sync_limit,
                   .output_bytes = options.output_bytes_max}) {}

ObserverMasterStep ObserverMaster::connected(LearnerId observer, Instant now) {
    ObserverMasterStep step;
    if (!x_observers.add(observer, now)) {
        step.drop.emplace_back(observer, "this server has 1000 observers already");
    }
    return step;
}

ObserverMasterStep ObserverMaster::receive(LearnerId observer, const Packet& packet,
                                           const QuorumView& view, Instant now) {
    ObserverMasterStep step;
    LearnerHandler* const handler = x_observers.find(observer);
    if (handler == nullptr) {
        return step;
    }
    handler->heard(now);
    const bool speaks_for_clients = packet.type == PacketType::request ||
                                    packet.type == PacketType::revalidate ||
                                    packet.type == PacketType::ping;
    if (handler->state() == State::serves && speaks_for_clients) {
        step.forwarded = true;
        if (packet.type == PacketType::ping) {
            (void)handler->ping_answered();
        }
        return step;
    }
    if (std::string why = take(*handler, packet, view, now); !why.empty()) {
        step.drop.emplace_back(observer, std::move(why));
        x_observers.remove(observer);
    }
    return step;
}

std::string ObserverMaster::take(LearnerHandler& observer, const Packet& packet,
                                 const QuorumView& view, Instant now) {
    const State state = observer.state();
    if (packet.type == PacketType::observer_info && state == State::connected) {
        if (const Status accepted = observer.introduce(packet, view.version()); !accepted) {
            return accepted.error().message;
        }
        if (epoch_of(packet.zxid) > x_options.epoch) {
            return fmt::format("it has accepted epoch {:x}, and the leader's is {:x}",
                               epoch_of(packet.zxid), x_options.epoch);
        }
        observer.name_epoch(x_options.epoch, now);
        return {};
    }
    if (packet.type == PacketType::ack_epoch && state == State::accepts_epoch) {
        if (epoch_of(packet.zxid) > x_options.epoch) {
            return fmt::format("its log ends with {:#x}, in a later epoch than {:x}", packet.zxid,
                               x_options.epoch);
        }
        observer.set_last_logged(packet.zxid);
        observer.enter(State::waits_for_sync, now);
        return {};
    }
    if (packet.type == PacketType::ack && state >= State::learns) {
        // Of NEWLEADER. Nobody waits for those that follow.
        if (state == State::learns && packet.zxid == first_of(x_options.epoch)) {
            observer.admit(now);
        }
        return {};
    }
    return fmt::format("it sent {} out of turn; only observers are served here",
                       name_of(packet.type));
}

ObserverMasterStep ObserverMaster::tick(Instant now) {
    ObserverMasterStep step;
    if (now < x_next_tick) {
        return step;
    }
    // Time counts in ticks: while this process stood still, it could hear nobody.
    const Duration pause = now - x_next_tick;
    x_next_tick = now + x_options.tick / 2;
    for (auto& [id, observer] : x_observers.all()) {
        observer.excuse(pause);
        if (std::optional<std::string> failure = observer.failure(now)) {
            step.drop.emplace_back(id, std::move(*failure));
        } else if (observer.state() == State::serves) {
            observer.ping(x_history.last_committed(), 0);
        }
    }
    for (const auto& [observer, why] : step.drop) {
        x_observers.remove(observer);
    }
    return step;
}

void ObserverMaster::applied(const tree::Txn& txn, ServerId designated_leader) {
    if (x_observers.all().empty()) {
        return;
    }
    x_packet.clear();
    wire::Writer& out = x_packet;
    if (txn.header.type == tree::TxnType::reconfig) {
        encode_activation(PacketType::inform_and_activate, designated_leader, txn, out);
    } else {
        encode_transaction(PacketType::inform, txn.entry(), out);
    }
    for (auto& [id, observer] : x_observers.all()) {
        observer.commit(txn.header.zxid, out.view());
    }
}

LearnerOutput ObserverMaster::take_output(LearnerId observer, const QuorumView& view) {
    LearnerHandler* const found = x_observers.take(observer);
    if (found == nullptr) {
        return {};
    }
    if (found->state() != State::waits_for_sync || is_ahead(*found)) {
        return {.bytes = found->take_output()};
    }
    const std::string text = view.to_string();
    return found->synchronise(x_history, x_history.last_committed(), x_synced,
                              {.type = PacketType::new_leader,
                               .zxid = first_of(x_options.epoch),
                               .data = as_bytes(text)});
}

// One that comes from another server may have more of the leader's transactions than are committed here yet. It waits for them; what its
// clients have seen is not taken back.
bool ObserverMaster::is_ahead(const LearnerHandler& observer) const {
    const std::int64_t last = observer.last_logged();
    return last > x_history.last_committed() && epoch_of(last) == x_options.epoch &&
           counter_of(last) != 0;
}

void ObserverMaster::snapshot_moved(LearnerId observer, Instant now) {
    LearnerHandler* const found = x_observers.find(observer);
    if (found != nullptr && found->state() == State::learns) {
        found->enter(State::learns, now);
    }
}

void ObserverMaster::invariants() const {
    for (const auto& [id, observer] : x_observers.all()) {
        observer.invariants();
    }
}

}  // namespace millrace::coordinator::zab
