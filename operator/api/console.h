// The part of a KafkaCluster that asks for a web console.
#pragma once

#include <string>
#include <vector>

#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

struct ConsoleSpec {
    bool enabled = false;
    bool allows_changes = false;
    bool shows_operator = false;
    bool uses_broker_identity = false;  // at the ensemble
    std::string listener;               // empty: the first internal one
    std::string user;                   // a KafkaUser; empty: no login at the brokers
    std::string login_secret;           // empty: loopback and a token, and no Service
    std::string tls_secret;
    bool is_plaintext = false;
    std::vector<std::string> hosts;
    std::string resources;  // JSON; empty: the defaults
};

void describe(FieldVisitor& visitor, ConsoleSpec& console);

}  // namespace millrace::kube_operator::api
