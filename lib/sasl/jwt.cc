#include "lib/sasl/jwt.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "lib/base/base64.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/text.h"
#include "lib/sasl/text.h"

namespace millrace::sasl {
namespace {

using Json = nlohmann::json;
using PublicKey = std::shared_ptr<EVP_PKEY>;

constexpr std::size_t kTokenBytesMax = 64 << 10;
constexpr int kRsaBitsMin = 2048;  // RFC 7518, 3.3

struct Algorithm {
    std::string_view name;
    std::string_view family;  // of its keys: "RSA", "OKP" or the curve
    const char* digest;
};
constexpr std::array<Algorithm, 10> kAlgorithms{{{"RS256", "RSA", "SHA256"},
                                                 {"RS384", "RSA", "SHA384"},
                                                 {"RS512", "RSA", "SHA512"},
                                                 {"PS256", "RSA", "SHA256"},
                                                 {"PS384", "RSA", "SHA384"},
                                                 {"PS512", "RSA", "SHA512"},
                                                 {"ES256", "P-256", "SHA256"},
                                                 {"ES384", "P-384", "SHA384"},
                                                 {"ES512", "P-521", "SHA512"},
                                                 {"EdDSA", "OKP", nullptr}}};

const unsigned char* raw(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

BIGNUM* number_of(std::string_view bytes) {
    return BN_bin2bn(raw(bytes), static_cast<int>(bytes.size()), nullptr);
}

// Some providers write keys in the standard alphabet.
std::string bytes_member(const Json& key, const std::string& name) {
    const std::string text = text_at(key, {name});
    return from_base64_url(text).value_or(from_base64(text).value_or(""));
}

PublicKey build_key(const char* type, OSSL_PARAM_BLD* builder) {
    const std::shared_ptr<OSSL_PARAM> parameters(OSSL_PARAM_BLD_to_param(builder), OSSL_PARAM_free);
    const std::shared_ptr<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr),
                                                EVP_PKEY_CTX_free);
    EVP_PKEY* key = nullptr;
    if (context && parameters && EVP_PKEY_fromdata_init(context.get()) == 1) {
        EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get());
    }
    return {key, EVP_PKEY_free};
}

// Null for a key that cannot be used.
PublicKey public_key_of(const Json& key) {
    const std::string type = text_at(key, {"kty"});
    const std::string curve = text_at(key, {"crv"});
    const std::shared_ptr<OSSL_PARAM_BLD> builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
    if (type == "RSA") {
        const std::shared_ptr<BIGNUM> n(number_of(bytes_member(key, "n")), BN_free);
        const std::shared_ptr<BIGNUM> e(number_of(bytes_member(key, "e")), BN_free);
        OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
        OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
        return BN_num_bits(n.get()) >= kRsaBitsMin ? build_key("RSA", builder.get()) : nullptr;
    }
    const std::string x = bytes_member(key, "x");
    if (type == "EC") {
        const std::string point = "\x04" + x + bytes_member(key, "y");  // uncompressed, SEC 1
        OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(),
                                        0);
        OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                         point.size());
        return build_key("EC", builder.get());
    }
    if (type == "OKP" && (curve == "Ed25519" || curve == "Ed448")) {
        return {EVP_PKEY_new_raw_public_key_ex(nullptr, curve.c_str(), nullptr, raw(x), x.size()),
                EVP_PKEY_free};
    }
    return nullptr;
}

// A JWS has the two numbers of ECDSA side by side; OpenSSL wants them in DER.
std::string to_der(std::string_view signature) {
    const std::shared_ptr<ECDSA_SIG> pair(ECDSA_SIG_new(), ECDSA_SIG_free);
    const std::size_t half = signature.size() / 2;
    ECDSA_SIG_set0(pair.get(), number_of(signature.substr(0, half)),
                   number_of(signature.substr(half)));
    std::string der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(pair.get(), nullptr), 0)),
                    '\0');
    auto* end = reinterpret_cast<unsigned char*>(der.data());
    i2d_ECDSA_SIG(pair.get(), &end);
    return der;
}

bool is_signed_by(const JwtEnvelope& token, const Algorithm& algorithm, EVP_PKEY* key) {
    const std::shared_ptr<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    EVP_PKEY_CTX* options = nullptr;
    bool is_good = EVP_DigestVerifyInit_ex(context.get(), &options, algorithm.digest, nullptr,
                                           nullptr, key, nullptr) == 1;
    if (is_good && algorithm.name.starts_with("PS")) {
        is_good = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
                  EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1;
    }
    const std::string signature =
        algorithm.name.starts_with("ES") ? to_der(token.signature) : token.signature;
    is_good = is_good && EVP_DigestVerify(context.get(), raw(signature), signature.size(),
                                          raw(token.signed_text), token.signed_text.size()) == 1;
    ERR_clear_error();  // TLS on this thread would take them for its own
    return is_good;
}

}  // namespace

