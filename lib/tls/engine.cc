#include "lib/tls/engine.h"
#include "lib/tls/chain_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/check.h"
#include "lib/base/copy_bytes.h"
#include "lib/runtime/address.h"
#include "lib/runtime/buffer_pool.h"

namespace millrace::tls {
namespace {

constexpr std::size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
// Header, nonce, tag and padding of a record, at most.
constexpr std::size_t kRecordOverhead = 96;
constexpr std::size_t kQuotedBytesMax = 400;

// Text from a certificate that nobody vouches for, fit for a log line.
std::string quoted(std::string text) {
    text.resize(std::min(text.size(), kQuotedBytesMax));
    std::ranges::replace_if(
        text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }, '?');
    return "'" + text + "'";
}

std::string explain_verification(int code, const Certificate& certificate, std::string_view host) {
    switch (code) {
        case X509_V_ERR_HOSTNAME_MISMATCH: {
            std::vector<std::string> names = certificate.dns_names;
            if (names.empty()) {
                names.push_back(certificate.common_name);
            }
            names.insert(names.end(), certificate.addresses.begin(), certificate.addresses.end());
            return fmt::format(
                "is for {}, not for {}; connect by one of its names, or add this one to its subject "
                "alternative names",
                quoted(fmt::to_string(fmt::join(names, ", "))), host);
        }
        case X509_V_ERR_CERT_HAS_EXPIRED:
            return fmt::format("expired at {}; renew it", to_iso8601(certificate.not_after));
        case X509_V_ERR_CERT_NOT_YET_VALID:
            return "is not valid yet; compare the clocks of this machine and of the issuer";
        case X509_V_ERR_CERT_REVOKED:
            return "is revoked; the peer needs a new one";
        case X509_V_ERR_UNABLE_TO_GET_CRL:
        case X509_V_ERR_CRL_HAS_EXPIRED:
            return fmt::format("cannot be checked: add a current revocation list of {}",
                               quoted(certificate.issuer));
        case X509_V_ERR_CA_MD_TOO_WEAK:
            return "is signed with a digest that is too weak; have it issued again with SHA-256";
        case X509_V_ERR_INVALID_PURPOSE:
            return "is not made for this end of a connection; a server needs the extended key usage "
                   "serverAuth, a client clientAuth";
        case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
            return "is not trusted, and names itself as its issuer; add it to the trust store, or the "
                   "authority of the same name that has signed it. With revocation lists, it needs "
                   "another subject than its authority";
        case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
        case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
            return fmt::format(
                "is not trusted; add its issuer {} to the trust store, or the missing intermediate "
                "certificates to the peer's key store",
                quoted(certificate.issuer));
        default:
            return fmt::format("is refused: {}", X509_verify_cert_error_string(code));
    }
}

std::string_view advice_for(int reason) {
    switch (reason) {
        case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
            return "give the client a key store whose issuer is in this trust store";
        case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
            return "the server wants a client certificate; set a key store";
        case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
            return "the peer refuses this end's certificate, or wants one and got none; this end needs "
                   "a key store whose issuer the peer trusts, and a server's certificate the name "
                   "that clients connect to";
        case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
        case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
            return "the peer refuses this end's certificate; its trust store needs the issuer, and a "
                   "server's certificate the name that clients connect to";
        case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
        case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
            return "renew this end's certificate";
        case SSL_R_UNSUPPORTED_PROTOCOL:
        case SSL_R_VERSION_TOO_LOW:
        case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
            return "enable the same version on both ends, TLSv1.2 or TLSv1.3";
        case SSL_R_NO_SHARED_CIPHER:
        case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
        case SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS:
            return "both ends need a cipher suite in common, and the server a key that fits it (RSA "
                   "or EC)";
        case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
            return "the ends have no cipher suite in common, or the server wants a client "
                   "certificate; see the peer's log";
        case SSL_R_WRONG_VERSION_NUMBER:
        case SSL_R_PACKET_LENGTH_TOO_LONG:
            return "the peer does not speak TLS on this port";
        default:
            return "see the peer's log";
    }
}

// Whether the only fault is that the trusted authority at the end of the chain has expired. An anchor is a name and a key (RFC 5280,
// 6.1.1): Java does not look at its dates, so clusters run on after the 30 days that `openssl req -x509` gives by default.
bool is_expired_anchor(const X509_STORE_CTX* verification) {
    const int depth = X509_STORE_CTX_get_error_depth(verification);
    return X509_STORE_CTX_get_error(verification) == X509_V_ERR_CERT_HAS_EXPIRED && depth > 0 &&
           depth == sk_X509_num(X509_STORE_CTX_get0_chain(verification)) - 1 &&
           depth >= X509_STORE_CTX_get_num_untrusted(verification);
}

// Whether the only fault is a signature with SHA-1. Java takes those unless they come from a public authority.
bool is_private_sha1(const X509_STORE_CTX* verification, const Settings& settings) {
    int digest = NID_undef;
    return X509_STORE_CTX_get_error(verification) == X509_V_ERR_CA_MD_TOO_WEAK &&
           !settings.trust_store.empty() &&
           X509_get_signature_info(X509_STORE_CTX_get_current_cert(verification), &digest, nullptr,
                                   nullptr, nullptr) == 1 &&
           digest == NID_sha1;
}

// Where a client of TLS 1.2 shows no certificate, OpenSSL answers handshake_failure, which also stands for a lack of common cipher suites.
// Java answers bad_certificate, and clients look for that. OpenSSL has no setting for it, but the alert is not yet encrypted.
void blame_certificate(Bytes& output) {
    constexpr std::string_view kHandshakeFailure{"\x15\x03\x03\x00\x02\x02\x28", 7};
    if (as_text(output).ends_with(kHandshakeFailure)) {
        output.back() = std::byte{SSL_AD_BAD_CERTIFICATE};
    }
}

Engine& engine_of(const SSL* ssl) {
    return *static_cast<Engine*>(SSL_get_app_data(ssl));
}

}  // namespace

