// The changes to the files of one log, in order. The loop queues them, and a thread of the log
// directory performs them (FileWriter, or SyncQueue before a sync). Names are relative to the
// log's directory.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/log/files/memory_budget.h"
#include "broker/log/files/open_files.h"
#include "broker/log/files/space_ledger.h"
#include "lib/base/shared_bytes.h"
#include "lib/runtime/locks.h"

namespace millrace::broker::log {

class FileWriter;
class LogFile;

// Turns the error not_found into success.
Status ignore_missing(Status status);
// Turns disk_full into io_error. A write may wait for room, but a sync is never tried again.
Status as_failed_sync(Status status);

class FileQueue : public std::enable_shared_from_this<FileQueue> {
 public:
    // An operation that fails with busy (no descriptor is free) or disk_full is run again later.
    using Operation = std::move_only_function<Status(runtime::FileSystem&)>;
    using Callback = std::move_only_function<void(const Status&)>;
    // A log that has gathered this many bytes writes them.
    static constexpr std::size_t kGatheredBytesMax = 32 << 10;

    // At first each call performs its operation and returns its error; only small appends are
    // gathered until the next call. One thread at a time uses such a queue.
    FileQueue(std::shared_ptr<OpenFiles> open_files, std::string folder);
    // From now on calls only queue their operation, and belong to the loop. The first failure
    // drops all later operations. on_progress is called when operations have run or failed.
    void start_queueing(FileWriter& writer, Callback on_progress);
    // From now on only drain performs operations, so that any one thread may close the log.
    void stop_starting() { x_writer.reset(); }
    // While its log is loaded, a file that can be built again need not find room. postpones says
    // whether this is such a failure. The caller then keeps the content in memory.
    void allow_postponing() { x_may_postpone = true; }
    bool postpones(const Status& written);
    bool has_postponed() const { return x_has_postponed; }
    // The log is gone. What is queued is dropped, unless it is to be completed.
    void detach(bool completes);

    // The directory after all queued operations. Any thread may ask.
    std::string folder() const;
    // Stands for a file that may exist. Nothing is opened.
    std::shared_ptr<LogFile> adopt(std::string name, std::uint64_t size);
    // Creates or overwrites a small file, without a sync.
    Status write_file(std::string name, Bytes bytes);
    // For files without a LogFile. A missing file is not an error.
    Status rename(std::string from, std::string to);
    Status remove(std::string name);
    Status rename_folder(std::string path);
    // Makes the names that the earlier operations have changed durable.
    Status sync_folder();
    // Other logs may wait behind the operation, so it must be short.
    Status run(Operation operation) { return push({.operation = std::move(operation)}); }
    // For an operation that syncs. Only other logs with such a barrier may wait behind it.
    Status run_barrier(Operation operation) {
        return push({.operation = std::move(operation), .is_barrier = true});
    }
    // Runs the operation out of turn if an earlier one finds no room, and otherwise not at all.
    void run_if_stalled(Operation makes_room) {
        (void)push({.operation = std::move(makes_room), .is_only_for_stall = true});
    }
    // Calls then in a later turn, when all that is queued now has been performed or has failed.
    void after(Callback then);
    // Later operations and syncs wait until the result is called. An error fails the queue.
    Callback hold();
    bool is_held() const { return x_holds > 0; }

    // Operations are numbered from 1.
    struct Progress {
        std::uint64_t queued = 0;
        std::uint64_t done = 0;
        std::uint64_t last_shared = 0;  // the last write that holds a buffer of somebody else
        std::size_t unwritten_bytes = 0;
        bool is_idle() const { return done == queued; }
        // Only copies may wait for more appends: a slice keeps its whole buffer in memory.
        bool may_gather() const {
            return last_shared <= done && unwritten_bytes < kGatheredBytesMax;
        }
    };
    Progress progress() const;
    bool is_idle() const { return progress().is_idle(); }

    // Performs what is queued now. Blocks, and any thread may call it. Errors: busy (it has stopped
    // at a hold or for lack of a descriptor or of room), and the queue's failure.
    Status drain(bool stops_at_barrier = false);
    // Calls work with the present path of the directory, which is not renamed meanwhile. Blocks.
    Status in_folder(const std::function<Status(const std::string&)>& work);
    // Calls the callbacks that are due. The loop calls it after a thread has drained the queue.
    void collect();
    // After a file was found missing or unreadable, the next collect or report_harm tells the loop.
    void set_on_harm(std::function<void()> tell) { x_on_harm = std::move(tell); }
    void report_harm();

 private:
    friend class FileWriter;
    friend class LogFile;

    // An operation, or else a write.
    struct Entry {
        Operation operation = nullptr;
        std::shared_ptr<LogFile> file = nullptr;
        std::uint64_t cuts = 0;  // of the file when the write was queued
        std::uint64_t position = 0;
        std::vector<SharedBytes> pieces = {};
        std::size_t bytes = 0;
        std::uint64_t number = 0;
        bool is_only_for_stall = false;
        bool is_barrier = false;
    };
    struct Waiter {
        std::uint64_t number;
        Callback then;
    };

    // piece is all that the file holds of one buffer, and its last added_bytes are new.
    void push_write(LogFile& file, std::uint64_t cuts, std::uint64_t position,
                    const SharedBytes& piece, std::size_t added_bytes, bool is_copy);
    Status push(Entry entry);
    bool is_at_barrier() const;
    Status perform(Entry& entry);
    Status meet_full_disk(std::span<Entry> entries, Error cause);
    Status restore_folder(const Error& cause);
    Status start();
    Status start_if_gathered();
    void give_up(std::vector<Entry> entries, const Error& error);
    std::string disk_path(std::string_view name) const;

    std::shared_ptr<OpenFiles> x_open_files;
    std::shared_ptr<MemoryBudget> x_budget;  // null until start_queueing
    std::shared_ptr<SpaceLedger> x_space;    // likewise

    runtime::Atomic<bool> x_has_new_harm = false;

    // The loop's own.
    std::function<void()> x_on_harm;
    std::weak_ptr<FileWriter> x_writer;
    Callback x_on_progress;
    std::vector<Waiter> x_waiters;
    std::size_t x_holds = 0;
    bool x_may_postpone = false;
    bool x_has_postponed = false;
    bool x_is_due = false;       // FileWriter is to start a job
    bool x_is_in_job = false;    // a job of FileWriter has it
    bool x_is_gathered = false;  // FileWriter's timer has it
    bool x_is_stalled = false;   // FileWriter will try again

    // This is the only lock that the loop takes, and it is never held during a call to the disk.
    mutable runtime::Mutex x_mutex;
    std::string x_folder;
    std::uint64_t x_last_before_deletion = 0;  // of the operations
    std::vector<Entry> x_entries;
    Progress x_progress;
    Status x_status;

    // These are held during calls to the disk, and taken in this order.
    runtime::Mutex x_draining;
    runtime::Mutex x_moving;  // the directory keeps its name
    runtime::Mutex x_naming;  // all files keep their names
    std::string x_disk_folder;
};

}  // namespace millrace::broker::log
