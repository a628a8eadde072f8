// One file of a running journal. All functions block.
#pragma once

#include <memory>
#include <string>

#include "broker/journal/format.h"
#include "lib/runtime/direct_files.h"

namespace millrace::broker::journal {

class JournalFile {
 public:
    JournalFile(std::unique_ptr<runtime::File> file, bool is_direct)
        : x_file(std::move(file)), x_is_direct(is_direct) {}

    // The frame is durable when this returns. It lies in a runtime::AlignedBuffer.
    Status write(std::uint64_t position, BytesView frame);
    // False where the file system refuses O_DIRECT. Each write is then followed by fdatasync.
    bool is_direct() const { return x_is_direct; }

 private:
    std::unique_ptr<runtime::File> x_file;
    bool x_is_direct;
};

// A file is written once before it joins the journal, so that later writes allocate nothing and
// change no metadata. The first file gets an empty first frame, so a journal without frames is a
// damaged one. Errors: busy (no file descriptor can be spared), and those of the disk.
class NewFile {
 public:
    // A frame that is written meanwhile waits for at most so many zeros.
    static constexpr std::uint64_t kPieceBytes = 256 << 10;

    NewFile(runtime::FileSystem& files, const std::string& directory, const FileHeader& header);

    // Writes the file up to this position, and syncs it if it is complete. The journal's directory
    // exists. After an error the file is empty, and this object is of no further use.
    Status fill(std::uint64_t end);
    // Gives the complete file its name, durably.
    Result<JournalFile> finish();

 private:
    Status fill_either_way(std::uint64_t end);
    Status write_up_to(runtime::File& file, std::uint64_t end);

    runtime::FileSystem& x_files;
    std::string x_directory;
    FileHeader x_header;
    std::string x_path;  // until it is finished
    std::unique_ptr<runtime::File> x_ordinary;
    std::unique_ptr<runtime::File> x_direct;  // null if the file takes no direct writes
    runtime::AlignedBuffer x_buffer;
    std::uint64_t x_filled = 0;
};

}  // namespace millrace::broker::journal
