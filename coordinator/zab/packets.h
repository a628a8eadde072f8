// The packets of the quorum port: what a leader and its learners (followers and observers) say to each other. They follow one
// another without a length in front. Decoders never trust a length; a wrong form is an error, never a broken invariant.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "coordinator/tree/txn_record.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/wire/writer.h"
#include "lib/zk/zookeeper.h"

namespace millrace::coordinator::zab {

enum class PacketType : std::int32_t {
    request = 1,     // learner: a write or a sync of one of its clients
    proposal = 2,    // leader: log this transaction
    ack = 3,         // follower: it is durable
    commit = 4,      // leader: apply it
    ping = 5,        // leader; the learner answers with the sessions it heard of
    revalidate = 6,  // learner: does this session live? and the leader's answer
    sync = 7,        // leader: the oldest sync of this learner is answered
    inform = 8,      // leader to observer: log and apply this transaction
    commit_and_activate = 9,
    new_leader = 10,  // leader: the history is complete, acknowledge it
    follower_info = 11,
    up_to_date = 12,  // leader: serve clients
    diff = 13,
    trunc = 14,
    snap = 15,
    observer_info = 16,
    leader_info = 17,
    ack_epoch = 18,
    inform_and_activate = 19,
};
// As Java's logs spell it: "FOLLOWERINFO"; "UNKNOWN" for other numbers.
std::string_view name_of(PacketType type);

inline constexpr std::int32_t kQuorumProtocol =
    0x10000;  // of LearnerInfo and LEADERINFO, since 3.4

struct Packet {
    PacketType type = PacketType::ping;
    std::int64_t zxid = 0;
    BytesView data;                                 // borrowed; no address: null
    std::optional<std::vector<zk::Id>> identities;  // REQUEST: those of the client's connection

    void encode(wire::Writer& out) const;
};

// A packet whose data is encoded in its place: begin_packet, the data, end_packet with what begin_packet gave.
std::size_t begin_packet(wire::Writer& out, PacketType type, std::int64_t zxid);
void end_packet(wire::Writer& out, std::size_t begun,
                const std::vector<zk::Id>* identities = nullptr);
// Appends a PROPOSAL or INFORM with this transaction.
void encode_transaction(PacketType type, const tree::TxnEntry& txn, wire::Writer& out);
// Appends a COMMITANDACTIVATE for this transaction, or an INFORMANDACTIVATE with it.
void encode_activation(PacketType type, std::int64_t designated_leader, const tree::Txn& txn,
                       wire::Writer& out);

// Takes a packet off the front of bytes, which its data borrows. Nothing: the rest is still to come. data_bytes_max: jute.maxbuffer and
// its extra size; the identities together may have as many. Errors: malformed, after which the connection has to be closed.
Result<std::optional<Packet>> take_packet(BytesView& bytes, std::size_t data_bytes_max);

// ACK and COMMIT come in runs, with one packet for each transaction. Takes the packets of this
// type off the front of bytes that have no data and count on from `after`, up to `last` at most.
// Returns the zxid of the last one taken, or `after` if there is none.
std::int64_t take_run(BytesView& bytes, PacketType type, std::int64_t after, std::int64_t last);

// A ZooKeeper leader lists all ephemeral nodes in the end of a session, whatever jute.maxbuffer
// says (ZOOKEEPER-4306). A learner takes such a transaction up to this size.
inline constexpr std::size_t kCloseSessionBytesMax = 128 << 20;
// Like take_packet(), with the larger limit for a PROPOSAL or INFORM that ends a session.
Result<std::optional<Packet>> take_leader_packet(BytesView& bytes, std::size_t data_bytes_max);

// Data of FOLLOWERINFO and OBSERVERINFO: 20 bytes since 3.5. 3.4 sends 12, and has the config version 0 here; before, the id alone
// told of the protocol 1. Errors: malformed.
Result<zk::LearnerInfo> decode_learner_info(BytesView data);

// A learner with keeperExtensions=true appends this to the data of FOLLOWERINFO or OBSERVERINFO, where other servers ignore it. It is
// also the data of UPTODATE and PING to such a learner while the additions are offered.
inline constexpr std::string_view kKeeperMark = "keeper/1";

// Data of LEADERINFO, the leader's protocol, and of ACKEPOCH, the learner's current epoch (-1: this epoch was acknowledged before).
// Errors: malformed.
Result<std::int32_t> decode_int32(BytesView data);

// Data of the answer to PING: a row of these. Data of REVALIDATE from a learner: one.
struct HeardSession {
    std::int64_t session = 0;
    std::int32_t timeout = 0;  // milliseconds

    bool operator==(const HeardSession&) const = default;
    void encode(wire::Writer& out) const;
};
// Errors: malformed.
Result<std::vector<HeardSession>> decode_heard_sessions(BytesView data);

// Data of REVALIDATE from the leader.
struct SessionAnswer {
    std::int64_t session = 0;
    bool lives = false;

    bool operator==(const SessionAnswer&) const = default;
    void encode(wire::Writer& out) const;
    // Errors: malformed.
    static Result<SessionAnswer> decode(BytesView data);
};

// How a client reaches the learner that sends a REQUEST or REVALIDATE: directly, or through the observer with this connection number.
// It travels in the packet's zxid, which Java sets to -1 and never reads.
enum class Route : std::int64_t { direct = -1 };

// Data of REQUEST.
struct ForwardedRequest {
    std::int64_t session = 0;
    std::int32_t cxid = 0;
    std::int32_t type = 0;  // zk::OpCode
    BytesView body;         // borrowed; the record of the request

    void encode(wire::Writer& out) const;
    // Errors: malformed.
    static Result<ForwardedRequest> decode(BytesView data);
};

// Data of COMMITANDACTIVATE and INFORMANDACTIVATE.
struct Activation {
    std::int64_t designated_leader = 0;
    BytesView transaction;  // borrowed; INFORMANDACTIVATE only

    // Errors: malformed.
    static Result<Activation> decode(BytesView data);
};

}  // namespace millrace::coordinator::zab
