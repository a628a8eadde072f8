// Entries of one fixed size in a file, in ascending order. The last ones stay in memory until a block is full or the file is
// sealed: an index is rebuilt after a crash, so it need not reach the disk early.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "broker/log/files/log_file.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"

namespace millrace::broker::log {

class IndexFile {
 public:
    IndexFile(std::shared_ptr<LogFile> file, std::size_t entry_bytes);

    // Takes over a file of file_bytes bytes. Errors: malformed when that is not a multiple of an entry.
    Status adopt(std::uint64_t file_bytes);
    // Starts empty; the file is made, or emptied. Errors: io_error, disk_full.
    Status reset();

    std::size_t count() const { return x_stored + x_tail.size() / x_entry_bytes; }
    std::size_t bytes_in_memory() const { return x_tail.size(); }
    // Errors: io_error, disk_full.
    Status append(BytesView entry);
    // Copies entry number `at`. Errors: io_error, malformed when the file is shorter than it was.
    Result<Bytes> entry(std::size_t at) const;
    // How many entries at the front satisfy the predicate, which holds for a first part and then no more.
    Result<std::size_t> count_while(const std::function<bool(BytesView)>& holds) const;
    // Whether an entry and the two next to it are in order. One that is not is damaged.
    Result<bool> is_in_order(std::size_t at,
                             const std::function<bool(BytesView, BytesView)>& precedes) const;
    // A search has found the file damaged, and it is to be built again.
    bool is_damaged() const { return x_is_damaged; }
    void set_damaged() { x_is_damaged = true; }
    // A detached index reads its file but never changes it: new entries stay in memory.
    void set_detached(bool is_detached) { x_is_detached = is_detached; }
    // Replaces the file by the entries of a detached index that was reset and filled.
    Status take_entries(const IndexFile& rebuilt);
    // Keeps the first `count` entries.
    Status truncate(std::size_t count);
    // Keeps as many entries as a detached copy that was truncated, and learns the last one from it.
    Status take_cut(const IndexFile& cut);
    // Writes what is in memory; the file then has exactly count() entries. Errors: io_error, disk_full.
    Status write_tail();

    std::string path() const { return x_file->path(); }
    const std::shared_ptr<LogFile>& file() const { return x_file; }

 private:
    // Copies the entries [first, end). Errors: those of entry.
    Result<Bytes> entries(std::size_t first, std::size_t end) const;

    std::shared_ptr<LogFile> x_file;
    std::size_t x_entry_bytes;
    std::size_t x_stored = 0;  // entries in the file
    Bytes x_tail;              // at most kTailBytesMax, unless the index is detached
    mutable Bytes x_last;      // the last entry, once known: an append compares with it
    mutable bool x_is_damaged = false;
    bool x_is_detached = false;
};

// What the offset index and the time index share. Stored offsets are relative to the segment.
template <class Entry, std::size_t kBytes>
class SparseIndex {
 public:
    static constexpr std::size_t kEntryBytes = kBytes;

    SparseIndex(std::shared_ptr<LogFile> file, std::int64_t base_offset)
        : x_file(std::move(file), kEntryBytes), x_base_offset(base_offset) {}

    IndexFile& file() { return x_file; }
    const IndexFile& file() const { return x_file; }
    Result<std::optional<Entry>> last() const {
        if (x_file.count() == 0) {
            return std::nullopt;
        }
        return decode(TRY(x_file.entry(x_file.count() - 1)));
    }
    // Drops entries of offsets at or above.
    Status truncate_to(std::int64_t offset) {
        const auto stays = [&](BytesView entry) { return decode(entry).offset < offset; };
        return x_file.truncate(TRY(x_file.count_while(stays)));
    }

 protected:
    Entry decode(BytesView entry) const { return Entry::decode(entry, x_base_offset); }
    // The last entry for which the predicate holds. Without one, or if it is out of order, the result
    // is `start`: a walk from the start of the segment is slow, and right whatever the index says.
    Result<Entry> last_where(auto holds, const Entry& start) const {
        const std::size_t count =
            TRY(x_file.count_while([&](BytesView entry) { return holds(decode(entry)); }));
        const auto precedes = [this](BytesView a, BytesView b) {
            return decode(a).precedes(decode(b));
        };
        if (count == 0 || !TRY(x_file.is_in_order(count - 1, precedes))) {
            return start;
        }
        return decode(TRY(x_file.entry(count - 1)));
    }

    IndexFile x_file;
    std::int64_t x_base_offset;
};

}  // namespace millrace::broker::log
