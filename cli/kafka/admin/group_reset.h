// New offsets for a consumer group or a share group: the option --reset-offsets of their tools.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "cli/kafka/admin/group_admin.h"

namespace millrace::cli {

// Reads the offsets that a group has. -1 is a partition of a share group that has not started.
using CurrentOffsets = std::function<Result<CommittedOffsets>()>;

// The committed offsets that the options ask for, of one group. Nothing is committed. Errors: invalid_argument, not_found.
Result<CommittedOffsets> plan_reset(AdminSession& session, const Options& options,
                                    const CurrentOffsets& read_current);

// "yyyy-MM-ddTHH:mm:ss.SSS", with a zone such as Z, +02 or +02:00 behind it or in UTC: milliseconds since 1970.
Result<std::int64_t> parse_datetime(std::string_view text);

// Lines "topic,partition,offset", or with the group in front, as --export writes them.
using GroupOffsets = std::map<std::string, CommittedOffsets>;
std::string offsets_csv(const GroupOffsets& groups, bool with_group);

// The file of --from-file.
struct OffsetsFile {
    std::string path;
    GroupOffsets groups;
    std::map<kafka::TopicPartition, std::size_t> lines;  // the first line of each partition
};
// Rows without a group belong to only_group, which is empty unless there is exactly one --group.
// Errors: invalid_argument, with line and cause; also for a file without rows.
Result<OffsetsFile> parse_offsets_csv(std::string_view bytes, const std::string& only_group);
Result<OffsetsFile> read_offsets_file(const Options& options);

// As plan_reset, for --from-file. Errors: not_found, with the line of an unknown partition.
Result<CommittedOffsets> plan_reset_from_file(AdminSession& session, const OffsetsFile& file,
                                              const std::string& group);

}  // namespace millrace::cli
