#include "cli/frame/connection_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "lib/kafka/handshake.h"
#include "lib/kafka/metadata.h"

namespace millrace::cli {
namespace {

constexpr Duration kStartDelay = 1s;
constexpr Duration kProbeTime = 1s;
constexpr Duration kConnectTime = 5s;
constexpr kafka::VersionRange kMetadataVersions{4,
                                                kafka::kDefaultMaxVersion<kafka::MetadataRequest>};
constexpr kafka::VersionRange kFirstVersion{0, 0};

// A broker answers ApiVersions before a login.
kafka::ClientOptions probe_options(kafka::ClientOptions options) {
    options.negotiate = false;
    options.login = nullptr;
    options.request_timeout = kProbeTime;
    return options;
}

bool is_answer_of_zookeeper(std::string_view text) {
    return text.starts_with("Zookeeper version") || text.starts_with("This ZooKeeper") ||
           text.starts_with("srvr is not executed");
}

}  // namespace

ConnectionCheck::ConnectionCheck(EventRunner& runner, std::vector<runtime::Endpoint> bootstrap,
                                 kafka::ClientOptions options)
    : x_runner(runner), x_options(std::move(options)), x_addresses(std::move(bootstrap)) {
    x_options.connect_timeout = std::min(x_options.connect_timeout, kConnectTime);
    schedule(&ConnectionCheck::ask_metadata, kStartDelay);
}

ConnectionCheck::~ConnectionCheck() {
    x_runner.loop().cancel(x_timer);
}

void ConnectionCheck::schedule(void (ConnectionCheck::*step)(), Duration delay) {
    x_runner.loop().cancel(x_timer);
    x_timer = x_runner.loop().run_after(delay, [this, step] {
        x_client.reset();
        x_query.reset();
        if (step != nullptr) {
            (this->*step)();
        }
    });
}

void ConnectionCheck::ask_metadata() {
    kafka::MetadataRequest request;
    request.topics.emplace();
    x_client =
        std::make_unique<kafka::Client>(x_runner.loop(), x_runner.network(), address(), x_options);
    x_client->send<kafka::MetadataRequest>(
        std::move(request), kMetadataVersions,
        [this](const Result<kafka::MetadataResponse>& response) {
            if (!response) {
                x_error = response.error();
                schedule(&ConnectionCheck::ask_versions);
                return;
            }
            std::vector<runtime::Endpoint> advertised;
            for (const auto& broker : response->brokers) {
                advertised.push_back({broker.host, static_cast<std::uint16_t>(broker.port)});
            }
            check_advertised(std::move(advertised));
        });
}

void ConnectionCheck::check_advertised(std::vector<runtime::Endpoint> advertised) {
    if (x_are_advertised || advertised.empty() || std::ranges::count(advertised, address()) > 0) {
        schedule(nullptr);
        return;
    }
    x_addresses = std::move(advertised);
    x_are_advertised = true;
    x_findings.clear();
    schedule(&ConnectionCheck::ask_metadata);
}

void ConnectionCheck::ask_versions() {
    x_client = std::make_unique<kafka::Client>(x_runner.loop(), x_runner.network(), address(),
                                               probe_options(x_options));
    x_client->send<kafka::ApiVersionsRequest>(
        {}, kFirstVersion, [this](const Result<kafka::ApiVersionsResponse>& response) {
            if (!response) {
                schedule(&ConnectionCheck::ask_zookeeper);
            } else if (x_options.login == nullptr && x_error.code == Errc::connection_lost) {
                add_finding(fmt::format(
                    "{}. The listener may want a login: set security.protocol={}, sasl.mechanism "
                    "and sasl.jaas.config in the client's properties",
                    x_error.message, x_options.tls ? "SASL_SSL" : "SASL_PLAINTEXT"));
            } else {
                add_finding(x_error.message);
            }
        });
}

void ConnectionCheck::ask_zookeeper() {
    x_query = std::make_unique<zk::FourLetterQuery>(
        x_runner.network(), address(), "srvr", [this](const Result<std::string>& answer) {
            if (answer && is_answer_of_zookeeper(*answer)) {
                add_finding(
                    "this is ZooKeeper (a coordinator), not a broker. Use the address of a broker, "
                    "usually port 9092");
            } else if (x_query->was_connected()) {
                add_finding(fmt::format(
                    "{}. The listener may {}: check security.protocol in the client's properties",
                    x_error.message,
                    x_options.tls ? "not use TLS, or want a certificate" : "want TLS"));
            } else {
                add_finding(x_error.message);
            }
        });
    // A server that does not know the word may wait for more bytes.
    x_timer = x_runner.loop().run_after(kProbeTime, [this] {
        x_query.reset();
        add_finding(x_error.message);
    });
}

void ConnectionCheck::add_finding(std::string_view cause) {
    x_findings.push_back(fmt::format(
        "No answer from {} yet: {}.{}\n", address().to_string(), cause,
        x_are_advertised ? " A broker advertises this address; check its advertised.listeners."
                         : ""));
    if (x_findings.size() < x_addresses.size()) {
        schedule(&ConnectionCheck::ask_metadata);
        return;
    }
    fmt::print(stderr, "{}", fmt::join(x_findings, ""));
    x_runner.when_slow("");
    schedule(nullptr);
}

bool is_kafka_broker(EventRunner& runner, const runtime::Endpoint& address) {
    kafka::Client client(runner.loop(), runner.network(), address, probe_options({}));
    return runner
        .await<Result<kafka::ApiVersionsResponse>>([&client](auto then) {
            client.send<kafka::ApiVersionsRequest>({}, kFirstVersion, std::move(then));
        })
        .has_value();
}

}  // namespace millrace::cli
