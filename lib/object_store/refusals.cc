#include "lib/object_store/refusals.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::object_store {
namespace {

// A smaller difference to the Date header may be the time that the answer took.
constexpr std::int64_t kSkewSecondsMin = 60;

struct KnownRefusal {
    std::string_view codes;  // separated by spaces
    std::string_view words;  // of the message, for a store that gives only a general code
    Errc code;
    Cause cause;
    std::string_view what;
    std::string_view advice;
};

constexpr std::array kKnownRefusals{
    KnownRefusal{"NoSuchKey", "", Errc::not_found, Cause::other, "the object does not exist", ""},
    KnownRefusal{"NoSuchBucket InvalidBucketName", "", Errc::invalid_argument, Cause::other,
                 "the bucket does not exist", "create it, or correct millrace.bucket.url"},
    KnownRefusal{"NoSuchUpload", "", Errc::io_error, Cause::missing_upload,
                 "the upload was aborted or has expired", "upload the object again"},
    KnownRefusal{"InvalidRange", "", Errc::malformed, Cause::other,
                 "the object is too short: it ends before the range",
                 "it was cut or replaced, so restore it from a copy"},
    KnownRefusal{"ExpiredToken TokenRefreshRequired", "token has expired", Errc::invalid_argument,
                 Cause::credentials, "the session token has expired",
                 "renew the credentials, or set millrace.bucket.credentials to a kind that is "
                 "renewed: file or web-identity"},
    KnownRefusal{"InvalidToken InvalidTokenId", "", Errc::invalid_argument, Cause::credentials,
                 "the session token is not valid", "give the token that belongs to the access key"},
    KnownRefusal{"InvalidAccessKeyId", "no such key", Errc::invalid_argument, Cause::credentials,
                 "the store does not know the access key id",
                 "check the credentials, and that they belong to millrace.bucket.endpoint"},
    KnownRefusal{"SignatureDoesNotMatch", "invalid signature", Errc::invalid_argument,
                 Cause::credentials, "the secret access key is wrong",
                 "check the credentials, and that no proxy changes the host or the path"},
    KnownRefusal{"BadDigest InvalidDigest XAmzContentChecksumMismatch", "", Errc::io_error,
                 Cause::checksum, "the body did not match its checksum when it arrived",
                 "check the network, or try the other value of millrace.bucket.checksum"},
    KnownRefusal{"EntityTooLarge", "", Errc::too_large, Cause::other,
                 "the object is too large for the store", "raise the store's limit"},
    KnownRefusal{"XMinioStorageFull QuotaExceeded XMinioAdminBucketQuotaExceeded",
                 "quota is reached", Errc::disk_full, Cause::other, "the store is full",
                 "give it more space, or raise the bucket's quota"},
    KnownRefusal{
        "NotImplemented MethodNotAllowed", "", Errc::invalid_argument, Cause::not_offered,
        "the store does not offer this request",
        "check millrace.bucket.endpoint, or try the other value of millrace.bucket.checksum"},
};

bool is_among(std::string_view code, std::string_view codes) {
    return !code.empty() && fmt::format(" {} ", codes).contains(fmt::format(" {} ", code));
}

std::string quoted_from_store(std::string text, const std::vector<std::string>& secrets) {
    constexpr std::string_view kHidden = "[hidden]";
    for (const std::string& secret : secrets) {
        for (std::size_t at = 0; !secret.empty() && (at = text.find(secret, at)) < text.size();
             at += kHidden.size()) {
            text.replace(at, secret.size(), kHidden);
        }
    }
    return unicode::excerpt(text);
}

// "HTTP 403 AccessDenied: Access Denied".
std::string words_of_store(int status, const StoreError& error,
                           const std::vector<std::string>& secrets) {
    return quoted_from_store(
        fmt::format("HTTP {}{}{}{}{}", status, error.code.empty() ? "" : " ", error.code,
                    error.message.empty() ? "" : ": ", error.message),
        secrets);
}

bool is_overload(int status, const StoreError& error) {
    return (status >= 500 && status != 501) || status == 429 || status == 408 ||
           is_among(error.code,
                    "InternalError SlowDown ServiceUnavailable RequestTimeout OperationAborted "
                    "IncompleteBody Throttling IDPCommunicationError");
}

// Says how far the clock is off, if the store has refused the request for that.
std::optional<std::string> clock_fault(const runtime::ReceivedResponse& answer,
                                       const StoreError& error, WallTime now) {
    const auto theirs = read_http_time(answer.header("date"));
    const std::int64_t ahead = theirs ? (now.millis - theirs->millis) / 1000 : 0;
    const bool is_named =
        error.code == "RequestTimeTooSkewed" || error.message.contains("Date is too old");
    if (!is_named) {
        return std::nullopt;
    }
    if (std::abs(ahead) < kSkewSecondsMin) {
        return "the clock of this machine differs too much from the store's";
    }
    return fmt::format("the clock of this machine is {} s {} the store's", std::abs(ahead),
                       ahead > 0 ? "ahead of" : "behind");
}

std::optional<std::string> region_fault(const runtime::ReceivedResponse& answer,
                                        const StoreError& error, const RequestFacts& facts) {
    const std::string_view header = answer.header("x-amz-bucket-region");
    const std::string region(header.empty() ? error.region : header);
    const bool is_other = !region.empty() && region != facts.region;
    const bool is_named =
        is_among(error.code,
                 "PermanentRedirect InvalidRegion IllegalLocationConstraintException") ||
        (error.code == "AuthorizationHeaderMalformed" &&
         (is_other || error.message.contains("region") || error.message.contains("scope")));
    if (!is_named && !(is_other && answer.status / 100 == 3)) {
        return std::nullopt;
    }
    return is_other
               ? fmt::format("the bucket is in the region '{}', not in '{}'",
                             quoted_from_store(region, facts.secrets), facts.region)
               : fmt::format("the region '{}' or the endpoint is not the bucket's", facts.region);
}

}  // namespace

