#include "broker/log/files/log_file.h"

#include <algorithm>

#include "broker/log/files/no_wait.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/file_names.h"
#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/base/copy_bytes.h"
#include "lib/base/log.h"
#include "lib/runtime/block_reservation.h"
#include "lib/runtime/page_advice.h"
#include "lib/runtime/unlinked_file.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kCopyBufferBytesMin = 256;
constexpr std::size_t kCopyBufferBytesMax = 32 << 10;
// Smaller appends are copied together. Larger ones stay in the buffer that they came in.
constexpr std::size_t kSharedBytesMin = 8 << 10;
// While the cache has room, it also takes the full batches of a Java producer with default settings.
constexpr std::size_t kCachedAppendBytesMax = 20 << 10;
// A follower that becomes the leader has this much in memory for consumers that are a little behind.
constexpr std::uint64_t kKeptPageBytes = 16 << 20;
constexpr std::uint64_t kReleasedBytesMax = 16 << 20;  // by one call

}  // namespace

LogFile::LogFile(std::shared_ptr<FileQueue> queue, std::string name, std::uint64_t size)
    : x_queue(std::move(queue)),
      x_name(name),
      x_size(size),
      x_written(size),
      x_written_back(size),
      x_disk_name(std::move(name)) {}

LogFile::~LogFile() {
    if (x_is_counted) {
        --x_queue->x_open_files->unreadable_segments();
    }
    close();
    drop_pieces(0, x_memory.size());
}

std::string LogFile::path() const {
    const std::lock_guard lock(x_mutex);
    return runtime::join_path(x_queue->folder(), x_name);
}

// Until the operation has run, the name may belong to a file that is still to be renamed. No
// reader opens it, because a file without written bytes is read from memory alone.
Status LogFile::create() {
    cut_memory(0);
    return x_queue->run(
        [self = shared_from_this(), name = x_name](runtime::FileSystem& files) -> Status {
            const std::lock_guard naming(self->x_queue->x_naming);
            if (self->x_is_abandoned) {
                return {};
            }
            self->close();
            const std::string path = self->x_queue->disk_path(name);
            auto opened = files.open(path, runtime::OpenMode::truncate);
            // An index that is built again may have a bad inode, or belong to another user.
            if (!opened && opened.error().code == Errc::io_error && files.remove(path)) {
                opened = files.open(path, runtime::OpenMode::truncate);
            }
            TRY(std::move(opened));
            self->x_disk_name = name;
            return {};
        });
}

Status LogFile::append(std::span<const BytesView> parts, const SharedBytes& owner, bool is_cached,
                       std::vector<SharedBytes>* appended) {
    const std::size_t bytes = total_size(parts);
    const bool has_room = x_queue->x_budget && x_queue->x_budget->may_cache();
    if (bytes >= (has_room ? kCachedAppendBytesMax : kSharedBytesMin)) {
        if (appended != nullptr) {
            appended->reserve(parts.size());
        }
        for (const BytesView part : parts) {
            SharedBytes kept = owner.keep(part);
            append_shared(kept);
            if (appended != nullptr) {
                appended->push_back(std::move(kept));
            }
        }
    } else if (bytes > 0) {
        const std::lock_guard lock(x_mutex);
        x_is_cached = is_cached;
        append_copy(parts, bytes);
        if (appended != nullptr) {
            const SharedBytes& last = x_memory.back().bytes;
            appended->push_back(last.slice(last.size() - bytes, bytes));
        }
    }
    return x_queue->start_if_gathered();
}

// Buffers grow with what the file holds in memory, so a log with few appends takes little.
void LogFile::append_copy(std::span<const BytesView> parts, std::size_t bytes) {
    if (x_buffer.capacity() == 0 || x_memory.back().bytes.size() + bytes > x_buffer.capacity()) {
        const std::size_t held = x_memory.empty() ? 0 : x_size - x_memory.front().position;
        x_buffer = SharedBuffer(
            std::clamp(std::max(held, 2 * bytes), kCopyBufferBytesMin, kCopyBufferBytesMax));
        x_memory.push_back({.position = x_size, .bytes = {}, .is_copy = true});
        if (const auto& budget = x_queue->x_budget) {
            x_memory.back().charged = x_buffer.capacity();
            budget->x_copied += x_buffer.capacity();
        }
    }
    Piece& piece = x_memory.back();
    std::size_t used = piece.bytes.size();
    for (const BytesView part : parts) {
        copy_bytes(part, x_buffer.data() + used);
        used += part.size();
    }
    piece.bytes = x_buffer.share(0, used);
    x_queue->push_write(*this, x_cuts, x_size, piece.bytes, bytes, true);
    x_size += bytes;
}

