// Settings of topics, groups and transactions.
#include "broker/settings/declarations.h"

namespace millrace::broker::settings {
namespace {

using group::CoordinatorConfig;
using group::MembershipConfig;
using T = KeyType;
using enum Change;

std::vector<Setting> topic_creation_settings() {
    return {
        {.name = "auto.create.topics.enable",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&BrokerSettings::create_topics>,
         .doc = "Whether a topic is created automatically when a client asks for it"},
        {.name = "delete.topic.enable",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&BrokerSettings::delete_topics>,
         .doc = "Whether topics can be deleted"},
        {.name = "num.partitions",
         .type = T::int32,
         .fallback = "1",
         .min = 1,
         .into = into<&BrokerSettings::partitions>,
         .doc = "The default number of partitions of a new topic"},
        {.name = "default.replication.factor",
         .type = T::int32,
         .fallback = "1",
         .max = 32767,
         .into = into<&BrokerSettings::replication_factor>,
         .doc = "The default replication factor of a new topic"},
        {.name = "fetch.max.bytes",
         .type = T::int32,
         .fallback = "57671680",
         .min = 1024,
         .into = into<&BrokerSettings::fetch_bytes_max>,
         .doc = "The maximum size of a fetch response"},
        {.name = "max.incremental.fetch.session.cache.slots",
         .type = T::int32,
         .fallback = "1000",
         .min = 0,
         .into = into<&BrokerSettings::fetch_sessions_max>,
         .doc = "The maximum number of fetch sessions. A client without a session lists all its"
                " partitions in every fetch"},
        {.name = "max.request.partition.size.limit",
         .type = T::int32,
         .fallback = "2000",
         .min = 1,
         .into = into<&BrokerSettings::described_partitions_max>,
         .doc = "The maximum number of partitions in a response to DescribeTopicPartitions"},
        {.name = "create.topic.policy.class.name",
         .type = T::class_name,
         .doc = "A Java class that validates new topics",
         .effect = KeyEffect::refused,
         .note = "there is no JVM to ask the class, and without it everything would be allowed"},
        {.name = "alter.config.policy.class.name",
         .type = T::class_name,
         .doc = "A Java class that validates configuration changes",
         .effect = KeyEffect::refused,
         .note = "there is no JVM to ask the class, and without it everything would be allowed"},
    };
}

std::vector<Setting> offsets_settings() {
    return {
        {.name = "offsets.topic.num.partitions",
         .type = T::int32,
         .fallback = "50",
         .min = 1,
         .into = into<&CoordinatorConfig::offsets_topic_partitions>,
         .doc = "The number of partitions with which __consumer_offsets is created"},
        {.name = "offsets.topic.replication.factor",
         .type = T::int16,
         .fallback = "3",
         .min = 1,
         .into = into<&BrokerSettings::offsets_topic_replication_factor>,
         .doc = "The replication factor with which __consumer_offsets is created"},
        {.name = "offsets.topic.segment.bytes",
         .type = T::int32,
         .fallback = "104857600",
         .min = 1,
         .into = into<&BrokerSettings::offsets_topic_segment_bytes>,
         .doc = "The segment size of __consumer_offsets"},
        {.name = "offsets.retention.minutes",
         .type = T::int32,
         .fallback = "10080",
         .min = 1,
         .into = into_minutes<&CoordinatorConfig::offsets_retention>,
         .doc = "How long the committed offsets of an empty group are kept"},
        {.name = "offsets.retention.check.interval.ms",
         .type = T::int64,
         .fallback = "600000",
         .min = 1,
         .into = into_millis<&CoordinatorConfig::retention_check_interval>,
         .doc = "How often expired offsets are removed"},
        {.name = "offsets.commit.timeout.ms",
         .type = T::int32,
         .fallback = "5000",
         .min = 1,
         .into = into_millis<&CoordinatorConfig::commit_timeout>,
         .doc = "How long an offset commit waits for replication"},
        {.name = "offset.metadata.max.bytes",
         .type = T::int32,
         .fallback = "4096",
         .into = into<&CoordinatorConfig::offset_metadata_max>,
         .doc = "The maximum size of the metadata of a committed offset"},
    };
}

std::vector<Setting> membership_settings() {
    return {
        {.name = "group.min.session.timeout.ms",
         .type = T::int32,
         .fallback = "6000",
         .into = into_millis<&MembershipConfig::session_timeout_min>,
         .doc = "The minimum session timeout that a group member may request"},
        {.name = "group.max.session.timeout.ms",
         .type = T::int32,
         .fallback = "1800000",
         .into = into_millis<&MembershipConfig::session_timeout_max>,
         .doc = "The maximum session timeout that a group member may request"},
        {.name = "group.initial.rebalance.delay.ms",
         .type = T::int32,
         .fallback = "3000",
         .into = into_millis<&MembershipConfig::initial_rebalance_delay>,
         .doc = "How long a new group waits for more members before its first rebalance"},
        {.name = "group.max.size",
         .type = T::int32,
         .fallback = kIntMax,
         .min = 1,
         .into = into<&MembershipConfig::size_max>,
         .doc = "The maximum number of members in a group"},
    };
}

std::vector<Setting> transaction_settings() {
    return {
        {.name = "transaction.max.timeout.ms",
         .type = T::int32,
         .fallback = "900000",
         .min = 1,
         .into = into_millis<&BrokerSettings::transaction_timeout_max>,
         .doc = "The maximum transaction.timeout.ms that a producer may request"},
        {.name = "transaction.abort.timed.out.transaction.cleanup.interval.ms",
         .type = T::int32,
         .fallback = "10000",
         .min = 1,
         .into = into_millis<&BrokerSettings::transaction_timeout_check>,
         .doc = "How often transactions that have timed out are aborted"},
        {.name = "transactional.id.expiration.ms",
         .type = T::int32,
         .fallback = "604800000",
         .min = 1,
         .into = into_millis<&BrokerSettings::transactional_id_expiration>,
         .doc = "How long an idle transactional id is kept"},
        {.name = "transaction.remove.expired.transaction.cleanup.interval.ms",
         .type = T::int32,
         .fallback = "3600000",
         .min = 1,
         .into = into_millis<&BrokerSettings::transactional_id_check>,
         .doc = "How often expired transactional ids are removed"},
        {.name = "transaction.state.log.num.partitions",
         .type = T::int32,
         .fallback = "50",
         .min = 1,
         .into = into<&BrokerSettings::transaction_topic_partitions>,
         .doc = "The number of partitions with which __transaction_state is created"},
        {.name = "transaction.state.log.replication.factor",
         .type = T::int16,
         .fallback = "3",
         .min = 1,
         .into = into<&BrokerSettings::transaction_topic_replication_factor>,
         .doc = "The replication factor with which __transaction_state is created"},
        {.name = "transaction.state.log.min.isr",
         .type = T::int32,
         .fallback = "2",
         .min = 1,
         .into = into<&BrokerSettings::transaction_topic_in_sync_min>,
         .doc = "The min.insync.replicas of __transaction_state"},
        {.name = "transaction.state.log.segment.bytes",
         .type = T::int32,
         .fallback = "104857600",
         .min = 1,
         .into = into<&BrokerSettings::transaction_topic_segment_bytes>,
         .doc = "The segment size of __transaction_state"},
        {.name = "transaction.partition.verification.enable",
         .type = T::boolean,
         .fallback = "true",
         .change = any_time,
         .into = into<&BrokerSettings::verify_transactions>,
         .doc = "Whether a leader verifies with the transaction coordinator that a partition "
                "belongs to a transaction before it accepts its records"},
    };
}

std::vector<Setting> share_coordinator_settings() {
    std::vector<Setting> all = {
        {.name = "share.coordinator.state.topic.num.partitions",
         .type = T::int32,
         .fallback = "50",
         .min = 1,
         .into = into<&BrokerSettings::share_topic_partitions>,
         .doc = "The number of partitions with which __share_group_state is created"},
        {.name = "share.coordinator.state.topic.replication.factor",
         .type = T::int16,
         .fallback = "3",
         .min = 1,
         .into = into<&BrokerSettings::share_topic_replication_factor>,
         .doc = "The replication factor with which __share_group_state is created. If it is not"
                " set, offsets.topic.replication.factor applies"},
        {.name = "share.coordinator.state.topic.min.isr",
         .type = T::int16,
         .fallback = "2",
         .min = 1,
         .into = into<&BrokerSettings::share_topic_in_sync_min>,
         .doc = "The min.insync.replicas with which __share_group_state is created. If it is not"
                " set, transaction.state.log.min.isr applies, up to the replication factor"},
        {.name = "share.coordinator.state.topic.segment.bytes",
         .type = T::int32,
         .fallback = "104857600",
         .min = 1,
         .into = into<&BrokerSettings::share_topic_segment_bytes>,
         .doc = "The segment size of __share_group_state"},
        {.name = "share.coordinator.state.topic.prune.interval.ms",
         .type = T::int32,
         .fallback = "300000",
         .min = 1,
         .into = into_millis<&BrokerSettings::share_prune_interval>,
         .doc = "How often superseded records are deleted from __share_group_state"},
        {.name = "share.coordinator.snapshot.update.records.per.snapshot",
         .type = T::int32,
         .fallback = "500",
         .min = 0,
         .into = into<&BrokerSettings::share_updates_per_snapshot>,
         .doc = "The number of updates of a share partition between two of its snapshots"},
        {.name = "share.coordinator.cold.partition.snapshot.interval.ms",
         .type = T::int32,
         .fallback = "300000",
         .min = 1,
         .into = into_millis<&BrokerSettings::share_cold_snapshot_interval>,
         .doc = "How often idle share partitions get a snapshot, so that the log can be pruned"},
        {.name = "share.coordinator.write.timeout.ms",
         .type = T::int32,
         .fallback = "5000",
         .min = 1,
         .into = into_millis<&BrokerSettings::share_write_timeout>,
         .doc = "How long a write of the share coordinator waits for replication"},
    };
    append(
        all,
        without_effect(
            "the share coordinator runs on the event loop, and writes each batch uncompressed when the previous one is committed",
            {{"share.coordinator.threads", T::int32, "1",
              "The number of threads of the share coordinator"},
             {"share.coordinator.append.linger.ms", T::int32, "-1",
              "How long the share coordinator collects writes"},
             {"share.coordinator.load.buffer.size", T::int32, "5242880",
              "The buffer size for loading __share_group_state"},
             {"share.coordinator.cached.buffer.max.bytes", T::int32, "1048588",
              "The largest buffer that the share coordinator reuses"},
             {"share.coordinator.state.topic.compression.codec", T::int32, "0",
              "The compression codec of __share_group_state"}}));
    return all;
}

std::vector<Setting> unused_group_settings() {
    std::vector<Setting> all =
        without_effect("the log is loaded in slices of 1 MiB, between other work",
                       {{"transaction.state.log.load.buffer.size", T::int32, "5242880",
                         "The buffer size for loading __transaction_state"}});
    append(
        all,
        without_effect(
            "the transaction coordinator holds the request until the previous transaction is complete",
            {{"add.partitions.to.txn.retry.backoff.ms", T::int32, "20",
              "The pause before a leader tries again to add a partition to a transaction"},
             {"add.partitions.to.txn.retry.backoff.max.ms", T::int32, "100",
              "How long a leader tries to add a partition to a transaction"}}));
    append(all, without_effect("commits are appended like all records and wait for the disk",
                               {{"offsets.commit.required.acks", T::int16, "-1",
                                 "The acknowledgements required for an offset commit"},
                                {"offsets.load.buffer.size", T::int32, "5242880",
                                 "The buffer size for loading __consumer_offsets"},
                                {"offsets.topic.compression.codec", T::int32, "0",
                                 "The compression codec of __consumer_offsets"}}));
    append(all, without_effect("requests that wait are woken by what they wait for",
                               {{"delete.records.purgatory.purge.interval.requests", T::int32, "1",
                                 "How often completed DeleteRecords requests are purged"},
                                {"fetch.purgatory.purge.interval.requests", T::int32, "1000",
                                 "How often completed fetch requests are purged"},
                                {"producer.purgatory.purge.interval.requests", T::int32, "1000",
                                 "How often completed produce requests are purged"}}));
    append(all,
           without_effect(
               "moves between log directories are paced, without samples",
               {{"alter.log.dirs.replication.quota.window.num", T::int32, "11",
                 "The number of samples for the throttle of moves between log directories"},
                {"alter.log.dirs.replication.quota.window.size.seconds", T::int32, "1",
                 "The length of each sample for the throttle of moves between log directories"}}));
    return all;
}

}  // namespace

std::vector<Setting> group_settings() {
    std::vector<Setting> all = topic_creation_settings();
    append(all, offsets_settings());
    append(all, membership_settings());
    append(all, transaction_settings());
    append(all, share_coordinator_settings());
    append(all, unused_group_settings());
    return all;
}

}  // namespace millrace::broker::settings
