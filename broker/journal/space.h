// Where the frames of a journal go, when it grows, and when logs must be synced to make room. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace millrace::broker::journal {

// Files are filled one at a time. A new file is used only when a durable frame has counted it, and
// an old one only when a durable frame has named a tail above all frames in it. The last block of
// each file is kept for a frame without entries, so that a full journal can always record that it
// has room again.
//
// The tail that callers pass is the oldest frame with an entry that is not synced in its segment,
// or next_sequence() if there is none. It never falls.
class Space {
 public:
    static constexpr std::size_t kFilesMin = 2;

    struct Placement {
        std::uint32_t file = 0;
        std::uint64_t position = 0;
        std::uint64_t sequence = 0;
        std::uint64_t tail = 0;
        std::uint32_t file_count = 0;
    };

    // The logs that hold frames up to `through` are to be synced, the oldest first.
    struct Checkpoint {
        std::uint64_t through = 0;
        std::size_t syncs_max = 0;  // at a time
        // Unless it is 0, the syncs of all logs are spread over so many bytes of frames.
        std::uint64_t spread_bytes = 0;
    };

    explicit Space(std::uint64_t bytes_max);

    // The size of the file that would be added next; 0 at the limit.
    std::uint64_t next_file_bytes() const;
    std::uint64_t smallest_file_bytes() const { return x_smallest; }
    void add_file(std::uint64_t bytes);
    std::size_t file_count() const { return x_files.size(); }
    std::uint64_t total_bytes() const { return x_total; }
    // The files were removed. Sequence numbers go on, so that old ones stay below the tail.
    void clear();

    // The number of the first frame since clear. On the disk that frame has the number 1.
    std::uint64_t first_sequence() const { return x_first_sequence; }
    std::uint64_t next_sequence() const { return x_next_sequence; }
    // Replay would read no frame below this one.
    std::uint64_t durable_tail() const { return x_durable_tail; }

    // The size of the largest frame that can be placed now.
    std::uint64_t room() const;
    // Whether a frame without entries should be written, because no file can be used and it
    // would change that. Such a frame can be placed even if room() is 0.
    bool needs_empty_frame(std::uint64_t tail) const;
    // `bytes` is a multiple of the block size. One frame is in flight at a time.
    Placement place(std::uint64_t bytes, std::uint64_t tail);
    void written(const Placement& frame);

    // What can be written without another sync of a log.
    std::uint64_t free_bytes(std::uint64_t tail) const;
    bool is_half_full(std::uint64_t tail) const { return free_bytes(tail) < x_total / 2; }
    // A checkpoint begins late, so that each sync covers much. It syncs a group of logs at a time:
    // enough to share a commit of the file system, and few enough not to delay a frame for long.
    Checkpoint plan_checkpoint(std::uint64_t tail, bool is_growing) const;

    void invariants() const;

 private:
    struct File {
        std::uint64_t bytes = 0;
        std::uint64_t last_sequence = 0;  // 0 until it is used
    };

    std::uint64_t room_in_current_file() const;
    // The file that was used longest ago among those without a frame at or above the tail.
    std::optional<std::uint32_t> free_file(std::uint64_t tail, std::size_t file_count) const;
    std::optional<std::uint32_t> next_file() const {
        return free_file(x_durable_tail, x_durable_file_count);
    }

    std::uint64_t x_bytes_max;
    std::uint64_t x_smallest;
    std::uint64_t x_total = 0;
    std::vector<File> x_files;
    std::uint32_t x_current = 0;
    std::uint64_t x_position;  // in the current file
    std::uint64_t x_first_sequence = 1;
    std::uint64_t x_next_sequence = 1;
    std::uint64_t x_durable_tail = 1;
    std::uint32_t x_durable_file_count = 0;
};

}  // namespace millrace::broker::journal
