#include "lib/sasl/oidc.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/backoff.h"
#include "lib/base/base64.h"
#include "lib/base/java_values.h"
#include "lib/base/json_path.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/runtime/worker_threads.h"
#include "lib/sasl/jwt.h"
#include "lib/sasl/text.h"
#include "lib/tls/https.h"
#include "lib/tls/trust_store.h"

namespace millrace::sasl {
namespace {

constexpr std::size_t kDocumentBytesMax = 1 << 20;
constexpr std::size_t kLoginsWaitingMax = 1024;
// Anybody can name an unknown key, so that makes the keys be read no more often than this.
constexpr Duration kEarlyRefreshPause = 10s;

// Reads what lies at a URL, one request at a time, and keeps the timer of the next.
class Provider {
 public:
    using Callback = std::function<void(Result<std::string>)>;

    Provider(runtime::Loop& loop, runtime::Network& network, runtime::FileSystem& files)
        : x_loop(loop), x_network(network), x_files(files) {}
    ~Provider() { x_loop.cancel(x_timer); }
    Provider(const Provider&) = delete;
    Provider& operator=(const Provider&) = delete;

    Status open(const ProviderEndpoint& endpoint) {
        const std::string& url = endpoint.url;
        if (url.starts_with("file:")) {
            x_path = decoded(url.substr(url.starts_with("file://") ? 7 : 5));
            return {};
        }
        if (!url.starts_with("http://") && !url.starts_with("https://")) {
            return fail(Errc::invalid_argument,
                        fmt::format("'{}' is no URL with http://, https:// or file:", url));
        }
        const std::size_t end = std::min(url.find_first_of("/?", url.find("//") + 2), url.size());
        const auto target = split_text(std::string_view(url).substr(end), '?', 2);
        x_path = target[0].empty() ? "/" : decoded(target[0]);
        for (const std::string& pair : words_of(target.size() > 1 ? target[1] : "", "&")) {
            const auto sides = split_text(pair, '=', 2);
            x_query[decoded(sides[0])] = sides.size() > 1 ? decoded(sides[1]) : "";
        }
        x_options = {.base_url = url.substr(0, end),
                     .pool = {.connect_timeout = endpoint.connect_timeout},
                     .silence_max = endpoint.read_timeout,
                     .response_bytes_max = kDocumentBytesMax};
        if (endpoint.is_pem_file) {
            x_trust_store.path = endpoint.trust_store.path;
        } else if (url.starts_with("https://") && !endpoint.trust_store.empty()) {
            x_trust_store.text = TRY(tls::read_trusted_as_pem(x_files, endpoint.trust_store));
        }
        return {};
    }

    bool is_file() const { return x_options.base_url.empty(); }

    // For a file, `then` runs inside the call. A refusal (4xx) is invalid_argument.
    void ask(runtime::HttpRequest request, Callback then) {
        if (is_file()) {
            const Result<Bytes> bytes = [this] {
                // The file is small and not in a log directory, so the loop may read it.
                const runtime::LoopMonitor::Scope may_block(nullptr);
                return x_files.read_file(x_path, kDocumentBytesMax);
            }();
            then(bytes ? Result<std::string>(to_text(*bytes)) : fail(bytes.error()));
            return;
        }
        request.path = x_path;
        request.query = x_query;
        request.headers["accept"] = "application/json";
        auto send = x_life.guard([this, request = std::move(request), then = std::move(then)](
                                     const Result<runtime::UrlClientOptions>& options) {
            if (!options) {
                then(fail(Errc::invalid_argument, options.error().message));
                return;
            }
            x_http.emplace(x_loop, x_network, *options);
            x_http->request(request, [then](Result<runtime::HttpResponse> response) {
                then(body_of(std::move(response)));
            });
        });
        x_reader.submit([this, send = std::move(send)]() mutable {
            x_loop.post(
                [send = std::move(send), options = read_options()]() mutable { send(options); });
        });
    }

    // Replaces what was planned before.
    void plan(Duration delay, runtime::Task task) {
        x_loop.cancel(x_timer);
        x_timer = x_loop.run_after(delay, std::move(task));
    }

 private:
    // Runs on the reader's thread. Requests are rare, so the authorities are read anew for each.
    Result<runtime::UrlClientOptions> read_options() const {
        runtime::UrlClientOptions options = x_options;
        if (options.base_url.starts_with("https://")) {
            tls::Settings settings;
            if (!x_trust_store.empty()) {
                settings.trust_store.text = TRY(tls::read_trusted_as_pem(x_files, x_trust_store));
            }
            options.tls = tls::https_layer(std::move(settings));
        }
        return options;
    }

