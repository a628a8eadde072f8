#include "lib/tls/chain_rules.h"

#include <openssl/x509v3.h>

#include <algorithm>

namespace millrace::tls {
namespace {

bool has_signed(X509* issuer, X509* certificate) {
    ERR_set_mark();
    const bool fits = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
    ERR_pop_to_mark();
    return fits;
}

bool has_namesakes(const std::vector<OwnedCertificate>& certificates) {
    std::vector<const X509_NAME*> names;
    names.reserve(certificates.size());
    for (const OwnedCertificate& certificate : certificates) {
        names.push_back(X509_get_subject_name(certificate.get()));
    }
    std::ranges::sort(names, [](auto* a, auto* b) { return X509_NAME_cmp(a, b) < 0; });
    return std::ranges::adjacent_find(
               names, [](auto* a, auto* b) { return X509_NAME_cmp(a, b) == 0; }) != names.end();
}

// OpenSSL takes the first candidate of the right name, unless the certificate identifies its issuer's key; those that
// `openssl x509 -req` makes without extensions do not. Candidates that the peer has sent are not tried, as it chooses their number.
int is_issued_by(X509_STORE_CTX* verification, X509* certificate, X509* candidate) {
    if (X509_cmp(certificate, candidate) == 0) {
        return X509_self_signed(certificate, 0) == 1 ? 1 : 0;
    }
    const bool is_sent = sk_X509_find(X509_STORE_CTX_get0_untrusted(verification), candidate) >= 0;
    return X509_check_issued(candidate, certificate) == X509_V_OK &&
                   (is_sent || has_signed(candidate, certificate))
               ? 1
               : 0;
}

// Whether a certificate that names itself as its issuer comes from a trusted authority of the same name. OpenSSL would not look for one,
// so what it checks between two certificates is checked here; an authority with name constraints is left to it.
bool is_of_trusted_namesake(X509_STORE_CTX* verification, X509* certificate) {
    constexpr int kSignatureBitsMin = 63;  // those of SHA-1
    constexpr int kKeyBitsMin = 80;        // those of RSA with 1024 bits
    int bits = 0;
    if (X509_self_signed(certificate, 0) != 1 ||
        X509_get_signature_info(certificate, nullptr, nullptr, &bits, nullptr) != 1 ||
        bits < kSignatureBitsMin) {
        return false;
    }
    STACK_OF(X509)* const namesakes =
        X509_STORE_CTX_get1_certs(verification, X509_get_issuer_name(certificate));
    bool found = false;
    for (int i = 0; i < sk_X509_num(namesakes) && !found; ++i) {
        X509* const authority = sk_X509_value(namesakes, i);
        found = X509_cmp(authority, certificate) != 0 && X509_check_ca(authority) != 0 &&
                (X509_get_extension_flags(authority) & (EXFLAG_CRITICAL | EXFLAG_INVALID)) == 0 &&
                X509_get_ext_by_NID(authority, NID_name_constraints, -1) < 0 &&
                EVP_PKEY_get_security_bits(X509_get0_pubkey(authority)) >= kKeyBitsMin &&
                has_signed(authority, certificate);
    }
    sk_X509_pop_free(namesakes, X509_free);
    return found;
}

bool is_made_for(X509* certificate, int purpose) {
    const std::uint32_t flags = X509_get_extension_flags(certificate);
    return X509_check_purpose(certificate, purpose, 0) == 1 ||
           ((flags & EXFLAG_NSCERT) == 0 &&
            (X509_get_extended_key_usage(certificate) & XKU_ANYEKU) != 0 &&
            (X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE) != 0);
}

int verify_chain(X509_STORE_CTX* verification, void* /*unused*/) {
    const auto* const connection = static_cast<const SSL*>(
        X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx()));
    X509* const peer = X509_STORE_CTX_get0_cert(verification);
    if (is_made_for(peer, SSL_is_server(connection) != 0 ? X509_PURPOSE_SSL_CLIENT
                                                         : X509_PURPOSE_SSL_SERVER)) {
        X509_VERIFY_PARAM_set_purpose(X509_STORE_CTX_get0_param(verification), X509_PURPOSE_ANY);
    }
    // As its own anchor it is still checked for dates, usage, key and host. OpenSSL 3.5 asks for no revocation list for a
    // certificate that looks self-signed, so with such lists it does not become an anchor.
    const bool has_lists = (X509_VERIFY_PARAM_get_flags(X509_STORE_CTX_get0_param(verification)) &
                            X509_V_FLAG_CRL_CHECK) != 0;
    Owned<STACK_OF(X509), free_stack> anchors;
    if (!has_lists && is_of_trusted_namesake(verification, peer)) {
        anchors.reset(sk_X509_new_null());
        sk_X509_push(anchors.get(), peer);
        X509_STORE_CTX_set0_trusted_stack(verification, anchors.get());
    }
    return X509_verify_cert(verification) > 0 ? 1 : 0;
}

// The certificate at this depth of the chain or, above its end, the trusted issuer of `below`.
OwnedCertificate authority_at(X509_STORE_CTX* verification, int depth, X509* below) {
    X509* found = sk_X509_value(X509_STORE_CTX_get0_chain(verification), depth);
    if (found != nullptr) {
        X509_up_ref(found);
    } else if (X509_STORE_CTX_get1_issuer(&found, verification, below) != 1) {
        return nullptr;
    }
    return OwnedCertificate(found);
}

}  // namespace

bool is_revoked(X509_STORE_CTX* verification, X509* certificate, X509* issuer) {
    STACK_OF(X509_CRL)* const lists =
        X509_STORE_CTX_get1_crls(verification, X509_get_issuer_name(certificate));
    bool found = false;
    for (int i = 0; i < sk_X509_CRL_num(lists) && !found; ++i) {
        X509_CRL* const list = sk_X509_CRL_value(lists, i);
        found = X509_CRL_get0_by_cert(list, nullptr, certificate) == 1 &&
                (issuer == nullptr || X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1);
    }
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return found;
}

OwnedCertificate find_revoked_authority(X509_STORE_CTX* verification) {
    constexpr int kDepthMax = 32;  // authorities may have certified each other
    ERR_set_mark();
    OwnedCertificate revoked;
    OwnedCertificate authority =
        authority_at(verification, 1, X509_STORE_CTX_get0_cert(verification));
    // A root cannot be revoked; it is removed from the trust store.
    for (int depth = 1; depth < kDepthMax && authority && X509_self_signed(authority.get(), 0) != 1;
         ++depth) {
        OwnedCertificate issuer = authority_at(verification, depth + 1, authority.get());
        if (is_revoked(verification, authority.get(), issuer.get())) {
            revoked = std::move(authority);
            break;
        }
        authority = std::move(issuer);
    }
    ERR_pop_to_mark();
    return revoked;
}

void use_chain_rules_of_java(SSL_CTX* native, const std::vector<OwnedCertificate>& trusted) {
    SSL_CTX_set_cert_verify_callback(native, verify_chain, nullptr);
    if (has_namesakes(trusted)) {  // it costs a second signature check in each handshake
        X509_STORE_set_check_issued(SSL_CTX_get_cert_store(native), is_issued_by);
    }
}

}  // namespace millrace::tls
