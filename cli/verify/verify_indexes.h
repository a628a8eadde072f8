// Compares the three indexes of a segment with its batches. The indexes are read in step with the
// segment, so the memory does not depend on their size.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/format/batch_header.h"
#include "cli/verify/verify_segment.h"

namespace millrace::cli {

// One index file, read an entry at a time. It stops at its first fault.
class IndexReader {
 public:
    // A file that does not exist has no entries. Errors: io_error.
    static Result<IndexReader> open(runtime::FileSystem& files, std::string path,
                                    std::size_t entry_bytes);

    bool exists() const { return x_file.has_value(); }
    // The current entry. Empty at the end, after a fault, and at the zeros with which Kafka
    // preallocates an index. Errors: io_error.
    Result<BytesView> entry();
    void advance() { x_position += x_entry_bytes; }
    // Records a fault at the current entry, unless there is one already.
    void refuse(std::string_view why);
    // Refuses whatever is left in the file, except zeros. Errors: io_error.
    Status finish();
    // "path at position N: why"; empty if there is none.
    const std::string& fault() const { return x_fault; }

 private:
    std::string x_path;
    std::optional<FileWindow> x_file;
    std::size_t x_entry_bytes = 0;
    std::uint64_t x_position = 0;
    std::string x_fault;
};

// The position in a segment at which the broker begins its search for an offset, according to the
// offset index. Errors: io_error.
Result<std::uint64_t> search_start_of(runtime::FileSystem& files, const std::string& directory,
                                      std::int64_t base_offset, std::int64_t offset);

class IndexCheck {
 public:
    // Errors: io_error.
    static Result<IndexCheck> open(runtime::FileSystem& files, const std::string& directory,
                                   std::int64_t base_offset);

    // Whether the offset index or the time index is missing. The broker then rebuilds all three.
    bool is_incomplete() const { return !x_offsets.exists() || !x_times.exists(); }
    // Takes the next intact batch of the segment. aborts_records: it is a marker that aborts a
    // transaction whose records are in the log. Errors: io_error.
    Status add(const broker::log::BatchHeader& header, std::uint64_t position, bool aborts_records);
    // The first fault of each index, after the last batch. Errors: io_error.
    Result<std::vector<std::string>> finish();

 private:
    Status check_offsets(std::uint64_t batch_position);
    Status check_times(const broker::log::BatchHeader& header);
    Status check_aborted(const broker::log::BatchHeader& header, bool aborts_records);

    std::int64_t x_base_offset = 0;
    IndexReader x_offsets;
    IndexReader x_times;
    IndexReader x_aborted;
    std::int64_t x_next_offset = 0;      // the end of the batches so far
    std::int64_t x_indexed_offset = -1;  // of the last entry of the offset index
    std::int64_t x_max_timestamp = -1;   // of the batches so far
};

}  // namespace millrace::cli