// A BIO that reads x_input and appends to x_output, so that no buffer lies between OpenSSL and the stream.
BIO_METHOD* Engine::transport() {
    static BIO_METHOD* const method = [] {
        BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "stream");
        BIO_meth_set_read_ex(made, [](BIO* bio, char* into, std::size_t room, std::size_t* count) {
            BytesView& input = static_cast<Engine*>(BIO_get_data(bio))->x_input;
            BIO_clear_retry_flags(bio);
            *count = std::min(room, input.size());
            if (*count == 0) {
                BIO_set_retry_read(bio);
                return 0;
            }
            std::memcpy(into, input.data(), *count);
            input = input.subspan(*count);
            return 1;
        });
        BIO_meth_set_write_ex(
            made, [](BIO* bio, const char* from, std::size_t size, std::size_t* count) {
                static_cast<Engine*>(BIO_get_data(bio))->add_output(as_bytes({from, size}));
                *count = size;
                return 1;
            });
        BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) {
            return command == BIO_CTRL_FLUSH ? 1L : 0L;
        });
        return made;
    }();
    return method;
}

Engine::Engine(const Context& context)
    : x_context(OpensslContext::of(context)), x_ssl(SSL_new(x_context.native())) {
    BIO* const bio = BIO_new(transport());
    CHECK(x_ssl && bio != nullptr, "out of memory");
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(x_ssl.get(), bio, bio);
    SSL_set_app_data(x_ssl.get(), this);
    SSL_set_accept_state(x_ssl.get());
    const ClientAuth wanted = context.settings().client_auth;
    if (wanted != ClientAuth::none) {
        const int missing = wanted == ClientAuth::required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
        SSL_set_verify(x_ssl.get(), SSL_VERIFY_PEER | missing, on_verify);
    }
    if (context.settings().kernel_sends) {
        x_sending.emplace();
        watch_messages();
    }
}

Engine::Engine(const Context& context, AnyServer) : Engine(context) {
    SSL_set_connect_state(x_ssl.get());
    x_sending.reset();
    SSL_set_verify(x_ssl.get(), SSL_VERIFY_PEER, on_verify);
}

