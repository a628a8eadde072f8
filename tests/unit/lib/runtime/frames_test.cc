// Streams that carry frames, with and without network threads.
#include <sys/socket.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <cstdlib>
#include <deque>
#include <thread>

#include "lib/runtime/epoll/epoll_network.h"
#include "lib/runtime/epoll/input_buffer.h"
#include "lib/runtime/epoll/output_queue.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/threaded_network.h"
#include "tests/unit/lib/runtime/frame_echo.h"
#include "tests/unit/lib/runtime/turns.h"

namespace millrace::runtime::frames_test {
namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20;

struct FrameLink {
    void connect(unsigned threads, std::size_t loop_bytes_max = 0) {
        network =
            make_threaded_network(loop, sockets, [threads] { return threads; }, loop_bytes_max);
        listener = *network->listen({"127.0.0.1", 0}, {}, [this](std::unique_ptr<Stream> stream) {
            server.take(std::move(stream));
        });
        network->connect(listener->local(), 5s, [this](Result<std::unique_ptr<Stream>> stream) {
            client.take(network->move_to_thread(std::move(*stream)));
        });
        run_until(loop, [&] { return client.stream != nullptr && server.stream != nullptr; });
    }

    void echo(std::size_t bytes) {
        const std::size_t before = client.frames.size();
        server.echoes = true;
        client.stream->write(to_bytes(make_frame(bytes, 1)));
        run_until(loop, [&] { return client.frames.size() > before; });
    }

    EpollLoop loop;
    EpollNetwork sockets{loop};
    std::unique_ptr<Network> network;
    std::unique_ptr<Listener> listener;
    FrameEcho server{loop};
    FrameEcho client{loop};
};

TEST_CASE_METHOD(FrameLink, "frames of all sizes stay intact while they are kept and echoed") {
    // The connections move in the middle of a frame, with output queued.
    connect(GENERATE(0U, 2U), GENERATE(0UZ, kMiB));
    server.echoes = true;
    server.pause_chance = GENERATE(0.0, 0.3);
    const std::vector<std::string> sent = send_mixed_frames(*client.stream);
    run_until(loop, [&] { return client.frames.size() == sent.size(); });
    REQUIRE(server.holds(sent));
    REQUIRE(client.holds(sent));
}

TEST_CASE_METHOD(FrameLink, "a large frame is received into a buffer of about its size") {
    connect(GENERATE(0U, 1U));
    for (std::size_t count = 1; count <= 3; ++count) {
        client.stream->write(to_bytes(make_frame(kMiB, count)));
        run_until(loop, [&] { return server.frames.size() == count; });
        REQUIRE(server.frames.back().pinned_bytes() < 2 * kMiB);
    }
    REQUIRE(server.copied_frames == 0);
}

TEST_CASE_METHOD(FrameLink, "large frames that have arrived together are shown in one turn") {
    connect(0);
    const std::string frame = make_frame(InputBuffer::kLargeFrame, 1);
    // The first rounds open the TCP window.
    std::size_t most_in_a_turn = 0;
    for (std::size_t sent = 2; sent <= 20; sent += 2) {
        client.stream->write(to_bytes(frame + frame));
        most_in_a_turn = 0;
        std::size_t seen = server.frames.size();
        run_until(loop, [&] {
            most_in_a_turn = std::max(most_in_a_turn, server.frames.size() - seen);
            seen = server.frames.size();
            return seen == sent;
        });
    }
    REQUIRE(most_in_a_turn == 2);
}

TEST_CASE_METHOD(FrameLink,
                 "either end moves to a thread, which inspects frames, once it is busy") {
    struct Note : FrameNote {
        BytesView body;
        std::thread::id thread = std::this_thread::get_id();
    };
    connect(1, kMiB);
    for (FrameEcho* end : {&server, &client}) {
        end->stream->inspect_frames([](BytesView body) {
            auto note = std::make_shared<Note>();
            note->body = body;
            return note;
        });
    }
    echo(100);
    echo(100);
    REQUIRE(server.last_note == nullptr);
    REQUIRE(client.last_note == nullptr);
    echo(kMiB);
    echo(100);
    for (const FrameEcho* end : {&server, &client}) {
        const auto* note = dynamic_cast<const Note*>(end->last_note.get());
        REQUIRE(note != nullptr);
        REQUIRE(note->thread != std::this_thread::get_id());
        REQUIRE(note->body.data() == end->frames.back().data() + kLengthBytes);
    }
}

TEST_CASE_METHOD(FrameLink, "a network thread hands over a length that must be refused") {
    connect(1);
    echo(10);
    client.stream->write(to_bytes(make_frame(10, 1) + "\xff\xff\xff\xff"));
    run_until(loop, [&] { return server.saw_overlong; });
    REQUIRE(server.frames.size() == 2);
}

TEST_CASE_METHOD(FrameLink, "a stream may be destroyed after its threaded network") {
    connect(1, GENERATE(0UZ, kMiB));
    echo(10);
    listener.reset();
    network.reset();
    REQUIRE_NOTHROW(client.stream.reset());
}

TEST_CASE("peers that only announce frames share a bounded amount of memory") {
    const auto announce = [](InputBuffer& buffer, std::size_t size) {
        buffer.expect_frames(200 * kMiB, 0);
        buffer.append(as_bytes(frame_length(size)));
        return buffer.room().size();
    };
    InputBuffer huge;
    REQUIRE(announce(huge, 100 * kMiB) < 100);
    {
        std::deque<InputBuffer> many(100);
        std::size_t total = 0;
        for (InputBuffer& buffer : many) {
            total += announce(buffer, kMiB);
        }
        REQUIRE(total <= InputBuffer::kReservedBytesMax);
        REQUIRE(many.back().missing() == 0);

        // A peer that does send gets its buffer although the budget is used up.
        many.back().append(Bytes(kMiB / 2));
        many.back().consume(0);
        REQUIRE(many.back().missing() == kMiB / 2);
    }
    InputBuffer later;
    REQUIRE(announce(later, kMiB) == kMiB);
}

TEST_CASE("short stretches of a file leave in one system call with the bytes around them") {
    std::string path = "/tmp/millrace-frames-XXXXXX";
    const OwnedDescriptor written(::mkstemp(path.data()));
    REQUIRE(::write(written.get(), "0123456789", 10) == 10);
    const std::shared_ptr<File> file = *make_posix_file_system()->open(path, OpenMode::read);
    ::unlink(path.c_str());
    // This kind of socket keeps the boundaries between calls.
    std::array<int, 2> ends{};
    REQUIRE(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends.data()) == 0);
    const OwnedDescriptor sender(ends[0]);
    const OwnedDescriptor receiver(ends[1]);

    OutputQueue queue;
    queue.add(to_bytes("a"));
    queue.add_file(file, 1, 3);
    queue.add_shared(SharedBytes(to_bytes("b")));
    queue.add_file(file, 8, 2);
    REQUIRE(queue.send(sender.get(), {}, 1 << 20).value() == SendOutcome::all_sent);
    std::string received(100, ' ');
    received.resize(static_cast<std::size_t>(::read(receiver.get(), received.data(), 100)));
    REQUIRE(received == "a123b89");

    queue.add_file(file, 8, 3);
    REQUIRE_FALSE(queue.send(sender.get(), {}, 1 << 20));
}

}  // namespace
}  // namespace millrace::runtime::frames_test
