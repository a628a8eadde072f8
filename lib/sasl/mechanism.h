// The two sides of a SASL mechanism (RFC 4422). A mechanism turns tokens into tokens; the protocol
// that carries them is the caller's. Only authentication is offered, no security layer.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::sasl {

// The client's side of one authentication. It is used as Java's SaslClient is.
class ClientExchange {
 public:
    virtual ~ClientExchange() = default;

    // Takes the server's last token, an empty one in the first call, and returns the token to send.
    // A token may be empty; nullopt means that nothing is to be sent. An error ends the exchange.
    virtual Result<std::optional<Bytes>> step(BytesView challenge) = 0;
    // True once the mechanism needs no further challenge. A token that the last step returned must
    // still be sent, and the server may still refuse it.
    virtual bool is_complete() const = 0;
};

// A client's credentials for one mechanism. All connections of one loop may share it.
class Login {
 public:
    using Callback = std::move_only_function<void(Result<std::unique_ptr<ClientExchange>>)>;

    virtual ~Login() = default;

    // The registered name, such as "SCRAM-SHA-256".
    virtual std::string_view mechanism() const = 0;
    // Makes the exchange for a connection to `host`. `then` runs inside this call or, if a KDC or a
    // token endpoint must be asked first, later on the loop; never after the Login is destroyed.
    virtual void begin(const std::string& host, Callback then) = 0;
};

// A login that asks nobody before an exchange.
class LocalLogin final : public Login {
 public:
    LocalLogin(std::string_view name, std::function<std::unique_ptr<ClientExchange>()> make)
        : x_name(name), x_make(std::move(make)) {}

    std::string_view mechanism() const override { return x_name; }
    void begin(const std::string& /*host*/, Callback then) override { then(x_make()); }

 private:
    std::string x_name;
    std::function<std::unique_ptr<ClientExchange>()> x_make;
};

// Who a server has authenticated.
struct Identity {
    // The user. For GSSAPI it is the whole Kerberos principal; see KerberosRules.
    std::string name;
    // When the credential ends, if it does (bearer tokens, delegation tokens).
    std::optional<WallTime> expiry;
    // True if a delegation token of that user was shown instead of the user's own credential.
    bool by_delegation_token = false;
};

// The server's side of one authentication. It is used as Java's SaslServer is.
class ServerExchange {
 public:
    virtual ~ServerExchange() = default;

    // Takes the client's token and returns the one to answer with, which may be empty. An error ends
    // the exchange. Its message is for the server's log: it holds no secret, but may tell whether a
    // user exists, so it is not for the client.
    virtual Result<Bytes> step(BytesView response) = 0;
    // Null until the client is authenticated. The token of the last step must still be sent.
    const Identity* identity() const { return x_identity ? &*x_identity : nullptr; }
    // After an error: what the client may be told. Empty if only that it has failed.
    std::string public_reason() const { return x_reason; }

 protected:
    std::optional<Identity> x_identity;
    std::string x_reason;
};

// A server's credentials for one mechanism. It must outlive its exchanges.
class ServerMechanism {
 public:
    // `now` is the time against which the lifetime of the client's credential is checked.
    std::move_only_function<std::unique_ptr<ServerExchange>(WallTime now)> begin;
};

}  // namespace millrace::sasl
