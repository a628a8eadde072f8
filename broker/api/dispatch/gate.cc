#include "broker/api/dispatch/gate.h"

#include "broker/api/call/handlers.h"
#include "lib/kafka/backup.h"
#include "lib/kafka/backup_terms.h"
#include "lib/kafka/links.h"

namespace millrace::broker::api {
namespace {

using enum AclOperation;

template <class Request>
using Refusal = std::optional<kafka::ResponseOf<Request>>;

constexpr std::int16_t kTopicRefused = wire_code(ErrorCode::topic_authorization_failed);
constexpr std::int16_t kGroupRefused = wire_code(ErrorCode::group_authorization_failed);
constexpr std::int16_t kClusterRefused = wire_code(ErrorCode::cluster_authorization_failed);
constexpr std::int16_t kTransactionRefused =
    wire_code(ErrorCode::transactional_id_authorization_failed);

// Each returns the error code for a client without the right, and 0 for one that has it.
std::int16_t on_cluster(const Access& access, AclOperation operation) {
    return access.may_on_cluster(operation) ? std::int16_t{0} : kClusterRefused;
}
std::int16_t on_group(const Access& access, AclOperation operation, std::string_view group) {
    return access.may(operation, ResourceType::group, group) ? std::int16_t{0} : kGroupRefused;
}
std::int16_t on_transaction(const Access& access, std::string_view id) {
    return access.may(write, ResourceType::transactional_id, id) ? std::int16_t{0}
                                                                 : kTransactionRefused;
}
std::int16_t on_transaction_and_group(const Access& access, const auto& request) {
    const std::int16_t code = on_transaction(access, request.transactional_id);
    return code != 0 ? code : on_group(access, read, request.group_id);
}

// The response of a request that is refused with this code; nothing for 0. fill adds the parts that repeat the code.
template <class Request>
Refusal<Request> answer(const Request&, std::int16_t code, const auto& fill) {
    if (code == 0) {
        return std::nullopt;
    }
    kafka::ResponseOf<Request> response;
    if constexpr (requires { response.error_code; }) {
        response.error_code = code;
    }
    if constexpr (requires { response.error_message; }) {
        response.error_message.reset();
    }
    fill(response);
    return response;
}
template <class Request>
Refusal<Request> answer(const Request& request, std::int16_t code) {
    return answer(request, code, [](auto&) {});
}

// The APIs of the share coordinator have an error code for each partition only.
template <class Request>
Refusal<Request> share_state_refusal(const Access& access, const Request& request) {
    return answer(request, on_cluster(access, cluster_action), [&](auto& response) {
        for (const auto& topic : request.topics) {
            response.results.push_back({.topic_id = topic.topic_id});
            for (const auto& asked : topic.partitions) {
                response.results.back().partitions.push_back(
                    {.partition = asked.partition,
                     .error_code = kClusterRefused,
                     .error_message =
                         std::string(message_of(ErrorCode::cluster_authorization_failed))});
            }
        }
    });
}

// OffsetCommit and TxnOffsetCommit have an error code for each partition only.
template <class Request>
Refusal<Request> commit_refusal(const Request& request, std::int16_t code) {
    return answer(request, code, [&](auto& response) {
        for (const auto& topic : request.topics) {
            response.topics.push_back({.name = topic.name, .topic_id = topic.topic_id});
            for (const auto& partition : topic.partitions) {
                response.topics.back().partitions.push_back({partition.partition_index, code});
            }
        }
    });
}

}  // namespace

Refusal<kafka::LeaderAndIsrRequest> refusal(const Access& access,
                                            const kafka::LeaderAndIsrRequest& request,
                                            std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::StopReplicaRequest> refusal(const Access& access,
                                           const kafka::StopReplicaRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::UpdateMetadataRequest> refusal(const Access& access,
                                              const kafka::UpdateMetadataRequest& request,
                                              std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::ControlledShutdownRequest> refusal(const Access& access,
                                                  const kafka::ControlledShutdownRequest& request,
                                                  std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::AlterPartitionRequest> refusal(const Access& access,
                                              const kafka::AlterPartitionRequest& request,
                                              std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::AllocateProducerIdsRequest> refusal(const Access& access,
                                                   const kafka::AllocateProducerIdsRequest& request,
                                                   std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::ReportMirrorsRequest> refusal(const Access& access,
                                             const kafka::ReportMirrorsRequest& request,
                                             std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::CommitLinkOffsetsRequest> refusal(const Access& access,
                                                 const kafka::CommitLinkOffsetsRequest& request,
                                                 std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::AlterLinkRequest> refusal(const Access& access,
                                         const kafka::AlterLinkRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, alter));
}

Refusal<kafka::DescribeLinksRequest> refusal(const Access& access,
                                             const kafka::DescribeLinksRequest& request,
                                             std::int16_t) {
    return answer(request, on_cluster(access, describe));
}

Refusal<kafka::BackupWorkRequest> refusal(const Access& access,
                                          const kafka::BackupWorkRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, cluster_action));
}

Refusal<kafka::DescribeBackupRequest> refusal(const Access& access,
                                              const kafka::DescribeBackupRequest& request,
                                              std::int16_t) {
    return answer(request, on_cluster(access, describe));
}

// A list names all topics, and a restore copies any of them. The right to alter the cluster
// includes that to grant all others.
Refusal<kafka::RunBackupCommandRequest> refusal(const Access& access,
                                                const kafka::RunBackupCommandRequest& request,
                                                std::int16_t) {
    const bool is_of_status =
        request.action == std::to_underlying(kafka::BackupAction::attest) && request.ticket == 0;
    return answer(request, on_cluster(access, is_of_status ? describe : alter));
}

Refusal<kafka::InitializeShareGroupStateRequest> refusal(
    const Access& access, const kafka::InitializeShareGroupStateRequest& request, std::int16_t) {
    return share_state_refusal(access, request);
}

Refusal<kafka::ReadShareGroupStateRequest> refusal(const Access& access,
                                                   const kafka::ReadShareGroupStateRequest& request,
                                                   std::int16_t) {
    return share_state_refusal(access, request);
}

Refusal<kafka::WriteShareGroupStateRequest> refusal(
    const Access& access, const kafka::WriteShareGroupStateRequest& request, std::int16_t) {
    return share_state_refusal(access, request);
}

Refusal<kafka::DeleteShareGroupStateRequest> refusal(
    const Access& access, const kafka::DeleteShareGroupStateRequest& request, std::int16_t) {
    return share_state_refusal(access, request);
}

Refusal<kafka::ReadShareGroupStateSummaryRequest> refusal(
    const Access& access, const kafka::ReadShareGroupStateSummaryRequest& request, std::int16_t) {
    return share_state_refusal(access, request);
}

// Administrators write markers too, to abort a transaction that hangs.
Refusal<kafka::WriteTxnMarkersRequest> refusal(const Access& access,
                                               const kafka::WriteTxnMarkersRequest& request,
                                               std::int16_t) {
    if (access.has_on_cluster(alter)) {
        return std::nullopt;
    }
    return answer(request, on_cluster(access, cluster_action), [&](auto& response) {
        for (const auto& marker : request.markers) {
            response.markers.push_back({.producer_id = marker.producer_id});
            auto& topics = response.markers.back().topics;
            for (const auto& topic : marker.topics) {
                topics.push_back({.name = topic.name});
                for (const std::int32_t partition : topic.partition_indexes) {
                    topics.back().partitions.push_back({partition, kClusterRefused});
                }
            }
        }
    });
}

// A client that only claims to be a follower gets no fetch session: those of followers displace others.
Refusal<kafka::FetchRequest> refusal(const Access& access, const kafka::FetchRequest& request,
                                     std::int16_t) {
    // Each version has one of the two ids; the other is -1.
    const bool is_follower = request.replica_id >= 0 || request.replica_state.replica_id >= 0;
    if (!is_follower || access.may_on_cluster(cluster_action)) {
        return std::nullopt;
    }
    kafka::FetchResponse response;
    for (const auto& topic : request.topics) {
        response.topics.push_back({.topic = topic.topic, .topic_id = topic.topic_id});
        for (const auto& asked : topic.partitions) {
            response.topics.back().partitions.push_back({.partition_index = asked.partition,
                                                         .error_code = kTopicRefused,
                                                         .high_watermark = -1});
        }
    }
    return response;
}

Refusal<kafka::JoinGroupRequest> refusal(const Access& access,
                                         const kafka::JoinGroupRequest& request,
                                         std::int16_t version) {
    return answer(request, on_group(access, read, request.group_id), [&](auto& response) {
        if (version >= 7) {
            response.protocol_name.reset();
        }
    });
}

Refusal<kafka::SyncGroupRequest> refusal(const Access& access,
                                         const kafka::SyncGroupRequest& request, std::int16_t) {
    return answer(request, on_group(access, read, request.group_id));
}

Refusal<kafka::HeartbeatRequest> refusal(const Access& access,
                                         const kafka::HeartbeatRequest& request, std::int16_t) {
    return answer(request, on_group(access, read, request.group_id));
}

Refusal<kafka::LeaveGroupRequest> refusal(const Access& access,
                                          const kafka::LeaveGroupRequest& request, std::int16_t) {
    return answer(request, on_group(access, read, request.group_id));
}

Refusal<kafka::OffsetCommitRequest> refusal(const Access& access,
                                            const kafka::OffsetCommitRequest& request,
                                            std::int16_t) {
    return commit_refusal(request, on_group(access, read, request.group_id));
}

Refusal<kafka::OffsetDeleteRequest> refusal(const Access& access,
                                            const kafka::OffsetDeleteRequest& request,
                                            std::int16_t) {
    return answer(request, on_group(access, remove, request.group_id));
}

// An idempotent producer needs no right of its own if it may write to some topic (KIP-679).
Refusal<kafka::InitProducerIdRequest> refusal(const Access& access,
                                              const kafka::InitProducerIdRequest& request,
                                              std::int16_t) {
    std::int16_t code = 0;
    if (request.transactional_id) {
        code = on_transaction(access, *request.transactional_id);
    } else if (!access.has_on_cluster(idempotent_write) &&
               !access.may_on_any(write, ResourceType::topic)) {
        code = kClusterRefused;
    }
    return answer(request, code, [](auto& response) {
        response.producer_id = -1;
        response.producer_epoch = -1;
    });
}

// From version 4 on it is brokers that ask.
Refusal<kafka::AddPartitionsToTxnRequest> refusal(const Access& access,
                                                  const kafka::AddPartitionsToTxnRequest& request,
                                                  std::int16_t version) {
    if (version >= 4) {
        return answer(request, on_cluster(access, cluster_action));
    }
    const std::int16_t code = on_transaction(access, request.v3_and_below_transactional_id);
    return answer(request, code, [&](auto& response) {
        auto& results = response.results_by_topic_v3_and_below;
        for (const auto& topic : request.v3_and_below_topics) {
            results.push_back({.name = topic.name});
            for (const std::int32_t partition : topic.partitions) {
                results.back().results_by_partition.push_back({partition, code});
            }
        }
    });
}

Refusal<kafka::AddOffsetsToTxnRequest> refusal(const Access& access,
                                               const kafka::AddOffsetsToTxnRequest& request,
                                               std::int16_t) {
    return answer(request, on_transaction_and_group(access, request));
}

Refusal<kafka::TxnOffsetCommitRequest> refusal(const Access& access,
                                               const kafka::TxnOffsetCommitRequest& request,
                                               std::int16_t) {
    return commit_refusal(request, on_transaction_and_group(access, request));
}

Refusal<kafka::EndTxnRequest> refusal(const Access& access, const kafka::EndTxnRequest& request,
                                      std::int16_t) {
    return answer(request, on_transaction(access, request.transactional_id));
}

Refusal<kafka::DescribeAclsRequest> refusal(const Access& access,
                                            const kafka::DescribeAclsRequest& request,
                                            std::int16_t) {
    return answer(request, on_cluster(access, describe));
}

Refusal<kafka::CreateAclsRequest> refusal(const Access& access,
                                          const kafka::CreateAclsRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, alter), [&](auto& response) {
        response.results.assign(request.creations.size(), {kClusterRefused, std::nullopt});
    });
}

Refusal<kafka::DeleteAclsRequest> refusal(const Access& access,
                                          const kafka::DeleteAclsRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, alter), [&](auto& response) {
        response.filter_results.assign(request.filters.size(), {kClusterRefused, std::nullopt, {}});
    });
}

Refusal<kafka::AlterReplicaLogDirsRequest> refusal(const Access& access,
                                                   const kafka::AlterReplicaLogDirsRequest& request,
                                                   std::int16_t) {
    return answer(request, on_cluster(access, alter), [&](auto& response) {
        for (const auto& directory : request.dirs) {
            for (const auto& topic : directory.topics) {
                response.results.push_back({.topic_name = topic.name});
                for (const std::int32_t partition : topic.partitions) {
                    response.results.back().partitions.push_back({partition, kClusterRefused});
                }
            }
        }
    });
}

Refusal<kafka::DescribeLogDirsRequest> refusal(const Access& access,
                                               const kafka::DescribeLogDirsRequest& request,
                                               std::int16_t) {
    return answer(request, on_cluster(access, describe));
}

Refusal<kafka::ElectLeadersRequest> refusal(const Access& access,
                                            const kafka::ElectLeadersRequest& request,
                                            std::int16_t version) {
    return answer(request, on_cluster(access, alter), [&](auto& response) {
        if (version == 0) {
            response.error_code = 0;  // it has none of the whole
        }
        if (!request.topic_partitions) {
            return;
        }
        auto& results = response.replica_election_results;
        for (const auto& topic : *request.topic_partitions) {
            results.push_back({.topic = topic.topic});
            for (const std::int32_t partition : topic.partitions) {
                results.back().partition_result.push_back(
                    {partition, kClusterRefused, std::nullopt});
            }
        }
    });
}

Refusal<kafka::AlterPartitionReassignmentsRequest> refusal(
    const Access& access, const kafka::AlterPartitionReassignmentsRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, alter), [&](auto& response) {
        for (const auto& topic : request.topics) {
            response.responses.push_back({.name = topic.name});
            for (const auto& partition : topic.partitions) {
                response.responses.back().partitions.push_back(
                    {partition.partition_index, kClusterRefused, std::nullopt});
            }
        }
    });
}