void LogFile::append_shared(const SharedBytes& bytes) {
    if (bytes.empty()) {
        return;
    }
    const std::lock_guard lock(x_mutex);
    x_buffer = {};
    x_memory.push_back({.position = x_size, .bytes = bytes});
    x_queue->push_write(*this, x_cuts, x_size, bytes, bytes.size(), false);
    x_size += bytes.size();
}

Status LogFile::write_at(std::uint64_t offset, BytesView bytes) {
    return write_pieces_at(offset, std::span(&bytes, 1));
}

Status LogFile::write_pieces_at(std::uint64_t offset, std::span<const BytesView> pieces) {
    CHECK(offset == x_size, "the files of a log are written only at their end");
    TRY(append(pieces, {}, false));
    return x_queue->start();
}

// Returns the number of the cut.
std::uint64_t LogFile::cut_memory(std::uint64_t size) {
    const std::lock_guard lock(x_mutex);
    CHECK(size <= x_size);
    const auto kept = std::ranges::lower_bound(x_memory, size, {}, &Piece::position);
    drop_pieces(static_cast<std::size_t>(kept - x_memory.begin()), x_memory.size());
    if (!x_memory.empty()) {
        Piece& last = x_memory.back();
        last.bytes = last.bytes.slice(0, size - last.position);
    }
    x_buffer = {};  // readers and queued writes may still hold the bytes behind the cut
    x_size = size;
    if (size == 0) {
        x_harm = Harm::none;
    }
    x_written = std::min(x_written, size);
    x_written_back = std::min(x_written_back, size);
    x_released = std::min(x_released, size);
    return ++x_cuts;
}

Status LogFile::truncate(std::uint64_t size) {
    const std::uint64_t cuts = cut_memory(size);
    return x_queue->run([self = shared_from_this(), cuts, size](runtime::FileSystem&) -> Status {
        if (self->x_is_abandoned) {
            return {};
        }
        const auto descriptor = TRY(self->open_to_change(size));
        TRY(descriptor->file->truncate(size));
        self->note_written(cuts, size);
        return {};
    });
}

Status LogFile::replace(BytesView bytes) {
    const std::uint64_t cuts = cut_memory(0);
    const SharedBytes copy = SharedBytes::copy_of(bytes);
    if (const std::lock_guard lock(x_mutex); !copy.empty()) {
        x_memory.push_back({.bytes = copy});
        x_size = copy.size();
    }
    return x_queue->run_barrier([self = shared_from_this(), name = x_name, cuts,
                                 copy](runtime::FileSystem& files) -> Status {
        const std::lock_guard naming(self->x_queue->x_naming);
        self->close();
        TRY(files.replace_file(self->x_queue->disk_path(name), copy.view()));
        self->x_disk_name = name;
        self->note_written(cuts, copy.size());
        return {};
    });
}

Status LogFile::rename(std::string name) {
    if (const std::lock_guard lock(x_mutex); std::exchange(x_name, name) == name) {
        return {};
    }
    return x_queue->run(
        [self = shared_from_this(), name = std::move(name)](runtime::FileSystem& files) -> Status {
            FileQueue& queue = *self->x_queue;
            const std::lock_guard naming(queue.x_naming);
            if (!self->x_disk_name.empty() && self->x_disk_name != name) {
                TRY(ignore_missing(
                    files.rename(queue.disk_path(self->x_disk_name), queue.disk_path(name))));
                self->x_disk_name = name;
            }
            return {};
        });
}

Status LogFile::remove() {
    cut_memory(0);
    return x_queue->run([self = shared_from_this(), name = x_name](runtime::FileSystem& files) {
        const std::lock_guard naming(self->x_queue->x_naming);
        self->close();
        self->x_disk_name.clear();
        return ignore_missing(files.remove(self->x_queue->disk_path(name)));
    });
}

