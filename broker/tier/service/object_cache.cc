#include "broker/tier/service/object_cache.h"

#include <fmt/format.h>

namespace millrace::broker::tier {
namespace {

constexpr std::size_t kLoadsAtOnce = 32;
constexpr std::size_t kLoadsMax = 4096;  // with those that wait
constexpr std::uint64_t kRequestBytesMax = 4 << 20;
constexpr std::uint64_t kEntryBytes = 256;  // what the cache itself needs for one
constexpr std::uint64_t kListBytesUsual = 32 << 10;
// So long after its last use, a reader is expected to come back for the rest of a block.
constexpr Duration kEntryNeededFor = 10s;

using bucket::about_object;

}  // namespace

ObjectCache::ObjectCache(runtime::Loop& loop, StoreAccess& store,
                         const settings::TierSettings& settings)
    : x_loop(loop),
      x_store(store),
      x_settings(settings),
      x_turns(loop, kLoadsAtOnce),
      x_pace(loop) {}

template <class T>
Job<ObjectCache::Items> ObjectCache::load_list(std::string prefix, bucket::ObjectName name,
                                               Result<T> (*decode)(BytesView,
                                                                   const bucket::Stamp&)) {
    const std::string key = bucket::key_of(prefix, name);
    const SharedBytes bytes = CO_TRY(co_await x_store.get(key, bucket::kManifestBytesMax));
    T decoded = CO_TRY(about_object(key, decode(bytes.view(), name.stamp)));
    co_return Items{{std::make_shared<T>(std::move(decoded)), 2 * bytes.size()}};
}

Job<ObjectCache::Items> ObjectCache::load_index(SegmentPlace place) {
    const bucket::RemoteSegment& segment = place.segment;
    const std::string key = place.key();
    const SharedBytes bytes =
        CO_TRY(co_await x_store.get_range(key, {segment.bytes, segment.index_bytes}));
    auto decoded = CO_TRY(about_object(key, bucket::decode_index(bytes.view(), segment)));
    co_return Items{{std::make_shared<bucket::SegmentIndex>(std::move(decoded)), 2 * bytes.size()}};
}

Job<ObjectCache::Items> ObjectCache::load_blocks(SegmentPlace place,
                                                 std::vector<bucket::Block> blocks) {
    const std::uint64_t first = blocks.front().position;
    const std::uint64_t size = blocks.back().position + blocks.back().size - first;
    const std::string key = place.key();
    CO_TRY(co_await x_pace.admit(size, x_settings.fetch_rate));
    const SharedBytes bytes = CO_TRY(co_await x_store.get_range(key, {first, size}));
    // Damage in a later block must not keep a reader from the earlier ones.
    auto checked = x_store.compute<Items>([bytes, blocks, first]() -> Result<Items> {
        Items items;
        for (const bucket::Block& block : blocks) {
            const SharedBytes slice = bytes.slice(block.position - first, block.size);
            if (Status intact = bucket::check_block(block, slice.view()); !intact) {
                return items.empty() ? Result<Items>(fail(intact.error())) : items;
            }
            const std::uint64_t share = bytes.pinned_bytes() * block.size / bytes.size();
            items.push_back({std::make_shared<SharedBytes>(slice), share});
        }
        return items;
    });
    co_return about_object(key, co_await checked);
}

Job<Bytes> ObjectCache::state(SegmentPlace place) {
    const jobs::Turns::Turn turn = CO_TRY(co_await x_turns.take());
    co_return co_await x_store.read_state(place.key(), place.segment);
}

Job<ObjectCache::Items> ObjectCache::in_turn(Job<Items> load) {
    const jobs::Turns::Turn turn = CO_TRY(co_await x_turns.take());
    co_return co_await load;
}

void ObjectCache::begin(const std::vector<Key>& keys, std::uint64_t bytes, Job<Items> load) {
    for (const Key& key : keys) {
        x_entries.try_emplace(key);
    }
    x_loading_bytes += bytes;
    make_room();
    x_loads.start(in_turn(std::move(load)), [this, keys, bytes](const Result<Items>& items) {
        x_loading_bytes -= bytes;
        end(keys, items);
    });
}

// Those that wait go on at once and may use the cache, so they are told last.
void ObjectCache::end(const std::vector<Key>& keys, const Result<Items>& items) {
    std::vector<runtime::Task> answers;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        Entry& entry = x_entries.at(keys[i]);
        const Result<Shared<void>> outcome =
            !items              ? fail(items.error())
            : i < items->size() ? Result<Shared<void>>((*items)[i].value)
                                : fail(Errc::conflict, "an earlier block is damaged");
        for (auto& tell : std::exchange(entry.waiting, {})) {
            answers.emplace_back([tell = std::move(tell), outcome] { tell(outcome); });
        }
        if (!outcome) {
            x_entries.erase(keys[i]);
            continue;
        }
        entry.item = {*outcome, (*items)[i].bytes + kEntryBytes};
        entry.age = x_by_age.insert(x_by_age.end(), keys[i]);
        entry.needed_until = x_loop.now() + kEntryNeededFor;
        x_kept_bytes += entry.item.bytes;
    }
    make_room();
    for (runtime::Task& answer : answers) {
        answer();
    }
}

// An eighth of the cache is left for indexes, and for the reads that cannot be put off.
bool ObjectCache::has_room(std::uint64_t bytes) const {
    const std::uint64_t limit = x_settings.cache_bytes - x_settings.cache_bytes / 8;
    std::uint64_t needed = x_kept_bytes + x_loading_bytes + bytes;
    for (auto key = x_by_age.begin(); key != x_by_age.end() && needed > limit; ++key) {
        const Entry& entry = x_entries.at(*key);
        if (entry.needed_until > x_loop.now()) {
            break;
        }
        needed -= entry.item.bytes;
    }
    return needed <= limit;
}

