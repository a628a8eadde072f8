// The settings of one log, as topic configurations of Kafka 3.9 name them; defaults are those of the broker.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <set>

#include "lib/kafka/compression.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::log {

inline constexpr std::int64_t kNoLimit = std::numeric_limits<std::int64_t>::max();

inline constexpr std::int64_t kAsWholeLog = -2;  // a value of local.retention.*

using kafka::TopicPartition;

enum class TimestampType : std::int8_t { create_time = 0, log_append_time = 1 };

// What a link makes of a topic (broker/link/partition). The batches of a mirror have the source's epochs.
enum class MirrorRole : std::int8_t {
    none,
    read_only,
    closed,     // its logs are being cut, and only followers are served
    promoting,  // writes will be accepted soon
    restoring   // its logs are being copied from a backup, and only followers are served
};

// Times in milliseconds, sizes in bytes.
struct LogConfig {
    std::int32_t segment_bytes = 1 << 30;
    std::int64_t segment_ms = 7LL * 24 * 3600 * 1000;
    std::int64_t segment_jitter_ms = 0;
    std::int32_t segment_index_bytes = 10 << 20;
    std::int32_t index_interval_bytes = 4096;
    std::int64_t retention_ms = 7LL * 24 * 3600 * 1000;  // -1: no limit
    std::int64_t retention_bytes = -1;                   // -1: no limit
    std::int64_t file_delete_delay_ms = 60'000;
    std::int32_t max_message_bytes = 1'048'588;  // of one batch, header included
    TimestampType timestamp_type = TimestampType::create_time;
    std::int64_t timestamp_before_max_ms = kNoLimit;
    std::int64_t timestamp_after_max_ms = kNoLimit;
    std::int64_t flush_messages = kNoLimit;  // flush.messages: sync after so many records
    std::int64_t flush_ms = kNoLimit;  // flush.ms: sync when the oldest unsynced one is so old
    // What Produce and Fetch make of batches on their way; the log itself keeps what it is given.
    std::optional<kafka::Codec> compression;  // compression.type; nothing: as the producer sent it
    std::optional<int> compression_level;     // of that codec; nothing: its default
    bool down_conversion = true;              // message.downconversion.enable
    std::int32_t in_sync_min = 1;             // min.insync.replicas, for acks=all
    bool cleanup_delete = true;
    bool cleanup_compact = false;
    double min_cleanable_dirty_ratio = 0.5;
    std::int64_t delete_retention_ms = 24LL * 3600 * 1000;
    std::int64_t min_compaction_lag_ms = 0;
    std::int64_t max_compaction_lag_ms = kNoLimit;
    bool is_retention_held = false;  // the broker's millrace.retention.hold
    bool is_deletion_paused =
        false;                // retention and compaction wait while the settings are in doubt
    bool has_bucket = false;  // the broker's remote.log.storage.system.enable
    bool has_remote_storage = false;  // remote.storage.enable
    bool is_copy_disabled = false;    // remote.log.copy.disable
    bool deletes_on_disable = false;  // remote.log.delete.on.disable
    std::int64_t local_retention_ms = kAsWholeLog;
    std::int64_t local_retention_bytes = kAsWholeLog;
    std::int64_t tier_delete_delay_ms = 0;  // the broker's millrace.tier.delete.delay.ms
    MirrorRole mirror = MirrorRole::none;
    // The partitions of a promoting topic that have no such role any more.
    std::shared_ptr<const std::set<std::int32_t>> released = nullptr;

    bool serves_only_followers() const {
        return mirror == MirrorRole::closed || mirror == MirrorRole::restoring;
    }
    bool is_tiered() const { return has_bucket && has_remote_storage && !cleanup_compact; }
    std::int64_t local_retention_ms_in_force() const {
        return local_retention_ms == kAsWholeLog ? retention_ms : local_retention_ms;
    }
    std::int64_t local_retention_bytes_in_force() const {
        return local_retention_bytes == kAsWholeLog ? retention_bytes : local_retention_bytes;
    }
    // A segment must be closed before its records can be compacted.
    std::int64_t segment_ms_max() const {
        return cleanup_compact && max_compaction_lag_ms > 0
                   ? std::min(segment_ms, max_compaction_lag_ms)
                   : segment_ms;
    }

    bool operator==(const LogConfig&) const = default;
};

// log.cleaner.*: how compaction may use the machine. All of it is shared by the logs that are compacted side by side.
struct CleanerConfig {
    bool enabled = true;
    std::int32_t threads = 1;           // so many logs
    std::int64_t key_memory_bytes = 0;  // for the keys of what is new
    double load_factor = 0;             // of that memory
    std::int32_t buffer_bytes = 0;      // for reading and writing
    double bytes_per_second = 0;        // read and written
    std::int64_t pause_ms = 0;          // when there is nothing to do
    bool is_held = false;               // millrace.retention.hold

    bool operator==(const CleanerConfig&) const = default;
};

}  // namespace millrace::broker::log
