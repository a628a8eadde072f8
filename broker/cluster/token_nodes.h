// The znodes of delegation tokens, as Kafka 3.9 writes them.
#pragma once

#include <string_view>

#include "broker/api/call/delegation_tokens.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"

namespace millrace::broker::server {

inline constexpr std::string_view kTokenRoot = "/delegation_token";
inline constexpr std::string_view kTokenFolder = "/delegation_token/tokens";
// Sequential nodes that hold the id of a token that has changed.
inline constexpr std::string_view kTokenNotices = "/delegation_token/token_changes";

// Version 3.
Bytes encode_token(const api::DelegationToken& token);
// Versions 1 to 3; the HMAC is left empty. Errors: malformed.
Result<api::DelegationToken> decode_token(BytesView data);

}  // namespace millrace::broker::server
