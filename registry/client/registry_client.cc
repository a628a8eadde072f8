#include "registry/client/registry_client.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "lib/base/unicode.h"
#include "registry/state/json_text.h"

namespace millrace::registry {
namespace {

constexpr std::string_view kRegistryMediaType = "application/vnd.schemaregistry.v1+json";

Result<std::string> body_of(const RegistryAddress& address, std::string_view target,
                            Result<runtime::HttpResponse> answer) {
    runtime::HttpResponse response = TRY(with_context("the schema registry", std::move(answer)));
    if (response.ok()) {
        return std::move(response.body);
    }
    const int status = response.status;
    const auto details = read_object(response.body);
    const std::string* const message = details ? text_in(*details, "message") : nullptr;
    Error error{.message = fmt::format("the schema registry {}{} answered with status {}",
                                       address.origin, address.path, status),
                .is_denied = status == 401 || status == 403,
                .peer_code = status};
    if (message != nullptr) {
        error.message += ": " + unicode::excerpt(*message, 2000);
    }
    // Any web server answers 404. A registry says what is missing, unless it knows no GUIDs at all.
    const std::int32_t code = details ? number_in(*details, "error_code").value_or(0) : 0;
    if (status == 404 &&
        (code / 100 == 404 || (code == 404 && target.starts_with("/schemas/guids/")))) {
        error.code = Errc::not_found;
    } else if (status == 404) {
        error.message += " (check the host and the path of the URL)";
    } else if (status == 409) {
        error.code = Errc::conflict;
    } else if (status >= 500 || status == 408 || status == 429) {
        error.code = Errc::connection_lost;
    } else if (status == 401) {
        error.message += " (check basic.auth.user.info or bearer.auth.token)";
    } else if (status < 400) {
        error.message += "; redirects are not followed, so give the final URL";
    }
    return fail(std::move(error));
}

class HttpRegistryClient final : public RegistryClient {
 public:
    HttpRegistryClient(runtime::Loop& loop, runtime::Network& network, ClientSettings settings)
        : x_loop(loop), x_settings(std::move(settings)) {
        for (const RegistryAddress& address : x_settings.addresses) {
            runtime::UrlClientOptions options = x_settings.http;
            options.base_url = address.origin;
            options.response_bytes_max = kAnswerBytesMax;
            x_servers.push_back(
                std::make_unique<runtime::UrlClient>(loop, network, std::move(options)));
        }
    }

    const ClientSettings& settings() const override { return x_settings; }

    void get(std::string target, Callback then) override {
        start({.target = std::move(target), .then = std::move(then), .server = x_preferred});
    }
    void post(std::string target, std::string json, Callback then) override {
        start({.method = "POST",
               .target = std::move(target),
               .body = std::move(json),
               .then = std::move(then),
               .server = x_preferred});
    }
    void remove(std::string target, Callback then) override {
        start({.method = "DELETE",
               .target = std::move(target),
               .then = std::move(then),
               .server = x_preferred});
    }

 private:
    struct Attempt {
        std::string_view method = "GET";
        std::string target;
        std::optional<std::string> body;
        Callback then;
        std::size_t server = 0;
        std::size_t failures = 0;
        runtime::TimerId deadline = runtime::TimerId::none;
    };

    void start(Attempt attempt) {
        const RegistryAddress& address = x_settings.addresses[attempt.server];
        runtime::HttpRequest request{.headers = x_settings.headers};
        request.headers[":path"] = address.path + attempt.target;
        request.headers["accept"] = fmt::format("{}, application/json", kRegistryMediaType);
        if (!address.authorization.empty()) {
            request.headers["authorization"] = address.authorization;
        }
        request.method = attempt.method;
        if (attempt.body) {
            request.headers["content-type"] = kRegistryMediaType;
            request.body = *attempt.body;
        }
        const std::uint64_t number = ++x_started;
        // This also covers the wait for a connection of the pool, and an answer that trickles.
        attempt.deadline = x_loop.run_after(
            x_settings.http.pool.connect_timeout + x_settings.http.silence_max,
            x_life.guard([this, number, &address] {
                end(number, fail(Errc::timed_out, address.origin + ": no answer in time"));
            }));
        x_servers[attempt.server]->request(std::move(request),
                                           [this, number](Result<runtime::HttpResponse> answer) {
                                               end(number, std::move(answer));
                                           });
        x_attempts.emplace(number, std::move(attempt));
    }

    void end(std::uint64_t number, Result<runtime::HttpResponse> answer) {
        const auto found = x_attempts.extract(number);
        if (found.empty()) {
            return;
        }
        Attempt& attempt = found.mapped();
        x_loop.cancel(attempt.deadline);
        Result<std::string> body =
            body_of(x_settings.addresses[attempt.server], attempt.target, std::move(answer));
        if (body || !is_outage(body.error())) {
            x_preferred = attempt.server;
            attempt.then(std::move(body));
            return;
        }
        attempt.server = (attempt.server + 1) % x_servers.size();
        if (++attempt.failures % x_servers.size() != 0) {
            start(std::move(attempt));
        } else if (attempt.failures / x_servers.size() <= x_settings.retries &&
                   body.error().code != Errc::timed_out) {
            x_loop.run_after(x_settings.retry_wait,
                             x_life.guard([this, attempt] { start(attempt); }));
        } else {
            attempt.then(std::move(body));
        }
    }

    runtime::Loop& x_loop;
    const ClientSettings x_settings;
    std::vector<std::unique_ptr<runtime::UrlClient>> x_servers;
    std::size_t x_preferred = 0;  // the server that answered last
    std::uint64_t x_started = 0;
    std::map<std::uint64_t, Attempt> x_attempts;  // bounded by the queues of the HTTP clients
    runtime::Life x_life;
};

}  // namespace

bool is_outage(const Error& error) {
    return error.code == Errc::connection_lost || error.code == Errc::timed_out;
}

std::unique_ptr<RegistryClient> make_registry_client(runtime::Loop& loop, runtime::Network& network,
                                                     ClientSettings settings) {
    return std::make_unique<HttpRegistryClient>(loop, network, std::move(settings));
}

}  // namespace millrace::registry
