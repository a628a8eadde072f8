// AWS Signature Version 4, and Azure's Shared Key, as pure functions.
#pragma once

#include <string>
#include <string_view>

#include "lib/base/time.h"
#include "lib/http/http.h"

namespace millrace::object_store {

struct Credentials {
    std::string access_key_id;
    std::string secret_access_key;  // or any other secret that stands alone
    std::string session_token;      // empty unless the key is temporary
    std::string bearer_token = {};  // in place of all three

    bool operator==(const Credentials&) const = default;
};

// Adds x-amz-date, x-amz-content-sha256, the session token and authorization. All headers that the
// request has are signed, and host must be among them. The body is not signed.
void sign(runtime::HttpRequest& request, const Credentials& credentials, std::string_view region,
          WallTime now);

// The authorization header for a request that has x-amz-date and x-amz-content-sha256.
std::string authorization_of(const runtime::HttpRequest& request, const Credentials& credentials,
                             std::string_view region);

// Adds the signature and its parameters to the query of a request whose only header is host, and
// which has no body.
void presign(runtime::HttpRequest& request, const Credentials& credentials, std::string_view region,
             std::string_view service, WallTime now);

// Adds authorization to a request that has x-ms-date, and query names in lower case. The key is
// valid base64.
void sign_with_shared_key(runtime::HttpRequest& request, std::size_t body_size,
                          std::string_view account, std::string_view key);

}  // namespace millrace::object_store
