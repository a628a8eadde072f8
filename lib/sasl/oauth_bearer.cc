#include "lib/sasl/oauth_bearer.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>

#include "lib/base/base64.h"
#include "lib/base/java_values.h"
#include "lib/base/json_path.h"
#include "lib/base/text.h"
#include "lib/sasl/jwt.h"
#include "lib/sasl/text.h"

namespace millrace::sasl {
namespace {

constexpr char kSeparator = '\x01';
constexpr std::string_view kInvalidToken = R"({"status":"invalid_token"})";

class BearerClient final : public ClientExchange {
 public:
    explicit BearerClient(Bytes message) : x_message(std::move(message)) {}

    Result<std::optional<Bytes>> step(BytesView challenge) override {
        if (x_message) {
            return std::exchange(x_message, std::nullopt);
        }
        if (!challenge.empty()) {
            // A challenge is a refusal. The server fails the exchange once it is acknowledged.
            return to_bytes({&kSeparator, 1});
        }
        x_is_complete = true;
        return std::nullopt;
    }
    bool is_complete() const override { return x_is_complete; }

 private:
    std::optional<Bytes> x_message;
    bool x_is_complete = false;
};

std::optional<std::string_view> token_of(std::string_view pairs) {
    constexpr std::string_view kStart = "auth=Bearer ";
    for (const std::string_view pair : split_text(pairs, kSeparator, kPartsMax)) {
        if (java::equals_ignoring_case(pair.substr(0, kStart.size()), kStart)) {
            return java::trim(pair.substr(kStart.size()));
        }
    }
    return std::nullopt;
}

class BearerExchange final : public ServerExchange {
 public:
    BearerExchange(const TokenValidator& validator, WallTime now)
        : x_validator(validator), x_now(now) {}

    Result<Bytes> step(BytesView response) override {
        if (x_refusal) {
            x_reason = kInvalidToken;
            return fail(*x_refusal);
        }
        const Gs2Message message = parse_gs2(as_text(response)).value_or(Gs2Message{});
        const auto token = token_of(message.rest);
        if (!token) {
            x_reason = "Invalid OAUTHBEARER client first message";
            return fail(Errc::malformed, x_reason);
        }
        Result<Identity> identity = x_validator(*token, x_now);
        if (!identity) {
            x_refusal = identity.error();
            return to_bytes(kInvalidToken);
        }
        if (!message.authorization_id.empty() && message.authorization_id != identity->name) {
            x_reason = kOtherAuthorizationId;
            return fail(Errc::invalid_argument, x_reason);
        }
        x_identity = std::move(*identity);
        return Bytes{};
    }

