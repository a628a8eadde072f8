// Packets of a leader, and what a learner does with them. The streams of Java's servers are those of tests/golden/zab/README.md.
#include "coordinator/zab/learner.h"

#include <algorithm>

#include "lib/zk/op_code.h"
#include "tests/support/golden_file.h"
#include "tests/unit/coordinator/zab/learner_server.h"

namespace learner_test {

using namespace millrace;
using namespace millrace::coordinator;
using namespace millrace::coordinator::zab;
using namespace millrace::coordinator::zab::testing;
using millrace::testing::read_golden;

TEST_CASE("a learner names its history and accepts a newer epoch (3.4)") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 3}, {at(3, 7)});
    const Bytes first = server.learner.take_output();
    const Packet info = take_all(first).front();
    REQUIRE(info.type == Type::follower_info);
    REQUIRE(info.zxid == at(4, 0));
    REQUIRE(decode_learner_info(info.data).value() == zk::LearnerInfo{3, kProtocol, 0});

    server.agree_on(6);
    REQUIRE(server.epochs == Epochs{.accepted = 6, .current = 3});
    REQUIRE(server.learner.epoch() == 6);
    const Bytes second = server.learner.take_output();
    const Packet ack = take_all(second).front();
    REQUIRE(ack.type == Type::ack_epoch);
    REQUIRE(ack.zxid == at(3, 7));
    REQUIRE(decode_int32(ack.data).value() == 3);
}

TEST_CASE("an epoch that was accepted before does not count again; an older one is refused") {
    Server server(LearnerType::observer, {.accepted = 4, .current = 3}, {at(3, 7)});
    REQUIRE(take_all(server.learner.take_output()).front().type == Type::observer_info);
    server.agree_on(4);
    REQUIRE_FALSE(server.last->epochs.has_value());
    const Bytes output = server.learner.take_output();
    REQUIRE(decode_int32(take_all(output).front().data).value() == -1);

    Server other(LearnerType::participant, {.accepted = 4, .current = 3}, {at(3, 7)});
    (void)other.learner.take_output();
    other.agree_on(3);
    other.check_end("the leader's epoch 3 is older than 4");

    Server last(LearnerType::participant, {.accepted = 4, .current = 3}, {at(3, 7)});
    (void)last.learner.take_output();
    last.agree_on(0x7fffffff);
    last.check_end("leaves none for the next leader");
    REQUIRE(last.epochs.accepted == 4);
}

TEST_CASE(
    "the history is durable before currentEpoch is, and that before NEWLEADER has its ACK (ZOOKEEPER-3911, 4394, 4643, 4785)") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 3}, {at(3, 7)});
    server.agree_on(5);
    server.receive(Type::diff, at(4, 1));
    server.propose_committed(at(3, 8));
    server.propose_committed(at(4, 1));
    server.propose(at(5, 1));
    server.propose(at(5, 2));
    (void)server.learner.take_output();
    server.receive(Type::new_leader, at(5, 0));
    server.propose(at(5, 3));  // need not be durable for that ACK
    REQUIRE(server.epochs.current == 3);
    REQUIRE_FALSE(server.learner.has_output());

    const LearnerStep step = server.learner.synced(at(5, 2));
    REQUIRE(step.epochs == Epochs{.accepted = 5, .current = 5});
    REQUIRE_FALSE(server.learner.has_output());
    server.learner.stored();
    REQUIRE(server.acknowledged() == Zxids{at(5, 0), at(5, 1), at(5, 2)});
    server.sync();
    REQUIRE(server.acknowledged() == Zxids{at(5, 3)});

    server.receive(Type::commit, at(5, 1));
    REQUIRE(server.committed == 0);  // no quorum has the history yet
    REQUIRE_FALSE(server.learner.serving());
    server.receive(Type::up_to_date, -1);
    REQUIRE(server.last->serve);
    REQUIRE(server.committed == at(5, 1));
    server.receive(Type::commit, at(5, 2));
    REQUIRE(server.committed == at(5, 2));
    REQUIRE_FALSE(server.has_ended());
}

