// PKCS#12 (RFC 7292), bag by bag: PKCS12_parse knows one key only, no password of the key's own, and not Java's mark of trust.

// Java 8 and OpenSSL 1 encrypt certificates with RC2. OpenSSL 3 has that only in a loadable module and in its deprecated functions.
#define OPENSSL_SUPPRESS_DEPRECATED

#include <openssl/pkcs12.h>
#include <openssl/rc2.h>

#include <array>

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

Bags decrypt_rc2(const PKCS7_ENC_CONTENT& sealed, int key_size, const char* password) {
    const Owned<PBEPARAM, PBEPARAM_free> parameters(static_cast<PBEPARAM*>(
        ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), sealed.algorithm->parameter)));
    if (!parameters || sealed.enc_data == nullptr || sealed.enc_data->length % RC2_BLOCK != 0) {
        return nullptr;
    }
    const auto derive = [&](int purpose, unsigned char* into, int size) {
        return PKCS12_key_gen_utf8(password, -1, parameters->salt->data, parameters->salt->length,
                                   purpose, static_cast<int>(ASN1_INTEGER_get(parameters->iter)),
                                   size, into, EVP_sha1()) == 1;
    };
    std::array<unsigned char, 16> key{};
    std::array<unsigned char, RC2_BLOCK> iv{};
    if (!derive(PKCS12_KEY_ID, key.data(), key_size) ||
        !derive(PKCS12_IV_ID, iv.data(), RC2_BLOCK)) {
        return nullptr;
    }
    RC2_KEY schedule;
    RC2_set_key(&schedule, key_size, key.data(), key_size * 8);
    std::vector<unsigned char> plain(view_of(sealed.enc_data).size());
    RC2_cbc_encrypt(sealed.enc_data->data, plain.data(), sealed.enc_data->length, &schedule,
                    iv.data(), RC2_DECRYPT);
    const unsigned char* at = plain.data();  // the padding lies behind what DER reads
    return Bags(reinterpret_cast<STACK_OF(PKCS12_SAFEBAG)*>(
        ASN1_item_d2i(nullptr, &at, sealed.enc_data->length, ASN1_ITEM_rptr(PKCS12_SAFEBAGS))));
}

Bags open_safe(PKCS7* safe, const char* password) {
    if (safe->d.ptr == nullptr) {
        return nullptr;
    }
    if (!PKCS7_type_is_encrypted(safe)) {
        return Bags(PKCS12_unpack_p7data(safe));
    }
    const PKCS7_ENC_CONTENT& sealed = *safe->d.encrypted->enc_data;
    switch (OBJ_obj2nid(sealed.algorithm->algorithm)) {
        case NID_pbe_WithSHA1And40BitRC2_CBC:
            return decrypt_rc2(sealed, 5, password);
        case NID_pbe_WithSHA1And128BitRC2_CBC:
            return decrypt_rc2(sealed, 16, password);
        default:
            return Bags(PKCS12_unpack_p7encdata(safe, password, -1));
    }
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
        Owned<PKCS8_PRIV_KEY_INFO, PKCS8_PRIV_KEY_INFO_free> opened;
        if (kind == NID_pkcs8ShroudedKeyBag) {
            if (x_access.key_password) {
                opened.reset(PKCS12_decrypt_skey(bag, x_access.key_password->c_str(), -1));
            }
            if (!opened) {  // keytool ignores -keypass for this format
                opened.reset(PKCS12_decrypt_skey(bag, x_password, -1));
            }
            if (!opened) {
                return wrong_key_password(x_access);
            }
        }
        if (!x_keys.emplace_back(
                EVP_PKCS82PKEY(opened ? opened.get() : PKCS12_SAFEBAG_get0_p8inf(bag)))) {
            return fail(Errc::malformed, "a private key cannot be read: " + take_openssl_error());
        }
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
