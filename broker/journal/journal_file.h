// One file of a running journal. All functions block.
#pragma once

#include <memory>
#include <string>

#include "broker/journal/format.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::journal {

class JournalFile {
 public:
    // Writes the whole file once, so that later writes allocate nothing and change no metadata.
    // Then it gives the file its name, durably. The journal's directory exists. The first file gets an empty first frame, so a journal without frames is a damaged one. Errors: busy (no file
    // descriptor can be spared), and those of the disk.
    static Result<JournalFile> create(runtime::FileSystem& files, const std::string& directory,
                                      const FileHeader& header);

    // The frame is durable when this returns. It lies in a runtime::AlignedBuffer.
    Status write(std::uint64_t position, BytesView frame);
    // False where the file system refuses O_DIRECT. Each write is then followed by fdatasync.
    bool is_direct() const { return x_is_direct; }

 private:
    JournalFile(std::unique_ptr<runtime::File> file, bool is_direct)
        : x_file(std::move(file)), x_is_direct(is_direct) {}

    std::unique_ptr<runtime::File> x_file;
    bool x_is_direct;
};

}  // namespace millrace::broker::journal
