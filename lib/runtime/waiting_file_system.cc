#include "lib/runtime/waiting_file_system.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "lib/base/log.h"
#include "lib/runtime/direct_files.h"

namespace millrace::runtime {
namespace {

// The system does not announce that a descriptor has become free.
constexpr Duration kRetryInterval = 20ms;

class RetryingFileSystem final : public WaitingFileSystem, public DirectFiles {
 public:
    explicit RetryingFileSystem(std::unique_ptr<FileSystem> files) : x_files(std::move(files)) {}

    Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
        return with_descriptor([&] { return x_files->open(path, mode); });
    }
    Result<std::unique_ptr<File>> open_direct(const std::string& path,
                                              DirectWrites writes) override {
        return with_descriptor([&] { return runtime::open_direct(*x_files, path, writes); });
    }
    Result<std::vector<DirectoryEntry>> list(const std::string& directory) override {
        return with_descriptor([&] { return x_files->list(directory); });
    }
    Status remove_tree(const std::string& path) override {
        return with_descriptor([&] { return x_files->remove_tree(path); });
    }
    Status sync_directory(const std::string& path) override {
        return with_descriptor([&] { return x_files->sync_directory(path); });
    }

    Result<bool> is_present(const std::string& path) override { return x_files->is_present(path); }
    bool is_coherent(const std::string& path) override {
        return has_coherent_direct_writes(*x_files, path);
    }
    Status make_directories(const std::string& path) override {
        return x_files->make_directories(path);
    }
    Status rename(const std::string& from, const std::string& to) override {
        return x_files->rename(from, to);
    }
    Status remove(const std::string& path) override { return x_files->remove(path); }
    Result<std::uint64_t> free_bytes(const std::string& path) override {
        return x_files->free_bytes(path);
    }
    // Here busy also means that another process has the lock, so this call does not wait.
    Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
        return x_files->lock(path);
    }

    void stop_waiting(Duration grace) override {
        const std::lock_guard guard(x_mutex);
        x_deadline = Clock::now() + grace;
        x_deadline_set.notify_all();
    }

 private:
    using Clock = std::chrono::steady_clock;

    template <class Call>
    std::invoke_result_t<Call> with_descriptor(const Call& call) {
        for (bool is_first = true;; is_first = false) {
            auto result = call();
            if (result || result.error().code != Errc::busy ||
                std::this_thread::get_id() == x_loop_thread) {
                return result;
            }
            if (is_first) {
                log_warning("files", "{}; waiting for a free file descriptor (see ulimit -n)",
                            result.error().message);
            }
            std::unique_lock guard(x_mutex);
            if (x_deadline_set.wait_for(guard, kRetryInterval,
                                        [this] { return Clock::now() >= x_deadline; })) {
                return result;
            }
        }
    }

    std::unique_ptr<FileSystem> x_files;
    std::thread::id x_loop_thread = std::this_thread::get_id();
    std::mutex x_mutex;
    std::condition_variable x_deadline_set;
    Clock::time_point x_deadline = Clock::time_point::max();
};

}  // namespace

std::unique_ptr<WaitingFileSystem> make_waiting_file_system(std::unique_ptr<FileSystem> files) {
    return std::make_unique<RetryingFileSystem>(std::move(files));
}

}  // namespace millrace::runtime
