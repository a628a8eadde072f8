#include "lib/object_store/signer.h"

#include <fmt/format.h>

#include <map>

#include "lib/base/bytes.h"
#include "lib/base/text.h"
#include "lib/sasl/crypto.h"

namespace millrace::object_store {
namespace {

// The names are sorted after they were encoded.
std::string canonical_query(const runtime::HttpRequest& request) {
    std::map<std::string, std::string> encoded;
    for (const auto& [name, value] : request.query) {
        encoded[runtime::percent_encode(name)] = runtime::percent_encode(value);
    }
    std::string query;
    for (const auto& [name, value] : encoded) {
        query += fmt::format("{}{}={}", query.empty() ? "" : "&", name, value);
    }
    return query;
}

std::string with_single_spaces(std::string_view value) {
    std::string result;
    for (const std::string& word : words_of(value, " \t")) {
        result.append(result.empty() ? "" : " ").append(word);
    }
    return result;
}

}  // namespace

std::string authorization_of(const runtime::HttpRequest& request, const Credentials& credentials,
                             std::string_view region) {
    std::string headers;
    std::string names;
    for (const auto& [name, value] : request.headers) {
        headers += fmt::format("{}:{}\n", name, with_single_spaces(value));
        names.append(names.empty() ? "" : ";").append(name);
    }
    const std::string canonical = fmt::format(
        "{}\n{}\n{}\n{}\n{}\n{}", request.method, runtime::percent_encode(request.path, "/"),
        canonical_query(request), headers, names, request.headers.at("x-amz-content-sha256"));
    const std::string& time = request.headers.at("x-amz-date");
    const std::string scope = fmt::format("{}/{}/s3/aws4_request", time.substr(0, 8), region);
    std::string key = "AWS4" + credentials.secret_access_key;
    for (const std::string_view part : split_text(scope, '/')) {
        key = sasl::hmac(sasl::Hash::sha256, key, part);
    }
    const std::string text =
        fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope,
                    to_hex(as_bytes(sasl::digest(sasl::Hash::sha256, canonical))));
    return fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                       credentials.access_key_id, scope, names,
                       to_hex(as_bytes(sasl::hmac(sasl::Hash::sha256, key, text))));
}

void sign(runtime::HttpRequest& request, const Credentials& credentials, std::string_view region,
          WallTime now) {
    std::string time = to_iso8601(now);
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
    request.headers["x-amz-date"] = std::move(time);
    request.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
    if (!credentials.session_token.empty()) {
        request.headers["x-amz-security-token"] = credentials.session_token;
    }
    std::string authorization = authorization_of(request, credentials, region);
    request.headers["authorization"] = std::move(authorization);
}

}  // namespace millrace::object_store
