// Brings the ISRs that leaders propose to the controller, all in one request and one request at a time (Kafka's
// AlterPartitionManager). A proposal stays until the controller has answered it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "broker/replica/replica_set.h"
#include "lib/base/backoff.h"
#include "lib/kafka/client/client.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::replica {

class IsrChanges {
 public:
    struct Options {
        std::int32_t broker_id = -1;
        std::function<std::int64_t()> broker_epoch;
        // Of the controller, as known now; nullopt: there is none.
        std::function<std::optional<runtime::Endpoint>()> controller;
        kafka::ClientOptions client = {};  // what connections start from: TLS and login
    };
    // All references outlive it.
    IsrChanges(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options);

    // Takes the place of an earlier proposal for the partition.
    void propose(const Partition& partition, const IsrProposal& proposal);

 private:
    struct Waiting {
        kafka::Uuid topic_id;
        IsrProposal proposal;
    };
    using Proposals = std::map<kafka::TopicPartition, Waiting>;

    void send_at(Instant when);
    void send();
    void answered(const Proposals& asked, const Result<kafka::AlterPartitionResponse>& response);
    void failed(const Proposals& asked, const std::string& why);

    runtime::Runtime x_runtime;
    ReplicaSet& x_replicas;
    Options x_options;
    Proposals x_waiting;
    std::unique_ptr<kafka::Client> x_client;
    bool x_busy = false;
    Backoff x_backoff{10ms, 1s};
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::replica
