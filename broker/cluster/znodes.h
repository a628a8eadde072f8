// The coordinators for the controller's jobs. It lives for one session and one controller epoch.
#pragma once

#include "broker/cluster/coordinator_reads.h"
#include "lib/jobs/job.h"

namespace millrace::broker::backup {

using jobs::Future;
using jobs::Job;

// All jobs fail with busy while the coordinators do not answer. A write may have happened then.
class Znodes {
 public:
    using Node = std::optional<zk::NodeData>;
    // Returns the operations that change a node as it was read; none leave it as it is.
    using Edit = std::function<Result<std::vector<zk::MultiOp>>(const Node&)>;

    Znodes(zk::Client& client, server::CoordinatorReads& reads, std::int32_t controller_epoch)
        : x_client(client), x_reads(reads), x_controller_epoch(controller_epoch) {}

    // Later reads see all that was written before.
    Job<> sync();
    Job<Node> get(std::string path);
    // None if the node does not exist.
    Job<std::vector<std::string>> children(std::string path);

    // Nothing is written once another controller has been elected. Errors: also conflict (a node
    // has changed), shutting_down (this broker has been deposed).
    Job<> write(std::vector<zk::MultiOp> ops);
    // Reads the node and writes the change, again if another write comes between.
    Job<> change(std::string path, Edit edit);
    // Does nothing if the node exists.
    Job<> create(const std::string& path, Bytes data = {});

 private:
    zk::Client& x_client;
    server::CoordinatorReads& x_reads;
    std::int32_t x_controller_epoch;
};

std::optional<std::int32_t> version_of(const Znodes::Node& node);
BytesView data_of(const Znodes::Node& node);

}  // namespace millrace::broker::backup