TEST_CASE("what was logged before the role has to be durable too") {
    Learner learner({.me = 3}, {.accepted = 4, .current = 4},
                    {.logged = at(4, 9), .durable = at(4, 7)});
    wire::Writer protocol;
    protocol.int32(kProtocol);
    (void)learner.receive({Type::leader_info, at(4, 0), protocol.view(), {}});
    (void)learner.receive({Type::diff, at(4, 9), {}, {}});
    REQUIRE_FALSE(learner.receive({Type::new_leader, at(4, 0), {}, {}}).epochs.has_value());
    REQUIRE_FALSE(learner.synced(at(4, 8)).epochs.has_value());
    REQUIRE(learner.synced(at(4, 9)).epochs.has_value());
}

TEST_CASE("a log with transactions that the leader lacks is cut") {
    const Zxids log = {at(3, 7), at(3, 8), at(4, 1)};
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, log);
    server.agree_on(5);
    SECTION("at one of them") {
        server.receive(Type::trunc, at(3, 7));
        server.propose_committed(at(3, 8));
        server.propose_committed(at(5, 1));
        REQUIRE(server.log == Zxids{at(3, 7), at(3, 8), at(5, 1)});
    }
    SECTION("at the beginning of an epoch") {
        server.receive(Type::trunc, at(4, 0));
        server.propose_committed(at(5, 1));
        REQUIRE(server.log == Zxids{at(3, 7), at(3, 8), at(5, 1)});
    }
    SECTION("at one that is missing") {
        server.receive(Type::trunc, at(3, 9));
        server.check_end("to which this server cannot go back: its log ends at 0x300000008 now");
    }
    SECTION("behind its end") {
        server.receive(Type::trunc, at(4, 2));
        server.check_end("for a log that ends at 0x400000001");
    }
    SECTION("nowhere") {
        server.receive(Type::trunc, -1);
        server.check_end("the leader of epoch 5 sent TRUNC 0xffffffffffffffff");
    }
    SECTION("of a later epoch") {
        server.receive(Type::snap, at(6, 0));
        server.check_end("the leader of epoch 5 sent SNAP 0x600000000");
    }
}

TEST_CASE("what the snapshot has already is passed over") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.agree_on(5);
    server.receive(Type::snap, at(5, 4));
    server.propose(at(5, 3));
    server.propose(at(5, 4));
    server.receive(Type::commit, at(5, 3));
    server.propose(at(5, 5));
    server.receive(Type::commit, at(5, 4));
    server.receive(Type::inform, at(5, 4), transaction(at(5, 4)));
    server.receive(Type::commit, at(5, 5));
    server.propose(at(5, 6));
    REQUIRE(server.log == Zxids{at(5, 4), at(5, 5), at(5, 6)});
    (void)server.learner.take_output();
    server.receive(Type::new_leader, at(5, 0));
    server.sync();
    REQUIRE(server.acknowledged() == Zxids{at(5, 0), at(5, 6)});
    server.receive(Type::up_to_date, -1);
    REQUIRE(server.committed == at(5, 5));
}

TEST_CASE("a follower acknowledges each transaction once it is durable, and commits in order") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.serve(5);
    server.propose(at(5, 1));
    server.propose(at(5, 2));
    REQUIRE(server.last->log->entry().header.zxid == at(5, 2));
    server.receive(Type::commit, at(5, 1));  // a quorum without this server
    REQUIRE(server.committed == at(5, 1));
    REQUIRE_FALSE(server.learner.has_output());
    server.sync();
    REQUIRE(server.acknowledged() == Zxids{at(5, 1), at(5, 2)});
    SECTION("not again") {
        server.receive(Type::commit, at(5, 1));
        server.check_end("committed 0x500000001 behind 0x500000001");
    }
    SECTION("not out of order") {
        server.propose(at(5, 3));
        server.receive(Type::commit, at(5, 3));
        server.check_end("committed 0x500000003");
    }
    SECTION("not what it lacks") {
        server.receive(Type::commit, at(5, 2));
        server.receive(Type::commit, at(5, 3));
        server.check_end("the log ends at 0x500000002");
    }
}

