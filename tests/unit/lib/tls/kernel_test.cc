// The hand-over of sending, to a stream that does what the kernel does. The client is OpenSSL alone. interop/broker_ktls has a kernel.
#include "lib/runtime/kernel_tls.h"
#include "lib/tls/openssl.h"
#include "lib/tls/stream.h"
#include "tests/support/hex.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/wire_network.h"
#include "tests/unit/lib/tls/fixture.h"

namespace millrace::tls::kernel_test {
namespace {

using Cipher = runtime::TlsSendingKeys::Cipher;

constexpr std::size_t kLong = 100'000;

// What a test sets and sees of the socket.
struct Socket : testing::Wire {
    bool takes_keys = true;
    std::size_t queued = 0;
    int offers = 0;
    int files = 0;
    runtime::TlsSendingKeys keys;
};

void append_number(Bytes& bytes, std::uint64_t number, int size) {
    while (size-- > 0) {
        bytes.push_back(static_cast<std::byte>(number >> (8 * size)));
    }
}

// The next record, by RFC 5288, RFC 7905 and RFC 8446, 5.2.
Bytes seal(runtime::TlsSendingKeys& keys, unsigned type, Bytes content) {
    const bool is_tls13 = keys.version == TLS1_3_VERSION;
    const bool is_chacha = keys.cipher == Cipher::chacha20_poly1305;
    Bytes sequence;
    append_number(sequence, keys.sequence++, 8);
    auto nonce = keys.iv;
    Bytes shown;
    if (is_tls13 || is_chacha) {
        std::transform(&nonce[4], nonce.end(), octets(sequence), &nonce[4], std::bit_xor());
    } else {
        std::ranges::copy(std::as_bytes(std::span(nonce)).subspan(4), std::back_inserter(shown));
        for (std::size_t i = 11; i >= 4 && ++keys.iv[i] == 0; --i) {
        }
    }
    if (is_tls13) {
        append_number(content, std::exchange(type, SSL3_RT_APPLICATION_DATA), 1);
    }
    const std::uint64_t head = (std::uint64_t{type} << 32) | (std::uint64_t{TLS1_2_VERSION} << 16);
    Bytes record;
    append_number(record, head | (shown.size() + content.size() + 16), 5);
    append_number(sequence, head | content.size(), 5);
    const Bytes covered = is_tls13 ? record : sequence;
    const Owned<EVP_CIPHER_CTX, EVP_CIPHER_CTX_free> cipher(EVP_CIPHER_CTX_new());
    const EVP_CIPHER* const gcm =
        keys.cipher == Cipher::aes_128_gcm ? EVP_aes_128_gcm() : EVP_aes_256_gcm();
    const int size = static_cast<int>(content.size());
    content.resize(content.size() + 16);
    auto* const text = reinterpret_cast<unsigned char*>(content.data());
    int count = 0;
    EVP_EncryptInit(cipher.get(), is_chacha ? EVP_chacha20_poly1305() : gcm, keys.key.data(),
                    nonce.data());
    EVP_EncryptUpdate(cipher.get(), nullptr, &count, octets(covered),
                      static_cast<int>(covered.size()));
    EVP_EncryptUpdate(cipher.get(), text, &count, text, size);
    EVP_EncryptFinal(cipher.get(), text + size, &count);
    EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_AEAD_GET_TAG, 16, text + size);
    record.insert(record.end(), shown.begin(), shown.end());
    record.insert(record.end(), content.begin(), content.end());
    return record;
}

class SocketStream : public testing::WireStream, public runtime::KernelTlsStream {
 public:
    SocketStream(const std::shared_ptr<Socket>& socket, runtime::Loop& loop)
        : WireStream(socket, loop, "127.0.0.1"), x_socket(*socket) {}