bool ObjectCache::admits(const bucket::RemoteSegment& segment, const bucket::Block& block) const {
    return x_entries.contains({segment.stamp, block.position}) || has_room(block.size);
}

// Loads that wait for their turn have no memory yet, so they push out at most half of the cache.
void ObjectCache::make_room() {
    const std::uint64_t room =
        x_settings.cache_bytes - std::min(x_loading_bytes, ahead_bytes_max());
    while (x_kept_bytes > room) {
        x_kept_bytes -= x_entries.extract(x_by_age.front()).mapped().item.bytes;
        x_by_age.pop_front();
    }
}

Shared<void> ObjectCache::touch(Entry& entry) {
    if (entry.item.value != nullptr) {
        x_by_age.splice(x_by_age.end(), x_by_age, entry.age);
        entry.needed_until = x_loop.now() + kEntryNeededFor;
    }
    return entry.item.value;
}

Shared<void> ObjectCache::find_or_begin(const Key& key, std::uint64_t bytes, Job<Items> load) {
    if (const auto found = x_entries.find(key); found != x_entries.end()) {
        return touch(found->second);
    }
    if (x_loads.size() < kLoadsMax) {
        begin({key}, bytes, std::move(load));
    }
    return nullptr;
}

template <class T>
Job<Shared<T>> ObjectCache::obtain(Key key, std::uint64_t bytes, Job<Items> load) {
    Shared<void> value = find_or_begin(key, bytes, std::move(load));
    if (value == nullptr) {
        const auto loading = x_entries.find(key);
        if (loading == x_entries.end()) {
            co_return fail(Errc::busy, "too many reads are waiting for the bucket");
        }
        value = CO_TRY(co_await Future<Shared<void>>(
            [&](const auto& done) { loading->second.waiting.emplace_back(done); }));
    }
    co_return std::static_pointer_cast<const T>(value);
}

Job<Shared<bucket::Manifest>> ObjectCache::manifest(const std::string& prefix,
                                                    bucket::Stamp stamp) {
    return obtain<bucket::Manifest>(
        {stamp}, kListBytesUsual,
        load_list(prefix, {bucket::ObjectKind::manifest, stamp}, bucket::decode_manifest));
}

Job<Shared<bucket::RemoteSegments>> ObjectCache::page(const std::string& prefix,
                                                      bucket::Stamp stamp) {
    return obtain<bucket::RemoteSegments>(
        {stamp}, kListBytesUsual,
        load_list(prefix, {bucket::ObjectKind::page, stamp}, bucket::decode_page));
}

Job<Shared<bucket::SegmentIndex>> ObjectCache::index(SegmentPlace place) {
    const Key key{place.segment.stamp, place.segment.bytes};
    const std::uint64_t bytes = place.segment.index_bytes;
    return obtain<bucket::SegmentIndex>(key, bytes, load_index(std::move(place)));
}

Job<SharedBytes> ObjectCache::block(SegmentPlace place, bucket::Block block) {
    const Key key{place.segment.stamp, block.position};
    auto bytes = co_await obtain<SharedBytes>(key, block.size, load_blocks(place, {block}));
    if (!bytes && bytes.error().code == Errc::conflict) {
        bytes = co_await obtain<SharedBytes>(key, block.size, load_blocks(place, {block}));
    }
    co_return *CO_TRY(std::move(bytes));
}

Shared<bucket::RemoteSegments> ObjectCache::page_ahead(const std::string& prefix,
                                                       const bucket::Stamp& stamp) {
    return std::static_pointer_cast<const bucket::RemoteSegments>(
        find_or_begin({stamp}, kListBytesUsual,
                      load_list(prefix, {bucket::ObjectKind::page, stamp}, bucket::decode_page)));
}

Shared<bucket::SegmentIndex> ObjectCache::index_ahead(const SegmentPlace& place) {
    return std::static_pointer_cast<const bucket::SegmentIndex>(find_or_begin(
        {place.segment.stamp, place.segment.bytes}, place.segment.index_bytes, load_index(place)));
}

void ObjectCache::read_ahead(const SegmentPlace& place, std::span<const bucket::Block> blocks) {
    const std::uint64_t bytes_max = std::min(kRequestBytesMax, ahead_bytes_max() / 4);
    std::vector<Key> keys;
    std::uint64_t bytes = 0;
    for (const bucket::Block& block : blocks) {
        const Key key{place.segment.stamp, block.position};
        if (x_entries.contains(key) || (bytes > 0 && bytes + block.size > bytes_max)) {
            break;
        }
        keys.push_back(key);
        bytes += block.size;
    }
    if (!keys.empty() && x_loading_bytes + bytes <= ahead_bytes_max() &&
        x_loads.size() < kLoadsAtOnce && has_room(bytes)) {
        const auto wanted = blocks.first(keys.size());
        begin(keys, bytes, load_blocks(place, {wanted.begin(), wanted.end()}));
    }
}

bool ObjectCache::has(const bucket::RemoteSegment& segment, const bucket::Block& block) const {
    const auto found = x_entries.find({segment.stamp, block.position});
    return found != x_entries.end() && found->second.item.value != nullptr;
}

void ObjectCache::release(const bucket::Stamp& stamp, const bucket::Block& block) {
    const auto found = x_entries.find({stamp, block.position});
    if (found != x_entries.end() && found->second.item.value != nullptr) {
        x_by_age.splice(x_by_age.begin(), x_by_age, found->second.age);
        found->second.needed_until = {};
    }
}

}  // namespace millrace::broker::tier
