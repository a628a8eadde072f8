// What the disk pool reads for others: what a learner lacks, and what an operator brings.
#include "coordinator/database/database.h"
#include "coordinator/storage/backup.h"
#include "coordinator/storage/log_section.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

// Purging waits meanwhile: it has the same lane.
void Database::read_section(const zab::LogSection& section, SectionRead then) {
    x_history.hold();
    const auto packets = std::make_shared<std::optional<Bytes>>();
    x_runtime.disk.submit(
        x_files_lane,
        [packets, section, folders = folders(), &files = x_runtime.files,
         share = x_options.ensemble->log_share_max] {
            Result<std::optional<Bytes>> read =
                storage::read_section(files, folders, section, share);
            if (read) {
                *packets = std::move(*read);
            } else {
                log_info("storage",
                         "syncing a learner with a snapshot instead of the transaction log: {}",
                         read.error().message);
            }
        },
        x_life.guard([this, packets, then = std::move(then)] {
            then(std::move(*packets));
            x_history.release();
        }));
}

void Database::run_admin_work(runtime::Task work, runtime::Task then) {
    x_runtime.disk.submit(x_admin_lane, std::move(work), x_life.guard(std::move(then)));
}

void Database::load_backup(std::string path, BackupLoaded then) {
    using Backup = Result<std::unique_ptr<tree::NodeTree>>;
    const auto backup = std::make_shared<Backup>();
    x_runtime.disk.submit(
        x_receiver_lane,
        [backup, path = std::move(path), &files = x_runtime.files,
         extended_types = x_options.extended_types] {
            *backup = storage::load_backup(files, path, extended_types);
        },
        x_life.guard([backup, then = std::move(then)] { then(std::move(*backup)); }));
}

}  // namespace millrace::coordinator::server
