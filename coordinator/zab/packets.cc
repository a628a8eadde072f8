#include "coordinator/zab/packets.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

#include "lib/base/check.h"
#include "lib/wire/fixed_writer.h"
#include "lib/wire/reader.h"
#include "lib/zk/jute_codec.h"

namespace millrace::coordinator::zab {
namespace {

constexpr std::array<std::string_view, 20> kNames = {
    "UNKNOWN",   "REQUEST",      "PROPOSAL",   "ACK",      "COMMIT",
    "PING",      "REVALIDATE",   "SYNC",       "INFORM",   "COMMITANDACTIVATE",
    "NEWLEADER", "FOLLOWERINFO", "UPTODATE",   "DIFF",     "TRUNC",
    "SNAP",      "OBSERVERINFO", "LEADERINFO", "ACKEPOCH", "INFORMANDACTIVATE"};

constexpr std::int32_t kFirstProtocol = 1;  // of learners that send no more than their id

constexpr std::int32_t kNull = -1;           // the length of a jute buffer or list
constexpr std::size_t kPacketHeadSize = 16;  // type, zxid and the length of the data
constexpr std::size_t kBarePacketSize = 20;  // without data and identities

// Passes over a jute string or buffer. Nothing: its length is beyond what is allowed. An end of the bytes fails the reader.
std::optional<BytesView> read_bounded(wire::Reader& reader, std::size_t size_max) {
    const std::int32_t size = reader.int32();
    if (size == -1) {
        return BytesView();
    }
    if (size < -1 || static_cast<std::size_t>(size) > size_max) {
        return std::nullopt;
    }
    return reader.bytes(static_cast<std::size_t>(size));
}

std::unexpected<Error> wrong_data(std::string_view packet, BytesView data) {
    return fail(Errc::malformed, fmt::format("{} with {} bytes of data", packet, data.size()));
}

// The identities of a packet, null or a list; together they have at most size_max bytes.
// Errors: malformed. An end of the bytes fails the reader.
Result<std::optional<std::vector<zk::Id>>> read_identities(wire::Reader& reader,
                                                           std::size_t size_max) {
    const std::int32_t count = reader.int32();
    if (count == -1 || !reader.ok()) {
        return std::nullopt;
    }
    std::vector<zk::Id> identities;
    const std::size_t start = reader.position();
    for (std::int32_t i = 0; i < count && reader.ok(); ++i) {
        const std::optional<BytesView> scheme = read_bounded(reader, size_max);
        const std::optional<BytesView> id = scheme ? read_bounded(reader, size_max) : std::nullopt;
        if (!id || (reader.ok() && reader.position() - start > size_max)) {
            return fail(Errc::malformed, fmt::format("a packet with more than {} bytes of "
                                                     "identities",
                                                     size_max));
        }
        identities.push_back({to_text(*scheme), to_text(*id)});
    }
    if (count < -1) {
        return fail(Errc::malformed, fmt::format("a packet with {} identities", count));
    }
    return identities;
}

// null: none, which is not the same as an empty list.
void write_identities(wire::Writer& out, const std::vector<zk::Id>* identities) {
    if (identities == nullptr) {
        out.int32(-1);
    } else {
        zk::write_array(out, *identities, [&out](const zk::Id& id) { id.encode(out); });
    }
}

}  // namespace

std::string_view name_of(PacketType type) {
    const auto number = static_cast<std::size_t>(type);
    return kNames[number < kNames.size() ? number : 0];
}

std::size_t begin_packet(wire::Writer& out, PacketType type, std::int64_t zxid) {
    wire::FixedWriter<kPacketHeadSize> head;
    out.bytes(head.put(static_cast<std::int32_t>(type)).put(zxid).put(kNull).view());
    return out.size();
}

void end_packet(wire::Writer& out, std::size_t begun, const std::vector<zk::Id>* identities) {
    const std::size_t size = out.size() - begun;
    CHECK(size <= std::numeric_limits<std::int32_t>::max());
    out.patch_int32(begun - sizeof(std::int32_t), static_cast<std::int32_t>(size));
    write_identities(out, identities);
}

void Packet::encode(wire::Writer& out) const {
    const std::size_t begun = begin_packet(out, type, zxid);
    const std::vector<zk::Id>* ids = identities ? &*identities : nullptr;
    if (data.data() == nullptr) {
        write_identities(out, ids);
    } else {
        out.bytes(data);
        end_packet(out, begun, ids);
    }
}

void encode_transaction(PacketType type, const tree::TxnEntry& txn, wire::Writer& out) {
    const std::size_t begun = begin_packet(out, type, txn.header.zxid);
    txn.encode(out);
    end_packet(out, begun);
}

void encode_activation(PacketType type, std::int64_t designated_leader, const tree::Txn& txn,
                       wire::Writer& out) {
    const std::size_t begun = begin_packet(out, type, txn.header.zxid);
    out.int64(designated_leader);
    if (type == PacketType::inform_and_activate) {
        txn.entry().encode(out);
    }
    end_packet(out, begun);
}

Result<std::optional<Packet>> take_packet(BytesView& bytes, std::size_t data_bytes_max) {
    wire::Reader reader(bytes);
    Packet packet;
    packet.type = static_cast<PacketType>(reader.int32());
    packet.zxid = reader.int64();
    const std::optional<BytesView> data = read_bounded(reader, data_bytes_max);
    if (!data) {
        return fail(Errc::malformed, fmt::format("{} with more than {} bytes of data; the limit is "
                                                 "jute.maxbuffer",
                                                 name_of(packet.type), data_bytes_max));
    }
    packet.data = *data;
    packet.identities = TRY(read_identities(reader, data_bytes_max));
    if (!reader.ok()) {
        return std::nullopt;
    }
    bytes = bytes.subspan(reader.position());
    return packet;
}

std::int64_t take_run(BytesView& bytes, PacketType type, std::int64_t after, std::int64_t last) {
    while (after < last && bytes.size() >= kBarePacketSize) {
        wire::Reader in(bytes);
        if (in.int32() != static_cast<std::int32_t>(type) || in.int64() != after + 1 ||
            in.int32() != kNull || in.int32() != kNull) {
            break;
        }
        bytes = bytes.subspan(kBarePacketSize);
        ++after;
    }
    return after;
}

Result<std::optional<Packet>> take_leader_packet(BytesView& bytes, std::size_t data_bytes_max) {
    wire::Reader reader(bytes);
    const auto type = static_cast<PacketType>(reader.int32());
    if (type == PacketType::proposal || type == PacketType::inform) {
        reader.skip(12);  // the zxid and the length of the data
        const tree::TxnHeader header = tree::TxnHeader::decode(reader);
        // Until the header has arrived, the transaction may still turn out to be such an end.
        if (!reader.ok() || header.type == tree::TxnType::close_session) {
            return take_packet(bytes, std::max(data_bytes_max, kCloseSessionBytesMax));
        }
    }
    return take_packet(bytes, data_bytes_max);
}

Result<zk::LearnerInfo> decode_learner_info(BytesView data) {
    constexpr std::size_t kWithProtocol = 12;
    constexpr std::size_t kWithConfigVersion = 20;
    wire::Reader reader(data);
    zk::LearnerInfo info;
    info.serverid = reader.int64();
    info.protocol_version = data.size() < kWithProtocol ? kFirstProtocol : reader.int32();
    info.config_version = data.size() < kWithConfigVersion ? 0 : reader.int64();
    if (!reader.ok()) {
        return wrong_data("FOLLOWERINFO", data);
    }
    return info;
}

Result<std::int32_t> decode_int32(BytesView data) {
    wire::Reader reader(data);
    const std::int32_t value = reader.int32();
    if (!reader.ok()) {
        return wrong_data("LEADERINFO or ACKEPOCH", data);
    }
    return value;
}

void HeardSession::encode(wire::Writer& out) const {
    out.int64(session);
    out.int32(timeout);
}

Result<std::vector<HeardSession>> decode_heard_sessions(BytesView data) {
    constexpr std::size_t kSize = 12;
    if (data.size() % kSize != 0) {
        return wrong_data("PING or REVALIDATE", data);
    }
    std::vector<HeardSession> sessions;
    sessions.reserve(data.size() / kSize);
    for (wire::Reader reader(data); !reader.at_end();) {
        const std::int64_t session = reader.int64();
        sessions.push_back({session, reader.int32()});
    }
    return sessions;
}

void SessionAnswer::encode(wire::Writer& out) const {
    out.int64(session);
    out.boolean(lives);
}

Result<SessionAnswer> SessionAnswer::decode(BytesView data) {
    wire::Reader reader(data);
    SessionAnswer answer;
    answer.session = reader.int64();
    answer.lives = reader.boolean();
    if (!reader.ok()) {
        return wrong_data("REVALIDATE", data);
    }
    return answer;
}

void ForwardedRequest::encode(wire::Writer& out) const {
    out.int64(session);
    out.int32(cxid);
    out.int32(type);
    out.bytes(body);
}

Result<ForwardedRequest> ForwardedRequest::decode(BytesView data) {
    wire::Reader reader(data);
    ForwardedRequest request;
    request.session = reader.int64();
    request.cxid = reader.int32();
    request.type = reader.int32();
    if (!reader.ok()) {
        return wrong_data("REQUEST", data);
    }
    request.body = reader.bytes(reader.remaining());
    return request;
}

Result<Activation> Activation::decode(BytesView data) {
    wire::Reader reader(data);
    Activation activation;
    activation.designated_leader = reader.int64();
    if (!reader.ok()) {
        return wrong_data("COMMITANDACTIVATE", data);
    }
    activation.transaction = reader.bytes(reader.remaining());
    return activation;
}

}  // namespace millrace::coordinator::zab