Engine::Engine(const Context& context, const runtime::Endpoint& server)
    : Engine(context, AnyServer{}) {
    x_server = server.to_string();
    if (const Settings& settings = context.settings(); settings.accepts_any_server) {
        SSL_set_verify(x_ssl.get(), SSL_VERIFY_NONE, nullptr);
    } else if (settings.verify_server_name) {
        x_expected_host = settings.server_name.empty() ? server.host : settings.server_name;
    }
    // RFC 6066: neither an address nor a trailing dot.
    std::string name = server.host.substr(0, server.host.find_last_not_of('.') + 1);
    if (!name.empty() && !runtime::canonical_address(name)) {
        SSL_ctrl(x_ssl.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
    }
    x_context.offer_session(x_server, x_ssl.get());
}

Engine::~Engine() {
    SSL_set_shutdown(x_ssl.get(), SSL_SENT_SHUTDOWN);  // or OpenSSL would not resume the session
}

int Engine::on_session(SSL* ssl, SSL_SESSION* session) {
    const Engine& self = engine_of(ssl);
    if (self.x_server.empty()) {
        return 0;
    }
    self.x_context.keep_session(self.x_server, OwnedSession(session));
    return 1;
}

void Engine::on_secret(const SSL* ssl, const char* line) {
    if (std::optional<SendingState>& sending = engine_of(ssl).x_sending) {
        sending->note_secret(line);
    }
}

void Engine::watch_messages() {
    SSL_set_msg_callback(x_ssl.get(), [](int is_sent, int, int type, const void* message,
                                         std::size_t size, SSL* ssl, void*) {
        engine_of(ssl).note_message(is_sent != 0, type,
                                    {static_cast<const unsigned char*>(message), size});
    });
}

void Engine::note_message(bool is_sent, int type, std::span<const unsigned char> message) {
    if (is_sent && type == SSL3_RT_ALERT && x_is_handed_over && !x_alert) {
        x_alert = {message.front(), message.back()};
    } else if (!is_sent && type == SSL3_RT_HANDSHAKE && message.front() == SSL3_MT_KEY_UPDATE &&
               message.back() == SSL_KEY_UPDATE_REQUESTED) {
        x_is_asked_for_new_key = true;
        x_sending.reset();
    }
}

int Engine::on_verify(int is_valid, X509_STORE_CTX* verification) {
    Engine& self = engine_of(static_cast<const SSL*>(
        X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx())));
    if (is_valid == 0 && (is_expired_anchor(verification) ||
                          is_private_sha1(verification, self.x_context.settings()))) {
        X509_STORE_CTX_set_error(verification, X509_V_OK);
        return 1;
    }
    const bool is_at_peer = X509_STORE_CTX_get_error_depth(verification) == 0;
    if (is_valid != 0 && is_at_peer && !self.x_context.settings().crl_paths.empty()) {
        if (const OwnedCertificate revoked = find_revoked_authority(verification)) {
            X509_STORE_CTX_set_error(verification, X509_V_ERR_CERT_REVOKED);
            self.x_refusal = fmt::format(
                "the certificate {} descends from the authority {}, which is revoked; the peer needs a new one",
                quoted(describe(X509_STORE_CTX_get0_cert(verification)).subject),
                quoted(describe(revoked.get()).subject));
            return 0;
        }
        // OpenSSL 3.5 does not look up a certificate that names itself as its issuer.
        if (X509* const peer = X509_STORE_CTX_get0_cert(verification);
            X509_self_signed(peer, 0) == 1 && is_revoked(verification, peer, nullptr)) {
            X509_STORE_CTX_set_error(verification, X509_V_ERR_CERT_REVOKED);
            is_valid = 0;
        }
    }
    if (is_valid != 0 && (!is_at_peer || !self.x_expected_host)) {
        return 1;
    }
    const X509* const current = X509_STORE_CTX_get_current_cert(verification);
    const Certificate certificate =
        describe(current != nullptr ? current : X509_STORE_CTX_get0_cert(verification));
    if (is_valid != 0) {
        if (certificate.names_host(*self.x_expected_host)) {
            return 1;
        }
        X509_STORE_CTX_set_error(verification, X509_V_ERR_HOSTNAME_MISMATCH);
    }
    self.x_refusal =
        fmt::format("the certificate {} {}", quoted(certificate.subject),
                    explain_verification(X509_STORE_CTX_get_error(verification), certificate,
                                         self.x_expected_host.value_or("")));
    return 0;
}

std::string Engine::explain() const {
    const std::string_view advice = advice_for(ERR_GET_REASON(ERR_peek_error()));
    const std::string reason = take_openssl_error();
    return x_refusal.empty() ? fmt::format("{}; {}", reason, advice) : x_refusal;
}

