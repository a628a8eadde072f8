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

 private:
    std::unexpected<Error> refuse(std::string reason) {
        x_reason = std::move(reason);
        return fail(Errc::invalid_argument, x_reason);
    }

    const PasswordCheck& x_check;
};

std::unique_ptr<ServerMechanism> server_with(PasswordCheck check) {
    return std::make_unique<ServerMechanism>(
        [check = std::move(check)](WallTime) { return std::make_unique<PlainExchange>(check); });
}

}  // namespace

std::unique_ptr<Login> make_plain_login(std::string_view user, std::string_view password) {
    const Bytes message = to_bytes(fmt::format("{0}{1}{0}{2}", '\0', user, password));
    return std::make_unique<LocalLogin>(
        "PLAIN", [message] { return std::make_unique<SingleToken>(message); });
}

std::unique_ptr<ServerMechanism> make_plain_server(Passwords passwords) {
    return server_with(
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
    return server_with([hash = kind.hash, accounts = std::move(accounts)](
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
