// The mechanism OAUTHBEARER (RFC 7628): a bearer token is shown, and a validator judges it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lib/sasl/jaas.h"
#include "lib/sasl/mechanism.h"

namespace millrace::sasl {

// Further pairs that a client sends beside its token (KIP-342).
using Extensions = std::map<std::string, std::string>;

// The options of the entry whose names begin with the prefix, without it. Errors: invalid_argument.
Result<Extensions> extensions_of(const JaasEntry& entry, std::string_view prefix);

std::unique_ptr<ClientExchange> make_bearer_exchange(std::string_view token,
                                                     const Extensions& extensions);

// Returns whom a token proves, or why it is refused. The message never holds the token.
using TokenValidator = std::function<Result<Identity>(std::string_view token, WallTime now)>;

std::unique_ptr<ServerMechanism> make_bearer_server(TokenValidator validator);

// Kafka's default, which proves nothing: unsigned tokens that a client makes up from the options
// unsecuredLogin… of its entry, checked by the options unsecuredValidator… of the server's.
// Errors: invalid_argument.
Result<std::unique_ptr<Login>> make_unsecured_login(const JaasEntry& entry,
                                                    std::function<WallTime()> clock);
Result<TokenValidator> make_unsecured_validator(const JaasEntry& entry);

class Jwt;

// The user that a claim of the token names, if the token counts at `now`, give or take `skew_ms`.
// Errors: invalid_argument.
Result<Identity> identity_of(const Jwt& token, const std::string& claim, WallTime now,
                             std::int64_t skew_ms);

}  // namespace millrace::sasl
