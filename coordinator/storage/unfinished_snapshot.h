// The file of a snapshot while it is being written, "<writer>.snapshot.<zxid>….tmp": recovery passes over it, and the next start removes it.
// Java's server would take "snapshot.<zxid>.tmp" for a snapshot.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "coordinator/storage/file_names.h"

namespace millrace::coordinator::storage {

// Used by one thread at a time. The file system outlives it. Errors: io_error, disk_full.
class UnfinishedSnapshot {
 public:
    // writer: begins the name, since a leader's snapshot may arrive while this server writes its own of the same zxid. Touches nothing before
    // the first append.
    UnfinishedSnapshot(runtime::FileSystem& files, std::string directory, std::string_view writer,
                       std::int64_t zxid, SnapshotCompression compression);

    Status append(BytesView bytes);
    // Everything appended is durable then, and nothing follows.
    Status sync();
    // Gives the file its name, durably. After sync().
    Status publish();
    // The same with another path, for a file that is no part of the history.
    Status publish_as(const std::string& path);
    // The log needs the space.
    void remove();

    // What the file is called by now, and what it will be called.
    SnapshotFile unfinished() const;
    const std::string& path() const { return x_file.path; }

 private:
    runtime::FileSystem& x_files;
    std::string x_directory;
    std::string x_unfinished;  // path
    SnapshotFile x_file;
    std::unique_ptr<runtime::File> x_open;
    std::size_t x_unsynced = 0;  // bytes
    bool x_made = false;
};

}  // namespace millrace::coordinator::storage
