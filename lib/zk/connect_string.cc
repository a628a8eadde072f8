#include "lib/zk/connect_string.h"

#include <fmt/format.h>

#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/zk/path.h"

namespace millrace::zk {
namespace {

constexpr std::uint16_t kDefaultPort = 2181;
constexpr std::size_t kBarePortDigitsMin = 4;

// A colon outside brackets that is the only one separates the port; several belong to a bare IPv6 address.
bool has_port(std::string_view server) {
    const std::size_t bracket = server.rfind(']');
    if (bracket != std::string_view::npos) {
        return bracket + 1 < server.size();
    }
    return std::ranges::count(server, ':') == 1;
}

Result<runtime::Endpoint> parse_server(std::string_view server) {
    if (has_port(server)) {
        return runtime::Endpoint::parse(server);
    }
    // Java reads what follows the last colon as the port, as in "fd00::5:2181". A shorter number,
    // as in "fd00::5:6", is taken to be the last group of the address.
    if (server.size() - (server.rfind(':') + 1) >= kBarePortDigitsMin) {
        if (auto endpoint = runtime::Endpoint::parse(with_brackets(server))) {
            return endpoint;
        }
    }
    return runtime::Endpoint::parse(host_and_port(server, kDefaultPort));
}

}  // namespace

Result<ConnectString> ConnectString::parse(std::string_view text) {
    ConnectString result;
    const std::size_t slash = text.find('/');
    if (slash != std::string_view::npos) {
        const std::string_view chroot = trim_text(text.substr(slash));
        text = text.substr(0, slash);
        if (chroot != "/") {
            TRY(validate_path(chroot));
            result.chroot = chroot;
        }
    }
    for (const std::string_view part : split_text(text, ',')) {
        const std::string_view server = trim_text(part);
        if (server.empty()) {
            continue;
        }
        runtime::Endpoint endpoint = TRY(parse_server(server));
        if (endpoint.host.empty()) {
            return fail(Errc::invalid_argument,
                        fmt::format("'{}' in a connect string names no host", server));
        }
        result.servers.push_back(std::move(endpoint));
    }
    if (result.servers.empty()) {
        return fail(Errc::invalid_argument, "a connect string without a server");
    }
    return result;
}

}  // namespace millrace::zk
