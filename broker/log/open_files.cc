#include "broker/log/open_files.h"

#include "lib/base/log.h"
#include "lib/runtime/descriptors.h"

namespace millrace::broker::log {

namespace {

bool lacks_descriptors(const Result<std::unique_ptr<runtime::File>>& opened) {
    return opened ? runtime::is_reserved_descriptor((*opened)->descriptor())
                  : opened.error().code == Errc::busy;
}

}  // namespace

Result<std::unique_ptr<runtime::File>> OpenFiles::open_making_room(const std::string& path) {
    if (auto opened = x_files.open(path, runtime::OpenMode::read_write);
        x_recent.empty() || !lacks_descriptors(opened)) {
        return opened;
    }
    x_by_path.clear();
    x_recent.clear();
    return x_files.open(path, runtime::OpenMode::read_write);
}

Result<std::shared_ptr<runtime::File>> OpenFiles::open_to_keep(const std::string& path) {
    auto opened = open_making_room(path);
    const bool was_short = std::exchange(x_is_short, lacks_descriptors(opened));
    if (!x_is_short) {
        return std::shared_ptr<runtime::File>(TRY(std::move(opened)));
    }
    if (!was_short) {
        log_warning(
            "log",
            "no file descriptor is left for {}: appends are refused until one is free; raise "
            "ulimit -n, or lower max.connections",
            path);
    }
    return nullptr;
}

Result<std::shared_ptr<runtime::File>> OpenFiles::open(const std::string& path) {
    if (const auto found = x_by_path.find(path); found != x_by_path.end()) {
        x_recent.splice(x_recent.begin(), x_recent, found->second);
        return found->second->file;
    }
    std::shared_ptr<runtime::File> file = TRY(open_making_room(path));
    if (runtime::is_reserved_descriptor(file->descriptor())) {
        return file;
    }
    x_recent.push_front({path, file});
    x_by_path[path] = x_recent.begin();
    if (x_recent.size() > x_open_max) {
        x_by_path.erase(x_recent.back().path);
        x_recent.pop_back();
    }
    return file;
}

void OpenFiles::forget(const std::string& path) {
    if (const auto found = x_by_path.find(path); found != x_by_path.end()) {
        x_recent.erase(found->second);
        x_by_path.erase(found);
    }
}

void OpenFiles::forget_folder(const std::string& directory) {
    const std::string prefix = directory + "/";
    for (auto entry = x_recent.begin(); entry != x_recent.end();) {
        const auto next = std::next(entry);
        if (entry->path.starts_with(prefix)) {
            x_by_path.erase(entry->path);
            x_recent.erase(entry);
        }
        entry = next;
    }
}

}  // namespace millrace::broker::log
