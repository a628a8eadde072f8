#include "lib/runtime/epoll/socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <array>
#include <catch2/catch.hpp>

namespace millrace::runtime::socket_test {
namespace {

std::string congestion_control(const OwnedDescriptor& socket) {
    std::array<char, 32> name{};
    socklen_t size = name.size() - 1;
    REQUIRE(::getsockopt(socket.get(), IPPROTO_TCP, TCP_CONGESTION, name.data(), &size) == 0);
    return name.data();
}

// The socket is never connected.
std::string congestion_control_for(const std::string& peer) {
    const OwnedDescriptor socket = open_socket(AF_INET).value();
    prepare_connection(socket.get(), numeric_address({peer, 1}).value());
    return congestion_control(socket);
}

}  // namespace

TEST_CASE("only connections over loopback leave the host's congestion control", "[native]") {
    for (const char* peer : {"127.0.0.1", "127.0.0.6", "::1", "::ffff:127.0.0.1"}) {
        REQUIRE(congestion_control_for(peer) == "reno");
    }
    for (const char* peer : {"192.0.2.127", "2001:db8::1"}) {
        REQUIRE(congestion_control_for(peer) == congestion_control(open_socket(AF_INET).value()));
    }
}

}  // namespace millrace::runtime::socket_test
