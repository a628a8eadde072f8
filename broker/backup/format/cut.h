// The state of a cluster at one instant, and its stored form. Pure. Cuts that follow each other share
// the topics and partitions that have not changed.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "broker/backup/format/archive.h"
#include "broker/backup/format/names.h"
#include "broker/tier/format/envelope.h"
#include "lib/base/collections.h"

namespace millrace::broker::archive {

template <class T>
using Shared = std::shared_ptr<const T>;

using Piece = kafka::CutPiece;
using Image = kafka::CutImage;  // of one partition

inline constexpr std::uint64_t kCutBytesMax = std::uint64_t{1} << 30;
inline constexpr std::size_t kChainLengthMax = 64;  // a full cut and those that build on it

inline ObjectId object_of(const Piece& piece) {
    return {piece.birth, piece.nonce};
}
inline bucket::Stamp stamp_of(const kafka::CutTier& tier) {
    return {tier.epoch, tier.number, static_cast<std::uint64_t>(tier.nonce)};
}
// Where the restored log ends. Only a partition that the cut has missed ends early.
inline std::int64_t restored_end(const Image& image) {
    return std::min(image.end_offset, image.uploaded_end);
}
// Of the pieces that end above an offset.
std::uint64_t piece_bytes(const Image& image, std::int64_t offset = 0);

struct Topic {
    std::string name;
    std::int16_t replica_count = 1;
    std::vector<kafka::CutSetting> settings = {};
    std::vector<Shared<Image>> partitions = {};

    bool is_complete() const;
    // Nothing if the topic has no such setting of its own.
    std::optional<std::string_view> setting(std::string_view key) const;
    bool operator==(const Topic&) const = default;
};

struct Cut {
    CutName name = {};
    std::vector<CutName> parents = {};  // those that it builds on, beginning with the full one
    kafka::CutHeader header = {};
    std::map<kafka::Uuid, Shared<Topic>> topics = {};
    std::vector<kafka::CutDeparture> departures = {};  // the latest is last

    // Null if there is no topic of that name.
    const Topic* find(std::string_view topic) const;
    ObjectId metadata() const { return {header.metadata_birth, header.metadata_nonce}; }
};

// Says whose images are read. Those of other topics tell only whether the cut has missed them. It runs
// on another thread, and null stands for all topics.
using TopicFilter = std::function<bool(const kafka::Uuid& id, std::string_view name)>;
// With the state of the transactions.
TopicFilter only_topic(const kafka::Uuid& id);
inline bool no_topic(const kafka::Uuid& /*id*/, std::string_view /*name*/) {
    return false;
}

// The parent is null for a full cut. The departures of a cut begin with those of its parent.
// Releases before format 12 read only a plain cut, which lacks the fields of version 1.
Bytes encode_cut(const Cut& cut, const Cut* parent, bool is_plain = false);
// Errors of the next three: malformed, unsupported. The first one may leave the topics out.
Result<kafka::CutBody> decode_cut_head(BytesView bytes, const CutName& name);
Result<kafka::CutBody> decode_cut(BytesView bytes, const CutName& name,
                                  const TopicFilter& wanted = nullptr);
// Turns the parent into the cut. A full cut is applied to an empty one.
Status apply_cut(Cut& cut, kafka::CutBody body);

// A message of archive.schema in the envelope of the bucket.
template <class Message>
Bytes wrap(std::string_view magic, const bucket::Stamp& stamp, const Message& message) {
    wire::Writer out = bucket::begin_envelope(magic, stamp);
    message.encode(out, 0);
    return bucket::end_envelope(std::move(out));
}

// Errors: malformed, unsupported.
template <class Message>
Result<Message> unwrap(std::string_view magic, const bucket::Stamp& stamp, BytesView bytes) {
    wire::Reader in(TRY(bucket::open_envelope(bytes, magic, stamp)));
    return Message::decode(in, 0);
}

// Whether a later cut may not descend from this one, as when a clone has written it.
bool is_void(const CutName& cut, const kafka::CutHeader& later);

}  // namespace millrace::broker::archive
