// What brokers answer to a controller, for tests.
#pragma once

#include "broker/controller/controller.h"

namespace millrace::broker::controller {

struct Brokers {
    kafka::ErrorCode stop_replica_error = kafka::ErrorCode::none;
    // The leader epoch of each record, by broker. A broker without an entry does not tell, as Kafka's.
    std::map<std::int32_t, std::vector<std::int32_t>> logs;
    std::map<std::int32_t, std::int64_t> usable_ends;  // of the logs with a damaged tail
    std::map<std::int32_t, std::int32_t> emptied_in;   // the epoch that an emptied log has kept
    std::set<std::int32_t> wiped;                      // they have no log
    std::set<std::int32_t> suspect;                    // their logs may lack records
    std::set<std::int32_t> silent;                     // their answers about logs become overdue
    std::set<std::int32_t> java_brokers;               // they register without the field "millrace"
    std::set<std::int32_t> older_brokers;              // Millrace without feature levels

    BrokerRegistration registration(std::int32_t id) const {
        BrokerRegistration record;
        record.endpoints = {{"INTERNAL", "host", 9092 + id, SecurityProtocol::plaintext}};
        if (!java_brokers.contains(id)) {
            record.millrace =
                MillraceMark{"1.0.0", older_brokers.contains(id) ? kafka::FeatureLevels()
                                                                 : kafka::FeatureLevels::highest()};
        }
        return record;
    }

    ControlEffects answer(Controller& controller, const Send& send) const {
        if (const auto* stop = std::get_if<kafka::StopReplicaRequest>(&send.request)) {
            kafka::StopReplicaResponse response;
            response.error_code = kafka::to_wire(stop_replica_error);
            return controller.stop_replica_answered(send.broker_id, *stop, response);
        }
        if (const auto* query = std::get_if<kafka::OffsetForLeaderEpochRequest>(&send.request)) {
            const auto response = log_ends(send.broker_id, *query);
            return controller.log_ends_answered(
                send.broker_id, *query, silent.contains(send.broker_id) ? nullptr : &response);
        }
        return {};
    }

    kafka::OffsetForLeaderEpochResponse log_ends(
        std::int32_t id, const kafka::OffsetForLeaderEpochRequest& request) const {
        kafka::OffsetForLeaderEpochResponse response;
        for (const auto& topic : request.topics) {
            response.topics.emplace_back().topic = topic.topic;
            for (const auto& asked : topic.partitions) {
                auto& found = response.topics.back().partitions.emplace_back();
                found.partition = asked.partition;
                if (wiped.contains(id)) {
                    found.error_code = kafka::to_wire(kafka::ErrorCode::replica_not_available);
                    continue;
                }
                if (!logs.contains(id)) {
                    found.error_code = kafka::to_wire(kafka::ErrorCode::not_leader_or_follower);
                    continue;
                }
                if (suspect.contains(id)) {
                    found.error_code = kafka::to_wire(kafka::ErrorCode::replica_not_available);
                }
                const auto end = std::ranges::upper_bound(logs.at(id), asked.leader_epoch);
                found.end_offset = end - logs.at(id).begin();
                found.leader_epoch = found.end_offset == 0 ? -1 : *std::prev(end);
                if (asked.leader_epoch < asked.current_leader_epoch && emptied_in.contains(id)) {
                    found.leader_epoch = std::min(asked.leader_epoch, emptied_in.at(id));
                }
                if (asked.leader_epoch == kUsableEndEpoch && usable_ends.contains(id)) {
                    found.end_offset = usable_ends.at(id);
                }
            }
        }
        return response;
    }
};

}  // namespace millrace::broker::controller
