// The keys of zoo.cfg as ZooKeeper 3.9.5 has them, with its defaults.
#include "coordinator/settings/config.h"
#include "coordinator/settings/config_bucket.h"
#include "coordinator/settings/config_security.h"
#include "lib/base/java_values.h"

namespace millrace::coordinator {

namespace {

constexpr double kAny = std::numeric_limits<double>::infinity();
constexpr double kPort = 65535;

ConfigKey text(std::string_view name, std::optional<std::string_view> value, std::string_view doc,
               std::vector<std::string_view> allowed = {}) {
    return {.name = name,
            .type = KeyType::text,
            .default_value = value,
            .doc = doc,
            .allowed = std::move(allowed)};
}

ConfigKey secret(std::string_view name, std::string_view doc) {
    return {.name = name, .type = KeyType::password, .default_value = "", .doc = doc};
}

ConfigKey flag(std::string_view name, std::string_view value, std::string_view doc) {
    return {.name = name, .type = KeyType::boolean, .default_value = value, .doc = doc};
}

struct Range {
    double min = -kAny;
    double max = kAny;
};

ConfigKey number(std::string_view name, std::optional<std::string_view> value, std::string_view doc,
                 Range range) {
    return {.name = name,
            .type = KeyType::int64,
            .default_value = value,
            .doc = doc,
            .min = range.min,
            .max = range.max};
}

// A key that Java's server takes for a system property, where what it cannot read counts as not set (config_values.h).
ConfigKey property(ConfigKey key) {
    key.is_decoded = true;
    return key;
}

ConfigKey refused(std::string_view name, std::optional<std::string_view> value,
                  std::string_view why) {
    return {.name = name,
            .type = value == "true" || value == "false" ? KeyType::boolean : KeyType::text,
            .default_value = value,
            .doc = "Not supported.",
            .effect = KeyEffect::refused,
            .note = why,
            .is_decoded = true};
}

// A key for which only one value says what holds here. Another one is accepted and changes nothing; why is logged.
ConfigKey fixed(std::string_view name, std::string_view value, std::string_view why) {
    return {.name = name,
            .type = value == "true" || value == "false" ? KeyType::boolean : KeyType::text,
            .default_value = value,
            .doc = "Accepted, but other values have no effect.",
            .effect = KeyEffect::no_effect,
            .note = why};
}

// Keys that are accepted and change nothing here, and why.
void ignore(std::vector<ConfigKey>& keys, std::string_view why,
            std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) {
        keys.push_back({.name = name,
                        .default_value = std::nullopt,
                        .doc = "Accepted, but has no effect.",
                        .effect = KeyEffect::no_effect,
                        .note = why});
    }
}

constexpr std::string_view kThreads = "one loop serves all connections";
constexpr std::string_view kThrottle =
    "requests are bounded by globalOutstandingLimit and connections by maxClientCnxns and maxCnxns";
constexpr std::string_view kCache = "responses are written directly from the data tree";
constexpr std::string_view kJvm = "there is no JVM";
constexpr double kInt32Max = std::numeric_limits<std::int32_t>::max();
constexpr double kTicksMax = 1e6;
constexpr double kInt32Min = std::numeric_limits<std::int32_t>::min();

void add_basic(std::vector<ConfigKey>& keys) {
    keys.push_back(
        text("dataDir", {},
             "Directory for snapshots, and for transaction logs if dataLogDir is not set."));
    keys.push_back(text("dataLogDir", {}, "Directory for transaction logs."));
    keys.push_back(
        number("clientPort", {}, "Port for client connections. 0 picks a free port.", {0, kPort}));
    keys.push_back(text("clientPortAddress", {},
                        "Address that clientPort listens on. If unset, all addresses."));
    keys.push_back(number("tickTime", "3000",
                          "Length of a tick in milliseconds, the unit of heartbeats and timeouts.",
                          {1, 3'600'000}));
    // Java's 50 make thousands of clients that come back at once wait a second for their second attempt.
    keys.push_back(number("clientPortListenBacklog", "-1",
                          "Length of the accept queue of the client ports. 0 or less means 4096.",
                          {kInt32Min, kInt32Max}));
    keys.push_back(
        number("maxClientCnxns", "60",
               "Maximum number of connections from one IP address. 0 or less means no limit.",
               {kInt32Min, kInt32Max}));
    keys.push_back(property(number(
        "maxCnxns", "0", "Maximum number of client connections in total. 0 or less means no limit.",
        {kInt32Min, kInt32Max})));
    keys.push_back(property(number(
        "netty.server.outstandingHandshake.limit", "-1",
        "Maximum number of concurrent TLS handshakes with clients. 0 or less means no limit.",
        {kInt32Min, kInt32Max})));
    keys.push_back(
        property(number("nio.sessionlessCnxnTimeout", "10000",
                        "Time in milliseconds within which a new connection must open a session.",
                        {1, kInt32Max})));
    keys.push_back(number("minSessionTimeout", "-1",
                          "Shortest session timeout in milliseconds. -1 means 2 ticks.",
                          {-1, kInt32Max}));
    keys.push_back(number("maxSessionTimeout", "-1",
                          "Longest session timeout in milliseconds. -1 means 20 ticks.",
                          {-1, kInt32Max}));
    keys.push_back(property(
        number("jute.maxbuffer", "1048575",
               "Maximum size of a request in bytes. Use the same value on all servers and clients.",
               {1024, 1 << 30})));
    keys.push_back(property(
        number("globalOutstandingLimit", "1000",
               "Number of outstanding requests at which the server starts to throttle clients.",
               {1, kInt32Max})));
}

void add_storage(std::vector<ConfigKey>& keys) {
    keys.push_back(property(number(
        "snapCount", "100000",
        "Approximate number of transactions between snapshots. A quarter of the number of znodes is used if that is more. "
        "If it is not set, a snapshot also waits until the log has grown by about the size of the last one.",
        {2, kInt32Max})));
    keys.push_back(property(number(
        "snapSizeLimitInKb", "4194304",
        "Approximate amount of transaction log in KiB between snapshots. 0 or less means no limit.",
        {-kAny, 1e12})));
    keys.push_back(property(number(
        "txnLogSizeLimitInKb", "-1",
        "Size in KiB at which a new transaction log file is started. 0 or less means no limit "
        "if snapCount is set, and 128 MiB otherwise.",
        {-kAny, 1e12})));
    keys.push_back(property(text(
        "forceSync", "yes",
        "Whether writes are synced to disk before they are acknowledged. With no, a power failure can lose them.",
        {"yes", "no"})));
    keys.push_back(property(
        number("fsync.warningthresholdms", "1000",
               "A sync of the transaction log that takes more milliseconds than this is logged.",
               {0, 1e9})));
    keys.push_back(number("autopurge.snapRetainCount", "3",
                          "Number of snapshots that a purge keeps. At least 3 are kept.",
                          {kInt32Min, kInt32Max}));
    keys.push_back(
        number("autopurge.purgeInterval", "0",
               "Hours between purges of old snapshots and logs. 0 or less disables purging.",
               {kInt32Min, 1e6}));
    keys.push_back(property(
        flag("digest.enabled", "true", "Whether snapshots include the digest of the data tree.")));
    keys.push_back(property(flag("serializeLastProcessedZxid.enabled", "true",
                                 "Whether snapshots include the last processed zxid.")));
    keys.push_back(
        property(flag("snapshot.trust.empty", "false",
                      "Whether the server may start from transaction logs without a snapshot.")));
    keys.push_back(property(flag("db.autocreate", "true",
                                 "Whether the server may start with an empty data directory.")));
    keys.push_back(property(text(
        "snapshot.compression.method", "",
        "Compression of new snapshots: gz, snappy, or empty for none. All formats can be read.",
        {"", "gz", "snappy"})));
    ignore(keys, "log files are filled with zeros ahead of the writes", {"preAllocSize"});
    ignore(keys, "missing directories are always created", {"datadir.autocreate"});
    ignore(keys, "each sync covers all writes that arrived during the previous one",
           {"flushDelay", "maxWriteQueuePollTime", "maxBatchSize"});
    keys.push_back(property(flag(
        "closeSessionTxn.enabled", "true",
        "Whether a closeSession transaction lists the session's ephemeral nodes, if they fit in a packet.")));
}

void add_access(std::vector<ConfigKey>& keys) {
    keys.push_back(property(flag("extendedTypesEnabled", "false", "Enables TTL nodes.")));
    keys.push_back(flag("reconfigEnabled", "false",
                        "Enables dynamic reconfiguration of the ensemble's members."));
    keys.push_back(text(
        "reconfigDir", {},
        "Enables dynamic reconfiguration when zoo.cfg is read-only. The member list is stored in this directory."));
    keys.push_back(property(text("skipACL", "no",
                                 "With yes, ACLs are not checked and every client has full access.",
                                 {"yes", "no"})));
    keys.push_back(secret("DigestAuthenticationProvider.superDigest",
                          "The super user of the digest scheme, as user:hash."));
    keys.push_back(
        secret("operator.superDigest",
               "A second super user, as user:hash, for the operator that manages the ensemble."));
    keys.push_back(text("DigestAuthenticationProvider.digestAlg", "SHA1",
                        "Hash algorithm for passwords of the digest scheme.",
                        {"SHA1", "SHA-1", "SHA-224", "SHA-256", "SHA-384", "SHA-512"}));
    keys.push_back(property(
        flag("enforceQuota", "false", "Whether requests that exceed a hard quota are rejected.")));
    keys.push_back(flag(
        "keeperExtensions", "false",
        "Offers the operations that ClickHouse Keeper adds, while every member is a Millrace server with this setting."));
    keys.push_back(property(
        flag("audit.enable", "false", "Writes an audit line to the log for each change.")));
    keys.push_back(refused("IPAuthenticationProvider.usexforwardedfor", "false",
                           "it applies to HTTP requests and is not supported; remove the setting"));
    ignore(keys, "audit lines are written to the server's log", {"audit.impl.class"});
    ignore(keys, "TTL nodes written by 3.5.3 are not recognised", {"emulate353TTLNodes"});
    keys.push_back(
        flag("localSessionsEnabled", "false",
             "Enables local sessions, which only the client's follower or observer knows."));
    keys.push_back(flag(
        "localSessionsUpgradingEnabled", "false",
        "Whether a local session is upgraded to a global one when it creates an ephemeral node."));
    ignore(keys, "the leader checks the permissions", {"enableEagerACLCheck"});
    ignore(keys, "it configures a Java class", {"ensembleAuthName"});
    keys.push_back(property(
        number("znode.container.checkIntervalMs", "60000",
               "Milliseconds between checks for empty container nodes. 0 disables the check.",
               {0, kInt32Max})));
    keys.push_back(property(number("znode.container.maxPerMinute", "10000",
                                   "Maximum number of container nodes that one check deletes.",
                                   {1, kInt32Max})));
    keys.push_back(property(number(
        "znode.container.maxNeverUsedIntervalMs", "0",
        "Milliseconds after which a container that never had a child is deleted. 0 means never.",
        {0, 1e15})));
}

void add_operations(std::vector<ConfigKey>& keys) {
    keys.push_back({.name = "4lw.commands.whitelist",
                    .type = KeyType::list,
                    .default_value = "srvr",
                    .doc = "Four-letter commands that the server answers. * enables all of them."});
    keys.push_back(property(flag(
        "readonlymode.enabled", "false",
        "Whether a server without a quorum serves read-only clients. Also enables the command isro.")));
    keys.push_back(property(flag(
        "admin.enableServer", "true",
        "Enables the AdminServer, which serves commands, health checks and metrics over HTTP.")));
    keys.push_back(text(
        "admin.serverAddress", "0.0.0.0",
        "Address of the AdminServer. If unset and clientPortAddress is a loopback address, that address is used."));
    keys.push_back(
        property(number("admin.serverPort", "8080", "Port of the AdminServer.", {0, kPort})));
    keys.push_back(
        text("admin.commandURL", "/commands", "URL path of the AdminServer's commands."));
    ignore(keys, "idle connections are closed after a minute", {"admin.idleTimeout"});
    ignore(keys, "pages are served over HTTP 1.1", {"admin.httpVersion"});
    keys.push_back(property(
        flag("admin.snapshot.enabled", "true", "Enables the AdminServer's snapshot command.")));
    keys.push_back(property(
        flag("admin.restore.enabled", "true", "Enables the AdminServer's restore command.")));
    keys.push_back(property(number(
        "admin.rateLimiterIntervalInMS", "300000",
        "Minimum milliseconds between two restore commands. A thousandth of it applies to snapshot commands.",
        {0, kInt32Max})));
    keys.push_back(text(
        "metricsProvider.className", {},
        "A class name that ends in PrometheusMetricsProvider opens a separate port for /metrics."));
    keys.push_back(
        text("metricsProvider.httpHost", "0.0.0.0", "Address of the separate port for /metrics."));
    keys.push_back(number("metricsProvider.httpPort", "7000",
                          "Number of the separate port for /metrics.", {0, kPort}));
    ignore(keys, kJvm,
           {"metricsProvider.exportJvmInfo", "jvm.pause.monitor.run", "jvm.pause.warn-threshold.ms",
            "jvm.pause.info-threshold.ms", "jvm.pause.sleep.time.ms", "jmx.log4j.disable",
            "jmx.log4j.mbean"});
    ignore(keys, "metrics are collected on request",
           {"metricsProvider.numWorkerThreads", "metricsProvider.maxQueueSize",
            "metricsProvider.workerShutdownTimeoutMs", "pathStats.enabled",
            "pathStats.slotCapacity", "pathStats.slotDuration", "pathStats.maxDepth",
            "pathStats.sampleRate", "pathStats.initialDelay", "pathStats.delay",
            "pathStats.topPathMax", "messageTracker.BufferSize", "messageTracker.Enabled"});
    ignore(keys, "the log goes to standard error",
           {"log.dir", "log.file", "log.threshold", "log.maxfilesize", "log.maxbackupindex",
            "root.logger", "console.threshold", "tracelog.dir", "tracelog.file", "traceFile"});
}

void add_tuning(std::vector<ConfigKey>& keys) {
    ignore(keys, kThrottle,
           {"request_throttle_max_requests",
            "request_throttle_stall_time",
            "request_throttle_drop_stale",
            "request_throttler.shutdownTimeout",
            "request_stale_latency_check",
            "request_stale_connection_check",
            "throttled_op_wait_time",
            "connection_throttle_tokens",
            "connection_throttle_fill_time",
            "connection_throttle_fill_count",
            "connection_throttle_freeze_time",
            "connection_throttle_drop_increase",
            "connection_throttle_drop_decrease",
            "connection_throttle_decrease_ratio",
            "connection_throttle_weight_enabled",
            "connection_throttle_global_session_weight",
            "connection_throttle_local_session_weight",
            "connection_throttle_renew_session_weight",
            "largeRequestMaxBytes",
            "largeRequestThreshold",
            "netty.advancedFlowControl.enabled",
            "netty.server.earlyDropSecureConnectionHandshakes"});
    ignore(keys, kThreads,
           {"nio.numSelectorThreads", "nio.numWorkerThreads", "nio.shutdownTimeout",
            "nio.directBufferBytes", "intBufferStartingSizeBytes",
            "commitProcessor.numWorkerThreads", "commitProcessor.shutdownTimeout",
            "commitProcessor.maxReadBatchSize", "commitProcessor.maxCommitBatchSize",
            "maxReadBatchSize", "maxCommitBatchSize", "serverCnxnFactory", "serverCnxnSocket"});
    ignore(
        keys, "there is one kind of watch table",
        {"watchManagerName", "bitHashCacheSize", "watcherCleanThreshold",
         "watcherCleanIntervalInSeconds", "watcherCleanThreadsNum", "maxInProcessingDeadWatchers"});
    ignore(keys, kCache, {"maxResponseCacheSize", "maxGetChildrenResponseCacheSize"});
    ignore(keys, "the session timeout detects clients that are gone", {"clientTcpKeepAlive"});
    ignore(keys, "it is a client setting",
           {"clientCnxnSocket", "client.secure", "sasl.client", "sasl.clientconfig",
            "disableAutoWatchReset", "request.timeout"});
}

void add_members(std::vector<ConfigKey>& keys) {
    keys.push_back(
        text("dynamicConfigFile", {}, "File that holds the server.N lines in place of zoo.cfg."));
    keys.push_back(text("version", {}, "Version of the member list, in hexadecimal."));
    keys.push_back(number("serverId", {},
                          "ID of this server. The file myid in dataDir takes precedence.",
                          {0, kAny}));
    keys.push_back({.name = "peerType",
                    .default_value = "participant",
                    .doc = "participant or observer. The server.N line takes precedence.",
                    .accepts = [](std::string_view value) {
                        return java::equals_ignoring_case(value, "participant") ||
                               java::equals_ignoring_case(value, "observer");
                    }});
    keys.push_back(flag("standaloneEnabled", "true",
                        "With false, a single server runs as an ensemble of one."));
    keys.push_back(text("electionAlg", "3",
                        "Leader election algorithm. Only 3 (fast leader election) is supported.",
                        {"3"}));
    keys.push_back(flag("multiAddress.enabled", "false",
                        "Whether a server.N line may list several addresses."));
    keys.push_back(refused("oraclePath", "", "an oracle is not supported; remove the setting"));
    ignore(keys, kThreads, {"quorum.cnxn.threads.size"});
}

void add_quorum_ports(std::vector<ConfigKey>& keys) {
    keys.push_back(flag(
        "quorumListenOnAllIPs", "false",
        "Whether the quorum and election ports listen on all addresses, not only on that of the server.N line."));
    keys.push_back(property(
        number("electionPortBindRetry", "3",
               "Number of attempts to bind the election port, one second apart. 0 means no limit.",
               {0, kInt32Max})));
    keys.push_back(
        number("cnxTimeout", "5000",
               "Timeout in milliseconds for connecting to another server's election port.",
               {1, kInt32Max}));
    keys.push_back(property(number(
        "quorumCnxnTimeoutMs", "-1",
        "Time in milliseconds within which a connecting server must identify itself. 0 or less means syncLimit.",
        {kInt32Min, kInt32Max})));
    keys.push_back(property(number("fastleader.minNotificationInterval", "200",
                                   "Initial interval in milliseconds at which a vote is resent.",
                                   {1, kInt32Max})));
    keys.push_back(property(number("fastleader.maxNotificationInterval", "60000",
                                   "Longest interval in milliseconds at which a vote is resent.",
                                   {1, kInt32Max})));
    keys.push_back(property(number(
        "jute.maxbuffer.extrasize", {},
        "Bytes by which a message between servers may exceed jute.maxbuffer. If unset, it equals jute.maxbuffer.",
        {1024, 1 << 30})));
    ignore(keys, "connections are always kept alive", {"tcpKeepAlive"});
    ignore(keys, "addresses are tried one after the other",
           {"multiAddress.reachabilityCheckEnabled", "multiAddress.reachabilityCheckTimeoutMs"});
    ignore(keys, "packets are sent at once, and no other connection waits for them",
           {"leader.nodelay", "follower.nodelay", "learner.asyncSending",
            "learner.closeSocketAsync", "leader.closeSocketAsync"});
}

void add_roles(std::vector<ConfigKey>& keys) {
    keys.push_back(number(
        "initLimit", {},
        "Ticks within which a follower or observer must sync with the leader. Required for an ensemble.",
        {0, kTicksMax}));
    keys.push_back(number(
        "syncLimit", {},
        "Ticks of silence after which a leader, follower or observer is considered lost. Required for an ensemble.",
        {0, kTicksMax}));
    keys.push_back(number(
        "connectToLearnerMasterLimit", "0",
        "Ticks within which a follower or observer must connect to the leader. 0 or less means initLimit.",
        {kInt32Min, kTicksMax}));
    keys.push_back(
        property(text("leaderServes", "yes", "With no, the leader accepts no client connections.",
                      {"yes", "no"})));
    keys.push_back(property(
        number("commitLogCount", "500",
               "Number of recent transactions kept in memory for syncing followers and observers.",
               {500, kInt32Max})));
    keys.push_back(
        {.name = "snapshotSizeFactor",
         .type = KeyType::real,
         .default_value = "0.33",
         .doc =
             "A follower that is further behind than commitLogCount is synced from the transaction log, up to this fraction of the snapshot size and at most 16 MiB. 0 means 16 MiB. A negative value disables this.",
         .max = 1,
         .is_decoded = true});
    ignore(keys, "followers and observers are synced without throttling",
           {"leader.maxConcurrentSnapSyncs", "leader.maxConcurrentDiffSyncs",
            "leader.maxConcurrentSnapshots", "leader.maxConcurrentSnapshotTimeout",
            "leader.snapPingIntervalInSeconds"});
    ignore(keys, "a snapshot is sent only to a server that is too far behind",
           {"forceSnapshotSync"});
    ignore(keys, "a leader waits initLimit for a quorum", {"leader.maxTimeToWaitForEpoch"});
    ignore(keys, "followers and observers retry with a growing delay",
           {"leaderConnectDelayDuringRetryMs"});
    ignore(keys, "an observer reconnects immediately",
           {"observer.reconnectDelayMs", "observer.election.DelayMs"});
    ignore(keys, "there is no chain of request processors",
           {"follower.skipLearnerRequestToNextProcessor",
            "forward_learner_requests_to_commit_processor_disabled", "leader.ackLoggingFrequency"});
    constexpr std::string_view kDurable = "observers always write their data to disk";
    keys.push_back(fixed("syncEnabled", "true", kDurable));
    keys.push_back(fixed("observer.syncEnabled", "true", kDurable));
    keys.push_back(number(
        "observerMasterPort", "0",
        "Port on which followers serve observers in place of the leader. Use the same on all servers. 0 or less disables it.",
        {kInt32Min, kPort}));
    ignore(keys, "commitLogCount limits the transactions kept for observers",
           {"observerMaster.sizeLimit"});
}

std::vector<ConfigKey> all_keys() {
    std::vector<ConfigKey> keys;
    add_basic(keys);
    add_storage(keys);
    add_access(keys);
    add_operations(keys);
    add_tuning(keys);
    add_members(keys);
    add_quorum_ports(keys);
    add_roles(keys);
    add_security_keys(keys);
    add_bucket_keys(keys);
    return keys;
}

}  // namespace

const ConfigSchema& config_schema() {
    static const std::vector<ConfigKey> keys = all_keys();
    static const std::vector<ConfigFamily> families{
        {.prefix = "server.", .doc = "A member of the ensemble."},
        {.prefix = "group.", .doc = "A group of servers in a hierarchical quorum."},
        {.prefix = "weight.", .doc = "The weight of a server's vote within its group."},
        {.prefix = "superUser.", .doc = "SASL user name of an additional super user."},
        {.prefix = "authProvider.",
         .doc = "Class name of ZooKeeper's SASL, X509, digest or IP authentication provider."},
    };
    static const ConfigSchema schema{.keys = keys, .families = families, .keep_unknown = true};
    return schema;
}

}  // namespace millrace::coordinator
