// Keeps the descriptors of closed segments and their indexes below a number: the ones used longest ago are given up. A file in
// use stays open through its shared pointer. All are given up when the process runs short of descriptors (runtime/descriptors.h).
#pragma once

#include <list>
#include <memory>
#include <string>
#include <unordered_map>

#include "lib/base/result.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

class OpenFiles {
 public:
    OpenFiles(runtime::FileSystem& files, std::size_t open_max)
        : x_files(files), x_open_max(open_max) {}

    // Opens for reading and writing; the file must exist. Errors: not_found, io_error.
    Result<std::shared_ptr<runtime::File>> open(const std::string& path);
    // The same for a file that the caller keeps open for long. Null: no descriptor can be spared now.
    Result<std::shared_ptr<runtime::File>> open_to_keep(const std::string& path);
    // To be called before a file or its folder is renamed or removed.
    void forget(const std::string& path);
    void forget_folder(const std::string& directory);
    std::size_t open_count() const { return x_recent.size(); }
    runtime::FileSystem& files() { return x_files; }

 private:
    struct Entry {
        std::string path;
        std::shared_ptr<runtime::File> file;
    };

    Result<std::unique_ptr<runtime::File>> open_making_room(const std::string& path);

    runtime::FileSystem& x_files;
    bool x_is_short = false;  // the last open_to_keep found no descriptor
    std::size_t x_open_max;
    std::list<Entry> x_recent;  // used last first
    std::unordered_map<std::string, std::list<Entry>::iterator> x_by_path;
};

}  // namespace millrace::broker::log
