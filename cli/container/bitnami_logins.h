// The variables by which bitnami/kafka is given its users, as settings of the broker.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/container/container_facts.h"

namespace millrace::cli {

// Replaces KAFKA_CLIENT_USERS, KAFKA_CLIENT_PASSWORDS, KAFKA_INTER_BROKER_USER and
// KAFKA_INTER_BROKER_PASSWORD by JAAS entries of the SASL listeners among those named, unless
// kafka_jaas.conf is mounted. Returns the commands that store their SCRAM credentials at the
// coordinators. Errors: invalid_argument.
Result<std::vector<std::vector<std::string>>> translate_bitnami_logins(
    std::map<std::string, std::string>& variables, const std::vector<std::string>& listeners,
    const std::string& coordinators, const Container::ReadFile& read_file);

}  // namespace millrace::cli
