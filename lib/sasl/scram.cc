#include "lib/sasl/scram.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/sasl/text.h"

namespace millrace::sasl {
namespace {

// More would let a server keep its client's loop busy for seconds.
constexpr std::int32_t kClientIterationsMax = 1'000'000;
// Longer messages are refused: an exchange holds on to them before the client is known.
constexpr std::size_t kMessageBytesMax = 8192;
// Of a nonce or a salt, before it is written as text.
constexpr std::size_t kNonceBytes = 16;

// The value of the first "name=value" between the commas of a message.
std::optional<std::string_view> attribute(std::string_view message, std::string_view name) {
    for (const std::string_view part : split_text(message, ',', kPartsMax)) {
        if (part.starts_with(name) && part.substr(name.size()).starts_with('=')) {
            return part.substr(name.size() + 1);
        }
    }
    return std::nullopt;
}

std::optional<std::string> bytes_attribute(std::string_view message, std::string_view name) {
    const auto text = attribute(message, name);
    return text ? from_base64(*text) : std::nullopt;
}

// `a` and `b` are equally long.
std::string exclusive_or(std::string a, std::string_view b) {
    std::ranges::transform(a, b, a.begin(),
                           [](char x, char y) { return static_cast<char>(x ^ y); });
    return a;
}

class ScramClient final : public ClientExchange {
 public:
    ScramClient(Hash hash, const ScramUser& user, std::string nonce)
        : x_hash(hash),
          x_password(user.password),
          x_nonce(std::move(nonce)),
          x_first(fmt::format("n={},r={}{}", to_sasl_name(user.name), x_nonce,
                              user.is_token ? ",tokenauth=true" : "")) {}

    Result<std::optional<Bytes>> step(BytesView challenge) override {
        switch (std::exchange(x_state, State::failed)) {
            case State::start:
                x_state = State::sent_first;
                return to_bytes("n,," + x_first);
            case State::sent_first:
                return prove(as_text(challenge));
            case State::sent_proof:
                if (!is_same_secret(bytes_attribute(as_text(challenge), "v").value_or(""),
                                    x_server_signature)) {
                    return fail(Errc::invalid_argument,
                                "SCRAM: the server has not proved that it knows the password");
                }
                x_state = State::complete;
                return std::nullopt;
            case State::complete:
            case State::failed:
                break;
        }
        return fail(Errc::malformed, "SCRAM: a challenge after the end of the exchange");
    }
    bool is_complete() const override { return x_state == State::complete; }

 private:
    enum class State { start, sent_first, sent_proof, complete, failed };

    Result<std::optional<Bytes>> prove(std::string_view server_first) {
        const auto nonce = attribute(server_first, "r");
        const auto salt = bytes_attribute(server_first, "s");
        const auto iterations = java::parse_int32(attribute(server_first, "i").value_or(""));
        if (!nonce || !salt || !iterations || !nonce->starts_with(x_nonce)) {
            return fail(Errc::malformed, "SCRAM: the server's first message is invalid");
        }
        if (*iterations < kScramIterationsMin || *iterations > kClientIterationsMax) {
            return fail(Errc::invalid_argument,
                        fmt::format("SCRAM: the server asks for {} iterations; allowed: {} to {}",
                                    *iterations, kScramIterationsMin, kClientIterationsMax));
        }
        const std::string salted = pbkdf2(x_hash, x_password, *salt, *iterations);
        const auto keys = ScramCredential::of_salted_password(x_hash, salted, *salt, *iterations);
        const std::string unproved = fmt::format("c=biws,r={}", *nonce);
        const std::string signed_text = fmt::format("{},{},{}", x_first, server_first, unproved);
        const std::string proof = exclusive_or(hmac(x_hash, salted, "Client Key"),
                                               hmac(x_hash, keys.stored_key, signed_text));
        x_server_signature = hmac(x_hash, keys.server_key, signed_text);
        x_state = State::sent_proof;
        return to_bytes(fmt::format("{},p={}", unproved, to_base64(proof)));
    }

    Hash x_hash;
    std::string x_password;
    std::string x_nonce;
    std::string x_first;  // without the GS2 header
    std::string x_server_signature;
    State x_state = State::start;
};

class ScramExchange final : public ServerExchange {
 public:
    ScramExchange(Hash hash, const ScramAccounts& accounts, std::string nonce, WallTime now)
        : x_hash(hash), x_accounts(accounts), x_nonce(std::move(nonce)), x_now(now) {}

    Result<Bytes> step(BytesView response) override {
        const State state = std::exchange(x_state, State::over);
        if (response.size() > kMessageBytesMax) {
            return fail(Errc::too_large, fmt::format("a message of {} bytes", response.size()));
        }
        if (state == State::start) {
            return challenge(as_text(response));
        }
        if (state == State::challenged) {
            return verify(as_text(response));
        }
        return fail(Errc::malformed, "a message after the end of the exchange");
    }

 private:
    enum class State { start, challenged, over };

