// OAUTHBEARER with an identity provider (KIP-768): a client takes tokens by its client credentials,
// and a server verifies them with the provider's published keys.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "lib/runtime/runtime.h"
#include "lib/sasl/oauth_bearer.h"
#include "lib/tls/settings.h"

namespace millrace::sasl {

// A place of the provider, and how patiently it is asked.
struct ProviderEndpoint {
    std::string url;  // http:, https: or file:
    // For https. Empty: the authorities of the system. A PEM file is read again when it changes, any other store is not.
    tls::Store trust_store;
    bool is_pem_file = false;
    Duration connect_timeout = 10s;
    Duration read_timeout = 10s;
    Duration backoff = 100ms;  // after a failure; it doubles each time
    Duration backoff_max = 10s;
};

struct TokenRequest {
    ProviderEndpoint endpoint;  // a file holds the token itself
    std::string client_id;
    std::string client_secret;
    std::string scope;
    bool encodes_header = false;  // id and secret are percent-encoded (RFC 6749, 2.3.1)
    Extensions extensions;
    // A token is used for this part of its lifetime; the next login takes a new one.
    double refresh_factor = 0.8;
};

// A login fails when the provider refuses it, or once the pauses have summed up to backoff_max.
// Errors: invalid_argument.
Result<std::unique_ptr<Login>> make_oidc_login(runtime::Loop& loop, runtime::Network& network,
                                               runtime::FileSystem& files, TokenRequest request);

struct TokenRules {
    ProviderEndpoint keys;
    Duration refresh_interval = std::chrono::hours(1);
    std::string issuer;                  // empty: any
    std::vector<std::string> audiences;  // one must be named; empty: a token must name none
    std::string subject_claim = "sub";
    Duration clock_skew = 30s;
};

// Keys are read at once, after each interval, and soon after a token has named an unknown one.
// While the provider fails, the keys read last stay in use; before the first, every token is
// refused. Errors: invalid_argument, and those of a file that cannot be used.
Result<TokenValidator> make_oidc_validator(runtime::Loop& loop, runtime::Network& network,
                                           runtime::FileSystem& files, TokenRules rules);

}  // namespace millrace::sasl
