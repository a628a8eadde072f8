#include "broker/backup/format/cut.h"

#include <algorithm>

#include "broker/backup/format/image_rules.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::archive {
namespace {

constexpr std::string_view kCutMagic = "MILLCUTS";

using StoredTopic = kafka::CutBody::Topic;
using Change = StoredTopic::Change;

Change change_of(std::size_t index, const Image& image, const Image* before) {
    Change change{.index = static_cast<std::int32_t>(index), .image = image};
    if (before != nullptr && !image.pieces.empty()) {
        const auto from = std::ranges::lower_bound(before->pieces, image.pieces.front().base_offset,
                                                   {}, &Piece::base_offset);
        std::vector<Piece>& pieces = change.image.pieces;
        const auto added = std::mismatch(pieces.begin(), pieces.end(), from, before->pieces.end());
        change.kept_from = static_cast<std::int32_t>(from - before->pieces.begin());
        change.kept_count = static_cast<std::int32_t>(added.first - pieces.begin());
        pieces.erase(pieces.begin(), added.first);
    }
    return change;
}

StoredTopic stored_topic(const kafka::Uuid& id, const Topic& topic, const Topic* before) {
    StoredTopic stored{id,
                       topic.name,
                       topic.replica_count,
                       static_cast<std::int32_t>(topic.partitions.size()),
                       topic.settings,
                       {}};
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
        const Image* was = before != nullptr && i < before->partitions.size()
                               ? before->partitions[i].get()
                               : nullptr;
        if (was != topic.partitions[i].get()) {
            stored.changes.push_back(change_of(i, *topic.partitions[i], was));
        }
    }
    return stored;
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

}  // namespace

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

Bytes encode_cut(const Cut& cut, const Cut* parent) {
    const Cut nothing;
    const Cut& base = parent == nullptr ? nothing : *parent;
    kafka::CutBody body{
        .name = cut.name.to_string(),
        .parent = parent == nullptr ? "" : parent->name.to_string(),
        .header = cut.header,
        .departures = {cut.departures.begin() + std::ssize(base.departures), cut.departures.end()}};
    for (const auto& [id, topic] : cut.topics) {
        const auto found = base.topics.find(id);
        const Topic* before = found == base.topics.end() ? nullptr : found->second.get();
        if (before != topic.get()) {
            body.topics.push_back(stored_topic(id, *topic, before));
        }
    }
    return wrap(kCutMagic, cut.name.stamp(), body);
}

Result<kafka::CutBody> decode_cut(BytesView bytes, const CutName& name) {
    auto body = TRY(unwrap<kafka::CutBody>(kCutMagic, name.stamp(), bytes));
    const auto parent = CutName::parse(body.parent);
    if (body.name != name.to_string() ||
        (name.is_full ? !body.parent.empty() : !parent || parent->number >= name.number)) {
        return inconsistent_cut("it has another name");
    }
    return body;
}

Status apply_cut(Cut& cut, kafka::CutBody body) {
    if (cut.name.number >= 0) {
        cut.parents.push_back(cut.name);
    }
    cut.name = CutName::parse(body.name).value_or(CutName());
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

}  // namespace millrace::broker::archive
