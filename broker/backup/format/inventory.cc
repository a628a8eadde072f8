#include "broker/backup/format/inventory.h"

#include <algorithm>

namespace millrace::broker::archive {

void Inventory::add(const Keys& keys, const object_store::Object& object) {
    const std::hash<std::string_view> hash;
    Entry entry{hash(object.key), hash(object.version), object.size};
    const std::string_view name = last_part(object.key);
    if (const auto id = ObjectId::parse(name)) {
        entry.birth = id->birth;
        entry.is_metadata = object.key.starts_with(keys.metadata());
    } else if (const auto cut = CutName::parse(name)) {
        entry.birth = cut->number;
        entry.is_cut = true;
    }
    x_entries.push_back(entry);
}

const Inventory::Entry* Inventory::find(std::size_t key) const {
    const auto found = std::ranges::lower_bound(x_entries, key, {}, &Entry::key);
    return found != x_entries.end() && found->key == key ? &*found : nullptr;
}

Inventory Inventory::as_first_seen(const Inventory& before) const {
    Inventory first = *this;
    first.x_repeats_choice = true;
    for (Entry& entry : first.x_entries) {
        if (const Entry* was = before.find(entry.key)) {
            entry = *was;
            entry.is_chosen &= before.x_repeats_choice;
        }
    }
    return first;
}

bool Inventory::trusts(std::string_view key, std::uint64_t size) const {
    const Entry* entry = find(std::hash<std::string_view>()(key));
    return entry != nullptr && entry->size >= size && !entry->is_chosen;
}

void Inventory::compare(const Inventory& before, Sample& sample) {
    for (Entry& entry : x_entries) {
        const Entry* was = before.find(entry.key);
        entry.is_chosen |=
            before.x_repeats_choice && was != nullptr && was->is_chosen && was->birth < 0;
        if (was == nullptr ? entry.is_metadata
                           : was->version != entry.version || was->size != entry.size) {
            entry.is_chosen = true;
            sample.suspect_births.insert(entry.birth);
        }
    }
    for (const Entry& was : before.x_entries) {
        if (find(was.key) == nullptr) {
            sample.suspect_births.insert(was.birth);
            sample.last_vanished_cut =
                std::max(sample.last_vanished_cut, was.is_cut ? was.birth : -1);
        }
    }
}

Inventory::Sample Inventory::choose(const Inventory& before, std::optional<Place> place,
                                    std::uint64_t budget) {
    Sample sample;
    std::ranges::sort(x_entries, std::greater(), &Entry::place);
    for (std::uint64_t spent = 0; Entry & entry : x_entries) {
        sample.pass_bytes += std::max(entry.size, kRequestBytes);
        if (place && entry.place() >= *place) {
            continue;
        }
        if (spent > budget) {
            sample.reached = place;
            continue;
        }
        spent += std::max(entry.size, kRequestBytes);
        entry.is_chosen = true;
        sample.births.insert(entry.birth);
        place = entry.place();
    }
    std::ranges::sort(x_entries, {}, &Entry::key);
    compare(before, sample);
    return sample;
}

}  // namespace millrace::broker::archive
