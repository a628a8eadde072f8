// The authentication types that use a user name and a password.
#pragma once

#include <string_view>

namespace millrace::kube_operator::api {

inline constexpr std::string_view kPlainLogin = "plain";
inline constexpr std::string_view kScram256Login = "scram-sha-256";
inline constexpr std::string_view kScram512Login = "scram-sha-512";

// The SASL mechanism of such a type is its name in upper case.
constexpr bool is_password_login(std::string_view type) {
    return type == kPlainLogin || type == kScram256Login || type == kScram512Login;
}

// The class in the JAAS entry of such a type.
constexpr std::string_view login_module_of(std::string_view type) {
    return type == kPlainLogin ? "org.apache.kafka.common.security.plain.PlainLoginModule"
                               : "org.apache.kafka.common.security.scram.ScramLoginModule";
}

}  // namespace millrace::kube_operator::api
