#include "broker/backup/format/cut.h"

#include <algorithm>

#include "broker/backup/format/image_rules.h"
#include "lib/kafka/compression.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::archive {
namespace {

constexpr std::string_view kCutMagic = "MILLCUTS";
constexpr std::uint16_t kCompressedEnvelope = 2;
constexpr std::size_t kEntriesPerBlock = 4096;  // changes and pieces

using StoredTopic = kafka::CutTopic;
using Change = StoredTopic::Change;

// Numbers that have not changed become zeros, which compress well. A second call undoes the first.
void combine_numbers(Image& image, const Image& parent) {
    for (const auto field : {&Image::start_offset, &Image::end_offset, &Image::uploaded_end,
                             &Image::horizon, &Image::frozen_end, &Image::renewed_ms}) {
        image.*field ^= parent.*field;
    }
    image.leader_epoch ^= parent.leader_epoch;
    image.read_by.leader_epoch ^= parent.read_by.leader_epoch;
    image.read_by.compactions ^= parent.read_by.compactions;
    image.tier.number ^= parent.tier.number;
    image.tier.nonce ^= parent.tier.nonce;
    image.tier.end_offset ^= parent.tier.end_offset;
}

Change change_of(std::size_t index, const Image& image, const Image* before, bool is_plain) {
    Change change{.index = static_cast<std::int32_t>(index), .image = image};
    if (before != nullptr && !image.pieces.empty()) {
        const auto from = std::ranges::lower_bound(before->pieces, image.pieces.front().base_offset,
                                                   {}, &Piece::base_offset);
        std::vector<Piece>& pieces = change.image.pieces;
        const auto added = std::mismatch(pieces.begin(), pieces.end(), from, before->pieces.end());
        change.kept_from = static_cast<std::int32_t>(from - before->pieces.begin());
        change.kept_count = static_cast<std::int32_t>(added.first - pieces.begin());
        pieces = std::vector(added.first, pieces.end());
    }
    if (before != nullptr && !is_plain) {
        change.is_relative = true;
        combine_numbers(change.image, *before);
    }
    return change;
}

template <class Message>
void write_frame(wire::Writer& out, const Message& message) {
    wire::Writer plain;
    message.encode(plain, 1);
    const Bytes frame = kafka::compress(kafka::Codec::zstd, plain.view());
    out.uint32(static_cast<std::uint32_t>(frame.size()));
    out.bytes(frame);
}

template <class Message>
Result<Message> read_frame(wire::Reader& in) {
    const BytesView frame = in.bytes(in.uint32());
    const Bytes plain = TRY(kafka::decompress(kafka::Codec::zstd, frame, kCutBytesMax));
    wire::Reader content(plain);
    return Message::decode(content, 1);
}

// Neither the writer nor a reader has more than one block uncompressed. A plain cut is one block.
struct CutBlockWriter {
    wire::Writer& out;
    bool is_plain = false;
    kafka::CutBlock block = {};
    std::size_t entries = 0;

    void add(const kafka::Uuid& id, const Topic& topic, const Topic* before) {
        const StoredTopic outline{id,
                                  topic.name,
                                  topic.replica_count,
                                  static_cast<std::int32_t>(topic.partitions.size()),
                                  topic.settings,
                                  {}};
        block.topics.push_back(outline);
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            const Image* was = before != nullptr && i < before->partitions.size()
                                   ? before->partitions[i].get()
                                   : nullptr;
            if (was == topic.partitions[i].get()) {
                continue;
            }
            if (entries >= kEntriesPerBlock && !is_plain) {
                flush();
                block.topics.push_back(outline);
            }
            Change change = change_of(i, *topic.partitions[i], was, is_plain);
            entries += 1 + change.image.pieces.size();
            block.topics.back().changes.push_back(std::move(change));
        }
    }

    void flush() {
        if (!block.topics.empty()) {
            write_frame(out, std::exchange(block, {}));
        }
        entries = 0;
    }
};

void add_stored_topics(kafka::CutBody& body, std::vector<StoredTopic> topics,
                       const TopicFilter& wanted) {
    for (StoredTopic& topic : topics) {
        if (wanted && !wanted(topic.topic_id, topic.name)) {
            for (Change& change : topic.changes) {
                change = {.index = change.index, .image = {.is_missed = change.image.is_missed}};
            }
        }
        if (!body.topics.empty() && body.topics.back().topic_id == topic.topic_id) {
            std::ranges::move(topic.changes, std::back_inserter(body.topics.back().changes));
        } else {
            body.topics.push_back(std::move(topic));
        }
    }
}

std::unexpected<Error> inconsistent_cut(std::string_view what) {
    return fail(Errc::malformed, "it is not consistent: " + std::string(what));
}

Status apply_change(Topic& topic, Change change) {
    if (change.index < 0 || change.index >= std::ssize(topic.partitions)) {
        return inconsistent_cut("a partition is out of range");
    }
    Shared<Image>& image = topic.partitions[static_cast<std::size_t>(change.index)];
    const std::int64_t kept_end = std::int64_t{change.kept_from} + change.kept_count;
    if (change.kept_from < 0 || change.kept_count < 0 ||
        kept_end > (image ? std::ssize(image->pieces) : 0)) {
        return inconsistent_cut("it keeps pieces that its parent lacks");
    }
    if (change.is_relative) {
        if (image == nullptr) {
            return inconsistent_cut("it changes a partition that its parent lacks");
        }
        combine_numbers(change.image, *image);
    }
    if (image != nullptr) {
        change.image.pieces.insert(change.image.pieces.begin(),
                                   image->pieces.begin() + change.kept_from,
                                   image->pieces.begin() + kept_end);
    }
    if (const auto broken = invariants(change.image)) {
        return inconsistent_cut(*broken);
    }
    image = std::make_shared<const Image>(std::move(change.image));
    return {};
}

