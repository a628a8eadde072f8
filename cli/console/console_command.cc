// millrace console: serves the web console of a cluster until it is interrupted.
#include <fmt/format.h>

#include <array>
#include <cstdlib>

#include "cli/console/local_console.h"
#include "cli/frame/command.h"
#include "cli/frame/input_file.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kafka/connection/registry_options.h"
#include "cli/zk/connection/zk_security.h"
#include "console/console.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/tls/network.h"

namespace millrace::cli {
namespace {

constexpr Duration kCertificatePause = 30s;
constexpr std::string_view kServiceAccount = "/var/run/secrets/kubernetes.io/serviceaccount";

constexpr std::array kConsoleOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "The properties of an admin client, such as its login."},
    Option{
        "name", "text",
        "The name of the cluster in the header of the page; default that of the KafkaCluster, or else the bootstrap servers."},
    Option{"zookeeper", "host:port,.../chroot",
           "The servers of the ensemble, to show it and its znodes."},
    Option{"zk-tls-config-file", "file",
           "The TLS properties for ZooKeeper, as for zookeeper-shell.sh."},
    kRegistryOption,
    kRegistryConfigOption,
    Option{"kubernetes-cluster", "namespace/name", "The KafkaCluster whose operator is shown."},
    Option{"kubernetes-api", "url", "The address of `kubectl proxy`; not needed in a pod."},
    kAllowChangesOption,
    Option{"port", "number", "The port to listen on; default any free port."},
    Option{
        "listen", "address",
        "The address to listen on; default 127.0.0.1. Any but a loopback address needs --login-file, and --tls-certificate or --no-tls."},
    Option{"login-file", "file", "Lines of the form user:password. A login replaces the token."},
    Option{"tls-certificate", "file", "Serve HTTPS with this PEM certificate and its chain."},
    Option{"tls-key", "file", "The PEM key of that certificate."},
    Option{"no-tls", "", "Serve plain HTTP beyond loopback, for example behind a proxy with TLS."},
    Option{"allowed-host", "name", "A host name under which browsers reach the console.", true},
};
constexpr Usage kConsoleUsage{
    .program = "millrace console",
    .summary =
        "Serves a web console for a Kafka cluster, and prints its address. It is a client with\nthe rights of its own login, and it only reads unless --allow-changes is given.",
    .options = kConsoleOptions,
    .operands = "",
    .examples =
        "  millrace console --bootstrap-server localhost:9092 --zookeeper localhost:2181\n"
        "  millrace console --bootstrap-server kafka:9093 --command-config admin.properties --allow-changes\n",
};

// What is wrong with the combination of options; empty if nothing is.
std::string console_misuse(const Options& options) {
    if (!options.has("bootstrap-server")) {
        return "--bootstrap-server is required";
    }
    for (const auto& [option, needed] : {std::pair{"tls-certificate", "tls-key"},
                                         {"tls-key", "tls-certificate"},
                                         {"zk-tls-config-file", "zookeeper"},
                                         {"kubernetes-api", "kubernetes-cluster"}}) {
        if (options.has(option) && !options.has(needed)) {
            return fmt::format("--{} needs --{}", option, needed);
        }
    }
    if (options.has("no-tls") && options.has("tls-certificate")) {
        return "--no-tls and --tls-certificate exclude each other";
    }
    if (is_loopback_host(options.text_or("listen", kConsoleHost))) {
        return "";
    }
    if (!options.has("login-file")) {
        return "other machines can reach this address, so it needs --login-file";
    }
    if (!options.has("tls-certificate") && !options.has("no-tls")) {
        return "passwords and records would cross the network unencrypted; give --tls-certificate and --tls-key, or accept that with --no-tls";
    }
    return "";
}

Result<console::OperatorOptions> operator_options(const Options& options) {
    const std::string resource = *options.text("kubernetes-cluster");
    const auto parts = split_text(resource, '/');
    if (parts.size() != 2 || parts[0].empty() || parts[1].empty()) {
        return fail(Errc::invalid_argument,
                    "--kubernetes-cluster must have the form namespace/name");
    }
    console::OperatorOptions result{{}, std::string(parts[0]), std::string(parts[1])};
    const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
    const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
    if (const auto url = options.text("kubernetes-api")) {
        if (!url->starts_with("http://") && !url->starts_with("https://")) {
            return fail(Errc::invalid_argument,
                        "--kubernetes-api must be a URL such as http://127.0.0.1:8001");
        }
        result.api.base_url = trim_text(*url, "/");
    } else if (host != nullptr && port != nullptr) {
        result.api = {.base_url = "https://" + with_brackets(fmt::format("{}:{}", host, port)),
                      .ca_file = fmt::format("{}/ca.crt", kServiceAccount),
                      .token_file = fmt::format("{}/token", kServiceAccount)};
    } else {
        return fail(
            Errc::invalid_argument,
            "outside a pod, --kubernetes-cluster needs --kubernetes-api with the address of `kubectl proxy`");
    }
    return result;
}

