// The way from leaders and group coordinators to the share coordinators. Requests that are submitted
// in one turn of the loop leave together, one API request for each broker, group and operation. A
// coordinator on this broker is called directly.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "broker/drivers/broker_clients.h"
#include "broker/drivers/share_state_service.h"

namespace millrace::broker::api {

class ShareStateClient {
 public:
    // create_topic is called while requests wait for __share_group_state. The references
    // outlive the client.
    ShareStateClient(const Peers& peers, const controller::MetadataCache& metadata,
                     ShareStateService& local, std::function<void()> create_topic);
    ShareStateClient(const ShareStateClient&) = delete;
    ShareStateClient& operator=(const ShareStateClient&) = delete;

    using Done = std::function<void(share_state::Outcome)>;
    // done runs once, in a later turn, and never after the destructor. Requests are repeated while
    // the coordinator moves or is unreachable. If that takes too long, or too many requests wait,
    // the error is coordinator_not_available, and the request may or may not have been applied.
    void submit(share_state::Request request, Done done) {
        submit_while(nullptr, std::move(request), std::move(done));
    }
    // The same, but the request is neither sent nor repeated once is_wanted returns false. The
    // error is not_coordinator then.
    void submit_while(std::function<bool()> is_wanted, share_state::Request request, Done done);

 private:
    struct Job {
        share_state::Request request;
        Done done;
        Instant submitted_at;
        std::function<bool()> is_wanted;
    };
    using Jobs = std::vector<std::shared_ptr<Job>>;

    void enqueue(std::shared_ptr<Job> job);
    void dispatch();
    void wait_for_topic(const Jobs& jobs);
    void transmit(std::int32_t broker_id, Jobs jobs);
    void settle(const std::shared_ptr<Job>& job, share_state::Outcome outcome);
    void finish(const Job& job, share_state::Outcome outcome);

    runtime::Loop& x_loop;
    std::int32_t x_own_id;
    const controller::MetadataCache& x_metadata;
    ShareStateService& x_local;
    std::function<void()> x_create_topic;
    BrokerClients x_clients;
    Jobs x_due;
    Jobs x_postponed;  // all are tried again by one timer
    std::size_t x_open = 0;
    std::size_t x_long_id_bytes = 0;  // of the open jobs
    Instant x_next_creation;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
