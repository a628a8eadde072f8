#include "broker/api/call/handlers.h"

namespace millrace::broker::api {

namespace {

using Check = ErrorCode (replica::Partition::*)(std::int32_t client_epoch) const;

ServedPartition find_served(Services& services, std::string_view topic, std::int32_t partition,
                            std::int32_t client_epoch, Check check) {
    replica::Partition* held = services.replicas.find(topic, partition);
    if (held == nullptr) {
        // Kafka tells a client that knows too much from one that knows too little.
        const bool exists = services.metadata.partition(topic, partition) != nullptr;
        return {nullptr,
                exists ? ErrorCode::not_leader_or_follower : ErrorCode::unknown_topic_or_partition};
    }
    const ErrorCode error =
        held->log().failed() ? ErrorCode::kafka_storage_error : (held->*check)(client_epoch);
    return {error == ErrorCode::none ? held : nullptr, error};
}

}  // namespace

ServedPartition find_led(Services& services, std::string_view topic, std::int32_t partition,
                         std::int32_t client_epoch) {
    return find_served(services, topic, partition, client_epoch, &replica::Partition::check_leader);
}

ServedPartition find_replica(Services& services, std::string_view topic, std::int32_t partition,
                             std::int32_t client_epoch) {
    return find_served(services, topic, partition, client_epoch,
                       &replica::Partition::check_replica);
}

}  // namespace millrace::broker::api
