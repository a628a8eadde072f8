// millrace registry: serves one replica of the schema registry until it is interrupted.
#include <fmt/format.h>

#include <array>

#include "cli/frame/command.h"
#include "cli/frame/input_file.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "cli/registry/local_registry.h"
#include "cli/registry/registry_service.h"
#include "lib/base/ip_address.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "lib/kafka/acl.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/host_name.h"
#include "lib/sasl/scram.h"
#include "registry/api/decision.h"

namespace millrace::cli {
namespace {

constexpr std::array kRegistryOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "The properties of the registry's client, such as its login."},
    Option{"topic", "name", "The topic that holds the schemas; default _schemas."},
    Option{
        "replication-factor", "number",
        "The replicas of that topic when it is created; default 3. A smaller cluster gets fewer."},
    Option{"compatibility", "level",
           "The compatibility level where none is stored; default BACKWARD."},
    Option{
        "confluent-group", "name",
        "The group of Confluent's registry; default schema-registry. Nothing is written while it has members."},
    Option{"old-clients", "", "Leave out of answers what Java clients before 6.2 cannot read."},
    Option{"port", "number", "The port to listen on; default 8081."},
    Option{
        "listen", "address",
        "The address to listen on; default 127.0.0.1. Any but a loopback address needs logins or --no-login."},
    Option{
        "advertised-address", "host[:port]",
        "Where the other replicas reach this one; default the address of --listen, or the name of this machine."},
    Option{
        "login-mechanism", "name",
        "Ask for the name and password of a Kafka user, and check them with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. OAUTHBEARER, alone or after a comma, takes tokens."},
    Option{"login-server", "host:port,...",
           "The listener at which passwords are checked; default that of --bootstrap-server."},
    Option{
        "login-config", "file",
        "The client properties for --login-server: security.protocol=SSL and its trust store, or PLAINTEXT."},
    Option{
        "admin-login-file", "file",
        "A file with one line user:password. That caller has all rights, and need not be a Kafka user."},
    Option{"no-login", "", "Let everyone who can reach the registry read and change all schemas."},
    Option{"tls-certificate", "file", "Serve HTTPS with this PEM certificate and its chain."},
    Option{"tls-key", "file", "The PEM key of that certificate."},
    Option{"tls-ca", "file",
           "The PEM authorities of the other replicas' certificates; default those of the system."},
    Option{"tls-client-ca", "file",
           "Let callers log in by a certificate of these PEM authorities."},
    Option{"user-from-common-name", "", "Such a user is the certificate's CN, not its subject."},
    Option{"super-users", "User:name;...", "Those of these users who need no ACL."},
    Option{"no-tls", "", "Take passwords over plain HTTP beyond loopback."},
};
constexpr Usage kRegistryUsage{
    .program = "millrace registry",
    .summary =
        "Serves a schema registry with Confluent's REST API for Avro, Protobuf and JSON Schema.\nIt keeps its state in a topic, and any number of replicas can run at once.",
    .options = kRegistryOptions,
    .operands = "",
    .examples =
        "  millrace registry --bootstrap-server localhost:9092\n"
        "  millrace registry --bootstrap-server kafka:9093 --command-config registry.properties --listen 0.0.0.0 \\\n"
        "    --login-mechanism SCRAM-SHA-512 --tls-certificate tls.crt --tls-key tls.key --tls-ca ca.crt\n",
};

Status check_combination(const Options& options) {
    const auto misuse = [](std::string text) {
        return fail(Errc::invalid_argument, std::move(text));
    };
    if (!options.has("bootstrap-server")) {
        return misuse("--bootstrap-server is required");
    }
    const bool has_tls = options.has("tls-certificate");
    const bool has_mtls = options.has("tls-client-ca");
    if (has_tls != options.has("tls-key") || ((options.has("tls-ca") || has_mtls) && !has_tls)) {
        return misuse("TLS needs both --tls-certificate and --tls-key");
    }
    if (has_tls && options.has("no-tls")) {
        return misuse("--no-tls and --tls-certificate exclude each other");
    }
    const bool has_logins = options.has("login-mechanism") || has_mtls;
    if (has_logins && options.has("no-login")) {
        return misuse("--no-login excludes --login-mechanism and --tls-client-ca");
    }
    if (!has_mtls && (options.has("super-users") || options.has("user-from-common-name"))) {
        return misuse("--super-users and --user-from-common-name need --tls-client-ca");
    }
    if ((options.has("login-server") && !options.has("login-mechanism")) ||
        (options.has("admin-login-file") && !has_logins)) {
        return misuse("--login-server and --admin-login-file need --login-mechanism");
    }
    if (options.has("login-server") != options.has("login-config")) {
        return misuse("--login-server and --login-config need each other");
    }
    if (is_loopback_host(options.text_or("listen", kRegistryHost)) || options.has("no-login")) {
        return {};
    }
    if (!has_logins) {
        return misuse(
            "other machines can reach this address; give --login-mechanism, or let them all in with --no-login");
    }
    if (!has_tls && !options.has("no-tls")) {
        return misuse(
            "passwords would cross the network unencrypted; give --tls-certificate and --tls-key, or accept that with --no-tls");
    }
    return {};
}

