#include "operator/local/apiserver/api_error.h"

#include <fmt/ranges.h>

#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::local {
namespace {

// Values in messages are cut: a whole object in a message helps nobody.
constexpr std::size_t kShownValueMax = 200;

std::string shown(const nlohmann::json& value) {
    std::string text = kube::to_text(value);
    if (text.size() > kShownValueMax) {
        text.resize(unicode::prefix(text, kShownValueMax).size());
        text += "...";
    }
    return text;
}

ApiError failure(int code, const char* reason, std::string message) {
    return {.code = code, .reason = reason, .message = std::move(message)};
}

ApiError about(const ErrorSubject& subject, int code, const char* reason, std::string message) {
    return {code, reason, std::move(message), subject.group, subject.plural, subject.name, {}};
}

}  // namespace

std::string ErrorSubject::resource() const {
    return group.empty() ? plural : plural + "." + group;
}

ApiError not_found(const ErrorSubject& subject) {
    return about(subject, 404, "NotFound",
                 fmt::format("{} \"{}\" not found", subject.resource(), subject.name));
}

ApiError already_exists(const ErrorSubject& subject) {
    return about(subject, 409, "AlreadyExists",
                 fmt::format("{} \"{}\" already exists", subject.resource(), subject.name));
}

ApiError conflict(const ErrorSubject& subject, const std::string& why) {
    return about(subject, 409, "Conflict",
                 fmt::format("Operation cannot be fulfilled on {} \"{}\": {}", subject.resource(),
                             subject.name, why));
}

ApiError invalid(const ErrorSubject& subject, Causes causes) {
    const auto lines = to_vector<std::string>(causes, [](const Cause& cause) {
        return fmt::format("{}: {}", cause.field, cause.message);
    });
    std::string list =
        lines.size() == 1 ? lines.front() : fmt::format("[{}]", fmt::join(lines, ", "));
    const std::string kind =
        subject.group.empty() ? subject.kind : subject.kind + "." + subject.group;
    ApiError error = about(subject, 422, "Invalid",
                           fmt::format("{} \"{}\" is invalid: {}", kind, subject.name, list));
    error.kind = subject.kind;
    error.causes = std::move(causes);
    return error;
}

ApiError forbidden(const ErrorSubject& subject, const std::string& why) {
    return about(subject, 403, "Forbidden",
                 fmt::format("{} \"{}\" is forbidden: {}", subject.resource(), subject.name, why));
}

ApiError bad_request(std::string message) {
    return failure(400, "BadRequest", std::move(message));
}
ApiError path_not_found() {
    return failure(404, "NotFound", "the server could not find the requested resource");
}
ApiError method_not_allowed() {
    return failure(405, "MethodNotAllowed",
                   "the server does not allow this method on the requested resource");
}
ApiError not_offered(const std::string& what, const std::string& why) {
    return failure(405, "MethodNotAllowed",
                   fmt::format("{} is not offered by the embedded API server: {}", what, why));
}
ApiError not_acceptable() {
    return failure(406, "NotAcceptable",
                   "only the following media types are accepted: application/json");
}
ApiError unsupported_media_type(std::string message) {
    return failure(415, "UnsupportedMediaType", std::move(message));
}
ApiError gone(std::string message) {
    return failure(410, "Expired", std::move(message));
}
ApiError too_large(std::string message) {
    return failure(413, "RequestEntityTooLarge", std::move(message));
}
ApiError from_the_future(std::uint64_t asked, std::uint64_t present) {
    ApiError error = failure(
        504, "Timeout", fmt::format("Too large resource version: {}, current: {}", asked, present));
    error.causes.push_back({"ResourceVersionTooLarge", "Too large resource version", ""});
    return error;
}
ApiError too_many_requests(std::string message) {
    return failure(429, "TooManyRequests", std::move(message));
}

Cause required_value(std::string field, const std::string& detail) {
    return {"FieldValueRequired", detail.empty() ? "Required value" : "Required value: " + detail,
            std::move(field)};
}
Cause invalid_value(std::string field, const nlohmann::json& value, const std::string& detail) {
    return {"FieldValueInvalid", fmt::format("Invalid value: {}: {}", shown(value), detail),
            std::move(field)};
}
Cause unsupported_value(std::string field, const nlohmann::json& value,
                        const std::vector<std::string>& allowed) {
    const auto quoted =
        to_vector<std::string>(allowed, [](const std::string& one) { return "\"" + one + "\""; });
    return {"FieldValueNotSupported",
            fmt::format("Unsupported value: {}: supported values: {}", shown(value),
                        fmt::join(quoted, ", ")),
            std::move(field)};
}
Cause duplicate_value(std::string field, const nlohmann::json& value) {
    return {"FieldValueDuplicate", "Duplicate value: " + shown(value), std::move(field)};
}
Cause too_long(std::string field, std::size_t max) {
    return {"FieldValueTooLong", fmt::format("Too long: may not be more than {} bytes", max),
            std::move(field)};
}
Cause too_many(std::string field, std::size_t actual, std::size_t max) {
    return {"FieldValueTooMany",
            fmt::format("Too many: {}: must have at most {} items", actual, max), std::move(field)};
}
Cause wrong_type(std::string field, const nlohmann::json& value, const std::string& expected) {
    const std::string where = field;
    const std::string got = value.is_number_integer() ? "integer" : value.type_name();
    return {"FieldValueTypeInvalid",
            fmt::format("Invalid value: \"{}\": {} in body must be of type {}: \"{}\"", got, where,
                        expected, got),
            std::move(field)};
}
Cause forbidden_field(std::string field, const std::string& detail) {
    return {"FieldValueForbidden", "Forbidden: " + detail, std::move(field)};
}

nlohmann::json status_object(const ApiError& error) {
    nlohmann::json status = {
        {"kind", "Status"},    {"apiVersion", "v1"},       {"metadata", nlohmann::json::object()},
        {"status", "Failure"}, {"message", error.message}, {"reason", error.reason},
        {"code", error.code}};
    nlohmann::json details = nlohmann::json::object();
    if (!error.name.empty()) {
        details["name"] = error.name;
    }
    if (!error.group.empty()) {
        details["group"] = error.group;
    }
    if (!error.kind.empty()) {
        details["kind"] = error.kind;
    }
    if (!error.causes.empty()) {
        nlohmann::json causes = nlohmann::json::array();
        for (const Cause& cause : error.causes) {
            causes.push_back(
                {{"reason", cause.reason}, {"message", cause.message}, {"field", cause.field}});
        }
        details["causes"] = std::move(causes);
    }
    if (error.code == 429 || error.code == 504) {
        details["retryAfterSeconds"] = 1;
    }
    // Clients look into the details of a 404 without asking whether it has any.
    if (!details.empty() || error.code == 404) {
        status["details"] = std::move(details);
    }
    return status;
}

}  // namespace millrace::kube_operator::local
