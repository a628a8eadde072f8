// The mechanism PLAIN (RFC 4616). The password travels as it is, so it belongs inside TLS.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "lib/sasl/mechanism.h"
#include "lib/sasl/scram.h"

namespace millrace::sasl {

class SingleToken final : public ClientExchange {
 public:
    explicit SingleToken(Bytes message) : x_message(std::move(message)) {}

    Result<std::optional<Bytes>> step(BytesView) override {
        return std::exchange(x_message, std::nullopt);
    }
    bool is_complete() const override { return !x_message; }

 private:
    std::optional<Bytes> x_message;
};

std::unique_ptr<Login> make_plain_login(std::string_view user, std::string_view password);

// `passwords` are by the name of the user.
std::unique_ptr<ServerMechanism> make_plain_server(std::map<std::string, std::string> passwords);

// Checks the password against the SCRAM credential of the user, so that no password is stored.
std::unique_ptr<ServerMechanism> make_plain_server(const ScramKind& kind, ScramAccounts accounts);

}  // namespace millrace::sasl
