#include "broker/api/dispatch/api_dispatch.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/handlers.h"
#include "broker/api/call/request_budget.h"
#include "broker/api/dispatch/gate.h"
#include "lib/kafka/backup.h"
#include "lib/kafka/links.h"
#include "lib/runtime/processors.h"

namespace millrace::broker::api {
namespace {

using Run = void (*)(Services&, std::shared_ptr<Exchange>, wire::Reader&);

// When ApiVersions names an API. It is served in either case.
enum class Listed : std::uint8_t { always, with_raised_level, never };

struct Served {
    std::int16_t key = 0;
    Listed listed = Listed::always;
    Run run = nullptr;
};

constexpr bool is_between_brokers(std::int16_t key) {
    constexpr std::array kKeys{kafka::LeaderAndIsrRequest::kApiKey,
                               kafka::StopReplicaRequest::kApiKey,
                               kafka::UpdateMetadataRequest::kApiKey,
                               kafka::ControlledShutdownRequest::kApiKey,
                               kafka::AlterPartitionRequest::kApiKey,
                               kafka::AllocateProducerIdsRequest::kApiKey,
                               kafka::WriteTxnMarkersRequest::kApiKey,
                               kafka::ReportMirrorsRequest::kApiKey,
                               kafka::CommitLinkOffsetsRequest::kApiKey,
                               kafka::BackupWorkRequest::kApiKey,
                               kafka::InitializeShareGroupStateRequest::kApiKey,
                               kafka::ReadShareGroupStateRequest::kApiKey,
                               kafka::WriteShareGroupStateRequest::kApiKey,
                               kafka::DeleteShareGroupStateRequest::kApiKey,
                               kafka::ReadShareGroupStateSummaryRequest::kApiKey};
    return std::ranges::find(kKeys, key) != kKeys.end();
}

template <class Topic>
void fill_names(const controller::MetadataCache& metadata, std::vector<Topic>& topics) {
    for (Topic& topic : topics) {
        if (const std::string* name =
                topic.name.empty() ? metadata.topic_name(topic.topic_id) : nullptr) {
            topic.name = *name;
        }
    }
}

// Newer versions of these requests have topic ids in place of names, while ACLs, budgets and metrics
// go by name. The name of a topic whose id is not known stays empty.
template <class Request>
void name_topics(const controller::MetadataCache& metadata, Request& request) {
    if constexpr (OneOf<Request, kafka::ProduceRequest, kafka::OffsetCommitRequest,
                        kafka::TxnOffsetCommitRequest>) {
        fill_names(metadata, request.topics);
    } else if constexpr (std::same_as<Request, kafka::OffsetFetchRequest>) {
        for (auto& group : request.groups) {
            if (group.topics) {
                fill_names(metadata, *group.topics);
            }
        }
    }
}

// Errors: malformed, too_large.
template <class Request>
Result<Request> decode_within_budget(const Services& services, const kafka::RequestHeader& header,
                                     wire::Reader& body) {
    const RequestBudget budget = RequestBudget::of(is_between_brokers(Request::kApiKey),
                                                   services.config.values().request_bytes_max);
    body.limit_memory(budget.decoded_bytes);
    Result<Request> request = Request::decode(body, header.version);
    if (body.is_over_memory_limit()) {
        return fail(decoded_size_error(header.key, budget));
    }
    if (request) {
        name_topics(services.metadata, *request);
        RequestCost cost;
        cost.add(*request);
        TRY(check_cost(header.key, cost, budget));
    }
    return request;
}

// Answers a request that does not pass its gate.
template <class Request>
bool is_refused(const Services& services, const Request& request, const Call<Request>& call) {
    if constexpr (HasGate<Request>) {
        if (const Access access(services, call); access.is_checked()) {
            if (auto response = refusal(access, request, call.version())) {
                call.respond(*response);
                return true;
            }
        }
    }
    return false;
}

// The handler must implement every version of the schema, since all of them are listed.
template <class Request, Handler<Request>* handle>
constexpr Served serve(Listed listed = Listed::always) {
    static_assert(HasGate<Request> || CheckedByHandler<Request> || OpenToAll<Request>,
                  "gate.h must say who may make this request");
    return {Request::kApiKey, listed,
            [](Services& services, std::shared_ptr<Exchange> exchange, wire::Reader& body) {
                auto request = decode_within_budget<Request>(services, exchange->header, body);
                if (!request) {
                    exchange->refuse(request.error());
                    return;
                }
                Call<Request> call(std::move(exchange));
                if (is_refused(services, *request, call)) {
                    return;
                }
                // Only past the gate is the sender known to be a broker.
                if (is_between_brokers(Request::kApiKey)) {
                    call.exempt_from_request_quota();
                }
                handle(services, std::move(*request), std::move(call));
            }};
}

constexpr std::array kServed{
    serve<kafka::ProduceRequest, handle_produce>(),
    serve<kafka::FetchRequest, handle_fetch>(),
    serve<kafka::ListOffsetsRequest, handle_list_offsets>(),
    serve<kafka::MetadataRequest, handle_metadata>(),
    serve<kafka::LeaderAndIsrRequest, handle_leader_and_isr>(),
    serve<kafka::StopReplicaRequest, handle_stop_replica>(),
    serve<kafka::UpdateMetadataRequest, handle_update_metadata>(),
    serve<kafka::ControlledShutdownRequest, handle_controlled_shutdown>(),
    serve<kafka::OffsetCommitRequest, handle_offset_commit>(),
    serve<kafka::OffsetFetchRequest, handle_offset_fetch>(),
    serve<kafka::FindCoordinatorRequest, handle_find_coordinator>(),
    serve<kafka::JoinGroupRequest, handle_join_group>(),
    serve<kafka::HeartbeatRequest, handle_heartbeat>(),
    serve<kafka::LeaveGroupRequest, handle_leave_group>(),
    serve<kafka::SyncGroupRequest, handle_sync_group>(),
    serve<kafka::DescribeGroupsRequest, handle_describe_groups>(),
    serve<kafka::ListGroupsRequest, handle_list_groups>(),
    serve<kafka::SaslHandshakeRequest, handle_sasl_handshake>(),
    serve<kafka::ApiVersionsRequest, handle_api_versions>(),
    serve<kafka::CreateTopicsRequest, handle_create_topics>(),
    serve<kafka::DeleteTopicsRequest, handle_delete_topics>(),
    serve<kafka::DeleteRecordsRequest, handle_delete_records>(),
    serve<kafka::InitProducerIdRequest, handle_init_producer_id>(),
    serve<kafka::OffsetForLeaderEpochRequest, handle_offset_for_leader_epoch>(),
    serve<kafka::AddPartitionsToTxnRequest, handle_add_partitions_to_txn>(),
    serve<kafka::AddOffsetsToTxnRequest, handle_add_offsets_to_txn>(),
    serve<kafka::EndTxnRequest, handle_end_txn>(),
    serve<kafka::WriteTxnMarkersRequest, handle_write_txn_markers>(),
    serve<kafka::DescribeTransactionsRequest, handle_describe_transactions>(),
    serve<kafka::ListTransactionsRequest, handle_list_transactions>(),
    serve<kafka::TxnOffsetCommitRequest, handle_txn_offset_commit>(),
    serve<kafka::DescribeAclsRequest, handle_describe_acls>(),
    serve<kafka::CreateAclsRequest, handle_create_acls>(),
    serve<kafka::DeleteAclsRequest, handle_delete_acls>(),
    serve<kafka::DescribeConfigsRequest, handle_describe_configs>(),
    serve<kafka::AlterConfigsRequest, handle_alter_configs>(),
    serve<kafka::AlterReplicaLogDirsRequest, handle_alter_replica_log_dirs>(),
    serve<kafka::DescribeLogDirsRequest, handle_describe_log_dirs>(),
    serve<kafka::SaslAuthenticateRequest, handle_sasl_authenticate>(),
    serve<kafka::CreatePartitionsRequest, handle_create_partitions>(),
    serve<kafka::CreateDelegationTokenRequest, handle_create_delegation_token>(),
    serve<kafka::RenewDelegationTokenRequest, handle_renew_delegation_token>(),
    serve<kafka::ExpireDelegationTokenRequest, handle_expire_delegation_token>(),
    serve<kafka::DescribeDelegationTokenRequest, handle_describe_delegation_token>(),
    serve<kafka::DeleteGroupsRequest, handle_delete_groups>(),
    serve<kafka::ElectLeadersRequest, handle_elect_leaders>(),
    serve<kafka::IncrementalAlterConfigsRequest, handle_incremental_alter_configs>(),
    serve<kafka::AlterPartitionReassignmentsRequest, handle_alter_partition_reassignments>(),
    serve<kafka::ListPartitionReassignmentsRequest, handle_list_partition_reassignments>(),
    serve<kafka::OffsetDeleteRequest, handle_offset_delete>(),
    serve<kafka::DescribeClientQuotasRequest, handle_describe_client_quotas>(),
    serve<kafka::AlterClientQuotasRequest, handle_alter_client_quotas>(),
    serve<kafka::DescribeUserScramCredentialsRequest, handle_describe_user_scram_credentials>(),
    serve<kafka::AlterUserScramCredentialsRequest, handle_alter_user_scram_credentials>(),
    serve<kafka::DescribeClusterRequest, handle_describe_cluster>(),
    serve<kafka::DescribeQuorumRequest, handle_describe_quorum>(),
    serve<kafka::DescribeProducersRequest, handle_describe_producers>(),
    serve<kafka::AlterPartitionRequest, handle_alter_partition>(),
    serve<kafka::UpdateFeaturesRequest, handle_update_features>(),
    serve<kafka::ShareFetchRequest, handle_share_fetch>(),
    serve<kafka::ShareAcknowledgeRequest, handle_share_acknowledge>(),
    serve<kafka::AllocateProducerIdsRequest, handle_allocate_producer_ids>(),
    serve<kafka::ConsumerGroupHeartbeatRequest, handle_consumer_group_heartbeat>(),
    serve<kafka::ConsumerGroupDescribeRequest, handle_consumer_group_describe>(),
    serve<kafka::ListConfigResourcesRequest, handle_list_config_resources>(),
    // Java's kafka-topics.sh prints other columns once it sees this API.
    serve<kafka::DescribeTopicPartitionsRequest, handle_describe_topic_partitions>(
        Listed::with_raised_level),
    serve<kafka::ShareGroupHeartbeatRequest, handle_share_group_heartbeat>(),
    serve<kafka::ShareGroupDescribeRequest, handle_share_group_describe>(),
    serve<kafka::DescribeShareGroupOffsetsRequest, handle_describe_share_group_offsets>(),
    serve<kafka::AlterShareGroupOffsetsRequest, handle_alter_share_group_offsets>(),
    serve<kafka::DeleteShareGroupOffsetsRequest, handle_delete_share_group_offsets>(),
    serve<kafka::InitializeShareGroupStateRequest, handle_initialize_share_state>(),
    serve<kafka::ReadShareGroupStateRequest, handle_read_share_state>(),
    serve<kafka::WriteShareGroupStateRequest, handle_write_share_state>(),
    serve<kafka::DeleteShareGroupStateRequest, handle_delete_share_state>(),
    serve<kafka::ReadShareGroupStateSummaryRequest, handle_summarize_share_state>(),
    serve<kafka::AlterLinkRequest, handle_alter_link>(Listed::never),
    serve<kafka::DescribeLinksRequest, handle_describe_links>(Listed::never),
    serve<kafka::ReportMirrorsRequest, handle_report_mirrors>(Listed::never),
    serve<kafka::CommitLinkOffsetsRequest, handle_commit_link_offsets>(Listed::never),
    serve<kafka::DescribeBackupRequest, handle_describe_backup>(Listed::never),
    serve<kafka::RunBackupCommandRequest, handle_run_backup_command>(Listed::never),
    serve<kafka::BackupWorkRequest, handle_backup_work>(Listed::never),
    serve<kafka::DescribeEventsRequest, handle_describe_events>(Listed::never),
};

const Served* find_served(std::int16_t key) {
    const auto found = std::ranges::find(kServed, key, &Served::key);
    return found == kServed.end() ? nullptr : &*found;
}

// Runs the handler under request_percentage. It may answer before its own time is known, so a request is throttled for those before it.
void run_with_quota(const Served& served, Services& services,
                    const std::shared_ptr<Exchange>& exchange, wire::Reader& body) {
    const Instant now = services.loop.now();
    exchange->throttle = services.quotas.record_request_time(exchange->client(), {}, now);
    const Duration before = runtime::thread_cpu_time();
    served.run(services, exchange, body);
    if (!exchange->is_exempt) {
        services.quotas.record_request_time(exchange->client(), runtime::thread_cpu_time() - before,
                                            now);
    }
}

}  // namespace

bool is_listed(const kafka::ApiInfo& api, const kafka::FeatureLevels& levels) {
    const Served* served = find_served(api.key);
    return served != nullptr &&
           (served->listed == Listed::always ||
            (served->listed == Listed::with_raised_level &&
             (levels.has(kafka::Feature::group) || levels.has(kafka::Feature::share) ||
              levels.of(kafka::Feature::transaction) > 0)));
}

void dispatch(Services& services, std::shared_ptr<Exchange> exchange, wire::Reader body) {
    const auto key = static_cast<std::int16_t>(exchange->header.key);
    const std::int16_t version = exchange->header.version;
    const kafka::ApiInfo* api = kafka::find_api(key);
    const Served* served = find_served(key);
    const bool is_served = served != nullptr && api->serves(version);
    if (!is_served && key == kafka::ApiVersionsRequest::kApiKey) {
        // The client cannot know which versions there are: it learns them from an answer in version 0.
        exchange->header.version = 0;
        kafka::ApiVersionsResponse response;
        response.error_code = wire_code(kafka::ErrorCode::unsupported_version);
        response.api_keys.push_back({key, api->min_version, api->max_version});
        Call<kafka::ApiVersionsRequest>(std::move(exchange)).respond(response);
        return;
    }
    if (!is_served) {
        exchange->refuse(
            {Errc::unsupported, fmt::format("API key {} version {} is not served", key, version)});
        return;
    }
    if (log_enabled(LogLevel::debug, Loggers::kRequests)) {
        log_debug(Loggers::kRequests,
                  "{} version {}, {} bytes, from {} on {}, principal {}, client id {:.200}",
                  api->name, version, exchange->request_bytes, exchange->client_host,
                  exchange->listener, exchange->principal.to_string(),
                  exchange->header.client_id.value_or(""));
    }
    ApiStatistics& statistics = services.requests.by_key[key];
    exchange->meter.emplace(statistics, version, services.loop);
    const Instant now = services.loop.now();
    const bool is_timed = now >= statistics.next_local_time;
    const Duration before = is_timed ? runtime::thread_cpu_time() : Duration{};
    if (services.quotas.has(quota::Kind::request)) {
        run_with_quota(*served, services, exchange, body);
    } else {
        served->run(services, std::move(exchange), body);
    }
    if (is_timed) {
        statistics.local_time.add(runtime::thread_cpu_time() - before, now);
        statistics.next_local_time = now + kLocalTimePause;
    }
}

}  // namespace millrace::broker::api
