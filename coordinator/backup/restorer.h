// Reads the snapshot that a new ensemble starts from.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "coordinator/backup/snapshot_bucket.h"
#include "coordinator/quorum/origin.h"
#include "coordinator/server/node.h"
#include "lib/base/backoff.h"

namespace millrace::coordinator::backup {

class Restorer final : public server::Origin {
 public:
    // Both outlive it.
    Restorer(server::Node& node, SnapshotBucket& bucket);
    ~Restorer() override;

    void read(std::function<void(std::int64_t zxid)> then) override;
    std::unique_ptr<tree::NodeTree> take() override;
    void show_obstacle(std::string why) override { x_obstacle = std::move(why); }
    void forget() override;

    // One of waiting, reading, failed and done.
    std::string_view state() const;
    // Why the last attempt has failed, or else what another server has done; empty for neither.
    const std::string& problem() const { return x_problem.empty() ? x_obstacle : x_problem; }
    // The time of the snapshot that this process has read.
    std::optional<WallTime> snapshot_time() const { return x_snapshot_time; }

 private:
    using Tree = std::unique_ptr<tree::NodeTree>;

    void step();
    void end_attempt(Result<Tree> restored);
    jobs::Job<Tree> attempt();
    jobs::Job<> check_own_name();
    jobs::Job<Tree> load(const Catalog& catalog);
    // Returns the end of a refusal, which names the newest snapshot that could be restored.
    jobs::Job<std::string> alternative(const Catalog& catalog);
    std::string download_path() const;

    server::Node& x_node;
    SnapshotBucket& x_bucket;
    const server::BucketOptions& x_options;
    std::function<void(std::int64_t)> x_then;
    Tree x_tree;
    std::optional<WallTime> x_snapshot_time;
    std::string x_problem;
    std::string x_obstacle;
    Backoff x_retry{1s, 60s};
    runtime::TimerId x_timer = runtime::TimerId::none;
    jobs::Jobs x_attempt;
};

}  // namespace millrace::coordinator::backup
