// Settings of access control lists.
#include "broker/settings/declarations.h"
#include "lib/kafka/acl.h"

namespace millrace::broker::settings {

std::vector<Setting> authorizer_settings() {
    return {
        {.name = "authorizer.class.name",
         .fallback = "",
         .allowed = {"kafka.security.authorizer.AclAuthorizer",
                     "kafka.security.auth.SimpleAclAuthorizer", ""},
         .into = into<&BrokerSettings::authorizer>,
         .doc =
             "With either class, ACLs decide who may do what; empty: everybody may do everything"},
        {.name = "super.users",
         .accepts = [](std::string_view text) { return kafka::parse_principals(text).has_value(); },
         .into = into<&BrokerSettings::super_users>,
         .doc = "Principals that may do everything, between semicolons: User:admin;User:broker"},
        {.name = "allow.everyone.if.no.acl.found",
         .type = KeyType::boolean,
         .into = into<&BrokerSettings::allow_without_acl>,
         .doc = "Whether a resource without any ACL is open to all; unset: no"},
        {.name = "authorizer.zookeeper.url",
         .doc = "Other coordinators for ACLs",
         .effect = KeyEffect::refused,
         .note =
             "ACLs are kept below zookeeper.connect; copy /kafka-acl and /kafka-acl-extended there and remove the key"},
    };
}

}  // namespace millrace::broker::settings
