// The words of backup.schema that brokers and their clients share.
#pragma once

#include <cstdint>
#include <string_view>

namespace millrace::kafka {

// The first four need only the bucket.
enum class BackupAction : std::int8_t {
    list,
    verify,
    purge,    // erases a deleted topic from all cuts
    unpin,    // lets go of the cut that a cluster which no longer exists was restored from
    restore,  // the whole cluster, or one topic under a new name
    confirm,  // lets retention, compaction and links go on after a restore
    resume,   // goes on with the backup after another cluster has written to it
};

namespace restore_state {
inline constexpr std::string_view kChecking = "checking";  // nothing has been changed yet
inline constexpr std::string_view kCopying = "copying";
inline constexpr std::string_view kOpening = "opening";
inline constexpr std::string_view kUnconfirmed = "unconfirmed";  // the cluster serves clients
inline constexpr std::string_view kDone = "done";
inline constexpr std::string_view kFailed = "failed";
}  // namespace restore_state

}  // namespace millrace::kafka
