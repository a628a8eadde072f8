// A segment or an index as it is after all queued changes. Changes go to the log's FileQueue, and
// belong to the thread that uses that queue. Any thread may read: bytes that are not yet written
// come from memory, and the file is opened under the name that it has at that moment.
// In a NoWaitScope the reading calls that would block fail with Errc::would_block instead.
//
// A read fails with not_found if the file is missing, and with malformed if the disk cannot deliver
// the bytes. Both are damage of this file alone. It fails with io_error, which takes the directory
// offline, only if it is not permitted or if many segments are unreadable. A write to a missing
// file creates it again, with zeros for the lost bytes.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/files/file_queue.h"
#include "lib/runtime/locks.h"

namespace millrace::broker::log {

class LogFile final : public runtime::File, public std::enable_shared_from_this<LogFile> {
 public:
    // The cache keeps about this much of the end of a file.
    static constexpr std::size_t kCachedBytes = 64 << 10;
    static constexpr int kUnreadableSegmentsMax = 16;  // in one log directory
    enum class Harm : std::uint8_t { none, unreadable, missing };

    LogFile(std::shared_ptr<FileQueue> queue, std::string name, std::uint64_t size);
    ~LogFile() override;
    LogFile(const LogFile&) = delete;
    LogFile& operator=(const LogFile&) = delete;

    std::string path() const;
    FileQueue& queue() const { return *x_queue; }
    // What has happened to the file since it was last empty.
    Harm harm() const { return x_harm; }

    // Creates the file or empties it. It stays closed until it is used.
    Status create();
    // Adds the parts at the end. Nothing starts this write: the caller asks FileWriter for it.
    // Parts that lie in owner are not copied unless they are small. With is_cached, small parts
    // stay in memory for a while after they are written. If appended is not null, it receives the
    // memory that holds the parts now.
    Status append(std::span<const BytesView> parts, const SharedBytes& owner, bool is_cached,
                  std::vector<SharedBytes>* appended = nullptr);
    // The offset must be the end of the file.
    Status write_at(std::uint64_t offset, BytesView bytes) override;
    Status write_pieces_at(std::uint64_t offset, std::span<const BytesView> pieces) override;
    // The size must not be above that of the file.
    Status truncate(std::uint64_t size) override;
    // Replaces the contents atomically and durably.
    Status replace(BytesView bytes);
    // For these two a missing file is not an error.
    Status rename(std::string name);
    Status remove();
    // For FileQueue::run_if_stalled. Renames the file to NAME.deleted now, and drops the changes
    // that are queued for it. Blocks.
    Status abandon();
    // Closes the descriptor. The next use opens the file that has the name then.
    void close();
    // Frees the written bytes that are still in memory.
    void drop_cache();

    // A stretch of the file: first some bytes that are in the file, then the rest in memory.
    struct Parts {
        std::uint64_t file_bytes = 0;
        std::vector<SharedBytes> memory;
    };
    // Never blocks. The stretch is cut off at the end of the file. With prefer_memory, bytes that
    // are both written and cached count as memory.
    Parts parts(std::uint64_t position, std::uint64_t size, bool prefer_memory) const;
    // The bytes at the start that can be read from a descriptor.
    std::uint64_t written_bytes() const;
    // The open file, for a reader that may hold it for long. Null when it is closed. Never blocks.
    std::shared_ptr<runtime::File> opened() const;
    // Opens the file for such a reader. Blocks. A file without written bytes may not exist yet.
    // Errors: not_found, io_error, busy (only the reserve of descriptors is left).
    Result<std::shared_ptr<runtime::File>> open();
    // These two block. Errors: not_found, malformed, io_error, busy.
    Status check_exists();
    Result<std::size_t> read_at(std::uint64_t offset, std::span<std::byte> buffer) override;
    Result<std::uint64_t> size() override;
    int descriptor() const override { return -1; }

    // Drains the queue, and syncs. Blocks.
    Status sync_data() override;
    // Syncs what is written. A file that the log has dropped meanwhile needs no sync. Blocks.
    Status sync_written();
    // Queues such a sync. Later operations of the queue follow it.
    Status queue_sync();
    // Notes that a sync of the file, or of its file system, begins.
    void note_sync();

    struct Range {
        std::uint64_t begin = 0;
        std::uint64_t end = 0;
    };
    // The written bytes that no sync or write-back has covered.
    std::uint64_t dirty_bytes() const;
    // Hands those bytes over to a write-back if they are at least so many.
    std::optional<Range> take_write_back(std::uint64_t bytes_min);
    // Takes synced bytes far behind the end out of the page cache, once they are many. Blocks.
    void release_old_pages();
    // Starts to read a range into the page cache, if the file is open. Blocks.
    void read_ahead(std::uint64_t position, std::uint64_t size) const;

 private:
    friend class FileQueue;
    using Descriptor = OpenFiles::Descriptor;

    struct Piece {
        std::uint64_t position = 0;
        SharedBytes bytes;
        bool is_copy = false;     // it is a buffer of small appends
        std::size_t charged = 0;  // to MemoryBudget::copied
        std::uint64_t end() const { return position + bytes.size(); }
    };

    Result<std::shared_ptr<Descriptor>> open_descriptor();
    Result<std::shared_ptr<Descriptor>> open_to_change(std::uint64_t size);
    Result<std::size_t> read_written(std::uint64_t offset, std::span<std::byte> buffer);
    Error classify(Error error);
    void note_harm(Harm harm);
    Status accept_loss(const Error& error);
    std::shared_ptr<Descriptor> find_descriptor() const;
    void append_copy(std::span<const BytesView> parts, std::size_t bytes);
    void append_shared(const SharedBytes& bytes);
    std::uint64_t cut_memory(std::uint64_t size);
    void drop_pieces(std::size_t first, std::size_t end);
    void trim();
    Status write(std::uint64_t cuts, std::uint64_t position, std::span<const SharedBytes> pieces,
                 std::size_t bytes);
    void note_written(std::uint64_t cuts, std::uint64_t size);

    std::shared_ptr<FileQueue> x_queue;
    runtime::Atomic<Harm> x_harm = Harm::none;
    runtime::Atomic<bool> x_is_counted = false;  // as an unreadable segment

    mutable runtime::Mutex
        x_mutex;  // never held during a call to the disk; taken before the queue's
    std::string x_name;
    std::uint64_t x_size;
    std::uint64_t x_written;       // below this, the file on the disk has the right bytes
    std::uint64_t x_written_back;  // below this, a sync or a write-back has begun
    std::uint64_t x_released = 0;  // release_old_pages has dealt with the pages below this
    std::uint64_t x_cuts = 0;      // writes from before a cut do not raise x_written
    std::vector<Piece> x_memory;   // contiguous, from x_written or lower up to x_size
    SharedBuffer x_buffer;         // that of the last piece, while it may grow
    bool x_is_cached = false;
    std::weak_ptr<Descriptor> x_descriptor;

    // Guarded by FileQueue::x_naming. The name is empty while the file is known not to exist.
    std::string x_disk_name;
    bool x_is_abandoned = false;  // guarded by FileQueue::x_draining
};

}  // namespace millrace::broker::log
