#include "lib/object_store/store_client.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/backoff.h"
#include "lib/object_store/keys.h"

namespace millrace::object_store {
namespace {

constexpr std::size_t kReadConnectionsMax = 32;
constexpr std::size_t kWriteConnectionsMax = 16;
// A server that refuses a larger body may reset the connection before its answer was read.
constexpr std::size_t kUnaskedBodyMax = 64UZ * 1024;
constexpr const char* kAzureVersion = "2023-11-03";

std::string_view role_for(Service service) {
    if (service == Service::s3) {
        return "";
    }
    return service == Service::azure ? "Storage Blob Data Contributor" : "Storage Object Admin";
}

}  // namespace

struct StoreClient::Call {
    StoreRequest request;
    Done done;
    Instant started;
    StoreOutcome outcome;
    Credentials credentials;  // of the last attempt
    Backoff backoff{50ms, 4s};
    bool has_renewed = false;
    bool asks_first = false;
};

StoreClient::StoreClient(runtime::Runtime runtime, Routes routes,
                         const HttpConfiguration& configuration, Observer& observer)
    : x_loop(runtime.loop),
      x_configuration(configuration),
      x_observer(observer),
      x_routes(std::move(routes)),
      x_credentials(runtime, *x_routes.to_credentials, runtime.disk.new_group("bucket-keys", 1),
                    configuration.credentials),
      x_reads{{x_loop,
               *x_routes.to_store,
               configuration.server.address,
               {.connections_max = kReadConnectionsMax, .has_many_servers = true}}},
      x_writes{{x_loop,
                *x_routes.to_store,
                configuration.server.address,
                {.connections_max = kWriteConnectionsMax, .has_many_servers = true}}} {}

StoreClient::Lane& StoreClient::lane_of(const Call& call) {
    return call.request.is_read ? x_reads : x_writes;
}

void StoreClient::call(StoreRequest request, Done done) {
    const auto call = std::make_shared<Call>(std::move(request), std::move(done), x_loop.now());
    if (++lane_of(*call).calls > kCallsMax) {
        call->outcome.refusal =
            Refusal{{Errc::busy, fmt::format("{} requests already wait for the store", kCallsMax)}};
        finish(call);
    } else {
        attempt(call);
    }
}

void StoreClient::attempt(const CallPointer& call) {
    call->outcome.attempts += 1;
    call->outcome.answer = {};
    x_credentials.get([this, call](const Result<Credentials>& credentials) {
        if (credentials) {
            send(call, *credentials);
            return;
        }
        const bool is_final = credentials.error().code == Errc::invalid_argument;
        conclude(call, Refusal{credentials.error(), is_final ? Cause::other : Cause::transient});
    });
}

runtime::HttpRequest StoreClient::authorized(const StoreRequest& request,
                                             const Credentials& credentials) const {
    runtime::HttpRequest http{request.method, "/" + request.key, request.query, request.headers,
                              ""};
    if (x_configuration.is_path_style) {
        http.path = x_configuration.root + "/" + x_configuration.bucket +
                    (request.key.empty() ? "" : http.path);
    }
    http.headers["host"] = x_configuration.server.host();
    if (x_configuration.service == Service::azure) {
        http.headers["x-ms-version"] = kAzureVersion;
        http.headers["x-ms-date"] = write_http_time(x_loop.wall_now());
    }
    if (!credentials.bearer_token.empty()) {
        http.headers["authorization"] = "Bearer " + credentials.bearer_token;
    } else if (x_configuration.service == Service::azure) {
        sign_with_shared_key(http, request.body.size(), x_configuration.account,
                             credentials.secret_access_key);
    } else {
        sign(http, credentials, x_configuration.region, x_loop.wall_now());
    }
    // The path goes as it was signed. The headers that the pool adds are not signed.
    http.headers[":path"] = runtime::percent_encode(http.path, "/");
    return http;
}

void StoreClient::send(const CallPointer& call, const Credentials& credentials) {
    const StoreRequest& request = call->request;
    call->credentials = credentials;
    auto done = [this, call, sent = x_loop.now()](Result<runtime::ReceivedResponse> answer) {
        if (answer) {
            x_observer.hear(*answer, sent);
            call->outcome.answer = std::move(*answer);
            conclude(call, judge(*call, call->outcome.answer));
        } else {
            call->asks_first = call->request.body.size() > kUnaskedBodyMax;
            conclude(call, refusal_of(answer.error(),
                                      x_configuration.proxy
                                          ? "millrace.bucket.proxy, millrace.bucket.endpoint"
                                          : "millrace.bucket.endpoint"));
        }
    };
    lane_of(*call).pool.send({.request = authorized(request, credentials),
                              .body = request.body,
                              .asks_first = call->asks_first,
                              .answer_bytes_max = request.answer_bytes_max,
                              .silence_max = request.silence_max,
                              .start_by = call->started + x_configuration.retry_time,
                              .done = std::move(done)});
}

std::optional<Refusal> StoreClient::judge(const Call& call,
                                          const runtime::ReceivedResponse& answer) const {
    const auto& read_document = call.request.read_document;
    if (!answer.is_success() || (read_document && read_error(answer.text()))) {
        return refusal_of(answer, {call.request.right,
                                   x_configuration.region,
                                   x_loop.wall_now(),
                                   {call.credentials.secret_access_key,
                                    call.credentials.session_token, call.credentials.bearer_token},
                                   role_for(x_configuration.service)});
    }
    if (!read_document) {
        return std::nullopt;
    }
    if (answer.is_too_large) {
        return Refusal{
            {Errc::too_large, fmt::format("the answer has more than {} bytes; check that "
                                          "millrace.bucket.endpoint is an object store",
                                          call.request.answer_bytes_max)}};
    }
    if (const Status read = read_document(answer); !read) {
        return Refusal{
            {read.error().code,
             read.error().message + "; check that millrace.bucket.endpoint is an object store"},
            Cause::transient};
    }
    return std::nullopt;
}

void StoreClient::conclude(const CallPointer& call, std::optional<Refusal> refusal) {
    StoreOutcome& outcome = call->outcome;
    outcome.refusal = std::move(refusal);
    if (call->request.is_optional) {
        finish(call);
        return;
    }
    if (outcome.has_cause(Cause::credentials) && !std::exchange(call->has_renewed, true)) {
        x_credentials.renew([this, call](const Result<Credentials>& credentials) {
            if (credentials && *credentials != call->credentials) {
                attempt(call);
            } else {
                finish(call);
            }
        });
        return;
    }
    if (!outcome.has_cause(Cause::transient) &&
        (!outcome.has_cause(Cause::checksum) || call->request.has_wrong_checksum)) {
        finish(call);
        return;
    }
    const Duration wait = with_jitter(call->backoff.failed(), x_loop.random());
    const Duration spent = x_loop.now() - call->started;
    if (spent + wait < x_configuration.retry_time) {
        x_loop.run_after(wait, x_life.guard([this, call] { attempt(call); }));
        return;
    }
    outcome.refusal->error.message +=
        fmt::format(" (attempt {}, after {} s)", outcome.attempts, spent / 1s);
    finish(call);
}

void StoreClient::finish(const CallPointer& call) {
    lane_of(*call).calls -= 1;
    call->request.body = {};
    x_loop.post(x_life.guard([call] { call->done(call->outcome); }));
}

}  // namespace millrace::object_store
