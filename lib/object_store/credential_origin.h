// Where credentials come from. The user chooses one origin, and there is no fall-back to another.
#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "lib/http/url_client.h"
#include "lib/object_store/signer.h"

namespace millrace::object_store {

struct CredentialsFile {
    std::string path;
    std::string profile;
};

// A file whose first line is the secret.
struct SecretFile {
    std::string path;
    std::string_view setting;  // a literal, for messages
    bool is_base64 = false;
};

// A server that gives temporary keys or a bearer token.
struct TokenService {
    enum class Kind { sts, container, instance, google, azure };

    Kind kind = Kind::sts;
    runtime::ServerUrl server;
    std::string path;      // of the container's credentials, or of Azure's tenant
    SecretFile token;      // is shown to the server, unless its path is empty
    std::string identity;  // the role's ARN, or Azure's client id

    // Such a server knows its caller by the connection, so no proxy may come between them.
    bool is_local() const { return kind != Kind::sts && kind != Kind::azure; }
};

using CredentialOrigin = std::variant<Credentials, CredentialsFile, SecretFile, TokenService>;

}  // namespace millrace::object_store
