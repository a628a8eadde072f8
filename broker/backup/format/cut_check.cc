#include "broker/backup/format/cut_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/backup/format/pack.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kObjectsReadAtOnce = 6;
constexpr std::size_t kSizesAskedAtOnce = 16;
constexpr int kEarlierCutsTried = 40;
// Beyond this, a restore does not wait to read segments that stay in the bucket.
constexpr std::int64_t kThoroughCheckBytes = 1 << 30;

std::unexpected<Error> wrong_size(const std::string& key, std::uint64_t size,
                                  std::uint64_t needed) {
    return fail(Errc::malformed,
                fmt::format("the object {} is {}: it has {} bytes, and the cut needs {}", key,
                            size < needed ? "short" : "altered", size, needed));
}

std::uint64_t end_of_pieces(const std::vector<Piece>& pieces) {
    std::uint64_t end = 0;
    for (const Piece& piece : pieces) {
        end = std::max(end, std::uint64_t{piece.position} + piece.size);
    }
    return end;
}

// The bytes begin at the position `first` of the object. A restore can use the pieces beside damage.
Status check_pieces(const std::vector<Piece>& pieces, BytesView bytes, std::uint64_t first,
                    Depth depth, std::vector<std::uint32_t>& intact) {
    Status status;
    for (const Piece& piece : pieces) {
        const std::uint64_t at = piece.position - first;
        if (at + piece.size > bytes.size()) {
            continue;
        }
        if (Status checked = check_piece(piece, bytes.subspan(at, piece.size)); !checked) {
            status = std::move(checked);
        } else if (depth == Depth::pieces) {
            intact.push_back(piece.position);
        }
    }
    if (status && depth == Depth::everything && pieces.front().is_shared) {
        TRY(read_pack_index(bytes, object_of(pieces.front())));
    }
    return status;
}

}  // namespace

// Returns the errors that say nothing about the objects.
Status CutCheck::note(const Status& status, std::int64_t spoiled_from) {
    if (status || !is_damage(status.error())) {
        return status;
    }
    if (x_findings.count++ < Findings::kFaultsKept) {
        x_findings.faults.push_back(status.error().message);
    }
    x_findings.spoiled_from = std::min(x_findings.spoiled_from, spoiled_from);
    return {};
}

// Without a segment, all tiered records of the partition are concerned.
Status CutCheck::note_tiered(const Status& status, const WantedTier& wanted,
                             const bucket::RemoteSegment* segment, std::int64_t spoiled_from) {
    if (!status) {
        const Image& image = *wanted.image;
        x_findings.damaged_tiers.insert(wanted.id);
        x_findings.lost.push_back(
            {wanted.id.topic_id, wanted.id.index,
             std::max<std::int64_t>(image.start_offset, segment ? segment->base_offset : 0),
             std::min({image.tier.end_offset, image.end_offset,
                       segment ? segment->end_offset : image.end_offset})});
    }
    return note(status, spoiled_from);
}

Job<> CutCheck::check_metadata(ObjectId id) {
    auto metadata = co_await x_backup.read_metadata(id);
    if (!metadata) {
        x_progress->damaged.insert(id);
        co_return note(fail(metadata.error()), id.birth);
    }
    if (x_keyring != nullptr) {
        if (const auto plain = co_await x_keyring->decrypt(x_backup, *std::move(metadata));
            !plain) {
            x_findings.has_wrong_key = true;
            co_return note(fail(Errc::malformed, plain.error().message), id.birth);
        }
    }
    x_intact_metadata.insert(id);
    co_return {};
}

void CutCheck::collect(const Cut& cut, std::vector<WantedObject>& objects,
                       std::vector<WantedTier>& tiered) const {
    std::map<ObjectId, std::size_t> places;
    const auto add = [&](const kafka::Uuid& id, const Piece& piece) {
        const auto [place, is_new] = places.try_emplace(object_of(piece), objects.size());
        if (is_new) {
            objects.push_back({x_backup.keys().records(id, place->first, piece.is_shared)});
        }
        objects[place->second].pieces.push_back(piece);
        objects[place->second].bytes += piece.size;
    };
    for (const auto& [id, topic] : cut.topics) {
        for (std::int32_t index = 0; const Shared<Image>& image : topic->partitions) {
            for (const Piece& piece : image->pieces) {
                if (!x_intact_pieces.contains({object_of(piece), piece.position})) {
                    add(id, piece);
                }
            }
            if (image->tier.end_offset > 0) {
                tiered.push_back({{id, index}, image, x_adopts && x_adopts(*topic)});
            }
            ++index;
        }
    }
}

