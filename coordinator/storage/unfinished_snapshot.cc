#include "coordinator/storage/unfinished_snapshot.h"

#include <fmt/format.h>

#include "lib/base/log.h"

namespace millrace::coordinator::storage {

namespace {

// The log waits for what the disk has to write before it, and that must not be a whole snapshot.
constexpr std::size_t kUnsyncedMax = 256 << 10;

}  // namespace

UnfinishedSnapshot::UnfinishedSnapshot(runtime::FileSystem& files, std::string directory,
                                       std::string_view writer, std::int64_t zxid,
                                       SnapshotCompression compression)
    : x_files(files), x_directory(std::move(directory)) {
    x_file.zxid = zxid;
    x_file.compression = compression;
    const std::string name = snapshot_file_name(zxid, compression);
    x_file.path = runtime::join_path(x_directory, name);
    x_unfinished = runtime::join_path(x_directory, fmt::format("{}.{}.tmp", writer, name));
}

SnapshotFile UnfinishedSnapshot::unfinished() const {
    SnapshotFile file = x_file;
    file.path = x_unfinished;
    return file;
}

Status UnfinishedSnapshot::append(BytesView bytes) {
    if (!x_open) {
        x_open = TRY(x_files.open(unfinished().path, runtime::OpenMode::truncate));
        x_made = true;
    }
    TRY(x_open->write_at(x_file.bytes, bytes));
    x_file.bytes += bytes.size();
    x_unsynced += bytes.size();
    if (x_unsynced < kUnsyncedMax) {
        return {};
    }
    x_unsynced = 0;
    return x_open->sync_data();
}

Status UnfinishedSnapshot::sync() {
    const Status synced = x_open->sync_data();
    x_open.reset();
    return synced;
}

Status UnfinishedSnapshot::publish() {
    return publish_as(x_file.path);
}

Status UnfinishedSnapshot::publish_as(const std::string& path) {
    TRY(x_files.rename(unfinished().path, path));
    x_made = false;
    return x_files.sync_directory(x_directory);
}

void UnfinishedSnapshot::remove() {
    x_open.reset();
    if (std::exchange(x_made, false)) {
        const Status removed = x_files.remove(unfinished().path);
        if (!removed) {
            log_warning("snapshot", "{}", removed.error().message);
        }
    }
}

}  // namespace millrace::coordinator::storage
