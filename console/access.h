// Decides which requests the console answers. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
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
};

class Access {
 public:
    // A peer that sends so many wrong passwords within the window is refused until it ends.
    static constexpr int kFailuresMax = 20;
    static constexpr Duration kFailureWindow = 10s;

    explicit Access(AccessRules rules) : x_rules(std::move(rules)) {}

    // Returns nothing if the request may be answered. `peer` is the client's IP address.
    std::optional<Refusal> check(const runtime::HttpRequest& request, const std::string& peer,
                                 Instant now);
    bool is_authenticated(const runtime::HttpRequest& request) const;
    bool needs_login() const { return !x_rules.logins.empty(); }
    bool allows_changes() const { return x_rules.allows_changes; }

 private:
    bool is_own_host(std::string_view header) const;
    std::optional<Refusal> check_login(const runtime::HttpRequest& request, const std::string& peer,
                                       Instant now);

    AccessRules x_rules;
    std::map<std::string, int> x_failures;  // by peer, in the present window
    Instant x_window_end;
};

}  // namespace millrace::console
