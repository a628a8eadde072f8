// One segment: the .log file and its three indexes. Changes go through the log's FileQueue. A copy
// shares the files, and may be searched on another thread while the original is appended to.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/format/batch_header.h"
#include "broker/log/format/log_config.h"
#include "broker/log/segment/offset_index.h"
#include "broker/log/segment/time_index.h"
#include "broker/log/segment/txn_index.h"
#include "broker/log/segment/verified_ranges.h"

namespace millrace::broker::log {

// Sizes of the files of a segment as a folder listing shows them; absent when there is no file.
struct SegmentFiles {
    std::uint64_t log_bytes = 0;
    std::int64_t modified_millis = 0;
    std::optional<std::uint64_t> offset_index_bytes = {};
    std::optional<std::uint64_t> time_index_bytes = {};
    std::optional<std::uint64_t> txn_index_bytes = {};
    bool is_missing = false;  // the .log file, whose size and time are estimates then
};

// A batch and where it starts in its segment.
struct BatchPlace {
    BatchHeader header;
    std::uint64_t position = 0;
};

// The outcome of a search: the batch, or the damage on the way to it, or neither at the end.
struct BatchSearch {
    std::optional<BatchPlace> place;
    std::optional<BatchFault> fault;
};

// A batch to append: the header as it is to be on the disk, patched by the caller, and the rest.
struct BatchPieces {
    BatchHeader header;
    BytesView first;  // the bytes that were patched; may be empty
    BytesView rest;
};

// A segment shares this with its copies. Only read threads use it.
struct SharedChecks {
    // A reader of the range that is being verified waits for the result instead of verifying too.
    runtime::Mutex verifying;
    runtime::Atomic<std::uint64_t> verifying_from = 0;
    runtime::Mutex mutex;  // for the ranges; never held during a read
    VerifiedRanges ranges;
};

class Segment {
 public:
    // Makes the files. suffix is "" or ".cleaned". Errors: already_exists, io_error, disk_full.
    static Result<std::shared_ptr<Segment>> create(FileQueue& queue, std::int64_t base_offset,
                                                   std::int64_t now_millis,
                                                   std::string suffix = "");
    // Takes over files that are there; opens none of them yet. suffix is "" or ".swap".
    static std::shared_ptr<Segment> adopt(FileQueue& queue, std::int64_t base_offset,
                                          const SegmentFiles& files, std::string suffix = "");

    std::int64_t base_offset() const { return x_base_offset; }
    std::uint64_t size() const { return x_size; }
    std::int64_t modified_millis() const { return x_modified_millis; }
    std::size_t offset_index_entries() const { return x_offset_index.file().count(); }
    std::size_t time_index_entries() const { return x_time_index.file().count(); }
    std::size_t index_bytes_in_memory() const {
        return x_offset_index.file().bytes_in_memory() + x_time_index.file().bytes_in_memory();
    }
    // Of the larger index, also when they are not loaded.
    std::uint64_t index_bytes() const;
    TxnIndex& txn_index() { return x_txn_index; }
    const TxnIndex& txn_index() const { return x_txn_index; }
    std::string path(std::string_view suffix) const;
    const std::shared_ptr<LogFile>& log_file() const { return x_log; }
    // Opens the .log file to see that it exists. Errors: malformed (damage), io_error, busy.
    Status check_file();

    // Batches in offset order. now_millis dates the file. The last three arguments are those of
    // LogFile::append. Errors: io_error, disk_full; the segment must not be used then.
    Status append(std::span<const BatchPieces> batches, std::int32_t index_interval_bytes,
                  std::int64_t now_millis, const SharedBytes& owner = {}, bool is_cached = false,
                  std::vector<SharedBytes>* appended = nullptr);

    // These two are for a segment that is built on a disk lane, and block. The first one syncs the
    // file after every 8 MiB, so that the syncs of other logs wait for no more than that.
    Status append_paced(const BatchPieces& batch, std::int32_t index_interval_bytes,
                        std::int64_t now_millis);
    Status seal_and_sync();

    // Whether the ends of the indexes are loaded, which append needs.
    bool is_appendable() const { return x_indexes_ready; }
    // Whether load_end has nothing left to do, or has failed.
    bool is_end_loaded() const;
    // Loads the ends of the indexes and the first timestamp, and changes no file. Blocks.
    // Errors: malformed (the indexes need a rebuild), not_found, io_error, busy.
    Status load_end();
    // Takes over what load_end has found in a copy. Null means that it has failed.
    void take_end(const Segment* copy);

    // A copy for a read thread, which changes no file: it rebuilds indexes in memory, and logs no
    // damage.
    std::shared_ptr<Segment> copy_for_view() const;
    // Takes over the indexes, timestamps and damage that such a copy has found. The segment may have
    // grown since, but must not have been cut. Errors: io_error, disk_full.
    Status take_findings(const Segment& copy);
    // Whether ensure_indexes has nothing to do.
    bool has_indexes() const;

    // The damage with the lowest position that was found since the file was opened.
    const std::optional<BatchFault>& damage() const { return x_damage; }
    // Records and logs damage. Returns the error for the caller: malformed, with file and position.
    Error note_damage(const BatchFault& fault);
    // For damage that lies below the log start.
    void forget_damage() { x_damage.reset(); }
    SharedChecks& checks() const { return *x_checks; }
    // The bytes at the start of the file that this process has not written.
    std::uint64_t found_bytes() const { return x_found.log_bytes; }
    bool was_missing_at_start() const { return x_found.is_missing; }
    // Whether it has left the list of segments, because it is about to be dropped.
    bool is_unlisted() const { return x_is_unlisted; }
    void unlist() { x_is_unlisted = true; }

