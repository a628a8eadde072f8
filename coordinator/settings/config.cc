#include "coordinator/settings/config.h"

#include <fmt/format.h>

#include <algorithm>

#include "coordinator/settings/config_bucket.h"
#include "coordinator/settings/config_ensemble.h"
#include "coordinator/settings/config_security.h"
#include "coordinator/settings/config_unused.h"
#include "coordinator/settings/config_values.h"
#include "coordinator/storage/view_files.h"
#include "lib/base/ip_address.h"
#include "lib/base/java_encoding.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::coordinator {

namespace {

constexpr std::string_view kPropertyPrefix = "zookeeper.";
constexpr std::int64_t kSnapshotsKeptMin = 3;
constexpr std::int64_t kServerIdMaxWithTtl = 254;

// Variables of container images and the keys they stand for: Apache's own, Bitnami's and Confluent's.
constexpr std::array<Variable, 51> kVariables{{
    {"ZOO_DATA_DIR", "dataDir"},
    {"ZOO_DATA_LOG_DIR", "dataLogDir"},
    {"ZOO_TICK_TIME", "tickTime"},
    {"ZOO_INIT_LIMIT", "initLimit"},
    {"ZOO_SYNC_LIMIT", "syncLimit"},
    {"ZOO_AUTOPURGE_PURGEINTERVAL", "autopurge.purgeInterval"},
    {"ZOO_AUTOPURGE_SNAPRETAINCOUNT", "autopurge.snapRetainCount"},
    {"ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns"},
    {"ZOO_STANDALONE_ENABLED", "standaloneEnabled"},
    {"ZOO_MY_ID", "serverId"},
    {"ZOO_ADMINSERVER_ENABLED", "admin.enableServer"},
    {"ZOO_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist"},
    {"ZOO_PORT_NUMBER", "clientPort"},
    {"ZOO_SERVER_ID", "serverId"},
    {"ZOO_PRE_ALLOC_SIZE", "preAllocSize"},
    {"ZOO_SNAPCOUNT", "snapCount"},
    {"ZOO_MAX_CNXNS", "maxCnxns"},
    {"ZOO_MAX_SESSION_TIMEOUT", "maxSessionTimeout"},
    {"ZOO_AUTOPURGE_INTERVAL", "autopurge.purgeInterval"},
    {"ZOO_AUTOPURGE_RETAIN_COUNT", "autopurge.snapRetainCount"},
    {"ZOO_ADMIN_SERVER_ADDRESS", "admin.serverAddress"},
    {"ZOO_ADMIN_SERVER_PORT_NUMBER", "admin.serverPort"},
    {"ZOO_PROMETHEUS_METRICS_PORT_NUMBER", "metricsProvider.httpPort"},
    {"ZOOKEEPER_CLIENT_PORT", "clientPort"},
    {"ZOOKEEPER_CLIENT_PORT_ADDRESS", "clientPortAddress"},
    {"ZOOKEEPER_SERVER_ID", "serverId"},
    {"ZOOKEEPER_TICK_TIME", "tickTime"},
    {"ZOOKEEPER_INIT_LIMIT", "initLimit"},
    {"ZOOKEEPER_SYNC_LIMIT", "syncLimit"},
    {"ZOOKEEPER_GLOBAL_OUTSTANDING_LIMIT", "globalOutstandingLimit"},
    {"ZOOKEEPER_PRE_ALLOC_SIZE", "preAllocSize"},
    {"ZOOKEEPER_SNAP_COUNT", "snapCount"},
    {"ZOOKEEPER_MAX_CLIENT_CNXNS", "maxClientCnxns"},
    {"ZOOKEEPER_MIN_SESSION_TIMEOUT", "minSessionTimeout"},
    {"ZOOKEEPER_MAX_SESSION_TIMEOUT", "maxSessionTimeout"},
    {"ZOOKEEPER_FSYNC_WARNING_THRESHOLDMS", "fsync.warningthresholdms"},
    {"ZOOKEEPER_AUTOPURGE_SNAP_RETAIN_COUNT", "autopurge.snapRetainCount"},
    {"ZOOKEEPER_AUTOPURGE_PURGE_INTERVAL", "autopurge.purgeInterval"},
    {"ZOOKEEPER_FORCE_SYNC", "forceSync"},
    {"ZOOKEEPER_JUTE_MAX_BUFFER", "jute.maxbuffer"},
    {"ZOOKEEPER_SKIP_ACL", "skipACL"},
    {"ZOOKEEPER_AUTH_PROVIDER_SASL", "authProvider.sasl"},
    {"ZOOKEEPER_SECURE_CLIENT_PORT", "secureClientPort"},
    {"ZOOKEEPER_ADMIN_ENABLE_SERVER", "admin.enableServer"},
    {"ZOOKEEPER_ADMIN_SERVER_ADDRESS", "admin.serverAddress"},
    {"ZOOKEEPER_ADMIN_SERVER_PORT", "admin.serverPort"},
    {"ZOOKEEPER_ADMIN_COMMAND_URL", "admin.commandURL"},
    {"ZOOKEEPER_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist"},
    {"ZOOKEEPER_LEADER_SERVES", "leaderServes"},
    {"ZOOKEEPER_QUORUM_LISTEN_ON_ALL_IPS", "quorumListenOnAllIPs"},
    {"ZOOKEEPER_ELECTION_PORT_BIND_RETRY", "electionPortBindRetry"},
}};

// Bitnami's variables that say yes or no.
constexpr std::array<Variable, 3> kSwitches{{
    {"ZOO_ENABLE_ADMIN_SERVER", "admin.enableServer"},
    {"ZOO_RECONFIG_ENABLED", "reconfigEnabled"},
    {"ZOO_LISTEN_ALLIPS_ENABLED", "quorumListenOnAllIPs"},
}};

// What the official image has where its variables say nothing. Confluent's has the tick of Java's server.
constexpr std::string_view kImageTick = "2000";
constexpr std::array<Variable, 2> kImageLimits{{
    {"5", "initLimit"},
    {"2", "syncLimit"},
}};

// Where Confluent's image keeps its data.
constexpr std::string_view kConfluentPrefix = "ZOOKEEPER_";
constexpr std::array<Variable, 2> kConfluentFolders{{
    {"/var/lib/zookeeper/data", "dataDir"},
    {"/var/lib/zookeeper/log", "dataLogDir"},
}};

Result<Property> parse_pair(std::string_view text, std::string_view origin) {
    const std::size_t equals = text.find('=');
    if (equals == std::string_view::npos || equals == 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: '{}' has no '='; allowed: key=value", origin, text));
    }
    std::string_view key = text.substr(0, equals);
    if (key.starts_with(kPropertyPrefix)) {
        key.remove_prefix(kPropertyPrefix.size());
    }
    return Property{.key = std::string(key),
                    .value = std::string(java::trim(text.substr(equals + 1))),
                    .line = 0};
}

constexpr std::string_view kExtraLines = "ZOO_CFG_EXTRA";

// ZOO_SERVERS and ZOO_CFG_EXTRA hold lines separated by blanks.
Status add_lines(std::string_view name, std::string_view lines,
                 std::vector<ConfigSource>& sources) {
    const std::string origin = fmt::format("environment {}", name);
    ConfigSource source{.name = {}, .entries = {}, .origin = origin};
    for (const std::string& line : words_of(lines, " \t\n")) {
        source.entries.push_back(TRY(parse_pair(line, origin)));
    }
    sources.push_back(std::move(source));
    return {};
}

// Beginnings of the properties of a JVM that Java's server reads.
constexpr std::array<std::string_view, 7> kJvmProperties{
    kPropertyPrefix,           "jute.maxbuffer=",           "znode.container.",
    "readonlymode.enabled=",   "fsync.warningthresholdms=", "java.security.auth.login.config=",
    "java.security.krb5.conf="};

// The options of a Java server's JVM: those that the server reads are ours too; all others are for a JVM and there is none.
Status add_jvm_flags(std::string_view name, std::string_view flags,
                     std::vector<ConfigSource>& sources) {
    const std::string origin = fmt::format("environment {}", name);
    ConfigSource source{.name = {}, .entries = {}, .origin = origin};
    for (const std::string& word : words_of(flags, " \t\n")) {
        if (!word.starts_with("-D")) {
            continue;
        }
        const std::string_view property = std::string_view(word).substr(2);
        const bool ours = std::ranges::any_of(
            kJvmProperties, [&](std::string_view name) { return property.starts_with(name); });
        if (ours) {
            source.entries.push_back(TRY(parse_pair(property, origin)));
        }
    }
    sources.push_back(std::move(source));
    return {};
}

void add_value(std::string_view origin, std::string_view key, std::string_view value,
               std::vector<ConfigSource>& sources) {
    Property entry{.key = std::string(key), .value = std::string(value), .line = 0};
    sources.push_back({.name = {}, .entries = {std::move(entry)}, .origin = std::string(origin)});
}

// The variable of that name where it is a setting. Kubernetes sets ZOOKEEPER_CLIENT_PORT=tcp://… beside a service named
// zookeeper-client.
const Variable* setting_of(std::string_view name, std::string_view value) {
    const auto* const known = std::ranges::find(kVariables, name, &Variable::name);
    const bool is_setting =
        known != kVariables.end() && !value.empty() && !value.starts_with("tcp://");
    return is_setting ? known : nullptr;
}

// Confluent's image is known by its settings. Beside a service named zookeeper every container has ZOOKEEPER_SERVICE_HOST.
bool is_confluent(const std::map<std::string, std::string>& environment) {
    return std::ranges::any_of(environment, [](const auto& variable) {
        return variable.first.starts_with(kConfluentPrefix) &&
               setting_of(variable.first, variable.second) != nullptr;
    });
}

// Without a zoo.cfg the images write one first, with a port, times and folders of their own. Where the folder of the data is named,
// the logs lie there too: another one might be on no volume.
void add_image_defaults(const ConfigInput& input, std::vector<ConfigSource>& sources) {
    constexpr std::string_view kOrigin = "default of the image";
    const auto servers = input.environment.find("ZOO_SERVERS");
    const bool lines_have_ports =
        servers != input.environment.end() && servers->second.find(';') != std::string::npos;
    // Confluent's image opens no port that it is not told.
    const auto secure = input.environment.find("ZOOKEEPER_SECURE_CLIENT_PORT");
    const bool has_secure_port =
        secure != input.environment.end() && setting_of(secure->first, secure->second) != nullptr;
    if (!lines_have_ports && !has_secure_port) {
        add_value("default without zoo.cfg", "clientPort", "2181", sources);
    }
    for (const Variable& limit : kImageLimits) {
        add_value(kOrigin, limit.key, limit.name, sources);
    }
    if (!is_confluent(input.environment)) {
        add_value(kOrigin, "tickTime", kImageTick, sources);
    } else if (!input.environment.contains("ZOO_DATA_DIR")) {
        for (const Variable& folder : kConfluentFolders) {
            add_value(kOrigin, folder.key, folder.name, sources);
        }
    }
}

// Bitnami's variables that are lines of zoo.cfg, and win over its others: ZOO_CFG_metricsProvider_httpPort=7070.
void add_named_keys(const ConfigInput& input, std::vector<ConfigSource>& sources) {
    constexpr std::string_view kPrefix = "ZOO_CFG_";
    for (const auto& [name, value] : input.environment) {
        if (name.starts_with(kPrefix) && name != kExtraLines && !value.empty()) {
            std::string key = name.substr(kPrefix.size());
            std::ranges::replace(key, '_', '.');
            add_value(fmt::format("environment {}", name), key, value, sources);
        }
    }
}

Status add_environment(const ConfigInput& input, std::vector<ConfigSource>& sources) {
    for (const auto& [name, value] : input.environment) {
        if (std::ranges::find(kJvmVariables, name) != kJvmVariables.end()) {
            TRY(add_jvm_flags(name, value, sources));
        }
        if (const Variable* setting = setting_of(name, value)) {
            add_value(fmt::format("environment {}", name), setting->key, value, sources);
        }
        if (const auto* toggle = std::ranges::find(kSwitches, name, &Variable::name);
            toggle != kSwitches.end() && !value.empty()) {
            add_value(fmt::format("environment {}", name), toggle->key,
                      is_yes(value) ? "true" : "false", sources);
        }
        if ((name == "ZOO_SERVERS" || name == kExtraLines) && !value.empty()) {
            TRY(add_lines(name, value, sources));
        }
        if (name == "ZOO_ENABLE_PROMETHEUS_METRICS" && java::equals_ignoring_case(value, "yes")) {
            add_value(fmt::format("environment {}", name), "metricsProvider.className",
                      "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider", sources);
        }
    }
    add_security_variables(input.environment, sources);
    add_named_keys(input, sources);
    return {};
}

// zoo.cfg alone says who belongs to the ensemble, as for the images: its servers and those of the variables together would be
// another ensemble. Returns the warnings, none for what both say alike.
std::vector<std::string> drop_members(std::vector<ConfigSource>& environment,
                                      const std::vector<Property>& file) {
    const auto is_in_file = [&file](const Property& entry) {
        return std::ranges::any_of(file, [&entry](const Property& line) {
            return line.key == entry.key && line.value == entry.value;
        });
    };
    std::vector<std::string> warnings;
    for (ConfigSource& source : environment) {
        const bool differs = std::ranges::any_of(source.entries, [&](const Property& entry) {
            return is_about_members(entry.key) && !is_in_file(entry);
        });
        std::erase_if(source.entries,
                      [](const Property& entry) { return is_about_members(entry.key); });
        if (differs) {
            warnings.push_back(fmt::format(
                "{} has no effect: zoo.cfg says who belongs to the ensemble", source.origin));
        }
    }
    return warnings;
}

std::uint64_t kib(std::int64_t count) {
    return count <= 0 ? 0 : static_cast<std::uint64_t>(count) << 10;
}

// A name may stand for any address.
bool may_be_same(const std::string& host, const std::string& other) {
    const auto is_name = [](const std::string& text) {
        return text.find(':') == std::string::npos &&
               text.find_first_not_of(".0123456789") != std::string::npos;
    };
    return host == other || is_name(host) || is_name(other);
}

// Where clients connect: clientPort and clientPortAddress, or the end of this server's line, "…;[address:]port". Where both are
// there they must agree, and the line counts.
Result<runtime::Endpoint> read_client_address(const Config& config, const zab::QuorumViews& views) {
    const bool has_port = config.has("clientPort");
    const runtime::Endpoint given{
        .host = config.has("clientPortAddress")
                    ? zab::listening_host(config.text("clientPortAddress"))
                    : "",
        .port =
            has_port ? static_cast<std::uint16_t>(config.int64("clientPort")) : std::uint16_t{}};
    const zab::QuorumServer* line = own_line(config, views);
    if (line == nullptr || !line->client) {
        return has_port
                   ? Result<runtime::Endpoint>(given)
                   : refuse(config, "clientPort", "it is missing; allowed: a port, usually 2181");
    }
    const runtime::Endpoint named{.host = zab::listening_host(line->client->host),
                                  .port = line->client->port};
    constexpr std::string_view kDiffers =
        "server.{} says {} for clients; make both the same, or leave this one out";
    if (has_port && given.port != named.port) {
        return refuse(config, "clientPort", fmt::format(kDiffers, line->id, named.port));
    }
    if (!given.host.empty() && (named.host.empty() || !may_be_same(given.host, named.host))) {
        return refuse(config, "clientPortAddress",
                      fmt::format(kDiffers, line->id, line->client->to_string()));
    }
    return named;
}

Status read_clients(const Config& config, const zab::QuorumViews& views,
                    server::ServerOptions& options) {
    const zab::QuorumServer* line = own_line(config, views);
    options.has_client_port = !config.has("secureClientPort") || config.has("clientPort") ||
                              (line != nullptr && line->client);
    if (options.has_client_port) {
        options.client = TRY(read_client_address(config, views));
    }
    options.backlog = static_cast<int>(config.int64("clientPortListenBacklog"));
    options.connections_per_ip_max = static_cast<std::int32_t>(config.int64("maxClientCnxns"));
    options.connections_max = static_cast<std::int32_t>(config.int64("maxCnxns"));
    options.security.handshakes_max = static_cast<std::size_t>(
        std::max<std::int64_t>(config.int64("netty.server.outstandingHandshake.limit"), 0));
    options.sessionless_max = std::chrono::milliseconds(config.int64("nio.sessionlessCnxnTimeout"));
    const std::int64_t tick_ms = config.int64("tickTime");
    options.tick = std::chrono::milliseconds(tick_ms);
    const auto timeout = [&config](std::string_view key, std::int64_t otherwise) {
        const std::int64_t given = config.int64(key);
        return static_cast<std::int32_t>(given < 0 ? otherwise : given);
    };
    options.session_timeout_min_ms = timeout("minSessionTimeout", 2 * tick_ms);
    options.session_timeout_max_ms = timeout("maxSessionTimeout", 20 * tick_ms);
    if (options.session_timeout_min_ms > options.session_timeout_max_ms) {
        return refuse(config, "minSessionTimeout",
                      fmt::format("{} is above maxSessionTimeout; allowed: at most {}",
                                  options.session_timeout_min_ms, options.session_timeout_max_ms));
    }
    options.frame_bytes_max = static_cast<std::size_t>(config.int64("jute.maxbuffer"));
    options.txn_bytes_max =
        options.ensemble ? options.ensemble->packet_bytes_max : 2 * options.frame_bytes_max;
    options.outstanding_max = config.int64("globalOutstandingLimit");
    return {};
}

Status read_storage(const Config& config, server::ServerOptions& options) {
    if (!config.has("dataDir") || config.text("dataDir").empty()) {
        return refuse(config, "dataDir", "it is missing; allowed: the folder that holds the data");
    }
    options.data_dir = config.text("dataDir");
    options.data_log_dir = config.has("dataLogDir") ? config.text("dataLogDir") : options.data_dir;
    options.snap_count = config.int64("snapCount");
    options.snapshots_by_growth = !config.is_set("snapCount");
    options.snap_log_bytes = kib(config.int64("snapSizeLimitInKb"));
    options.log_file_bytes_max = kib(config.int64("txnLogSizeLimitInKb"));
    options.force_sync = config.text("forceSync") == "yes";
    options.slow_sync = std::chrono::milliseconds(config.int64("fsync.warningthresholdms"));
    options.snapshots_kept = static_cast<std::size_t>(
        std::max(config.int64("autopurge.snapRetainCount"), kSnapshotsKeptMin));
    options.purge_interval = std::chrono::hours(config.int64("autopurge.purgeInterval"));
    options.digest_in_snapshots = config.boolean("digest.enabled");
    const std::string& compression = config.text("snapshot.compression.method");
    options.snapshot_compression = compression == "gz"       ? storage::SnapshotCompression::gzip
                                   : compression == "snappy" ? storage::SnapshotCompression::snappy
                                                             : storage::SnapshotCompression::none;
    options.zxid_in_snapshots = config.boolean("serializeLastProcessedZxid.enabled");
    options.trust_empty_snapshot = config.boolean("snapshot.trust.empty");
    options.create_empty = config.boolean("db.autocreate");
    options.lists_closed_ephemerals = config.boolean("closeSessionTxn.enabled");
    return {};
}

void read_access(const Config& config, server::ServerOptions& options) {
    options.reconfig_enabled = may_reconfigure(config);
    options.extended_types = config.boolean("extendedTypesEnabled");
    options.local_sessions = config.boolean("localSessionsEnabled");
    options.upgrade_local_sessions = config.boolean("localSessionsUpgradingEnabled");
    options.access.skip_acl = config.text("skipACL") == "yes";
    options.enforce_quota = config.boolean("enforceQuota");
    options.keeper_extensions = config.boolean("keeperExtensions");
    options.super_digest = config.text("DigestAuthenticationProvider.superDigest");
    options.operator_digest = config.text("operator.superDigest");
    options.digest_algorithm = config.text("DigestAuthenticationProvider.digestAlg");
    options.container_check =
        std::chrono::milliseconds(config.int64("znode.container.checkIntervalMs"));
    options.container_unused_max =
        std::chrono::milliseconds(config.int64("znode.container.maxNeverUsedIntervalMs"));
    options.containers_per_minute =
        static_cast<std::int32_t>(config.int64("znode.container.maxPerMinute"));
}

Status read_operations(const Config& config, server::ServerOptions& options) {
    // zkServer.sh asks for srvr, so it is answered whatever the list says.
    options.four_letter.words = {"srvr"};
    for (const std::string& word : config.list("4lw.commands.whitelist")) {
        options.four_letter.all = options.four_letter.all || word == "*";
        options.four_letter.words.insert(word);
    }
    if (config.boolean("readonlymode.enabled")) {
        options.four_letter.words.insert("isro");
    }
    options.audit = config.boolean("audit.enable");
    options.admin_prefix = config.text("admin.commandURL");
    if (!options.admin_prefix.starts_with('/') || options.admin_prefix.size() < 2) {
        return refuse(config, "admin.commandURL", "allowed: a path that starts with '/'");
    }
    const auto endpoint = [&config](std::string_view host, std::string_view port) {
        return runtime::Endpoint{.host = zab::listening_host(config.text(host)),
                                 .port = static_cast<std::uint16_t>(config.int64(port))};
    };
    options.admin_snapshot = config.boolean("admin.snapshot.enabled");
    options.admin_restore = config.boolean("admin.restore.enabled");
    options.admin_interval =
        std::chrono::milliseconds(config.int64("admin.rateLimiterIntervalInMS"));
    if (config.boolean("admin.enableServer")) {
        options.admin = endpoint("admin.serverAddress", "admin.serverPort");
    }
    if (config.has("metricsProvider.className") &&
        config.text("metricsProvider.className").ends_with("PrometheusMetricsProvider")) {
        options.metrics = endpoint("metricsProvider.httpHost", "metricsProvider.httpPort");
    }
    return {};
}

// The AdminServer can hand out and replace the whole tree. Unless its address is set, it is not
// opened to the network when the port for clients is closed to it.
void keep_admin_on_loopback(const Config& config, server::ServerOptions& options) {
    const std::string& host =
        options.has_client_port ? options.client.host : options.security.secure_port->host;
    if (!options.admin || config.is_set("admin.serverAddress") || !is_loopback_host(host)) {
        return;
    }
    if (options.metrics == options.admin) {
        options.metrics->host = host;
    }
    options.admin->host = host;
}

// Refuses the server.properties of a broker, which is easily given in place of zoo.cfg.
Status refuse_broker_file(const std::string& file_name, const std::vector<Property>& entries) {
    const auto has = [&entries](std::string_view key) {
        return std::ranges::find(entries, key, &Property::key) != entries.end();
    };
    for (const std::string_view key :
         {"broker.id", "zookeeper.connect", "log.dirs", "listeners", "process.roles"}) {
        if (has(key) && !has("dataDir") && !has("clientPort")) {
            return fail(
                Errc::invalid_argument,
                fmt::format("{}: this is a broker's file: it has {} and no dataDir. Start a "
                            "broker with kafka-server-start.sh; a coordinator takes "
                            "zookeeper.properties or zoo.cfg",
                            file_name, key));
        }
    }
    return {};
}

}  // namespace

