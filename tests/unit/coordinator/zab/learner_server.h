// A learner whose disk does at once what it is told; its leader is a script of the tests.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/zab/learner.h"

namespace millrace::coordinator::zab::testing {

using Type = PacketType;
using Zxids = std::vector<std::int64_t>;

inline constexpr std::size_t kDataBytesMax = 1 << 20;
inline constexpr std::int32_t kProtocol = kQuorumProtocol;
inline constexpr std::string_view kConfigText =
    "server.1=a:1:2:participant\nserver.3=c:1:2:participant\nversion=0";

constexpr std::int64_t at(std::int64_t epoch, std::int64_t counter) {
    return first_of(epoch) + counter;
}

inline Bytes transaction(std::int64_t zxid, tree::TxnType type = tree::TxnType::set_data) {
    wire::Writer record;
    tree::write_text(record, "/zookeeper/config");
    tree::write_buffer(record, as_bytes(kConfigText));
    record.int32(0);
    const tree::TxnHeader header = {.zxid = zxid, .type = type};
    wire::Writer out;
    tree::TxnEntry{.header = header, .record = record.view(), .digest = {}}.encode(out);
    return out.take();
}

inline Bytes activation(std::int64_t zxid, ServerId leader = 1) {
    wire::Writer out;
    const Bytes data = transaction(zxid, tree::TxnType::reconfig);
    out.int64(leader);
    out.bytes(data);
    return out.take();
}

inline std::vector<Packet> take_all(BytesView bytes) {
    std::vector<Packet> packets;
    while (!bytes.empty()) {
        packets.push_back(take_packet(bytes, kDataBytesMax).value().value());
    }
    return packets;
}

// A server that does at once what a step says. Its log is durable when the test says so.
class Server {
 public:
    Server(LearnerType type, const Epochs& epochs, Zxids log)
        : log(std::move(log)),
          epochs(epochs),
          learner({.me = 3, .leader = 1, .type = type, .reconfig = true}, epochs,
                  {.logged = this->log.back(), .durable = this->log.back()}) {}

    void receive(const Packet& packet) {
        do_step(learner.receive(packet));
        learner.invariants();
    }
    void receive(Type type, std::int64_t zxid, const Bytes& data = {}) {
        receive({.type = type, .zxid = zxid, .data = data, .identities = {}});
    }
    void propose(std::int64_t zxid) { receive(Type::proposal, zxid, transaction(zxid)); }
    void propose_committed(std::int64_t zxid) {
        propose(zxid);
        receive(Type::commit, zxid);
    }
    void sync() {
        do_step(learner.synced(log.back()));
        learner.invariants();
    }
    // Up to the point where the leader says how the log goes on.
    void agree_on(std::int64_t epoch) {
        wire::Writer protocol;
        protocol.int32(kProtocol);
        receive(Type::leader_info, first_of(epoch), protocol.take());
    }
    void serve(std::int64_t epoch) {
        agree_on(epoch);
        receive(Type::diff, log.back());
        receive(Type::new_leader, first_of(epoch));
        receive(Type::up_to_date, -1);
        REQUIRE(learner.serving());
        REQUIRE_FALSE(has_ended());
        (void)acknowledged();
    }
    // Ends the role, with this in the reason.
    void check_end(std::string_view reason) {
        CAPTURE(over);
        REQUIRE(over.find(reason) != std::string::npos);
        const Bytes output = learner.take_output();
        learner.stored();
        do_step(learner.synced(log.back()));
        REQUIRE_FALSE(learner.has_output());
        REQUIRE_FALSE(learner.serving());
    }
    bool has_ended() const { return !over.empty(); }

    // The zxids of the ACKs since the last call.
    Zxids acknowledged() {
        Zxids zxids;
        for (const Packet& packet : take_all(learner.take_output())) {
            if (packet.type == Type::ack) {
                zxids.push_back(packet.zxid);
            }
        }
        return zxids;
    }

    Zxids log;
    Epochs epochs;
    Learner learner;
    std::int64_t committed = 0;
    std::optional<LearnerStep> last;  // step
    std::string over;

 private:
    void do_step(LearnerStep step) {
        last = std::move(step);
        if (last->truncate) {
            std::erase_if(log, [this](std::int64_t zxid) { return zxid > *last->truncate; });
            do_step(learner.resynced(log.back()));
            return;
        }
        if (last->snapshot) {
            log = {*last->snapshot};
            do_step(learner.resynced(log.back()));
            return;
        }
        if (last->log) {
            log.push_back(last->log->header.zxid);
        }
        if (last->epochs) {
            epochs = *last->epochs;
            learner.stored();
        }
        committed = last->commit.value_or(committed);
        over = last->over.value_or(over);
    }
};

}  // namespace millrace::coordinator::zab::testing
