#include "broker/tier/service/object_check.h"

#include <fmt/format.h>

#include <deque>

#include "broker/tier/service/segment_upload.h"

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kCheckedBlocksAtOnce = 4;
constexpr std::size_t kCheckedRangesInFlight = 3;

constexpr events::Kind kObjectRepaired{"tier_object_repaired", "tier", LogLevel::warning,
                                       events::Weight::audit};

// All its calls fail with not_found or malformed for a lost object, and only then.
class ObjectReader {
 public:
    ObjectReader(StoreAccess& store, SegmentPlace place)
        : x_store(store), x_place(std::move(place)) {}

    // Checks the size, and all that follows the batches.
    Job<bucket::SegmentIndex> open() {
        const bucket::RemoteSegment& segment = x_place.segment;
        const std::uint64_t size = segment.object_bytes();
        const Result<std::uint64_t> found = co_await read_size();
        if ((!found && found.error().code == Errc::too_large) || CO_TRY(found) != size) {
            co_return fail(Errc::malformed, "it has a wrong size");
        }
        const SharedBytes trailer = CO_TRY(co_await read({segment.bytes, size - segment.bytes}));
        const BytesView bytes = trailer.view();
        CO_TRY(bucket::decode_label(bytes.last(segment.label_bytes), segment.name(), size));
        CO_TRY(bucket::decode_state(bytes.subspan(segment.index_bytes, segment.state_bytes),
                                    segment.stamp));
        co_return bucket::decode_index(bytes.first(segment.index_bytes), segment);
    }

    // Checks blocks that follow each other, and returns the last one.
    Job<SharedBytes> check(std::span<const bucket::Block> blocks) {
        SharedBytes last;
        std::deque<std::pair<std::vector<bucket::Block>, Future<SharedBytes>>> in_flight;
        while (!blocks.empty() || !in_flight.empty()) {
            if (!blocks.empty() && in_flight.size() < kCheckedRangesInFlight) {
                const auto next = blocks.first(std::min(blocks.size(), kCheckedBlocksAtOnce));
                blocks = blocks.subspan(next.size());
                in_flight.emplace_back(
                    std::vector(next.begin(), next.end()),
                    read({next[0].position,
                          next.back().position + next.back().size - next[0].position}));
                continue;
            }
            const std::vector<bucket::Block> some = std::move(in_flight.front().first);
            Future<SharedBytes> oldest = std::move(in_flight.front().second);
            in_flight.pop_front();
            const SharedBytes bytes = CO_TRY(co_await oldest);
            CO_TRY(co_await x_store.check_blocks(bytes, some));
            if (in_flight.empty()) {
                last = bytes.slice(bytes.view().last(some.back().size));
            }
        }
        co_return last;
    }

 private:
    // A small object costs one request in all.
    Job<std::uint64_t> read_size() {
        if (x_place.segment.object_bytes() > bucket::kBlockBytes) {
            co_return co_await x_store.size_of(x_place.key());
        }
        x_whole = CO_TRY(co_await x_store.get(x_place.key(), bucket::kBlockBytes));
        co_return x_whole.size();
    }
    Future<SharedBytes> read(object_store::Range range) {
        if (x_whole.empty()) {
            return x_store.get_range(x_place.key(), range);
        }
        return Future<SharedBytes>(
            [&](const auto& done) { done(x_whole.slice(range.position, range.size)); });
    }

    StoreAccess& x_store;
    SegmentPlace x_place;
    SharedBytes x_whole;
};

// Damage on the disk ends the comparison, and leaves the object as the better copy.
Job<Likeness> compare_block(Catalog& catalog, SharedBytes block, CheckedRange range) {
    range.first = std::max(range.first, log::parse_batch_header(block.view())->base_offset);
    if (range.first >= range.end) {
        co_return Likeness::unknown;
    }
    const std::int64_t readable_end = CO_TRY(catalog.log())->durability().readable_end();
    const auto likeness = std::make_shared<Likeness>(Likeness::unknown);
    const auto compare = [=](log::LogView& view) -> Status {
        for (std::int64_t next = std::max(range.first, view.segments().local_start_offset());
             next < range.end && *likeness != Likeness::different;) {
            log::ReadResult read =
                TRY(view.read({next, readable_end, bucket::kBlockBytes, true, true}));
            if (read.size == 0) {
                break;
            }
            std::vector<log::BatchHeader> own;
            for (const auto& [header, position] : TRY(view.verify(read, true, SIZE_MAX))) {
                next = header.next_offset();
                if (header.base_offset < range.end) {
                    own.push_back(header);
                }
            }
            *likeness =
                bucket::contradicts(block.view(), own) ? Likeness::different : Likeness::same;
        }
        return {};
    };
    const Status compared = co_await catalog.look_up(
        {.first_offset = range.first, .last_offset = range.end - 1, .is_large = true}, compare);
    if (!compared && compared.error().code != Errc::malformed) {
        co_return fail(Errc::conflict, compared.error().message);
    }
    co_return compared ? *likeness : Likeness::unknown;
}

