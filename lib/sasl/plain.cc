#include "lib/sasl/plain.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "lib/base/text.h"
#include "lib/sasl/crypto.h"
#include "lib/sasl/text.h"

namespace millrace::sasl {
namespace {

using Passwords = std::map<std::string, std::string>;
// Returns the reason for the log if the password is not that of the user, or an empty string.
using PasswordCheck = std::function<std::string(const std::string& user, std::string_view)>;

class PlainClient final : public ClientExchange {
 public:
    explicit PlainClient(Bytes message) : x_message(std::move(message)) {}

    Result<std::optional<Bytes>> step(BytesView) override {
        return std::exchange(x_message, std::nullopt);
    }
    bool is_complete() const override { return !x_message; }

 private:
    std::optional<Bytes> x_message;
};

class PlainLogin final : public Login {
 public:
    explicit PlainLogin(Bytes message) : x_message(std::move(message)) {}

    std::string_view mechanism() const override { return "PLAIN"; }
    void begin(const std::string&, Callback then) override {
        then(std::make_unique<PlainClient>(x_message));
    }

 private:
    Bytes x_message;
};

class PlainExchange final : public ServerExchange {
 public:
    explicit PlainExchange(const PasswordCheck& check) : x_check(check) {}

    Result<Bytes> step(BytesView response) override {
        const auto parts = split_text(as_text(response), '\0', 4);
        if (parts.size() != 3) {
            return refuse(fmt::format("Invalid SASL/PLAIN response: expected 3 tokens, got {}",
                                      parts.size()));
        }
        const std::string user(parts[1]);
        if (user.empty() || parts[2].empty()) {
            return refuse(fmt::format("Authentication failed: {} not specified",
                                      user.empty() ? "username" : "password"));
        }
        if (std::string refusal = x_check(user, parts[2]); !refusal.empty()) {
            x_reason = "Authentication failed: Invalid username or password";
            return fail(Errc::invalid_argument, std::move(refusal));
        }
        if (!parts[0].empty() && parts[0] != user) {
            return refuse(std::string(kOtherAuthorizationId));
        }
        x_identity.emplace().name = user;
        return Bytes{};
    }
    const Identity* identity() const override { return x_identity ? &*x_identity : nullptr; }
    std::string public_reason() const override { return x_reason; }

 private:
    std::unexpected<Error> refuse(std::string reason) {
        x_reason = std::move(reason);
        return fail(Errc::invalid_argument, x_reason);
    }

    const PasswordCheck& x_check;
    std::optional<Identity> x_identity;
    std::string x_reason;
};

class PlainServer final : public ServerMechanism {
 public:
    explicit PlainServer(PasswordCheck check) : x_check(std::move(check)) {}

    std::unique_ptr<ServerExchange> begin(WallTime) override {
        return std::make_unique<PlainExchange>(x_check);
    }

 private:
    PasswordCheck x_check;
};

}  // namespace

std::unique_ptr<Login> make_plain_login(std::string_view user, std::string_view password) {
    return std::make_unique<PlainLogin>(
        to_bytes(fmt::format("{0}{1}{0}{2}", '\0', user, password)));
}

std::unique_ptr<ServerMechanism> make_plain_server(Passwords passwords) {
    return std::make_unique<PlainServer>(
        [passwords = std::move(passwords)](const std::string& user, std::string_view password) {
            const auto known = passwords.find(user);
            const bool is_known = known != passwords.end();
            if (is_same_secret(password, is_known ? known->second : "")) {
                return std::string();
            }
            return is_known ? fmt::format("wrong password for user {}", shown(user))
                            : fmt::format("the JAAS configuration has no user {}", shown(user));
        });
}

// The check of a decoy takes as long as that of a real credential.
std::unique_ptr<ServerMechanism> make_plain_server(const ScramKind& kind, ScramAccounts accounts) {
    return std::make_unique<PlainServer>([hash = kind.hash, accounts = std::move(accounts)](
                                             const std::string& user, std::string_view password) {
        const ScramAccount account = accounts(user, false).value_or(ScramAccount{.is_decoy = true});
        const ScramCredential& stored = account.credential;
        const int iterations = std::max(stored.iterations, kScramIterationsMin);
        const auto given = ScramCredential::of_salted_password(
            hash, pbkdf2(hash, password, stored.salt, iterations), stored.salt, iterations);
        if (account.is_decoy) {
            return fmt::format("no credential for user {}", shown(user));
        }
        return is_same_secret(given.stored_key, stored.stored_key)
                   ? std::string()
                   : fmt::format("wrong password for user {}", shown(user));
    });
}

}  // namespace millrace::sasl
