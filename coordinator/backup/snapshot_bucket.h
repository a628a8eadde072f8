// Moves snapshots between files and a bucket, one chunk at a time and away from the loop.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "coordinator/backup/catalog.h"
#include "lib/jobs/job.h"
#include "lib/object_store/store.h"
#include "lib/runtime/file_closer.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::coordinator::backup {

// Whether an error of SnapshotBucket::read is about the object, and not about the store or the disk.
bool is_unusable(const Error& error);

// Every job can fail with the errors of object_store::Store. A catalog must outlive the job that gets it.
class SnapshotBucket {
 public:
    SnapshotBucket(const runtime::Runtime& runtime, std::unique_ptr<object_store::Store> store,
                   std::string secret);

    jobs::Job<Catalog> list(std::string name);
    // Uploads the file and then its receipt, and adds it to the catalog.
    jobs::Job<> upload(Catalog& catalog, SnapshotId id, std::string path);
    // Authenticates a snapshot of the catalog, and writes it to a file unless the path is empty.
    // Errors: not_found, malformed, unsupported (a newer format), conflict (another key).
    jobs::Job<> read(const Catalog& catalog, SnapshotId id, std::string path);
    jobs::Job<> remove(Catalog& catalog, std::vector<SnapshotId> ids);
    // Removes a file that read() has written or upload() has read, if it is there.
    void remove_file(std::string path);

 private:
    struct OpenFile {
        std::shared_ptr<runtime::File> file;
        std::uint64_t size = 0;
    };

    // The work must own what it uses, because its job may be destroyed meanwhile.
    template <class T>
    jobs::Future<T> off_loop(std::function<Result<T>()> work);
    jobs::Future<OpenFile> open(const std::string& path, runtime::OpenMode mode);
    jobs::Job<std::string> sealing_key(std::uint64_t ensemble);
    jobs::Job<Bytes> sealed_chunk(OpenFile source, SnapshotId id, std::uint32_t number);
    // Both return the size of the object.
    jobs::Job<std::uint64_t> put_whole(std::string object, OpenFile source, SnapshotId id);
    jobs::Job<std::uint64_t> put_in_parts(std::string object, OpenFile source, SnapshotId id);
    jobs::Future<> put(const std::string& object, Bytes body);
    jobs::Job<SharedBytes> get(std::string object, object_store::Range range, std::uint64_t size);
    jobs::Job<> read_chunks(std::string object, std::uint64_t size, SnapshotId id,
                            std::shared_ptr<runtime::File> target);

    runtime::Runtime x_runtime;
    std::unique_ptr<object_store::Store> x_store;
    std::string x_secret;
    runtime::ThreadGroup x_thread;
    runtime::DiskLane x_lane;
    runtime::FileCloser x_closer;
    std::uint64_t x_key_ensemble = 0;
    std::string x_key;  // of that ensemble; empty before the first one is derived
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::backup