Job<Likeness> read_and_compare(Catalog& catalog, const bucket::RemoteSegment& segment,
                               CheckedRange range) {
    TierContext& context = catalog.context();
    const bool is_long = range.depth == Depth::all && segment.bytes > kPartBytes;
    const jobs::Turns::Turn turn =
        CO_TRY(co_await (is_long ? context.long_checks : context.checks).take());
    ObjectReader reader(context.store, catalog.place_of(segment));
    const bucket::SegmentIndex index = CO_TRY(co_await reader.open());
    const std::span blocks = std::span(index.blocks).subspan(index.block_at(range.first));
    if (blocks.empty()) {
        co_return Likeness::unknown;
    }
    range.end = std::min(range.end, segment.end_offset);
    const std::span shared = blocks.first(
        std::min(blocks.size(), index.block_at(range.end - 1) - index.block_at(range.first) + 1));
    const bool reads_all = range.depth == Depth::all ||
                           (range.depth == Depth::all_if_small && segment.bytes <= kPartBytes);
    // Once the disk has dropped the first records of an object, it cannot repair the later ones.
    if (reads_all) {
        CO_TRY(co_await reader.check(blocks.subspan(shared.size())));
    }
    SharedBytes last = CO_TRY(co_await reader.check(reads_all ? shared : shared.last(1)));
    co_return co_await compare_block(catalog, std::move(last), range);
}

// Returns false if this disk cannot make the same object.
Job<bool> upload_again(Catalog& catalog, bucket::RemoteSegment segment) {
    CO_TRY(co_await catalog.read_head());
    const log::PartitionLog& log = *CO_TRY(catalog.log());
    if (!catalog.head()->has_manifest || segment.end_offset <= catalog.head()->figures.start) {
        co_return fail(Errc::conflict, "the segment has been deleted meanwhile");
    }
    if (segment.is_cut || catalog.prefix_of(segment.stamp) != catalog.prefix() ||
        segment.base_offset < log.local_start_offset() ||
        segment.end_offset > log.durability().readable_end()) {
        co_return false;
    }
    CO_TRY(catalog.context().may_upload());
    const SegmentExport::Source source{.topic = catalog.key().id.topic,
                                       .facts = {.end_offset = segment.end_offset,
                                                 .size = segment.bytes,
                                                 .modified_millis = segment.newest_millis},
                                       .first_offset = segment.base_offset,
                                       .generation = log.generation(),
                                       .may_end_in_gap = log.cleaned_to().has_value(),
                                       .replaces = segment};
    const jobs::Turns::Turn turn = CO_TRY(co_await catalog.context().copies.take());
    const auto uploaded = co_await upload_segment(catalog, source, segment.stamp);
    if (!uploaded && uploaded.error().code == Errc::unsupported) {
        co_return false;
    }
    CO_TRY(uploaded);
    catalog.findings().has_repaired = true;
    catalog.emit(kObjectRepaired, "an object is uploaded again", catalog.place_of(segment).key(),
                 "it was missing or altered, and this disk has its records");
    co_return true;
}

Job<Likeness> secure_object(Catalog& catalog, bucket::RemoteSegment segment, CheckedRange range) {
    const Likeness found = CO_TRY(co_await compare_object(catalog, segment, range));
    if (found != Likeness::lost) {
        co_return found;
    }
    if (!CO_TRY(co_await upload_again(catalog, segment))) {
        co_return found;
    }
    co_return with_context("the store does not keep " + catalog.place_of(segment).key(),
                           co_await read_and_compare(catalog, segment, range));
}

}  // namespace

Job<Likeness> compare_object(Catalog& catalog, bucket::RemoteSegment segment, CheckedRange range) {
    Result<Likeness> found = co_await read_and_compare(catalog, segment, range);
    if (!found && found.error().code == Errc::malformed) {  // perhaps only on its way here
        found = co_await read_and_compare(catalog, segment, range);
    }
    co_return is_lost(found) ? Result<Likeness>(Likeness::lost) : found;
}

Job<SecuredRange> secure_objects(Catalog& catalog, const bucket::Lineage& lineage,
                                 CheckedRange range) {
    for (range.first = std::max(range.first, lineage.start); range.first < range.end;) {
        const bucket::RemoteSegment segment =
            CO_TRY(co_await catalog.segments_at(lineage, range.first)).segments.front();
        const Result<Likeness> found = co_await secure_object(catalog, segment, range);
        if (!found) {
            co_return SecuredRange{range.first, Likeness::unknown, fail(found.error())};
        }
        if (*found == Likeness::lost || *found == Likeness::different) {
            std::string why = fmt::format(
                "the object {} {}, so this replica keeps its records from offset {} on. Restore "
                "the object, elect this replica if it is in sync, or delete the records below {}",
                catalog.place_of(segment).key(),
                *found == Likeness::lost ? "is missing or altered" : "has other records",
                range.first, segment.end_offset);
            co_return SecuredRange{range.first, *found, fail(Errc::not_found, std::move(why)),
                                   segment.end_offset};
        }
        range.first = segment.end_offset;
    }
    co_return SecuredRange{range.end};
}

}  // namespace millrace::broker::tier
