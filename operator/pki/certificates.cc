#include "operator/pki/certificates.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>

#include "lib/base/check.h"

namespace millrace::kube_operator::server {
namespace {

template <class T, auto release>
using Owned = std::unique_ptr<T, decltype([](T* object) { release(object); })>;
using Bio = Owned<BIO, BIO_free>;
using Key = Owned<EVP_PKEY, EVP_PKEY_free>;
using Certificate = Owned<X509, X509_free>;
using Names = Owned<GENERAL_NAMES, GENERAL_NAMES_free>;
using Pkcs12 = Owned<PKCS12, PKCS12_free>;

// Clocks of clients may be behind.
constexpr std::int64_t kBackdatedSeconds = 3600;
constexpr int kSerialBits = 127;

// Empties the error queue of the thread when it goes: TLS streams read the same queue.
struct ErrorsCleared {
    ~ErrorsCleared() { ERR_clear_error(); }
};

const unsigned char* bytes_of(const std::string& text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

Bio reader_of(const std::string& text) {
    return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

template <class Write>
std::string written(Write write) {
    const Bio out(BIO_new(BIO_s_mem()));
    CHECK(write(out.get()) == 1);
    char* data = nullptr;
    const long size = BIO_get_mem_data(out.get(), &data);
    return {data, static_cast<std::size_t>(size)};
}

std::string pem_of(EVP_PKEY* key) {
    return written([key](BIO* out) {
        return PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
    });
}

std::string pem_of(X509* certificate) {
    return written([certificate](BIO* out) { return PEM_write_bio_X509(out, certificate); });
}

// Without it OpenSSL would ask a terminal for the password of an encrypted text.
int no_password(char*, int, int, void*) {
    return -1;
}

Result<Key> read_key(const std::string& text) {
    const ErrorsCleared cleared;
    Key key(PEM_read_bio_PrivateKey(reader_of(text).get(), nullptr, no_password, nullptr));
    if (!key) {
        return fail(Errc::malformed, "the key is no PEM private key without a password");
    }
    return key;
}

Result<std::vector<Certificate>> read_certificates(const std::string& text) {
    const ErrorsCleared cleared;
    const Bio in = reader_of(text);
    std::vector<Certificate> all;
    while (Certificate one{PEM_read_bio_X509(in.get(), nullptr, no_password, nullptr)}) {
        all.push_back(std::move(one));
    }
    if (all.empty()) {
        return fail(Errc::malformed, "there is no PEM certificate");
    }
    return all;
}

bool belongs_to(const Certificate& certificate, const Key& key) {
    const ErrorsCleared cleared;
    return X509_check_private_key(certificate.get(), key.get()) == 1;
}

WallTime end_of(const Certificate& certificate) {
    std::tm time{};
    ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &time);
    return {static_cast<std::int64_t>(::timegm(&time)) * 1000};
}

struct Signer {
    Key key;
    Certificate certificate;
};

// Of several certificates for the key, the one that holds longest.
Result<Signer> signer_of(const Authority& authority) {
    Signer signer{TRY(read_key(authority.key)), nullptr};
    std::vector<Certificate> all = TRY(read_certificates(authority.certificates));
    for (Certificate& one : all) {
        if (belongs_to(one, signer.key) &&
            (!signer.certificate || end_of(one).millis > end_of(signer.certificate).millis)) {
            signer.certificate = std::move(one);
        }
    }
    if (!signer.certificate || X509_check_ca(signer.certificate.get()) == 0) {
        return fail(Errc::invalid_argument, "no certificate of a CA belongs to the key");
    }
    return signer;
}

Names alternative_names(const std::set<std::string>& texts) {
    const ErrorsCleared cleared;
    Names names(GENERAL_NAMES_new());
    for (const std::string& text : texts) {
        GENERAL_NAME* name =
            a2i_GENERAL_NAME(nullptr, nullptr, nullptr, GEN_IPADD, text.c_str(), 0);
        if (name == nullptr) {
            name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr, GEN_DNS, text.c_str(), 0);
        }
        CHECK(name != nullptr && sk_GENERAL_NAME_push(names.get(), name) > 0);
    }
    return names;
}

void set_serial_and_dates(const Certificate& made, WallTime now, std::int64_t days) {
    const Owned<BIGNUM, BN_free> serial(BN_new());
    CHECK(BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1);
    BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made.get()));
    const std::time_t seconds = now.millis / 1000;
    ASN1_TIME_adj(X509_getm_notBefore(made.get()), seconds, 0, -kBackdatedSeconds);
    ASN1_TIME_adj(X509_getm_notAfter(made.get()), seconds, static_cast<int>(days), 0);
}

