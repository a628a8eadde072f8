// Writes a journal frame by frame, as a broker leaves it in a crash.
#pragma once

#include <string>
#include <vector>

#include "broker/journal/format.h"
#include "broker/journal/journal_directory.h"
#include "lib/base/check.h"
#include "tests/support/memory_file_system.h"

namespace millrace::testing {

class WrittenJournal {
 public:
    static constexpr std::size_t kBlockBytes = broker::journal::kBlockBytes;
    static constexpr std::uint64_t kId = 0x1234abcd;

    // Marks the directory, and makes one file with room for so many small frames. The first
    // frame is empty.
    WrittenJournal(MemoryFileSystem& files, std::string directory, std::size_t frames = 8)
        : x_files(files), x_directory(std::move(directory)) {
        CHECK(broker::journal::prepare_journal(files, x_directory, kId).has_value());
        CHECK(broker::journal::activate_journal(files, x_directory).has_value());
        add_file(0, frames);
        write({});
    }

    std::string path(std::uint32_t number = 0) const {
        return runtime::join_path(runtime::parent_of(broker::journal::journal_path(x_directory)),
                                  broker::journal::file_name(number));
    }

    // The next frames go into this file. The last frame before them counts it.
    void add_file(std::uint32_t number, std::size_t frames, std::uint64_t id = kId) {
        if (number > 0) {
            x_file_count = number + 1;
            write({});
        }
        const std::size_t size = (frames + 1) * kBlockBytes;
        Bytes bytes = broker::journal::encode_file_header(
            {.journal_id = id, .number = number, .file_bytes = size});
        bytes.resize(size);
        x_files.put(path(number), bytes);
        x_number = number;
        x_position = kBlockBytes;
    }

    // Wraps around at the end of the file. Returns the position of the frame.
    std::size_t write(const std::vector<broker::journal::Entry>& entries, std::uint64_t tail = 1) {
        std::size_t size = broker::journal::kFrameHeaderBytes;
        for (const broker::journal::Entry& entry : entries) {
            size += kEntryOverheadMax + entry.topic.size() + entry.bytes.size();
        }
        size = broker::journal::round_up_to_blocks(size);
        Bytes bytes = x_files.contents(path(x_number));
        if (x_position + size > bytes.size()) {
            x_position = kBlockBytes;
        }
        bytes.resize(std::max(bytes.size(), x_position + size));
        broker::journal::encode_frame(
            kId, {.sequence = ++x_sequence, .tail = tail, .files = x_file_count}, entries,
            std::span(bytes).subspan(x_position, size));
        x_files.put(path(x_number), bytes);
        return std::exchange(x_position, x_position + size);
    }

    void flip_byte(std::size_t position, std::uint32_t number = 0) {
        Bytes bytes = x_files.contents(path(number));
        bytes.at(position) = ~bytes.at(position);
        x_files.put(path(number), bytes);
    }

 private:
    static constexpr std::size_t kEntryOverheadMax = 64;

    MemoryFileSystem& x_files;
    std::string x_directory;
    std::uint32_t x_number = 0;
    std::uint32_t x_file_count = 1;
    std::size_t x_position = 0;
    std::uint64_t x_sequence = 0;
};

}  // namespace millrace::testing