// One topic may have only a small part of a pack. A short object is read whole.
Job<SharedBytes> CutCheck::read_from(const WantedObject& object, std::uint64_t& position) {
    if (x_depth == Depth::pieces && !x_topic_id.is_zero()) {
        position = std::ranges::min(object.pieces, {}, &Piece::position).position;
        auto part = co_await x_backup.store().get_range(
            object.key, {position, end_of_pieces(object.pieces) - position});
        if (part || !is_damage(part.error())) {
            co_return part;
        }
    }
    position = 0;
    co_return co_await x_backup.store().get(object.key, kObjectBytesMax);
}

Job<> CutCheck::read_object(const WantedObject& object) {
    bucket::StoreAccess& store = x_backup.store();
    const std::uint64_t needed = end_of_pieces(object.pieces);
    if (x_depth == Depth::sizes) {
        const std::uint64_t size = CO_TRY(co_await store.size_of(object.key));
        co_return size < needed ? wrong_size(object.key, size, needed) : Status();
    }
    std::uint64_t first = 0;
    const SharedBytes bytes = CO_TRY(co_await read_from(object, first));
    const auto intact = std::make_shared<std::vector<std::uint32_t>>();
    auto checking =
        store.compute<void>([bytes, first, intact, pieces = object.pieces, depth = x_depth] {
            return check_pieces(pieces, bytes.view(), first, depth, *intact);
        });
    const Status checked = about_object(object.key, co_await checking);
    for (const std::uint32_t position : *intact) {
        x_intact_pieces.emplace(object_of(object.pieces.front()), position);
    }
    co_return first + bytes.size() < needed ? wrong_size(object.key, bytes.size(), needed)
                                            : checked;
}

Job<> CutCheck::check_object(const WantedObject& object) {
    const Status read = co_await read_object(object);
    const ObjectId id = object_of(object.pieces.front());
    x_progress->done_bytes += static_cast<std::int64_t>(object.bytes);
    if (read) {
        for (const Piece& piece : object.pieces) {
            x_intact_pieces.emplace(id, piece.position);
        }
    } else if (is_damage(read.error())) {
        x_progress->damaged.insert(id);
        x_findings.damaged_keys.insert(object.key);
    }
    co_return note(read, id.birth);
}

Job<> CutCheck::check_segment(const TieredPart& part, bucket::RemoteSegment segment) {
    const bucket::SegmentIndex index = CO_TRY(co_await part.read_index(segment));
    for (std::span<const bucket::Block> blocks = index.blocks; !blocks.empty();) {
        const SharedBytes bytes = CO_TRY(co_await part.read_blocks(segment, blocks));
        x_progress->done_bytes += static_cast<std::int64_t>(bytes.size());
    }
    CO_TRY(co_await x_backup.store().read_state(part.key_of(segment), segment));
    x_intact_segments.insert(segment.stamp);
    co_return {};
}

Job<> CutCheck::check_tiered(WantedTier wanted, std::int64_t spoiled_from) {
    const Image& image = *wanted.image;
    const auto part = co_await TieredPart::read(x_backup, wanted.id, image.tier);
    if (!part) {
        co_return note_tiered(fail(part.error()), wanted, nullptr, spoiled_from);
    }
    std::map<std::string, std::uint64_t> sizes;
    // A restored log begins with the state of the producers behind the last adopted segment.
    const auto adopted = wanted.is_adopted ? part->adopt(image, 1) : std::nullopt;
    const std::int64_t adopted_end = adopted ? adopted->current.end() : 0;
    std::set<std::string> listed;
    bucket::RemoteSegments unread;
    for (const bucket::RemoteSegment& segment :
         part->segments(image.start_offset, std::min(image.tier.end_offset, image.end_offset))) {
        const std::string prefix =
            bucket::kind_prefix(part->prefix_of(segment.stamp), bucket::ObjectKind::segment);
        if (listed.insert(prefix).second) {
            CO_TRY(co_await x_backup.store().visit(
                prefix, [&](const auto& object) { sizes[object.key] = object.size; }));
        }
        const std::string key = part->key_of(segment);
        const auto found = sizes.find(key);
        if (found == sizes.end()) {
            (void)note_tiered(fail(Errc::not_found, "the object " + key + " is missing"), wanted,
                              &segment, spoiled_from);
        } else if (found->second != segment.object_bytes()) {
            (void)note_tiered(wrong_size(key, found->second, segment.object_bytes()), wanted,
                              &segment, spoiled_from);
        } else if (x_depth != Depth::sizes &&
                   (segment.end_offset > adopted_end ||
                    x_progress->total_bytes < kThoroughCheckBytes) &&
                   !x_intact_segments.contains(segment.stamp) &&
                   !(x_trusts && x_trusts(key, found->second))) {
            x_progress->total_bytes += static_cast<std::int64_t>(segment.bytes);
            unread.push_back(segment);
        } else if (segment.end_offset == adopted_end) {
            const auto read = co_await x_backup.store().read_state(key, segment);
            CO_TRY(
                note_tiered(read ? Status() : fail(read.error()), wanted, &segment, spoiled_from));
        }
    }
    for (const bucket::RemoteSegment& segment : unread) {
        const Status read = co_await check_segment(*part, segment);
        if (!read) {
            x_findings.damaged_keys.insert(part->key_of(segment));
        }
        CO_TRY(note_tiered(read, wanted, &segment, spoiled_from));
    }
    co_return {};
}

