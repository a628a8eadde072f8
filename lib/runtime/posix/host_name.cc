#include "lib/runtime/host_name.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <memory>

namespace millrace::runtime {
namespace {

using Addresses = std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)>;

Addresses addresses_of(const char* name) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    return {::getaddrinfo(name, nullptr, &hints, &found) == 0 ? found : nullptr, ::freeaddrinfo};
}

std::string describe(const sockaddr* address, socklen_t size, int flags) {
    std::array<char, NI_MAXHOST> text{};
    const int error = ::getnameinfo(address, size, text.data(), static_cast<socklen_t>(text.size()),
                                    nullptr, 0, flags);
    return error == 0 ? std::string(text.data()) : std::string();
}

// The first IPv4 address of this machine that others can reach; empty: it has none.
std::string network_address() {
    ifaddrs* found = nullptr;
    if (::getifaddrs(&found) != 0) {
        return {};
    }
    const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> all(found, ::freeifaddrs);
    for (const ifaddrs* each = found; each != nullptr; each = each->ifa_next) {
        const bool is_up = (each->ifa_flags & IFF_UP) != 0 && (each->ifa_flags & IFF_LOOPBACK) == 0;
        if (is_up && each->ifa_addr != nullptr && each->ifa_addr->sa_family == AF_INET) {
            return describe(each->ifa_addr, sizeof(sockaddr_in), NI_NUMERICHOST);
        }
    }
    return {};
}

}  // namespace

std::vector<std::string> resolve_host(const std::string& name) {
    std::vector<std::string> texts;
    const Addresses addresses = addresses_of(name.c_str());
    for (const addrinfo* each = addresses.get(); each != nullptr; each = each->ai_next) {
        texts.push_back(describe(each->ai_addr, each->ai_addrlen, NI_NUMERICHOST));
    }
    return texts;
}

std::string canonical_host_name() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0) {
        return "localhost";
    }
    const Addresses addresses = addresses_of(name.data());
    if (addresses == nullptr) {
        // A name that this machine cannot resolve is of no use to its clients either.
        const std::string address = network_address();
        return address.empty() ? "localhost" : address;
    }
    // As Java, addresses of IPv4 before those of IPv6.
    const addrinfo* chosen = addresses.get();
    for (const addrinfo* each = chosen; each != nullptr; each = each->ai_next) {
        if (each->ai_family == AF_INET) {
            chosen = each;
            break;
        }
    }
    const std::string canonical = describe(chosen->ai_addr, chosen->ai_addrlen, NI_NAMEREQD);
    return canonical.empty() ? describe(chosen->ai_addr, chosen->ai_addrlen, NI_NUMERICHOST)
                             : canonical;
}

}  // namespace millrace::runtime