 private:
    const TokenValidator& x_validator;
    WallTime x_now;
    std::optional<Error> x_refusal;  // sent, and not yet acknowledged
};

Extensions options_after(const JaasEntry& entry, std::string_view prefix) {
    Extensions options;
    for (const auto& [name, value] : entry.options) {
        if (name.starts_with(prefix)) {
            options.emplace(name.substr(prefix.size()), value);
        }
    }
    return options;
}

std::unexpected<Error> no_number(std::string_view option) {
    return fail(Errc::invalid_argument, fmt::format("the JAAS option {} is no number", option));
}

Result<std::int32_t> number_option(const JaasEntry& entry, std::string_view name,
                                   std::int32_t fallback) {
    const auto text = entry.option(name);
    const auto number = text ? java::parse_int32(*text) : fallback;
    if (!number) {
        return no_number(name);
    }
    return *number;
}

Result<nlohmann::json> claims_of(const JaasEntry& entry) {
    nlohmann::json claims = nlohmann::json::object();
    for (const auto& [name, value] : options_after(entry, "unsecuredLoginStringClaim_")) {
        claims[name] = value;
    }
    for (const auto& [name, value] : options_after(entry, "unsecuredLoginNumberClaim_")) {
        const auto number = java::parse_double(value);
        if (!number) {
            return no_number("unsecuredLoginNumberClaim_" + name);
        }
        claims[name] = *number;
    }
    // The first character of a list is its separator.
    for (const auto& [name, value] : options_after(entry, "unsecuredLoginListClaim_")) {
        claims[name] = value.size() < 2
                           ? std::vector<std::string_view>()
                           : split_text(std::string_view(value).substr(1), value[0], kPartsMax);
    }
    return claims;
}

}  // namespace

Result<Extensions> extensions_of(const JaasEntry& entry, std::string_view prefix) {
    Extensions extensions = options_after(entry, prefix);
    for (const auto& [name, value] : extensions) {
        const auto is_letter = [](unsigned char c) { return std::isalpha(c) != 0; };
        if (name.empty() || name == "auth" || !std::ranges::all_of(name, is_letter) ||
            value.contains(kSeparator)) {
            return fail(Errc::invalid_argument,
                        fmt::format("the JAAS option {}{} is no SASL extension: a name has letters "
                                    "only and is not auth",
                                    prefix, name));
        }
    }
    return extensions;
}

std::unique_ptr<ClientExchange> make_bearer_exchange(std::string_view token,
                                                     const Extensions& extensions) {
    std::string message = fmt::format("n,,{0}auth=Bearer {1}{0}", kSeparator, token);
    for (const auto& [name, value] : extensions) {
        message += fmt::format("{}={}{}", name, value, kSeparator);
    }
    return std::make_unique<BearerClient>(to_bytes(message + kSeparator));
}

std::unique_ptr<ServerMechanism> make_bearer_server(TokenValidator validator) {
    return std::make_unique<ServerMechanism>([validator = std::move(validator)](WallTime now) {
        return std::make_unique<BearerExchange>(validator, now);
    });
}

Result<Identity> identity_of(const Jwt& token, const std::string& claim, WallTime now,
                             std::int64_t skew_ms) {
    for (const char* name : {"exp", "nbf", "iat"}) {
        if (token.has(name) && !token.time(name)) {
            return fail(Errc::invalid_argument,
                        fmt::format("the token's claim {} is not a number of seconds", name));
        }
    }
    Identity identity{.name = token.text(claim), .expiry = token.time("exp")};
    // Trimming would let the subject " admin" in as the user "admin".
    const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
    if (java::trim(identity.name) != identity.name ||
        std::ranges::any_of(identity.name, is_control)) {
        return fail(Errc::invalid_argument,
                    fmt::format("the token's claim {} has a control character, or a space at its "
                                "start or end: {}",
                                claim, shown(identity.name)));
    }
    if (identity.name.empty() || !identity.expiry) {
        return fail(Errc::invalid_argument,
                    fmt::format("the token lacks the claim {}", identity.expiry ? claim : "exp"));
    }
    if (now.millis - skew_ms >= identity.expiry->millis) {
        return fail(Errc::invalid_argument,
                    fmt::format("the token of {} expired at {}", shown(identity.name),
                                to_iso8601(*identity.expiry)));
    }
    if (now.millis + skew_ms < token.time("nbf").value_or(WallTime{}).millis) {
        return fail(Errc::invalid_argument,
                    fmt::format("the token of {} is not valid yet", shown(identity.name)));
    }
    return identity;
}

Result<std::unique_ptr<Login>> make_unsecured_login(const JaasEntry& entry,
                                                    std::function<WallTime()> clock) {
    nlohmann::json claims = TRY(claims_of(entry));
    const std::string subject = entry.option("unsecuredLoginPrincipalClaimName").value_or("sub");
    if (text_at(claims, {subject}).empty()) {
        return fail(
            Errc::invalid_argument,
            fmt::format("the JAAS entry for OAUTHBEARER needs unsecuredLoginStringClaim_{}, "
                        "or sasl.login.callback.handler.class and a token endpoint",
                        subject));
    }
    const std::int32_t lifetime = TRY(number_option(entry, "unsecuredLoginLifetimeSeconds", 3600));
    Extensions extensions = TRY(extensions_of(entry, "unsecuredLoginExtension_"));
    return std::make_unique<LocalLogin>("OAUTHBEARER", [=, clock = std::move(clock)]() mutable {
        const std::int64_t now = clock().millis / 1000;
        claims["iat"] = now;
        claims["exp"] = now + lifetime;
        const auto text = claims.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
        return make_bearer_exchange(
            to_base64_url(R"({"alg":"none"})") + "." + to_base64_url(text) + ".", extensions);
    });
}

Result<TokenValidator> make_unsecured_validator(const JaasEntry& entry) {
    const std::int64_t skew_ms =
        TRY(number_option(entry, "unsecuredValidatorAllowableClockSkewMs", 0));
    return [skew_ms, subject = entry.option("unsecuredValidatorPrincipalClaimName").value_or("sub"),
            scope = entry.option("unsecuredValidatorScopeClaimName").value_or("scope"),
            required = entry.option("unsecuredValidatorRequiredScope").value_or("")](
               std::string_view compact, WallTime now) -> Result<Identity> {
        const JwtEnvelope envelope = TRY(JwtEnvelope::parse(compact));
        if (envelope.algorithm != "none" || !envelope.signature.empty()) {
            return fail(
                Errc::invalid_argument,
                "the token is signed, and this listener takes unsecured ones only: set "
                "sasl.server.callback.handler.class and sasl.oauthbearer.jwks.endpoint.url");
        }
        const Jwt token = TRY(Jwt::open(envelope));
        if (now.millis + skew_ms < token.time("iat").value_or(WallTime{}).millis) {
            return fail(Errc::invalid_argument, "the token was issued in the future");
        }
        const std::vector<std::string> granted = token.texts(scope);
        for (const std::string_view wanted : split_text(required, ' ', kPartsMax)) {
            if (!wanted.empty() && std::ranges::find(granted, wanted) == granted.end()) {
                return fail(Errc::invalid_argument,
                            fmt::format("the token lacks the scope {}", wanted));
            }
        }
        return identity_of(token, subject, now, skew_ms);
    };
}

}  // namespace millrace::sasl
