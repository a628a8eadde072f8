// Reads the journal that a crash has left in a log directory. It blocks, changes nothing, and holds
// one frame in memory besides a few bytes for each frame of the journal.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/journal/format.h"
#include "broker/journal/journal_directory.h"

namespace millrace::broker::journal {

class JournalReader {
 public:
    // Finds and verifies the frames that a replay needs. Damage is no error; see losses(). Errors:
    // unsupported (a later release wrote the journal), and those of the disk.
    static Result<JournalReader> open(runtime::FileSystem& files, const std::string& directory,
                                      const JournalTraces& traces);

    // 0 if neither the mark nor a file tells it.
    std::uint64_t id() const { return x_id; }
    // The journal's files that exist, beginning with the first one.
    const std::vector<std::string>& paths() const { return x_paths; }
    // Why entries may be missing. Empty for a complete journal, whose last write may be torn.
    const std::vector<std::string>& losses() const { return x_losses; }

    // Visits the entries of all intact frames from the tail on, in the order of their writing.
    Status for_each(const std::function<Status(const Entry&)>& visit);

 private:
    struct Frame {
        FrameHeader header;
        std::size_t file = 0;  // an index of x_files
        std::uint64_t position = 0;
    };

    Status open_file(runtime::FileSystem& files, const std::string& path, std::uint32_t number);
    Status find_frames(std::size_t file);
    Status select_frames();
    // Errors: malformed, and those of the disk. The entries are valid until the next call.
    Result<std::vector<Entry>> read(const Frame& frame);

    std::uint64_t x_id = 0;
    std::size_t x_files_counted = 1;  // by the newest frame
    std::vector<std::string> x_paths;
    std::vector<std::unique_ptr<runtime::File>> x_files;
    std::vector<Frame> x_frames;
    std::vector<std::string> x_losses;
    Bytes x_buffer;
};

}  // namespace millrace::broker::journal
