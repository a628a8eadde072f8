// Performs a LeaderAndIsr or StopReplica request: some hundred partitions in a turn of the loop, so
// that clients are served in between. The response waits until the directories of the partitions
// have been created, but only for a short time: the controller sends one request at a time, and a
// disk that hangs must not hold up its orders for the other disks. It waits for a deletion until
// the directory has been renamed or its log directory is offline.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "broker/replica/replica_set.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::api {

struct ReplicaOrders {
    // Becomes true when the connection closes. What is left is then dropped, because the controller
    // sends the request again.
    std::shared_ptr<const bool> is_gone;
    std::vector<kafka::TopicPartition> partitions = {};
    // The indexes of those that are deleted, in ascending order. After a success the controller
    // forgets a replica, so none is reported while its directory still has its name.
    std::vector<std::size_t> deletions = {};
    // Called in each turn. An error ends the request.
    std::function<kafka::ErrorCode()> check_epochs = nullptr;
    // Performs the order with this index. If it returns nothing, it is called again a little
    // later, and after ten seconds the partition gets a storage error, unless its deletion is under way.
    // It is also called again if a log directory fails before the response is sent.
    std::function<std::optional<kafka::ErrorCode>(const kafka::TopicPartition&, std::size_t)>
        perform = nullptr;
    // Gets the error of check_epochs, or else one for each partition.
    std::function<void(kafka::ErrorCode, std::span<const kafka::ErrorCode>)> respond = nullptr;
};

void perform_orders(runtime::Loop& loop, replica::ReplicaSet& replicas, ReplicaOrders orders);

}  // namespace millrace::broker::api
