// Partitions that go to other brokers (KIP-455).
#include <map>

#include "broker/api/call/handlers.h"
#include "lib/base/collections.h"

namespace millrace::broker::api {

using controller::PartitionOutcome;

namespace {

constexpr std::string_view kNotController = "This is not the correct controller for this cluster.";

// By topic, as answers name partitions.
template <class Topic>
class Topics {
 public:
    auto& partition(const kafka::TopicPartition& at) {
        Topic& topic = x_topics[at.topic];
        topic.name = at.topic;
        auto& partition = topic.partitions.emplace_back();
        partition.partition_index = at.partition.value();
        return partition;
    }
    std::vector<Topic> take() {
        return to_vector<Topic>(x_topics, [](auto& entry) { return std::move(entry.second); });
    }

 private:
    std::map<std::string, Topic> x_topics;
};

kafka::AlterPartitionReassignmentsResponse reassignment_response(
    const std::vector<PartitionOutcome>& outcomes) {
    kafka::AlterPartitionReassignmentsResponse response;
    response.error_message.reset();
    Topics<kafka::AlterPartitionReassignmentsResponse::Topic> topics;
    for (const PartitionOutcome& outcome : outcomes) {
        if (outcome.error == ErrorCode::not_controller) {
            // Clients look for another controller when the whole request is refused.
            response.error_code = wire_code(outcome.error);
            response.error_message = kNotController;
            return response;
        }
        auto& partition = topics.partition(outcome.partition);
        partition.error_code = wire_code(outcome.error);
        partition.error_message =
            outcome.message.empty() ? std::nullopt : std::optional(outcome.message);
    }
    response.responses = topics.take();
    return response;
}

}  // namespace

void handle_alter_partition_reassignments(Services& services,
                                          kafka::AlterPartitionReassignmentsRequest request,
                                          Call<kafka::AlterPartitionReassignmentsRequest> call) {
    if (!services.cluster.is_controller()) {
        call.respond(reassignment_response({{.error = ErrorCode::not_controller}}));
        return;
    }
    controller::WantedReplicas wanted;
    for (const auto& topic : request.topics) {
        for (const auto& partition : topic.partitions) {
            wanted.insert_or_assign({topic.name, kafka::PartitionId(partition.partition_index)},
                                    partition.replicas);
        }
    }
    const bool may_resize = request.allow_replication_factor_change;
    services.cluster.alter_reassignments(
        wanted, may_resize,
        [call, may_resize](const std::vector<PartitionOutcome>& outcomes) {
            auto response = reassignment_response(outcomes);
            response.allow_replication_factor_change = may_resize;
            call.respond(response);
        },
        call.asker());
}

void handle_list_partition_reassignments(Services& services,
                                         kafka::ListPartitionReassignmentsRequest request,
                                         Call<kafka::ListPartitionReassignmentsRequest> call) {
    kafka::ListPartitionReassignmentsResponse response;
    response.error_message.reset();
    if (!services.cluster.is_controller()) {
        response.error_code = wire_code(ErrorCode::not_controller);
        response.error_message = kNotController;
        call.respond(response);
        return;
    }
    std::set<kafka::TopicPartition> asked;
    if (request.topics) {
        for (const auto& topic : *request.topics) {
            for (const std::int32_t index : topic.partition_indexes) {
                asked.insert({topic.name, kafka::PartitionId(index)});
            }
        }
    }
    Topics<kafka::ListPartitionReassignmentsResponse::Topic> topics;
    for (const auto& [at, assignment] : services.cluster.reassignments()) {
        if (!request.topics || asked.contains(at)) {
            auto& partition = topics.partition(at);
            partition.replicas = assignment.replicas;
            partition.adding_replicas = assignment.adding;
            partition.removing_replicas = assignment.removing;
        }
    }
    response.topics = topics.take();
    call.respond(response);
}

}  // namespace millrace::broker::api