Refusal refusal_of(const runtime::ReceivedResponse& answer, const RequestFacts& facts) {
    const StoreError error = read_error(answer.text()).value_or(StoreError());
    const auto refuse = [&](Errc code, Cause cause, std::string_view what,
                            std::string_view advice) {
        return Refusal{{code, fmt::format("{} ({}){}{}", what,
                                          words_of_store(answer.status, error, facts.secrets),
                                          advice.empty() ? "" : "; ", advice)},
                       cause};
    };
    if (const auto fault = clock_fault(answer, error, facts.now)) {
        return refuse(Errc::invalid_argument, Cause::other, *fault, "synchronize the clocks");
    }
    if (const auto fault = region_fault(answer, error, facts)) {
        return refuse(Errc::invalid_argument, Cause::other, *fault,
                      "correct millrace.bucket.region and millrace.bucket.endpoint");
    }
    const std::string message = lower_case(error.message);
    for (const KnownRefusal& known : kKnownRefusals) {
        if (is_among(error.code, known.codes) ||
            (answer.status == 403 && !known.words.empty() && message.contains(known.words))) {
            return refuse(known.code, known.cause, known.what, known.advice);
        }
    }
    if (is_overload(answer.status, error) ||
        (answer.is_success() && error.code != "AccessDenied")) {
        return refuse(Errc::connection_lost, Cause::transient, "the store refuses work",
                      "check its health and its rate limits");
    }
    if (error.code == "AccessDenied" || (answer.status == 403 && !error.code.empty())) {
        return refuse(Errc::invalid_argument, Cause::credentials, "access is denied",
                      fmt::format("grant the right {} to these credentials", facts.right));
    }
    const bool is_unknown = answer.status == 501 || answer.status == 405 || answer.status == 400;
    const Cause cause = is_unknown ? Cause::not_offered : Cause::other;
    if (error.code.empty()) {
        return refuse(Errc::invalid_argument, cause, "the answer is not one of S3",
                      "check the scheme, host and port of millrace.bucket.endpoint, and "
                      "millrace.bucket.path.style");
    }
    return refuse(Errc::invalid_argument, cause, "the store rejects the request",
                  "see the store's log, or try the other value of millrace.bucket.checksum");
}

Error sts_error_of(const runtime::ReceivedResponse& answer, const std::string& token) {
    const StoreError error = read_error(answer.text()).value_or(StoreError());
    const std::string words = words_of_store(answer.status, error, {token});
    if (is_overload(answer.status, error)) {
        return {Errc::connection_lost, fmt::format("STS refuses work ({})", words)};
    }
    if (error.code.starts_with("ExpiredToken")) {
        return {Errc::invalid_argument,
                fmt::format("the web identity token has expired ({}); check that the file of "
                            "millrace.bucket.web.identity.token.file is renewed",
                            words)};
    }
    return {Errc::invalid_argument,
            fmt::format("STS refuses the web identity token ({}); check millrace.bucket.role.arn, "
                        "the role's trust policy and millrace.bucket.sts.endpoint",
                        words)};
}

Refusal refusal_of(const Error& error, std::string_view setting) {
    if (error.code == Errc::invalid_argument) {
        return {{error.code, fmt::format("{}; check {} and millrace.bucket.ssl.ca.location",
                                         error.message, setting)}};
    }
    const bool is_kept = error.code == Errc::timed_out || error.code == Errc::malformed;
    return {{is_kept ? error.code : Errc::connection_lost,
             fmt::format("{}; check {}, and that the server is up", error.message, setting)},
            Cause::transient};
}

}  // namespace millrace::object_store