Status LogFile::abandon() {
    const std::lock_guard naming(x_queue->x_naming);
    if (!x_disk_name.empty() && !x_disk_name.ends_with(kDeletedSuffix)) {
        const std::string name = x_disk_name + std::string(kDeletedSuffix);
        TRY(ignore_missing(x_queue->x_open_files->files().rename(x_queue->disk_path(x_disk_name),
                                                                 x_queue->disk_path(name))));
        x_disk_name = name;
    }
    x_is_abandoned = true;
    close();
    return {};
}

Status LogFile::write(std::uint64_t cuts, std::uint64_t position,
                      std::span<const SharedBytes> pieces, std::size_t bytes) {
    auto descriptor = TRY(open_to_change(position));
    if (runtime::is_unlinked(*descriptor->file, descriptor->path)) {
        std::unique_lock naming(x_queue->x_naming);
        const std::string lost = x_queue->disk_path(x_disk_name);
        naming.unlock();
        const Status saved =
            runtime::put_file_back(x_queue->x_open_files->files(), *descriptor->file, position,
                                   lost, lost + std::string(kCleanedSuffix));
        log_warning("log", "{} was removed or replaced while it was open, and {}", lost,
                    saved ? "is written again" : "cannot be saved: " + saved.error().message);
        const Harm harm = x_harm;
        close();
        x_harm = harm;
        descriptor = TRY(open_to_change(position));
    }
    const auto views = to_vector<BytesView>(pieces, &SharedBytes::view);
    runtime::reserve_blocks_ahead(*descriptor->file, position, bytes);
    TRY(descriptor->file->write_pieces_at(position, views));
    descriptor->is_unsynced = true;
    note_written(cuts, position + bytes);
    return {};
}

void LogFile::note_written(std::uint64_t cuts, std::uint64_t size) {
    const std::lock_guard lock(x_mutex);
    if (cuts == x_cuts) {
        x_written = size;
        trim();
    }
}

void LogFile::drop_cache() {
    const std::lock_guard lock(x_mutex);
    x_is_cached = false;
    trim();
}

// Frees the written pieces, except for the last small appends of a cached file.
void LogFile::trim() {
    const bool caches = x_is_cached && x_queue->x_budget && x_queue->x_budget->may_cache();
    std::size_t dropped = 0;
    for (std::size_t i = 0; i < x_memory.size() && x_memory[i].end() <= x_written; ++i) {
        if (!caches || !x_memory[i].is_copy || x_size - x_memory[i].end() >= kCachedBytes) {
            dropped = i + 1;
        }
    }
    drop_pieces(0, dropped);
}

void LogFile::drop_pieces(std::size_t first, std::size_t end) {
    for (std::size_t i = first; i < end; ++i) {
        if (x_memory[i].charged > 0) {
            x_queue->x_budget->x_copied -= x_memory[i].charged;
        }
    }
    x_memory.erase(x_memory.begin() + static_cast<std::ptrdiff_t>(first),
                   x_memory.begin() + static_cast<std::ptrdiff_t>(end));
    if (x_memory.empty()) {
        x_buffer = {};
        x_memory = std::vector<Piece>();  // an idle log keeps no memory
    }
}

LogFile::Parts LogFile::parts(std::uint64_t position, std::uint64_t size,
                              bool prefer_memory) const {
    const std::lock_guard lock(x_mutex);
    position = std::min(position, x_size);
    const std::uint64_t end = position + std::min(size, x_size - position);
    const std::uint64_t memory_begin =
        prefer_memory && !x_memory.empty() ? x_memory.front().position : x_written;
    std::uint64_t at = std::clamp(memory_begin, position, end);
    Parts parts{.file_bytes = at - position, .memory = {}};
    for (auto piece = std::ranges::upper_bound(x_memory, at, {}, &Piece::end); at < end; ++piece) {
        const std::uint64_t count = std::min(end, piece->end()) - at;
        parts.memory.push_back(piece->bytes.slice(at - piece->position, count));
        at += count;
    }
    return parts;
}

std::uint64_t LogFile::written_bytes() const {
    const std::lock_guard lock(x_mutex);
    return x_written;
}

Result<std::uint64_t> LogFile::size() {
    const std::lock_guard lock(x_mutex);
    return x_size;
}

void LogFile::note_harm(Harm harm) {
    if (x_harm.exchange(harm) != harm && !path().ends_with(kDeletedSuffix)) {
        x_queue->x_has_new_harm = true;
    }
}

