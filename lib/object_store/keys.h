// The rules for arguments that all stores share, and the start of their messages.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lib/object_store/store.h"

namespace millrace::object_store {

// The directory in which the directory store keeps what is not yet an object. No key begins with it.
inline constexpr std::string_view kUnfinishedDirectory = ".unfinished";
inline constexpr std::size_t kKeyBytesMax = 1024;
inline constexpr std::uint32_t kPartNumberMax = 10'000;
// The limit for the unfinished reads of a store, and the same for its writes.
inline constexpr std::size_t kCallsMax = 1024;

// A key is UTF-8 without control characters, and none of its parts is empty, "." or "..".
// All errors are invalid_argument.
Status check_key(std::string_view key);
// A prefix is empty, or a key followed by a slash.
Status check_prefix(std::string_view prefix);
Status check_keys(const std::vector<std::string>& keys);
Status check_range(std::string_view key, Range range);
Status check_part(const Upload& upload, std::uint32_t number);
Status check_parts(const Upload& upload, const std::vector<Part>& parts);

std::uint64_t total_size(const std::vector<Part>& parts);
Error missing_upload();
Error short_object(Range range, std::uint64_t size);

// Returns a callback that puts "cannot ACTION URL/KEY: " before the message of an error.
std::string failed_action(std::string_view action, std::string_view url, std::string_view key);
template <class T>
Store::Done<T> explained(std::string_view action, std::string_view url, std::string_view key,
                         Store::Done<T> done) {
    return [where = failed_action(action, url, key), done = std::move(done)](
               Result<T> result) mutable { done(with_context(where, std::move(result))); };
}

}  // namespace millrace::object_store
