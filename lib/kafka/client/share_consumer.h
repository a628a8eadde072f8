// A member of a share group (KIP-932). It keeps its membership alive, and a ShareFetcher reads the
// partitions that the coordinator assigns to it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "lib/base/backoff.h"
#include "lib/kafka/client/membership.h"
#include "lib/kafka/client/share_fetcher.h"

namespace millrace::kafka {

// The loop and the cluster outlive it, and the loop turns no more after its end.
class ShareConsumer {
 public:
    // on_failure gets `unsupported` if the brokers do not offer share groups.
    ShareConsumer(runtime::Loop& loop, ClusterClient& cluster, const ShareOptions& options,
                  FetchOptions fetch, const ShareFetcher::Events& events);

    // Joins with these topics. A later change takes effect at the next heartbeat.
    void subscribe(std::vector<std::string> topics);
    // No more records are delivered or acquired.
    void stop() { x_fetcher.stop(); }
    // Sends the last acknowledgements, releases the other records, leaves and calls back.
    void close(runtime::Task then);

 private:
    enum class State { outside, member, left };

    void heartbeat();
    void take_heartbeat(const Result<ShareGroupHeartbeatResponse>& response);
    void send(std::int32_t epoch,
              std::move_only_function<void(Result<ShareGroupHeartbeatResponse>)> then);

    runtime::Loop& x_loop;
    ClusterClient& x_cluster;
    std::string x_group;
    std::function<void(const Error&)> x_on_failure;
    ShareFetcher x_fetcher;
    State x_state = State::outside;
    std::int32_t x_epoch = 0;
    // Shortens the pauses between heartbeats until the member gets its first partitions.
    std::optional<Backoff> x_early = Backoff(kHeartbeatRetry, Duration::max());
    std::vector<std::string> x_topics;
};

}  // namespace millrace::kafka
