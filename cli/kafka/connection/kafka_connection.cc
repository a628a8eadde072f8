#include "cli/kafka/connection/kafka_connection.h"

#include <fmt/format.h>

#include "cli/frame/options.h"
#include "cli/frame/profiles.h"
#include "cli/kafka/connection/client_login.h"
#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/kafka/client/metadata_request.h"
#include "lib/kafka/client/ssl_properties.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/version.h"
#include "lib/tls/reloading_context.h"

namespace millrace::cli {
namespace {

// Null when security.protocol has no TLS.
Result<std::shared_ptr<const tls::ReloadingContext>> load_tls(const Config& properties) {
    const std::string& protocol = properties.text("security.protocol");
    if (!java::equals_ignoring_case(protocol, "SSL") &&
        !java::equals_ignoring_case(protocol, "SASL_SSL")) {
        return nullptr;
    }
    const tls::Settings settings = TRY(kafka::read_ssl_properties([&](std::string_view key) {
        return properties.has(key) ? std::optional(properties.text(key)) : std::nullopt;
    }));
    return std::make_shared<const tls::ReloadingContext>(
        "client", TRY(tls::Context::load(*runtime::make_posix_file_system(), settings)));
}

}  // namespace

Result<std::vector<runtime::Endpoint>> parse_bootstrap(std::string_view text) {
    std::vector<runtime::Endpoint> endpoints;
    const std::string plain = half_width(text);
    for (const std::string_view item : split_text(plain, ',')) {
        const std::string_view part = trim_text(item, " ");
        if (part.empty()) {
            continue;
        }
        // "PLAINTEXT://host:port" is taken as "host:port", as by Java's clients.
        const std::size_t mark = part.find("://");
        const std::string_view address = part.substr(mark == std::string_view::npos ? 0 : mark + 3);
        auto endpoint = runtime::Endpoint::parse(with_brackets(address));
        if (!endpoint || endpoint->port == 0) {
            const bool lacks_port =
                !address.contains(':') || address.ends_with(':') || address.ends_with(']');
            return fail(Errc::invalid_argument,
                        fmt::format("Invalid url in bootstrap.servers: {}; {}", part,
                                    lacks_port ? "the port is missing, as in localhost:9092"
                                               : "write host:port, with a port of 1 to 65535"));
        }
        if (endpoint->host.empty()) {
            endpoint->host = "localhost";
        }
        endpoints.push_back(std::move(*endpoint));
    }
    if (endpoints.empty()) {
        return fail(Errc::invalid_argument,
                    "No resolvable bootstrap urls given in bootstrap.servers");
    }
    return endpoints;
}

Status require_listener(EventRunner& runner, const Options& options) {
    const auto servers = TRY(with_context(
        cluster_name(options), parse_bootstrap(options.text_or("bootstrap-server", ""))));
    const auto answers = std::make_shared<std::vector<Status>>();
    for (const runtime::Endpoint& server : servers) {
        runner.network().connect(server, 10s, [answers](const auto& stream) {
            answers->push_back(stream ? Status() : fail(stream.error()));
        });
    }
    const auto may_go_on = [&] {
        return runner.interrupted() != 0 ||
               std::ranges::any_of(*answers, [](const Status& one) { return one.has_value(); });
    };
    runner.run_until([&] { return may_go_on() || answers->size() == servers.size(); });
    if (may_go_on()) {
        return {};
    }
    return fail(Errc::connection_lost,
                fmt::format("no broker answers at {}: {}. {} with -b HOST:PORT or --profile",
                            cluster_name(options), answers->front().error().message,
                            options.cluster_origin() == kDefaultCluster
                                ? "Start one with 'millrace dev', or name a cluster"
                                : "Check that the brokers run, or name another cluster"));
}

Result<kafka::ClusterClientOptions> cluster_options(const Config& properties) {
    const auto millis = [&properties](std::string_view key) {
        return std::chrono::milliseconds(properties.int32(key));
    };
    kafka::ClusterClientOptions options;
    if (properties.has("client.id")) {
        options.connection.client_id = properties.text("client.id");
    }
    options.connection.tls = TRY(load_tls(properties));
    options.connection.login = TRY(client_login(properties));
    options.connection.software_version = runtime::version();
    options.connection.connect_timeout =
        millis_of(properties, "socket.connection.setup.timeout.ms");
    options.connection.request_timeout = millis("request.timeout.ms");
    options.call_timeout = millis("default.api.timeout.ms");
    options.retry_delay_least = millis_of(properties, "retry.backoff.ms");
    options.retry_delay_most = millis_of(properties, "retry.backoff.max.ms");
    return options;
}

Result<kafka::MetadataResponse> fetch_metadata(EventRunner& runner, kafka::ClusterClient& cluster,
                                               const std::vector<std::string>& names) {
    auto request = kafka::metadata_request(names.empty() ? std::nullopt : std::optional(names));
    kafka::ClusterClient::Plan<kafka::MetadataRequest> plan{.versions = kafka::kWithoutCreation};
    // A broker that has not heard from the controller yet knows neither brokers nor partitions. One that is asked on a listener that
    // nobody advertises names partitions.
    plan.error_of = [](const kafka::MetadataResponse& response) {
        const bool is_blank =
            response.brokers.empty() && std::ranges::all_of(response.topics, [](const auto& topic) {
                return topic.partitions.empty();
            });
        return is_blank ? kafka::ErrorCode::leader_not_available : kafka::ErrorCode::none;
    };
    return runner.await<Result<kafka::MetadataResponse>>([&](auto then) {
        cluster.call<kafka::MetadataRequest>(kafka::AnyBroker{}, std::move(request),
                                             std::move(then), std::move(plan));
    });
}

}  // namespace millrace::cli
