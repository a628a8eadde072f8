// The words of backup.schema that brokers and their clients share.
#pragma once

#include <cstdint>
#include <string_view>

#include "lib/base/enum_names.h"

namespace millrace::kafka {

// The first four and retire need only the bucket.
enum class BackupAction : std::int8_t {
    list,
    verify,
    purge,    // erases a deleted topic from all cuts
    unpin,    // lets go of the cut that a cluster which no longer exists was restored from
    restore,  // the whole cluster, or one topic under a new name
    confirm,  // lets retention, compaction and links go on after a restore
    resume,   // goes on with the backup after another cluster has written to it
    plan,     // tells what a restore would do, and changes nothing
    cancel,   // ends a running restore, and deletes the topics that it has created
    attest,   // notes in the bucket until when the last cut has been current
    retire,   // erases a whole backup
    seal,     // makes the brokers refuse writes, and takes a last cut
    unseal,
};

enum class RestoreState : std::int8_t {
    unknown,
    checking,  // nothing has been changed yet
    copying,
    opening,
    unconfirmed,  // the cluster serves clients
    done,
    failed,
    cancelling,  // its topics are being deleted, and then it has failed
};
inline constexpr std::string_view kRestoreStateNames[] = {
    "unknown", "checking", "copying", "opening", "unconfirmed", "done", "failed", "cancelling"};

constexpr std::string_view name_of(RestoreState value) {
    return kRestoreStateNames[static_cast<std::size_t>(value)];
}
constexpr RestoreState restore_state_of(std::string_view word) {
    return enum_named<RestoreState>(kRestoreStateNames, word);
}

}  // namespace millrace::kafka
