// Counts, error codes and times of requests by API (Kafka's RequestMetrics). Memory is allocated when an API, a version or an error code
// is first seen; only served APIs and versions get here.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "lib/metrics/recent_latency.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::api {

// Reading the CPU time is a system call, which a busy broker must not make for each request.
inline constexpr Duration kLocalTimePause = 40ms;

struct ApiStatistics {
    std::map<std::int16_t, std::uint64_t> by_version;
    std::map<std::int16_t, std::uint64_t> by_error;  // each code of each response, also "none"
    runtime::RecentLatency time;
    runtime::RecentLatency throttle_time;
    // Parts that are measured by API key only. The first is the CPU time of the handler, of one request in each kLocalTimePause.
    runtime::RecentLatency local_time;
    runtime::RecentLatency request_queue_time;
    runtime::RecentLatency response_queue_time;
    Instant next_local_time;
    // Each request holds it until its response has left or its client has gone.
    std::shared_ptr<int> token = std::make_shared<int>();

    std::int64_t under_way() const { return token.use_count() - 1; }
};

struct RequestStatistics {
    std::map<std::int16_t, ApiStatistics> by_key;
    // Fetch once more, by who asks; without errors.
    ApiStatistics consumer_fetches;
    ApiStatistics follower_fetches;
};

// Measures one request from its dispatch until its response is made, by the clock of the loop: within one turn no time passes.
class RequestMeter {
 public:
    // Both references outlive the request.
    RequestMeter(ApiStatistics& api, std::int16_t version, const runtime::Loop& loop)
        : x_api(&api), x_loop(&loop), x_began(loop.now()), x_token(api.token) {
        ++api.by_version[version];
    }

    void finish(Duration throttle_time) const;
    // The response is handed to the socket. The request had waited for its dispatch, and the response for earlier ones.
    void count_queues(Duration request, Duration response) const;
    // Counts the error codes of a response, and of the lists of results in it.
    template <class Part>
    void count_errors(const Part& part) const;

 private:
    void count_error(std::int16_t code) const;

    ApiStatistics* x_api;
    const runtime::Loop* x_loop;
    Instant x_began;
    std::shared_ptr<int> x_token;
};

template <class Part>
void RequestMeter::count_errors(const Part& part) const {
    if constexpr (requires { part.begin(); }) {
        for (const auto& element : part) {
            count_errors(element);
        }
    }
    if constexpr (requires { part.error_code; }) {
        count_error(part.error_code);
    }
    if constexpr (requires { part.topics; }) {
        count_errors(part.topics);
    }
    if constexpr (requires { part.partitions; }) {
        count_errors(part.partitions);
    }
    if constexpr (requires { part.partition_errors; }) {
        count_errors(part.partition_errors);
    }
    if constexpr (requires { part.groups; }) {
        count_errors(part.groups);
    }
    if constexpr (requires { part.coordinators; }) {
        count_errors(part.coordinators);
    }
    if constexpr (requires { part.results; }) {
        count_errors(part.results);
    }
    if constexpr (requires { part.responses; }) {
        count_errors(part.responses);
    }
    if constexpr (requires { part.replica_election_results; }) {
        count_errors(part.replica_election_results);
    }
    if constexpr (requires { part.partition_result; }) {
        count_errors(part.partition_result);
    }
}

}  // namespace millrace::broker::api
