// The files of a running journal: creates, adds, writes and removes them on threads of its own.
// Belongs to one loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/journal/journal_file.h"
#include "broker/journal/options.h"
#include "broker/journal/space.h"
#include "lib/runtime/direct_files.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::journal {

// The owner of the directory's disk space; see log::SpaceLedger. Any thread may call these.
struct DiskRoom {
    std::function<Status(std::uint64_t bytes)> check;
    std::function<void(std::uint64_t bytes)> charge;
    std::function<bool()> note_stall;
};

class FileSet {
 public:
    enum class Phase {
        absent,
        creating,
        ready,     // frames can be written
        removing,  // replay may still read the frames
    };

    // Files are added to and cleared from `space`. on_change is called when a step has ended; an
    // error means that the disk has failed.
    FileSet(runtime::Runtime& runtime, std::string directory, Space& space, DiskRoom room,
            std::function<void(const Status&)> on_change);

    Phase phase() const { return x_phase; }
    // Whether a file is being added, or the files are being removed.
    bool is_busy() const { return x_is_busy; }

    // Creates the journal or adds a file to it. It does nothing at the limit, during another step,
    // or for a while after there was no room or no file descriptor.
    // A further file is filled piece by piece between the frames, at a pace that they set.
    void grow();
    // Completes the file that is being added, if there is one, without further pauses.
    void hurry() { allow_filling(kBytesMax); }
    // Removes the files, once their entries are synced in the segments. If there is no room or no
    // descriptor for that, the phase stays Phase::removing, and the call is to be repeated.
    void remove();
    // Blocks. Nothing is in flight.
    Status remove_now();

    // Whether a frame whose write has failed so is to be written again.
    bool waits_after(const Error& error) const {
        return error.code == Errc::disk_full && x_room.note_stall();
    }
    // Encodes and writes a frame. `owner` holds the entries and what they point into.
    void write(const Space::Placement& place, std::uint64_t bytes, std::span<const Entry> entries,
               std::shared_ptr<const void> owner,
               std::move_only_function<void(const Status&)> then);

 private:
    // The file that is being added.
    struct Growth {
        std::shared_ptr<NewFile> file;
        FileHeader header;
        std::uint64_t allowed_bytes = 0;
        std::uint64_t begun_bytes = 0;
        bool is_filling = false;
        runtime::TimerId pause = runtime::TimerId::none;
    };

    void allow_filling(std::uint64_t bytes);
    void fill();
    // Runs work on a thread, and then on the loop unless this object is gone.
    void run(std::move_only_function<Status()> work,
             std::move_only_function<void(const Status&)> then);
    void added(std::shared_ptr<JournalFile> file, std::uint64_t bytes);
    void not_added(const Error& error);

    runtime::Runtime& x_runtime;
    std::string x_directory;
    Space& x_space;
    DiskRoom x_room;
    std::function<void(const Status&)> x_on_change;
    std::optional<runtime::ThreadGroup> x_threads;
    Phase x_phase = Phase::absent;
    bool x_is_busy = false;
    std::optional<Growth> x_growth;
    bool x_has_warned = false;
    Instant x_paused_until{};
    std::uint64_t x_id = 0;
    std::vector<std::shared_ptr<JournalFile>> x_files;
    std::shared_ptr<runtime::AlignedBuffer> x_buffer;
    runtime::Life x_life;
};

}  // namespace millrace::broker::journal
