#include "broker/journal/file_set.h"

#include "broker/journal/journal_directory.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::journal {

namespace {

constexpr unsigned kThreads = 2;  // one writes frames while the other one fills a new file
constexpr Duration kShortagePause = 60s;
// The journal grows only while this many times its size stays free for the logs.
constexpr std::uint64_t kFreeFactor = 4;
// A new file is complete by the time that frames have used one in so many bytes of the journal.
constexpr std::uint64_t kGrowthParts = 16;
// Without frames, a new file gets a piece after each such pause.
constexpr Duration kFillPause = 100ms;

bool is_shortage(const Error& error) {
    return error.code == Errc::busy || error.code == Errc::disk_full;
}

Status prepare_file(runtime::FileSystem& files, const std::string& directory,
                    const FileHeader& header, std::uint64_t total_bytes, const DiskRoom& room) {
    TRY(room.check(header.file_bytes + total_bytes * kFreeFactor));
    room.charge(header.file_bytes);
    return header.number == 0 ? prepare_journal(files, directory, header.journal_id) : Status{};
}

}  // namespace

FileSet::FileSet(runtime::Runtime& runtime, std::string directory, Space& space, DiskRoom room,
                 std::function<void(const Status&)> on_change)
    : x_runtime(runtime),
      x_directory(std::move(directory)),
      x_space(space),
      x_room(std::move(room)),
      x_on_change(std::move(on_change)) {}

void FileSet::run(std::move_only_function<Status()> work,
                  std::move_only_function<void(const Status&)> then) {
    if (!x_threads) {
        x_threads = x_runtime.disk.new_group("disk-journal", kThreads);
    }
    const auto status = std::make_shared<Status>();
    x_runtime.disk.submit_to(
        *x_threads, [status, work = std::move(work)]() mutable { *status = work(); },
        x_life.guard([status, then = std::move(then)]() mutable { then(*status); }));
}

void FileSet::grow() {
    const std::uint64_t bytes = x_space.next_file_bytes();
    if (bytes == 0 || x_is_busy || x_phase == Phase::removing ||
        x_runtime.loop.now() < x_paused_until) {
        return;
    }
    if (x_phase == Phase::absent) {
        x_phase = Phase::creating;
        x_id = x_runtime.loop.random().next() | 1;
        x_buffer = std::make_shared<runtime::AlignedBuffer>();
    }
    x_is_busy = true;
    const FileHeader header{x_id, static_cast<std::uint32_t>(x_files.size()), bytes};
    x_growth = Growth{std::make_shared<NewFile>(x_runtime.files, x_directory, header), header};
    allow_filling(x_phase == Phase::creating ? bytes : NewFile::kPieceBytes);
}

void FileSet::allow_filling(std::uint64_t bytes) {
    if (x_growth) {
        x_growth->allowed_bytes += bytes;
        fill();
    }
}

void FileSet::fill() {
    Growth& growth = *x_growth;
    const std::uint64_t bytes = growth.header.file_bytes;
    const std::uint64_t end =
        growth.allowed_bytes >= bytes
            ? bytes
            : growth.allowed_bytes / NewFile::kPieceBytes * NewFile::kPieceBytes;
    if (growth.is_filling || end == growth.begun_bytes) {
        return;
    }
    growth.is_filling = true;
    x_runtime.loop.cancel(growth.pause);
    const bool is_first = std::exchange(growth.begun_bytes, end) == 0;
    const std::uint64_t total = std::max(x_space.total_bytes() + bytes, Space::kFilesMin * bytes);
    const auto made = std::make_shared<std::shared_ptr<JournalFile>>();
    run(
        [&files = x_runtime.files, directory = x_directory, header = growth.header,
         file = growth.file, room = x_room, is_first, end, total, made]() -> Status {
            if (is_first) {
                TRY(prepare_file(files, directory, header, total, room));
            }
            TRY(file->fill(end));
            if (end == header.file_bytes) {
                *made = std::make_shared<JournalFile>(TRY(file->finish()));
            }
            return {};
        },
        [this, made, bytes](const Status& status) {
            if (status && *made == nullptr) {
                x_growth->is_filling = false;
                x_growth->pause = x_runtime.loop.run_after(
                    kFillPause, x_life.guard([this] { allow_filling(NewFile::kPieceBytes); }));
                fill();
                return;
            }
            x_growth.reset();
            x_is_busy = false;
            status ? added(std::move(*made), bytes) : not_added(status.error());
        });
}

void FileSet::added(std::shared_ptr<JournalFile> file, std::uint64_t bytes) {
    x_has_warned = false;
    x_files.push_back(std::move(file));
    x_space.add_file(bytes);
    if (x_files.size() == 1) {  // it came with its first frame
        x_space.written(x_space.place(kBlockBytes, x_space.next_sequence()));
    }
    if (x_files.size() == Space::kFilesMin) {
        x_phase = Phase::ready;
        log_info("journal", "{}: small appends now share a journal, written {}", x_directory,
                 x_files.back()->is_direct() ? "directly" : "through the page cache");
    }
    x_on_change({});
}

void FileSet::not_added(const Error& error) {
    if (!is_shortage(error)) {
        x_on_change(fail(error));
        return;
    }
    x_paused_until = x_runtime.loop.now() + kShortagePause;
    const bool exists = x_phase == Phase::ready;
    if (!std::exchange(x_has_warned, true)) {
        log_warning("journal", "{}: cannot {} the journal: {}. {}", x_directory,
                    exists ? "enlarge" : "create", error.message,
                    exists ? "The logs are synced more often, which is slower"
                           : "Each log is synced by itself, which is as safe but slower");
    }
    if (!exists) {
        remove();
    }
    x_on_change({});
}

void FileSet::remove() {
    CHECK(!x_is_busy);
    x_is_busy = true;
    x_phase = Phase::removing;
    run(
        [&files = x_runtime.files, directory = x_directory, buffer = std::move(x_buffer),
         open = std::exchange(x_files, {})]() mutable {
            open.clear();
            return remove_journal(files, directory);
        },
        [this](const Status& status) {
            x_is_busy = false;
            if (status) {
                x_phase = Phase::absent;
                x_space.clear();
            }
            x_on_change(status || is_shortage(status.error()) ? Status{} : status);
        });
}

Status FileSet::remove_now() {
    x_files.clear();
    return x_phase == Phase::absent ? Status{} : remove_journal(x_runtime.files, x_directory);
}

void FileSet::write(const Space::Placement& place, std::uint64_t bytes,
                    std::span<const Entry> entries, std::shared_ptr<const void> owner,
                    std::move_only_function<void(const Status&)> then) {
    const std::uint64_t before_first = x_space.first_sequence() - 1;
    const FrameHeader header{.sequence = place.sequence - before_first,
                             .tail = place.tail - before_first,
                             .files = place.file_count};
    run(
        [file = x_files.at(place.file), buffer = x_buffer, id = x_id, header,
         position = place.position, bytes, entries, owner = std::move(owner)] {
            const auto frame = buffer->first(bytes);
            encode_frame(id, header, entries, frame);
            return file->write(position, frame);
        },
        std::move(then));
    if (x_growth) {
        allow_filling(bytes * kGrowthParts * x_growth->header.file_bytes / x_space.total_bytes());
    }
    // Each log in the frame still has work at the end of this turn, which the write need not wait for.
    x_runtime.disk.start_now(*x_threads);
}

}  // namespace millrace::broker::journal