Result<console::Options> console_options(const Options& options) {
    console::Options result{
        .name = options.text_or("name", options.text_or("kubernetes-cluster", "")),
        .bootstrap = TRY(parse_bootstrap(*options.text("bootstrap-server"))),
        .command_config = options.text_or("command-config", ""),
        .access = {.hosts = options.all("allowed-host"),
                   .allows_changes = options.has("allow-changes")}};
    const Config properties =
        TRY(client_properties(ClientKind::admin, {.file = result.command_config}));
    result.kafka = TRY(cluster_options(properties));
    if (result.kafka.connection.client_id == kafka::ClientOptions().client_id) {
        result.kafka.connection.client_id = "millrace-console";
    }
    result.registry = TRY(registry_of(options, properties));
    if (const auto servers = options.text("zookeeper")) {
        result.zookeeper = {.servers = TRY(zk::ConnectString::parse(*servers))};
    }
    if (options.has("kubernetes-cluster")) {
        result.kubernetes = TRY(operator_options(options));
    }
    if (const auto file = options.text("login-file")) {
        result.access.logins = TRY(parse_input_file(*file, console::parse_logins));
    } else {
        result.access.token = make_console_token();
    }
    return result;
}

Result<std::shared_ptr<const tls::Context>> load_certificate(const Options& options) {
    const std::string key = TRY(read_text_file(*options.text("tls-key")));
    const std::string chain = TRY(read_text_file(*options.text("tls-certificate")));
    return tls::Context::load(*runtime::make_posix_file_system(),
                              {.key_store = {.text = key + "\n" + chain}});
}

// Serves until a signal comes. A renewed certificate is taken over once both of its files fit.
void run_until_interrupted(EventRunner& runner, const Options& options,
                           tls::ReloadingContext* certificate) {
    const Duration pause = certificate != nullptr ? kCertificatePause : EventRunner::kForever;
    while (!runner.run_until([&runner] { return runner.interrupted() != 0; }, pause)) {
        if (certificate == nullptr) {
            continue;
        }
        const auto next = load_certificate(options);
        if (next && (*next)->settings() != certificate->current()->settings()) {
            certificate->replace(*next);
        }
    }
}

Status serve_console(const Options& options, console::Options settings, std::uint16_t port) {
    EventRunner runner;
    runner.take_signals();
    enable_console_log();
    std::unique_ptr<zk::ClientSecurity> security;
    if (settings.zookeeper) {
        ZkSecurity sources = ZkSecurity::of_kafka_script();
        if (const auto file = options.text("zk-tls-config-file")) {
            TRY(sources.add_kafka_file(*file));
        }
        security = TRY(sources.load(runner));
        settings.zookeeper->login = security->login();
    }
    std::shared_ptr<tls::ReloadingContext> certificate;
    std::unique_ptr<runtime::Network> tls;
    if (options.has("tls-certificate")) {
        certificate =
            std::make_shared<tls::ReloadingContext>("console", TRY(load_certificate(options)));
        tls = tls::make_network(runner.loop(), runner.network(), certificate);
    }
    const std::string listen = options.text_or("listen", kConsoleHost);
    const std::string host(listen == "localhost" ? kConsoleHost : trim_text(listen, "[]"));
    const std::string shown = !settings.access.hosts.empty() && !is_loopback_host(host)
                                  ? settings.access.hosts[0]
                              : is_wildcard_host(host) ? std::string(kConsoleHost)
                                                       : host;
    const std::string fragment =
        settings.access.token.empty() ? "" : "#token=" + settings.access.token;
    settings.access.hosts.push_back(shown);
    runtime::Network& plain = runner.network();
    const auto server = console::make_console(
        runner.loop(), {tls ? *tls : plain, plain, security ? security->network() : plain, plain},
        std::move(settings));
    const auto local = TRY(listen_for_browsers(*server, {host, port}, "--port"));
    print_flushed("Console: {}://{}/{}\n", tls ? "https" : "http", host_and_port(shown, local.port),
                  fragment);
    run_until_interrupted(runner, options, certificate.get());
    return {};
}

}  // namespace

Result<int> web_console(const Invocation& invocation) {
    const auto options = read_options(kConsoleUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto port = options->number("port", 0, UINT16_MAX);
    if (const std::string misuse = port ? console_misuse(*options) : port.error().message;
        !misuse.empty()) {
        return usage_error(invocation, misuse);
    }
    auto settings = console_options(*options);
    if (!settings) {
        return usage_error(invocation, settings.error().message);
    }
    TRY(serve_console(*options, std::move(*settings),
                      static_cast<std::uint16_t>(port->value_or(0))));
    return exit_ok;
}

}  // namespace millrace::cli
