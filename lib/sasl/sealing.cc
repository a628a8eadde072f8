#include "lib/sasl/sealing.h"

#include <openssl/evp.h>

#include <algorithm>
#include <climits>
#include <memory>

#include "lib/base/check.h"
#include "lib/sasl/crypto.h"

namespace millrace::sasl {
namespace {

constexpr int kSealingIterations = 100'000;
constexpr std::size_t kSealNonceBytes = 12;
constexpr std::size_t kSealTagBytes = 16;

const unsigned char* sealing_input(BytesView bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

// The tag is written by an encryption, and checked by a decryption.
bool run_gcm(std::string_view key, BytesView nonce, BytesView input, std::byte* output,
             std::byte* tag, bool encrypts) {
    const std::string cipher_key = hmac(Hash::sha256, key, "cipher");
    const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> state(
        EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
    auto* const out = reinterpret_cast<unsigned char*>(output);
    const auto pass_tag = [&](int how) {
        return EVP_CIPHER_CTX_ctrl(state.get(), how, kSealTagBytes, tag) == 1;
    };
    int size = 0;
    return input.size() < INT_MAX &&
           EVP_CipherInit(state.get(), EVP_aes_256_gcm(), sealing_input(as_bytes(cipher_key)),
                          sealing_input(nonce), encrypts ? 1 : 0) == 1 &&
           (input.empty() || EVP_CipherUpdate(state.get(), out, &size, sealing_input(input),
                                              static_cast<int>(input.size())) == 1) &&
           (encrypts || pass_tag(EVP_CTRL_GCM_SET_TAG)) &&
           EVP_CipherFinal(state.get(), out + size, &size) == 1 &&
           (!encrypts || pass_tag(EVP_CTRL_GCM_GET_TAG));
}

}  // namespace

std::string derive_key(std::string_view secret, std::string_view salt) {
    return pbkdf2(Hash::sha256, secret, salt, kSealingIterations);
}

Bytes seal(std::string_view key, BytesView plain) {
    const std::string nonce = hmac(Hash::sha256, hmac(Hash::sha256, key, "nonce"), as_text(plain));
    Bytes sealed = to_bytes(nonce.substr(0, kSealNonceBytes));
    sealed.resize(kSealNonceBytes + plain.size() + kSealTagBytes);
    std::byte* const body = sealed.data() + kSealNonceBytes;
    const bool is_sealed = run_gcm(key, as_bytes(nonce).first(kSealNonceBytes), plain, body,
                                   body + plain.size(), true);
    CHECK(is_sealed, "OpenSSL cannot encrypt");
    return sealed;
}

Result<Bytes> unseal(std::string_view key, BytesView sealed) {
    if (sealed.size() >= kSealNonceBytes + kSealTagBytes) {
        Bytes plain(sealed.begin() + kSealNonceBytes, sealed.end());
        const std::size_t size = plain.size() - kSealTagBytes;
        if (run_gcm(key, sealed.first(kSealNonceBytes), sealed.subspan(kSealNonceBytes, size),
                    plain.data(), plain.data() + size, false)) {
            plain.resize(size);
            return plain;
        }
    }
    return fail(Errc::invalid_argument, "the secret does not decrypt it");
}

}  // namespace millrace::sasl
