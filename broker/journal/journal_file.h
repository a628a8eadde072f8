// One file of a running journal. All functions block.
#pragma once

#include <memory>
#include <string>

#include "broker/journal/format.h"
#include "lib/base/shared_bytes.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::journal {

// Memory that direct writes accept. It keeps the largest size that was asked for.
class AlignedBuffer {
 public:
    // The bytes are zeros until they are changed.
    std::span<std::byte> first(std::size_t size);

 private:
    SharedBuffer x_memory;
    std::span<std::byte> x_aligned;
};

class JournalFile {
 public:
    // Writes the whole file once, so that later writes allocate nothing and change no metadata.
    // Then it gives the file its name, durably. The journal's directory exists. The first file gets an empty first frame, so a journal without frames is a damaged one. Errors: busy (no file
    // descriptor can be spared), and those of the disk.
    static Result<JournalFile> create(runtime::FileSystem& files, const std::string& directory,
                                      const FileHeader& header);

    // The frame is durable when this returns. It lies in an AlignedBuffer.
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
