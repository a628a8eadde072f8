// AWS Signature Version 4 for S3, as pure functions.
#pragma once

#include <string>
#include <string_view>

#include "lib/base/time.h"
#include "lib/http/http.h"

namespace millrace::object_store {

struct Credentials {
    std::string access_key_id;
    std::string secret_access_key;
    std::string session_token;  // empty unless the key is temporary

    bool operator==(const Credentials&) const = default;
};

// Adds x-amz-date, x-amz-content-sha256, the session token and authorization. All headers that the
// request has are signed, and host must be among them. The body is not signed.
void sign(runtime::HttpRequest& request, const Credentials& credentials, std::string_view region,
          WallTime now);

// The authorization header for a request that has x-amz-date and x-amz-content-sha256.
std::string authorization_of(const runtime::HttpRequest& request, const Credentials& credentials,
                             std::string_view region);

}  // namespace millrace::object_store
