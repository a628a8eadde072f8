#include "lib/object_store/signer.h"

#include <fmt/format.h>

#include <map>

#include "lib/base/base64.h"
#include "lib/base/bytes.h"
#include "lib/base/collections.h"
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

std::string signing_time(WallTime now) {
    std::string time = to_iso8601(now);
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
    return time;
}

std::string scope_of(std::string_view time, std::string_view region, std::string_view service) {
    return fmt::format("{}/{}/{}/aws4_request", time.substr(0, 8), region, service);
}

std::string signature_of(const runtime::HttpRequest& request, std::string_view body_hash,
                         const Credentials& credentials, std::string_view time,
                         std::string_view scope) {
    std::string headers;
    for (const auto& [name, value] : request.headers) {
        headers += fmt::format("{}:{}\n", name, fmt::join(words_of(value, " \t"), " "));
    }
    const std::string canonical = fmt::format(
        "{}\n{}\n{}\n{}\n{}\n{}", request.method, runtime::percent_encode(request.path, "/"),
        canonical_query(request), headers, fmt::join(key_vector(request.headers), ";"), body_hash);
    std::string key = "AWS4" + credentials.secret_access_key;
    for (const std::string_view part : split_text(scope, '/')) {
        key = sasl::hmac(sasl::Hash::sha256, key, part);
    }
    const std::string text =
        fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope,
                    to_hex(as_bytes(sasl::digest(sasl::Hash::sha256, canonical))));
    return to_hex(as_bytes(sasl::hmac(sasl::Hash::sha256, key, text)));
}

}  // namespace

std::string authorization_of(const runtime::HttpRequest& request, const Credentials& credentials,
                             std::string_view region) {
    const std::string& time = request.headers.at("x-amz-date");
    const std::string& body_hash = request.headers.at("x-amz-content-sha256");
    const std::string scope = scope_of(time, region, "s3");
    return fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                       credentials.access_key_id, scope,
                       fmt::join(key_vector(request.headers), ";"),
                       signature_of(request, body_hash, credentials, time, scope));
}

void presign(runtime::HttpRequest& request, const Credentials& credentials, std::string_view region,
             std::string_view service, WallTime now) {
    const std::string time = signing_time(now);
    const std::string scope = scope_of(time, region, service);
    request.query["X-Amz-Algorithm"] = "AWS4-HMAC-SHA256";
    request.query["X-Amz-Credential"] = credentials.access_key_id + "/" + scope;
    request.query["X-Amz-Date"] = time;
    request.query["X-Amz-SignedHeaders"] = "host";
    if (!credentials.session_token.empty()) {
        request.query["X-Amz-Security-Token"] = credentials.session_token;
    }
    const std::string no_body = to_hex(as_bytes(sasl::digest(sasl::Hash::sha256, "")));
    request.query.emplace("X-Amz-Signature",
                          signature_of(request, no_body, credentials, time, scope));
}

void sign(runtime::HttpRequest& request, const Credentials& credentials, std::string_view region,
          WallTime now) {
    request.headers["x-amz-date"] = signing_time(now);
    request.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
    if (!credentials.session_token.empty()) {
        request.headers["x-amz-security-token"] = credentials.session_token;
    }
    std::string authorization = authorization_of(request, credentials, region);
    request.headers["authorization"] = std::move(authorization);
}

void sign_with_shared_key(runtime::HttpRequest& request, std::size_t body_size,
                          std::string_view account, std::string_view key) {
    runtime::HttpHeaders headers = request.headers;
    headers["content-length"] = body_size == 0 ? "" : std::to_string(body_size);
    std::string text = request.method + "\n";
    for (const char* const name : {"content-encoding", "content-language", "content-length",
                                   "content-md5", "content-type", "date", "if-modified-since",
                                   "if-match", "if-none-match", "if-unmodified-since", "range"}) {
        text.append(headers[name]).append("\n");
    }
    for (const auto& [name, value] : headers) {
        if (name.starts_with("x-ms-")) {
            text += fmt::format("{}:{}\n", name, value);
        }
    }
    text += fmt::format("/{}{}", account, runtime::percent_encode(request.path, "/"));
    for (const auto& [name, value] : request.query) {
        text += fmt::format("\n{}:{}", name, value);
    }
    const std::string signature =
        sasl::hmac(sasl::Hash::sha256, from_base64(key).value_or(""), text);
    request.headers["authorization"] =
        fmt::format("SharedKey {}:{}", account, to_base64(signature));
}

}  // namespace millrace::object_store
