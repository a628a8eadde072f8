// JSON Web Tokens in compact form (RFC 7519), and the keys that verify them (RFC 7517, RFC 7518).
#pragma once

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::sasl {

// A token whose header has been read. Its claims are parsed only after KeySet::verify has accepted
// the signature (RFC 7519, 7.2).
struct JwtEnvelope {
    // Errors: malformed, too_large.
    static Result<JwtEnvelope> parse(std::string_view compact);

    std::string algorithm;
    std::string key_id;       // empty if the header names none
    std::string signed_text;  // the encoded header, a dot, and the encoded claims
    std::string signature;
};

// The claims of a token.
class Jwt {
 public:
    // Errors: malformed.
    static Result<Jwt> open(const JwtEnvelope& envelope);

    bool has(const std::string& claim) const;
    // Empty if the claim is absent or no string.
    std::string text(const std::string& claim) const;
    // The strings of a claim that is one string or a list.
    std::vector<std::string> texts(const std::string& claim) const;
    // nullopt if the claim is absent or no number of seconds.
    std::optional<WallTime> time(const std::string& claim) const;

 private:
    std::shared_ptr<const nlohmann::json> x_claims;
};

// The public keys of a JWKS document: RSA, EC and Ed25519/Ed448. Others in it are passed over.
class KeySet {
 public:
    // Errors: malformed, also if no key can be used.
    static Result<KeySet> parse(std::string_view document);

    // Errors: not_found (no key has the token's id and fits its algorithm), invalid_argument (a
    // wrong signature, or an algorithm such as "none" or HS256 that public keys cannot verify).
    Status verify(const JwtEnvelope& token) const;

 private:
    struct Key;

    std::vector<std::shared_ptr<const Key>> x_keys;
};

// The JSON object in the text; null if read_json refuses the text or finds another value.
std::shared_ptr<const nlohmann::json> parse_json_object(std::string_view text);

}  // namespace millrace::sasl
