// The checks that let a whole request pass or refuse it, before its handler sees it. They are those of Kafka 3.9's KafkaApis;
// docs/security/acls.md has the table. An API cannot be served unless it has a gate here or is listed as having none.
#pragma once

#include <concepts>
#include <optional>

#include "broker/api/call/access.h"

namespace millrace::broker::api {

// The response to a client that may not make this request; nothing for one that may. Called only with an authorizer.
template <class Request>
using Gate = std::optional<kafka::ResponseOf<Request>>(const Access&, const Request&,
                                                       std::int16_t version);

// Between brokers.
Gate<kafka::LeaderAndIsrRequest> refusal;
Gate<kafka::StopReplicaRequest> refusal;
Gate<kafka::UpdateMetadataRequest> refusal;
Gate<kafka::ControlledShutdownRequest> refusal;
Gate<kafka::AlterPartitionRequest> refusal;
Gate<kafka::AllocateProducerIdsRequest> refusal;
Gate<kafka::WriteTxnMarkersRequest> refusal;
Gate<kafka::InitializeShareGroupStateRequest> refusal;
Gate<kafka::ReadShareGroupStateRequest> refusal;
Gate<kafka::WriteShareGroupStateRequest> refusal;
Gate<kafka::DeleteShareGroupStateRequest> refusal;
Gate<kafka::ReadShareGroupStateSummaryRequest> refusal;
Gate<kafka::ReportMirrorsRequest> refusal;
Gate<kafka::CommitLinkOffsetsRequest> refusal;
Gate<kafka::BackupWorkRequest> refusal;
Gate<kafka::FetchRequest> refusal;  // of followers; the handler checks the topics of consumers

// Groups and transactions. Their handlers check the topics that a request names.
Gate<kafka::JoinGroupRequest> refusal;
Gate<kafka::SyncGroupRequest> refusal;
Gate<kafka::HeartbeatRequest> refusal;
Gate<kafka::LeaveGroupRequest> refusal;
Gate<kafka::OffsetCommitRequest> refusal;
Gate<kafka::OffsetDeleteRequest> refusal;
Gate<kafka::InitProducerIdRequest> refusal;
Gate<kafka::AddPartitionsToTxnRequest> refusal;
Gate<kafka::AddOffsetsToTxnRequest> refusal;
Gate<kafka::TxnOffsetCommitRequest> refusal;
Gate<kafka::EndTxnRequest> refusal;

// Administration of the cluster.
Gate<kafka::DescribeAclsRequest> refusal;
Gate<kafka::CreateAclsRequest> refusal;
Gate<kafka::DeleteAclsRequest> refusal;
Gate<kafka::AlterReplicaLogDirsRequest> refusal;
Gate<kafka::DescribeLogDirsRequest> refusal;
Gate<kafka::ElectLeadersRequest> refusal;
Gate<kafka::AlterPartitionReassignmentsRequest> refusal;
Gate<kafka::ListPartitionReassignmentsRequest> refusal;
Gate<kafka::ListConfigResourcesRequest> refusal;
Gate<kafka::DescribeClientQuotasRequest> refusal;
Gate<kafka::AlterClientQuotasRequest> refusal;
Gate<kafka::DescribeUserScramCredentialsRequest> refusal;
Gate<kafka::DescribeQuorumRequest> refusal;
Gate<kafka::UpdateFeaturesRequest> refusal;
Gate<kafka::AlterLinkRequest> refusal;
Gate<kafka::DescribeLinksRequest> refusal;
Gate<kafka::DescribeBackupRequest> refusal;
Gate<kafka::RunBackupCommandRequest> refusal;

template <class Request>
concept HasGate = requires(const Access& access, const Request& request) {
    refusal(access, request, std::int16_t{});
};

template <class Request, class... Listed>
concept OneOf = (std::same_as<Request, Listed> || ...);

// Their handlers ask Access themselves, for each resource of a request or after other checks.
template <class Request>
concept CheckedByHandler = OneOf<
    Request, kafka::ProduceRequest, kafka::ListOffsetsRequest, kafka::MetadataRequest,
    kafka::OffsetFetchRequest, kafka::FindCoordinatorRequest, kafka::DescribeGroupsRequest,
    kafka::ConsumerGroupHeartbeatRequest, kafka::ConsumerGroupDescribeRequest,
    kafka::ListGroupsRequest, kafka::ShareGroupHeartbeatRequest, kafka::ShareGroupDescribeRequest,
    kafka::DescribeShareGroupOffsetsRequest, kafka::AlterShareGroupOffsetsRequest,
    kafka::DeleteShareGroupOffsetsRequest, kafka::DeleteGroupsRequest, kafka::CreateTopicsRequest,
    kafka::CreatePartitionsRequest, kafka::DeleteTopicsRequest, kafka::DeleteRecordsRequest,
    kafka::OffsetForLeaderEpochRequest, kafka::DescribeConfigsRequest, kafka::AlterConfigsRequest,
    kafka::IncrementalAlterConfigsRequest, kafka::DescribeClusterRequest,
    kafka::DescribeTopicPartitionsRequest, kafka::DescribeProducersRequest,
    kafka::DescribeTransactionsRequest, kafka::ListTransactionsRequest,
    kafka::AlterUserScramCredentialsRequest, kafka::ShareFetchRequest,
    kafka::ShareAcknowledgeRequest, kafka::CreateDelegationTokenRequest,
    kafka::DescribeDelegationTokenRequest, kafka::DescribeEventsRequest>;

// No ACL is needed for them. Only the owner and the renewers of a token can renew it or let it expire.
template <class Request>
concept OpenToAll = OneOf<Request, kafka::ApiVersionsRequest, kafka::SaslHandshakeRequest,
                          kafka::SaslAuthenticateRequest, kafka::RenewDelegationTokenRequest,
                          kafka::ExpireDelegationTokenRequest>;

}  // namespace millrace::broker::api