Result<runtime::Endpoint> advertised_address(const Options& options, const std::string& listen) {
    const auto given = options.text("advertised-address");
    if (!given) {
        return runtime::Endpoint{is_wildcard_host(listen) ? runtime::canonical_host_name()
                                                          : listen};
    }
    const bool has_port = given->contains(':') && !given->ends_with(']');
    auto address = runtime::Endpoint::parse(has_port ? *given : *given + ":0");
    if (!address || given->contains('/') || is_wildcard_host(address->host)) {
        return fail(Errc::invalid_argument,
                    "--advertised-address must have the form host or host:port");
    }
    return address;
}

Result<tls::Settings> registry_tls(const Options& options) {
    std::string pem = TRY(read_text_file(options.text_or("tls-key", "")));
    if (options.text("tls-certificate") != options.text("tls-key")) {
        pem += "\n" + TRY(read_text_file(options.text_or("tls-certificate", "")));
    }
    if (const auto file = options.text("tls-client-ca")) {
        std::string trusted = TRY(read_text_file(*file)) + "\n";
        trusted += TRY(read_text_file(options.text_or("tls-ca", *file)));
        return tls::Settings{.key_store = {.text = pem},
                             .trust_store = {.text = trusted},
                             .client_auth = tls::ClientAuth::requested};
    }
    return tls::Settings{.key_store = {.text = pem},
                         .trust_store = {.path = options.text_or("tls-ca", "")}};
}

Status read_login_options(const Options& options, registry::Options& to) {
    const auto mechanisms = options.text("login-mechanism");
    for (const auto name :
         mechanisms ? split_text(*mechanisms, ',') : std::vector<std::string_view>()) {
        if (name == "OAUTHBEARER") {
            to.takes_tokens = true;
        } else if (to.login_mechanism.empty() &&
                   (name == "PLAIN" || sasl::find_scram(name) != nullptr)) {
            to.login_mechanism = name;
        } else {
            return fail(
                Errc::invalid_argument,
                "--login-mechanism must be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512, or OAUTHBEARER, or one of each");
        }
    }
    const auto users = kafka::parse_principals(options.text_or("super-users", ""));
    if (!users) {
        return fail(Errc::invalid_argument, "--super-users must have the form User:name;User:name");
    }
    to.super_users = *users;
    if (const auto servers = options.text("login-server")) {
        to.login_bootstrap = TRY(with_context("--login-server", parse_bootstrap(*servers)));
        const Config properties = TRY(
            client_properties(ClientKind::admin, {.file = options.text_or("login-config", "")}));
        to.login_kafka = TRY(cluster_options(properties));
    }
    if (const auto file = options.text("admin-login-file")) {
        to.admin_login = TRY(parse_input_file(*file, decode_saved_value));
        const auto parts = split_text(to.admin_login, ':', 2);
        if (parts.size() != 2 || parts[0].empty() || parts[1].empty()) {
            return fail(
                Errc::invalid_argument,
                fmt::format("--admin-login-file: {} must begin with a line user:password", *file));
        }
    }
    return {};
}

// The options outlive the plan.
Result<RegistryPlan> registry_plan(const Options& options) {
    TRY(check_combination(options));
    const std::string listen = options.text_or("listen", kRegistryHost);
    const runtime::Endpoint at{
        std::string(listen == "localhost" ? kRegistryHost : trim_text(listen, "[]")),
        static_cast<std::uint16_t>(
            TRY(options.number("port", 0, UINT16_MAX)).value_or(kRegistryPort))};
    RegistryPlan plan{.listeners = {{at, options.has("tls-certificate")}}};
    if (options.has("tls-certificate")) {
        plan.read_tls = [&options] { return registry_tls(options); };
    }
    if (options.has("tls-client-ca")) {
        plan.user_name = options.has("user-from-common-name") ? &tls::Certificate::common_name
                                                              : &tls::Certificate::subject;
    }
    registry::Options& to = plan.options;
    to.bootstrap = TRY(parse_bootstrap(*options.text("bootstrap-server")));
    const Config properties =
        TRY(client_properties(ClientKind::admin, {.file = options.text_or("command-config", "")}));
    to.kafka = TRY(cluster_options(properties));
    to.topic = options.text_or("topic", to.topic);
    TRY(with_context("--topic", kafka::check_topic_name(to.topic)));
    to.serves_old_clients = options.has("old-clients");
    to.confluent_group = options.text_or("confluent-group", to.confluent_group);
    TRY(read_login_options(options, to));
    to.replication_factor = static_cast<std::int16_t>(
        TRY(options.number("replication-factor", 1, INT16_MAX)).value_or(to.replication_factor));
    to.default_compatibility = TRY(with_context(
        "--compatibility",
        registry::checked_level(options.text_or("compatibility", to.default_compatibility))));
    to.advertised = TRY(advertised_address(options, at.host));
    if (const auto file = options.text("tls-ca")) {
        TRY(read_text_file(*file));
    }
    return plan;
}

}  // namespace

Result<int> schema_registry(const Invocation& invocation) {
    const auto options = read_options(kRegistryUsage, invocation);
    if (!options) {
        return options.error();
    }
    auto plan = registry_plan(*options);
    if (!plan) {
        return usage_error(invocation, plan.error().message);
    }
    TRY(serve_registry(std::move(*plan)));
    return exit_ok;
}

}  // namespace millrace::cli