    // The first batch whose last offset is at or above; nothing when the segment ends before.
    // Errors: malformed (damage lies on the way), io_error.
    Result<std::optional<BatchPlace>> find(std::int64_t offset);
    // The same, with damage as an outcome; it is recorded. The segment ends at end_offset.
    Result<BatchSearch> search(std::int64_t offset, std::int64_t end_offset);
    // The first batch that ends behind the position `limit`, walking on from a batch that starts
    // at `from`; or the damage before it, which is recorded.
    Result<BatchSearch> search_position(std::uint64_t from, std::uint64_t limit);
    // Walks the batches from a position on. A fault that next()
    // meets goes to note_damage, so the cursor must not outlive the segment.
    BatchCursor cursor(std::uint64_t position, std::size_t window_bytes = 64 << 10);
    // Where a search for a timestamp at or above may begin.
    Result<std::uint64_t> position_before_timestamp(std::int64_t timestamp);

    // The largest timestamp and the last offset of the batch that holds it first; {-1, -1} when unknown, as before
    // ensure_indexes.
    const TimestampOffset& largest_timestamp() const { return x_largest; }
    // Of the first batch; -1 when there is none, or when it is damaged.
    Result<std::int64_t> first_timestamp();
    // Nothing while it is not loaded.
    std::optional<std::int64_t> known_first_timestamp() const { return x_first_timestamp; }
    // Where the batch of the last index entry starts; 0 without entries.
    Result<std::uint64_t> last_indexed_position() const;
    // When the segment was made by this process; -1 for one found on the disk.
    std::int64_t created_millis() const { return x_created_millis; }

    // Loads the ends of the indexes; rebuilds them when they are missing or cannot be right. Errors: io_error, disk_full.
    Status ensure_indexes(std::int32_t index_interval_bytes);
    // Empties the indexes, to be filled by index_batch for each batch in order.
    Status reset_indexes();
    Status index_batch(const BatchPlace& place, std::int32_t index_interval_bytes);
    // Cuts the file at a position that is a batch boundary, the indexes at the offset.
    Status truncate(std::uint64_t position, std::int64_t end_offset);
    // The same in two steps. A view makes a copy that is cut, which reads and changes no file. The
    // original then takes the cut over without reading, if the copy was made of its indexes.
    Result<std::shared_ptr<Segment>> copy_cut_at(std::uint64_t position, std::int64_t end_offset,
                                                 std::int32_t index_interval_bytes);
    bool has_indexes_of(const Segment& cut) const;
    Status take_cut(const Segment& cut);
    // No more appends: writes everything, forces the last entry of the time index. Nothing is synced.
    Status seal();
    // Behind seal: what another segment needs to take the files over.
    SegmentFiles sealed_files() const;

    // Nothing was changed since a sync covered it with its indexes, or since it was found on the disk.
    bool synced() const { return x_synced; }
    void set_synced(bool synced) { x_synced = synced; }
    // The files that a sync must cover.
    std::vector<std::shared_ptr<LogFile>> files_to_sync(bool with_indexes) const;

    // Renames every file by replacing the suffix behind its name, e.g. "" by ".deleted".
    Status change_suffix(const std::string& suffix);
    // Removes every file. Those that are gone already do not matter.
    Status remove_files();

 private:
    Segment(FileQueue& queue, std::int64_t base_offset, const SegmentFiles& files,
            std::string suffix);
    std::string name(std::string_view kind) const;
    std::array<std::pair<std::string_view, LogFile*>, 4> all_files() const;
    Status rebuild_indexes(std::int32_t index_interval_bytes);
    Status load_index_ends();
    Status take_rebuilt_indexes(const Segment& copy);
    Status take_index_findings(const Segment& copy);
    void note_cut(std::uint64_t size);
    Result<bool> is_batch_of(const OffsetPosition& entry);
    Result<OffsetPosition> usable_entry(Result<OffsetPosition> entry);
    Result<BatchSearch> search_from(const OffsetPosition& start, std::int64_t offset,
                                    std::int64_t end_offset);

    std::string x_suffix;
    std::int64_t x_base_offset;
    std::shared_ptr<LogFile> x_log;
    std::uint64_t x_size = 0;  // with the bytes that are queued
    OffsetIndex x_offset_index;
    TimeIndex x_time_index;
    TxnIndex x_txn_index;
    SegmentFiles x_found;  // as adopted
    bool x_indexes_ready = false;
    bool x_has_end_failed = false;
    bool x_synced = false;
    bool x_is_unlisted = false;
    bool x_is_view = false;
    bool x_has_new_damage = false;     // a view has found it
    std::uint32_t x_index_builds = 0;  // how often the indexes were emptied
    std::uint64_t x_bytes_since_index = 0;
    TimestampOffset x_largest;
    std::optional<std::int64_t> x_first_timestamp;
    std::int64_t x_modified_millis = 0;
    std::int64_t x_created_millis = -1;
    std::optional<BatchFault> x_damage;
    std::shared_ptr<SharedChecks> x_checks = std::make_shared<SharedChecks>();
    std::int64_t x_once_indexed = -1;  // the last offset in an index that did not fit the file
};

}  // namespace millrace::broker::log
