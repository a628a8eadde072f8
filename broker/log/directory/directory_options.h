// The settings of one log directory, and what it asks and tells its owner.
#pragma once

#include <functional>
#include <string>

#include "broker/events/event.h"
#include "broker/journal/options.h"
#include "broker/log/format/scrub_options.h"
#include "broker/log/partition/partition_log.h"
#include "lib/metrics/recent_latency.h"

namespace millrace::broker::log {

struct LogDirectoryOptions {
    std::string path;
    std::function<LogConfig(const std::string& topic)>
        config_of;  // of a topic found on the disk or created
    // Whether the cluster has assigned a log to this broker. Retention and compaction leave any other log alone,
    // because the settings of its topic are not known.
    std::function<bool(const PartitionLog&)> is_assigned = [](const PartitionLog&) { return true; };
    // Whether is_assigned can tell yet. Both wait until then.
    std::function<bool()> knows_assignment = [] { return true; };
    std::int64_t retention_check_ms = 300'000;
    std::int64_t checkpoint_ms = 60'000;  // recovery points and log starts
    std::int64_t high_watermark_checkpoint_ms = 5'000;
    std::int64_t initial_task_delay_ms = 30'000;
    std::int64_t producer_id_expiration_ms = 86'400'000;
    // Recovery points are also written when the logs have grown by so many bytes: a start after a crash checks what came since.
    std::uint64_t checkpoint_bytes = 64 << 20;
    std::int64_t reserve_bytes = -1;  // of free space; -1 means kafka::default_disk_reserve
    std::size_t open_files_max = 4096;
    std::size_t directories = 1;  // of the broker; each gets its share of the memory for appends
    // Records are acknowledged before they are synced: after an unclean stop every log is suspect.
    bool acknowledges_unsynced = false;
    journal::Options journal;           // there is none with acknowledges_unsynced
    std::int32_t recovery_threads = 1;  // that load and close logs side by side; taken as 1 to 64
    ScrubOptions scrub;
    // Gets the time of each sync of a log. May be null; outlives the directory.
    runtime::RecentLatency* sync_times = nullptr;
    // Told once, on the loop, when the directory goes offline.
    std::function<void(const Error&)> on_offline;
    // Told during open, at first and then in some hundred steps, by one thread at a time: how many are loaded, and how many there are.
    std::function<void(std::size_t done, std::size_t all)> on_progress;
    events::Sink events = {};
};

}  // namespace millrace::broker::log
