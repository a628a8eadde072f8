// Requests that name one thing many times: a short one must not be worth a thousand large answers.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace millrace::broker::api {

// The partitions that a request has named so far, by topic. A topic may have several entries.
using NamedPartitions = std::map<std::string, std::set<std::int32_t>>;

// Removes the values that are in `seen`, and adds the others to it.
template <class T>
void drop_named_before(std::vector<T>& values, std::set<T>& seen) {
    std::erase_if(values, [&](const T& value) { return !seen.insert(value).second; });
}

// Keeps the first of equal values, in their order.
template <class T>
void keep_distinct(std::vector<T>& values) {
    std::set<T> seen;
    drop_named_before(values, seen);
}

}  // namespace millrace::broker::api