    void write(Bytes bytes) override {
        if (x_socket.keys.version == 0) {
            WireStream::write(std::move(bytes));
            return;
        }
        for (BytesView rest = bytes; !rest.empty();) {
            const BytesView part = rest.first(std::min<std::size_t>(rest.size(), 16384));
            WireStream::write(
                seal(x_socket.keys, SSL3_RT_APPLICATION_DATA, {part.begin(), part.end()}));
            rest = rest.subspan(part.size());
        }
    }
    void write_file(std::shared_ptr<runtime::File> file, std::uint64_t offset,
                    std::uint64_t size) override {
        ++x_socket.files;
        WireStream::write_file(std::move(file), offset, size);
    }
    std::size_t queued_bytes() const override { return x_socket.queued; }
    // While anything is queued it takes one more write.
    bool write_queue_full() const override { return x_socket.queued > 0 && !x_socket.sent.empty(); }
    bool start_encrypting(const runtime::TlsSendingKeys& keys) override {
        REQUIRE(x_socket.queued == 0);
        ++x_socket.offers;
        if (x_socket.takes_keys) {
            x_socket.keys.version = keys.version;
            x_socket.keys.cipher = keys.cipher;
            x_socket.keys.key = keys.key;
            x_socket.keys.iv = keys.iv;
            x_socket.keys.sequence = keys.sequence;
        }
        return x_socket.takes_keys;
    }
    void close_with_alert(runtime::TlsAlert alert) override {
        WireStream::write(
            seal(x_socket.keys, SSL3_RT_ALERT, {std::byte{alert[0]}, std::byte{alert[1]}}));
        close();
    }

 private:
    Socket& x_socket;
};

struct Served : runtime::StreamHandler {
    Served() {
        for (int i = 0; content.size() < kLong; ++i) {
            content += std::to_string(i);
        }
        files.put("/file", as_bytes(content));
        settings.kernel_sends = true;
    }
    std::size_t on_bytes(BytesView bytes) override {
        asked += as_text(bytes);
        return bytes.size();
    }
    void on_closed(const Status& why) override { closed = why; }

    // A connection; each further one resumes the session of the one before.
    void accept(ServerOptions options = {}) {
        context = context ? context : Pki::get().load(settings);
        stream.reset();
        socket = std::make_shared<Socket>();
        options.on_kernel_sends = [this] { ++handed_over; };
        stream = make_server_stream(loop, std::make_unique<SocketStream>(socket, loop), context,
                                    std::move(options));
        stream->set_handler(this);
    }
    void connect() {
        accept();
        Owned<SSL, SSL_free> next(SSL_new(client_context.get()));
        SSL_set_session(next.get(), client ? SSL_get_session(client.get()) : nullptr);
        client = std::move(next);
        SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
        SSL_set_connect_state(client.get());
        REQUIRE(read().empty());
        REQUIRE(session_of(*stream) != nullptr);
    }
    // Carries bytes both ways until none are left. Returns what the client has read.
    std::string read() {
        std::string text;
        std::array<char, 16384> buffer{};
        for (int count = 1; count > 0;) {
            loop.run_until_idle();
            const Bytes sent = std::exchange(socket->sent, {});
            BIO_write(SSL_get_rbio(client.get()), sent.data(), static_cast<int>(sent.size()));
            ERR_clear_error();
            while ((count = SSL_read(client.get(), buffer.data(), buffer.size())) > 0) {
                text.append(buffer.data(), static_cast<std::size_t>(count));
            }
            if (ERR_peek_error() != 0 && client_error.empty()) {
                client_error = take_openssl_error();
            }
            count = BIO_read(SSL_get_wbio(client.get()), buffer.data(), buffer.size());
            if (count > 0) {
                socket->receive(as_bytes({buffer.data(), static_cast<std::size_t>(count)}));
            }
        }
        return text;
    }
    // Writes an answer with a stretch of the file in it, and returns it.
    std::string answer(std::size_t size = kLong - 7) {
        stream->write(to_bytes("head"));
        stream->write_file(*files.open("/file", runtime::OpenMode::read), 7, size);
        stream->write(to_bytes("tail"));
        return "head" + content.substr(7, size) + "tail";
    }
    void fetch(std::size_t size = kLong - 7) {
        const std::string wanted = answer(size);
        REQUIRE((read() == wanted));
    }
    void update_key(int kind) {
        REQUIRE(SSL_key_update(client.get(), kind) == 1);
        SSL_write(client.get(), "ping", 4);
    }
    bool has_close_notify() const {
        return (SSL_get_shutdown(client.get()) & SSL_RECEIVED_SHUTDOWN) != 0 &&
               client_error.empty();
    }

