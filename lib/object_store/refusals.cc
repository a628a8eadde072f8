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
constexpr std::int64_t kAzureSkewSecondsMax = 15L * 60;

struct KnownRefusal {
    std::string_view codes;  // separated by spaces
    std::string_view words;  // of the message, for a store that gives only a general code
    Errc code;
    Cause cause;
    std::string_view what;
    std::string_view advice;
};

constexpr std::array kKnownRefusals{
    KnownRefusal{"NoSuchKey BlobNotFound", "", Errc::not_found, Cause::other,
                 "the object does not exist", ""},
    KnownRefusal{"NoSuchBucket InvalidBucketName ContainerNotFound InvalidResourceName", "",
                 Errc::invalid_argument, Cause::other, "the bucket does not exist",
                 "create it, or correct millrace.bucket.url"},
    KnownRefusal{"NoSuchUpload InvalidBlockList", "", Errc::io_error, Cause::missing_upload,
                 "the upload was aborted or has expired", "upload the object again"},
    KnownRefusal{"InvalidRange", "", Errc::malformed, Cause::other,
                 "the object is too short: it ends before the range",
                 "it was cut or replaced, so restore it from a copy"},
    KnownRefusal{"ExpiredToken TokenRefreshRequired", "token has expired", Errc::invalid_argument,
                 Cause::credentials, "the session token has expired",
                 "renew the credentials, or set millrace.bucket.credentials to a kind that is "
                 "renewed"},
    KnownRefusal{"InvalidToken InvalidTokenId", "", Errc::invalid_argument, Cause::credentials,
                 "the session token is not valid", "give the token that belongs to the access key"},
    KnownRefusal{"InvalidAccessKeyId", "no such key", Errc::invalid_argument, Cause::credentials,
                 "the store does not know the access key id",
                 "check the credentials, and that they belong to millrace.bucket.endpoint"},
    KnownRefusal{"SignatureDoesNotMatch", "invalid signature", Errc::invalid_argument,
                 Cause::credentials, "the secret access key is wrong",
                 "check the credentials, and that no proxy changes the host or the path"},
    KnownRefusal{"BadDigest InvalidDigest XAmzContentChecksumMismatch Md5Mismatch", "",
                 Errc::io_error, Cause::checksum,
                 "the body did not match its checksum when it arrived",
                 "check the network and its proxies"},
    KnownRefusal{"EntityTooLarge RequestBodyTooLarge", "", Errc::too_large, Cause::other,
                 "the object is too large for the store", "raise the store's limit"},
    KnownRefusal{"XMinioStorageFull QuotaExceeded XMinioAdminBucketQuotaExceeded",
                 "quota is reached", Errc::disk_full, Cause::other, "the store is full",
                 "give it more space, or raise the bucket's quota"},
    KnownRefusal{"NotImplemented MethodNotAllowed", "", Errc::invalid_argument, Cause::not_offered,
                 "the store does not offer this request", "check millrace.bucket.endpoint"},
    KnownRefusal{"NoSuchLifecycleConfiguration ObjectLockConfigurationNotFoundError", "",
                 Errc::invalid_argument, Cause::missing_rule, "the bucket has no such rule", ""},
    KnownRefusal{
        "InvalidObjectState BlobArchived BlobBeingRehydrated", "", Errc::invalid_argument,
        Cause::other, "the object is archived",
        "restore it to its storage class, and remove the lifecycle rule that has moved it"},
    KnownRefusal{"RetentionPolicyNotMet BlobImmutableDueToPolicy BlobImmutableDueToLegalHold",
                 "object lock", Errc::invalid_argument, Cause::other, "the object is locked",
                 "wait until its retention ends, or lift the hold"},
    KnownRefusal{"AuthenticationFailed AuthorizationFailure InvalidAuthenticationInfo", "",
                 Errc::invalid_argument, Cause::credentials,
                 "the storage account refuses this client",
                 "check millrace.bucket.azure.account, the credentials and the account's firewall"},
    KnownRefusal{"KeyBasedAuthenticationNotPermitted", "", Errc::invalid_argument, Cause::other,
                 "the storage account forbids shared keys",
                 "set millrace.bucket.credentials=azure-identity"},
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

// Says how far the clock is off, if the store has refused the request for that.
std::optional<std::string> clock_fault(const runtime::ReceivedResponse& answer,
                                       const StoreError& error, WallTime now) {
    const auto theirs = read_http_time(answer.header("date"));
    const std::int64_t ahead = theirs ? (now.millis - theirs->millis) / 1000 : 0;
    const bool is_named =
        error.code == "RequestTimeTooSkewed" || error.message.contains("Date is too old") ||
        (error.code == "AuthenticationFailed" && std::abs(ahead) > kAzureSkewSecondsMax);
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

// A message may quote the name of a role or an object, so "kms" must be a word of its own.
bool concerns_kms(int status, const StoreError& error) {
    const std::string message = " " + lower_case(error.message);
    return !error.code.starts_with("NoSuch") && !is_overload(status, error) &&
           (lower_case(error.code).starts_with("kms") || message.contains(" kms:") ||
            message.contains(" kms "));
}

const KnownRefusal* known_refusal(int status, const StoreError& error) {
    const std::string message = lower_case(error.message);
    // Azurite has only a general code for a wrong checksum.
    const std::string code =
        message.contains("contentmd5 doesn't match") ? "Md5Mismatch" : error.code;
    for (const KnownRefusal& known : kKnownRefusals) {
        if (is_among(code, known.codes) ||
            (status == 403 && !known.words.empty() && message.contains(known.words))) {
            return &known;
        }
    }
    return nullptr;
}

}  // namespace

std::string words_of_store(const runtime::ReceivedResponse& answer, const StoreError& error,
                           const std::vector<std::string>& secrets) {
    // Azure repeats the request id and the time in its message.
    const std::string message = error.message.substr(0, error.message.find("\nRequestId:"));
    std::string words = quoted_from_store(
        fmt::format("HTTP {}{}{}{}{}", answer.status, error.code.empty() ? "" : " ", error.code,
                    message.empty() ? "" : ": ", message),
        secrets);
    std::string id = error.request_id;
    for (const char* const header :
         {"x-amz-request-id", "x-ms-request-id", "x-guploader-uploadid"}) {
        id = id.empty() ? std::string(answer.header(header)) : id;
    }
    return id.empty() ? words : words + ", request id " + quoted_from_store(id, secrets);
}

// The codes include those that botocore repeats.
bool is_overload(int status, const StoreError& error) {
    return (status >= 500 && status != 501) || status == 429 || status == 408 ||
           error.code.contains("Throttl") ||
           is_among(error.code,
                    "InternalError SlowDown ServiceUnavailable RequestTimeout OperationAborted "
                    "IncompleteBody IDPCommunicationError RequestTimeoutException "
                    "PriorRequestNotComplete TooManyRequestsException RequestLimitExceeded "
                    "BandwidthLimitExceeded LimitExceededException TransactionInProgressException "
                    "ProvisionedThroughputExceededException");
}

Refusal refusal_of(const runtime::ReceivedResponse& answer, const RequestFacts& facts) {
    const StoreError error = read_error(answer.text()).value_or(StoreError());
    const auto refuse = [&](Errc code, Cause cause, std::string_view what,
                            std::string_view advice) {
        return Refusal{
            {code, fmt::format("{} ({}){}{}", what, words_of_store(answer, error, facts.secrets),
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
    if (answer.status / 100 == 3) {
        return refuse(Errc::invalid_argument, Cause::other, "the store redirects the request",
                      "set millrace.bucket.endpoint to the endpoint of the bucket's region");
    }
    if (concerns_kms(answer.status, error)) {
        return refuse(Errc::invalid_argument, Cause::other, "the KMS key cannot be used",
                      "check that it exists and is enabled, and grant kms:GenerateDataKey and "
                      "kms:Decrypt on it");
    }
    if (const KnownRefusal* const known = known_refusal(answer.status, error)) {
        return refuse(known->code, known->cause, known->what, known->advice);
    }
    if (answer.status == 401) {
        return refuse(Errc::invalid_argument, Cause::credentials,
                      "the credentials are not accepted",
                      "check that they belong to millrace.bucket.endpoint");
    }
    if (is_overload(answer.status, error) ||
        (answer.is_success() && error.code != "AccessDenied")) {
        return refuse(Errc::connection_lost, Cause::transient, "the store refuses work",
                      "check its health and its rate limits");
    }
    if (error.code == "AccessDenied" || (answer.status == 403 && !error.code.empty())) {
        Refusal denied = refuse(
            Errc::invalid_argument, Cause::credentials, "access is denied",
            facts.role.empty() ? fmt::format("grant the right {} to these credentials", facts.right)
                               : fmt::format("give this identity the role {}", facts.role));
        denied.error.is_denied = true;
        return denied;
    }
    const bool is_unknown = answer.status == 501 || answer.status == 405 || answer.status == 400;
    const Cause cause = is_unknown ? Cause::not_offered : Cause::other;
    if (error.code.empty()) {
        return refuse(Errc::invalid_argument, cause, "the answer is not one of S3 or Azure",
                      "check the scheme, host and port of millrace.bucket.endpoint, and "
                      "millrace.bucket.path.style");
    }
    return refuse(Errc::invalid_argument, cause, "the store rejects the request",
                  "see the store's log");
}

Error sts_error_of(const runtime::ReceivedResponse& answer, const std::string& token) {
    const StoreError error = read_error(answer.text()).value_or(StoreError());
    const std::string words = words_of_store(answer, error, {token});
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
