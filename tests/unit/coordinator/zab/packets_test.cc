// Bytes of Java servers on the quorum port; tests/golden/zab/README.md tells how they were captured. Server 3 joins leader 2, which
// sends a snapshot; then a client takes a session over to 3 and creates a node, syncs and closes.
#include "coordinator/zab/packets.h"

#include "coordinator/tree/txn.h"
#include "coordinator/zab/zxid.h"
#include "lib/zk/op_code.h"
#include "tests/support/golden_file.h"
#include "tests/support/hex.h"

namespace packets_test {

using namespace millrace;
using namespace millrace::coordinator;
using namespace millrace::coordinator::zab;
using millrace::testing::read_golden;

namespace {

constexpr std::size_t kDataBytesMax = 1 << 20;

Packet take(BytesView& bytes) {
    const BytesView before = bytes;
    Result<std::optional<Packet>> packet = take_packet(bytes, kDataBytesMax);
    REQUIRE(packet.has_value());
    REQUIRE(packet->has_value());
    wire::Writer again;
    (*packet)->encode(again);
    REQUIRE(as_text(again.view()) == as_text(before.first(before.size() - bytes.size())));
    return **packet;
}

std::vector<Packet> take_all(BytesView bytes) {
    std::vector<Packet> packets;
    while (!bytes.empty()) {
        packets.push_back(take(bytes));
    }
    return packets;
}

// What a leader says after its snapshot.
BytesView behind_snapshot(BytesView bytes) {
    constexpr std::string_view kEnd = "BenWasHere";
    const std::size_t at = as_text(bytes).find(kEnd);
    REQUIRE(at != std::string_view::npos);
    return bytes.subspan(at + kEnd.size());
}

std::vector<Packet> of_type(const std::vector<Packet>& packets, PacketType type) {
    std::vector<Packet> found;
    std::ranges::copy_if(packets, std::back_inserter(found),
                         [type](const Packet& packet) { return packet.type == type; });
    return found;
}

template <class T>
Bytes encoded(const T& value) {
    wire::Writer out;
    value.encode(out);
    return out.take();
}

}  // namespace

TEST_CASE("a follower of 3.9 registers, acknowledges the epoch and the history (3.3, 3.4)") {
    const Bytes bytes = read_golden("zab/java_3.9_quorum_3_to_2.hex");
    const std::vector<Packet> packets = take_all(bytes);
    REQUIRE(packets[0].type == PacketType::follower_info);
    const Result<zk::LearnerInfo> info = decode_learner_info(packets[0].data);
    REQUIRE(info.has_value());
    REQUIRE(*info == zk::LearnerInfo{3, kQuorumProtocol, 0});
    REQUIRE(as_text(encoded(*info)) == as_text(packets[0].data));
    REQUIRE(packets[1].type == PacketType::ack_epoch);
    REQUIRE(decode_int32(packets[1].data).value() == 0);
    REQUIRE(packets[2].type == PacketType::ack);
    REQUIRE(packets[2].zxid == first_of(1));
    REQUIRE(packets[2].data.data() == nullptr);
}

TEST_CASE("a follower forwards what clients ask (3.3)") {
    const Bytes bytes = read_golden("zab/java_3.9_quorum_3_to_2.hex");
    const std::vector<Packet> packets = take_all(bytes);
    const std::vector<Packet> asked = of_type(packets, PacketType::revalidate);
    REQUIRE(asked.size() == 1);
    const auto session = decode_heard_sessions(asked[0].data);
    REQUIRE(session.has_value());
    REQUIRE(session->size() == 1);
    REQUIRE(session->front().timeout == 30'000);
    REQUIRE(as_text(encoded(session->front())) == as_text(asked[0].data));

    const std::vector<Packet> requests = of_type(packets, PacketType::request);
    REQUIRE(requests.size() == 3);
    REQUIRE(requests[0].identities == std::vector<zk::Id>{{"ip", "127.0.0.1"}});
    std::vector<std::int32_t> types;
    for (const Packet& packet : requests) {
        const Result<ForwardedRequest> request = ForwardedRequest::decode(packet.data);
        REQUIRE(request.has_value());
        REQUIRE(request->session == session->front().session);
        REQUIRE(as_text(encoded(*request)) == as_text(packet.data));
        types.push_back(request->type);
    }
    REQUIRE(types == std::vector{static_cast<std::int32_t>(zk::OpCode::create),
                                 static_cast<std::int32_t>(zk::OpCode::sync),
                                 static_cast<std::int32_t>(zk::OpCode::close_session)});
}

TEST_CASE("a leader of 3.9 proposes and commits (3.3, 3.5)") {
    const Bytes bytes = read_golden("zab/java_3.9_quorum_2_to_3.hex");
    BytesView view = bytes;
    const Packet info = take(view);
    REQUIRE(info.type == PacketType::leader_info);
    REQUIRE(info.zxid == first_of(1));
    REQUIRE(decode_int32(info.data).value() == kQuorumProtocol);
    REQUIRE(take(view).type == PacketType::snap);

    const std::vector<Packet> packets = take_all(behind_snapshot(view));
    REQUIRE(packets[0].type == PacketType::new_leader);
    REQUIRE(as_text(packets[0].data).starts_with("server.1="));
    REQUIRE(packets[1].type == PacketType::up_to_date);
    REQUIRE(packets[1].zxid == -1);
    const std::vector<Packet> proposals = of_type(packets, PacketType::proposal);
    const std::vector<Packet> commits = of_type(packets, PacketType::commit);
    REQUIRE(proposals.size() == 3);
    REQUIRE(commits.size() == 3);
    for (std::size_t i = 0; i < proposals.size(); ++i) {
        wire::Reader reader(proposals[i].data);
        REQUIRE(tree::TxnHeader::decode(reader).zxid == proposals[i].zxid);
        REQUIRE(commits[i].zxid == proposals[i].zxid);
        REQUIRE(counter_of(proposals[i].zxid) == static_cast<std::int64_t>(i) + 1);
    }
    const std::vector<Packet> answers = of_type(packets, PacketType::revalidate);
    REQUIRE(answers.size() == 1);
    const Result<SessionAnswer> answer = SessionAnswer::decode(answers[0].data);
    REQUIRE(answer.has_value());
    REQUIRE(answer->lives);
    REQUIRE(as_text(encoded(*answer)) == as_text(answers[0].data));
    REQUIRE(of_type(packets, PacketType::sync).size() == 1);
}

TEST_CASE("an observer of 3.9 is informed of what is committed (3.3)") {
    const Bytes learner = read_golden("zab/java_3.9_quorum_4_to_2.hex");
    REQUIRE(take_all(learner)[0].type == PacketType::observer_info);
    const Bytes leader = read_golden("zab/java_3.9_quorum_2_to_4.hex");
    const std::vector<Packet> packets = take_all(behind_snapshot(leader));
    REQUIRE(of_type(packets, PacketType::inform).size() == 3);
    REQUIRE(of_type(packets, PacketType::proposal).empty());
}

TEST_CASE("a follower of 3.4 does not tell its configuration, its leader neither (3.7)") {
    const Bytes learner = read_golden("zab/java_3.4_quorum_3_to_2.hex");
    const std::vector<Packet> packets = take_all(learner);
    REQUIRE(packets[0].data.size() == 12);
    REQUIRE(decode_learner_info(packets[0].data).value() == zk::LearnerInfo{3, kQuorumProtocol, 0});
    const Bytes leader = read_golden("zab/java_3.4_quorum_2_to_3.hex");
    const Packet new_leader = take_all(behind_snapshot(leader))[0];
    REQUIRE(new_leader.type == PacketType::new_leader);
    REQUIRE(new_leader.data.data() == nullptr);
}

TEST_CASE("a reconfiguration names its leader (3.3)") {
    const Bytes data = from_hex("0000000000000005abcd");
    const Result<Activation> activation = Activation::decode(data);
    REQUIRE(activation.has_value());
    REQUIRE(activation->designated_leader == 5);
    REQUIRE(to_hex(activation->transaction) == "abcd");
}

TEST_CASE("a packet that comes in pieces is taken when it is whole") {
    const Bytes bytes = read_golden("zab/java_3.9_quorum_3_to_2.hex");
    const std::size_t packets = take_all(bytes).size();
    std::size_t taken = 0;
    BytesView rest = BytesView(bytes).first(0);
    for (std::size_t end = 1; end <= bytes.size(); ++end) {
        rest = BytesView(rest.data(), rest.size() + 1);
        const auto packet = take_packet(rest, kDataBytesMax);
        REQUIRE(packet.has_value());
        taken += packet->has_value() ? 1 : 0;
    }
    REQUIRE(taken == packets);
    REQUIRE(rest.empty());
}

TEST_CASE("wrong lengths are errors, whatever follows") {
    const auto refuses = [](std::string_view rest) {
        const Bytes bytes = from_hex(
            "00000002"
            "0000000100000001" +
            std::string(rest));
        BytesView view = bytes;
        return !take_packet(view, 16).has_value();
    };
    REQUIRE(refuses("00000011"));
    REQUIRE(refuses("fffffffe"));
    REQUIRE(
        refuses("ffffffff"
                "fffffffe"));
    REQUIRE(
        refuses("ffffffff"
                "00000001"
                "00000011"));
    REQUIRE(
        refuses("ffffffff"
                "7fffffff"
                "00000000"
                "00000000"
                "00000000"
                "00000000"
                "00000000"
                "00000000"));
    REQUIRE_FALSE(refuses("00000010"));
    REQUIRE_FALSE(decode_learner_info(Bytes(7)).has_value());
    REQUIRE_FALSE(decode_int32(Bytes(3)).has_value());
    REQUIRE_FALSE(decode_heard_sessions(Bytes(13)).has_value());
    REQUIRE_FALSE(SessionAnswer::decode(Bytes(8)).has_value());
    REQUIRE_FALSE(ForwardedRequest::decode(Bytes(15)).has_value());
    REQUIRE_FALSE(Activation::decode(Bytes(7)).has_value());
    REQUIRE(name_of(static_cast<PacketType>(-7)) == "UNKNOWN");
    REQUIRE(name_of(PacketType::inform_and_activate) == "INFORMANDACTIVATE");
}

TEST_CASE("a run ends before a packet of another type, with data, or in part") {
    for (const Packet& next : {Packet{.type = PacketType::ping, .zxid = 8},
                               Packet{.type = PacketType::ack, .zxid = 8, .data = as_bytes("x")},
                               Packet{.type = PacketType::ack, .zxid = 9}}) {
        wire::Writer out;
        Packet{.type = PacketType::ack, .zxid = 6}.encode(out);
        Packet{.type = PacketType::ack, .zxid = 7}.encode(out);
        const std::size_t run_bytes = out.size();
        next.encode(out);
        BytesView bytes = out.view();
        REQUIRE(take_run(bytes, PacketType::ack, 5, 100) == 7);
        REQUIRE(bytes.size() == out.size() - run_bytes);
        bytes = out.view().first(run_bytes - 1);
        REQUIRE(take_run(bytes, PacketType::ack, 5, 100) == 6);
    }
}

}  // namespace packets_test
