// Decides what a failed request means: its cause, the advice, and whether to try it again.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lib/http/http_response_parser.h"
#include "lib/object_store/documents.h"

namespace millrace::object_store {

enum class Cause {
    transient,    // another attempt may succeed
    checksum,     // the body did not match its checksum; another attempt may succeed
    credentials,  // newer credentials may succeed
    missing_upload,
    missing_rule,  // the bucket has no configuration of the kind that was asked for
    not_offered,   // the store does not have this operation
    other,
};

struct Refusal {
    Error error;
    Cause cause = Cause::other;
};

struct RequestFacts {
    std::string_view right;  // such as s3:PutObject
    std::string_view region;
    WallTime now;
    std::vector<std::string> secrets;  // are hidden if the store repeats them
    std::string_view role = {};        // in place of the right, if the service has roles
};

// "HTTP 403 AccessDenied: Access Denied, request id 4442587F", without the secrets.
std::string words_of_store(const runtime::ReceivedResponse& answer, const StoreError& error,
                           const std::vector<std::string>& secrets);
bool is_overload(int status, const StoreError& error);

// For an answer of a store that is no success, or that has an error inside a 200.
Refusal refusal_of(const runtime::ReceivedResponse& answer, const RequestFacts& facts);
// For an answer of STS that is no success. The code is invalid_argument unless STS is at fault.
Error sts_error_of(const runtime::ReceivedResponse& answer, const std::string& token);
// For an exchange that got no answer. `setting` names the server's address.
Refusal refusal_of(const Error& error, std::string_view setting);

}  // namespace millrace::object_store
