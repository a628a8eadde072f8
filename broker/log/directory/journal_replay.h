// Writes the records of a journal into their segments after a crash, before the logs are loaded.
//
// A replay only writes bytes into existing segments. It never cuts, creates or removes one, because
// records that bypassed the journal may follow. The journal is removed last, so a replay that is
// interrupted can be repeated. Recovery (recovery.h) then treats the records as if the kernel had
// written them before the crash.
//
// | finding                                 | result                                             |
// | the journal is damaged or incomplete    | all logs are suspect, and its files are kept       |
// | that, or its mark was removed or edited | no byte but a zero is overwritten                  |
// | records do not fit into their log       | they are set aside, and the log is suspect         |
// | they would change an intact batch       | they do not fit, even if the journal is intact     |
// | the disk is full                        | leftovers are removed, and the replay is repeated  |
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/log/format/log_config.h"
#include "lib/base/result.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

enum class ReplayMode : std::uint8_t { apply, dry_run };

struct JournalReplay {
    bool has_journal = false;           // or the traces of one
    std::set<TopicPartition> restored;  // the logs that get records from it
    std::uint64_t bytes = 0;            // of those records
    // Each is a message that says what is wrong, and what the replay does about it.
    std::vector<std::string> faults;
};

// Blocks. The caller holds the directory's lock, unless this is a dry run, which changes nothing.
// Errors: unsupported (a later release wrote the journal), and those of the disk. The journal stays
// after an error.
Result<JournalReplay> replay_journal(runtime::FileSystem& files, const std::string& directory,
                                     ReplayMode mode);

}  // namespace millrace::broker::log
