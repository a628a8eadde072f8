#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>

#include "lib/base/log.h"
#include "lib/tls/chain_rules.h"
#include "lib/tls/engine.h"
#include "lib/tls/key_store.h"
#include "lib/tls/openssl_context.h"
#include "lib/tls/trust_store.h"

namespace millrace::tls {
namespace {

constexpr std::uint64_t kFileBytesMax = 16 << 20;
constexpr std::size_t kSessionsMax = 1024;
// A server names the authorities it accepts, so that clients can choose a key. Java's clients take 32 KiB of handshake message.
constexpr std::size_t kNamedAuthoritiesMax = 64;
constexpr const char* kSuitesOfTls13 =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* kSuitesOfTls12 =
    "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20:DHE+AESGCM:DHE+CHACHA20:!PSK";

// Puts before an error which store it is about.
template <class T>
Result<T> about(std::string_view what, const Store& store, Result<T> result) {
    const std::string where = store.text.empty() ? store.path : "given as text";
    return with_context(fmt::format("{} {}", what, where), std::move(result));
}

Result<Bytes> content_of(runtime::FileSystem& files, const Store& store) {
    if (store.path.empty() || !store.text.empty()) {
        return to_bytes(store.text);
    }
    return files.read_file(store.path, kFileBytesMax);
}

Result<std::vector<OwnedCertificate>> trusted_in(BytesView content, const Store& store) {
    auto trusted = TRY(read_store(content, {.store_password = store.password})).trusted;
    if (trusted.empty()) {
        return fail(Errc::invalid_argument, "it holds no certificate");
    }
    return trusted;
}

std::string text_in(BIO* memory) {
    char* text = nullptr;
    const long size = BIO_get_mem_data(memory, &text);
    return std::string(text, static_cast<std::size_t>(size));
}

// The suites of each version of TLS, as lists for OpenSSL. An empty one turns its version off.
struct Suites {
    std::string tls12;
    std::string tls13;
};

Result<Suites> translate_suites(const Settings& settings) {
    const std::vector<std::string>& names = settings.cipher_suites;
    if (names.empty()) {
        return Suites{settings.has_older_suites ? "DEFAULT" : kSuitesOfTls12, kSuitesOfTls13};
    }
    Suites suites;
    for (const std::string& name : names) {
        const std::string_view translated = OPENSSL_cipher_name(name.c_str());
        if (!name.starts_with("TLS_") && !name.starts_with("SSL_")) {
            return fail(Errc::invalid_argument,
                        fmt::format("'{}' is no cipher suite; they are named as in Java, such as "
                                    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
                                    name));
        }
        if (name.ends_with("_SCSV")) {  // a signal, which OpenSSL sends by itself
            continue;
        }
        if (translated == "(NONE)" || name.contains("_NULL_") || name.contains("_anon_")) {
            log_warning("tls", "the cipher suite {} is not offered and is left out", name);
            continue;
        }
        std::string& list = name.contains("_WITH_") ? suites.tls12 : suites.tls13;
        list += fmt::format("{}{}", list.empty() ? "" : ":", translated);
    }
    return suites;
}

Status use_protocols(SSL_CTX* native, const Settings& settings) {
    constexpr std::array<std::string_view, 6> kKnown{"TLSv1.3", "TLSv1.2", "TLSv1.1",
                                                     "TLSv1",   "SSLv3",   "SSLv2Hello"};
    for (const std::string& name : settings.protocols) {
        if (std::ranges::find(kKnown, name) == kKnown.end()) {
            return fail(Errc::invalid_argument,
                        fmt::format("'{}' is no version of TLS; allowed: TLSv1.2, TLSv1.3", name));
        }
    }
    const auto is_enabled = [&names = settings.protocols](std::string_view name) {
        return names.empty() || std::ranges::find(names, name) != names.end();
    };
    const Suites suites = TRY(translate_suites(settings));
    const bool tls12 = is_enabled("TLSv1.2") && !suites.tls12.empty() &&
                       SSL_CTX_set_cipher_list(native, suites.tls12.c_str()) == 1;
    const bool tls13 = is_enabled("TLSv1.3") && !suites.tls13.empty() &&
                       SSL_CTX_set_ciphersuites(native, suites.tls13.c_str()) == 1;
    if (!tls12 && !tls13) {
        return fail(Errc::invalid_argument,
                    fmt::format("the protocols [{}] and cipher suites [{}] leave nothing to speak; "
                                "enable TLSv1.2 or TLSv1.3 with a suite of that version",
                                fmt::join(settings.protocols, ","),
                                fmt::join(settings.cipher_suites, ",")));
    }
    SSL_CTX_set_min_proto_version(native, tls12 ? TLS1_2_VERSION : TLS1_3_VERSION);
    SSL_CTX_set_max_proto_version(native, tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    return {};
}

Status use_crls(SSL_CTX* native, BytesView content) {
    X509_STORE* const store = SSL_CTX_get_cert_store(native);
    const Owned<BIO, BIO_free> input(
        BIO_new_mem_buf(content.data(), static_cast<int>(content.size())));
    const auto add = [store](X509_CRL* read) {
        const Owned<X509_CRL, X509_CRL_free> list(read);
        return list && X509_STORE_add_crl(store, list.get()) == 1;
    };
    bool found = add(decode(d2i_X509_CRL, content));
    std::string no_password;
    while (input && add(PEM_read_bio_X509_CRL(input.get(), nullptr, nullptr, no_password.data()))) {
        found = true;
    }
    ERR_clear_error();
    if (!found) {
        return fail(Errc::malformed, "it holds no list in PEM or DER");
    }
    X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
    return {};
}

// Level 1 takes keys from 1024 bits on, as Java does, and no signature with MD5 or SHA-1. The one exception made here is that this
// end may show certificates signed with SHA-1. Engine::on_verify decides about those of peers.
void set_strength(SSL_CTX* native) {
    static const auto by_level = SSL_CTX_get_security_callback(native);
    SSL_CTX_set_security_level(native, 1);
    SSL_CTX_set_security_callback(
        native, [](const SSL* connection, const SSL_CTX* context, int question, int bits,
                   int algorithm, void* subject, void* data) {
            return question == SSL_SECOP_CA_MD && algorithm == NID_sha1
                       ? 1
                       : by_level(connection, context, question, bits, algorithm, subject, data);
        });
}

// OpenSSL 3.0 refuses to show such a certificate, but 3.5 leaves that to the peer.
bool has_md5_signature(const KeyEntry& entry) {
    return std::ranges::any_of(entry.chain, [](const auto& certificate) {
        return X509_get_signature_nid(certificate.get()) == NID_md5WithRSAEncryption &&
               X509_self_signed(certificate.get(), 0) != 1;
    });
}

void set_rules(SSL_CTX* native) {
    set_strength(native);
    SSL_CTX_set_options(
        native, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(native, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_dh_auto(native, 1);
    // A server keeps nothing for resumption: the client holds a ticket.
    SSL_CTX_set_session_cache_mode(native, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(native, Engine::on_session);
    SSL_CTX_set_num_tickets(native, 1);
    const BytesView id = as_bytes("millrace");
    SSL_CTX_set_session_id_context(native, octets(id), static_cast<unsigned>(id.size()));
    // Whatever is in the trust store is an anchor, as in Java, also an intermediate or a single peer's certificate.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(native), X509_V_FLAG_PARTIAL_CHAIN);
}

// The certificates behind the key's own, borrowed.
Owned<STACK_OF(X509), free_stack> issuers_of(const KeyEntry& entry) {
    Owned<STACK_OF(X509), free_stack> stack(sk_X509_new_null());
    for (std::size_t i = 1; i < entry.chain.size(); ++i) {
        sk_X509_push(stack.get(), entry.chain[i].get());
    }
    return stack;
}

bool has_issuer_among(const KeyEntry& entry, const STACK_OF(X509_NAME) * names) {
    for (int i = 0; i < sk_X509_NAME_num(names); ++i) {
        for (const OwnedCertificate& link : entry.chain) {
            if (X509_NAME_cmp(X509_get_issuer_name(link.get()), sk_X509_NAME_value(names, i)) ==
                0) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace

Result<std::string> read_trusted_as_pem(runtime::FileSystem& files, const Store& store) {
    const Bytes content = TRY(about("trust store", store, content_of(files, store)));
    const Owned<BIO, BIO_free> output(BIO_new(BIO_s_mem()));
    for (const auto& certificate : TRY(about("trust store", store, trusted_in(content, store)))) {
        PEM_write_bio_X509(output.get(), certificate.get());
    }
    return text_in(output.get());
}

Result<PemKey> read_key_as_pem(runtime::FileSystem& files, const Store& store,
                               const std::optional<std::string>& key_password) {
    const Bytes content = TRY(about("key store", store, content_of(files, store)));
    const auto keys =
        TRY(about("key store", store, read_store(content, {store.password, key_password, true})))
            .keys;
    const Owned<BIO, BIO_free> key(BIO_new(BIO_s_secmem()));
    if (keys.empty() || PEM_write_bio_PrivateKey(key.get(), keys.front().key.get(), nullptr,
                                                 nullptr, 0, nullptr, nullptr) != 1) {
        return about<PemKey>("key store", store,
                             fail(Errc::invalid_argument, "it holds no usable private key"));
    }
    const Owned<BIO, BIO_free> chain(BIO_new(BIO_s_mem()));
    for (const OwnedCertificate& certificate : keys.front().chain) {
        PEM_write_bio_X509(chain.get(), certificate.get());
    }
    return PemKey{text_in(key.get()), text_in(chain.get()),
                  describe(keys.front().chain.front().get()).subject, keys.size()};
}

Result<StoreFiles> StoreFiles::read(runtime::FileSystem& files, const Settings& settings) {
    StoreFiles read;
    read.key_store =
        TRY(about("key store", settings.key_store, content_of(files, settings.key_store)));
    read.trust_store =
        TRY(about("trust store", settings.trust_store, content_of(files, settings.trust_store)));
    for (const std::string& path : settings.crl_paths) {
        read.crls.push_back(
            TRY(about("revocation list", {.path = path}, files.read_file(path, kFileBytesMax))));
    }
    return read;
}

std::string StoreFiles::fingerprint() const {
    std::string digests;
    const auto add = [&](BytesView content) {
        std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
        SHA256(octets(content), content.size(), digest.data());
        digests.append(digest.begin(), digest.end());
    };
    add(key_store);
    add(trust_store);
    std::ranges::for_each(crls, add);
    return digests;
}

Result<std::shared_ptr<const Context>> Context::load(runtime::FileSystem& files,
                                                     const Settings& settings) {
    return OpensslContext::make(settings, TRY(StoreFiles::read(files, settings)));
}

Result<std::shared_ptr<const Context>> OpensslContext::make(const Settings& settings,
                                                            const StoreFiles& files) {
    auto context = std::make_shared<OpensslContext>();
    if (!context->x_native) {
        return fail(Errc::unsupported, "OpenSSL cannot be set up: " + take_openssl_error());
    }
    context->x_settings = settings;
    context->x_fingerprint = files.fingerprint();
    set_rules(context->native());
    if (settings.kernel_sends) {
        SSL_CTX_set_keylog_callback(context->native(), Engine::on_secret);
    }
    TRY(use_protocols(context->native(), settings));
    if (!settings.key_store.empty()) {
        TRY(about("key store", settings.key_store, context->use_key_store(files.key_store)));
    }
    if (!settings.trust_store.empty()) {
        TRY(about("trust store", settings.trust_store,
                  context->use_trust_store(files.trust_store)));
    } else if (settings.server_name.empty() && !settings.accepts_any_server) {
        SSL_CTX_set_default_verify_paths(context->native());
    }
    for (std::size_t i = 0; i < files.crls.size(); ++i) {
        TRY(about("revocation list", {.path = settings.crl_paths[i]},
                  use_crls(context->native(), files.crls[i])));
    }
    return std::shared_ptr<const Context>(std::move(context));
}

Status OpensslContext::use_key_store(BytesView content) {
    x_keys =
        TRY(read_store(content, {x_settings.key_store.password, x_settings.key_password, true}))
            .keys;
    for (const KeyEntry& entry : x_keys) {
        x_certificates.push_back(describe(entry.chain.front().get()));
    }
    // OpenSSL holds one key of each algorithm: the one set last, which is to be the first of the store.
    for (std::size_t i = x_keys.size(); i-- > 0;) {
        const bool is_weak = has_md5_signature(x_keys[i]);
        if (is_weak ||
            SSL_CTX_use_cert_and_key(native(), x_keys[i].chain.front().get(), x_keys[i].key.get(),
                                     issuers_of(x_keys[i]).get(), 1) != 1) {
            return fail(Errc::invalid_argument,
                        fmt::format("the certificate of '{}' cannot be used: {}; have it issued "
                                    "again, with SHA-256 and a key of 2048 bits",
                                    x_certificates[i].subject,
                                    is_weak ? "its chain is signed with MD5, which is too weak"
                                            : take_openssl_error()));
        }
    }
    if (x_keys.size() > 1) {
        SSL_CTX_set_cert_cb(native(), choose_key, this);
    }
    return {};
}

Status OpensslContext::use_trust_store(BytesView content) {
    const auto trusted = TRY(trusted_in(content, x_settings.trust_store));
    use_chain_rules_of_java(native(), trusted);
    for (const OwnedCertificate& certificate : trusted) {
        if (trusted.size() <= kNamedAuthoritiesMax &&
            X509_cmp_current_time(X509_get0_notAfter(certificate.get())) < 0) {
            const Certificate expired = describe(certificate.get());
            log_warning(
                "tls",
                "the trusted certificate '{}' expired at {}; what it has issued is still accepted, as by Java, but not by clients that use OpenSSL; renew or remove it",
                expired.subject, to_iso8601(expired.not_after));
        }
        X509_STORE_add_cert(SSL_CTX_get_cert_store(native()), certificate.get());
        if (trusted.size() <= kNamedAuthoritiesMax) {
            SSL_CTX_add_client_CA(native(), certificate.get());
        }
    }
    return {};
}

int OpensslContext::choose_key(SSL* connection, void* context) {
    const auto& self = *static_cast<const OpensslContext*>(context);
    const char* const host = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name);
    bool found = false;
    for (std::size_t i = self.x_keys.size(); i-- > 0;) {
        const KeyEntry& entry = self.x_keys[i];
        if (SSL_is_server(connection) != 0
                ? host != nullptr && self.x_certificates[i].names_host(host)
                : has_issuer_among(entry, SSL_get0_peer_CA_list(connection))) {
            if (!std::exchange(found, true)) {
                SSL_certs_clear(connection);
            }
            SSL_use_cert_and_key(connection, entry.chain.front().get(), entry.key.get(),
                                 issuers_of(entry).get(), 1);
        }
    }
    return 1;
}

Status OpensslContext::check_handshake_with(const Context& server) const {
    Engine near(*this, Engine::AnyServer{});
    Engine far(server);
    // Each round is one flight of both ends; a full handshake has three at most.
    for (int round = 0; round < 4; ++round) {
        for (auto [from, to] : {std::pair(&far, &near), std::pair(&near, &far)}) {
            const Bytes flight = from->take_output();
            BytesView input = flight;
            TRY(to->handshake(input));
        }
    }
    return {};
}

void OpensslContext::keep_session(const std::string& server, OwnedSession session) const {
    CRYPTO_THREAD_write_lock(x_sessions_lock.get());
    if (x_sessions.size() >= kSessionsMax) {
        x_sessions.clear();
    }
    x_sessions[server] = std::move(session);
    CRYPTO_THREAD_unlock(x_sessions_lock.get());
}

void OpensslContext::offer_session(const std::string& server, SSL* connection) const {
    CRYPTO_THREAD_write_lock(x_sessions_lock.get());
    if (const auto kept = x_sessions.find(server); kept != x_sessions.end()) {
        SSL_set_session(connection, kept->second.get());
        if (SSL_SESSION_get_protocol_version(kept->second.get()) == TLS1_3_VERSION) {
            x_sessions.erase(kept);  // its ticket is for one use, and the server sends the next
        }
    }
    CRYPTO_THREAD_unlock(x_sessions_lock.get());
}

}  // namespace millrace::tls
