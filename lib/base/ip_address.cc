#include "lib/base/ip_address.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/text.h"

namespace millrace {
namespace {

constexpr std::size_t kIpv6Bytes = 16;

std::optional<IpAddress> parse_ipv4(std::string_view text) {
    IpAddress address;
    for (int part = 0; part < 4; ++part) {
        const std::size_t dot = part < 3 ? text.find('.') : text.size();
        if (dot == std::string_view::npos) {
            return std::nullopt;
        }
        const auto value = parse_integer<std::uint8_t>(text.substr(0, dot));
        if (!value) {
            return std::nullopt;
        }
        address.push_back(*value);
        text.remove_prefix(std::min(dot + 1, text.size()));
    }
    return address;
}

// Groups between colons; the last one may be an IPv4 address.
std::optional<IpAddress> parse_ipv6_groups(std::string_view text) {
    IpAddress bytes;
    while (!text.empty()) {
        const std::size_t colon = text.find(':');
        const std::string_view group = text.substr(0, colon);
        if (colon == std::string_view::npos && group.find('.') != std::string_view::npos) {
            const auto tail = parse_ipv4(group);
            if (!tail) {
                return std::nullopt;
            }
            bytes.insert(bytes.end(), tail->begin(), tail->end());
            return bytes;
        }
        const auto value = parse_integer<std::uint16_t>(group, 16);
        if (!value || colon + 1 == text.size()) {
            return std::nullopt;
        }
        bytes.push_back(static_cast<std::uint8_t>(*value >> 8));
        bytes.push_back(static_cast<std::uint8_t>(*value & 0xff));
        text = colon == std::string_view::npos ? std::string_view() : text.substr(colon + 1);
    }
    return bytes;
}

std::optional<IpAddress> parse_ipv6(std::string_view text) {
    const std::size_t gap = text.find("::");
    const auto head = parse_ipv6_groups(text.substr(0, gap));
    if (!head) {
        return std::nullopt;
    }
    if (gap == std::string_view::npos) {
        return head->size() == kIpv6Bytes ? head : std::nullopt;
    }
    const auto tail = parse_ipv6_groups(text.substr(gap + 2));
    if (!tail || head->size() + tail->size() >= kIpv6Bytes) {
        return std::nullopt;
    }
    IpAddress address = *head;
    address.resize(kIpv6Bytes - tail->size());
    address.insert(address.end(), tail->begin(), tail->end());
    return address;
}

std::optional<IpAddress> address_of_host(std::string_view host) {
    const bool is_bracketed = host.starts_with('[') && host.ends_with(']');
    return parse_ip_address(is_bracketed ? host.substr(1, host.size() - 2) : host);
}

bool is_zero(std::uint8_t byte) {
    return byte == 0;
}

}  // namespace

std::optional<IpAddress> parse_ip_address(std::string_view text) {
    static constexpr std::array<std::uint8_t, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    if (!text.contains(':')) {
        return parse_ipv4(text);
    }
    auto address = parse_ipv6(text);
    if (address && std::equal(kMapped.begin(), kMapped.end(), address->begin())) {
        address->erase(address->begin(), address->begin() + kMapped.size());
    }
    return address;
}

std::optional<IpRange> IpRange::parse(std::string_view text) {
    const std::size_t slash = text.find('/');
    const auto address = parse_ip_address(text.substr(0, slash));
    const std::size_t all = address ? address->size() * 8 : 0;
    const auto bits =
        slash == std::string_view::npos ? all : parse_integer<std::size_t>(text.substr(slash + 1));
    return address && bits && *bits <= all ? std::optional(IpRange{*address, *bits}) : std::nullopt;
}

bool IpRange::contains(const IpAddress& other) const {
    bool is_inside = other.size() == address.size();
    for (std::size_t bit = 0; is_inside && bit < bits; ++bit) {
        is_inside = ((other[bit / 8] ^ address[bit / 8]) & (0x80U >> (bit % 8))) == 0;
    }
    return is_inside;
}

std::string java_address(std::string_view host) {
    const std::optional<IpAddress> address =
        host.contains(':') ? address_of_host(host) : std::nullopt;
    if (!address) {
        return std::string(host);
    }
    if (address->size() != kIpv6Bytes) {
        return fmt::format("{}", fmt::join(*address, "."));
    }
    std::string text;
    for (std::size_t i = 0; i < kIpv6Bytes; i += 2) {
        text += fmt::format("{}{:x}", i == 0 ? "" : ":", (*address)[i] * 256 + (*address)[i + 1]);
    }
    return text;
}

bool is_wildcard_host(std::string_view host) {
    const std::optional<IpAddress> address = address_of_host(host);
    return address ? std::ranges::all_of(*address, is_zero) : host.empty();
}

bool is_loopback_host(std::string_view host) {
    const std::optional<IpAddress> address = address_of_host(host);
    if (!address) {
        return host == "localhost";
    }
    if (address->size() != kIpv6Bytes) {
        return address->front() == 127;
    }
    return address->back() == 1 && std::all_of(address->begin(), address->end() - 1, is_zero);
}

std::string host_and_port(std::string_view host, std::int64_t port) {
    if (host.contains(':') && !host.starts_with('[')) {
        return fmt::format("[{}]:{}", host, port);
    }
    return fmt::format("{}:{}", host, port);
}

std::string with_brackets(std::string_view address) {
    const std::size_t colon = address.rfind(':');
    const std::string_view host = address.substr(0, colon);
    // A link-local address names its interface after a percent sign.
    if (!host.contains(':') || !parse_ip_address(host.substr(0, host.find('%')))) {
        return std::string(address);
    }
    return fmt::format("[{}]{}", host, address.substr(colon));
}

}  // namespace millrace
