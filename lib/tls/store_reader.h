// Reads the three formats of stores. Not for other modules.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lib/base/result.h"
#include "lib/tls/openssl.h"

namespace millrace::tls {

struct KeyEntry {
    OwnedKey key;
    std::vector<OwnedCertificate> chain;  // the key's own certificate first; never empty
};

struct StoreContent {
    std::vector<KeyEntry> keys;
    // What a trust store trusts. As in Java, that includes the first certificate of each key.
    std::vector<OwnedCertificate> trusted;
};

struct StoreAccess {
    std::optional<std::string> store_password;
    std::optional<std::string> key_password;
    bool wants_keys = false;  // otherwise private keys are not decrypted
};

// Tells the format by the content. Errors: malformed, invalid_argument (a password, a key without its certificate), unsupported.
Result<StoreContent> read_store(BytesView content, const StoreAccess& access);
Result<StoreContent> read_jks(BytesView content, const StoreAccess& access);
Result<StoreContent> read_pkcs12(BytesView content, const StoreAccess& access);

// Finds the certificate of a key among others, and behind it those of its issuers. Errors: invalid_argument.
Result<KeyEntry> with_chain(OwnedKey key, const std::vector<OwnedCertificate>& certificates);

std::unexpected<Error> wrong_store_password(const StoreAccess& access);
std::unexpected<Error> wrong_key_password(const StoreAccess& access);

}  // namespace millrace::tls
