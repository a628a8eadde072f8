#include "lib/object_store/credential_source.h"

#include "lib/base/base64.h"
#include "lib/base/limited_log.h"
#include "lib/base/saved_text.h"
#include "lib/object_store/credentials_file.h"

namespace millrace::object_store {
namespace {

constexpr std::uint64_t kCredentialsBytesMax = 1 << 20;
constexpr Duration kFileReadPeriod = 30s;
constexpr Duration kRestAfterFetch = 1s;
// Longer than a service may take to accept a connection and to answer.
constexpr Duration kFetchWaitMax = 25s;
constexpr Duration kRenewalAfterFailure = 10s;
// The keys of a file are used for as long as no newer ones can be read.
constexpr Duration kFileKeysLife = std::chrono::years(10);

}  // namespace

CredentialSource::CredentialSource(runtime::Runtime runtime, runtime::Network& network,
                                   runtime::ThreadGroup group, CredentialOrigin origin)
    : x_runtime(runtime), x_group(group), x_origin(std::move(origin)) {
    if (const auto* const service = std::get_if<TokenService>(&x_origin)) {
        x_service = std::make_unique<runtime::ConnectionPool>(
            runtime.loop, network, service->server.address,
            runtime::PoolLimits{.has_many_servers = true});
    }
}

Result<Credentials> CredentialSource::present() const {
    if (const auto* const fixed = std::get_if<Credentials>(&x_origin)) {
        return *fixed;
    }
    if (x_runtime.loop.now() < x_valid_until) {
        return x_credentials;
    }
    return fail(x_error);
}

void CredentialSource::get(Done done) {
    Result<Credentials> credentials = present();
    if (!credentials) {
        renew(std::move(done));
        return;
    }
    if (x_runtime.loop.now() >= x_renew_at) {
        fetch();
    }
    done(std::move(credentials));
}

void CredentialSource::renew(Done done) {
    fetch();
    if (x_is_fetching) {
        if (x_waiting.empty()) {
            x_patience = x_runtime.loop.run_after(kFetchWaitMax, x_life.guard([this] {
                x_error = {Errc::timed_out,
                           fmt::format("the credentials were not read within {} s; check the mount "
                                       "of their file, or their server",
                                       kFetchWaitMax / 1s)};
                answer_waiting();
            }));
        }
        x_waiting.push_back(std::move(done));
    } else {
        done(present());
    }
}

void CredentialSource::fetch() {
    if (x_is_fetching || x_runtime.loop.now() < x_resting_until ||
        std::holds_alternative<Credentials>(x_origin)) {
        return;
    }
    x_is_fetching = true;
    if (const auto* const file = std::get_if<CredentialsFile>(&x_origin)) {
        read_text(file->path, "millrace.bucket.credentials.file", [this, file](const auto& text) {
            const Result<Credentials> read = with_context(
                "the credentials file " + file->path, read_credentials_file(text, file->profile));
            if (read) {
                succeed(*read, kFileReadPeriod, kFileKeysLife);
            } else {
                give_up(read.error());
            }
        });
    } else if (const auto* const service = std::get_if<TokenService>(&x_origin)) {
        read_secret(service->token, [this, service](const std::string& token) {
            ask_service(std::make_shared<TokenExchange>(*service, token));
        });
    } else {
        read_secret(std::get<SecretFile>(x_origin), [this](const std::string& secret) {
            succeed({.secret_access_key = secret}, kFileReadPeriod, kFileKeysLife);
        });
    }
}

void CredentialSource::read_text(const std::string& path, std::string_view setting, WithText then) {
    const auto bytes = std::make_shared<Result<Bytes>>();
    auto read = [bytes, path, &files = x_runtime.files] {
        *bytes = files.read_file(path, kCredentialsBytesMax);
    };
    auto done = [this, bytes, setting, then = std::move(then)]() mutable {
        if (*bytes) {
            then(to_text(**bytes));
        } else {
            give_up({Errc::invalid_argument,
                     fmt::format("{}; check {}", bytes->error().message, setting)});
        }
    };
    x_runtime.disk.submit_to(x_group, std::move(read), x_life.guard(std::move(done)));
}

void CredentialSource::read_secret(const SecretFile& file, WithText then) {
    if (file.path.empty()) {
        then("");
        return;
    }
    auto check = [this, &file, then = std::move(then)](const std::string& text) mutable {
        const std::string secret = decode_saved_value(text).value_or("");
        if (secret.empty() || (file.is_base64 && !from_base64(secret))) {
            give_up({Errc::invalid_argument,
                     fmt::format("{} has no {} in its first line; check {}", file.path,
                                 file.is_base64 ? "key in base64" : "text", file.setting)});
        } else {
            then(secret);
        }
    };
    read_text(file.path, file.setting, std::move(check));
}

void CredentialSource::ask_service(const std::shared_ptr<TokenExchange>& exchange) {
    auto done = [this, exchange](const Result<runtime::ReceivedResponse>& answer) {
        const auto read = exchange->read(answer, x_runtime.loop.wall_now());
        if (!read) {
            give_up(read.error());
        } else if (const std::optional<Grant>& grant = *read) {
            succeed(grant->credentials, grant->life / 2, grant->life);
        } else {
            ask_service(exchange);
        }
    };
    x_service->send({.request = exchange->request(),
                     .is_repeatable = true,
                     .start_by = x_runtime.loop.now() + runtime::kHttpSilenceMax,
                     .done = std::move(done)});
}

void CredentialSource::succeed(const Credentials& credentials, Duration renew_after,
                               Duration valid_for) {
    x_credentials = credentials;
    x_renew_at = x_runtime.loop.now() + renew_after;
    x_valid_until = x_runtime.loop.now() + valid_for;
    end_fetch();
}

void CredentialSource::give_up(const Error& error) {
    x_error = error;
    x_renew_at = x_runtime.loop.now() + kRenewalAfterFailure;
    if (present()) {
        log_limited(LogLevel::warning, "bucket", x_runtime.loop.now(),
                    "the credentials were not renewed, so the earlier ones stay in use: {}",
                    error.message);
    }
    end_fetch();
}

void CredentialSource::end_fetch() {
    x_is_fetching = false;
    x_resting_until = x_runtime.loop.now() + kRestAfterFetch;
    answer_waiting();
}

void CredentialSource::answer_waiting() {
    x_runtime.loop.cancel(x_patience);
    for (Done& done : std::exchange(x_waiting, {})) {
        done(present());
    }
}

}  // namespace millrace::object_store