// A certificate that lacks its issuer, its extensions and its signature.
Result<Certificate> begin_certificate(const Key& key, const CertificateRequest& request) {
    Certificate made(X509_new());
    X509_set_version(made.get(), X509_VERSION_3);
    set_serial_and_dates(made, request.now, request.days);
    X509_set_pubkey(made.get(), key.get());
    // In this order RFC 2253 spells it "CN=…,O=…".
    for (const auto& [field, value] : {std::pair(NID_organizationName, request.organization),
                                       {NID_commonName, request.common_name}}) {
        if (!value.empty() &&
            X509_NAME_add_entry_by_NID(X509_get_subject_name(made.get()), field, MBSTRING_UTF8,
                                       bytes_of(value), -1, -1, 0) != 1) {
            return fail(Errc::invalid_argument, value + " is too long for a certificate");
        }
    }
    return made;
}

using Extensions = std::initializer_list<std::pair<int, const char*>>;

Status sign(X509* made, X509* issuer, const Key& key, Extensions extensions) {
    X509_set_issuer_name(made, X509_get_subject_name(issuer));
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer, made, nullptr, nullptr, 0);
    for (const auto& [id, value] : extensions) {
        const Owned<X509_EXTENSION, X509_EXTENSION_free> extension(
            X509V3_EXT_conf_nid(nullptr, &context, id, value));
        if (!extension || X509_add_ext(made, extension.get(), -1) != 1) {
            return fail(Errc::malformed, fmt::format("{} cannot be set", OBJ_nid2ln(id)));
        }
    }
    // Without a digest each kind of key takes its own default: SHA-256, or none for EdDSA.
    if (X509_sign(made, key.get(), nullptr) <= 0) {
        return fail(Errc::malformed, "the key of the CA cannot sign");
    }
    return {};
}

Result<std::string> der_of(const Pkcs12& store) {
    if (!store) {
        return fail(Errc::malformed, "it cannot be converted to a PKCS#12 store");
    }
    return written([&store](BIO* out) { return i2d_PKCS12_bio(out, store.get()); });
}

}  // namespace

std::string make_key(api::KeyAlgorithm algorithm) {
    constexpr unsigned kRsaBits = 2048;
    const Key key(algorithm == api::KeyAlgorithm::rsa ? EVP_RSA_gen(kRsaBits)
                                                      : EVP_EC_gen("P-256"));
    CHECK(key != nullptr);
    return pem_of(key.get());
}

std::optional<api::KeyAlgorithm> key_algorithm_of(const std::string& chain) {
    const ErrorsCleared cleared;
    const Certificate first(
        PEM_read_bio_X509(reader_of(chain).get(), nullptr, no_password, nullptr));
    const EVP_PKEY* key = first ? X509_get0_pubkey(first.get()) : nullptr;
    switch (key == nullptr ? EVP_PKEY_NONE : EVP_PKEY_get_base_id(key)) {
        case EVP_PKEY_RSA:
            return api::KeyAlgorithm::rsa;
        case EVP_PKEY_EC:
            return api::KeyAlgorithm::ecdsa;
        default:
            return std::nullopt;
    }
}

Result<std::string> self_signed(const std::string& key, const CertificateRequest& request) {
    const ErrorsCleared cleared;
    const Key own = TRY(read_key(key));
    const Certificate made = TRY(begin_certificate(own, request));
    TRY(sign(made.get(), made.get(), own,
             {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
              {NID_key_usage, "critical,keyCertSign,cRLSign"},
              {NID_subject_key_identifier, "hash"}}));
    return pem_of(made.get());
}