TEST_CASE("the history of a server that stood alone runs on into the next epoch") {
    constexpr std::int64_t kLast = 0xffffffff;
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(3, kLast - 1)});
    server.agree_on(5);
    server.receive(Type::diff, at(4, 1));
    for (const std::int64_t zxid : {at(3, kLast), at(4, 0), at(4, 1), at(5, 1)}) {
        server.propose_committed(zxid);
    }
    REQUIRE_FALSE(server.has_ended());
}

TEST_CASE("an observer logs and commits what it is informed of") {
    Server server(LearnerType::observer, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.agree_on(5);
    server.receive(Type::diff, at(4, 1));
    server.propose(at(5, 1));  // older leaders propose what is under way
    server.propose(at(5, 2));
    server.receive(Type::new_leader, at(5, 0));
    server.sync();
    REQUIRE(server.acknowledged() == Zxids{at(5, 0)});
    server.receive(Type::up_to_date, -1);
    for (std::int64_t i = 1; i <= 4; ++i) {
        server.receive(Type::inform, at(5, i), transaction(at(5, i)));
        REQUIRE(server.committed == at(5, i));
    }
    server.sync();
    REQUIRE(server.log == Zxids{at(4, 1), at(5, 1), at(5, 2), at(5, 3), at(5, 4)});
    REQUIRE_FALSE(server.learner.has_output());
    server.receive(Type::inform, at(5, 6), transaction(at(5, 6)));
    server.check_end("transaction 0x500000006");
}

TEST_CASE("transactions that do not follow end the role") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(3, 7)});
    server.agree_on(5);
    server.receive(Type::diff, at(5, 4));
    SECTION("with a gap") {
        server.propose(at(3, 9));
    }
    SECTION("again") {
        server.propose(at(3, 7));
    }
    SECTION("of a later leader") {
        server.propose(at(6, 1));
    }
    SECTION("with a zxid of another packet") {
        server.receive(Type::proposal, at(3, 8), transaction(at(3, 9)));
    }
    SECTION("of a later epoch, not the first") {
        server.propose(at(4, 2));
    }
    SECTION("of a new epoch, with one of the old without COMMIT") {
        server.propose(at(3, 8));
        REQUIRE_FALSE(server.has_ended());
        server.propose(at(4, 1));
    }
    SECTION("of an old epoch, behind the leader's history") {
        server.receive(Type::new_leader, at(5, 0));
        server.propose(at(3, 8));
    }
    server.check_end("the leader of epoch 5 sent transaction");
}

TEST_CASE("data that cannot be read end the role") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    SECTION("a protocol") {
        server.receive(Type::leader_info, at(5, 0), Bytes(3));
        (void)server.learner.take_output();
        server.check_end("with 3 bytes of data");
        return;
    }
    server.serve(5);
    SECTION("a transaction") {
        server.receive(Type::proposal, at(5, 1), Bytes(20));
        server.check_end("shorter than its header");
    }
    SECTION("its type") {
        server.receive(Type::proposal, at(5, 1),
                       transaction(at(5, 1), static_cast<tree::TxnType>(99)));
        server.check_end("transaction type 99");
    }
    SECTION("a session") {
        server.receive(Type::revalidate, -1, Bytes(8));
        server.check_end("REVALIDATE with 8 bytes of data");
    }
}

