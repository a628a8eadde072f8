// Erases a deleted topic from all cuts of a backup.
#pragma once

#include "broker/backup/format/cut_check.h"

namespace millrace::broker::archive {

// `topic` is a name or an id. It can be run again after a failure. Returns sentences about what it
// has done. Errors: also not_found; invalid_argument (the topic exists, or a restore needs it).
Job<std::vector<std::string>> purge_topic(Backup backup, std::string topic,
                                          std::shared_ptr<Progress> progress);

}  // namespace millrace::broker::archive