// Decides whether the error of a read concerns this file or its whole directory.
Error LogFile::classify(Error error) {
    if (error.code == Errc::not_found && written_bytes() > 0) {
        note_harm(Harm::missing);
    }
    // Wrong permissions do not make records damaged, but these indexes can be built again.
    const bool is_index =
        path().ends_with(kOffsetIndexSuffix) || path().ends_with(kTimeIndexSuffix);
    if (!is_failed_read(error) && !(error.is_denied && is_index)) {
        return error;
    }
    note_harm(Harm::unreadable);
    auto& count = x_queue->x_open_files->unreadable_segments();
    if (path().ends_with(kLogSuffix) && !x_is_counted.exchange(true)) {
        ++count;
    }
    if (count > kUnreadableSegmentsMax) {
        error.message +=
            fmt::format("; {} segments are unreadable, so replace the disk", count.load());
    } else {
        error.code = Errc::malformed;
    }
    return error;
}

// Succeeds if the error says that a file of the log is gone, and its log directory is not. The
// caller holds x_naming.
Status LogFile::accept_loss(const Error& error) {
    const auto name = parse_segment_file_name(x_disk_name);
    if (!name || !name->state.empty()) {
        return fail(error);
    }
    return x_queue->restore_folder(error);
}

Result<std::shared_ptr<LogFile::Descriptor>> LogFile::open_to_change(std::uint64_t size) {
    if (auto open = find_descriptor()) {
        return open;
    }
    auto descriptor = open_descriptor();
    if (descriptor) {
        if (size > 0 && (*descriptor)->file->size().value_or(size) < size) {
            note_harm(Harm::missing);  // an older copy has taken its place
        }
        return descriptor;
    }
    std::unique_lock naming(x_queue->x_naming);
    TRY(accept_loss(descriptor.error()));
    if (size > 0) {
        note_harm(Harm::missing);
    }
    runtime::FileSystem& files = x_queue->x_open_files->files();
    const std::string lost = x_queue->disk_path(x_disk_name);
    log_warning("log", "{} was removed, and is created again without its {} bytes", lost, size);
    TRY(TRY(files.open(lost, runtime::OpenMode::create))->truncate(size));
    if (const Status synced = as_failed_sync(files.sync_directory(runtime::parent_of(lost)));
        !synced) {
        (void)files.remove(lost);  // or a retry would skip the sync
        return fail(synced.error());
    }
    naming.unlock();
    return open_descriptor();
}

Status LogFile::check_exists() {
    const auto descriptor = open_descriptor();
    return descriptor ? Status{} : fail(classify(descriptor.error()));
}

// A failure may be transient, so only the second one counts.
Result<std::size_t> LogFile::read_written(std::uint64_t offset, std::span<std::byte> buffer) {
    const auto read = [&]() -> Result<std::size_t> {
        return TRY(open_descriptor())->file->read_at(offset, buffer);
    };
    auto count = read();
    if (!count && is_failed_read(count.error()) && x_harm == Harm::none) {
        log_warning("log", "{}; check the disk", count.error().message);
        count = read();
    }
    return count ? count : fail(classify(count.error()));
}

Result<std::size_t> LogFile::read_at(std::uint64_t offset, std::span<std::byte> buffer) {
    const bool must_not_wait = NoWaitScope::is_active();
    if (must_not_wait) {
        TRY(NoWaitScope::count_read());
    }
    const Parts found = parts(offset, buffer.size(), NoWaitScope::uses_recent_batches());
    std::size_t count = 0;
    if (found.file_bytes > 0) {
        const std::span<std::byte> front = buffer.first(found.file_bytes);
        if (must_not_wait && !TRY(open_descriptor())->file->read_cached_at(offset, front)) {
            return would_block();
        }
        count = must_not_wait ? front.size() : TRY(read_written(offset, front));
        if (count < found.file_bytes) {
            return count;
        }
    }
    for (const SharedBytes& piece : found.memory) {
        copy_bytes(piece.view(), buffer.data() + count);
        count += piece.size();
    }
    return count;
}

std::shared_ptr<LogFile::Descriptor> LogFile::find_descriptor() const {
    const std::lock_guard lock(x_mutex);
    auto descriptor = x_descriptor.lock();
    if (descriptor) {
        descriptor->is_used.store(true, std::memory_order_relaxed);
    }
    return descriptor;
}

