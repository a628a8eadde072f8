// The orders that link::SiteAdmin lacks. Each call runs the world until it has its answer. Unless a
// call says otherwise, its effect shows in the history and not in its result.
#pragma once

#include <string>
#include <vector>

#include "broker/tier/format/head.h"
#include "lib/zk/client.h"
#include "tests/sim/tier/caller.h"
#include "tests/sim/tier/history.h"

namespace millrace::sim::tier {

class TierAdmin {
 public:
    // The world and the site outlive it.
    TierAdmin(World& world, const link::Site& site)
        : x_coordinator(site.servers().front()), x_caller(world, site, "operator") {}

    Status reassign(const Place& place, const std::vector<std::int32_t>& brokers);
    Status elect_preferred(const Place& place);
    Status move(const Place& place, std::int32_t broker, const std::string& directory);
    // Succeeds once the level is 0.
    Status lower_level();
    // Returns the offset that the broker has acknowledged.
    Result<std::int64_t> produce(const Place& place, std::int32_t broker, const Bytes& batch);

    // Writes one batch in a transaction, and aborts that after `meanwhile`.
    Status abort_after(const Place& place, std::int32_t broker,
                       const std::function<Status()>& meanwhile);

    Result<broker::bucket::Head> head_of(const PartitionHistory& history);
    Status delete_head(const PartitionHistory& history);
    // The children of the znode of tiered storage.
    Result<std::set<std::string>> znodes();
    // Ends the hold of expiry after a jump of the clocks, as the manual says.
    Status confirm_clock(std::int64_t now_millis);

 private:
    // Makes one request in a session of its own. A missing znode gives an empty value.
    template <class T, class Request>
    Result<T> ask_coordinator(const Request& request);

    std::string x_coordinator;
    Caller x_caller;
};

}  // namespace millrace::sim::tier
