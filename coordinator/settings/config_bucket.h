// The settings of snapshots in a bucket: millrace.bucket.*, millrace.backup.* and millrace.restore.*.
#pragma once

#include <vector>

#include "coordinator/database/options.h"
#include "lib/base/config.h"
#include "lib/runtime/file_system.h"

namespace millrace::coordinator {

void add_bucket_keys(std::vector<ConfigKey>& keys);

// Opens no file. The options of storage must have been read.
// Errors: invalid_argument, in the form of Config::build.
Status read_bucket(Config& config, server::ServerOptions& options);
// Reads millrace.backup.secret.file, if it is used. Errors: invalid_argument, sealed.
Status read_secret_file(const Config& config, runtime::FileSystem& files,
                        server::BucketOptions& options);

}  // namespace millrace::coordinator
