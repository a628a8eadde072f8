// All that a server does with a bucket.
#pragma once

#include <memory>

#include "lib/base/result.h"
#include "lib/runtime/runtime.h"

namespace millrace::coordinator::server {
class Node;
}

namespace millrace::coordinator::backup {

class Restorer;
class SnapshotBucket;
class Uploader;

class BucketBackup {
 public:
    // The node outlives it, and does not run after its end.
    explicit BucketBackup(server::Node& node);
    ~BucketBackup();
    BucketBackup(const BucketBackup&) = delete;
    BucketBackup& operator=(const BucketBackup&) = delete;

    // Before the node starts. It makes no connection, and does nothing unless the node's options
    // ask for uploads or a restore. Errors: invalid_argument.
    Status open(const runtime::Runtime& runtime);
    // Once the node has started.
    void start();

    // Each is null unless the options ask for it.
    const Uploader* uploader() const { return x_uploader.get(); }
    const Restorer* restorer() const { return x_restorer.get(); }

 private:
    server::Node& x_node;
    std::unique_ptr<SnapshotBucket> x_bucket;
    std::unique_ptr<Uploader> x_uploader;
    std::unique_ptr<Restorer> x_restorer;
};

}  // namespace millrace::coordinator::backup