Result<Config> read_config(const ConfigInput& input) {
    std::vector<ConfigSource> sources;
    if (input.file_name.empty()) {
        add_image_defaults(input, sources);
    }
    TRY(add_environment(input, sources));
    std::vector<std::string> warnings;
    if (!input.file_name.empty()) {
        auto entries = TRY(with_context(input.file_name, parse_properties(input.file_text),
                                        Errc::invalid_argument));
        TRY(refuse_broker_file(input.file_name, entries));
        warnings = drop_members(sources, entries);
        std::ranges::move(encoding_warnings(input.file_name, input.file_text),
                          std::back_inserter(warnings));
        sources.push_back({.name = input.file_name, .entries = std::move(entries), .origin = {}});
    }
    for (const std::string& property : input.properties) {
        Property entry = TRY(parse_pair(property, "-D"));
        const std::string origin = fmt::format("-D {}", entry.key);
        sources.push_back({.name = {}, .entries = {std::move(entry)}, .origin = origin});
    }
    for (ConfigSource& source : sources) {
        read_security_switches(source);
        std::ranges::move(read_properties_as_java(config_schema(), source),
                          std::back_inserter(warnings));
    }
    Config config = TRY(Config::build(config_schema(), sources));
    if (config.int64("autopurge.snapRetainCount") < kSnapshotsKeptMin) {
        warnings.push_back(fmt::format("autopurge.snapRetainCount: {} is too few; {} are kept",
                                       config.int64("autopurge.snapRetainCount"),
                                       kSnapshotsKeptMin));
    }
    for (std::string& warning : warnings) {
        config.add_warning(std::move(warning));
    }
    return config;
}

