#include "broker/tier/service/read_ahead.h"

#include <algorithm>

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kReadersKeptMax = 16;
constexpr Duration kReaderRest = 5s;
constexpr std::uint64_t kWindowGrowth = 4;  // bytes ahead for each byte that was read in order
constexpr std::size_t kSegmentsAheadMax = 16;

}  // namespace

void ReadAhead::note_read(const LogInBucket& log, std::int64_t first_offset,
                          std::int64_t end_offset, std::uint64_t bytes) {
    // A queue goes on within its last read, and a consumer at its end.
    const auto known = std::ranges::find_if(x_readers, [&](const Reader& reader) {
        return first_offset > reader.first_offset && first_offset <= reader.end_offset;
    });
    Reader reader{++x_catalog.context().reader_number, first_offset, end_offset};
    if (known != x_readers.end()) {
        reader.number = known->number;
        reader.window_bytes =
            std::min(known->window_bytes + kWindowGrowth * bytes, share_of(reader));
        x_readers.erase(known);
    } else if (x_readers.size() == kReadersKeptMax) {
        x_readers.erase(x_readers.begin());
    }
    x_readers.push_back(reader);
    read_from(log, end_offset, reader.window_bytes);
}

// The readers of all partitions share the room for reading ahead.
std::uint64_t ReadAhead::share_of(const Reader& reader) {
    TierContext& context = x_catalog.context();
    const Instant now = context.now();
    std::erase_if(context.readers,
                  [now](const auto& other) { return now - other.second > kReaderRest; });
    context.readers[reader.number] = now;
    return context.cache.ahead_bytes_max() / context.readers.size();
}

void ReadAhead::read_from(const LogInBucket& log, std::int64_t offset, std::uint64_t window_bytes) {
    ObjectCache& cache = x_catalog.context().cache;
    const auto own = x_catalog.log();
    const std::int64_t end = own ? std::min(log.end, (*own)->local_start_offset()) : 0;
    std::uint64_t ahead = 0;
    for (std::size_t count = 0; count < kSegmentsAheadMax && offset < end && ahead < window_bytes;
         ++count) {
        const bucket::PageEntry* page = bucket::page_at(*log.lineage, offset);
        const auto stored =
            page ? cache.page_ahead(x_catalog.prefix_of(page->stamp), page->stamp) : nullptr;
        if (page != nullptr && stored == nullptr) {
            return;
        }
        const auto segments = bucket::segments_from(stored ? *stored : log.lineage->recent, offset);
        if (segments.empty()) {
            return;
        }
        const SegmentPlace place = x_catalog.place_of(segments.front());
        const auto index = cache.index_ahead(place);
        ahead += index ? 0 : place.segment.bytes;
        auto blocks = index ? std::span(index->blocks).subspan(index->block_at(offset))
                            : std::span<const bucket::Block>();
        for (; !blocks.empty() && ahead + blocks.front().size <= window_bytes;
             blocks = blocks.subspan(1)) {
            cache.read_ahead(place, blocks);
            ahead += blocks.front().size;
        }
        offset = blocks.empty() ? place.segment.end_offset : end;
    }
}

}  // namespace millrace::broker::tier
