#include "broker/link/partition/source_offsets.h"

namespace millrace::broker::mirror {

kafka::ListOffsetsRequest offsets_request(
    const std::map<kafka::TopicPartition, std::int32_t>& partitions, SourceOffset which) {
    constexpr std::int64_t kLatestOffset = -1;
    constexpr std::int64_t kEarliestOffset = -2;
    kafka::ListOffsetsRequest request;
    request.replica_id = -1;
    request.isolation_level = which == SourceOffset::last_stable ? 1 : 0;
    for (const auto& [id, epoch] : partitions) {
        if (request.topics.empty() || request.topics.back().name != id.topic) {
            request.topics.emplace_back().name = id.topic;
        }
        auto& asked = request.topics.back().partitions.emplace_back();
        asked.partition_index = id.partition.value();
        asked.current_leader_epoch = epoch;
        asked.timestamp = which == SourceOffset::log_start ? kEarliestOffset : kLatestOffset;
    }
    return request;
}

std::map<kafka::TopicPartition, std::int64_t> offsets_in(
    const kafka::ListOffsetsResponse& response) {
    std::map<kafka::TopicPartition, std::int64_t> offsets;
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code == 0 && partition.offset >= 0) {
                offsets[{topic.name, kafka::PartitionId(partition.partition_index)}] =
                    partition.offset;
            }
        }
    }
    return offsets;
}

}  // namespace millrace::broker::mirror