    static std::string decoded(std::string_view text) {
        return runtime::percent_decode(text).value_or(std::string(text));
    }

    static Result<std::string> body_of(Result<runtime::HttpResponse> answer) {
        runtime::HttpResponse response = TRY(std::move(answer));
        if (response.ok()) {
            return std::move(response.body);
        }
        const auto details = parse_json_object(response.body);
        const bool is_refusal = response.status / 100 == 4 && response.status != 429;
        return fail(is_refusal ? Errc::invalid_argument : Errc::connection_lost,
                    fmt::format("HTTP status {}{}", response.status,
                                details ? " " + shown(text_at(*details, {"error"})) : ""));
    }

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    runtime::FileSystem& x_files;
    std::string x_path;
    std::map<std::string, std::string> x_query;
    runtime::UrlClientOptions x_options;
    tls::Store x_trust_store;
    std::optional<runtime::UrlClient> x_http;
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
    runtime::WorkerThreads x_reader{1, 1};  // the last member, because its thread uses the others
};

class OidcLogin final : public Login {
 public:
    OidcLogin(runtime::Loop& loop, runtime::Network& network, runtime::FileSystem& files,
              TokenRequest request)
        : x_loop(loop), x_provider(loop, network, files), x_request(std::move(request)) {}

    Status open() {
        TRY(x_provider.open(x_request.endpoint));
        if (!x_provider.is_file() &&
            (x_request.client_id.empty() || x_request.client_secret.empty())) {
            return fail(Errc::invalid_argument,
                        "the JAAS entry for a token endpoint needs clientId and clientSecret");
        }
        return {};
    }

    std::string_view mechanism() const override { return "OAUTHBEARER"; }

    void begin(const std::string&, Callback then) override {
        if (x_loop.wall_now() < x_refresh_at) {
            then(make_bearer_exchange(x_token, x_request.extensions));
        } else if (x_waiting.size() >= kLoginsWaitingMax) {
            then(fail(Errc::busy, "too many logins wait for the token endpoint"));
        } else if (x_waiting.push_back(std::move(then)); x_waiting.size() == 1) {
            x_backoff = {std::max<Duration>(x_request.endpoint.backoff, 1ms), Duration::max()};
            ask(0s);
        }
    }

 private:
    runtime::HttpRequest token_request() const {
        const auto encoded = [this](const std::string& text) {
            return x_request.encodes_header ? runtime::percent_encode(text) : text;
        };
        runtime::HttpRequest request;
        request.method = "POST";
        request.headers["authorization"] = "Basic " + to_base64(encoded(x_request.client_id) + ":" +
                                                                encoded(x_request.client_secret));
        request.headers["content-type"] = "application/x-www-form-urlencoded";
        request.body = "grant_type=client_credentials";
        if (!x_request.scope.empty()) {
            request.body += "&scope=" + runtime::percent_encode(x_request.scope);
        }
        return request;
    }

    void ask(Duration paused) {
        x_provider.ask(token_request(), [this, paused](Result<std::string> answer) {
            const Duration pause = x_backoff.failed();
            if (!answer && answer.error().code != Errc::invalid_argument && !x_provider.is_file() &&
                paused + pause <= x_request.endpoint.backoff_max) {
                x_provider.plan(pause, [this, pause, paused] { ask(paused + pause); });
                return;
            }
            finish(take_token(std::move(answer)));
        });
    }

    Status take_token(Result<std::string> answer) {
        std::string token(java::trim(TRY(std::move(answer))));
        if (!x_provider.is_file()) {
            const auto object = parse_json_object(token);
            token = object ? text_at(*object, {"access_token"}) : "";
        }
        const JwtEnvelope envelope = TRY(JwtEnvelope::parse(token));
        const std::optional<WallTime> expiry = TRY(Jwt::open(envelope)).time("exp");
        if (!expiry) {
            return fail(Errc::malformed, "the token lacks the claim exp");
        }
        const std::int64_t now = x_loop.wall_now().millis;
        const auto lifetime = static_cast<double>(expiry->millis - now);
        x_token = std::move(token);
        x_expiry = *expiry;
        x_refresh_at = {now + static_cast<std::int64_t>(lifetime * x_request.refresh_factor)};
        return {};
    }

    // A token that has not expired serves while the provider fails.
    void finish(const Status& taken) {
        const bool has_token = taken || x_loop.wall_now() < x_expiry;
        const std::weak_ptr alive = x_alive;
        for (Callback& then : std::exchange(x_waiting, {})) {
            if (alive.expired()) {
                return;
            }
            if (has_token) {
                then(make_bearer_exchange(x_token, x_request.extensions));
            } else {
                then(fail(taken.error().code,
                          fmt::format("no token from {}: {}", x_request.endpoint.url,
                                      taken.error().message)));
            }
        }
    }

