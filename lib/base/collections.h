// Looks things up in containers, and makes one container from another.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <vector>

namespace millrace {

// Returns a pointer to the value under `key`, or null.
template <class Map, class Key = typename Map::key_type>
auto* find_value(Map& map, const Key& key) {
    const auto found = map.find(key);
    return found == map.end() ? nullptr : &found->second;
}

// These return a copy of the value under `key`.
template <class Map, class Key = typename Map::key_type, class Value = typename Map::mapped_type>
std::optional<Value> optional_value(const Map& map, const Key& key) {
    const Value* const value = find_value(map, key);
    return value == nullptr ? std::nullopt : std::optional<Value>(*value);
}
template <class Map, class Key = typename Map::key_type>
auto value_or(const Map& map, const Key& key, const typename Map::mapped_type& otherwise) {
    const auto* const value = find_value(map, key);
    return value == nullptr ? otherwise : *value;
}

// Returns a pointer to the first item whose `field` equals `value`, or null.
template <class Range, class Value, class Field>
auto* find_by(Range& items, const Value& value, Field field) {
    const auto found = std::ranges::find(items, value, field);
    return found == items.end() ? nullptr : &*found;
}

// These make a T from each item, or from what `project` gives for it: a member or a function.
template <class T, class Range, class Project = std::identity>
std::vector<T> to_vector(Range&& items, Project project = {}) {
    std::vector<T> all;
    all.reserve(items.size());
    for (auto&& item : items) {
        all.emplace_back(std::invoke(project, item));
    }
    return all;
}
template <class T, class Range, class Project = std::identity>
std::set<T> to_set(Range&& items, Project project = {}) {
    std::set<T> all;
    for (auto&& item : items) {
        all.emplace(std::invoke(project, item));
    }
    return all;
}

// The sum of the sizes of all items.
template <class Range>
std::size_t total_size(const Range& items) {
    std::size_t size = 0;
    for (const auto& item : items) {
        size += item.size();
    }
    return size;
}

template <class Map>
auto key_vector(const Map& map) {
    return to_vector<typename Map::key_type>(map, &Map::value_type::first);
}
template <class Map>
auto key_set(const Map& map) {
    return to_set<typename Map::key_type>(map, &Map::value_type::first);
}

}  // namespace millrace