std::shared_ptr<const Json> parse_json_object(std::string_view text) {
    auto value = std::make_shared<const Json>(json_or_null(text));
    return value->is_object() ? value : nullptr;
}

Result<JwtEnvelope> JwtEnvelope::parse(std::string_view compact) {
    if (compact.size() > kTokenBytesMax) {
        return fail(Errc::too_large, fmt::format("the token has {} bytes; at most {} are allowed",
                                                 compact.size(), kTokenBytesMax));
    }
    const auto parts = split_text(compact, '.', 4);
    if (parts.size() != 3) {
        return fail(Errc::malformed, "the token is no JWT: it does not have three parts");
    }
    JwtEnvelope token;
    const auto header = parse_json_object(from_base64_url(parts[0]).value_or(""));
    auto signature = from_base64_url(parts[2]);
    if (!header || !signature || header->contains("crit")) {
        return fail(Errc::malformed, "the token is no JWT: a part of it cannot be read");
    }
    token.algorithm = text_at(*header, {"alg"});
    token.key_id = text_at(*header, {"kid"});
    token.signed_text = compact.substr(0, compact.rfind('.'));
    token.signature = std::move(*signature);
    return token;
}

Result<Jwt> Jwt::open(const JwtEnvelope& envelope) {
    const std::string_view text = envelope.signed_text;
    Jwt token;
    token.x_claims =
        parse_json_object(from_base64_url(text.substr(text.find('.') + 1)).value_or(""));
    if (!token.x_claims) {
        return fail(Errc::malformed, "the token is no JWT: its claims are not a JSON object");
    }
    return token;
}

bool Jwt::has(const std::string& claim) const {
    return x_claims->contains(claim);
}

std::string Jwt::text(const std::string& claim) const {
    return text_at(*x_claims, {claim});
}

std::vector<std::string> Jwt::texts(const std::string& claim) const {
    std::vector<std::string> values;
    if (const auto member = x_claims->find(claim); member != x_claims->end()) {
        for (const Json& value : *member) {  // a single value is a range of one
            if (value.is_string() && !member->is_object()) {
                values.push_back(value.get<std::string>());
            }
        }
    }
    return values;
}

std::optional<WallTime> Jwt::time(const std::string& claim) const {
    constexpr double kSecondsMax = 1e15;
    const auto member = x_claims->find(claim);
    if (member == x_claims->end() || !member->is_number()) {
        return std::nullopt;
    }
    const double seconds = std::clamp(member->get<double>(), 0.0, kSecondsMax);
    return WallTime{static_cast<std::int64_t>(seconds * 1000)};
}

struct KeySet::Key {
    std::string id;
    std::string family;
    std::string algorithm;  // empty: any of its family
    PublicKey key;
};

Result<KeySet> KeySet::parse(std::string_view document) {
    const auto object = parse_json_object(document);
    if (!object || !object->contains("keys")) {
        return fail(Errc::malformed, "it is no JWKS document: no JSON object with \"keys\"");
    }
    KeySet set;
    for (const Json& entry : object->at("keys")) {
        const std::string type = text_at(entry, {"kty"});
        const std::string use = text_at(entry, {"use"});
        if (PublicKey key = public_key_of(entry); key && (use.empty() || use == "sig")) {
            set.x_keys.push_back(std::make_shared<const Key>(
                Key{text_at(entry, {"kid"}), type == "EC" ? text_at(entry, {"crv"}) : type,
                    text_at(entry, {"alg"}), std::move(key)}));
        }
    }
    ERR_clear_error();
    if (set.x_keys.empty()) {
        return fail(Errc::malformed,
                    "it has no signing key of the kinds RSA (2048 bits or more), EC or EdDSA");
    }
    return set;
}

Status KeySet::verify(const JwtEnvelope& token) const {
    const auto* algorithm = std::ranges::find(kAlgorithms, token.algorithm, &Algorithm::name);
    if (algorithm == kAlgorithms.end()) {
        return fail(Errc::invalid_argument,
                    fmt::format("the token's algorithm {} is not allowed", shown(token.algorithm)));
    }
    bool has_key = false;
    for (const auto& key : x_keys) {
        if ((token.key_id.empty() || token.key_id == key->id) && key->family == algorithm->family &&
            (key->algorithm.empty() || key->algorithm == algorithm->name)) {
            has_key = true;
            if (is_signed_by(token, *algorithm, key->key.get())) {
                return {};
            }
        }
    }
    if (has_key) {
        return fail(Errc::invalid_argument, "the token's signature is wrong");
    }
    return fail(Errc::not_found,
                fmt::format("the JWKS has no key {} for {}", shown(token.key_id), algorithm->name));
}

}  // namespace millrace::sasl
