// Passwords among the settings in the coordinators, encrypted as Kafka's PasswordEncoder does it.
#pragma once

#include <string>
#include <string_view>

#include "lib/base/config.h"

namespace millrace::broker::settings {

// Whether the key, with or without the prefix of a listener, is a password and is stored encrypted.
bool is_password(std::string_view key);

// By the password.encoder.* settings of config. Errors: invalid_argument (no secret), unsupported (an algorithm).
Result<std::string> encode_password(const Config& config, std::string_view password);

struct DecodedPassword {
    std::string password;
    bool by_old_secret = false;  // password.encoder.old.secret has opened it
};
// Errors: invalid_argument (no secret fits), malformed, unsupported.
Result<DecodedPassword> decode_password(const Config& config, std::string_view stored);

}  // namespace millrace::broker::settings
