// <base>.txnindex: the aborted transactions whose marker lies in the segment. Without one the file
// is absent, or empty to say that none is missing.
#pragma once

#include <string>
#include <vector>

#include "broker/log/files/log_file.h"

namespace millrace::broker::log {

struct AbortedEntry {
    std::int64_t producer_id = 0;
    std::int64_t first_offset = 0;
    std::int64_t last_offset = 0;         // of the abort marker
    std::int64_t last_stable_offset = 0;  // when the marker was appended
    auto operator<=>(const AbortedEntry&) const = default;
};

class TxnIndex {
 public:
    static constexpr std::size_t kEntryBytes = 34;

    // A torn last entry must be left out of the size of the file.
    TxnIndex(std::shared_ptr<LogFile> file, std::size_t count)
        : x_file(std::move(file)), x_count(count) {}

    std::size_t count() const { return x_count; }

    // Creates the file if the index has no entries. Errors: io_error, disk_full.
    Status create_if_empty();
    // Replaces the file atomically and durably. Errors: io_error, disk_full.
    Status replace(const std::vector<AbortedEntry>& entries);
    // Errors: io_error, disk_full.
    Status append(const AbortedEntry& entry);
    // Errors: io_error, malformed for an unknown version.
    Result<std::vector<AbortedEntry>> all() const { return read(0, x_count); }
    // At most so many entries from this position on. Errors: as all().
    Result<std::vector<AbortedEntry>> read(std::size_t position, std::size_t count) const;
    // The position of the first entry whose marker is at or above the offset; count() when there is none. Errors: as all().
    Result<std::size_t> position_of(std::int64_t offset) const;
    // Removes all entries and the file.
    Status reset();
    // Keeps the first entries.
    Status truncate(std::size_t keep);

    std::string path() const { return x_file->path(); }
    const std::shared_ptr<LogFile>& file() const { return x_file; }

 private:
    std::shared_ptr<LogFile> x_file;
    std::size_t x_count;
};

}  // namespace millrace::broker::log
