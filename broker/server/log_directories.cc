#include "broker/server/log_directories.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/events/event.h"
#include "broker/log/directory/empty_copies.h"
#include "lib/base/collections.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

namespace {

constexpr events::Kind kDirectoryUnusable{"directory_unusable", "log", LogLevel::error,
                                          events::Weight::audit};

constexpr unsigned kRecoveryThreadsMax = 8;  // unless more are asked for

bool is_disk_failure(const Error& error) {
    return error.code == Errc::io_error || error.code == Errc::disk_full ||
           error.code == Errc::not_found || error.code == Errc::already_exists;
}

}  // namespace

Status LogDirectories::open(const std::function<void(std::string)>& on_progress,
                            unsigned processors) {
    Status failure;
    for (const std::string& path : settings().log_directories) {
        log::LogDirectoryOptions options;
        options.path = path;
        options.directories = settings().log_directories.size();
        options.config_of = x_hooks.config_of;
        options.is_assigned = x_hooks.is_assigned;
        options.knows_assignment = x_hooks.knows_assignment;
        options.retention_check_ms = settings().retention_check_ms;
        options.initial_task_delay_ms = settings().initial_task_delay_ms;
        options.checkpoint_ms = settings().recovery_point_checkpoint_ms;
        options.high_watermark_checkpoint_ms = settings().high_watermark_checkpoint_ms;
        options.producer_id_expiration_ms = settings().producer_id_expiration_ms;
        options.recovery_threads =
            config().is_set("num.recovery.threads.per.data.dir")
                ? settings().recovery_threads
                : static_cast<std::int32_t>(std::min(processors, kRecoveryThreadsMax));
        options.acknowledges_unsynced = !settings().flush_before_ack;
        options.journal = settings().journal;
        options.scrub = {settings().scrub_interval_ms, settings().scrub_bytes_per_second};
        options.reserve_bytes = settings().disk_reserve_bytes;
        options.events = x_hooks.events;
        options.sync_times = &x_sync_times;
        options.on_offline = [this, path](const Error& error) {
            if (!is_any_online()) {
                log_error("log", "log directory {} was the last one: {}; the broker stops", path,
                          error.message);
                x_hooks.on_last_failure();
                return;
            }
            // Posted: a request may be working on the partitions.
            x_runtime.loop.post(x_life.guard([this] { x_hooks.on_failure(); }));
        };
        if (on_progress) {
            options.on_progress = [path, on_progress](std::size_t done, std::size_t all) {
                on_progress(fmt::format("recovering {} of {} partitions in {}", done, all, path));
            };
        }
        auto opened = log::LogDirectory::open(x_runtime, options);
        if (!opened && is_disk_failure(opened.error())) {
            x_hooks.events.emit_at_once(
                {kDirectoryUnusable, events::of_cluster(),
                 fmt::format("log directory {} cannot be used and is offline: {}", path,
                             opened.error().message)});
            failure = fail(opened.error());
            x_directories.push_back(
                log::LogDirectory::offline_entry(x_runtime, std::move(options)));
            continue;
        }
        x_directories.push_back(TRY(std::move(opened)));
        const log::LogDirectory& directory = *x_directories.back();
        log_info("log", "opened {}: {} partitions, {}", path, x_directories.back()->all().size(),
                 directory.was_clean() ? "closed in order" : "recovered");
    }
    TRY(log::remove_empty_copies(x_directories));
    TRY(log::check_distinct(x_directories));
    return is_any_online() ? Status{} : failure;
}

void LogDirectories::close(std::function<void(bool all_closed)> then) {
    x_runtime.loop.monitor().forbid_blocking_calls(false);
    close_from(0, std::move(then));
}

void LogDirectories::close_from(std::size_t first, std::function<void(bool all_closed)> then) {
    if (first == x_directories.size()) {
        then(true);
        return;
    }
    x_directories[first]->close_when_idle(
        [this, first, then = std::move(then)](const Status& status) {
            if (!status) {
                log_error("log", "closing {}: {}", x_directories[first]->path(),
                          status.error().message);
            }
            close_from(first + 1, [then, is_closed = status.has_value()](bool others) {
                then(is_closed && others);
            });
        });
}

std::vector<log::LogDirectory*> LogDirectories::all() const {
    return to_vector<log::LogDirectory*>(x_directories,
                                         [](const auto& directory) { return directory.get(); });
}

bool LogDirectories::is_any_online() const {
    return std::ranges::any_of(x_directories,
                               [](const auto& directory) { return directory->online(); });
}

std::optional<std::int32_t> LogDirectories::stored_broker_id() const {
    for (const auto& directory : x_directories) {
        if (directory->meta().broker_id) {
            return directory->meta().broker_id;
        }
    }
    return std::nullopt;
}

std::optional<std::string> LogDirectories::stored_cluster_id() const {
    for (const auto& directory : x_directories) {
        if (directory->meta().cluster_id) {
            return directory->meta().cluster_id;
        }
    }
    return std::nullopt;
}

void LogDirectories::start() {
    x_runtime.loop.monitor().forbid_blocking_calls(true);
    for (const auto& directory : x_directories) {
        directory->start();
    }
}

void LogDirectories::start_cleaner() {
    x_cleaner = std::make_unique<log::Cleaner>(x_runtime, all());
    x_cleaner->set_config(settings().cleaner);
}

void LogDirectories::settings_changed() {
    for (const auto& directory : x_directories) {
        directory->set_reserve(settings().disk_reserve_bytes);
        directory->set_producer_id_expiration(settings().producer_id_expiration_ms);
    }
    if (x_cleaner != nullptr) {
        x_cleaner->set_config(settings().cleaner);
    }
}

}  // namespace millrace::broker::server
