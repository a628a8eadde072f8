#include "lib/sasl/crypto.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "lib/base/check.h"

namespace millrace::sasl {
namespace {

const EVP_MD* algorithm_of(Hash hash) {
    switch (hash) {
        case Hash::md5:
            return EVP_md5();
        case Hash::sha256:
            return EVP_sha256();
        case Hash::sha512:
            return EVP_sha512();
    }
    UNREACHABLE();
}

std::string room_for(Hash hash) {
    return std::string(static_cast<std::size_t>(EVP_MD_get_size(algorithm_of(hash))), '\0');
}

// Never null: OpenSSL takes a null key for "the key of the last call".
const unsigned char* input(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}

unsigned char* output(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
}

int length(std::string_view text) {
    return static_cast<int>(text.size());
}

}  // namespace

std::string digest(Hash hash, std::string_view data) {
    std::string result = room_for(hash);
    CHECK(EVP_Digest(input(data), data.size(), output(result), nullptr, algorithm_of(hash),
                     nullptr) == 1);
    return result;
}

std::string hmac(Hash hash, std::string_view key, std::string_view data) {
    std::string result = room_for(hash);
    CHECK(HMAC(algorithm_of(hash), input(key), length(key), input(data), data.size(),
               output(result), nullptr) != nullptr);
    return result;
}

std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt, int iterations) {
    std::string result = room_for(hash);
    CHECK(PKCS5_PBKDF2_HMAC(password.data(), length(password), input(salt), length(salt),
                            iterations, algorithm_of(hash), length(result), output(result)) == 1);
    return result;
}

std::string random_bytes(std::size_t count) {
    std::string result(count, '\0');
    CHECK(RAND_bytes(output(result), length(result)) == 1, "the system gives no random bytes");
    return result;
}

bool is_same_secret(std::string_view a, std::string_view b) {
    // Digests are compared, so that the time does not tell the length either.
    const std::string first = digest(Hash::sha256, a);
    const std::string second = digest(Hash::sha256, b);
    return CRYPTO_memcmp(first.data(), second.data(), first.size()) == 0;
}

}  // namespace millrace::sasl
