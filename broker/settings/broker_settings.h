// The settings of a broker and of its topics as the code reads them. The table fills every field, defaults included; a field that
// is optional has none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/group/coordinator.h"
#include "broker/journal/options.h"
#include "broker/log/format/log_config.h"
#include "lib/base/time.h"

namespace millrace::broker::settings {

// A wait of more than a hundred years is one for ever. No clock runs over when it is added.
inline constexpr std::int64_t kCenturyMs = 100LL * 365 * 24 * 3600 * 1000;

// What a topic can have of its own.
struct TopicSettings {
    log::LogConfig log;
    bool unclean_leader_election = false;
    bool takes_dead_letters = false;
    // Replicas whose copying is throttled: "partition:broker,…" or "*".
    std::string throttled_leaders;
    std::string throttled_followers;

    // Parts of what settle() brings into the log's settings.
    std::int32_t gzip_level = 0;
    std::int32_t lz4_level = 0;
    std::int32_t zstd_level = 0;
    std::int64_t timestamp_difference_max_ms = 0;
};

using LimitsByName = std::map<std::string, std::size_t>;
// By the name of the listener, in capitals.
struct ListenerLimits {
    LimitsByName connections;
    LimitsByName creation_rate;
};

struct TierSettings {
    Duration task_interval{};
    Duration delete_delay{};
    Duration fetch_wait_max{};
    Duration search_timeout{};
    std::int32_t copiers = 0;
    std::int64_t copy_rate = 0;  // bytes a second
    std::int64_t fetch_rate = 0;
    std::uint64_t cache_bytes = 0;
};

struct BackupSettings {
    bool is_enabled = false;
    bool ends_with_level = false;
    bool expects_restore = false;
    Duration interval{};
    std::int64_t retention_ms = 0;
    std::int64_t check_bytes = 0;
    std::string name;
    std::string secret;
    std::string former_secrets;
};

// Times that end a wait are at most kCenturyMs.
struct BrokerSettings {
    // identity and coordinators
    std::int32_t broker_id = 0;  // -1: a generated one
    bool generate_broker_id = false;
    std::int32_t reserved_broker_id_max = 0;
    std::optional<std::string> rack;
    std::string link_keytab_dir;
    std::string replica_selector;  // replica.selector.class; empty: consumers read leaders
    std::string protocol_version;  // inter.broker.protocol.version
    std::string coordinators;      // zookeeper.connect
    Duration session_timeout{};
    std::optional<Duration> connection_timeout;

    // network
    std::size_t request_bytes_max = 0;
    std::int32_t backlog = 0;
    Duration idle_max{};
    std::size_t connections_max = 0;
    std::size_t connections_per_address_max = 0;
    LimitsByName connections_of_hosts;         // by host name, or runtime::canonical_address
    std::size_t connection_creation_rate = 0;  // a second
    ListenerLimits listener_limits;
    unsigned network_threads = 0;
    std::string admin_listener;  // host:port; empty: none

    // authorization
    std::string authorizer;   // authorizer.class.name; empty: everybody may do everything
    std::string super_users;  // principals between semicolons
    bool allow_without_acl = false;

    // client quotas
    std::int32_t quota_samples = 0;
    Duration quota_sample{};
    std::int32_t mutation_quota_samples = 0;
    Duration mutation_quota_sample{};

    // logs
    std::vector<std::string> log_directories;
    std::int32_t recovery_threads = 0;
    std::optional<std::int64_t> directory_move_throttle;  // bytes a second; none: no limit
    bool flush_before_ack = false;
    journal::Options journal;
    std::int64_t disk_reserve_bytes = -1;
    std::int64_t scrub_interval_ms = 0;
    std::int64_t scrub_bytes_per_second = 0;
    std::int64_t retention_check_ms = 0;
    std::int64_t initial_task_delay_ms = 0;
    std::int64_t recovery_point_checkpoint_ms = 0;
    std::int64_t high_watermark_checkpoint_ms = 0;
    std::int64_t producer_id_expiration_ms = 0;
    log::CleanerConfig cleaner;
    TierSettings tier;
    BackupSettings backup;

    // topics and groups
    TopicSettings topics;  // of topics that do not say otherwise
    bool create_topics = false;
    bool delete_topics = false;
    bool new_cluster_features = false;
    std::int32_t partitions = 0;
    std::int32_t replication_factor = 0;
    std::uint32_t fetch_bytes_max = 0;
    std::size_t fetch_sessions_max = 0;
    std::int32_t described_partitions_max = 0;
    group::CoordinatorConfig groups;
    std::int32_t offsets_topic_replication_factor = 0;
    std::int32_t offsets_topic_segment_bytes = 0;

    // transactions
    Duration transaction_timeout_max{};
    Duration transaction_timeout_check{};
    Duration transactional_id_expiration{};
    Duration transactional_id_check{};
    bool verify_transactions = false;
    std::int32_t transaction_topic_partitions = 0;
    std::int16_t transaction_topic_replication_factor = 0;
    std::int32_t transaction_topic_in_sync_min = 0;
    std::int32_t transaction_topic_segment_bytes = 0;

    // share coordinator
    std::int32_t share_topic_partitions = 0;
    std::int32_t share_topic_replication_factor = 0;
    std::int32_t share_topic_in_sync_min = 0;
    std::int32_t share_topic_segment_bytes = 0;
    std::int32_t share_updates_per_snapshot = 0;
    Duration share_write_timeout{};
    Duration share_prune_interval{};
    Duration share_cold_snapshot_interval{};

    // replication
    Duration load_window{};
    Duration replica_lag_max{};
    Duration replica_fetch_wait_max{};
    Duration replica_fetch_pause_max{};
    Duration replica_answer_max{};
    std::int32_t replica_fetchers = 0;
    std::int32_t replica_fetch_bytes_min = 0;
    std::int32_t replica_fetch_bytes_max = 0;
    std::int32_t replica_fetch_partition_max = 0;
    // Bytes a second of throttled replicas; none: no limit.
    std::optional<std::int64_t> leader_throttle;
    std::optional<std::int64_t> follower_throttle;
    std::int32_t throttle_samples = 0;
    Duration throttle_sample{};

    // controller
    Duration controller_request_timeout{};
    bool controlled_shutdown = false;
    std::int32_t controlled_shutdown_attempts = 0;
    Duration controlled_shutdown_backoff{};
    bool balance_leaders = false;
    Duration leader_balance_every{};
    std::int32_t leader_imbalance_percentage = 0;
};

// Brings together what depends on more than one setting: the level of the codec in force, and the older limit on timestamps,
// which counts for the side whose own limit is left open.
void settle(TopicSettings& topic);

}  // namespace millrace::broker::settings