    testing::ManualLoop loop;
    testing::MemoryFileSystem files;
    std::string content;
    Settings settings = Pki::get().settings("server");
    std::shared_ptr<const Context> context;
    std::shared_ptr<Socket> socket;
    std::unique_ptr<runtime::Stream> stream;
    std::string asked;
    std::optional<Status> closed;
    int handed_over = 0;
    Owned<SSL_CTX, SSL_CTX_free> client_context{SSL_CTX_new(TLS_client_method())};
    Owned<SSL, SSL_free> client;
    std::string client_error;
};

TEST_CASE_METHOD(Served, "the kernel goes on where OpenSSL has stopped, and sends close_notify") {
    settings.cipher_suites = {GENERATE(
        "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256",
        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256")};
    for (const int short_answers : {0, 300}) {
        connect();
        REQUIRE(session_of(*stream)->resumed == (short_answers > 0));
        for (int i = 0; i < short_answers; ++i) {
            fetch(100);
        }
        REQUIRE(socket->offers == 0);
        fetch();
        SSL_write(client.get(), "ping", 4);
        fetch(100);
        REQUIRE(std::exchange(asked, {}) == "ping");
        REQUIRE(socket->files == 2);
        stream->close();
        REQUIRE(read().empty());
        REQUIRE(has_close_notify());
        SSL_shutdown(client.get());
    }
    REQUIRE(handed_over == 2);
}

TEST_CASE_METHOD(Served, "the kernel's first explicit nonce follows OpenSSL's last") {
    settings.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"};
    connect();
    const auto nonce_of_answer = [&](std::size_t size) {
        answer(size);
        loop.run_until_idle();
        const Bytes sent = std::exchange(socket->sent, {});
        return std::stoull(to_hex(BytesView(sent).subspan(5, 8)), nullptr, 16);
    };
    const std::uint64_t last = nonce_of_answer(1);
    REQUIRE(nonce_of_answer(kLong - 7) == last + 1);
    REQUIRE(handed_over == 1);
}

TEST_CASE_METHOD(Served, "the hand-over waits for what OpenSSL has made, also within a write") {
    connect();
    socket->queued = 1;
    const bool begins_with_bytes = GENERATE(false, true);
    std::string wanted = begins_with_bytes ? content : "";
    stream->write(to_bytes(wanted));
    wanted += answer();
    loop.run_until_idle();
    REQUIRE_FALSE(socket->sent.empty());
    REQUIRE(socket->offers == 0);
    socket->queued = 0;
    socket->handler->on_writable();
    REQUIRE((read() == wanted));
    REQUIRE(socket->files == 1);
}

TEST_CASE_METHOD(Served, "OpenSSL goes on where the kernel cannot") {
    SECTION("it is not asked to") {
        settings.kernel_sends = false;
        connect();
    }
    SECTION("it refuses the keys") {
        connect();
        socket->takes_keys = false;
    }
    SECTION("a cipher that is no AEAD") {
        settings.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"};
        connect();
    }
    SECTION("the client wants short records") {
        SSL_CTX_set_tlsext_max_fragment_length(client_context.get(),
                                               TLSEXT_max_fragment_length_1024);
        connect();
    }
    SECTION("the key has been updated") {
        connect();
        update_key(SSL_KEY_UPDATE_REQUESTED);
        REQUIRE(read().empty());
    }
    fetch();
    fetch();
    REQUIRE(socket->offers == (socket->takes_keys ? 0 : 1));
    REQUIRE(handed_over == 0);
    REQUIRE_FALSE(closed);
}

TEST_CASE_METHOD(Served, "a plain client of a unified port gets plain text") {
    accept({.allow_plaintext = true});
    socket->receive(as_bytes("ruok"));
    const std::string wanted = answer();
    loop.run_until_idle();
    REQUIRE((as_text(socket->sent) == wanted));
}

TEST_CASE_METHOD(Served, "a peer may update its own key; to ask for the kernel's closes in order") {
    connect();
    fetch();
    update_key(SSL_KEY_UPDATE_NOT_REQUESTED);
    fetch();
    REQUIRE(asked == "ping");
    REQUIRE_FALSE(closed);
    update_key(SSL_KEY_UPDATE_REQUESTED);
    fetch();
    REQUIRE(has_close_notify());
    REQUIRE(closed);
    REQUIRE(*closed);
}

TEST_CASE_METHOD(Served, "alerts of OpenSSL leave by the kernel, and end the connection") {
    settings.protocols = {"TLSv1.2"};
    connect();
    fetch();
    SECTION("a forged record") {
        socket->receive(from_hex("17 0303 0020" + std::string(64, '0')));
        REQUIRE(read().empty());
        REQUIRE_THAT(client_error, Catch::Contains("alert bad record mac"));
    }
    SECTION("renegotiation") {
        SSL_renegotiate(client.get());
        REQUIRE(read().empty());
        REQUIRE(client_error == "no renegotiation");
    }
    REQUIRE(closed);
}

}  // namespace
}  // namespace millrace::tls::kernel_test
