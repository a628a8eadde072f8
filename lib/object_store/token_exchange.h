// The requests and answers of one fetch from a TokenService. It does no I/O.
#pragma once

#include <optional>
#include <string>

#include "lib/object_store/credential_origin.h"

namespace millrace::object_store {

struct Grant {
    Credentials credentials;
    Duration life{};
};

class TokenExchange {
 public:
    // The token is the content of the service's token file.
    TokenExchange(TokenService service, std::string token)
        : x_service(std::move(service)), x_token(std::move(token)) {}

    runtime::HttpRequest request() const;
    // Returns nothing if another request must follow. `now` serves if the answer has no date.
    // Errors: invalid_argument if somebody must act, and otherwise one that may pass.
    Result<std::optional<Grant>> read(const Result<runtime::ReceivedResponse>& answer,
                                      WallTime now);

 private:
    runtime::HttpRequest instance_request() const;
    Result<std::optional<Grant>> read_success(std::string_view text, WallTime now);
    Error error_of(const runtime::ReceivedResponse& answer) const;

    const TokenService x_service;
    std::string x_token;  // for an instance, that of its session
    std::string x_role;   // of an instance
};

}  // namespace millrace::object_store
