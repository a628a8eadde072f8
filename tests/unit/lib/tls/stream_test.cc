#include "lib/runtime/epoll/epoll_network.h"
#include "lib/runtime/half_close.h"
#include "lib/runtime/posix/thread_disk_pool.h"
#include "lib/runtime/threaded_network.h"
#include "lib/tls/network.h"
#include "tests/support/hex.h"
#include "tests/unit/lib/runtime/frame_echo.h"
#include "tests/unit/lib/runtime/turns.h"
#include "tests/unit/lib/tls/fixture.h"

namespace millrace::tls::stream_test {
namespace {

using Catch::Contains;
using runtime::Stream;

struct End : runtime::HalfCloseHandler {
    void take(std::unique_ptr<Stream> taken) {
        stream = std::move(taken);
        stream->set_handler(this);
    }
    std::size_t on_bytes(BytesView bytes) override {
        if (!consumes) {
            return 0;
        }
        if (pauses_after > 0) {
            bytes = bytes.first(std::min(bytes.size(), pauses_after));
            stream->pause_reading();
        }
        received += as_text(bytes);
        return bytes.size();
    }
    void on_end_of_input() override { input_ended = true; }
    void on_closed(const Status& why) override {
        closed = why;
        stream.reset();
    }
    void on_writable() override { ++writable; }

    std::unique_ptr<Stream> stream;
    std::string received;
    std::optional<Status> closed;
    bool consumes = true;
    std::size_t pauses_after = 0;  // bytes
    bool input_ended = false;
    int writable = 0;
};

struct Link {
    void serve(const Settings& settings, ServerOptions options = {}) {
        served = std::make_shared<ReloadingContext>("test", pki.load(settings));
        listener = *make_network(loop, plain, served, std::move(options))
                        ->listen({"127.0.0.1", 0}, {},
                                 [this](auto stream) { server.take(std::move(stream)); });
    }
    std::unique_ptr<runtime::Network> network_of(const Settings& settings) {
        return make_network(loop, plain,
                            std::make_shared<ReloadingContext>("test", pki.load(settings)));
    }
    Status connect(runtime::Network& network) {
        server = {};
        client = {};
        std::optional<Status> outcome;
        network.connect(listener->local(), 20s, [&](Result<std::unique_ptr<Stream>> stream) {
            outcome = stream ? Status() : fail(stream.error());
            if (stream) {
                client.take(std::move(*stream));
            }
        });
        until([&] { return outcome && (server.stream || server.closed); });
        return *outcome;
    }
    void open() {
        serve(pki.settings("server"));
        REQUIRE(connect(*network_of(pki.settings(""))));
    }
    void exchange() {
        client.stream->write(to_bytes("ping"));
        server.stream->write(to_bytes("pong"));
        until(
            [&] { return server.received.ends_with("ping") && client.received.ends_with("pong"); });
    }
    void until(const std::function<bool()>& condition) { run_until(loop, condition); }

