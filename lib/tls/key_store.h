// A key store for a peer that cannot read its file, such as a broker that is given a client's key.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "lib/runtime/file_system.h"
#include "lib/tls/settings.h"

namespace millrace::tls {

struct PemKey {
    std::string key;            // PKCS #8, not encrypted
    std::string chain;          // the key's own certificate first
    std::string subject;        // of that certificate
    std::size_t key_count = 0;  // in the store
};

// The first key of a store of any format. Errors: those of Context::load.
Result<PemKey> read_key_as_pem(runtime::FileSystem& files, const Store& store,
                               const std::optional<std::string>& key_password);

}  // namespace millrace::tls
