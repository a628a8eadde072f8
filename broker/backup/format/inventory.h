// A listing of all objects of a cluster, and the choice of those that one check reads. Pure.
#pragma once

#include <set>
#include <vector>

#include "broker/backup/format/names.h"
#include "lib/object_store/store.h"

namespace millrace::broker::archive {

class Inventory {
 public:
    // What a request counts as in a budget, even for a smaller object.
    static constexpr std::uint64_t kRequestBytes = 32 << 10;

    // A pass reads all objects, from the newest to the oldest, in as many checks as it needs.
    // Its place is the birth and the hash of the last object that it has read.
    using Place = std::pair<std::int64_t, std::size_t>;
    struct Sample {
        std::optional<Place> reached = std::nullopt;  // nothing if the pass has ended
        std::set<std::int64_t> births = {};           // of the objects whose turn it is
        // Of the objects that have changed or vanished, and of new metadata.
        std::set<std::int64_t> suspect_births = {};
        std::int64_t last_vanished_cut = -1;
        std::uint64_t pass_bytes = 0;  // what a whole pass takes from the budgets
    };

    void add(const Keys& keys, const object_store::Object& object);
    // Follows the last add. It chooses all objects that have changed, and the next ones of the pass.
    Sample choose(const Inventory& before, std::optional<Place> place, std::uint64_t budget);
    // The cut may lack tiered objects that later ones need, so those that are chosen now stay so.
    void repeat_choice() { x_repeats_choice = true; }
    // For a check that has failed: its objects, in the versions that the earlier listing had.
    Inventory as_first_seen(const Inventory& before) const;
    // Whether the object is listed with at least this size, and was not chosen.
    bool trusts(std::string_view key, std::uint64_t size) const;
    std::size_t size() const { return x_entries.size(); }

 private:
    struct Entry {
        std::size_t key = 0;  // these two are hashes
        std::size_t version = 0;
        std::uint64_t size = 0;
        std::int64_t birth = -1;  // the objects of tiered storage have none
        bool is_cut = false;
        bool is_metadata = false;
        bool is_chosen = false;

        Place place() const { return {birth, key}; }
    };

    const Entry* find(std::size_t key) const;
    void compare(const Inventory& before, Sample& sample);

    std::vector<Entry> x_entries;  // sorted by key after the choice
    bool x_repeats_choice = false;
};

}  // namespace millrace::broker::archive
