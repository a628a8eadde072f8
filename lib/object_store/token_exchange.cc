#include "lib/object_store/token_exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/iso8601.h"
#include "lib/base/json.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "lib/object_store/refusals.h"

namespace millrace::object_store {
namespace {

using ServiceKind = TokenService::Kind;

// The bounds for the life of a grant, which a clock that is off would distort.
constexpr std::int64_t kGrantSecondsMin = 60;
constexpr std::int64_t kGrantSecondsMax = 12L * 3600;

Grant grant_for(Credentials credentials, std::int64_t seconds) {
    return {std::move(credentials), 1s * std::clamp(seconds, kGrantSecondsMin, kGrantSecondsMax)};
}

// A string or a number as text, and otherwise empty.
std::string member_text(const nlohmann::json& object, const char* name) {
    const auto found = object.find(name);
    if (found != object.end() && found->is_string()) {
        return found->get<std::string>();
    }
    return found != object.end() && found->is_number_integer() ? found->dump() : "";
}

std::unexpected<Error> fail_member(std::string_view name) {
    return fail(Errc::malformed, fmt::format("the answer has no valid {}", name));
}

// The text goes into a header, so it must not be able to end one.
Result<std::string> usable_text(std::string text, std::string_view name) {
    if (text.empty() || !runtime::is_header_value(text)) {
        return fail_member(name);
    }
    return text;
}

Result<TemporaryCredentials> read_role_keys(const nlohmann::json& object) {
    const auto member = [&object](const char* name) {
        return usable_text(member_text(object, name), name);
    };
    Credentials keys;
    keys.access_key_id = TRY(member("AccessKeyId"));
    keys.secret_access_key = TRY(member("SecretAccessKey"));
    keys.session_token = TRY(member("Token"));
    const auto expiry = parse_iso8601(member_text(object, "Expiration"));
    if (!expiry) {
        return fail_member("Expiration");
    }
    return TemporaryCredentials{std::move(keys), *expiry};
}

Result<Grant> read_bearer_token(const nlohmann::json& object) {
    std::string token = TRY(usable_text(member_text(object, "access_token"), "access_token"));
    const auto seconds = parse_integer<std::int64_t>(member_text(object, "expires_in"));
    if (!seconds) {
        return fail_member("expires_in");
    }
    return grant_for({.bearer_token = std::move(token)}, *seconds);
}

runtime::HttpRequest form_request(std::string path, std::string form) {
    return {.method = "POST",
            .path = std::move(path),
            .headers = {{"content-type", "application/x-www-form-urlencoded"}},
            .body = std::move(form)};
}

}  // namespace

runtime::HttpRequest TokenExchange::request() const {
    const std::string identity = runtime::percent_encode(x_service.identity);
    const std::string token = runtime::percent_encode(x_token);
    runtime::HttpRequest request;
    switch (x_service.kind) {
        case ServiceKind::sts:
            request = form_request(
                "/", fmt::format("Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&"
                                 "RoleSessionName=millrace&WebIdentityToken={}",
                                 identity, token));
            break;
        case ServiceKind::container:
            request.headers[":path"] = x_service.path.empty() ? "/" : x_service.path;
            if (!x_token.empty()) {
                request.headers["authorization"] = x_token;
            }
            break;
        case ServiceKind::instance:
            request = instance_request();
            break;
        case ServiceKind::google:
            request.path = "/computeMetadata/v1/instance/service-accounts/default/token";
            request.headers["metadata-flavor"] = "Google";
            break;
        case ServiceKind::azure:
            request = form_request(
                x_service.path + "/oauth2/v2.0/token",
                fmt::format("grant_type=client_credentials&client_id={}&scope={}&"
                            "client_assertion_type={}&client_assertion={}",
                            identity, runtime::percent_encode("https://storage.azure.com/.default"),
                            "urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer",
                            token));
            break;
    }
    request.headers["host"] = x_service.server.host();
    return request;
}

// IMDSv2 gives a session token, then the name of the role, and then the role's keys.
runtime::HttpRequest TokenExchange::instance_request() const {
    if (x_token.empty()) {
        return {.method = "PUT",
                .path = "/latest/api/token",
                .headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "600"}}};
    }
    return {.path = "/latest/meta-data/iam/security-credentials/" + x_role,
            .headers = {{"x-aws-ec2-metadata-token", x_token}}};
}

Result<std::optional<Grant>> TokenExchange::read(const Result<runtime::ReceivedResponse>& answer,
                                                 WallTime now) {
    const bool is_sts = x_service.kind == ServiceKind::sts;
    const std::string_view setting =
        is_sts ? "millrace.bucket.sts.endpoint" : "millrace.bucket.credentials.endpoint";
    if (!answer) {
        Error error = refusal_of(answer.error(), setting).error;
        if (x_service.kind == ServiceKind::instance && error.code == Errc::timed_out) {
            error.message += "; a container needs a hop limit of 2 for the instance's metadata";
        }
        return fail(std::move(error));
    }
    if (!answer->is_success()) {
        return fail(is_sts ? sts_error_of(*answer, x_token) : error_of(*answer));
    }
    return with_context(
        setting,
        read_success(answer->text(), read_http_time(answer->header("date")).value_or(now)));
}

Result<std::optional<Grant>> TokenExchange::read_success(std::string_view text, WallTime now) {
    const ServiceKind kind = x_service.kind;
    if (kind == ServiceKind::instance && x_role.empty()) {
        const bool is_first = x_token.empty();
        (is_first ? x_token : x_role) =
            TRY(usable_text(std::string(take_line(text)), is_first ? "session token" : "role"));
        return std::nullopt;
    }
    if (kind == ServiceKind::google || kind == ServiceKind::azure) {
        return TRY(read_bearer_token(json_or_null(text)));
    }
    const TemporaryCredentials role = TRY(
        kind == ServiceKind::sts ? read_assumed_role(text) : read_role_keys(json_or_null(text)));
    return grant_for(role.credentials, (role.expiry.millis - now.millis) / 1000);
}

Error TokenExchange::error_of(const runtime::ReceivedResponse& answer) const {
    const nlohmann::json object = json_or_null(answer.text());
    StoreError error{.code = member_text(object, "error"),
                     .message = member_text(object, "error_description")};
    if (error.code.empty()) {
        error.message = trim_text(answer.text(), " \r\n");
    }
    const std::string words = words_of_store(answer, error, {x_token});
    if (is_overload(answer.status, error)) {
        return {Errc::connection_lost,
                fmt::format("millrace.bucket.credentials.endpoint refuses work ({})", words)};
    }
    return {Errc::invalid_argument,
            fmt::format(
                "millrace.bucket.credentials.endpoint gives no credentials ({}); check {}{}", words,
                x_service.token.path.empty() ? "" : "millrace.bucket.credentials.token.file, ",
                x_service.kind == ServiceKind::azure
                    ? "the tenant id, the client id and the identity's federated credential"
                    : "the URL, and that this pod or machine has a role or service account")};
}

}  // namespace millrace::object_store