Result<WallTime> authority_end(const Authority& authority) {
    const Signer signer = TRY(signer_of(authority));
    return end_of(signer.certificate);
}

Result<std::string> issuing_certificate(const Authority& authority) {
    const Signer signer = TRY(signer_of(authority));
    return pem_of(signer.certificate.get());
}

bool has_issued(const Authority& authority, const std::string& chain) {
    const ErrorsCleared cleared;
    const Result<Key> key = read_key(authority.key);
    const Result<std::vector<Certificate>> all = read_certificates(chain);
    return key && all && X509_verify(all->front().get(), key->get()) == 1;
}

Result<std::string> renewed(const Authority& authority, WallTime now, std::int64_t days) {
    const ErrorsCleared cleared;
    const Signer signer = TRY(signer_of(authority));
    X509* const own = signer.certificate.get();
    if (X509_self_signed(own, 0) != 1) {
        return fail(Errc::invalid_argument, "another CA has signed it");
    }
    set_serial_and_dates(signer.certificate, now, days);
    TRY(sign(own, own, signer.key, {}));
    return pem_of(own);
}

Result<KeyPair> issue(const Authority& authority, const CertificateRequest& request,
                      std::string new_key) {
    const ErrorsCleared cleared;
    const Signer signer = TRY(signer_of(authority));
    KeyPair pair{std::move(new_key), ""};
    const Key key = TRY(read_key(pair.key));
    const Certificate made = TRY(begin_certificate(key, request));
    const bool serves = !request.names.empty();
    if (serves) {
        X509_add1_ext_i2d(made.get(), NID_subject_alt_name, alternative_names(request.names).get(),
                          0, X509V3_ADD_DEFAULT);
    }
    X509* const issuer = signer.certificate.get();
    const bool is_rsa = EVP_PKEY_get_base_id(key.get()) == EVP_PKEY_RSA;
    TRY(sign(made.get(), issuer, signer.key,
             {{NID_basic_constraints, "critical,CA:FALSE"},
              {NID_key_usage,
               is_rsa ? "critical,digitalSignature,keyEncipherment" : "critical,digitalSignature"},
              {NID_ext_key_usage, serves ? "serverAuth,clientAuth" : "clientAuth"},
              {NID_subject_key_identifier, "hash"},
              {NID_authority_key_identifier, "keyid,issuer"}}));
    pair.chain = pem_of(made.get()) + (X509_self_signed(issuer, 0) == 1 ? "" : pem_of(issuer));
    return pair;
}

