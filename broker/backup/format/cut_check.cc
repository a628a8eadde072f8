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
        if (!x_topic_id.is_zero() && id != x_topic_id && topic->name != kafka::kTransactionTopic) {
            continue;
        }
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

Job<> CutCheck::read_object(const WantedObject& object) {
    bucket::StoreAccess& store = x_backup.store();
    const std::uint64_t needed = end_of_pieces(object.pieces);
    if (x_depth == Depth::sizes) {
        const std::uint64_t size = CO_TRY(co_await Future<std::uint64_t>(
            [&](const auto& done) { store.store().size_of(object.key, done); }));
        co_return size < needed ? wrong_size(object.key, size, needed) : Status();
    }
    const SharedBytes bytes = CO_TRY(co_await store.get(object.key, kObjectBytesMax));
    if (bytes.size() < needed) {
        co_return wrong_size(object.key, bytes.size(), needed);
    }
    auto checked =
        store.compute<void>([bytes, pieces = object.pieces, depth = x_depth]() -> Status {
            for (const Piece& piece : pieces) {
                TRY(check_piece(piece, bytes.view().subspan(piece.position, piece.size)));
            }
            if (depth == Depth::everything && pieces.front().is_shared) {
                TRY(read_pack_index(bytes.view(), object_of(pieces.front())));
            }
            return {};
        });
    co_return about_object(object.key, co_await checked);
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
    }
    co_return note(read, id.birth);
}

Job<> CutCheck::check_segment(const TieredPart& part, bucket::RemoteSegment segment) {
    const bucket::SegmentIndex index = CO_TRY(co_await part.read_index(segment));
    for (std::span<const bucket::Block> blocks = index.blocks; !blocks.empty();) {
        const SharedBytes bytes = CO_TRY(co_await part.read_blocks(segment, blocks));
        x_progress->done_bytes += static_cast<std::int64_t>(bytes.size());
    }
    CO_TRY(co_await check_state(part, segment));
    x_intact_segments.insert(segment.stamp);
    co_return {};
}

Job<> CutCheck::check_state(const TieredPart& part, bucket::RemoteSegment segment) {
    const std::string key = part.key_of(segment);
    const SharedBytes state = CO_TRY(co_await x_backup.store().get_range(
        key, {segment.bytes + segment.index_bytes, segment.state_bytes}));
    CO_TRY(about_object(key, bucket::decode_state(state.view(), segment.stamp)));
    co_return {};
}

Job<> CutCheck::check_tiered(WantedTier wanted, std::int64_t spoiled_from) {
    const Image& image = *wanted.image;
    const auto part = co_await TieredPart::read(x_backup, wanted.id, image.tier);
    if (!part) {
        co_return note(fail(part.error()), spoiled_from);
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
            (void)note(fail(Errc::not_found, "the object " + key + " is missing"), spoiled_from);
        } else if (found->second != segment.object_bytes()) {
            (void)note(wrong_size(key, found->second, segment.object_bytes()), spoiled_from);
        } else if (segment.end_offset == adopted_end) {
            CO_TRY(note(co_await check_state(*part, segment), spoiled_from));
        } else if (x_depth != Depth::sizes && segment.end_offset > adopted_end &&
                   !x_intact_segments.contains(segment.stamp)) {
            x_progress->total_bytes += static_cast<std::int64_t>(segment.bytes);
            unread.push_back(segment);
        }
    }
    for (const bucket::RemoteSegment& segment : unread) {
        CO_TRY(note(co_await check_segment(*part, segment), spoiled_from));
    }
    co_return {};
}

Job<Findings> CutCheck::check(CutName name) {
    x_findings = {};
    const auto cut = co_await x_backup.load_without_purged(name);
    if (!cut) {
        CO_TRY(note(fail(cut.error()), name.number));
        co_return x_findings;
    }
    x_lacks_topic = !x_topic_id.is_zero() && !cut->topics.contains(x_topic_id);
    if (x_topic_id.is_zero()) {
        const auto metadata = co_await x_backup.read_metadata(cut->metadata());
        CO_TRY(note(metadata ? Status() : fail(metadata.error()), cut->metadata().birth));
        if (!metadata) {
            x_progress->damaged.insert(cut->metadata());
        }
    }
    std::vector<WantedObject> objects;
    std::vector<WantedTier> tiered;
    collect(*cut, objects, tiered);
    x_progress->done_bytes = x_progress->total_bytes = 0;
    for (const WantedObject& object : objects) {
        x_progress->total_bytes += static_cast<std::int64_t>(object.bytes);
    }
    CO_TRY(co_await jobs::in_parallel(
        objects.size(), x_depth == Depth::sizes ? kSizesAskedAtOnce : kObjectsReadAtOnce,
        [&](std::size_t i) { return check_object(objects[i]); }));
    CO_TRY(co_await jobs::in_parallel(
        tiered.size(), x_depth == Depth::sizes ? kSizesAskedAtOnce : kObjectsReadAtOnce,
        [&](std::size_t i) { return check_tiered(tiered[i], name.number); }));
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
