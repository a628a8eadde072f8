#include "console/access.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/sasl/crypto.h"

namespace millrace::console {
namespace {

// The counters for all users. As many again are kept for those of the login file.
constexpr std::size_t kCountersMax = 4096;
constexpr std::size_t kUserBytesMax = 256;

std::string_view header_of(const runtime::HttpRequest& request, const char* name) {
    const auto found = request.headers.find(name);
    return found == request.headers.end() ? std::string_view() : found->second;
}

// Whether a browser says that a page of another origin has made the request. Another port of
// localhost is another origin, although it is the same site.
bool is_from_other_page(const runtime::HttpRequest& request, bool is_api) {
    const std::string origin = lower_case(header_of(request, "origin"));
    const std::string host = lower_case(header_of(request, "host"));
    if (request.headers.contains("origin") && origin != "http://" + host &&
        origin != "https://" + host) {
        return true;
    }
    const std::string_view site = header_of(request, "sec-fetch-site");
    return is_api && !site.empty() && site != "same-origin" && site != "none";
}

// Compares digests, so that the time does not reveal the length either.
bool secrets_match(std::string_view given, std::string_view expected) {
    return sasl::is_same_secret(sasl::digest(sasl::Hash::sha256, given),
                                sasl::digest(sasl::Hash::sha256, expected));
}

}  // namespace

Result<std::vector<std::string>> parse_logins(std::string_view text) {
    if (text.starts_with("\xEF\xBB\xBF")) {
        text.remove_prefix(3);
    }
    std::vector<std::string> logins;
    int number = 0;
    for (const std::string_view raw : split_text(text, '\n')) {
        ++number;
        const std::string_view line = trim_text(raw, " \t\r");
        if (line.empty() || line.starts_with('#')) {
            continue;
        }
        const std::size_t colon = line.find(':');
        if (colon == 0 || colon == std::string_view::npos || colon + 1 == line.size()) {
            return fail(Errc::invalid_argument,
                        fmt::format("line {} does not have the form user:password", number));
        }
        logins.emplace_back(line);
    }
    if (logins.empty()) {
        return fail(Errc::invalid_argument, "there is no line of the form user:password");
    }
    return logins;
}

// A page of another site can point its own name at this address (DNS rebinding), so only known
// names are accepted. The port is free, because tunnels and port forwarding change it.
bool Access::is_own_host(std::string_view header) const {
    const bool has_port = header.contains(':') && !header.ends_with(']');
    const std::size_t end = has_port ? header.rfind(':') : header.size();
    if (has_port && header.find_first_not_of("0123456789", end + 1) != std::string_view::npos) {
        return false;
    }
    const std::string name = lower_case(trim_text(header.substr(0, end), "[]"));
    return is_loopback_host(name) || (needs_login() && parse_ip_address(name)) ||
           std::ranges::any_of(x_rules.hosts,
                               [&](const std::string& host) { return lower_case(host) == name; });
}

bool Access::is_authenticated(const runtime::HttpRequest& request) const {
    const auto words = split_text(header_of(request, "authorization"), ' ', 2);
    if (words.size() != 2 || lower_case(words[0]) != (needs_login() ? "basic" : "bearer")) {
        return false;
    }
    if (!needs_login()) {
        return !x_rules.token.empty() && secrets_match(words[1], x_rules.token);
    }
    const std::string given = from_base64(words[1]).value_or("");
    bool matches = false;
    for (const std::string& login : x_rules.logins) {
        matches |= secrets_match(given, login);
    }
    return matches;
}

std::optional<std::string> Access::user_of(const runtime::HttpRequest& request) const {
    if (!needs_login()) {
        return std::nullopt;
    }
    const std::string login =
        from_base64(split_text(header_of(request, "authorization"), ' ', 2).back()).value_or("");
    // Without a colon, the whole text may be a password.
    return login.contains(':') ? login.substr(0, login.find(':')) : "";
}

std::optional<Refusal> Access::check_login(const runtime::HttpRequest& request,
                                           const std::string& peer, Instant now) {
    if (now >= x_window_end) {
        x_failures.clear();
        x_window_end = now + kFailureWindow;
    }
    Refusal refusal{401, "Log in with a user and a password from the console's login file.",
                    request.headers.contains("authorization")};
    if (!refusal.is_of_login) {
        return refusal;
    }
    const std::string user = *user_of(request);
    const bool is_listed = std::ranges::any_of(x_rules.logins, [&user](const std::string& login) {
        return login.starts_with(user + ':');
    });
    const std::pair key{peer, user.substr(0, kUserBytesMax)};
    const auto failures = x_failures.find(key);
    if (failures == x_failures.end() && !is_listed && x_failures.size() >= kCountersMax) {
        return refusal;  // another status would show that the user does not exist
    }
    if (failures == x_failures.end() ? x_failures.size() >= 2 * kCountersMax
                                     : failures->second >= kFailuresMax) {
        return Refusal{429, "There were too many wrong passwords. Try again in 10 seconds.", true};
    }
    if (is_authenticated(request)) {
        return std::nullopt;
    }
    ++x_failures[key];
    return refusal;
}

std::optional<Refusal> Access::check(const runtime::HttpRequest& request, const std::string& peer,
                                     Instant now) {
    const bool is_api = request.path.starts_with("/api/");
    if (!is_own_host(header_of(request, "host"))) {
        return Refusal{403,
                       "The console does not know this host name. Add it with --allowed-host."};
    }
    if (is_from_other_page(request, is_api)) {
        return Refusal{403, "The console does not answer requests of other web pages."};
    }
    if (needs_login()) {
        if (const auto refusal = check_login(request, peer, now)) {
            return refusal;
        }
    } else if (is_api && request.path != "/api/access" && !is_authenticated(request)) {
        return Refusal{401,
                       "The token is missing or wrong. Open the address that the console printed.",
                       request.headers.contains("authorization")};
    }
    if (request.method == "GET" || request.method == "HEAD") {
        return std::nullopt;
    }
    if (request.method != "POST" || !is_api) {
        return Refusal{405, "The console does not accept this method here."};
    }
    if (!x_rules.allows_changes && request.path != "/api/test-schema") {
        return Refusal{403,
                       "The console only reads. Start it with --allow-changes to make changes."};
    }
    // A form of another page cannot send this type.
    if (lower_case(trim_text(split_text(header_of(request, "content-type"), ';')[0])) !=
        "application/json") {
        return Refusal{415, "The body of a change must have the type application/json."};
    }
    return std::nullopt;
}

}  // namespace millrace::console
