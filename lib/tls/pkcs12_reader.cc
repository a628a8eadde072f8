// PKCS#12 (RFC 7292), bag by bag: PKCS12_parse knows one key only, no password of the key's own, and not Java's mark of trust.
#include <openssl/pkcs12.h>

#include "lib/tls/password_ciphers.h"
#include "lib/tls/store_reader.h"

namespace millrace::tls {
namespace {

// The attribute with which Java marks a trusted certificate entry.
constexpr const char* kTrustedKeyUsage = "2.16.840.1.113894.746875.1.1";

void free_bags(STACK_OF(PKCS12_SAFEBAG) * bags) {
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
}
void free_safes(STACK_OF(PKCS7) * safes) {
    sk_PKCS7_pop_free(safes, PKCS7_free);
}
using Bags = Owned<STACK_OF(PKCS12_SAFEBAG), free_bags>;

Bags open_safe(PKCS7* safe, const char* password) {
    if (safe->d.ptr == nullptr) {
        return nullptr;
    }
    if (!PKCS7_type_is_encrypted(safe)) {
        return Bags(PKCS12_unpack_p7data(safe));
    }
    const PKCS7_ENC_CONTENT& sealed = *safe->d.encrypted->enc_data;
    if (sealed.enc_data == nullptr) {
        return nullptr;
    }
    const auto plain = decrypt_with_password(*sealed.algorithm, view_of(sealed.enc_data), password);
    if (!plain) {
        return nullptr;
    }
    const unsigned char* at = octets(*plain);
    return Bags(reinterpret_cast<STACK_OF(PKCS12_SAFEBAG)*>(ASN1_item_d2i(
        nullptr, &at, static_cast<long>(plain->size()), ASN1_ITEM_rptr(PKCS12_SAFEBAGS))));
}

class Pkcs12Reader {
 public:
    explicit Pkcs12Reader(const StoreAccess& access)
        : x_access(access),
          x_password(access.store_password ? access.store_password->c_str() : "") {}

    Result<StoreContent> read(PKCS12* store) {
        TRY(verify(store));
        const Owned<STACK_OF(PKCS7), free_safes> safes(PKCS12_unpack_authsafes(store));
        if (!safes) {
            return fail(Errc::malformed, "the PKCS12 store is damaged: " + take_openssl_error());
        }
        for (int i = 0; i < sk_PKCS7_num(safes.get()); ++i) {
            const Bags bags = open_safe(sk_PKCS7_value(safes.get(), i), x_password);
            if (!bags) {
                return wrong_store_password(x_access);
            }
            for (int j = 0; j < sk_PKCS12_SAFEBAG_num(bags.get()); ++j) {
                TRY(read_bag(sk_PKCS12_SAFEBAG_value(bags.get(), j)));
            }
        }
        for (OwnedKey& key : x_keys) {
            x_content.keys.push_back(TRY(with_chain(std::move(key), x_certificates)));
        }
        if (x_content.trusted.empty()) {  // `openssl pkcs12 -export -nokeys` marks nothing
            x_content.trusted = std::move(x_certificates);
        }
        return std::move(x_content);
    }

 private:
    // An empty password has two encodings: no bytes, and a NUL.
    Status verify(PKCS12* store) {
        if (PKCS12_mac_present(store) == 0 || PKCS12_verify_mac(store, x_password, -1) == 1) {
            return {};
        }
        if (*x_password == '\0' && PKCS12_verify_mac(store, nullptr, 0) == 1) {
            x_password = nullptr;
            return {};
        }
        return wrong_store_password(x_access);
    }

    Status read_bag(const PKCS12_SAFEBAG* bag) {
        const int kind = PKCS12_SAFEBAG_get_nid(bag);
        if (kind == NID_certBag) {
            return read_certificate(bag);
        }
        if (!x_access.wants_keys || (kind != NID_keyBag && kind != NID_pkcs8ShroudedKeyBag)) {
            return {};
        }
        OwnedKey key;
        if (kind == NID_keyBag) {
            key.reset(EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag)));
            if (!key) {
                return fail(Errc::malformed,
                            "a private key cannot be read: " + take_openssl_error());
            }
        }
        if (!key && x_access.key_password) {
            key = decrypt_key(*PKCS12_SAFEBAG_get0_pkcs8(bag), x_access.key_password->c_str());
        }
        if (!key) {  // keytool ignores -keypass for this format
            key = decrypt_key(*PKCS12_SAFEBAG_get0_pkcs8(bag), x_password);
        }
        if (!key) {
            return wrong_key_password(x_access);
        }
        x_keys.push_back(std::move(key));
        return {};
    }

    Status read_certificate(const PKCS12_SAFEBAG* bag) {
        X509* const certificate = x_certificates.emplace_back(PKCS12_SAFEBAG_get1_cert(bag)).get();
        if (certificate == nullptr) {
            return fail(Errc::malformed, "a certificate cannot be read: " + take_openssl_error());
        }
        const Owned<ASN1_OBJECT, ASN1_OBJECT_free> mark(OBJ_txt2obj(kTrustedKeyUsage, 1));
        if (X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), mark.get(), -1) >= 0 ||
            PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != nullptr) {
            x_content.trusted.push_back(share(certificate));
        }
        return {};
    }

    const StoreAccess& x_access;
    const char* x_password;
    std::vector<OwnedKey> x_keys;
    std::vector<OwnedCertificate> x_certificates;
    StoreContent x_content;
};

}  // namespace

Result<StoreContent> read_pkcs12(BytesView content, const StoreAccess& access) {
    const Owned<PKCS12, PKCS12_free> store(decode(d2i_PKCS12, content));
    if (!store) {
        return fail(Errc::malformed,
                    content.empty() ? "it is empty" : "it is not PEM, PKCS12 or JKS");
    }
    return Pkcs12Reader(access).read(store.get());
}

}  // namespace millrace::tls
