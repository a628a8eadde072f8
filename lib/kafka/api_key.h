// The APIs of the Kafka protocol that have a schema here: those of Kafka 3.9 in ZooKeeper mode, and
// those that Kafka 4 added for configuration, topics and share groups. Millrace adds its own.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <utility>

#include "lib/kafka/api_table.h"

namespace millrace::kafka {

enum class ApiKey : std::int16_t {
    produce = 0,
    fetch = 1,
    list_offsets = 2,
    metadata = 3,
    leader_and_isr = 4,
    stop_replica = 5,
    update_metadata = 6,
    controlled_shutdown = 7,
    offset_commit = 8,
    offset_fetch = 9,
    find_coordinator = 10,
    join_group = 11,
    heartbeat = 12,
    leave_group = 13,
    sync_group = 14,
    describe_groups = 15,
    list_groups = 16,
    sasl_handshake = 17,
    api_versions = 18,
    create_topics = 19,
    delete_topics = 20,
    delete_records = 21,
    init_producer_id = 22,
    offset_for_leader_epoch = 23,
    add_partitions_to_txn = 24,
    add_offsets_to_txn = 25,
    end_txn = 26,
    write_txn_markers = 27,
    txn_offset_commit = 28,
    describe_acls = 29,
    create_acls = 30,
    delete_acls = 31,
    describe_configs = 32,
    alter_configs = 33,
    alter_replica_log_dirs = 34,
    describe_log_dirs = 35,
    sasl_authenticate = 36,
    create_partitions = 37,
    create_delegation_token = 38,
    renew_delegation_token = 39,
    expire_delegation_token = 40,
    describe_delegation_token = 41,
    delete_groups = 42,
    elect_leaders = 43,
    incremental_alter_configs = 44,
    alter_partition_reassignments = 45,
    list_partition_reassignments = 46,
    offset_delete = 47,
    describe_client_quotas = 48,
    alter_client_quotas = 49,
    describe_user_scram_credentials = 50,
    alter_user_scram_credentials = 51,
    describe_quorum = 55,
    alter_partition = 56,
    update_features = 57,
    envelope = 58,
    describe_cluster = 60,
    describe_producers = 61,
    describe_transactions = 65,
    list_transactions = 66,
    allocate_producer_ids = 67,
    consumer_group_heartbeat = 68,
    consumer_group_describe = 69,
    list_config_resources = 74,
    describe_topic_partitions = 75,
    share_group_heartbeat = 76,
    share_group_describe = 77,
    share_fetch = 78,
    share_acknowledge = 79,
    initialize_share_group_state = 83,
    read_share_group_state = 84,
    write_share_group_state = 85,
    delete_share_group_state = 86,
    read_share_group_state_summary = 87,
    describe_share_group_offsets = 90,
    alter_share_group_offsets = 91,
    delete_share_group_offsets = 92,
    alter_link = 20000,
    describe_links = 20001,
    report_mirrors = 20002,
    commit_link_offsets = 20003,
    describe_backup = 20004,
    run_backup_command = 20005,
    backup_work = 20006,
    describe_events = 20007,
};

// Only Millrace serves these APIs, and ApiVersions does not list them.
constexpr bool is_own_api(ApiKey key) {
    return key >= ApiKey::alter_link;
}

constexpr std::int16_t to_wire(ApiKey key) {
    return static_cast<std::int16_t>(key);
}

// The highest version that a client sends unless its caller names a range. Where Kafka 4 raised an
// API, this is the version of Kafka 3.9: later ones may change the meaning of a request or replace
// names with topic ids, and brokers send requests to Java brokers without negotiating.
constexpr std::int16_t default_max_version(ApiKey key, std::int16_t newest) {
    constexpr auto kOfKafka39 = std::to_array<std::pair<ApiKey, std::int16_t>>({
        {ApiKey::produce, 11},
        {ApiKey::fetch, 17},
        {ApiKey::list_offsets, 9},
        {ApiKey::metadata, 12},
        {ApiKey::offset_commit, 9},
        {ApiKey::offset_fetch, 9},
        {ApiKey::describe_groups, 5},
        {ApiKey::api_versions, 4},
        {ApiKey::end_txn, 4},
        {ApiKey::write_txn_markers, 1},
        {ApiKey::txn_offset_commit, 4},
        {ApiKey::describe_log_dirs, 4},
        {ApiKey::delete_groups, 2},
        {ApiKey::alter_partition_reassignments, 0},
        {ApiKey::update_features, 1},
        {ApiKey::describe_cluster, 1},
        {ApiKey::list_transactions, 1},
    });
    for (const auto& [raised, version] : kOfKafka39) {
        if (raised == key) {
            return version;
        }
    }
    return newest;
}

template <class Request>
constexpr std::int16_t kDefaultMaxVersion =
    default_max_version(static_cast<ApiKey>(Request::kApiKey), Request::kMaxVersion);

// Its row in the table of APIs (see api_table.h for look-ups by number).
const ApiInfo& info_of(ApiKey key);

// The protocol's spelling, e.g. "OffsetForLeaderEpoch".
std::string_view name_of(ApiKey key);

}  // namespace millrace::kafka
