#include "coordinator/backup/bucket_backup.h"

#include "coordinator/backup/restorer.h"
#include "coordinator/backup/uploader.h"
#include "lib/base/log.h"
#include "lib/object_store/settings.h"

namespace millrace::coordinator::backup {

BucketBackup::BucketBackup(server::Node& node) : x_node(node) {}

BucketBackup::~BucketBackup() = default;

Status BucketBackup::open(const runtime::Runtime& runtime) {
    const server::BucketOptions& options = x_node.options().bucket;
    if (options.name.empty() && options.origin.empty()) {
        return {};
    }
    auto store = TRY(object_store::open_store(
        runtime, [&options](std::string_view name) { return options.store_setting(name); }));
    x_bucket = std::make_unique<SnapshotBucket>(runtime, std::move(store), options.secret);
    if (!options.name.empty()) {
        x_uploader = std::make_unique<Uploader>(x_node, *x_bucket);
    }
    if (!options.origin.empty()) {
        x_restorer = std::make_unique<Restorer>(x_node, *x_bucket);
        x_node.set_origin(*x_restorer);
    }
    return {};
}

void BucketBackup::start() {
    if (x_restorer && !x_node.database().is_blank()) {
        log_info("backup", "millrace.restore.from has no effect, because this server has data");
    } else if (x_restorer && x_node.peer() != nullptr) {
        log_info("backup",
                 "this server is empty. If all voting members are, they start from {} once they "
                 "all run; otherwise it copies the data of the others",
                 x_node.options().bucket.origin);
    }
    if (x_uploader) {
        x_uploader->start();
    }
}

}  // namespace millrace::coordinator::backup