Result<std::shared_ptr<LogFile::Descriptor>> LogFile::open_descriptor() {
    if (auto descriptor = find_descriptor()) {
        return descriptor;
    }
    if (NoWaitScope::is_active()) {
        return would_block();
    }
    const std::lock_guard naming(x_queue->x_naming);
    if (auto descriptor = find_descriptor()) {
        return descriptor;
    }
    if (x_disk_name.empty()) {
        return fail(Errc::not_found, path() + " was removed");
    }
    auto descriptor = TRY(x_queue->x_open_files->open(x_queue->disk_path(x_disk_name)));
    const std::lock_guard lock(x_mutex);
    x_descriptor = descriptor;
    return descriptor;
}

void LogFile::close() {
    x_harm = Harm::none;  // another file may take the name
    std::unique_lock lock(x_mutex);
    const auto descriptor = std::exchange(x_descriptor, {}).lock();
    lock.unlock();
    if (descriptor) {
        x_queue->x_open_files->forget(*descriptor);
    }
}

std::shared_ptr<runtime::File> LogFile::opened() const {
    const auto descriptor = find_descriptor();
    if (!descriptor || descriptor->is_reserved) {
        return nullptr;
    }
    return {descriptor, descriptor->file.get()};
}

Result<std::shared_ptr<runtime::File>> LogFile::open() {
    const auto descriptor = TRY(open_descriptor());
    if (descriptor->is_reserved) {
        return fail(Errc::busy, "no file descriptor is left for readers; raise ulimit -n");
    }
    return std::shared_ptr<runtime::File>(descriptor, descriptor->file.get());
}

Status LogFile::sync_data() {
    TRY(x_queue->drain());
    return sync_written();
}

Status LogFile::sync_written() {
    const auto descriptor = open_descriptor();
    if (!descriptor) {
        const std::lock_guard naming(x_queue->x_naming);
        const bool is_dropped = x_disk_name.empty() || x_disk_name.ends_with(kDeletedSuffix);
        if (is_dropped) {
            return ignore_missing(fail(descriptor.error()));
        }
        TRY(accept_loss(descriptor.error()));
        note_harm(Harm::missing);
        return {};
    }
    Descriptor& open = **descriptor;
    const std::lock_guard syncing(open.syncing);
    if (open.sync_status) {
        note_sync();
        open.sync_status = open.file->sync_data();
    }
    return open.sync_status;
}

Status LogFile::queue_sync() {
    return x_queue->run_barrier([self = shared_from_this()](runtime::FileSystem&) {
        return self->x_is_abandoned ? Status{} : as_failed_sync(self->sync_written());
    });
}

void LogFile::note_sync() {
    if (const auto descriptor = find_descriptor()) {
        descriptor->is_unsynced = false;
    }
    const std::lock_guard lock(x_mutex);
    x_written_back = x_written;
}

std::uint64_t LogFile::dirty_bytes() const {
    const std::lock_guard lock(x_mutex);
    return x_written - x_written_back;
}

std::optional<LogFile::Range> LogFile::take_write_back(std::uint64_t bytes_min) {
    const std::lock_guard lock(x_mutex);
    if (x_written < x_written_back + bytes_min) {
        return std::nullopt;
    }
    // A write waits for a page that is being written back, and large writes make large pages.
    const std::uint64_t end = x_written - x_written % (bytes_min / 4);
    return Range{std::exchange(x_written_back, end), end};
}

void LogFile::release_old_pages() {
    std::unique_lock lock(x_mutex);
    const std::uint64_t old = x_written_back - std::min(x_written_back, kKeptPageBytes);
    const std::uint64_t end = old - old % runtime::kHugePageBytes;
    if (end <= x_released) {
        return;
    }
    const std::uint64_t size = std::min(end - std::exchange(x_released, end), kReleasedBytesMax);
    lock.unlock();
    if (const auto file = opened()) {
        runtime::release_pages(*file, end - size, size);
    }
}

void LogFile::read_ahead(std::uint64_t position, std::uint64_t size) const {
    if (const auto file = opened()) {
        runtime::start_reading(*file, position, size);
    }
}

}  // namespace millrace::broker::log
