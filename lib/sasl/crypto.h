// The cryptography that mechanisms are built from, by OpenSSL. Byte strings are std::string here,
// since the mechanisms splice them into text.
#pragma once

#include <string>
#include <string_view>

namespace millrace::sasl {

enum class Hash { md5, sha256, sha512 };

std::string digest(Hash hash, std::string_view data);
std::string hmac(Hash hash, std::string_view key, std::string_view data);
// PBKDF2 with HMAC; the result is as long as one digest. `iterations` is at least 1.
std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt, int iterations);

// Bytes that are fit for secrets and nonces.
std::string random_bytes(std::size_t count);
// Compares in a time that depends on neither content.
bool is_same_secret(std::string_view a, std::string_view b);

}  // namespace millrace::sasl
