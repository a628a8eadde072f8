// The small text files of a log directory, byte for byte as Kafka 3.9 reads and writes them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/log/format/log_config.h"
#include "lib/base/result.h"
#include "lib/kafka/uuid.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

inline constexpr std::string_view kRecoveryPointFile = "recovery-point-offset-checkpoint";
inline constexpr std::string_view kLogStartFile = "log-start-offset-checkpoint";
inline constexpr std::string_view kHighWatermarkFile = "replication-offset-checkpoint";
inline constexpr std::string_view kCleanerFile = "cleaner-offset-checkpoint";
// The logs that are suspect (PartitionLog::is_suspect), each with offset 0. Kafka has no such file, and ignores it.
inline constexpr std::string_view kSuspectFile = "millrace-suspect-checkpoint";
// An empty file that says that a run with millrace.flush.before.ack=false has not ended cleanly.
inline constexpr std::string_view kUnsyncedMarkFile = "millrace-unsynced-run";
inline constexpr std::string_view kLeaderEpochFile = "leader-epoch-checkpoint";
inline constexpr std::string_view kPartitionMetadataFile = "partition.metadata";
inline constexpr std::string_view kMetaPropertiesFile = "meta.properties";
inline constexpr std::string_view kCleanShutdownFile = ".kafka_cleanshutdown";
inline constexpr std::string_view kLockFile = ".lock";
inline constexpr std::uint64_t kCheckpointBytesMax = 256U << 20;

using OffsetCheckpoint = std::map<TopicPartition, std::int64_t>;

// The lines behind version and count, split at blanks into so many words. Errors: malformed.
Result<std::vector<std::vector<std::string>>> checkpoint_lines(std::string_view text,
                                                               std::size_t words);

// "0", count, "topic partition offset" a line. An empty text is an empty checkpoint.
// Builds the text of such a file. A partition must be added only once.
class OffsetCheckpointText {
 public:
    void add(const TopicPartition& partition, std::int64_t offset);
    std::string finish() const;

 private:
    std::size_t x_count = 0;
    std::string x_lines;
};
std::string encode_offset_checkpoint(const OffsetCheckpoint& offsets);
Result<OffsetCheckpoint> decode_offset_checkpoint(std::string_view text);

// Nothing when the file is absent, empty or damaged; damage is logged. Errors: io_error, busy.
Result<std::optional<OffsetCheckpoint>> read_offset_checkpoint(runtime::FileSystem& files,
                                                               const std::string& path);

// Opens a file that may be new, and gives it the owner and mode of meta.properties, or else of the log directory. The broker can then
// use a file that root has created.
Result<std::unique_ptr<runtime::File>> open_for_broker(runtime::FileSystem& files,
                                                       const std::string& directory,
                                                       const std::string& path,
                                                       runtime::OpenMode mode);
// Replaces a file atomically and durably, with that owner and mode.
Status replace_for_broker(runtime::FileSystem& files, const std::string& directory,
                          const std::string& path, std::string_view text);

struct StoredSuspects {
    OffsetCheckpoint partitions;
    // False if the file exists and cannot be read or parsed. Every partition of the directory is listed then.
    bool is_intact = true;
};
// Fails only if the log directory cannot be listed. Blocks.
Result<StoredSuspects> read_suspects(runtime::FileSystem& files, const std::string& directory);

// Adds partitions to the file of suspects in a log directory whose logs are not loaded yet. Blocks.
Status add_suspects(runtime::FileSystem& files, const std::string& directory,
                    const std::vector<TopicPartition>& partitions);

// "version: 0", "topic_id: …".
std::string encode_partition_metadata(const kafka::Uuid& topic_id);
Result<kafka::Uuid> decode_partition_metadata(std::string_view text);

// meta.properties, version 0. Absent values: the directory is fresh.
struct MetaProperties {
    std::optional<std::int32_t> broker_id;
    std::optional<std::string> cluster_id;
    std::optional<std::string>
        directory_id;  // written by brokers on their way to KRaft, kept as it is
};
std::string encode_meta_properties(const MetaProperties& meta);
// Skips the mark of a journal. Errors: malformed; unsupported for other versions.
Result<MetaProperties> decode_meta_properties(std::string_view text);

// What stands in .kafka_cleanshutdown; readers look only at its presence.
std::string clean_shutdown_text();

}  // namespace millrace::broker::log
