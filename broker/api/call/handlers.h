// One function for each served API: request in, answer through the call, now or later. Each lies in a file of its topic.
#pragma once

#include <string_view>

#include "broker/api/call/exchange.h"
#include "broker/api/call/services.h"

namespace millrace::broker::api {

template <class Request>
using Handler = void(Services&, Request, Call<Request>);

// A response whose parts are filled in one by one; it is sent with the last.
template <class Request>
struct Gathered {
    Call<Request> call;
    kafka::ResponseOf<Request> response = {};
    std::size_t open = 1;  // parts under way, and one for the loop that starts them

    void finish_one() {
        if (--open == 0) {
            call.respond(response);
        }
    }
};

// produce.cc, fetch.cc, list_offsets.cc, delete_records.cc
Handler<kafka::ProduceRequest> handle_produce;
Handler<kafka::FetchRequest> handle_fetch;
Handler<kafka::ListOffsetsRequest> handle_list_offsets;
Handler<kafka::OffsetForLeaderEpochRequest> handle_offset_for_leader_epoch;
Handler<kafka::DeleteRecordsRequest> handle_delete_records;

// api_versions.cc, metadata.cc, describe_cluster.cc, find_coordinator.cc
Handler<kafka::ApiVersionsRequest> handle_api_versions;
Handler<kafka::MetadataRequest> handle_metadata;
Handler<kafka::DescribeClusterRequest> handle_describe_cluster;
Handler<kafka::DescribeTopicPartitionsRequest> handle_describe_topic_partitions;
Handler<kafka::ListConfigResourcesRequest> handle_list_config_resources;
Handler<kafka::FindCoordinatorRequest> handle_find_coordinator;

// group_membership.cc, group_offsets.cc, group_admin.cc
Handler<kafka::JoinGroupRequest> handle_join_group;
Handler<kafka::SyncGroupRequest> handle_sync_group;
Handler<kafka::HeartbeatRequest> handle_heartbeat;
Handler<kafka::LeaveGroupRequest> handle_leave_group;
Handler<kafka::OffsetCommitRequest> handle_offset_commit;
Handler<kafka::TxnOffsetCommitRequest> handle_txn_offset_commit;
Handler<kafka::OffsetFetchRequest> handle_offset_fetch;
Handler<kafka::OffsetDeleteRequest> handle_offset_delete;
Handler<kafka::DescribeGroupsRequest> handle_describe_groups;
Handler<kafka::ListGroupsRequest> handle_list_groups;
Handler<kafka::DeleteGroupsRequest> handle_delete_groups;

// consumer_groups.cc
Handler<kafka::ConsumerGroupHeartbeatRequest> handle_consumer_group_heartbeat;
Handler<kafka::ConsumerGroupDescribeRequest> handle_consumer_group_describe;

// share_groups.cc, share_offsets.cc, share_state_wire.cc
Handler<kafka::ShareGroupHeartbeatRequest> handle_share_group_heartbeat;
Handler<kafka::ShareGroupDescribeRequest> handle_share_group_describe;
Handler<kafka::DescribeShareGroupOffsetsRequest> handle_describe_share_group_offsets;
Handler<kafka::AlterShareGroupOffsetsRequest> handle_alter_share_group_offsets;
Handler<kafka::DeleteShareGroupOffsetsRequest> handle_delete_share_group_offsets;
Handler<kafka::InitializeShareGroupStateRequest> handle_initialize_share_state;
Handler<kafka::ReadShareGroupStateRequest> handle_read_share_state;
Handler<kafka::WriteShareGroupStateRequest> handle_write_share_state;
Handler<kafka::DeleteShareGroupStateRequest> handle_delete_share_state;
Handler<kafka::ReadShareGroupStateSummaryRequest> handle_summarize_share_state;

// share_fetch.cc, share_acknowledge.cc
Handler<kafka::ShareFetchRequest> handle_share_fetch;
Handler<kafka::ShareAcknowledgeRequest> handle_share_acknowledge;

// transactions.cc
Handler<kafka::AddPartitionsToTxnRequest> handle_add_partitions_to_txn;
Handler<kafka::AddOffsetsToTxnRequest> handle_add_offsets_to_txn;
Handler<kafka::EndTxnRequest> handle_end_txn;
Handler<kafka::WriteTxnMarkersRequest> handle_write_txn_markers;
Handler<kafka::DescribeTransactionsRequest> handle_describe_transactions;
Handler<kafka::ListTransactionsRequest> handle_list_transactions;

// topics.cc, configs.cc, alter_configs.cc, producer_ids.cc
Handler<kafka::CreateTopicsRequest> handle_create_topics;
Handler<kafka::CreatePartitionsRequest> handle_create_partitions;
Handler<kafka::DeleteTopicsRequest> handle_delete_topics;
Handler<kafka::DescribeConfigsRequest> handle_describe_configs;
Handler<kafka::AlterConfigsRequest> handle_alter_configs;
Handler<kafka::IncrementalAlterConfigsRequest> handle_incremental_alter_configs;
Handler<kafka::InitProducerIdRequest> handle_init_producer_id;

// links.cc
Handler<kafka::AlterLinkRequest> handle_alter_link;
Handler<kafka::DescribeLinksRequest> handle_describe_links;
Handler<kafka::ReportMirrorsRequest> handle_report_mirrors;
// backups.cc
Handler<kafka::DescribeBackupRequest> handle_describe_backup;
Handler<kafka::RunBackupCommandRequest> handle_run_backup_command;
Handler<kafka::BackupWorkRequest> handle_backup_work;
// events.cc
Handler<kafka::DescribeEventsRequest> handle_describe_events;
// link_offsets.cc
Handler<kafka::CommitLinkOffsetsRequest> handle_commit_link_offsets;
// update_features.cc
Handler<kafka::UpdateFeaturesRequest> handle_update_features;

// log_dirs.cc
Handler<kafka::AlterReplicaLogDirsRequest> handle_alter_replica_log_dirs;
Handler<kafka::DescribeLogDirsRequest> handle_describe_log_dirs;
Handler<kafka::DescribeProducersRequest> handle_describe_producers;

// elect_leaders.cc, reassignments.cc
Handler<kafka::ElectLeadersRequest> handle_elect_leaders;
Handler<kafka::AlterPartitionReassignmentsRequest> handle_alter_partition_reassignments;
Handler<kafka::ListPartitionReassignmentsRequest> handle_list_partition_reassignments;

// quotas.cc, scram_credentials.cc
Handler<kafka::DescribeClientQuotasRequest> handle_describe_client_quotas;
Handler<kafka::AlterClientQuotasRequest> handle_alter_client_quotas;
Handler<kafka::DescribeUserScramCredentialsRequest> handle_describe_user_scram_credentials;
Handler<kafka::AlterUserScramCredentialsRequest> handle_alter_user_scram_credentials;

// delegation_tokens.cc
Handler<kafka::CreateDelegationTokenRequest> handle_create_delegation_token;
Handler<kafka::RenewDelegationTokenRequest> handle_renew_delegation_token;
Handler<kafka::ExpireDelegationTokenRequest> handle_expire_delegation_token;
Handler<kafka::DescribeDelegationTokenRequest> handle_describe_delegation_token;

// describe_quorum.cc
Handler<kafka::DescribeQuorumRequest> handle_describe_quorum;

// sasl.cc
Handler<kafka::SaslHandshakeRequest> handle_sasl_handshake;
Handler<kafka::SaslAuthenticateRequest> handle_sasl_authenticate;

// acls.cc
Handler<kafka::DescribeAclsRequest> handle_describe_acls;
Handler<kafka::CreateAclsRequest> handle_create_acls;
Handler<kafka::DeleteAclsRequest> handle_delete_acls;

// controller_requests.cc
// Refuses controllers below the epoch from now on. A still later one may have been heard already.
void note_later_epoch(Services& services, std::int32_t controller_epoch);
// For topics whose deletion this broker has missed: stops their replicas and drops their offsets.
void forget_deleted_topics(Services& services, const std::map<std::string, kafka::Uuid>& topics);
// For a log directory that has gone offline, as Kafka's ReplicaManager.handleLogDirFailure.
void stop_failed_replicas(Services& services);
// If the settings end a restore, a leader begins its epoch, and its coordinator loads it.
void set_replica_config(Services& services, replica::Partition& partition,
                        const log::LogConfig& config);
Handler<kafka::LeaderAndIsrRequest> handle_leader_and_isr;
Handler<kafka::StopReplicaRequest> handle_stop_replica;
Handler<kafka::UpdateMetadataRequest> handle_update_metadata;
Handler<kafka::AlterPartitionRequest> handle_alter_partition;
Handler<kafka::ControlledShutdownRequest> handle_controlled_shutdown;
Handler<kafka::AllocateProducerIdsRequest> handle_allocate_producer_ids;

// Asks for __share_group_state to be created, unless share.version is 0.
void create_share_topic(Services& services);
// Starts to create __consumer_offsets.
void create_group_topic(Services& services);

// The number that a response carries.
constexpr std::int16_t wire_code(kafka::ErrorCode error) {
    return static_cast<std::int16_t>(error);
}

// The error message that a response carries.
inline std::optional<std::string> message_or_null(std::string message) {
    return message.empty() ? std::nullopt : std::optional(std::move(message));
}

// A partition that this broker may serve, or the error to answer.
struct ServedPartition {
    replica::Partition* partition = nullptr;
    kafka::ErrorCode error = kafka::ErrorCode::none;
};
// If this broker leads it and the client's epoch agrees.
ServedPartition find_led(Services& services, std::string_view topic, std::int32_t partition,
                         std::int32_t client_epoch);
// If it leads or follows it.
ServedPartition find_replica(Services& services, std::string_view topic, std::int32_t partition,
                             std::int32_t client_epoch);
// Where a consumer in this rack reads on from the offset, with replica.selector.class: a follower, or -1 for the leader,
// which this broker is.
std::int32_t preferred_replica(const Services& services, const replica::Partition& partition,
                               std::int64_t offset, const std::string& rack,
                               const std::string& listener);

}  // namespace millrace::broker::api
