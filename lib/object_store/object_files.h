// Objects as files below a directory. Every call blocks. Calls may run on several threads and in
// several processes at once, and need no locks: an object appears by one rename.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "lib/base/time.h"
#include "lib/object_store/store.h"
#include "lib/runtime/file_system.h"

namespace millrace::object_store {

// Makes the name of an unfinished file unique, and tells its age.
struct Stamp {
    WallTime time;
    std::uint64_t random = 0;
};

// The caller has checked the arguments with keys.h. The errors are those of Store.
class ObjectFiles {
 public:
    // Unfinished files and uploads are collected at this age.
    static constexpr Duration kUnfinishedAgeMax = std::chrono::hours(24);

    ObjectFiles(runtime::FileSystem& files, std::string root);

    // Whether anybody has written below the root. No call removes the sign of that.
    bool is_in_use() const { return x_must_be_in_use || x_files.exists(x_unfinished); }
    // From now on, a root that looks new is a mount point without its mount, and all calls fail.
    void expect_in_use() { x_must_be_in_use = true; }

    Status put(const std::string& key, BytesView body, Stamp stamp) const;
    Result<SharedBytes> get(const std::string& key, std::uint64_t bytes_max) const;
    Result<SharedBytes> get_range(const std::string& key, Range range) const;
    Result<std::uint64_t> size_of(const std::string& key) const;
    // A page ends after a whole directory, and its token is the next directory.
    Result<Listing> list(const std::string& prefix, const std::string& token) const;
    Status remove(const std::vector<std::string>& keys) const;

    Result<Upload> begin_upload(const std::string& key, Stamp stamp) const;
    Result<Part> put_part(const Upload& upload, std::uint32_t number, BytesView body) const;
    Status complete_upload(const Upload& upload, const std::vector<Part>& parts, Stamp stamp) const;
    // Also removes what a put of the key has left when its process died.
    Status abort_uploads(const std::string& key) const;
    Status collect(WallTime now) const;

    // Returns the error of a call as the store reports it, which depends on whether the root exists.
    Error explain(Error error) const;

 private:
    std::string path_of(std::string_view key) const;
    Status check_root() const;
    Status check_mount() const;
    Result<bool> is_directory(const std::string& path) const;
    Result<bool> is_object(const std::string& key) const;
    Result<std::unique_ptr<runtime::File>> open_object(const std::string& key) const;
    Result<std::string> unfinished_path(const std::string& key, Stamp stamp) const;
    Result<std::string> upload_path(const Upload& upload) const;
    // Writes the unfinished file at `path`, and makes it the object. After an error it is removed.
    Status write_object(const std::string& key, const std::string& path,
                        const std::function<Status(runtime::File&)>& write) const;
    Status publish(const std::string& from, const std::string& key) const;
    Status visit(const std::string& prefix, const std::string& from, Listing& listing) const;
    Status remove_unfinished(const std::function<bool(const std::string& name)>& is_due) const;

    runtime::FileSystem& x_files;
    const std::string x_root;
    const std::string x_unfinished;
    bool x_must_be_in_use = false;
};

}  // namespace millrace::object_store
