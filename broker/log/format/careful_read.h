// Reads of files that may be missing or have unreadable blocks. All calls block.
#pragma once

#include <optional>
#include <string>

#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

// The kernel reads a page completely or not at all.
inline constexpr std::uint64_t kReadPageBytes = 4096;

// Whether the storage has failed a read, and not the permissions.
inline bool is_failed_read(const Error& error) {
    return error.code == Errc::io_error && !error.is_denied;
}

// Whether the error of a LogFile means that it is missing or unreadable, which harms no other file.
inline bool is_damage(const Error& error) {
    return error.code == Errc::not_found || error.code == Errc::malformed;
}

struct ReadablePart {
    std::size_t size = 0;
    std::optional<Error> damage = std::nullopt;  // directly behind that many bytes
};
// Fills the buffer up to the first unreadable page. Damage is no error.
Result<ReadablePart> read_up_to_damage(runtime::File& file, std::uint64_t position,
                                       std::span<std::byte> buffer);
// Puts zeros in the place of unreadable pages. Returns fewer bytes only at the end of the file.
Result<std::size_t> read_past_damage(runtime::File& file, std::uint64_t position,
                                     std::span<std::byte> buffer);

// For a small file that a log can write again. It counts as empty if two reads of it fail.
Result<Bytes> read_replaceable_file(runtime::FileSystem& files, const std::string& path,
                                    std::uint64_t bytes_max);

}  // namespace millrace::broker::log
