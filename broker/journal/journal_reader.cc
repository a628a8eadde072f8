#include "broker/journal/journal_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "lib/base/text.h"
#include "lib/runtime/page_advice.h"

namespace millrace::broker::journal {

namespace {

constexpr std::size_t kScanBytes = 256 * kBlockBytes;

// The paths of the journal's files by their numbers.
Result<std::map<std::uint32_t, std::string>> list_files(runtime::FileSystem& files,
                                                        const std::string& folder) {
    std::map<std::uint32_t, std::string> paths;
    for (const runtime::DirectoryEntry& entry : TRY(files.list(folder))) {
        const std::string digits = entry.name.substr(entry.name.find('.') + 1);
        const std::uint32_t number = parse_integer<std::uint32_t>(digits).value_or(0);
        if (entry.name == file_name(number)) {
            paths[number] = runtime::join_path(folder, entry.name);
        }
    }
    return paths;
}

}  // namespace

Result<JournalReader> JournalReader::open(runtime::FileSystem& files, const std::string& directory,
                                          const JournalTraces& traces) {
    JournalReader reader;
    reader.x_id = traces.marked_id;
    const std::string folder = runtime::join_path(directory, kFolderName);
    std::map<std::uint32_t, std::string> paths;
    if (traces.has_folder) {
        paths = TRY(list_files(files, folder));
    }
    for (const auto& [number, path] : paths) {
        TRY(reader.open_file(files, path, number));
    }
    for (std::size_t file = 0; file < reader.x_files.size(); ++file) {
        TRY(reader.find_frames(file));
    }
    TRY(reader.select_frames());
    // The files are numbered without gaps.
    std::uint32_t first_missing = 0;
    while (paths.contains(first_missing)) {
        ++first_missing;
    }
    if (first_missing < std::max(paths.size(), reader.x_files_counted)) {
        reader.x_losses.push_back(runtime::join_path(folder, file_name(first_missing)) +
                                  " is missing");
    }
    return reader;
}

Status JournalReader::open_file(runtime::FileSystem& files, const std::string& path,
                                std::uint32_t number) {
    auto file = TRY(files.open(path, runtime::OpenMode::read));
    const std::uint64_t size = TRY(file->size());
    // The journal is written past the page cache. On btrfs, a program that read it meanwhile can
    // have left outdated pages there.
    runtime::release_pages(*file, 0, size);
    x_buffer.resize(kBlockBytes);
    x_buffer.resize(TRY(file->read_at(0, x_buffer)));
    const Result<FileHeader> header = decode_file_header(x_buffer);
    if (!header && header.error().code == Errc::unsupported) {
        return fail(Errc::unsupported,
                    fmt::format("{}: {}. Start the release that wrote it, or run its command "
                                "'millrace recover' on the log directory",
                                path, header.error().message));
    }
    if (header && x_id == 0) {
        x_id = header->journal_id;
    }
    if (!header) {
        x_losses.push_back(path + " has a damaged header");
    } else if (header->journal_id != x_id || header->number != number) {
        x_losses.push_back(path + " belongs to another journal");
    } else if (size < header->file_bytes) {
        x_losses.push_back(
            fmt::format("{} has {} of its {} bytes", path, size, header->file_bytes));
    }
    x_paths.push_back(path);
    x_files.push_back(std::move(file));
    return {};
}

// Every block is examined, because a stale frame may be partly overwritten by later ones.
Status JournalReader::find_frames(std::size_t file) {
    x_buffer.resize(kScanBytes);
    std::size_t count = kScanBytes;
    for (std::uint64_t start = kBlockBytes; count == kScanBytes; start += kScanBytes) {
        count = TRY(x_files[file]->read_at(start, x_buffer));
        for (std::size_t at = 0; at < count; at += kBlockBytes) {
            if (const auto header =
                    decode_frame_header(x_id, BytesView(x_buffer).first(count).subspan(at))) {
                x_frames.push_back({*header, file, start + at});
            }
        }
    }
    return {};
}

// Keeps the intact frames from the newest tail on. That tail holds even if its frame is torn: the
// segments had the older entries before the frame was written.
Status JournalReader::select_frames() {
    if (x_frames.empty()) {  // a new journal has one
        x_losses.emplace_back("none of its frames was found");
        return {};
    }
    std::ranges::sort(x_frames, {}, [](const Frame& frame) { return frame.header.sequence; });
    const FrameHeader newest = x_frames.back().header;
    x_files_counted = std::max<std::size_t>(newest.files, 1);
    std::uint64_t wanted = newest.tail;
    std::uint64_t missing = 0;
    std::vector<Frame> intact;
    for (const Frame& frame : x_frames) {
        if (frame.header.sequence < wanted) {
            continue;
        }
        if (const auto entries = read(frame); entries) {
            missing += frame.header.sequence - wanted;
            wanted = frame.header.sequence + 1;
            intact.push_back(frame);
        } else if (entries.error().code != Errc::malformed) {
            return fail(entries.error());
        }
    }
    // Only the newest frame may be torn.
    if (intact.empty() || intact.back().header.sequence != newest.sequence) {
        missing += newest.sequence - wanted;
    }
    if (missing > 0) {
        x_losses.push_back(fmt::format("{} of the frames {} to {} in {} cannot be read", missing,
                                       newest.tail, newest.sequence,
                                       runtime::parent_of(x_paths.front())));
    }
    x_frames = std::move(intact);
    return {};
}

Result<std::vector<Entry>> JournalReader::read(const Frame& frame) {
    x_buffer.resize(kFrameHeaderBytes + frame.header.body_bytes);
    x_buffer.resize(TRY(x_files[frame.file]->read_at(frame.position, x_buffer)));
    return decode_entries(frame.header, x_buffer);
}

Status JournalReader::for_each(const std::function<Status(const Entry&)>& visit) {
    for (const Frame& frame : x_frames) {
        const auto entries = read(frame);
        if (!entries) {  // it was intact a moment ago
            return fail(Errc::io_error,
                        fmt::format("{}: {}", x_paths[frame.file], entries.error().message));
        }
        for (const Entry& entry : *entries) {
            TRY(visit(entry));
        }
    }
    return {};
}

}  // namespace millrace::broker::journal
