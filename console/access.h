// Decides which requests the console answers. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/base/result.h"
#include "lib/base/time.h"
#include "lib/http/http.h"

namespace millrace::console {

struct AccessRules {
    std::string token;                // required for the API if there are no logins
    std::vector<std::string> logins;  // "user:password"; one of them is required for everything
    std::vector<std::string> hosts;   // names that the Host header may have besides localhost
    bool allows_changes = false;
};

// Reads lines of the form "user:password". Errors: invalid_argument, which never quotes a line.
Result<std::vector<std::string>> parse_logins(std::string_view text);

struct Refusal {
    int status = 0;
    std::string_view message;
    bool is_of_login = false;  // the request has a password or a token, which is not accepted
};

class Access {
 public:
    // After so many wrong passwords for one user from one address, that pair is refused until the
    // window ends. Other users are not, because behind a proxy they all have the same address.
    static constexpr int kFailuresMax = 20;
    static constexpr Duration kFailureWindow = 10s;

    explicit Access(AccessRules rules) : x_rules(std::move(rules)) {}

    // Returns nothing if the request may be answered. `peer` is the client's IP address.
    std::optional<Refusal> check(const runtime::HttpRequest& request, const std::string& peer,
                                 Instant now);
    bool is_authenticated(const runtime::HttpRequest& request) const;
    // The user that the request names, also with a wrong password. Nothing if a token is used.
    std::optional<std::string> user_of(const runtime::HttpRequest& request) const;
    bool needs_login() const { return !x_rules.logins.empty(); }
    bool allows_changes() const { return x_rules.allows_changes; }

 private:
    bool is_own_host(std::string_view header) const;
    std::optional<Refusal> check_login(const runtime::HttpRequest& request, const std::string& peer,
                                       Instant now);

    AccessRules x_rules;
    std::map<std::pair<std::string, std::string>, int>
        x_failures;  // by peer and user, in the present window
    Instant x_window_end;
};

}  // namespace millrace::console
