// The rules that turn a Kerberos principal into a user's name: auth_to_local, as Kafka's
// sasl.kerberos.principal.to.local.rules and ZooKeeper's zookeeper.security.auth_to_local have them.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"

namespace millrace::sasl {

class KerberosRules {
 public:
    // `rules` are DEFAULT or RULE:[n:format](pattern)s/from/to/g with /L or /U, between commas or
    // blanks. DEFAULT takes the first component of principals of `default_realm`.
    // Errors: invalid_argument.
    static Result<KerberosRules> parse(std::string_view rules, std::string default_realm);

    // The result of the first rule that applies. Errors: not_found (none does), malformed.
    Result<std::string> short_name(std::string_view principal) const;

 private:
    struct Rule;

    std::vector<std::shared_ptr<const Rule>> x_rules;
    std::string x_default_realm;
};

}  // namespace millrace::sasl
