// Carries out the controller's orders to upload ranges of the logs that this broker leads.
#pragma once

#include "broker/backup/context/backup_context.h"

namespace millrace::broker::backup {

// A range that cannot be read has a problem in its result. An error of the store fails all of them.
Job<kafka::UploadResults> upload_ranges(BackupContext& context, archive::Backup backup,
                                        kafka::UploadOrders orders);

}  // namespace millrace::broker::backup