Job<Findings> CutCheck::check(CutName name) {
    x_findings = {};
    auto cut =
        co_await x_backup.load(name, x_topic_id.is_zero() ? TopicFilter() : only_topic(x_topic_id));
    if (!cut) {
        CO_TRY(note(fail(cut.error()), name.number));
        co_return x_findings;
    }
    const auto purged = CO_TRY(co_await x_backup.list_purged());
    std::erase_if(cut->topics, [&](const auto& topic) { return purged.contains(topic.first); });
    co_return co_await check(*cut);
}

Job<Findings> CutCheck::check(const Cut& cut) {
    x_findings = {};
    x_lacks_topic = !x_topic_id.is_zero() && !cut.topics.contains(x_topic_id);
    if (x_topic_id.is_zero() && !x_intact_metadata.contains(cut.metadata())) {
        CO_TRY(co_await check_metadata(cut.metadata()));
    }
    co_return co_await check_topics(cut);
}

void CutCheck::note_lost_pieces(const PartitionId& id, const Image& image) {
    std::int64_t from = std::max(image.start_offset, image.tier.end_offset);
    for (const Piece& piece : image.pieces) {
        const std::int64_t to = std::min(piece.end_offset, restored_end(image));
        if (!x_intact_pieces.contains({object_of(piece), piece.position})) {
            x_findings.lost.push_back({id.topic_id, id.index, from, to});
        }
        from = std::max(from, to);
    }
}

Job<Findings> CutCheck::check_records(const Cut& cut) {
    x_findings = {};
    CO_TRY(co_await check_topics(cut));
    for (const auto& [id, topic] : cut.topics) {
        for (std::int32_t index = 0; const Shared<Image>& image : topic->partitions) {
            note_lost_pieces({id, index++}, *image);
        }
    }
    co_return x_findings;
}

Job<Findings> CutCheck::check_topics(const Cut& cut) {
    std::vector<WantedObject> objects;
    std::vector<WantedTier> tiered;
    collect(cut, objects, tiered);
    std::erase_if(objects, [this](const WantedObject& object) {
        return x_trusts && x_trusts(object.key, end_of_pieces(object.pieces));
    });
    x_progress->done_bytes = x_progress->total_bytes = 0;
    for (const WantedObject& object : objects) {
        x_progress->total_bytes += static_cast<std::int64_t>(object.bytes);
    }
    CO_TRY(co_await jobs::in_parallel(
        objects.size(), x_depth == Depth::sizes ? kSizesAskedAtOnce : kObjectsReadAtOnce,
        [&](std::size_t i) { return check_object(objects[i]); }));
    CO_TRY(co_await jobs::in_parallel(
        tiered.size(), x_depth == Depth::sizes ? kSizesAskedAtOnce : kObjectsReadAtOnce,
        [&](std::size_t i) { return check_tiered(tiered[i], cut.name.number); }));
    co_return x_findings;
}

// A damaged piece tells which cuts use it. Other damage does not, so the search first takes ever
// longer steps back, and then bisects.
Job<std::string> CutCheck::advice() {
    auto cuts = CO_TRY(co_await x_backup.list_kept());
    std::erase_if(cuts, [](const CutName& cut) { return !cut.is_whole; });
    std::ptrdiff_t good = -1;
    std::ptrdiff_t bad = std::ssize(cuts);
    std::ptrdiff_t step = 1;
    bool has_topic = false;
    for (int tries = 0; tries < kEarlierCutsTried && good + 1 < bad; ++tries) {
        const std::ptrdiff_t at =
            good >= 0 ? (good + bad) / 2 : std::max<std::ptrdiff_t>(bad - step, 0);
        const CutName name = cuts.begin()[at];
        const Findings findings = CO_TRY(co_await check(name));
        if (findings.count == 0) {
            good = at;
            has_topic = !x_lacks_topic;
            continue;
        }
        step = findings.spoiled_from < name.number ? 1 : 2 * step;
        bad = std::ranges::lower_bound(cuts, findings.spoiled_from, {}, &CutName::number) -
              cuts.begin();
    }
    if (good < 0) {
        co_return "No cut was found that is whole.";
    }
    co_return fmt::format("The newest cut that is whole is {}{}.", cuts.begin()[good].describe(),
                          has_topic ? "" : ", but it does not have the topic");
}

}  // namespace millrace::broker::archive
