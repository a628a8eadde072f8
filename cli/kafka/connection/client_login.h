// The SASL login of a Kafka tool, from its client properties and the JAAS file of KAFKA_OPTS.
#pragma once

#include <memory>

#include "lib/base/config.h"
#include "lib/sasl/mechanism.h"

namespace millrace::cli {

// Null when security.protocol has no SASL. It fits any loop, and blocks that while a KDC or a token
// endpoint is asked. Errors: those of sasl::make_kafka_login.
Result<std::shared_ptr<sasl::Login>> client_login(const Config& properties);

// The Java properties that follow from those of kcat and rpk: sasl.username, sasl.password,
// ssl.certificate.location, ssl.key.location and tls.enabled. Errors: those of reading the files.
Result<ConfigSource> implied_security(std::span<const ConfigSource> layers);

}  // namespace millrace::cli