std::optional<WallTime> valid_until(const std::string& chain, const Authority& authority,
                                    const CertificateRequest& request) {
    const ErrorsCleared cleared;
    const Result<Signer> signer = signer_of(authority);
    const Result<std::vector<Certificate>> all = read_certificates(chain);
    if (!signer || !all) {
        return std::nullopt;
    }
    X509* const leaf = all->front().get();
    std::array<char, 128> common_name{};
    X509_NAME_get_text_by_NID(X509_get_subject_name(leaf), NID_commonName, common_name.data(),
                              common_name.size());
    if (request.common_name != common_name.data() ||
        X509_check_issued(signer->certificate.get(), leaf) != X509_V_OK ||
        X509_verify(leaf, signer->key.get()) != 1 ||
        (all->size() > 1 && X509_self_signed(signer->certificate.get(), 0) != 1 &&
         X509_cmp((*all)[1].get(), signer->certificate.get()) != 0)) {
        return std::nullopt;
    }
    const Names wanted = alternative_names(request.names);
    const Names present(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(leaf, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; i < sk_GENERAL_NAME_num(wanted.get()); ++i) {
        bool is_there = false;
        for (int j = 0; !is_there && j < sk_GENERAL_NAME_num(present.get()); ++j) {
            is_there = GENERAL_NAME_cmp(sk_GENERAL_NAME_value(wanted.get(), i),
                                        sk_GENERAL_NAME_value(present.get(), j)) == 0;
        }
        if (!is_there) {
            return std::nullopt;
        }
    }
    return end_of(all->front());
}

std::vector<ChainLink> links_of(const std::string& text) {
    std::vector<ChainLink> links;
    const Result<std::vector<Certificate>> all = read_certificates(text);
    if (!all) {
        return links;
    }
    for (const Certificate& one : *all) {
        const X509_NAME* name = X509_get_subject_name(one.get());
        const bool has_signed = std::ranges::any_of(*all, [name](const Certificate& other) {
            return X509_NAME_cmp(name, X509_get_issuer_name(other.get())) == 0 &&
                   X509_NAME_cmp(name, X509_get_subject_name(other.get())) != 0;
        });
        links.push_back({pem_of(one.get()), has_signed});
    }
    return links;
}

std::vector<WallTime> certificate_ends(const std::string& text) {
    std::vector<WallTime> ends;
    if (const Result<std::vector<Certificate>> all = read_certificates(text)) {
        std::ranges::transform(*all, std::back_inserter(ends), end_of);
    }
    std::ranges::sort(ends, {}, &WallTime::millis);
    return ends;
}

bool has_certificate(const std::string& text) {
    return read_certificates(text).has_value();
}

Result<std::string> pem_key_store(const KeyPair& pair) {
    const Key key = TRY(read_key(pair.key));
    const std::vector<Certificate> chain = TRY(read_certificates(pair.chain));
    if (!belongs_to(chain.front(), key)) {
        return fail(Errc::invalid_argument, "the first certificate does not belong to the key");
    }
    std::string store = pem_of(key.get());
    for (const Certificate& one : chain) {
        store += pem_of(one.get());
    }
    return store;
}

Result<std::string> pkcs12_key_store(const KeyPair& pair, const std::string& alias,
                                     const std::string& password) {
    const ErrorsCleared cleared;
    const Key key = TRY(read_key(pair.key));
    const std::vector<Certificate> chain = TRY(read_certificates(pair.chain));
    STACK_OF(X509)* issuers = sk_X509_new_null();
    for (std::size_t i = 1; i < chain.size(); ++i) {
        sk_X509_push(issuers, chain[i].get());
    }
    const Pkcs12 store(PKCS12_create(password.c_str(), alias.c_str(), key.get(),
                                     chain.front().get(), issuers, 0, 0, 0, 0, 0));
    sk_X509_free(issuers);
    return der_of(store);
}

Result<std::string> pkcs12_trust_store(const std::string& certificates,
                                       const std::string& password) {
    // Java trusts only certificates with this attribute of Oracle's, "trusted key usage".
    constexpr const char* kTrusted = "2.16.840.1.113894.746875.1.1";
    const ErrorsCleared cleared;
    const std::vector<Certificate> all = TRY(read_certificates(certificates));
    STACK_OF(PKCS12_SAFEBAG)* bags = nullptr;
    for (std::size_t i = 0; i < all.size(); ++i) {
        PKCS12_SAFEBAG* bag = PKCS12_add_cert(&bags, all[i].get());
        const std::string alias = i == 0 ? "ca.crt" : fmt::format("ca-{}.crt", i);
        const auto* any_usage =
            reinterpret_cast<const unsigned char*>(OBJ_nid2obj(NID_anyExtendedKeyUsage));
        CHECK(bag != nullptr && PKCS12_add_friendlyname_utf8(bag, alias.c_str(), -1) == 1 &&
              PKCS12_add1_attr_by_txt(bag, kTrusted, V_ASN1_OBJECT, any_usage, -1) == 1);
    }
    STACK_OF(PKCS7)* safes = nullptr;
    CHECK(PKCS12_add_safe(&safes, bags, -1, 0, nullptr) == 1);
    const Pkcs12 store(PKCS12_add_safes(safes, 0));
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    CHECK(store && PKCS12_set_mac(store.get(), password.c_str(), -1, nullptr, 0,
                                  PKCS12_DEFAULT_ITER, nullptr) == 1);
    return der_of(store);
}

}  // namespace millrace::kube_operator::server
