// Requests to Kafka that a job can wait for.
#pragma once

#include <string_view>

#include "lib/jobs/job.h"
#include "lib/kafka/client/cluster_client.h"

namespace millrace::registry {

// The client of a server, whose own callers wait: it gives up sooner than that of a tool.
kafka::ClusterClientOptions brisk(kafka::ClusterClientOptions options);

// Turns an error code into a message that begins with `action`.
Status check_code(kafka::ErrorCode code, std::string_view action);

// What the response borrows is valid until the job waits again, if it waits for this at once.
template <class Request>
jobs::Future<kafka::ResponseOf<Request>> ask(kafka::ClusterClient& cluster, kafka::Target target,
                                             Request request,
                                             kafka::ClusterClient::Plan<Request> plan = {}) {
    return jobs::Future<kafka::ResponseOf<Request>>([&](auto then) {
        cluster.call(std::move(target), std::move(request), std::move(then), plan);
    });
}

}  // namespace millrace::registry
