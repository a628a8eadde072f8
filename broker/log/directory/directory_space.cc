#include "broker/log/directory/directory_space.h"

#include <utility>

namespace millrace::broker::log {

struct DirectorySpace::Measurement {
    runtime::FileSystem* files;
    std::shared_ptr<runtime::Volume> volume;
    std::string path;
    std::vector<std::string> strays;
    SpaceFigures figures = {};

    void run() {
        if (const auto usable = files->free_bytes(path)) {
            figures.usable_bytes = *usable;
        }
        if (const auto total = volume ? volume->total_bytes() : fail(Errc::unsupported, "")) {
            figures.total_bytes = *total;
        }
        for (const std::string& stray : strays) {
            figures.stray_count += files->exists(stray) ? 1U : 0U;
        }
    }
};

DirectorySpace::DirectorySpace(const runtime::Runtime& runtime, runtime::ThreadGroup threads,
                               std::string path)
    : x_runtime(runtime), x_threads(threads), x_path(std::move(path)) {}

std::shared_ptr<DirectorySpace::Measurement> DirectorySpace::prepare() const {
    return std::make_shared<Measurement>(Measurement{&x_runtime.files, x_volume, x_path, x_strays});
}

void DirectorySpace::open(std::shared_ptr<runtime::Volume> volume) {
    x_volume = std::move(volume);
    const auto first = prepare();
    first->run();
    x_figures = first->figures;
}

void DirectorySpace::add_stray(std::string path) {
    x_strays.push_back(std::move(path));
    x_figures.stray_count += 1;
}

void DirectorySpace::refresh(runtime::Task then) {
    if (x_waiting.empty()) {
        x_timer = x_runtime.loop.run_after(kWaitMax, x_life.guard([this] { release(); }));
    }
    x_waiting.push_back(std::move(then));
    if (!std::exchange(x_is_measuring, true)) {
        start();
    }
}

void DirectorySpace::start() {
    const auto measurement = prepare();
    const auto take = [this, measurement] {
        x_is_measuring = false;
        x_figures = measurement->figures;
        x_figures.stray_count += x_strays.size() - measurement->strays.size();
        x_runtime.loop.cancel(x_timer);
        release();
    };
    x_runtime.disk.submit_to(x_threads, [measurement] { measurement->run(); }, x_life.guard(take));
}

void DirectorySpace::release() {
    for (runtime::Task& then : std::exchange(x_waiting, {})) {
        then();
    }
}

}  // namespace millrace::broker::log
