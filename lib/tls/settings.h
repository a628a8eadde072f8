// What a TLS endpoint is configured with, in the terms of Java's key stores and JSSE.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"

namespace millrace::tls {

// A key store or a trust store: a file, or PEM text given in place. PEM, PKCS12 and JKS are told apart by their content.
struct Store {
    std::string path;
    std::string text;  // used instead of the path when not empty
    // Without one the integrity of a JKS file is not checked, as in Java.
    std::optional<std::string> password;

    bool operator==(const Store&) const = default;
    bool empty() const { return path.empty() && text.empty(); }
};

// Whether a server asks its clients for a certificate. One that is shown must be valid in either case.
enum class ClientAuth { none, requested, required };

struct Settings {
    Store key_store;  // a server needs one
    std::optional<std::string>
        key_password;   // of the private key; the store's password when absent
    Store trust_store;  // empty: the authorities of the system
    // Files of revocation lists, PEM or DER. With any, the issuer of a peer's certificate must have a current list among them.
    std::vector<std::string> crl_paths;
    std::vector<std::string>
        protocols;  // "TLSv1.2", "TLSv1.3"; empty: both. Older ones are skipped.
    std::vector<std::string>
        cipher_suites;  // IANA names, as Java has them; empty: those with forward secrecy
    ClientAuth client_auth = ClientAuth::none;
    bool verify_server_name =
        true;  // a client checks that the certificate names the host it connected to
    // A server leaves sending to the kernel (kTLS) from the first long stretch of a file on, where the kernel and the stream below
    // can do that. Such a connection is closed in order when its peer asks for a KeyUpdate or for renegotiation.
    bool kernel_sends = false;
    // What the certificate must name, if a client checks names. Empty: the host that it connected to.
    std::string server_name{};
    bool accepts_any_server = false;  // a client checks neither the chain nor the name
    // Without cipher_suites, TLS 1.2 has all default suites of OpenSSL, which old web servers need.
    bool has_older_suites = false;

    bool operator==(const Settings&) const = default;
};

// Checks the value of a setting such as ssl.keystore.type: empty, JKS, JCEKS, PKCS12, P12 or PEM, in any case. Errors: unsupported.
Status check_store_type(std::string_view type);

}  // namespace millrace::tls
