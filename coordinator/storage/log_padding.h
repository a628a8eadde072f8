// The zeros behind the last record of a transaction log. They make syncs cheaper, because a batch
// finds its blocks allocated. They hold no data, so they give way whenever space is short.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "lib/runtime/file_system.h"

namespace millrace::coordinator::storage {

// The zeros that one call of LogPadder::pad() writes.
constexpr std::uint64_t kPaddingStepBytes = 512 << 10;
// No padding is written to a disk with less free space.
constexpr std::uint64_t kPaddingFreeBytesMin = 16 << 20;

// Whether the disk of a directory has less free space than this. False if it cannot be told.
bool has_less_space(runtime::FileSystem& files, const std::string& directory, std::uint64_t bytes);

// Writes padding through a descriptor of its own. Linux reports a lost write once for each open
// file, so with a shared descriptor the writer of the records could miss the report.
class LogPadder {
 public:
    // Writes and syncs kPaddingStepBytes zeros at a position. Returns false if space or
    // descriptors are short, or the kind of write is refused; the records of the log are safe then.
    // `is_direct` is that of the file's LogAppender, and the position is at a block boundary.
    // Errors: io_error, not_found, disk_full (of the sync).
    Result<bool> pad(runtime::FileSystem& files, const std::string& path, bool is_direct,
                     std::uint64_t from);
    void close() { x_file.reset(); }

 private:
    Status open(runtime::FileSystem& files, const std::string& path, bool is_direct);

    std::string x_path;
    std::unique_ptr<runtime::File> x_file;
};

// Cuts the trailing zeros off a log that nobody is writing to. Every record ends with a byte that
// is not zero, so no record is touched. A failure only costs space and is logged.
// Unless the caller knows where the records end, the zeros are read to find that position.
void trim_padding(runtime::FileSystem& files, const std::string& path,
                  std::optional<std::uint64_t> records_end = {});
// Applies trim_padding() to every log of a directory.
void trim_all_padding(runtime::FileSystem& files, const std::string& directory);

}  // namespace millrace::coordinator::storage
