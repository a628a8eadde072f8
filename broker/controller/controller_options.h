// The settings of a controller.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "lib/kafka/broker_protocol.h"
#include "lib/kafka/ids.h"
#include "lib/zk/client.h"

namespace millrace::broker::controller {

struct ControllerOptions {
    std::int32_t broker_id = -1;
    std::string listener;       // control.plane.listener.name, else the inter-broker listener
    bool delete_topics = true;  // delete.topic.enable
    kafka::BrokerProtocol protocol;
    std::vector<zk::Acl> acl = zk::open_acl();
    std::int32_t imbalance_percentage = 10;  // leader.imbalance.per.broker.percentage
    std::size_t partitions_per_write = 200;
    // Limits that keep the turns of the event loop short, here and on the receiving brokers.
    std::size_t partitions_per_step = 500;     // a step ends with the topic that reaches this
    std::size_t partitions_per_request = 100;  // of a LeaderAndIsr or StopReplica
    std::size_t operations_under_way = 2'000;  // at this many unanswered writes, topics wait
    std::size_t waiting_max = 10'000;          // requests that wait for producer ids
    // Where a link's copy of a partition ended at its cut-over, or INT64_MAX.
    std::function<std::int64_t(const kafka::TopicPartition&)> copy_end = [](const auto&) {
        return INT64_MAX;
    };
};

}  // namespace millrace::broker::controller
