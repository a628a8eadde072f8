#include "lib/object_store/credential_source.h"

#include <algorithm>

#include "lib/base/limited_log.h"
#include "lib/base/saved_text.h"
#include "lib/object_store/credentials_file.h"
#include "lib/object_store/refusals.h"

namespace millrace::object_store {
namespace {

constexpr std::uint64_t kCredentialsBytesMax = 1 << 20;
constexpr Duration kFileReadPeriod = 30s;
constexpr Duration kRestAfterFetch = 1s;
// Longer than STS may take to accept a connection and to answer.
constexpr Duration kFetchWaitMax = 25s;
constexpr Duration kRenewalAfterFailure = 10s;
// The keys of a file are used for as long as no newer ones can be read.
constexpr Duration kFileKeysLife = std::chrono::years(10);
// The bounds for the life of a role's keys, which a clock that is off would distort.
constexpr std::int64_t kRoleMillisMin = 60'000;
constexpr std::int64_t kRoleMillisMax = 12L * 3'600'000;

}  // namespace

CredentialSource::CredentialSource(runtime::Runtime runtime, runtime::Network& secure,
                                   runtime::ThreadGroup group, const S3Configuration& configuration)
    : x_runtime(runtime), x_group(group), x_origin(configuration.credentials) {
    if (const auto* const identity = std::get_if<WebIdentity>(&x_origin)) {
        x_sts = std::make_unique<runtime::ConnectionPool>(
            runtime.loop, identity->sts.has_tls ? secure : runtime.network, identity->sts.address);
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
                                       "of their file",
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
    if (x_is_fetching || x_runtime.loop.now() < x_resting_until) {
        return;
    }
    if (const auto* const file = std::get_if<CredentialsFile>(&x_origin)) {
        read_text(file->path, "credentials.file", [this, file](const Result<std::string>& text) {
            const Result<Credentials> read =
                text ? with_context("the credentials file " + file->path,
                                    read_credentials_file(*text, file->profile))
                     : fail(text.error());
            if (read) {
                succeed(*read, kFileReadPeriod, kFileKeysLife);
            } else {
                give_up(read.error());
            }
        });
    } else if (const auto* const identity = std::get_if<WebIdentity>(&x_origin)) {
        read_text(identity->token_path, "web.identity.token.file",
                  [this, identity](const Result<std::string>& text) {
                      const std::string token = text ? decode_saved_value(*text).value_or("") : "";
                      if (!text) {
                          give_up(text.error());
                      } else if (token.empty()) {
                          give_up({Errc::invalid_argument,
                                   fmt::format("{} has no web identity token in its first line",
                                               identity->token_path)});
                      } else {
                          assume_role(*identity, token);
                      }
                  });
    }
}

void CredentialSource::read_text(const std::string& path, std::string_view setting,
                                 Store::Done<std::string> then) {
    x_is_fetching = true;
    const auto text = std::make_shared<Result<std::string>>();
    x_runtime.disk.submit_to(
        x_group,
        [text, path, setting, &files = x_runtime.files] {
            const Result<Bytes> bytes = files.read_file(path, kCredentialsBytesMax);
            if (bytes) {
                *text = to_text(*bytes);
            } else {
                *text = fail(
                    Errc::invalid_argument,
                    fmt::format("{}; check {}{}", bytes.error().message, kSettingPrefix, setting));
            }
        },
        x_life.guard([text, then = std::move(then)]() mutable { then(std::move(*text)); }));
}

void CredentialSource::assume_role(const WebIdentity& identity, const std::string& token) {
    const std::string form = fmt::format(
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName=millrace&"
        "WebIdentityToken={}",
        runtime::percent_encode(identity.role_arn), runtime::percent_encode(token));
    const runtime::HttpRequest request{
        .method = "POST",
        .headers = {{"host", identity.sts.host()},
                    {"content-type", "application/x-www-form-urlencoded"}},
        .body = form};
    auto done = [this, token](const Result<runtime::ReceivedResponse>& answer) {
        if (!answer) {
            give_up(refusal_of(answer.error(), "millrace.bucket.sts.endpoint").error);
        } else if (!answer->is_success()) {
            give_up(sts_error_of(*answer, token));
        } else if (const auto role = with_context("STS", read_assumed_role(answer->text()))) {
            const Duration life = std::chrono::milliseconds(
                std::clamp(role->expiry.millis - x_runtime.loop.wall_now().millis, kRoleMillisMin,
                           kRoleMillisMax));
            succeed(role->credentials, life / 2, life);
        } else {
            give_up(role.error());
        }
    };
    x_sts->send({.request = request,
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