    Result<Bytes> challenge(std::string_view message) {
        const Gs2Message first = parse_gs2(message).value_or(Gs2Message{});
        const auto name = from_sasl_name(attribute(first.rest, "n").value_or(""));
        const std::string_view nonce = attribute(first.rest, "r").value_or("");
        if (!name || name->empty() || nonce.empty()) {
            return fail(Errc::malformed, "the client's first message is not one of SCRAM");
        }
        if (!first.authorization_id.empty() && first.authorization_id != *name) {
            x_reason = kOtherAuthorizationId;
            return fail(Errc::invalid_argument, x_reason);
        }
        const bool is_token =
            java::equals_ignoring_case(attribute(first.rest, "tokenauth").value_or(""), "true");
        x_who = fmt::format("{} {}", is_token ? "delegation token" : "user", shown(*name));
        std::optional<ScramAccount> account = x_accounts(*name, is_token);
        if (!account) {
            return fail(Errc::not_found, fmt::format("no credential for {}", x_who));
        }
        x_account = std::move(*account);
        if (x_account.credential.iterations < kScramIterationsMin) {
            return fail(Errc::invalid_argument,
                        fmt::format("the credential of {} has fewer than {} iterations", x_who,
                                    kScramIterationsMin));
        }
        x_nonce.insert(0, nonce);
        const std::string answer =
            fmt::format("r={},s={},i={}", x_nonce, to_base64(x_account.credential.salt),
                        x_account.credential.iterations);
        x_transcript = fmt::format("{},{},", first.rest, answer);
        x_state = State::challenged;
        return to_bytes(answer);
    }

    Result<Bytes> verify(std::string_view message) {
        const std::string_view unproved = message.substr(0, message.rfind(",p="));
        const auto proof = bytes_attribute(message.substr(unproved.size()), "p");
        // librdkafka before 2.6.1 puts its own nonce in front once more. Kafka takes that too.
        if (!proof || !unproved.starts_with("c=") ||
            !attribute(unproved, "r").value_or("").ends_with(x_nonce)) {
            return fail(Errc::malformed,
                        fmt::format("the last message of {} has no proof or another nonce", x_who));
        }
        x_transcript += unproved;
        const ScramCredential& keys = x_account.credential;
        const std::string signature = hmac(x_hash, keys.stored_key, x_transcript);
        const bool is_proved =
            proof->size() == signature.size() &&
            is_same_secret(digest(x_hash, exclusive_or(*proof, signature)), keys.stored_key);
        if (x_account.is_decoy) {
            return fail(Errc::not_found, fmt::format("no credential for {}", x_who));
        }
        if (!is_proved) {
            return fail(Errc::invalid_argument, fmt::format("wrong password for {}", x_who));
        }
        if (x_account.identity.expiry && *x_account.identity.expiry < x_now) {
            return fail(Errc::invalid_argument, fmt::format("{} has expired", x_who));
        }
        x_identity = x_account.identity;
        return to_bytes("v=" + to_base64(hmac(x_hash, keys.server_key, x_transcript)));
    }

    Hash x_hash;
    const ScramAccounts& x_accounts;
    std::string x_nonce;  // the server's part; after the first message the whole
    WallTime x_now;
    State x_state = State::start;
    std::string x_who;  // for messages
    ScramAccount x_account;
    std::string x_transcript;  // AuthMessage of the RFC, as far as it has come
};

}  // namespace

const ScramKind* find_scram(std::string_view name) {
    const auto* kind = std::ranges::find(kScramKinds, name, &ScramKind::name);
    return kind == kScramKinds.end() ? nullptr : kind;
}

const ScramKind* find_scram(std::int8_t number) {
    const auto* kind = std::ranges::find(kScramKinds, number, &ScramKind::number);
    return kind == kScramKinds.end() ? nullptr : kind;
}

ScramCredential ScramCredential::of_salted_password(Hash hash, std::string_view salted_password,
                                                    std::string salt, std::int32_t iterations) {
    return {.salt = std::move(salt),
            .stored_key = digest(hash, hmac(hash, salted_password, "Client Key")),
            .server_key = hmac(hash, salted_password, "Server Key"),
            .iterations = iterations};
}

ScramCredential ScramCredential::of_password(Hash hash, std::string_view password,
                                             std::int32_t iterations) {
    const std::string salt = make_scram_nonce();
    return of_salted_password(hash, pbkdf2(hash, password, salt, iterations), salt, iterations);
}

std::optional<ScramCredential> ScramCredential::parse(std::string_view text) {
    auto salt = bytes_attribute(text, "salt");
    auto stored_key = bytes_attribute(text, "stored_key");
    auto server_key = bytes_attribute(text, "server_key");
    const auto iterations = java::parse_int32(attribute(text, "iterations").value_or(""));
    if (!salt || !stored_key || !server_key || !iterations) {
        return std::nullopt;
    }
    return ScramCredential{std::move(*salt), std::move(*stored_key), std::move(*server_key),
                           *iterations};
}

std::string ScramCredential::to_string() const {
    return fmt::format("salt={},stored_key={},server_key={},iterations={}", to_base64(salt),
                       to_base64(stored_key), to_base64(server_key), iterations);
}

std::string make_scram_nonce() {
    return to_hex(as_bytes(random_bytes(kNonceBytes)));
}

ScramAccount make_decoy_account(const ScramKind& kind, std::string_view secret,
                                std::string_view name, bool is_token) {
    const std::string keyed = hmac(kind.hash, secret, fmt::format("{}:{}", is_token, name));
    ScramAccount account{.is_decoy = true};
    account.credential.salt = to_hex(as_bytes(keyed).first(kNonceBytes));
    account.credential.stored_key = keyed;
    return account;
}

std::unique_ptr<Login> make_scram_login(const ScramKind& kind, ScramUser user, NonceSource nonces) {
    return std::make_unique<LocalLogin>(
        kind.name, [kind, user = std::move(user), nonces = std::move(nonces)] {
            return std::make_unique<ScramClient>(kind.hash, user, nonces());
        });
}

std::unique_ptr<ServerMechanism> make_scram_server(const ScramKind& kind, ScramAccounts accounts,
                                                   NonceSource nonces) {
    return std::make_unique<ServerMechanism>(
        [kind, accounts = std::move(accounts), nonces = std::move(nonces)](WallTime now) {
            return std::make_unique<ScramExchange>(kind.hash, accounts, nonces(), now);
        });
}

}  // namespace millrace::sasl
