// Makes OpenSSL find and judge the chain of a peer as Java does, where the two differ. Not for other modules.
#pragma once

#include <vector>

#include "lib/tls/openssl.h"

namespace millrace::tls {

// For a context whose trust store holds these certificates:
// - of several authorities with one name, the issuer is the one whose key has signed;
// - a certificate may have the subject of the trusted authority that has issued it;
// - only the peer's own certificate must be made for its end of the connection, and anyExtendedKeyUsage is for both.
void use_chain_rules_of_java(SSL_CTX* native, const std::vector<OwnedCertificate>& trusted);

// Whether a list of the certificate's issuer names it. Authorities may share a name, so the list
// must be signed by `issuer` where that is known.
bool is_revoked(X509_STORE_CTX* verification, X509* certificate, X509* issuer);

// The first authority above the peer's certificate, in a verified chain, that a loaded revocation
// list names; null if there is none. The search goes on above the anchor, through the trust store.
// Unlike X509_V_FLAG_CRL_CHECK_ALL it does not demand a list from the issuer of each authority.
OwnedCertificate find_revoked_authority(X509_STORE_CTX* verification);

}  // namespace millrace::tls
