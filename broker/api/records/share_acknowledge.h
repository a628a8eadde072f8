// What ShareFetch and ShareAcknowledge have in common: the checks of a request, the application of
// its acknowledgements, and the answers for its partitions.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/queue/delivery/queues.h"

namespace millrace::broker::api {

// Checks the feature, the group's ACL and both ids, in Kafka's order.
queue::Refusal check_share_request(const Services& services, const Access& access,
                                   const std::optional<std::string>& group,
                                   const std::optional<std::string>& member);

// The partition if this broker leads it, or the error to answer.
ServedPartition find_led(Services& services, const queue::PartitionId& id);

// Sets the error code and the message of a response or of one of its partitions.
void put_refusal(const queue::Refusal& refusal, std::int16_t& code,
                 std::optional<std::string>& message);

// If the error is not_leader_or_follower, returns the partition's leader and adds its endpoint.
kafka::ShareLeader leader_hint(const Services& services, const std::string& listener,
                               const queue::PartitionId& id, std::int16_t error_code,
                               std::vector<kafka::ShareNodeEndpoint>& endpoints);

// The outcomes of one request's acknowledgements.
class ShareAcknowledgements {
 public:
    struct Source {
        const queue::ShareSession& session;
        const std::vector<kafka::ShareRequestTopic>& topics;
        bool is_renew_request = false;
    };
    // If any have to be written, on_written is called later, when all outcomes are known.
    // It must keep this object alive.
    void apply(Services& services, const Access& access, const Source& source,
               const std::function<void()>& on_written);

    bool is_complete() const { return x_unwritten == 0; }
    const std::map<queue::PartitionId, queue::Refusal>& outcomes() const { return x_outcomes; }

 private:
    // Adds an outcome for each partition, which is a refusal if the request names it twice.
    void add_partitions(const std::vector<kafka::ShareRequestTopic>& topics);

    std::map<queue::PartitionId, queue::Refusal> x_outcomes;
    std::size_t x_unwritten = 0;  // partitions
};

}  // namespace millrace::broker::api
