#include "broker/log/files/file_queue.h"

#include <algorithm>

#include "broker/log/files/file_writer.h"
#include "broker/log/files/log_file.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "lib/base/check.h"

namespace millrace::broker::log {

namespace {

std::string last_name_of(const std::string& path) {
    return path.substr(path.rfind('/') + 1);
}

}  // namespace

Status ignore_missing(Status status) {
    return status || status.error().code == Errc::not_found ? Status{} : status;
}

Status as_failed_sync(Status status) {
    if (!status && status.error().code == Errc::disk_full) {
        status.error().code = Errc::io_error;
    }
    return status;
}

FileQueue::FileQueue(std::shared_ptr<OpenFiles> open_files, std::string folder)
    : x_open_files(std::move(open_files)), x_folder(folder), x_disk_folder(std::move(folder)) {}

void FileQueue::start_queueing(FileWriter& writer, Callback on_progress) {
    CHECK(is_idle());
    x_writer = writer.watch(writer);
    x_budget = writer.budget();
    x_space = writer.space();
    x_on_progress = std::move(on_progress);
}

bool FileQueue::postpones(const Status& written) {
    const bool waits =
        !written && written.error().code == Errc::disk_full && x_may_postpone && !x_budget;
    x_has_postponed |= waits;
    return waits;
}

void FileQueue::detach(bool completes) {
    if (completes && x_budget && !x_writer.expired()) {
        (void)start();  // gathered appends have no log any more that would start them
        return;
    }
    x_waiters.clear();
    give_up({}, {Errc::shutting_down, "the log was closed"});
}

std::string FileQueue::folder() const {
    const std::lock_guard lock(x_mutex);
    return x_folder;
}

std::string FileQueue::disk_path(std::string_view name) const {
    return runtime::join_path(x_disk_folder, name);
}

std::shared_ptr<LogFile> FileQueue::adopt(std::string name, std::uint64_t size) {
    return std::make_shared<LogFile>(shared_from_this(), std::move(name), size);
}

Status FileQueue::write_file(std::string name, Bytes bytes) {
    return run([this, name = std::move(name),
                bytes = std::move(bytes)](runtime::FileSystem& files) -> Status {
        return TRY(files.open(disk_path(name), runtime::OpenMode::truncate))->write_at(0, bytes);
    });
}

Status FileQueue::rename(std::string from, std::string to) {
    return run([this, from = std::move(from), to = std::move(to)](runtime::FileSystem& files) {
        return ignore_missing(files.rename(disk_path(from), disk_path(to)));
    });
}

Status FileQueue::remove(std::string name) {
    return run([this, name = std::move(name)](runtime::FileSystem& files) {
        return ignore_missing(files.remove(disk_path(name)));
    });
}

Status FileQueue::rename_folder(std::string path) {
    {
        const std::lock_guard lock(x_mutex);
        x_folder = path;
        x_last_before_deletion = is_deleted_folder(last_name_of(path)) ? x_progress.queued : 0;
    }
    return run([this, path = std::move(path)](runtime::FileSystem& files) -> Status {
        const std::lock_guard moving(x_moving);
        const std::lock_guard naming(x_naming);
        // A removed copy must not be created again and take the place of a log.
        if (parse_partition_folder(last_name_of(path)) && !TRY(files.is_present(x_disk_folder))) {
            return fail(Errc::io_error, x_disk_folder + " was removed while its move ended");
        }
        TRY(files.rename(x_disk_folder, path));
        x_disk_folder = path;
        return {};
    });
}

Status FileQueue::sync_folder() {
    return run_barrier([this](runtime::FileSystem& files) {
        return as_failed_sync(files.sync_directory(x_disk_folder));
    });
}

Status FileQueue::in_folder(const std::function<Status(const std::string&)>& work) {
    const std::lock_guard moving(x_moving);
    const Status status = work(x_disk_folder);
    if (status) {
        return {};
    }
    TRY(restore_folder(status.error()));
    return work(x_disk_folder);
}

// Succeeds if the cause is that somebody has removed a file or the directory of an open log, which
// it then creates again. Without its own files the whole log directory is gone, as after an unmount.
Status FileQueue::restore_folder(const Error& cause) {
    runtime::FileSystem& files = x_open_files->files();
    if (cause.code != Errc::not_found) {
        return fail(cause);
    }
    if (!TRY(files.is_present(x_disk_folder))) {
        const std::string parent = runtime::parent_of(x_disk_folder);
        const std::string name = last_name_of(x_disk_folder);
        if (!x_budget || !(parse_partition_folder(name) || parse_future_folder(name)) ||
            (!files.exists(runtime::join_path(parent, kRecoveryPointFile)) &&
             !files.exists(runtime::join_path(parent, kLockFile)))) {
            return fail(cause);
        }
        TRY(files.make_durable_directories(x_disk_folder));
        x_has_new_harm = true;
    }
    return {};
}

void FileQueue::report_harm() {
    if (x_has_new_harm && x_on_harm) {
        x_has_new_harm = false;
        x_on_harm();
    }
}

Status FileQueue::push(Entry entry) {
    if (const std::lock_guard lock(x_mutex); x_status) {
        entry.number = ++x_progress.queued;
        x_entries.push_back(std::move(entry));
    }
    return start();
}

void FileQueue::push_write(LogFile& file, std::uint64_t cuts, std::uint64_t position,
                           const SharedBytes& piece, std::size_t added_bytes, bool is_copy) {
    const std::lock_guard lock(x_mutex);
    if (!x_status) {
        return;
    }
    // Every cut is an operation, so two writes to one file in a row are contiguous.
    if (x_entries.empty() || x_entries.back().file.get() != &file) {
        x_entries.push_back({.file = file.shared_from_this(), .cuts = cuts, .position = position});
    }
    Entry& entry = x_entries.back();
    std::size_t size = added_bytes;
    if (added_bytes < piece.size() && !entry.pieces.empty()) {
        size += entry.pieces.back().size();  // the same buffer has grown
        entry.pieces.pop_back();
    }
    entry.pieces.push_back(piece.slice(piece.size() - size, size));
    entry.bytes += added_bytes;
    entry.number = ++x_progress.queued;
    x_progress.last_shared = is_copy ? x_progress.last_shared : entry.number;
    x_progress.unwritten_bytes += added_bytes;
    if (x_budget) {
        x_budget->x_unwritten += added_bytes;
    }
}

Status FileQueue::start() {
    if (!x_budget) {
        return drain();
    }
    if (const auto writer = x_writer.lock()) {
        writer->write_soon(*this);
    }
    return {};
}

Status FileQueue::start_if_gathered() {
    return !x_budget && progress().unwritten_bytes >= kGatheredBytesMax ? drain() : Status{};
}

void FileQueue::after(Callback then) {
    CHECK(x_budget, "a queue that does not wait needs no callbacks");
    x_waiters.push_back({progress().queued, std::move(then)});
    (void)start();
}

FileQueue::Callback FileQueue::hold() {
    CHECK(x_budget, "a queue that does not wait cannot be held");
    const auto outcome = std::make_shared<Status>(fail(Errc::busy, "the log's writes are held"));
    ++x_holds;
    (void)run([this, outcome](runtime::FileSystem&) {
        const std::lock_guard lock(x_mutex);
        return as_failed_sync(*outcome);
    });
    return [self = shared_from_this(), outcome](const Status& status) {
        if (const std::lock_guard lock(self->x_mutex); status) {
            *outcome = {};
        } else {
            const Error& error = status.error();  // busy would be tried again for ever
            *outcome = fail(error.code == Errc::busy ? Errc::io_error : error.code, error.message);
        }
        --self->x_holds;
        (void)self->start();
    };
}

FileQueue::Progress FileQueue::progress() const {
    const std::lock_guard lock(x_mutex);
    return x_progress;
}

bool FileQueue::is_at_barrier() const {
    const std::lock_guard lock(x_mutex);
    return !x_entries.empty() && x_entries.front().is_barrier;
}

Status FileQueue::perform(Entry& entry) {
    if (entry.is_only_for_stall || (entry.file && entry.file->x_is_abandoned)) {
        return {};
    }
    if (!entry.operation) {
        return entry.file->write(entry.cuts, entry.position, entry.pieces, entry.bytes);
    }
    const Status status = entry.operation(x_open_files->files());
    if (status) {
        return {};
    }
    TRY(restore_folder(status.error()));
    return entry.operation(x_open_files->files());
}

// The first entry has found no room. Succeeds if it is to be skipped, and otherwise fails with busy.
Status FileQueue::meet_full_disk(std::span<Entry> entries, Error cause) {
    // The changes to a deleted log must not hold up the deletion, which makes room.
    if (const std::lock_guard lock(x_mutex); entries.front().number <= x_last_before_deletion) {
        return {};
    }
    for (Entry& entry : entries) {
        if (entry.is_only_for_stall && entry.operation) {
            const Status made = entry.operation(x_open_files->files());
            if (!made && made.error().code == Errc::io_error) {
                return made;
            }
            if (!made) {
                break;
            }
            entry.operation = nullptr;
        }
    }
    return fail(Errc::busy, std::move(cause.message));
}

Status FileQueue::drain(bool stops_at_barrier) {
    const std::lock_guard draining(x_draining);
    std::vector<Entry> entries;
    std::unique_lock lock(x_mutex);
    entries.swap(x_entries);
    auto next = entries.begin();
    Status status = x_status;
    for (; status && next != entries.end() && !(stops_at_barrier && next->is_barrier); ++next) {
        lock.unlock();
        status = perform(*next);
        if (!status && status.error().code == Errc::disk_full && x_space && x_space->note_stall()) {
            status = meet_full_disk({next, entries.end()}, status.error());
        }
        lock.lock();
        if (!status) {
            break;
        }
        x_progress.done = std::max(x_progress.done, next->number);
        x_progress.unwritten_bytes -= next->bytes;
        if (x_budget) {
            x_budget->x_unwritten -= next->bytes;
        }
        status = x_status;  // the queue may have been detached meanwhile
    }
    if (status || (status.error().code == Errc::busy && x_budget && x_status)) {
        x_entries.insert(x_entries.begin(), std::move_iterator(next),
                         std::move_iterator(entries.end()));
        lock.unlock();  // the performed entries may close files
        return status;
    }
    lock.unlock();
    entries.erase(entries.begin(), next);
    give_up(std::move(entries), status.error());
    return status;
}

// The caller of a queue that does not wait has the error, and may go on to remove its files.
void FileQueue::give_up(std::vector<Entry> entries, const Error& error) {
    const std::lock_guard lock(x_mutex);
    std::ranges::move(x_entries, std::back_inserter(entries));
    x_entries.clear();
    for (const Entry& entry : entries) {
        x_progress.unwritten_bytes -= entry.bytes;
        if (x_budget) {
            x_budget->x_unwritten -= entry.bytes;
        }
    }
    if (!x_budget) {
        x_progress.done = x_progress.queued;
    } else if (x_status) {
        x_status = fail(error);
    }
}

void FileQueue::collect() {
    const std::shared_ptr<FileQueue> keep = shared_from_this();
    std::unique_lock lock(x_mutex);
    const Status status = x_status;
    const std::uint64_t done = x_progress.done;
    lock.unlock();
    if (const auto writer = x_writer.lock()) {
        writer->note_room();
    }
    report_harm();
    x_on_progress(status);
    // A callback may add others, which wait for the next call, or detach the queue.
    for (std::size_t left = x_waiters.size();
         left > 0 && !x_waiters.empty() && (!status || x_waiters.front().number <= done); --left) {
        Callback then = std::move(x_waiters.front().then);
        x_waiters.erase(x_waiters.begin());
        then(status);
    }
}

}  // namespace millrace::broker::log
