#include "coordinator/storage/file_names.h"

#include <algorithm>
#include <optional>

#include "lib/base/text.h"

namespace millrace::coordinator::storage {
namespace {

constexpr std::string_view kLogPrefix = "log.";
constexpr std::string_view kSnapshotPrefix = "snapshot.";

// A zxid is unsigned in file names and signed everywhere else.
std::optional<std::int64_t> parse_zxid(std::string_view digits) {
    const auto value = parse_integer<std::uint64_t>(digits, 16);
    return value ? std::optional(static_cast<std::int64_t>(*value)) : std::nullopt;
}

constexpr std::array<std::pair<std::string_view, SnapshotCompression>, 2> kSuffixes{
    {{".gz", SnapshotCompression::gzip}, {".snappy", SnapshotCompression::snappy}}};

SnapshotCompression take_compression(std::string_view& name) {
    for (const auto& [suffix, compression] : kSuffixes) {
        if (name.ends_with(suffix)) {
            name.remove_suffix(suffix.size());
            return compression;
        }
    }
    return SnapshotCompression::none;
}

Result<std::vector<runtime::DirectoryEntry>> entries_of(runtime::FileSystem& files,
                                                        const std::string& directory) {
    if (!TRY(files.is_present(directory))) {
        return std::vector<runtime::DirectoryEntry>{};
    }
    return files.list(directory);
}

}  // namespace

std::string log_file_name(std::int64_t first_zxid) {
    return fmt::format("log.{:x}", static_cast<std::uint64_t>(first_zxid));
}

std::string snapshot_file_name(std::int64_t zxid, SnapshotCompression compression) {
    std::string name = fmt::format("snapshot.{:x}", static_cast<std::uint64_t>(zxid));
    for (const auto& [suffix, of] : kSuffixes) {
        name += of == compression ? suffix : std::string_view();
    }
    return name;
}

SnapshotFile snapshot_at(std::string path) {
    std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
    const SnapshotCompression compression = take_compression(name);
    std::optional<std::int64_t> zxid;
    if (name.starts_with(kSnapshotPrefix)) {
        zxid = parse_zxid(name.substr(kSnapshotPrefix.size()));
    }
    return {.zxid = zxid.value_or(-1), .compression = compression, .path = std::move(path)};
}

Result<std::vector<LogFile>> list_logs(runtime::FileSystem& files, const std::string& directory) {
    std::vector<LogFile> logs;
    for (const runtime::DirectoryEntry& entry : TRY(entries_of(files, directory))) {
        if (entry.is_directory || !entry.name.starts_with(kLogPrefix)) {
            continue;
        }
        if (const auto zxid = parse_zxid(std::string_view(entry.name).substr(kLogPrefix.size()))) {
            logs.push_back({*zxid, runtime::join_path(directory, entry.name), entry.size,
                            entry.modified_millis});
        }
    }
    std::ranges::sort(logs, {}, &LogFile::first_zxid);
    return logs;
}

std::vector<LogFile> logs_behind(std::vector<LogFile> logs, std::int64_t zxid) {
    std::size_t first = 0;
    while (first + 1 < logs.size() && logs[first + 1].first_zxid <= zxid + 1) {
        ++first;
    }
    logs.erase(logs.begin(), logs.begin() + static_cast<std::ptrdiff_t>(first));
    return logs;
}

Result<std::vector<SnapshotFile>> list_snapshots(runtime::FileSystem& files,
                                                 const std::string& directory) {
    std::vector<SnapshotFile> snapshots;
    for (const runtime::DirectoryEntry& entry : TRY(entries_of(files, directory))) {
        SnapshotFile snapshot = snapshot_at(runtime::join_path(directory, entry.name));
        if (!entry.is_directory && snapshot.zxid != -1) {
            snapshot.bytes = entry.size;
            snapshot.modified_millis = entry.modified_millis;
            snapshots.push_back(std::move(snapshot));
        }
    }
    std::ranges::sort(snapshots, {}, &SnapshotFile::zxid);
    return snapshots;
}

}  // namespace millrace::coordinator::storage
