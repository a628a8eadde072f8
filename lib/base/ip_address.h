// IP addresses and hosts as text. No name is resolved here.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace {

// The 4 bytes of an IPv4 address or the 16 bytes of an IPv6 address, in network order.
using IpAddress = std::vector<std::uint8_t>;

// Reads an address without brackets. An IPv4-mapped address ("::ffff:10.0.0.1") is read as IPv4.
std::optional<IpAddress> parse_ip_address(std::string_view text);

struct IpRange {
    IpAddress address;
    std::size_t bits = 0;

    // Reads "10.0.0.0/8", "fd00::/64" or a single address.
    static std::optional<IpRange> parse(std::string_view text);
    bool contains(const IpAddress& other) const;
};

// Returns an IPv6 address as Java prints it, with all eight groups: "[::1]" and "::1" both give
// "0:0:0:0:0:0:0:1". Any other host is returned unchanged.
std::string java_address(std::string_view host);

// Whether a listener on this host accepts connections at every address of the machine: the empty
// host, 0.0.0.0, and :: in any spelling.
bool is_wildcard_host(std::string_view host);

// Whether the host is "localhost" or a loopback address of either family.
bool is_loopback_host(std::string_view host);

// Returns "host:port", with brackets around an IPv6 address.
std::string host_and_port(std::string_view host, std::int64_t port);

// Turns "fd00::5:9092" into "[fd00::5]:9092", and returns any other text unchanged. Kafka accepts
// both forms, and "$(POD_IP):9092" expands to the first.
std::string with_brackets(std::string_view address);

}  // namespace millrace
