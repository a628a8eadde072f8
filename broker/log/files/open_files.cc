#include "broker/log/files/open_files.h"

#include "lib/runtime/descriptors.h"

namespace millrace::broker::log {

namespace {

bool lacks_descriptors(const Result<std::unique_ptr<runtime::File>>& opened) {
    return opened ? runtime::is_reserved_descriptor((*opened)->descriptor())
                  : opened.error().code == Errc::busy;
}

// Whether somebody has removed the file, or put a copy in its place that lacks later writes.
bool is_displaced(runtime::FileSystem& files, const OpenFiles::Descriptor& open) {
    const std::uint64_t size = open.file->size().value_or(0);
    const auto named = files.open(open.path, runtime::OpenMode::read);
    return named ? (*named)->size().value_or(size) < size : named.error().code == Errc::not_found;
}

}  // namespace

Result<std::shared_ptr<OpenFiles::Descriptor>> OpenFiles::open(const std::string& path) {
    auto opened = x_files.open(path, runtime::OpenMode::read_write);
    bool is_short = lacks_descriptors(opened);
    if (is_short && close_all()) {
        opened = x_files.open(path, runtime::OpenMode::read_write);
        is_short = lacks_descriptors(opened);
    }
    auto file = TRY(std::move(opened));
    const auto closer = x_closer.lock();
    auto descriptor = std::make_shared<Descriptor>();
    descriptor->file = closer ? closer->share(std::move(file)) : std::move(file);
    descriptor->path = path;
    descriptor->is_reserved = is_short;
    if (!is_short && x_open_max > 0) {
        Cache::node_type evicted;
        const std::lock_guard lock(x_mutex);
        if (x_cache.size() >= x_open_max) {
            evicted = evict();
        }
        descriptor->number = ++x_opened;
        x_cache.emplace(descriptor->number, descriptor);
    }
    return descriptor;
}

// The clock algorithm. A file with unsynced records goes only if no other one is found soon.
OpenFiles::Cache::node_type OpenFiles::evict() {
    constexpr int kCandidatesMax = 64;
    for (int tried = 1;; ++tried) {
        auto at = x_cache.upper_bound(x_clock_hand);
        at = at == x_cache.end() ? x_cache.begin() : at;
        x_clock_hand = at->first;
        const bool is_needed = at->second->is_used.exchange(false) || at->second->is_unsynced;
        if (!is_needed || tried == kCandidatesMax) {
            return x_cache.extract(at);
        }
    }
}

void OpenFiles::forget(const Descriptor& descriptor) {
    Cache::node_type closed;
    const std::lock_guard lock(x_mutex);
    closed = x_cache.extract(descriptor.number);
}

void OpenFiles::close_idle() {
    Cache closed;
    std::unique_lock lock(x_mutex);
    for (auto next = x_cache.begin(); next != x_cache.end();) {
        const auto at = next++;
        if (!at->second->is_used.exchange(false) && !at->second->is_unsynced) {
            closed.insert(x_cache.extract(at));
        }
    }
    const Cache busy = x_cache;
    lock.unlock();
    for (const auto& [number, descriptor] : busy) {
        if (is_displaced(x_files, *descriptor)) {
            forget(*descriptor);
        }
    }
}

bool OpenFiles::close_all() {
    Cache closed;
    const std::lock_guard lock(x_mutex);
    closed.swap(x_cache);
    return !closed.empty();
}

std::size_t OpenFiles::open_count() const {
    const std::lock_guard lock(x_mutex);
    return x_cache.size();
}

}  // namespace millrace::broker::log
