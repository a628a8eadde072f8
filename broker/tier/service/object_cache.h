// What has been read from the bucket and verified, within a bound of memory. Readers of the same
// thing share one request. Errors name the object.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>

#include "broker/settings/broker_settings.h"
#include "broker/tier/format/segment_index.h"
#include "broker/tier/format/store_access.h"
#include "lib/jobs/turns.h"

namespace millrace::broker::tier {

using bucket::off_the_loop;
using bucket::StoreAccess;
using jobs::Future;
using jobs::Job;

template <class T>
using Shared = std::shared_ptr<const T>;

// A segment, and the prefix of its partition.
struct SegmentPlace {
    std::string prefix;
    bucket::RemoteSegment segment;

    std::string key() const { return bucket::key_of(prefix, segment.name()); }
};

class ObjectCache {
 public:
    ObjectCache(runtime::Loop& loop, StoreAccess& store, const settings::TierSettings& settings);

    Job<Shared<bucket::Manifest>> manifest(const std::string& prefix, bucket::Stamp stamp);
    Job<Shared<bucket::RemoteSegments>> page(const std::string& prefix, bucket::Stamp stamp);
    Job<Shared<bucket::SegmentIndex>> index(SegmentPlace place);
    Job<SharedBytes> block(SegmentPlace place, bucket::Block block);
    // The producer snapshot at the end of a segment. It is not kept.
    Job<Bytes> state(SegmentPlace place);

    // These two return what is here, or else begin to read it and return null.
    Shared<bucket::RemoteSegments> page_ahead(const std::string& prefix,
                                              const bucket::Stamp& stamp);
    Shared<bucket::SegmentIndex> index_ahead(const SegmentPlace& place);
    // Begins to read the first of the blocks unless it is here, and some more in the same request.
    void read_ahead(const SegmentPlace& place, std::span<const bucket::Block> blocks);
    bool has(const bucket::RemoteSegment& segment, const bucket::Block& block) const;
    // Whether the block is here or on its way, or fits without pushing out what readers still need.
    bool admits(const bucket::RemoteSegment& segment, const bucket::Block& block) const;
    // A reader has passed the block, so it goes first.
    void release(const bucket::Stamp& stamp, const bucket::Block& block);
    std::uint64_t ahead_bytes_max() const { return x_settings.cache_bytes / 2; }
    std::uint64_t bytes() const { return x_kept_bytes + x_loading_bytes; }

 private:
    struct Key {
        bucket::Stamp stamp;
        std::uint64_t position = 0;

        auto operator<=>(const Key&) const = default;
    };
    struct Item {
        Shared<void> value;
        std::uint64_t bytes = 0;
    };
    using Items = std::vector<Item>;
    struct Entry {
        Item item = {};  // without a value while it is loaded
        std::vector<std::function<void(Result<Shared<void>>)>> waiting = {};
        std::list<Key>::iterator age = {};
        Instant needed_until = {};
    };

    template <class T>
    Job<Items> load_list(std::string prefix, bucket::ObjectName name,
                         Result<T> (*decode)(BytesView, const bucket::Stamp&));
    Job<Items> load_index(SegmentPlace place);
    Job<Items> load_blocks(SegmentPlace place, std::vector<bucket::Block> blocks);
    Job<Items> in_turn(Job<Items> load);
    void begin(const std::vector<Key>& keys, std::uint64_t bytes, Job<Items> load);
    void end(const std::vector<Key>& keys, const Result<Items>& items);
    template <class T>
    Job<Shared<T>> obtain(Key key, std::uint64_t bytes, Job<Items> load);
    Shared<void> find_or_begin(const Key& key, std::uint64_t bytes, Job<Items> load);
    Shared<void> touch(Entry& entry);
    bool has_room(std::uint64_t bytes) const;
    void make_room();

    runtime::Loop& x_loop;
    StoreAccess& x_store;
    const settings::TierSettings& x_settings;
    jobs::Turns x_turns;
    jobs::Pace x_pace;
    std::map<Key, Entry> x_entries;
    std::list<Key> x_by_age;  // of the loaded entries; the first one goes first
    std::uint64_t x_kept_bytes = 0;
    std::uint64_t x_loading_bytes = 0;
    jobs::Jobs x_loads;
};

}  // namespace millrace::broker::tier
