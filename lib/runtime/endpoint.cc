#include <fmt/format.h>

#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

std::string Endpoint::to_string() const {
    return host_and_port(host, port);
}

Result<Endpoint> Endpoint::parse(std::string_view text) {
    const auto wrong = [text] {
        return fail(Errc::invalid_argument,
                    fmt::format("'{}' is not an address; write host:port or [IPv6]:port", text));
    };
    const std::size_t colon = text.rfind(':');
    if (colon == std::string_view::npos) {
        return wrong();
    }
    std::string_view host = text.substr(0, colon);
    const std::string_view digits = text.substr(colon + 1);
    const bool bracketed = host.size() >= 2 && host.front() == '[' && host.back() == ']';
    if (bracketed) {
        host = host.substr(1, host.size() - 2);
    }
    const bool has_colon = host.find(':') != std::string_view::npos;
    const bool has_odd = host.find_first_of("[] \t\r\n/") != std::string_view::npos;
    if (has_odd || has_colon != bracketed || (bracketed && host.empty())) {
        return wrong();
    }
    const auto port = parse_integer<std::uint16_t>(digits);
    if (!port) {
        return wrong();
    }
    return Endpoint{std::string(host), *port};
}

}  // namespace millrace::runtime