Result<Shared<Topic>> apply_topic(const Shared<Topic>& before, StoredTopic stored) {
    Topic topic{std::move(stored.name), stored.replica_count, std::move(stored.settings)};
    if (before != nullptr) {
        topic.partitions = before->partitions;
    }
    if (!kafka::check_topic_name(topic.name) || topic.replica_count < 1 ||
        stored.partition_count < 1 ||
        stored.partition_count > std::ssize(topic.partitions) + std::ssize(stored.changes)) {
        return inconsistent_cut("a topic has a wrong name or count");
    }
    topic.partitions.resize(static_cast<std::size_t>(stored.partition_count));
    for (Change& change : stored.changes) {
        TRY(apply_change(topic, std::move(change)));
    }
    if (std::ranges::count(topic.partitions, nullptr) > 0) {
        return inconsistent_cut("a partition is not described");
    }
    return std::make_shared<const Topic>(std::move(topic));
}

// Leaves the reader at the first block.
Result<kafka::CutBody> read_cut_head(BytesView bytes, const CutName& name, wire::Reader& in) {
    in = wire::Reader(
        TRY(bucket::open_envelope(bytes, kCutMagic, name.stamp(), kCompressedEnvelope)));
    auto body = TRY(bucket::version_of_envelope(bytes) == kCompressedEnvelope
                        ? read_frame<kafka::CutBody>(in)
                        : kafka::CutBody::decode(in, 0));
    const auto parent = CutName::parse(body.parent);
    if (body.name != name.to_string() ||
        (name.is_full ? !body.parent.empty() : !parent || parent->number >= name.number)) {
        return inconsistent_cut("it has another name");
    }
    return body;
}

}  // namespace

TopicFilter only_topic(const kafka::Uuid& id) {
    return [id](const kafka::Uuid& other, std::string_view name) {
        return other == id || name == kafka::kTransactionTopic;
    };
}

std::uint64_t piece_bytes(const Image& image, std::int64_t offset) {
    std::uint64_t bytes = 0;
    for (auto at = image.pieces.rbegin(); at != image.pieces.rend() && at->end_offset > offset;
         ++at) {
        bytes += at->size;
    }
    return bytes;
}

bool Topic::is_complete() const {
    return std::ranges::none_of(partitions, &Image::is_missed);
}

std::optional<std::string_view> Topic::setting(std::string_view key) const {
    for (const kafka::CutSetting& own : settings) {
        if (as_text(own.name) == key) {
            return as_text(own.value);
        }
    }
    return std::nullopt;
}

const Topic* Cut::find(std::string_view topic) const {
    for (const auto& [id, known] : topics) {
        if (known->name == topic) {
            return known.get();
        }
    }
    return nullptr;
}

Bytes encode_cut(const Cut& cut, const Cut* parent, bool is_plain) {
    const Cut nothing;
    const Cut& base = parent == nullptr ? nothing : *parent;
    kafka::CutBody body{
        .name = cut.name.to_string(),
        .parent = parent == nullptr ? "" : parent->name.to_string(),
        .header = cut.header,
        .keeps_defaults = !is_plain && cut.header.defaults == base.header.defaults,
        .departures = {cut.departures.begin() + std::ssize(base.departures), cut.departures.end()}};
    if (body.keeps_defaults) {
        body.header.defaults.clear();
    }
    wire::Writer out =
        bucket::begin_envelope(kCutMagic, cut.name.stamp(), is_plain ? 1 : kCompressedEnvelope);
    if (!is_plain) {
        write_frame(out, body);
    }
    CutBlockWriter blocks{out, is_plain};
    for (const auto& [id, topic] : cut.topics) {
        const Topic* before = value_or(base.topics, id, nullptr).get();
        if (before != topic.get()) {
            blocks.add(id, *topic, before);
        }
    }
    if (is_plain) {
        body.topics = std::exchange(blocks.block.topics, {});
        body.encode(out, 0);
    }
    blocks.flush();
    return bucket::end_envelope(std::move(out));
}

Result<kafka::CutBody> decode_cut_head(BytesView bytes, const CutName& name) {
    wire::Reader in(bytes);
    return read_cut_head(bytes, name, in);
}

Result<kafka::CutBody> decode_cut(BytesView bytes, const CutName& name, const TopicFilter& wanted) {
    wire::Reader in(bytes);
    auto body = TRY(read_cut_head(bytes, name, in));
    add_stored_topics(body, std::exchange(body.topics, {}), wanted);
    while (!in.at_end()) {
        add_stored_topics(body, TRY(read_frame<kafka::CutBlock>(in)).topics, wanted);
    }
    return body;
}

Status apply_cut(Cut& cut, kafka::CutBody body) {
    if (cut.name.number >= 0) {
        cut.parents.push_back(cut.name);
    }
    cut.name = CutName::parse(body.name).value_or(CutName());
    if (body.keeps_defaults) {
        body.header.defaults = std::move(cut.header.defaults);
    }
    cut.header = std::move(body.header);
    for (kafka::CutDeparture& departure : body.departures) {
        cut.topics.erase(departure.topic_id);
        cut.departures.push_back(std::move(departure));
    }
    for (StoredTopic& stored : body.topics) {
        Shared<Topic>& topic = cut.topics[stored.topic_id];
        topic = TRY(apply_topic(topic, std::move(stored)));
    }
    return {};
}

bool is_void(const CutName& cut, const kafka::CutHeader& later) {
    return std::ranges::any_of(later.void_ranges, [&](const auto& range) {
        return range.first <= cut.number && cut.number < range.end;
    });
}

}  // namespace millrace::broker::archive
