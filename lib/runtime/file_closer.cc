#include "lib/runtime/file_closer.h"

#include <mutex>

namespace millrace::runtime {

struct FileCloser::Target {
    Target(DiskPool& on_pool, ThreadGroup on_threads) : pool(&on_pool), threads(on_threads) {}

    void close(std::unique_ptr<File> file) {
        if (!is_on_loop()) {
            return;
        }
        const std::lock_guard lock(mutex);
        if (pool != nullptr) {
            pool->submit_to(threads, [file = std::move(file)] {}, nullptr);
        }
    }

    std::mutex mutex;
    DiskPool* pool;  // null once the closer is gone
    ThreadGroup threads;
};

FileCloser::FileCloser(DiskPool& pool, ThreadGroup threads)
    : x_target(std::make_shared<Target>(pool, threads)) {}

FileCloser::~FileCloser() {
    const std::lock_guard lock(x_target->mutex);
    x_target->pool = nullptr;
}

std::shared_ptr<File> FileCloser::share(std::unique_ptr<File> file) const {
    return {file.release(),
            [target = x_target](File* last) { target->close(std::unique_ptr<File>(last)); }};
}

}  // namespace millrace::runtime