std::string to_zoo_config(const Config& config) {
    std::string text;
    for (const auto& [key, value] : config.values()) {
        if (config.is_set(key) && key != "serverId") {
            text += storage::config_line(key, value.text);
        }
    }
    return text;
}

Result<server::ServerOptions> server_options(
    Config& config, const std::string& file_name, runtime::FileSystem& files,
    const std::map<std::string, std::string>& environment) {
    TRY(add_named_files(config, files));
    const zab::QuorumViews views = TRY(read_views(config, file_name, files));
    server::ServerOptions options;
    TRY(read_storage(config, options));
    // A missing myid is told first: the line of this server may say where clients connect.
    options.ensemble = TRY(read_ensemble(config, views, file_name));
    TRY(read_clients(config, views, options));
    read_access(config, options);
    TRY(read_operations(config, options));
    TRY(read_bucket(config, options));
    TRY(read_security(config, environment, files, options));
    TRY(read_secret_file(config, files, options.bucket));
    warn_of_unused_security(config, options);
    keep_admin_on_loopback(config, options);
    const std::int64_t server_id = config.has("serverId") ? config.int64("serverId") : 0;
    if (server_id > kServerIdMaxWithTtl && options.extended_types) {
        return refuse(
            config, "extendedTypesEnabled",
            fmt::format("sessions of server {} look like TTL nodes; allowed: a myid up to {}",
                        server_id, kServerIdMaxWithTtl));
    }
    options.server_id = static_cast<std::uint8_t>(server_id);
    for (const auto& [key, value] : config.values()) {
        if (value.origin != "default") {
            options.settings.emplace_back(key, value.is_secret ? "*****" : value.text);
        }
    }
    return options;
}

}  // namespace millrace::coordinator