TEST_CASE("a packet out of its place ends the role") {
    // How far the learner is, and what may come there. PING has a meaning only while it serves; Java's leaders begin earlier.
    const std::vector<std::pair<std::string_view, std::vector<Type>>> stages = {
        {"LEADERINFO", {Type::leader_info}},
        {"DIFF, TRUNC or SNAP", {Type::diff, Type::trunc, Type::snap}},
        {"the leader's history",
         {Type::proposal, Type::commit, Type::inform, Type::commit_and_activate,
          Type::inform_and_activate, Type::ping, Type::new_leader}},
        {"UPTODATE",
         {Type::proposal, Type::commit, Type::inform, Type::commit_and_activate,
          Type::inform_and_activate, Type::ping, Type::up_to_date}},
        {"transactions",
         {Type::proposal, Type::commit, Type::inform, Type::commit_and_activate,
          Type::inform_and_activate, Type::ping, Type::sync, Type::revalidate}},
    };
    for (std::size_t stage = 0; stage < stages.size(); ++stage) {
        for (std::int32_t number = -1; number <= 21; ++number) {
            const Type type = static_cast<Type>(number);
            Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
            if (stage > 0) {
                server.agree_on(5);
            }
            if (stage > 1) {
                server.receive(Type::diff, at(4, 1));
            }
            if (stage > 2) {
                server.receive(Type::new_leader, at(5, 0));
            }
            if (stage > 3) {
                server.receive(Type::up_to_date, -1);
            }
            REQUIRE_FALSE(server.has_ended());
            server.receive(type, at(4, 1));
            const auto& [expected, types] = stages[stage];
            const bool fits = std::ranges::count(types, type) > 0;
            CAPTURE(stage, number, server.over);
            REQUIRE(fits != server.over.ends_with(fmt::format("that expects {}", expected)));
        }
    }
}

TEST_CASE("the leader hears of sessions and answers what clients ask") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.serve(5);
    server.receive(Type::ping, at(5, 9));
    REQUIRE(server.last->ping);
    const std::vector<HeardSession> heard = {{7, 4000}, {8, 6000}};
    server.learner.answer_ping(heard);
    server.learner.ask_session(heard[0]);
    const ForwardedRequest sync = {
        .session = 7, .cxid = 3, .type = static_cast<std::int32_t>(zk::OpCode::sync), .body = {}};
    server.learner.forward(sync, {{"digest", "bob"}});
    const Bytes output = server.learner.take_output();
    const std::vector<Packet> packets = take_all(output);
    REQUIRE(packets.size() == 3);
    REQUIRE(packets[0].zxid == at(5, 9));
    REQUIRE(decode_heard_sessions(packets[0].data).value() == heard);
    REQUIRE(decode_heard_sessions(packets[1].data).value() == std::vector{heard[0]});
    REQUIRE(ForwardedRequest::decode(packets[2].data).value().cxid == 3);
    REQUIRE(packets[2].identities == std::vector<zk::Id>{{"digest", "bob"}});

    wire::Writer lives;
    SessionAnswer{.session = 7, .lives = true}.encode(lives);
    server.receive(Type::revalidate, -1, lives.take());
    REQUIRE(server.last->session == SessionAnswer{.session = 7, .lives = true});
    server.receive(Type::sync, 0);
    REQUIRE(server.last->sync_passed);
    server.receive(Type::sync, 0);
    server.check_end("a sync that nobody asked for");
}

