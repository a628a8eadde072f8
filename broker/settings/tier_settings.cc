// Settings of the bucket, and of what uses it: tiered storage and backups.
#include <set>

#include "broker/settings/declarations.h"

namespace millrace::broker::settings {
namespace {

using log::LogConfig;
using T = KeyType;
using enum Change;

void take_tier_switch(BrokerSettings& broker, std::string_view text) {
    broker.topics.log.has_bucket = field_from<bool>(text, 0);
}

std::vector<Setting> tiered_topic_settings() {
    return {
        {.name = "log.local.retention.ms",
         .topic_name = "local.retention.ms",
         .type = T::int64,
         .fallback = "-2",
         .min = -2,
         .change = any_time,
         .into = into<&LogConfig::local_retention_ms>,
         .doc = "How long an uploaded segment stays on the local disk. With -2 it stays as long as "
                "in the bucket"},
        {.name = "log.local.retention.bytes",
         .topic_name = "local.retention.bytes",
         .type = T::int64,
         .fallback = "-2",
         .min = -2,
         .change = any_time,
         .into = into<&LogConfig::local_retention_bytes>,
         .doc = "How many bytes of a tiered partition stay on the local disk. With -2 the limit is "
                "that of the whole log"},
        {.topic_name = "remote.storage.enable",
         .type = T::boolean,
         .fallback = "false",
         .into = into<&LogConfig::has_remote_storage>,
         .doc = "Uploads the topic's closed segments to the bucket. Switching it off copies them "
                "back to the disks"},
        {.topic_name = "remote.log.copy.disable",
         .type = T::boolean,
         .fallback = "false",
         .into = into<&LogConfig::is_copy_disabled>,
         .doc = "Stops the uploads. The records in the bucket stay readable"},
        {.topic_name = "remote.log.delete.on.disable",
         .type = T::boolean,
         .fallback = "false",
         .into = into<&LogConfig::deletes_on_disable>,
         .doc = "Makes remote.storage.enable=false delete the records that are only in the bucket"},
    };
}

std::vector<Setting> tier_work_settings() {
    constexpr std::string_view kNoRate = "9223372036854775807";
    return {
        {.name = "remote.log.storage.system.enable",
         .type = T::boolean,
         .fallback = "false",
         .into = {.broker = take_tier_switch},
         .doc = "Lets topics use tiered storage. It needs millrace.bucket.url"},
        {.name = "remote.fetch.max.wait.ms",
         .type = T::int32,
         .fallback = "500",
         .change = any_time,
         .into = into_millis<&TierSettings::fetch_wait_max>,
         .doc = "How long a fetch waits for the bucket, if its own wait is shorter. The read goes "
                "on for the next fetch"},
        {.name = "remote.list.offsets.request.timeout.ms",
         .type = T::int64,
         .fallback = "30000",
         .min = 1,
         .change = any_time,
         .into = into_millis<&TierSettings::search_timeout>,
         .doc =
             "How long a search by time waits for the bucket, unless the request has a time-out"},
        {.name = "remote.log.manager.task.interval.ms",
         .type = T::int64,
         .fallback = "30000",
         .into = into_millis<&TierSettings::task_interval>,
         .doc = "How often retention and local retention are applied to a tiered partition. A "
                "closed segment is uploaded at once"},
        {.name = "remote.log.manager.copier.thread.pool.size",
         .type = T::int32,
         .fallback = "-1",
         .into = into<&TierSettings::copiers>,
         .doc = "How many segments are uploaded or copied back at a time, each with up to 24 MiB "
                "of memory. Below 1 it is 2"},
        {.name = "remote.log.manager.copy.max.bytes.per.second",
         .type = T::int64,
         .fallback = kNoRate,
         .change = any_time,
         .into = into<&TierSettings::copy_rate>,
         .doc = "The rate of this broker's uploads"},
        {.name = "remote.log.manager.fetch.max.bytes.per.second",
         .type = T::int64,
         .fallback = kNoRate,
         .change = any_time,
         .into = into<&TierSettings::fetch_rate>,
         .doc = "The rate at which this broker reads records from the bucket"},
        {.name = "millrace.tier.cache.bytes",
         .type = T::int64,
         .fallback = "67108864",
         .min = 1 << 20,
         .into = into<&TierSettings::cache_bytes>,
         .doc = "The memory for records, indexes and lists that were read from the bucket. Half of "
                "it is read ahead of consumers"},
        {.name = "millrace.tier.delete.delay.ms",
         .type = T::int64,
         .fallback = "60000",
         .min = 0,
         .into = into_millis<&TierSettings::delete_delay>,
         .doc =
             "How long retention waits before it removes records of a tiered topic, so that a "
             "mistake can be corrected, and how long an object stays after it is no longer needed"},
    };
}

std::vector<Setting> backup_settings() {
    return {
        {.name = "millrace.backup.enable",
         .type = T::boolean,
         .fallback = "false",
         .into = into<&BackupSettings::is_enabled>,
         .doc = "Backs the whole cluster up to the bucket. All brokers need it, and "
                "millrace.bucket.url and millrace.backup.secret too"},
        {.name = "millrace.backup.ends.with.level",
         .type = T::boolean,
         .fallback = "false",
         .into = into<&BackupSettings::ends_with_level>,
         .doc = "Lets you lower millrace.backup.version while the backup is enabled. The backup "
                "then ends until you raise the level again"},
        {.name = "millrace.backup.interval.ms",
         .type = T::int64,
         .fallback = "10000",
         .min = 100,
         .into = into_millis<&BackupSettings::interval>,
         .doc = "How often a cut is taken. A restore loses the records since the last one"},
        {.name = "millrace.backup.retention.ms",
         .type = T::int64,
         .fallback = "604800000",
         .min = 1000,
         .change = any_time,
         .into = into<&BackupSettings::retention_ms>,
         .doc = "How far back a restore can go. The last whole cut is kept in any case"},
        {.name = "millrace.backup.secret",
         .type = T::password,
         .into = into<&BackupSettings::secret>,
         .doc = "Encrypts the users, ACLs, tokens and links in a backup. It has at least 16 "
                "characters, and a restore of the whole cluster needs it"},
        {.name = "millrace.backup.name",
         .type = T::text,
         .into = into<&BackupSettings::name>,
         .doc =
             "The name under which millrace backup list shows this cluster; zookeeper.connect if unset"},
        {.name = "millrace.backup.former.secrets",
         .type = T::password,
         .into = into<&BackupSettings::former_secrets>,
         .doc = "Earlier values of millrace.backup.secret, which open the cuts of their time. "
                "Separate them with commas or line breaks"},
        {.name = "millrace.backup.check.bytes",
         .type = T::int32,
         .fallback = "2097152",
         .min = 0,
         .change = any_time,
         .into = into<&BackupSettings::check_bytes>,
         .doc = "How many bytes of the backup the controller reads back for each interval, to find "
                "damage that no listing shows"},
        {.name = "millrace.restore.expected",
         .type = T::boolean,
         .fallback = "false",
         .into = into<&BackupSettings::expects_restore>,
         .doc = "Keeps clients from using a cluster without topics until a backup has been "
                "restored into it"},
    };
}

// lib/object_store reads and checks these by name.
std::vector<Setting> bucket_settings() {
    const auto text = [](std::string_view name, std::string_view doc, KeyType type = T::text) {
        return Setting{.name = name, .type = type, .doc = doc};
    };
    return {
        text("millrace.bucket.url",
             "The bucket, as s3://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY"),
        text("millrace.bucket.endpoint", "The http or https URL of the S3 or Azure Blob service"),
        text("millrace.bucket.region",
             "The region that requests are signed for; us-east-1 if unset"),
        text("millrace.bucket.path.style",
             "With false, the bucket's name is a part of the host name and not of the path",
             T::boolean),
        text("millrace.bucket.checksum",
             "The checksum that the store verifies for each upload: crc32c, which is the default, "
             "or md5. A store that does not confirm a CRC-32C gets an MD5 in any case"),
        text("millrace.bucket.ssl.ca.location",
             "A PEM file with the authorities that the endpoint is verified against, in place of "
             "the system's"),
        text("millrace.bucket.credentials",
             "Where the credentials come from: static, which is the default, file, "
             "web-identity, container, instance, google, azure-key or azure-identity"),
        text("millrace.bucket.access.key.id", "The access key of static credentials"),
        text("millrace.bucket.secret.access.key", "The secret key of static credentials",
             T::password),
        text("millrace.bucket.session.token", "The session token of temporary static credentials",
             T::password),
        text("millrace.bucket.credentials.file",
             "A file in the format of AWS's shared credentials. It is read again when it changes"),
        text("millrace.bucket.credentials.profile", "The profile in that file; default if unset"),
        text("millrace.bucket.role.arn", "The role that a web identity assumes"),
        text("millrace.bucket.web.identity.token.file", "The file with the web identity token"),
        text("millrace.bucket.sts.endpoint", "The URL of the service that exchanges that token"),
        text("millrace.bucket.credentials.endpoint",
             "The URL that gives the credentials container, instance, google or azure-identity"),
        text("millrace.bucket.credentials.token.file",
             "The file with the token for the credentials container or azure-identity"),
        text("millrace.bucket.azure.account", "The name of Azure's storage account"),
        text("millrace.bucket.azure.account.key", "The account's shared key", T::password),
        text("millrace.bucket.azure.account.key.file",
             "A file with the account's shared key. It is read again when it changes"),
        text("millrace.bucket.azure.tenant.id", "The tenant of the credentials azure-identity"),
        text("millrace.bucket.azure.client.id", "The client of the credentials azure-identity"),
        text("millrace.bucket.kms.key.id", "The KMS key with which the store encrypts new objects"),
        text("millrace.bucket.proxy",
             "A proxy for the store, STS and Azure's authority, as http://HOST:PORT. It must "
             "allow CONNECT"),
        text("millrace.bucket.proxy.credentials.file", "A file with USER:PASSWORD for that proxy"),
    };
}

// The same settings below millrace.restore.bucket, and those of AWS's credentials for links.
std::vector<Setting> settings_like_the_buckets() {
    static std::set<std::string> names;
    constexpr std::array<std::string_view, 9> kOfCredentials{
        "ssl", "credentials", "access", "secret", "session", "role", "web", "sts", "proxy"};
    std::vector<Setting> all{
        {.name = "millrace.link.iam.hosts",
         .type = T::list,
         .fallback = "",
         .doc =
             "The hosts, or patterns such as *.kafka.eu-west-1.amazonaws.com, at which links may "
             "log in with the credentials of millrace.link.aws, or else of the bucket"}};
    for (const Setting& setting : bucket_settings()) {
        const std::string name(setting.name.substr(std::string_view("millrace.bucket.").size()));
        const auto add = [&](const char* prefix, std::string_view doc) {
            all.push_back(
                {.name = *names.insert(prefix + name).first, .type = setting.type, .doc = doc});
        };
        add("millrace.restore.bucket.",
            "As below millrace.bucket, for the bucket with the backups of other clusters");
        if (std::ranges::count(kOfCredentials, name.substr(0, name.find('.'))) > 0) {
            add("millrace.link.aws.", "As below millrace.bucket, for links with AWS_MSK_IAM");
        }
    }
    return all;
}

std::vector<Setting> unused_tier_settings() {
    std::vector<Setting> all = without_effect(
        "tiered storage has no plug-ins; millrace.bucket.url names the bucket",
        {
            {"remote.log.metadata.custom.metadata.max.bytes", T::int32, "128",
             "Largest metadata of a plug-in"},
            {"remote.log.metadata.manager.class.name", T::text,
             "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
             "The Java class of the remote metadata manager"},
            {"remote.log.metadata.manager.class.path",
             T::text,
             {},
             "The class path of the remote metadata manager"},
            {"remote.log.metadata.manager.impl.prefix", T::text, "rlmm.config.",
             "The prefix of the remote metadata manager's settings"},
            {"remote.log.metadata.manager.listener.name",
             T::text,
             {},
             "The listener that the remote metadata manager uses"},
            {"remote.log.storage.manager.class.name",
             T::text,
             {},
             "The Java class of the remote storage manager"},
            {"remote.log.storage.manager.class.path",
             T::text,
             {},
             "The class path of the remote storage manager"},
            {"remote.log.storage.manager.impl.prefix", T::text, "rsm.config.",
             "The prefix of the remote storage manager's settings"},
        });
    append(
        all,
        without_effect(
            "millrace.tier.cache.bytes bounds the reads of the bucket, and no thread waits for it",
            {
                {"remote.log.index.file.cache.total.size.bytes", T::int64, "1073741824",
                 "Cache of indexes", any_time},
                {"remote.log.manager.expiration.thread.pool.size", T::int32, "-1",
                 "Threads that delete"},
                {"remote.log.manager.thread.pool.size", T::int32, "10",
                 "The number of threads of the remote log manager"},
                {"remote.log.reader.max.pending.tasks", T::int32, "100", "Reads that wait"},
                {"remote.log.reader.threads", T::int32, "10", "Threads that read"},
            }));
    append(all, without_effect("transfers to and from the bucket are spaced evenly",
                               {
                                   {"remote.log.manager.copy.quota.window.num", T::int32, "11",
                                    "The number of samples for the copy quota"},
                                   {"remote.log.manager.copy.quota.window.size.seconds", T::int32,
                                    "1", "The length of each sample for the copy quota"},
                                   {"remote.log.manager.fetch.quota.window.num", T::int32, "11",
                                    "The number of samples for the fetch quota"},
                                   {"remote.log.manager.fetch.quota.window.size.seconds", T::int32,
                                    "1", "The length of each sample for the fetch quota"},
                               }));
    return all;
}

}  // namespace

std::vector<Setting> tier_settings() {
    std::vector<Setting> all = tiered_topic_settings();
    for (auto* part : {tier_work_settings, backup_settings, bucket_settings,
                       settings_like_the_buckets, unused_tier_settings}) {
        append(all, part());
    }
    return all;
}

}  // namespace millrace::broker::settings