    const Pki& pki = Pki::get();
    runtime::EpollLoop loop;
    runtime::EpollNetwork plain{loop};
    runtime::ThreadDiskPool disk{loop, 1};
    std::shared_ptr<ReloadingContext> served;
    std::unique_ptr<runtime::Listener> listener;
    End server;
    End client;
};

TEST_CASE_METHOD(Link, "both ends know their peer, also in a resumed session") {
    Settings settings = pki.settings("server");
    settings.client_auth = ClientAuth::requested;
    settings.protocols = {GENERATE("TLSv1.2", "TLSv1.3")};
    serve(settings);
    const auto network = network_of(pki.settings("alice"));
    for (const bool resumed : {false, true, true}) {
        REQUIRE(connect(*network));
        exchange();
        REQUIRE(session_of(*server.stream)->peer->subject == "CN=alice");
        REQUIRE(session_of(*client.stream)->peer->subject == "CN=server");
        REQUIRE(session_of(*server.stream)->protocol == settings.protocols[0]);
        REQUIRE(session_of(*server.stream)->resumed == resumed);
    }
    REQUIRE(connect(*network_of(pki.settings(""))));
    exchange();
    REQUIRE_FALSE(session_of(*server.stream)->peer);
}

TEST_CASE_METHOD(Link, "frames stay intact through TLS, with and without network threads") {
    const unsigned threads = GENERATE(0U, 2U);
    const auto network = runtime::make_threaded_network(loop, plain, [threads] { return threads; });
    runtime::FrameEcho echo(loop);
    runtime::FrameEcho sender(loop);
    echo.echoes = true;
    echo.pause_chance = 0.1;
    const auto accepting = *network->listen({"127.0.0.1", 0}, {}, [&](auto accepted) {
        echo.take(runtime::add_layer(
            loop, std::move(accepted),
            [context = pki.load(pki.settings("server"))](runtime::Loop& on, auto below) {
                return make_server_stream(on, std::move(below), context);
            }));
    });
    std::vector<std::string> sent;
    network->connect(accepting->local(), 20s, [&](Result<std::unique_ptr<Stream>> connected) {
        sender.take(runtime::add_layer(loop, network->move_to_thread(std::move(*connected)),
                                       [context = pki.load(pki.settings("")),
                                        at = accepting->local()](runtime::Loop& on, auto below) {
                                           return make_client_stream(on, std::move(below), context,
                                                                     at, 20s);
                                       }));
        sent = runtime::send_mixed_frames(*sender.stream);
    });
    until([&] { return !sent.empty() && sender.frames.size() == sent.size(); });
    REQUIRE(echo.holds(sent));
    REQUIRE(sender.holds(sent));
}

TEST_CASE_METHOD(Link, "a server with another name is refused unless the check is off") {
    serve(pki.settings("alice"));
    Settings settings = pki.settings("");
    REQUIRE_THAT(error_of(connect(*network_of(settings))),
                 Contains("is for 'alice', not for 127.0.0.1"));
    until([&] { return server.closed.has_value(); });
    REQUIRE_THAT(error_of(*server.closed), Contains("the peer refuses this end's certificate"));
    settings.verify_server_name = false;
    REQUIRE(connect(*network_of(settings)));
}

TEST_CASE_METHOD(Link,
                 "a client of TLS 1.3 hears after its handshake that it needs a certificate") {
    Settings settings = pki.settings("server");
    settings.client_auth = ClientAuth::required;
    serve(settings);
    REQUIRE(connect(*network_of(pki.settings(""))));
    until([&] { return client.closed.has_value(); });
    REQUIRE_THAT(error_of(*client.closed), Contains("set a key store"));
    REQUIRE(client.closed->error().code == Errc::invalid_argument);
}

TEST_CASE_METHOD(Link, "the owner may refuse a peer after the handshake") {
    serve(pki.settings("server"), {.on_handshake = [](const Session&, const runtime::Endpoint&) {
              return Status(fail(Errc::invalid_argument, "not this one"));
          }});
    static_cast<void>(connect(*network_of(pki.settings(""))));
    until([&] { return server.closed.has_value(); });
    REQUIRE(error_of(*server.closed) == "not this one");
}

TEST_CASE_METHOD(Link, "plain text is refused, except on a unified port") {
    serve(pki.settings("server"));
    REQUIRE(connect(plain));
    client.stream->write(to_bytes("ruok"));
    until([&] { return server.closed.has_value(); });
    REQUIRE_THAT(error_of(*server.closed), Contains("plain text"));
    REQUIRE(server.received.empty());

    REQUIRE(connect(plain));
    client.stream->close();
    until([&] { return server.closed.has_value(); });
    REQUIRE(*server.closed);

    serve(pki.settings("server"), {.allow_plaintext = true});
    REQUIRE(connect(plain));
    exchange();
    REQUIRE(session_of(*server.stream) == nullptr);
    REQUIRE(connect(*network_of(pki.settings(""))));
    exchange();
    REQUIRE(session_of(*server.stream) != nullptr);
}

TEST_CASE_METHOD(Link, "half a ClientHello ends with the time-out", "[check]") {
    serve(pki.settings("server"), {.handshake_timeout = 50ms});
    REQUIRE(connect(plain));
    if (client.stream) {
        client.stream->write(from_hex("16 0301 0200 01 0001fc"));
    }
    until([&] { return server.closed.has_value(); });
    REQUIRE(server.closed->error().code == Errc::timed_out);
}

TEST_CASE_METHOD(Link, "a file is read as the queue drains, and close waits for it") {
    std::string content;
    for (int i = 0; content.size() < (24 << 20); ++i) {
        content += std::string(1021, static_cast<char>(i));
    }
    const std::shared_ptr<runtime::File> file =
        *pki.files->open(pki.path("large"), runtime::OpenMode::truncate);
    REQUIRE(file->write_at(0, as_bytes(content)));
    open();
    client.stream->pause_reading();
    server.stream->write(to_bytes("<"));
    server.stream->write_file(file, 1, content.size() - 1);
    for (int turn = 0; turn < 100; ++turn) {
        loop.run_turn(0s);
    }
    REQUIRE(server.stream->write_queue_full());
    REQUIRE(client.received.empty());
    content.back() = '!';  // not read yet
    REQUIRE(file->write_at(content.size() - 1, as_bytes("!")));
    client.stream->resume_reading();
    until([&] { return server.writable == 1; });
    server.stream->write(to_bytes(">"));
    server.stream->close();
    until([&] { return client.input_ended && server.closed; });
    REQUIRE((client.received == "<" + content.substr(1) + ">"));
    REQUIRE(*server.closed);
}

TEST_CASE_METHOD(Link, "the limits of a stream count in plain bytes") {
    open();
    SECTION("input") {
        server.consumes = false;
        server.stream->set_limits({.input_bytes_max = 1000});
        client.stream->write(Bytes(1001));
    }
    SECTION("output") {
        server.stream->set_limits({.output_bytes_max = 1000});
        server.stream->write(Bytes(1001));
    }
    until([&] { return server.closed.has_value(); });
    REQUIRE(server.closed->error().code == Errc::too_large);
}

TEST_CASE_METHOD(Link, "the end of the input is told behind the bytes that a pause held back") {
    open();
    exchange();
    server.stream->pause_reading();
    client.stream->write(to_bytes("last"));
    client.stream->close();
    until([&] { return client.closed.has_value(); });
    REQUIRE_FALSE(server.input_ended);
    server.stream->resume_reading();
    until([&] { return server.input_ended; });
    REQUIRE(server.received == "pinglast");
}

TEST_CASE_METHOD(Link, "a handler that pauses after every few bytes slows its peer down") {
    open();
    server.pauses_after = 4096;
    constexpr std::size_t kSize = 4 << 20;
    client.stream->write(Bytes(kSize));
    until([&] {
        REQUIRE_FALSE(server.closed);
        server.stream->resume_reading();
        return server.received.size() == kSize;
    });
}

TEST_CASE_METHOD(Link, "a closing stream whose peer does not read keeps none of its input") {
    open();
    exchange();
    client.stream->pause_reading();
    server.stream->write(Bytes(32 << 20));
    server.stream->close();
    server.stream->set_limits({.input_bytes_max = 64 << 20});
    server.stream->expect_frames(64 << 20);
    Bytes frame((32 << 20) + 4);
    frame[0] = std::byte{2};  // its length
    client.stream->write(std::move(frame));
    until([&] { return client.stream->queued_bytes() == 0; });
    REQUIRE(server.stream->origin_of({}).buffer.size() == 0);
}

TEST_CASE_METHOD(Link, "changed files are loaded for new connections, if they pass the check") {
    pki.issue("renewed", "ca", "-addext subjectAltName=IP:127.0.0.1");
    pki.run("cp server.pem live.pem");
    serve(pki.settings("live"));
    int checks = 0;
    served->watch({loop, plain, *pki.files, disk}, 1ms, [&](const Context&, const Context& next) {
        ++checks;
        return next.certificates()[0].addresses.empty() ? fail(Errc::invalid_argument, "no address")
                                                        : Status();
    });
    const auto network = network_of(pki.settings(""));
    REQUIRE(connect(*network));
    const auto first = served->current();
    pki.run("cp alice.pem next && mv next live.pem");
    until([&] { return checks > 0; });
    REQUIRE(served->current() == first);
    pki.run("cp renewed.pem next && mv next live.pem");
    until([&] { return served->current() != first; });
    exchange();
    REQUIRE(connect(*network));
    REQUIRE(session_of(*client.stream)->peer->subject == "CN=renewed");
}

TEST_CASE_METHOD(Link, "files that have failed the check are loaded when they pass it") {
    pki.run("cp server.pem early.pem");
    serve(pki.settings("early"));
    const auto first = served->current();
    pki.run("cp alice.pem early.pem");
    int checks = 0;
    served->watch({loop, plain, *pki.files, disk}, 1ms, [&](const Context&, const Context&) {
        return ++checks < 3 ? fail(Errc::invalid_argument, "not valid yet") : Status();
    });
    until([&] { return served->current() != first; });
    REQUIRE(checks == 3);
}

}  // namespace
}  // namespace millrace::tls::stream_test
