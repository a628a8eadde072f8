// Random access to the batches of a segment file that may be damaged, in bounded memory: no
// length in the file is trusted before the checksum of its batch has matched.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/log/format/batch_header.h"
#include "lib/runtime/file_system.h"

namespace millrace::cli {

// A file that is read through a buffer. Errors of all calls: io_error.
class FileWindow {
 public:
    // Errors: not_found, io_error.
    static Result<FileWindow> open(runtime::FileSystem& files, const std::string& path);

    // The bytes at a position, fewer only at the end of the file. Valid until the next call.
    Result<BytesView> read(std::uint64_t position, std::size_t count);
    std::uint64_t size() const { return x_size; }

 private:
    std::unique_ptr<runtime::File> x_file;
    std::uint64_t x_size = 0;
    Bytes x_buffer;
    std::uint64_t x_buffer_position = 0;
};

bool is_zeros(BytesView bytes);

enum class BatchState { intact, no_header, cut_short, wrong_checksum };

struct ProbedBatch {
    BatchState state = BatchState::no_header;
    broker::log::BatchHeader header;  // not set with no_header
};

// What stands at a position of a segment.
Result<ProbedBatch> probe_batch(FileWindow& segment, std::uint64_t position);

// The position of the first intact batch behind a position whose offsets lie in [first, end).
Result<std::optional<std::uint64_t>> find_intact_batch(FileWindow& segment, std::uint64_t behind,
                                                       std::int64_t first, std::int64_t end);

// Whether a batch that is not intact looks like an interrupted write: the file ends within it, or
// one of its sectors was never written and reads as zeros.
Result<bool> looks_unfinished(FileWindow& segment, std::uint64_t position,
                              const ProbedBatch& batch);

}  // namespace millrace::cli