Refusal<kafka::ListPartitionReassignmentsRequest> refusal(
    const Access& access, const kafka::ListPartitionReassignmentsRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, describe));
}

Refusal<kafka::DescribeQuorumRequest> refusal(const Access& access,
                                              const kafka::DescribeQuorumRequest& request,
                                              std::int16_t) {
    return answer(request, on_cluster(access, describe));
}

Refusal<kafka::UpdateFeaturesRequest> refusal(const Access& access,
                                              const kafka::UpdateFeaturesRequest& request,
                                              std::int16_t) {
    return answer(request, on_cluster(access, alter));
}

Refusal<kafka::ListConfigResourcesRequest> refusal(const Access& access,
                                                   const kafka::ListConfigResourcesRequest& request,
                                                   std::int16_t) {
    return answer(request, on_cluster(access, describe_configs));
}

Refusal<kafka::DescribeClientQuotasRequest> refusal(
    const Access& access, const kafka::DescribeClientQuotasRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, describe_configs),
                  [](auto& response) { response.entries.reset(); });
}

Refusal<kafka::AlterClientQuotasRequest> refusal(const Access& access,
                                                 const kafka::AlterClientQuotasRequest& request,
                                                 std::int16_t) {
    return answer(request, on_cluster(access, alter_configs), [&](auto& response) {
        for (const auto& entry : request.entries) {
            response.entries.push_back({kClusterRefused, std::nullopt, {}});
            for (const auto& [type, name] : entry.entity) {
                response.entries.back().entity.push_back({type, name});
            }
        }
    });
}

Refusal<kafka::DescribeUserScramCredentialsRequest> refusal(
    const Access& access, const kafka::DescribeUserScramCredentialsRequest& request, std::int16_t) {
    return answer(request, on_cluster(access, describe), [&](auto& response) {
        if (!request.users) {
            return;
        }
        for (const auto& user : *request.users) {
            response.results.push_back({user.name, kClusterRefused, std::nullopt, {}});
        }
    });
}

}  // namespace millrace::broker::api
