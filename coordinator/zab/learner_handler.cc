#include "coordinator/zab/learner_handler.h"

#include <fmt/format.h>

#include <algorithm>

#include "coordinator/zab/zxid.h"
#include "lib/base/check.h"

namespace millrace::coordinator::zab {
namespace {

constexpr std::int64_t kEpochMax =
    0x7ffffffd;  // so that two more are numbers: the leader's and the one after it

std::string_view awaited_in(LearnerHandler::State state) {
    return state == LearnerHandler::State::connected       ? "FOLLOWERINFO"
           : state == LearnerHandler::State::accepts_epoch ? "ACKEPOCH"
                                                           : "the ACK of NEWLEADER";
}

}  // namespace

Status LearnerHandler::introduce(const Packet& packet, std::int64_t config_version) {
    const zk::LearnerInfo info = TRY(decode_learner_info(packet.data));
    const auto refuse = [&](std::string_view why) {
        return fail(Errc::unsupported, fmt::format("server {} {}", info.serverid, why));
    };
    if (info.protocol_version < kQuorumProtocol) {
        return refuse("speaks the quorum protocol of ZooKeeper 3.3; 3.4 or later is needed");
    }
    if (info.config_version > config_version) {
        return refuse(
            fmt::format("has a later configuration, version {:x}, than this leader, "
                        "version {:x}",
                        info.config_version, config_version));
    }
    if (epoch_of(packet.zxid) < 0 || epoch_of(packet.zxid) > kEpochMax) {
        return refuse(
            fmt::format("has accepted epoch {:x}, which is out of range", epoch_of(packet.zxid)));
    }
    x_server = info.serverid;
    x_is_follower = packet.type == PacketType::follower_info;
    x_has_keeper = as_text(packet.data).ends_with(kKeeperMark);
    return {};
}

void LearnerHandler::offer_keeper(bool offered) {
    if (!x_has_keeper || offered == !x_keeper_offer.empty()) {
        return;
    }
    x_keeper_offer = offered ? as_bytes(kKeeperMark) : BytesView();
    if (x_state == State::serves) {
        ping(x_proposed, 0);
    }
}

void LearnerHandler::enter(State state, Instant now) {
    x_state = state;
    x_since = now;
}

void LearnerHandler::heard(Instant now) {
    if (x_state == State::serves) {
        x_since = now;
    }
}

std::optional<std::string> LearnerHandler::failure(Instant now) {
    if (x_is_full) {
        return fmt::format("it does not keep up: more than {} bytes wait for it",
                           x_limits.output_bytes);
    }
    // Those two wait for others.
    if (x_state == State::introduced || x_state == State::synchronised) {
        return std::nullopt;
    }
    // And this one for the leader's disk, where it may have to wait its turn.
    if (x_state == State::waits_for_log) {
        x_since = now;
        return std::nullopt;
    }
    if (x_state != State::serves) {
        return now - x_since < x_limits.init
                   ? std::nullopt
                   : std::optional(fmt::format("{} has not come within initLimit, {} ms",
                                               awaited_in(x_state), to_millis(x_limits.init)));
    }
    if (now - x_since >= x_limits.sync) {
        return fmt::format("nothing was heard of it within syncLimit, {} ms",
                           to_millis(x_limits.sync));
    }
    if (x_acknowledged >= x_watched) {
        x_watched = x_proposed;
        x_watched_since = now;
    }
    if (x_is_follower && x_acknowledged < x_watched && now - x_watched_since >= x_limits.sync) {
        return fmt::format("it has not acknowledged {:#x} within syncLimit, {} ms", x_watched,
                           to_millis(x_limits.sync));
    }
    return std::nullopt;
}

void LearnerHandler::excuse(Duration pause) {
    x_since = x_since + pause;
    x_watched_since = x_watched_since + pause;
}

void LearnerHandler::append(BytesView packet) {
    if (x_is_full || x_output.size() + packet.size() > x_limits.output_bytes) {
        x_is_full = true;
        x_output = {};
        return;
    }
    x_output.bytes(packet);
}

void LearnerHandler::send(const Packet& packet) {
    wire::Writer out;
    packet.encode(out);
    append(out.view());
}

void LearnerHandler::name_epoch(std::int64_t epoch, Instant now) {
    wire::Writer protocol;
    protocol.int32(kQuorumProtocol);
    send({.type = PacketType::leader_info, .zxid = first_of(epoch), .data = protocol.view()});
    enter(State::accepts_epoch, now);
}

void LearnerHandler::admit(Instant now) {
    send({.type = PacketType::up_to_date, .zxid = -1, .data = x_keeper_offer});
    enter(State::serves, now);
}

LearnerOutput LearnerHandler::synchronise(const History& history, std::int64_t committed,
                                          std::int64_t durable, const Packet& new_leader) {
    const LogSection older{.behind = x_last_logged, .up_to = std::min(committed, durable)};
    const std::int64_t begin = history.begin_zxid();
    if (!x_has_asked_log && older.behind > 0 && older.behind < begin && older.up_to >= begin) {
        x_has_asked_log = true;
        x_state = State::waits_for_log;
        return {.wanted = older};
    }
    const SyncPlan plan = history.plan_sync(x_last_logged, committed);
    const bool is_snapshot = plan.kind == SyncPlan::Kind::snapshot;
    const PacketType type = is_snapshot                             ? PacketType::snap
                            : plan.kind == SyncPlan::Kind::truncate ? PacketType::trunc
                                                                    : PacketType::diff;
    send({.type = type, .zxid = plan.zxid});
    LearnerOutput output;
    if (is_snapshot) {
        x_older = {};
        output = {.bytes = take_output(), .then_snapshot = true};
    }
    teach(history, plan.from, committed);
    send(new_leader);
    return is_snapshot ? output : LearnerOutput{.bytes = take_output(), .is_diff = true};
}

void LearnerHandler::found_in_log(std::int64_t up_to, std::optional<Bytes> packets) {
    if (x_state != State::waits_for_log) {
        return;
    }
    x_state = State::waits_for_sync;
    if (packets) {
        x_older = std::move(*packets);
        x_last_logged = up_to;
    }
}

void LearnerHandler::teach(const History& history, std::int64_t from, std::int64_t committed) {
    x_state = State::learns;
    append(std::exchange(x_older, {}));
    x_committed = committed;
    x_acknowledged = committed;
    x_proposed = std::max(from, committed);
    wire::Writer out;
    for (auto txn = history.behind(from); txn != history.end(); ++txn) {
        const std::int64_t zxid = txn->header.zxid;
        if (zxid > committed && !x_is_follower) {
            break;  // it comes with INFORM
        }
        encode_transaction(PacketType::proposal, txn->entry(), out);
        if (zxid <= committed) {
            Packet{.type = PacketType::commit, .zxid = zxid}.encode(out);
        }
        x_proposed = zxid;
    }
    append(out.view());
}

void LearnerHandler::propose(std::int64_t zxid, BytesView proposal) {
    if (is_forwarded() && x_is_follower && zxid > x_proposed) {
        append(proposal);
        x_proposed = zxid;
    }
}

void LearnerHandler::commit(std::int64_t zxid, BytesView commit) {
    if (is_forwarded() && zxid > x_committed) {
        append(commit);
        x_committed = zxid;
    }
}

void LearnerHandler::ping(std::int64_t zxid, std::int64_t question) {
    send({.type = PacketType::ping, .zxid = zxid, .data = x_keeper_offer});
    x_questions.push_back(question);
}

std::int64_t LearnerHandler::ping_answered() {
    if (x_questions.empty()) {
        return 0;
    }
    const std::int64_t question = x_questions.front();
    x_questions.pop_front();
    return question;
}

Bytes LearnerHandler::take_output() {
    return x_output.take();
}

bool LearnerHandler::acknowledge(std::int64_t zxid) {
    if (zxid > x_proposed) {
        return false;
    }
    x_acknowledged = std::max(x_acknowledged, zxid);
    return true;
}

void LearnerHandler::invariants() const {
    CHECK(!x_is_full || x_output.size() == 0, "bytes with a gap would leave");
    CHECK(x_output.size() <= x_limits.output_bytes);
    CHECK(x_acknowledged <= x_proposed, "it acknowledged what it was not sent");
    CHECK(!x_is_follower || x_committed <= x_proposed, "a commit before its proposal");
    CHECK(is_forwarded() || (x_proposed == 0 && x_committed == 0));
}

}  // namespace millrace::coordinator::zab
