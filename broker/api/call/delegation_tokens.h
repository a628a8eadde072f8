// Delegation tokens (KIP-48, KIP-373): what one is, and the store that the handlers work on.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "lib/base/time.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/principal.h"

namespace millrace::broker::api {

struct DelegationToken {
    std::string id;
    kafka::Principal owner;
    kafka::Principal requester;
    std::vector<kafka::Principal> renewers;
    WallTime issued;
    WallTime expiry;   // a renewal moves it
    WallTime max;      // but not beyond this
    std::string hmac;  // the secret, raw; it is computed and never stored

    bool has_expired(WallTime now) const { return expiry < now || max < now; }
};

// The tokens of the cluster. A change is in all() before its callback runs.
class DelegationTokens {
 public:
    // Errors: delegation_token_not_found, invalid_request (a token too large), policy_violation (one too many),
    // throttling_quota_exceeded (too many changes), unknown_server_error (the coordinators have failed).
    using Then = std::function<void(kafka::ErrorCode)>;

    virtual ~DelegationTokens() = default;

    // By id. Expired tokens stay until the controller removes them.
    virtual const std::map<std::string, DelegationToken>& all() const = 0;
    // Null if no token has this HMAC.
    virtual const DelegationToken* find_by_hmac(std::string_view hmac) const = 0;
    virtual std::string hmac_of(std::string_view id) const = 0;

    virtual void create(const DelegationToken& token, Then then) = 0;
    virtual void update(const DelegationToken& token, Then then) = 0;
    virtual void remove(const std::string& id, Then then) = 0;
};

}  // namespace millrace::broker::api
