#include "coordinator/database/file_survey.h"

#include <memory>
#include <utility>

namespace millrace::coordinator::server {

namespace {

std::uint64_t bytes_in_directory(runtime::FileSystem& files, const std::string& directory) {
    std::uint64_t bytes = 0;
    if (const auto entries = files.list(directory)) {
        for (const runtime::DirectoryEntry& entry : *entries) {
            bytes += entry.size;
        }
    }
    return bytes;
}

FileFigures survey_files(runtime::FileSystem& files, const storage::Folders& folders) {
    const auto snapshots = storage::list_snapshots(files, folders.snapshots);
    return {.snapshot_directory_bytes = bytes_in_directory(files, folders.snapshots),
            .log_directory_bytes = bytes_in_directory(files, folders.logs),
            .newest_snapshot =
                snapshots && !snapshots->empty() ? snapshots->back() : storage::SnapshotFile{}};
}

}  // namespace

FileSurvey::FileSurvey(const runtime::Runtime& runtime, runtime::DiskLane lane,
                       storage::Folders folders)
    : x_runtime(runtime),
      x_lane(lane),
      x_folders(std::move(folders)),
      x_figures(survey_files(runtime.files, x_folders)) {}

void FileSurvey::refresh(runtime::Task then) {
    x_waiting.push_back(std::move(then));
    const std::uint64_t request = ++x_requests;
    x_runtime.loop.run_after(kWaitMax, x_life.guard([this, request] { answer_up_to(request); }));
    start_listing();
}

void FileSurvey::start_listing() {
    if (x_waiting.empty() || std::exchange(x_is_listing, true)) {
        return;
    }
    const auto found = std::make_shared<FileFigures>();
    x_runtime.disk.submit(
        x_lane,
        [found, &files = x_runtime.files, folders = x_folders] {
            *found = survey_files(files, folders);
        },
        x_life.guard([this, found, request = x_requests] {
            x_figures = std::move(*found);
            x_is_listing = false;
            answer_up_to(request);
            start_listing();
        }));
}

void FileSurvey::answer_up_to(std::uint64_t request) {
    while (x_waiting.size() > x_requests - request) {
        runtime::Task then = std::move(x_waiting.front());
        x_waiting.pop_front();
        then();
    }
}

}  // namespace millrace::coordinator::server