Result<bool> Engine::handshake(BytesView& input) {
    ERR_clear_error();
    x_input = input;
    const int outcome = SSL_do_handshake(x_ssl.get());
    input = std::exchange(x_input, {});
    if (outcome != 1) {
        if (SSL_get_error(x_ssl.get(), outcome) == SSL_ERROR_WANT_READ) {
            return false;
        }
        if (ERR_GET_REASON(ERR_peek_error()) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
            blame_certificate(x_output);
        }
        return fail(Errc::invalid_argument, "TLS handshake failed: " + explain());
    }
    // Resumption verifies nothing, and each one brings a fresh ticket: a certificate could be used for ever.
    const X509* const peer = SSL_get0_peer_certificate(x_ssl.get());
    if (SSL_session_reused(x_ssl.get()) == 1 && peer != nullptr &&
        X509_cmp_current_time(X509_get0_notAfter(peer)) < 0) {
        x_output.clear();
        const Certificate expired = describe(peer);
        return fail(
            Errc::invalid_argument,
            fmt::format("TLS handshake failed: the certificate {} {}", quoted(expired.subject),
                        explain_verification(X509_V_ERR_CERT_HAS_EXPIRED, expired, "")));
    }
    if (x_sending) {
        x_sending->note_end_of_handshake();
    }
    return true;
}

Session Engine::session() const {
    Session session{.protocol = SSL_get_version(x_ssl.get()),
                    .resumed = SSL_session_reused(x_ssl.get()) == 1};
    if (const X509* const peer = SSL_get0_peer_certificate(x_ssl.get())) {
        session.peer = describe(peer);
    }
    return session;
}

Status Engine::decrypt(BytesView input, runtime::InputBuffer& plain) {
    ERR_clear_error();
    x_input = input;
    plain.reserve(input.size());
    int outcome = 1;
    while (outcome == 1 && (!x_input.empty() || SSL_pending(x_ssl.get()) > 0)) {
        // A record that began in earlier input may bring more than there is room for.
        plain.reserve(static_cast<std::size_t>(std::max(1, SSL_pending(x_ssl.get()))));
        const std::span<std::byte> room = plain.room();
        std::size_t count = 0;
        outcome = SSL_read_ex(x_ssl.get(), room.data(), room.size(), &count);
        plain.commit(count);
    }
    x_input = {};
    const int error = SSL_get_error(x_ssl.get(), outcome);
    if (error == SSL_ERROR_NONE || error == SSL_ERROR_WANT_READ || error == SSL_ERROR_ZERO_RETURN) {
        return {};
    }
    const bool is_alert = ERR_GET_REASON(ERR_peek_error()) >= SSL_AD_REASON_OFFSET;
    return is_alert ? fail(Errc::invalid_argument, "TLS refused by the peer: " + explain())
                    : fail(Errc::malformed, "TLS failed: " + explain());
}

void Engine::add_output(BytesView bytes) {
    if (x_output.empty() && bytes.size() <= x_room.size()) {
        copy_bytes(bytes, x_room.data());
        x_room = x_room.subspan(bytes.size());
    } else {
        x_output.insert(x_output.end(), bytes.begin(), bytes.end());
    }
}

void Engine::note_output(BytesView records) {
    if (x_sending && !x_sending->note_records(x_ssl.get(), records)) {
        x_sending.reset();
    }
}

Result<SharedBytes> Engine::encrypt(BytesView plain) {
    CHECK(!x_is_handed_over, "the kernel has used the sequence numbers");
    const std::size_t size = plain.size() + (plain.size() / kRecordBytes + 1) * kRecordOverhead;
    SharedBuffer buffer;
    if (plain.size() >= kRecordBytes) {
        buffer = runtime::pooled_buffer(size);
    } else {
        x_output.reserve(x_output.size() + size);
    }
    x_room = {buffer.data(), buffer.capacity()};
    std::size_t count = 0;
    const int outcome = SSL_write_ex(x_ssl.get(), plain.data(), plain.size(), &count);
    const std::size_t used = buffer.capacity() - std::exchange(x_room, {}).size();
    if (outcome != 1) {
        return fail(Errc::io_error, "TLS failed: " + take_openssl_error());
    }
    if (used == 0) {
        return SharedBytes();
    }
    SharedBytes records = buffer.share(0, used);
    note_output(records.view());
    return records;
}

Bytes Engine::take_output() {
    Bytes output = std::exchange(x_output, {});
    note_output(output);
    // These records have sequence numbers that the kernel has used. To send one would give its key away.
    return x_is_handed_over ? Bytes() : std::move(output);
}

bool Engine::hand_over(runtime::KernelTlsStream& socket) {
    CHECK(x_output.empty() && !x_is_handed_over);
    runtime::TlsSendingKeys keys;
    x_is_handed_over =
        x_sending && x_sending->derive(x_ssl.get(), keys) && socket.start_encrypting(keys);
    x_sending.reset();
    return x_is_handed_over;
}

}  // namespace millrace::tls
