// Encrypts and authenticates what is stored outside the cluster, with AES-256-GCM from OpenSSL.
#pragma once

#include <string>
#include <string_view>

#include "lib/base/bytes.h"
#include "lib/base/result.h"

namespace millrace::sasl {

// It takes tens of milliseconds, so it must not run on a loop.
std::string derive_key(std::string_view secret, std::string_view salt);

// The nonce is a keyed hash of the text, so the same text and key give the same bytes.
Bytes seal(std::string_view key, BytesView plain);
// Errors: invalid_argument (the key is wrong, or the bytes were altered).
Result<Bytes> unseal(std::string_view key, BytesView sealed);

}  // namespace millrace::sasl
