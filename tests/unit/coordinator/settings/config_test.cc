#include "coordinator/settings/config.h"
#include "tests/support/memory_file_system.h"

namespace config_test {

using namespace millrace;
using namespace millrace::coordinator;

namespace {

Result<server::ServerOptions> options_of(const std::string& text,
                                         const std::map<std::string, std::string>& environment = {},
                                         std::vector<std::string> properties = {}) {
    auto config = read_config({.file_name = "zoo.cfg",
                               .file_text = text,
                               .environment = environment,
                               .properties = std::move(properties)});
    if (!config) {
        return fail(config.error());
    }
    testing::MemoryFileSystem files;
    return server_options(*config, "zoo.cfg", files, environment);
}

const std::string kLeast = "dataDir=/d\nclientPort=2181\n";

std::string error_of(const std::string& text) {
    const auto options = options_of(text);
    REQUIRE_FALSE(options.has_value());
    return options.error().message;
}

}  // namespace

TEST_CASE("the defaults are those of ZooKeeper 3.9 (1.3)") {
    const auto options = options_of(kLeast);
    REQUIRE(options->tick == 3s);
    REQUIRE(options->session_timeout_min_ms == 6'000);
    REQUIRE(options->session_timeout_max_ms == 60'000);
    REQUIRE(options->connections_per_ip_max == 60);
    REQUIRE(options->data_log_dir == "/d");
    REQUIRE(options->frame_bytes_max == 0xfffff);
    REQUIRE(options->four_letter.words == std::set<std::string, std::less<>>{"srvr"});
    REQUIRE(options->admin->port == 8080);
    REQUIRE_FALSE(options->metrics.has_value());
    REQUIRE(options->force_sync);
    REQUIRE(options->snapshots_by_growth);
}

TEST_CASE("zoo.cfg has the separators of java.util.Properties, and values are trimmed") {
    const auto options = options_of("dataDir /d \nclientPort: 2182\ntickTime = 500 \n");
    REQUIRE(options->data_dir == "/d");
    REQUIRE(options->client.port == 2182);
    REQUIRE(options->tick == 500ms);
}

TEST_CASE("Kafka's zookeeper.properties is accepted") {
    const auto options = options_of(
        "dataDir=/tmp/zookeeper\nclientPort=2181\nmaxClientCnxns=0\nadmin.enableServer=false\n");
    REQUIRE(options->connections_per_ip_max == 0);
    REQUIRE_FALSE(options->admin.has_value());
}

TEST_CASE("0.0.0.0 and :: are all addresses of both families, as in Java") {
    for (const std::string host : {"0.0.0.0", "::"}) {
        const auto options = options_of(kLeast + "clientPortAddress=" + host +
                                        "\nadmin.serverAddress=" + host + "\n");
        REQUIRE(options->client.host.empty());
        REQUIRE(options->admin->host.empty());
    }
    REQUIRE(options_of(kLeast + "clientPortAddress=127.0.0.1\n")->client.host == "127.0.0.1");
}

TEST_CASE("limits of connections below zero are none, as in Java") {
    const auto options = options_of("maxClientCnxns=-1\nmaxCnxns=-1\n" + kLeast);
    REQUIRE(options->connections_per_ip_max <= 0);
    REQUIRE(options->connections_max <= 0);
}

TEST_CASE("ZooKeeper's sample configuration is accepted") {
    REQUIRE(options_of("tickTime=2000\ninitLimit=10\nsyncLimit=5\n" + kLeast).has_value());
}

TEST_CASE("one server line is no ensemble, and may name the client port") {
    const auto options = options_of("dataDir=/d\nserver.1=h:2888:3888;127.0.0.1:2183\n");
    REQUIRE(options->client == runtime::Endpoint{"127.0.0.1", 2183});
    REQUIRE_FALSE(options->ensemble.has_value());
}

TEST_CASE("what would change behaviour that is not offered is refused") {
    for (const std::string line :
         {"secureClientPort=2281", "client.portUnification=true", "authProvider.1=x",
          "peerType=boss", "electionAlg=1", "group.1=1:2", "enforce.auth.enabled=True"}) {
        REQUIRE(error_of(kLeast + line + "\n").starts_with("zoo.cfg:3: "));
    }
    REQUIRE(options_of(kLeast + "sslQuorum=false\nreconfigEnabled=false\n").has_value());
}

TEST_CASE(
    "what management tools write out at its default, and what only concerns others, is accepted") {
    const auto options = options_of(
        kLeast +
        "initLimit=10\nsyncLimit=5\nleaderServes=yes\nquorum.auth.enableSasl=false\n"
        "quorum.auth.learnerRequireSasl=false\nquorum.cnxn.threads.size=20\n"
        "quorum.auth.kerberos.servicePrincipal=zookeeper/_HOST\npeerType=PARTICIPANT\n"
        "kerberos.removeHostFromPrincipal=true\nrequireClientAuthScheme=sasl\n"
        "ssl.quorum.keyStore.location=/k\nssl.clientAuth=none\nobserverMasterPort=0\n"
        "authProvider.1=org.apache.zookeeper.server.auth.DigestAuthenticationProvider\n"
        "authProvider.2=org.apache.zookeeper.server.auth.IPAuthenticationProvider\n"
        "authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider\n"
        "metricsProvider.className=org.apache.zookeeper.metrics.impl.DefaultMetricsProvider\n"
        "audit.enable=true\njvm.pause.monitor.run=true\npreAllocSize=131072\nsnapCount=3000000\n"
        "maxSessionTimeout=60000000\nautopurge.purgeInterval=-1\nautopurge.snapRetainCount=0\n");
    INFO((options ? "" : options.error().message));
    REQUIRE(options.has_value());
    REQUIRE(options->purge_interval <= Duration{});
    REQUIRE(options->snapshots_kept == 3);
    REQUIRE(options->snap_count == 3'000'000);
    REQUIRE_FALSE(options->snapshots_by_growth);
}

TEST_CASE("settings of security that cannot hold are errors that name their key") {
    for (const std::string key :
         {"sessionRequireClientSASLAuth=true", "enforce.auth.enabled=yes", "admin.forceHttps=true",
          "java.security.auth.login.config=/none"}) {
        REQUIRE(error_of(kLeast + key + "\n")
                    .starts_with("zoo.cfg:3: " + key.substr(0, key.find('='))));
    }
    for (const std::string key :
         {"ssl.clientAuth=maybe", "ssl.ocsp=true", "ssl.keyStore.type=BCFKS"}) {
        REQUIRE(error_of(kLeast + key + "\nsecureClientPort=2281\n")
                    .starts_with("zoo.cfg:3: " + key.substr(0, key.find('='))));
    }
}

TEST_CASE("a server without security starts whatever the keys of security leave empty or deny") {
    for (const std::string line :
         {"secureClientPort=", "secureClientPortAddress=0.0.0.0",
          "enforce.auth.enabled=", "sessionRequireClientSASLAuth=no",
          "ssl.hostnameVerification=Off", "ssl.quorum.crl=0", "allowSaslFailedClients=no",
          "sslQuorumReloadCertFiles=yes", "kerberos.removeHostFromPrincipal=true # as in HDFS"}) {
        INFO(line);
        REQUIRE(options_of(kLeast + line + "\n").has_value());
    }
}

TEST_CASE("users and stores may stand in the variables of an image") {
    std::map<std::string, std::string> bitnami{
        {"ZOO_ENABLE_AUTH", "yes"}, {"ZOO_SERVER_USERS", "a,b"}, {"ZOO_SERVER_PASSWORDS", "x,y"}};
    REQUIRE(options_of(kLeast, bitnami).value().access.sasl);
    REQUIRE(options_of(kLeast, bitnami)->security.required_schemes ==
            std::vector<std::string>{"sasl"});
    bitnami["ALLOW_ANONYMOUS_LOGIN"] = "yes";
    REQUIRE(options_of(kLeast, bitnami).value().security.required_schemes.empty());
    bitnami["ZOO_SERVER_PASSWORDS"] = "x";
    REQUIRE(
        options_of(kLeast, bitnami).error().message.starts_with("environment ZOO_SERVER_USERS"));
    for (const auto& variables : std::vector<std::map<std::string, std::string>>{
             {{"ZOO_TLS_CLIENT_ENABLE", "true"}, {"ZOO_TLS_CLIENT_KEYSTORE_FILE", "/no.jks"}},
             {{"ZOOKEEPER_SECURE_CLIENT_PORT", "2182"},
              {"ZOOKEEPER_SSL_KEYSTORE_LOCATION", "/no.jks"}}}) {
        REQUIRE(options_of(kLeast, variables).error().message.contains("/no.jks"));
    }
}

TEST_CASE("values of properties are read as Java reads them: nonsense counts as not set") {
    const std::string text = kLeast +
                             "snapCount=many\nglobalOutstandingLimit=0x10\nmaxCnxns=\n"
                             "enforceQuota= True \nadmin.enableServer=yes\nforceSync=YES\n"
                             "skipACL=true\nznode.container.maxPerMinute=0\n"
                             "snapshot.compression.method=GZ\n";
    auto config = read_config(
        {.file_name = "zoo.cfg", .file_text = text, .environment = {}, .properties = {}});
    REQUIRE(config.has_value());
    testing::MemoryFileSystem files;
    const auto options = server_options(*config, "zoo.cfg", files);
    REQUIRE(options.has_value());
    REQUIRE(options->snap_count == 100'000);
    REQUIRE(options->outstanding_max == 16);
    REQUIRE(options->connections_max == 0);
    REQUIRE(options->enforce_quota);
    REQUIRE_FALSE(options->admin.has_value());
    REQUIRE(options->force_sync);
    REQUIRE_FALSE(options->access.skip_acl);
    REQUIRE(options->containers_per_minute == 1);
    REQUIRE(options->snapshot_compression == storage::SnapshotCompression::gzip);
    const auto warned = [&config](std::string_view start) {
        return std::ranges::any_of(config->warnings(), [start](const std::string& warning) {
            return warning.starts_with(start);
        });
    };
    REQUIRE(warned("zoo.cfg:3: snapCount: 'many' is no number; 100000 counts"));
    REQUIRE(warned("zoo.cfg:7: admin.enableServer: 'yes' counts as false"));
    const auto shouted = options_of(kLeast + "forceSync=NO\nskipACL=Yes\n");
    REQUIRE(shouted->force_sync);
    REQUIRE_FALSE(shouted->access.skip_acl);
    // What QuorumPeerConfig reads itself ends Java's server too.
    REQUIRE(error_of(kLeast + "tickTime=soon\n").starts_with("zoo.cfg:3: tickTime: "));
    REQUIRE(error_of(kLeast + "reconfigEnabled=yes\n").starts_with("zoo.cfg:3: reconfigEnabled: "));
}

TEST_CASE("container images without a zoo.cfg start from their variables") {
    const auto started = [](std::map<std::string, std::string> environment) {
        auto config = read_config({.file_name = {},
                                   .file_text = {},
                                   .environment = std::move(environment),
                                   .properties = {}});
        REQUIRE(config.has_value());
        testing::MemoryFileSystem files;
        const auto options = server_options(*config, "", files);
        REQUIRE(options.has_value());
        return *options;
    };
    const auto confluent =
        started({{"ZOOKEEPER_CLIENT_PORT", "32181"}, {"ZOOKEEPER_TICK_TIME", "2000"}});
    REQUIRE(confluent.client.port == 32181);
    REQUIRE(confluent.data_dir == "/var/lib/zookeeper/data");
    REQUIRE(confluent.data_log_dir == "/var/lib/zookeeper/log");
    // Beside a service named zookeeper, and where only the data has a volume.
    REQUIRE(started({{"ZOO_DATA_DIR", "/data"},
                     {"ZOOKEEPER_SERVICE_HOST", "10.0.0.1"},
                     {"ZOOKEEPER_PORT", "tcp://10.0.0.1:2181"}})
                .data_log_dir == "/data");
    REQUIRE(started({{"ZOO_DATA_DIR", "/data"}, {"ZOOKEEPER_TICK_TIME", "2000"}}).data_log_dir ==
            "/data");
    const auto apache = started({{"ZOO_DATA_DIR", "/data"},
                                 {"ZOO_SERVERS", "server.1=localhost:2888:3888;2182"},
                                 {"ZOOKEEPER_CLIENT_PORT", "tcp://10.0.0.1:2181"}});
    REQUIRE(apache.client.port == 2182);
    REQUIRE(started({{"ZOO_DATA_DIR", "/data"}, {"ZOO_PORT_NUMBER", "2183"}}).client.port == 2183);
    REQUIRE(started({{"ZOO_DATA_DIR", "/data"}}).client.port == 2181);
}

TEST_CASE("the variables make a zoo.cfg that says the same") {
    const std::string members = "server.1=a:2888:3888;2182 server.2=b:2888:3888;2182";
    const std::map<std::string, std::string> environment{
        {"ZOO_DATA_DIR", "/data"},
        {"ZOO_MY_ID", "2"},
        {"ZOO_SERVERS", members},
        {"ZOO_CFG_EXTRA", "reconfigEnabled=true metricsProvider.httpHost=a\\b"}};
    const auto from_variables = read_config(
        {.file_name = {}, .file_text = {}, .environment = environment, .properties = {}});
    REQUIRE(from_variables.has_value());
    const std::string text = to_zoo_config(*from_variables);
    REQUIRE(text ==
            "dataDir=/data\ninitLimit=5\nmetricsProvider.httpHost=a\\\\b\nreconfigEnabled=true\n"
            "server.1=a:2888:3888;2182\nserver.2=b:2888:3888;2182\nsyncLimit=2\ntickTime=2000\n");

    // The variables are still there when the server starts with it, and again.
    auto config = read_config(
        {.file_name = "zoo.cfg", .file_text = text, .environment = environment, .properties = {}});
    REQUIRE(config.has_value());
    REQUIRE(std::ranges::none_of(config->warnings(), [](const std::string& warning) {
        return warning.contains("has no effect: zoo.cfg");
    }));
    testing::MemoryFileSystem files;
    const auto options = server_options(*config, "zoo.cfg", files);
    REQUIRE(options.has_value());
    REQUIRE(options->client.port == 2182);
    REQUIRE(options->ensemble->me == 2);
    REQUIRE(options->ensemble->config_file.ends_with("/zoo.cfg"));
}

TEST_CASE("variables of Bitnami's image: words for yes, and lines of zoo.cfg") {
    const auto options = options_of(kLeast, {{"ZOO_ENABLE_ADMIN_SERVER", "yes"},
                                             {"ZOO_ADMIN_SERVER_ADDRESS", "127.0.0.1"},
                                             {"ZOO_SNAPCOUNT", "5"},
                                             {"ZOO_CFG_snapCount", "777"},
                                             {"ZOO_CFG_admin_serverPort", "7070"}});
    REQUIRE(options->admin == runtime::Endpoint{"127.0.0.1", 7070});
    REQUIRE(options->snap_count == 777);
    REQUIRE_FALSE(options_of(kLeast, {{"ZOO_ENABLE_ADMIN_SERVER", "no"}})->admin.has_value());
}

TEST_CASE("what kazoo's test harness writes is accepted") {
    const auto options =
        options_of(kLeast +
                   "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n"
                   "reconfigEnabled=true\n4lw.commands.whitelist=*\n");
    REQUIRE(options->reconfig_enabled);
}

TEST_CASE("the -D options for a JVM count where they are ZooKeeper's") {
    const auto options = options_of(
        kLeast, {{"JVMFLAGS", "-Xmx1g -Dzookeeper.maxCnxns=7  -Djute.maxbuffer=0x1e8480"},
                 {"SERVER_JVMFLAGS", "-Dzookeeper.enforceQuota=true -Djava.awt.headless=true"},
                 {"KAFKA_OPTS", "-Dzookeeper.4lw.commands.whitelist=*"}});
    REQUIRE(options->connections_max == 7);
    REQUIRE(options->frame_bytes_max == 2'000'000);
    REQUIRE(options->enforce_quota);
}

TEST_CASE("missing keys are named") {
    REQUIRE(error_of("clientPort=2181\n").find("dataDir") != std::string::npos);
    REQUIRE(error_of("dataDir=/d\n").find("clientPort") != std::string::npos);
}

TEST_CASE("the environment is below the file, -D above it") {
    const auto options = options_of(kLeast + "tickTime=1000\n",
                                    {{"ZOO_TICK_TIME", "500"},
                                     {"ZOO_CFG_EXTRA", "snapCount=50 maxCnxns=9"},
                                     {"ZOO_4LW_COMMANDS_WHITELIST", "*"}},
                                    {"zookeeper.maxCnxns=8"});
    REQUIRE(options->tick == 1s);
    REQUIRE(options->snap_count == 50);
    REQUIRE(options->connections_max == 8);
    REQUIRE(options->four_letter.allows("mntr"));
    REQUIRE(options->four_letter.allows("srvr"));
    REQUIRE_FALSE(options_of(kLeast)->four_letter.allows("isro"));
    REQUIRE(options_of(kLeast + "readonlymode.enabled=true\n")->four_letter.allows("isro"));
}

TEST_CASE("no header of HTTP can name a client's address (CVE-2024-51504)") {
    REQUIRE(error_of(kLeast + "IPAuthenticationProvider.usexforwardedfor=true\n")
                .contains("usexforwardedfor"));
}

TEST_CASE("secrets are not among the settings shown") {
    const auto options =
        options_of(kLeast + "DigestAuthenticationProvider.superDigest=super:secret\n");
    REQUIRE(options->super_digest == "super:secret");
    for (const auto& [key, value] : options->settings) {
        REQUIRE(value.find("secret") == std::string::npos);
    }
}

TEST_CASE("the Prometheus provider of ZooKeeper opens its port") {
    const auto options =
        options_of(kLeast +
                   "metricsProvider.className=org.apache.zookeeper.metrics.prometheus."
                   "PrometheusMetricsProvider\nmetricsProvider.httpPort=7070\n");
    REQUIRE(options->metrics->port == 7070);
}

}  // namespace config_test