    runtime::Loop& x_loop;
    Provider x_provider;
    TokenRequest x_request;
    Backoff x_backoff;
    std::string x_token;
    WallTime x_refresh_at;
    WallTime x_expiry;
    std::vector<Callback> x_waiting;
    std::shared_ptr<int> x_alive = std::make_shared<int>(0);
};

class OidcValidator {
 public:
    OidcValidator(runtime::Loop& loop, runtime::Network& network, runtime::FileSystem& files,
                  TokenRules rules)
        : x_loop(loop), x_provider(loop, network, files), x_rules(std::move(rules)) {}

    Status open() {
        TRY(x_provider.open(x_rules.keys));
        const Duration longest = std::max<Duration>(x_rules.keys.backoff_max, 10ms);
        x_backoff = {std::clamp<Duration>(x_rules.keys.backoff, 10ms, longest), longest};
        refresh();
        if (x_provider.is_file() && !x_keys) {
            return fail(x_keys.error());
        }
        return {};
    }

    Result<Identity> validate(std::string_view compact, WallTime now) {
        const JwtEnvelope envelope = TRY(JwtEnvelope::parse(compact));
        if (!x_keys) {
            return fail(x_keys.error());
        }
        Status verified = x_keys->verify(envelope);
        if (!verified && verified.error().code == Errc::not_found && !x_is_asking &&
            x_loop.now() >= x_early_refresh_from) {
            x_early_refresh_from = x_loop.now() + kEarlyRefreshPause;
            x_backoff.reset();
            refresh();
            verified = x_keys->verify(envelope);  // a file has been read by now
        }
        TRY(std::move(verified));
        const Jwt token = TRY(Jwt::open(envelope));
        TRY(check_parties(token));
        return identity_of(token, x_rules.subject_claim, now, to_millis(x_rules.clock_skew));
    }

 private:
    Status check_parties(const Jwt& token) const {
        if (!x_rules.issuer.empty() && token.text("iss") != x_rules.issuer) {
            return fail(Errc::invalid_argument,
                        fmt::format("the token's issuer {} is not sasl.oauthbearer.expected.issuer",
                                    shown(token.text("iss"))));
        }
        const std::vector<std::string> named = token.texts("aud");
        if ((token.has("aud") || !x_rules.audiences.empty()) &&
            std::ranges::find_first_of(named, x_rules.audiences) == named.end()) {
            return fail(
                Errc::invalid_argument,
                fmt::format("the token's audience {} is not in sasl.oauthbearer.expected.audience",
                            shown(fmt::format("{}", fmt::join(named, ",")))));
        }
        return {};
    }

    void refresh() {
        if (std::exchange(x_is_asking, true)) {
            return;
        }
        x_provider.ask({}, [this](Result<std::string> document) {
            x_is_asking = false;
            Result<KeySet> keys = document ? KeySet::parse(*document) : fail(document.error());
            if (keys) {
                x_keys = std::move(keys);
                x_backoff.succeeded();
                x_provider.plan(x_rules.refresh_interval, [this] { refresh(); });
                return;
            }
            const std::string why =
                fmt::format("no keys from {}: {}", x_rules.keys.url, keys.error().message);
            if (x_keys || !x_provider.is_file()) {  // otherwise open() fails
                log_warning("sasl", "{}; tokens are {} until it is read", why,
                            x_keys ? "checked with the keys read before" : "refused");
            }
            if (!x_keys) {
                x_keys = fail(keys.error().code, why);
            }
            x_provider.plan(x_backoff.failed(), [this] { refresh(); });
        });
    }

    runtime::Loop& x_loop;
    Provider x_provider;
    TokenRules x_rules;
    Result<KeySet> x_keys = fail(Errc::busy, "the provider's keys have not been read yet");
    Backoff x_backoff;
    bool x_is_asking = false;
    Instant x_early_refresh_from;
};

}  // namespace

Result<std::unique_ptr<Login>> make_oidc_login(runtime::Loop& loop, runtime::Network& network,
                                               runtime::FileSystem& files, TokenRequest request) {
    auto login = std::make_unique<OidcLogin>(loop, network, files, std::move(request));
    TRY(login->open());
    return login;
}

Result<TokenValidator> make_oidc_validator(runtime::Loop& loop, runtime::Network& network,
                                           runtime::FileSystem& files, TokenRules rules) {
    auto validator = std::make_shared<OidcValidator>(loop, network, files, std::move(rules));
    TRY(validator->open());
    return [validator](std::string_view token, WallTime now) {
        return validator->validate(token, now);
    };
}

}  // namespace millrace::sasl