namespace {

std::vector<std::string> sorted(const std::vector<Packet>& packets) {
    std::vector<std::string> encoded;
    for (const Packet& packet : packets) {
        wire::Writer out;
        packet.encode(out);
        encoded.push_back(to_text(out.view()));
    }
    std::ranges::sort(encoded);
    return encoded;
}

void forward_all(Learner& learner, const std::vector<Packet>& packets) {
    for (const Packet& packet : packets) {
        if (packet.type == Type::request) {
            learner.forward(ForwardedRequest::decode(packet.data).value(),
                            packet.identities.value());
        } else if (packet.type == Type::revalidate) {
            learner.ask_session(decode_heard_sessions(packet.data).value().front());
        }
    }
}

// All that a new server says to a leader that sends these bytes, with what the clients of Java's learner asked.
Bytes answer(LearnerType type, ServerId me, BytesView leader, const std::vector<Packet>& asked) {
    Learner learner({.me = me, .type = type}, {}, {});
    Bytes said;
    while (!leader.empty()) {
        const LearnerStep step =
            learner.receive(take_packet(leader, kDataBytesMax).value().value());
        REQUIRE(step.over.value_or("") == "");
        if (step.snapshot) {
            constexpr std::string_view kEnd = "BenWasHere";
            leader = leader.subspan(as_text(leader).find(kEnd) + kEnd.size());
            (void)learner.resynced(*step.snapshot);
        }
        if (step.log) {
            (void)learner.synced(step.log->header.zxid);
        }
        if (step.epochs) {
            learner.stored();
        }
        if (step.ping) {
            learner.answer_ping({});
        }
        if (step.serve) {
            forward_all(learner, asked);
        }
        learner.invariants();
        std::ranges::copy(learner.take_output(), std::back_inserter(said));
    }
    REQUIRE(learner.serving());
    return said;
}

}  // namespace

TEST_CASE("to a leader of Java a learner says what Java's learners say") {
    for (const ServerId me : {3, 4}) {
        const LearnerType type = me == 3 ? LearnerType::participant : LearnerType::observer;
        const Bytes leader = read_golden(fmt::format("zab/java_3.9_quorum_2_to_{}.hex", me));
        const Bytes learner = read_golden(fmt::format("zab/java_3.9_quorum_{}_to_2.hex", me));
        std::vector<Packet> expected = take_all(learner);
        // Java acknowledges UPTODATE as well, which its leaders ignore.
        REQUIRE(expected[3].type == Type::ack);
        expected.erase(expected.begin() + 3);
        const Bytes said = answer(type, me, leader, expected);
        REQUIRE(sorted(take_all(said)) == sorted(expected));
    }
}

TEST_CASE("a learner serves under a leader of 3.4") {
    const Bytes learner = read_golden("zab/java_3.4_quorum_3_to_2.hex");
    (void)answer(LearnerType::participant, 3, read_golden("zab/java_3.4_quorum_2_to_3.hex"),
                 take_all(learner));
}

TEST_CASE("no run of COMMITs is taken before UPTODATE") {
    Server server(LearnerType::participant, {1, 1}, {at(1, 1)});
    server.agree_on(2);
    server.receive(Type::diff, at(1, 2));
    server.propose(at(1, 2));
    wire::Writer out;
    Packet{.type = Type::commit, .zxid = at(1, 2)}.encode(out);
    BytesView bytes = out.view();
    REQUIRE_FALSE(server.learner.take_commits(bytes));
    REQUIRE(bytes.size() == out.size());
}

TEST_CASE("a run of COMMITs is taken in one step, as far as it is in order and logged") {
    Server server(LearnerType::participant, {1, 1}, {at(1, 1)});
    server.serve(2);
    for (std::int64_t counter = 1; counter <= 4; ++counter) {
        server.propose(at(2, counter));
    }
    // Returns the counter that is committed, and the number of packets that are left.
    const auto take = [&server](const std::vector<std::int64_t>& counters) {
        wire::Writer out;
        for (const std::int64_t counter : counters) {
            Packet{.type = Type::commit, .zxid = at(2, counter)}.encode(out);
        }
        BytesView bytes = out.view();
        const std::int64_t zxid = server.learner.take_commits(bytes).value_or(0);
        server.learner.invariants();
        return Zxids{counter_of(zxid), std::ssize(take_all(bytes))};
    };
    REQUIRE(take({2, 3}) == Zxids{0, 2});
    REQUIRE(take({1, 2, 4}) == Zxids{2, 1});
    REQUIRE(take({3, 4, 5}) == Zxids{4, 1});
    REQUIRE(take({5}) == Zxids{0, 1});
}

}  // namespace learner_test
