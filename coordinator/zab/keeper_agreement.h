// Decides whether ClickHouse Keeper's additions may be offered. A learner with keeperExtensions=true says so when it introduces itself,
// and the server that it learns from answers in UPTODATE and in every PING. ZooKeeper and older releases never say so.
#pragma once

#include <optional>
#include <set>

#include "coordinator/zab/learners.h"
#include "coordinator/zab/quorum_view.h"

namespace millrace::coordinator::zab {

class KeeperAgreement {
 public:
    // Call it when a learner has introduced itself or has left, and when an argument has changed. `allowed` is false on a follower
    // whose leader does not offer the additions. Tells the learners the result. Returns a server that lacks the additions, if any does.
    std::optional<ServerId> review(bool allowed, Learners& learners, const QuorumViews& views);

 private:
    // A voter stays here while it is down, so that its restart does not switch the additions on and off.
    std::set<ServerId> x_lacking;
};

}  // namespace millrace::coordinator::zab
