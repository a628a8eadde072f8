// Settings of logs: those that topics can have of their own, then those of the whole broker.
#include "broker/settings/declarations.h"
#include "broker/settings/protocol_version.h"

namespace millrace::broker::settings {
namespace {

using log::CleanerConfig;
using log::LogConfig;
using T = KeyType;
using enum Change;

constexpr std::string_view kLongMax = "9223372036854775807";
constexpr std::int64_t kMinute = 60'000;
constexpr std::int64_t kHour = 60 * kMinute;

bool is_gzip_level(std::string_view text) {
    return text != "0";  // the bounds say the rest
}

bool is_throttled_replicas(std::string_view text) {
    return text == "*" || std::ranges::all_of(java::parse_list(text), [](std::string_view part) {
               const std::size_t colon = part.find(':');
               return colon != std::string_view::npos && java::parse_int32(part.substr(0, colon)) &&
                      java::parse_int32(part.substr(colon + 1));
           });
}

void take_cleanup_policy(TopicSettings& topic, std::string_view text) {
    const std::vector<std::string_view> policies = java::parse_list(text);
    topic.log.cleanup_delete = std::ranges::find(policies, "delete") != policies.end();
    topic.log.cleanup_compact = std::ranges::find(policies, "compact") != policies.end();
}

void take_compression(TopicSettings& topic, std::string_view text) {
    topic.log.compression =
        text == "uncompressed" ? kafka::Codec::none : kafka::codec_from_name(text);
}

void take_timestamp_type(TopicSettings& topic, std::string_view text) {
    topic.log.timestamp_type = text == "LogAppendTime" ? log::TimestampType::log_append_time
                                                       : log::TimestampType::create_time;
}

void take_retention_hold(BrokerSettings& broker, std::string_view text) {
    broker.cleaner.is_held = field_from<bool>(text, 0);
    broker.topics.log.is_retention_held = broker.cleaner.is_held;
}

std::vector<Setting> retention_settings() {
    return {
        {.name = "log.retention.ms",
         .topic_name = "retention.ms",
         .older = {{.name = "log.retention.minutes",
                    .factor = kMinute,
                    .doc = "The retention time in minutes, used if log.retention.ms is unset"},
                   {.name = "log.retention.hours",
                    .factor = kHour,
                    .fallback = "168",
                    .doc = "The retention time in hours, used if log.retention.ms and "
                           "log.retention.minutes are unset"}},
         .type = T::int64,
         .min = -1,
         .change = any_time,
         .into = into<&LogConfig::retention_ms>,
         .doc = "How long records are kept. With -1, there is no time limit"},
        {.name = "log.retention.bytes",
         .topic_name = "retention.bytes",
         .type = T::int64,
         .fallback = "-1",
         .change = any_time,
         .into = into<&LogConfig::retention_bytes>,
         .doc = "The size of a partition above which its oldest segments are deleted. With -1, "
                "there is no size limit"},
        {.name = "millrace.retention.hold",
         .type = T::boolean,
         .fallback = "false",
         .change = any_time,
         .into = {.broker = take_retention_hold},
         .doc = "While true, retention and compaction delete nothing in any topic, and committed "
                "offsets, transactional IDs and producer IDs do not expire"},
        {.name = "log.segment.delete.delay.ms",
         .topic_name = "file.delete.delay.ms",
         .type = T::int64,
         .fallback = "60000",
         .min = 0,
         .change = any_time,
         .into = into_millis<&LogConfig::file_delete_delay_ms>,
         .doc = "How long the files of a deleted segment stay on the disk"},
    };
}

std::vector<Setting> compaction_settings() {
    return {
        {.name = "log.cleanup.policy",
         .topic_name = "cleanup.policy",
         .type = T::list,
         .fallback = "delete",
         .allowed = {"compact", "delete"},
         .change = any_time,
         .into = {.topic = take_cleanup_policy},
         .doc = "Whether old segments are deleted (delete), reduced to the latest record of "
                "each key (compact), or both"},
        {.name = "log.cleaner.delete.retention.ms",
         .topic_name = "delete.retention.ms",
         .type = T::int64,
         .fallback = "86400000",
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::delete_retention_ms>,
         .doc = "How long a compacted topic keeps tombstones"},
        {.name = "log.cleaner.min.cleanable.ratio",
         .topic_name = "min.cleanable.dirty.ratio",
         .type = T::real,
         .fallback = "0.5",
         .min = 0,
         .max = 1,
         .change = any_time,
         .into = into<&LogConfig::min_cleanable_dirty_ratio>,
         .doc = "The fraction of a log that must be uncompacted before the log is compacted"},
        {.name = "log.cleaner.min.compaction.lag.ms",
         .topic_name = "min.compaction.lag.ms",
         .type = T::int64,
         .fallback = "0",
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::min_compaction_lag_ms>,
         .doc = "The minimum age of a record before it can be compacted"},
        {.name = "log.cleaner.max.compaction.lag.ms",
         .topic_name = "max.compaction.lag.ms",
         .type = T::int64,
         .fallback = kLongMax,
         .min = 1,
         .change = any_time,
         .into = into<&LogConfig::max_compaction_lag_ms>,
         .doc = "The age of an uncompacted record at which its log becomes due for compaction"},
    };
}

std::vector<Setting> cleaner_settings() {
    return {
        {.name = "log.cleaner.enable",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&CleanerConfig::enabled>,
         .doc = "Whether log compaction runs on this broker"},
        {.name = "log.cleaner.threads",
         .type = T::int32,
         .fallback = "1",
         .min = 0,
         .change = any_time,
         .into = into<&CleanerConfig::threads>,
         .doc = "The number of logs that are compacted at the same time"},
        {.name = "log.cleaner.dedupe.buffer.size",
         .type = T::int64,
         .fallback = "134217728",
         .change = any_time,
         .into = into<&CleanerConfig::key_memory_bytes>,
         .doc = "The memory for tracking keys during compaction. Each key takes 24 bytes"},
        {.name = "log.cleaner.io.buffer.load.factor",
         .type = T::real,
         .fallback = "0.9",
         .change = any_time,
         .into = into<&CleanerConfig::load_factor>,
         .doc = "How full the deduplication buffer may get. A higher value holds more keys but "
                "is slower"},
        {.name = "log.cleaner.io.buffer.size",
         .type = T::int32,
         .fallback = "524288",
         .min = 0,
         .change = any_time,
         .into = into<&CleanerConfig::buffer_bytes>,
         .doc = "The memory for the read and write buffers of compaction"},
        {.name = "log.cleaner.io.max.bytes.per.second",
         .type = T::real,
         .fallback = "1.7976931348623157E308",
         .change = any_time,
         .into = into<&CleanerConfig::bytes_per_second>,
         .doc = "The maximum rate at which compaction reads and writes"},
        {.name = "log.cleaner.backoff.ms",
         .type = T::int64,
         .fallback = "15000",
         .min = 0,
         .change = any_time,
         .into = into_millis<&CleanerConfig::pause_ms>,
         .doc = "How long the cleaner waits when no log is due for compaction"},
    };
}

std::vector<Setting> segment_settings() {
    return {
        {.name = "log.segment.bytes",
         .topic_name = "segment.bytes",
         .type = T::int32,
         .fallback = "1073741824",
         .min = 14,
         .change = any_time,
         .into = into<&LogConfig::segment_bytes>,
         .doc = "The size at which a segment is closed and a new one is started"},
        {.name = "log.roll.ms",
         .topic_name = "segment.ms",
         .older = {{.name = "log.roll.hours",
                    .factor = kHour,
                    .fallback = "168",
                    .min = 1,
                    .doc = "The maximum age of a segment in hours, used if log.roll.ms is unset"}},
         .type = T::int64,
         .min = 1,
         .change = any_time,
         .into = into<&LogConfig::segment_ms>,
         .doc = "The age at which a segment is closed even if it is not full"},
        {.name = "log.roll.jitter.ms",
         .topic_name = "segment.jitter.ms",
         .older = {{.name = "log.roll.jitter.hours",
                    .factor = kHour,
                    .fallback = "0",
                    .min = 0,
                    .doc = "The roll jitter in hours, used if log.roll.jitter.ms is unset"}},
         .type = T::int64,
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::segment_jitter_ms>,
         .doc = "The maximum random time subtracted from log.roll.ms, so that segments do not "
                "all roll at once"},
        {.name = "log.index.size.max.bytes",
         .topic_name = "segment.index.bytes",
         .type = T::int32,
         .fallback = "10485760",
         .min = 4,
         .change = any_time,
         .into = into<&LogConfig::segment_index_bytes>,
         .doc = "The maximum size of a segment's offset index"},
        {.name = "log.index.interval.bytes",
         .topic_name = "index.interval.bytes",
         .type = T::int32,
         .fallback = "4096",
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::index_interval_bytes>,
         .doc = "The number of log bytes between two entries of the offset index"},
    };
}

std::vector<Setting> flush_settings() {
    return {
        {.name = "log.flush.interval.messages",
         .topic_name = "flush.messages",
         .type = T::int64,
         .fallback = kLongMax,
         .min = 1,
         .change = any_time,
         .into = into<&LogConfig::flush_messages>,
         .doc = "The number of records after which a log is synced to disk"},
        {.name = "log.flush.interval.ms",
         .topic_name = "flush.ms",
         .older =
             {{.name = "log.flush.scheduler.interval.ms",
               .type = T::int64,
               .fallback = kLongMax,
               .doc =
                   "The time after which a log is synced to disk, used if log.flush.interval.ms is"
                   " unset"}},
         .type = T::int64,
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::flush_ms>,
         .doc = "The time after which a log is synced to disk"},
        {.name = "log.preallocate",
         .topic_name = "preallocate",
         .type = T::boolean,
         .fallback = "false",
         .change = any_time,
         .doc = "Whether the file of a new segment is preallocated",
         .effect = KeyEffect::no_effect,
         .note = "files grow as they are written"},
    };
}

std::vector<Setting> message_settings() {
    return {
        {.name = "message.max.bytes",
         .topic_name = "max.message.bytes",
         .type = T::int32,
         .fallback = "1048588",
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::max_message_bytes>,
         .doc = "The maximum size of a record batch, after compression"},
        {.name = "log.message.timestamp.type",
         .topic_name = "message.timestamp.type",
         .fallback = "CreateTime",
         .allowed = {"CreateTime", "LogAppendTime"},
         .change = any_time,
         .into = {.topic = take_timestamp_type},
         .doc = "Whether a record's timestamp is set by the producer (CreateTime) or the broker"
                " (LogAppendTime)"},
        {.name = "log.message.timestamp.before.max.ms",
         .topic_name = "message.timestamp.before.max.ms",
         .type = T::int64,
         .fallback = kLongMax,
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::timestamp_before_max_ms>,
         .doc = "How far a record's timestamp may be behind the broker's clock"},
        {.name = "log.message.timestamp.after.max.ms",
         .topic_name = "message.timestamp.after.max.ms",
         .type = T::int64,
         .fallback = kLongMax,
         .min = 0,
         .change = any_time,
         .into = into<&LogConfig::timestamp_after_max_ms>,
         .doc = "How far a record's timestamp may be ahead of the broker's clock"},
        {.name = "log.message.timestamp.difference.max.ms",
         .topic_name = "message.timestamp.difference.max.ms",
         .type = T::int64,
         .fallback = kLongMax,
         .min = 0,
         .change = any_time,
         .into = into<&TopicSettings::timestamp_difference_max_ms>,
         .doc = "Deprecated. Replaces log.message.timestamp.before.max.ms or "
                "log.message.timestamp.after.max.ms where these have their defaults"},
        {.name = "log.message.downconversion.enable",
         .topic_name = "message.downconversion.enable",
         .type = T::boolean,
         .fallback = "true",
         .change = any_time,
         .into = into<&LogConfig::down_conversion>,
         .doc = "Whether batches are converted for old consumers"},
        {.name = "log.message.format.version",
         .topic_name = "message.format.version",
         .fallback = "3.0-IV1",
         .accepts = is_protocol_version,
         .doc = "The format of stored records, given as a Kafka version",
         .effect = KeyEffect::no_effect,
         .note = "the format of Kafka 3.0 is always used"},
    };
}

std::vector<Setting> compression_settings() {
    return {
        {.name = "compression.type",
         .topic_name = "compression.type",
         .fallback = "producer",
         .allowed = {"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"},
         .change = any_time,
         .into = {.topic = take_compression},
         .doc = "The compression codec of stored batches. With producer, batches are stored as "
                "they were sent"},
        {.name = "compression.gzip.level",
         .topic_name = "compression.gzip.level",
         .type = T::int32,
         .fallback = "-1",
         .min = -1,
         .max = 9,
         .accepts = is_gzip_level,
         .change = any_time,
         .into = into<&TopicSettings::gzip_level>,
         .doc = "The compression level for gzip: 1 to 9, or -1 for its default"},
        {.name = "compression.lz4.level",
         .topic_name = "compression.lz4.level",
         .type = T::int32,
         .fallback = "9",
         .min = 1,
         .max = 17,
         .change = any_time,
         .into = into<&TopicSettings::lz4_level>,
         .doc = "The compression level for lz4"},
        {.name = "compression.zstd.level",
         .topic_name = "compression.zstd.level",
         .type = T::int32,
         .fallback = "3",
         .min = -131072,
         .max = 22,
         .change = any_time,
         .into = into<&TopicSettings::zstd_level>,
         .doc = "The compression level for zstd"},
    };
}

std::vector<Setting> replica_settings() {
    return {
        {.name = "min.insync.replicas",
         .topic_name = "min.insync.replicas",
         .type = T::int32,
         .fallback = "1",
         .min = 1,
         .change = any_time,
         .into = into<&LogConfig::in_sync_min>,
         .doc = "The minimum number of in-sync replicas for a write with acks=all"},
        {.name = "unclean.leader.election.enable",
         .topic_name = "unclean.leader.election.enable",
         .type = T::boolean,
         .fallback = "false",
         .change = any_time,
         .into = into<&TopicSettings::unclean_leader_election>,
         .doc = "Whether an out-of-sync replica may become leader when no in-sync replica is "
                "available. This can lose records"},
        {.topic_name = "leader.replication.throttled.replicas",
         .type = T::list,
         .fallback = "",
         .accepts = is_throttled_replicas,
         .into = into<&TopicSettings::throttled_leaders>,
         .doc = "Replicas throttled on the leader's side: partition:broker pairs, or *"},
        {.topic_name = "follower.replication.throttled.replicas",
         .type = T::list,
         .fallback = "",
         .accepts = is_throttled_replicas,
         .into = into<&TopicSettings::throttled_followers>,
         .doc = "Replicas throttled on the follower's side: partition:broker pairs, or *"},
    };
}

std::vector<Setting> directory_settings() {
    return {
        {.name = "num.recovery.threads.per.data.dir",
         .type = T::int32,
         .fallback = "1",
         .min = 1,
         .change = any_time,
         .into = into<&BrokerSettings::recovery_threads>,
         .doc = "The number of threads that load each log directory at startup. Only the value "
                "in the file applies. If unset, one per processor, up to 8"},
        {.name = "log.dirs",
         .older = {{.name = "log.dir",
                    .type = T::text,
                    .fallback = "/tmp/kafka-logs",
                    .doc = "The log directory, used if log.dirs is unset"}},
         .into = into<&BrokerSettings::log_directories>,
         .doc = "The directories in which partitions are stored, separated by commas"},
        {.name = "millrace.flush.before.ack",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&BrokerSettings::flush_before_ack>,
         .doc = "Whether records are synced to disk before they are acknowledged. With false, "
                "they are acknowledged from the page cache, as in Kafka"},
        {.name = "log.retention.check.interval.ms",
         .type = T::int64,
         .fallback = "300000",
         .min = 1,
         .into = into_millis<&BrokerSettings::retention_check_ms>,
         .doc = "How often the broker checks for segments to delete"},
        {.name = "log.initial.task.delay.ms",
         .type = T::int64,
         .fallback = "30000",
         .min = 0,
         .into = into_millis<&BrokerSettings::initial_task_delay_ms>,
         .doc = "The delay between startup and the first retention check"},
        {.name = "log.flush.offset.checkpoint.interval.ms",
         .type = T::int32,
         .fallback = "60000",
         .min = 0,
         .into = into_millis<&BrokerSettings::recovery_point_checkpoint_ms>,
         .doc = "How often recovery points and log start offsets are written to their "
                "checkpoint files"},
        {.name = "replica.high.watermark.checkpoint.interval.ms",
         .type = T::int64,
         .fallback = "5000",
         .into = into_millis<&BrokerSettings::high_watermark_checkpoint_ms>,
         .doc = "How often high watermarks are written to their checkpoint file"},
        {.name = "producer.id.expiration.ms",
         .type = T::int32,
         .fallback = "86400000",
         .min = 1,
         .change = any_time,
         .into = into_millis<&BrokerSettings::producer_id_expiration_ms>,
         .doc = "How long the state of an idle producer is kept"},
    };
}

std::vector<Setting> own_log_settings() {
    return {
        {.name = "millrace.follower.direct.write.bytes",
         .type = T::int32,
         .fallback = "65536",
         .min = 0,
         .doc = "The size from which the writes of a follower bypassed the page cache",
         .effect = KeyEffect::no_effect,
         .note = "all segments are written through the page cache"},
        {.name = "millrace.disk.reserve.bytes",
         .type = T::int64,
         .fallback = "-1",
         .min = -1,
         .max = std::int64_t{1} << 50,
         .change = any_time,
         .into = into<&BrokerSettings::disk_reserve_bytes>,
         .doc =
             "The free space of a log directory at which producers are refused. With -1, it is 0.5 % of the volume, between 64 MiB and 4 GiB, and at most "
             "a tenth of the volume"},
        {.name = "millrace.log.scrub.interval.ms",
         .type = T::int64,
         .fallback = "1209600000",
         .min = 0,
         .into = into_millis<&BrokerSettings::scrub_interval_ms>,
         .doc = "The time within which every closed segment is read and verified in the "
                "background. With 0, there is no scrub"},
        {.name = "millrace.log.scrub.bytes.per.second",
         .type = T::int64,
         .fallback = "33554432",
         .min = 1024,
         .into = into<&BrokerSettings::scrub_bytes_per_second>,
         .doc = "The highest rate at which the scrub reads each log directory"},
        {.name = "millrace.link.keytab.dir",
         .type = T::text,
         .fallback = "",
         .into = into<&BrokerSettings::link_keytab_dir>,
         .doc =
             "The directory with the keytabs that cluster links may use. If it is empty, no link "
             "can log in with Kerberos"},
        {.name = "millrace.journal.enable",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&journal::Options::is_enabled>,
         .doc = "Whether small appends to the logs of a directory are made durable by one write to "
                "a journal. With false, or with millrace.flush.before.ack=false, there is none"},
        {.name = "millrace.journal.bytes",
         .type = T::int64,
         .fallback = "134217728",
         .min = journal::kBytesMin,
         .max = journal::kBytesMax,
         .into = into<&journal::Options::bytes_max>,
         .doc = "The size to which the journal of each log directory may grow. A larger journal "
                "needs fewer syncs of the logs, and a longer replay after a crash"},
        {.name = "millrace.journal.activation.ms",
         .type = T::int64,
         .fallback = "500",
         .min = 0,
         .into = into_millis<&journal::Options::activation>,
         .doc = "The journal is created when the small syncs of a log directory have taken this "
                "long within ten seconds. With 0, the first such sync creates it"},
        {.name = "millrace.journal.idle.ms",
         .type = T::int64,
         .fallback = "30000",
         .min = 1,
         .into = into_millis<&journal::Options::idle>,
         .doc = "The journal is emptied and removed when it has taken no append for this long"},
    };
}

std::vector<Setting> unused_log_settings() {
    return without_effect("log starts are written with the recovery points",
                          {{"log.flush.start.offset.checkpoint.interval.ms", T::int32, "60000",
                            "How often log start offsets are written to their checkpoint file"}});
}

}  // namespace

std::vector<Setting> log_settings() {
    std::vector<Setting> all = directory_settings();
    for (auto* part : {retention_settings, compaction_settings, cleaner_settings, tier_settings,
                       segment_settings, flush_settings, message_settings, compression_settings,
                       replica_settings, own_log_settings, unused_log_settings}) {
        append(all, part());
    }
    return all;
}

}  // namespace millrace::broker::settings
