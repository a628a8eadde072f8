// Each simulated broker derives the key of the backup at each start, which would take half of a run's
// time. The linker sends those calls here, where OpenSSL computes each result once.
#include <openssl/evp.h>

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <vector>

namespace millrace::sim::backup {

decltype(PKCS5_PBKDF2_HMAC) real_pbkdf2 asm("__real_PKCS5_PBKDF2_HMAC");
decltype(PKCS5_PBKDF2_HMAC) cached_pbkdf2 asm("__wrap_PKCS5_PBKDF2_HMAC");

int cached_pbkdf2(const char* password, int password_size, const unsigned char* salt, int salt_size,
                  int iterations, const EVP_MD* digest, int size, unsigned char* out) {
    using Input = std::tuple<std::string, std::string, int, int, int>;
    static std::map<Input, std::vector<unsigned char>> keys;
    auto& key =
        keys[{std::string(password, password + password_size), std::string(salt, salt + salt_size),
              iterations, EVP_MD_get_type(digest), size}];
    if (key.empty()) {
        if (real_pbkdf2(password, password_size, salt, salt_size, iterations, digest, size, out) !=
            1) {
            return 0;
        }
        key.assign(out, out + size);
    }
    std::ranges::copy(key, out);
    return 1;
}

}  // namespace millrace::sim::backup
