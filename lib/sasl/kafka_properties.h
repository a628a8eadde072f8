// Logins and server mechanisms from Kafka's sasl.* properties, for brokers and clients alike.
// Java classes that Kafka ships are understood by their names; any other class is refused.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lib/runtime/runtime.h"
#include "lib/sasl/jaas.h"
#include "lib/sasl/scram.h"

namespace millrace::sasl {

struct KafkaProperties {
    // The value of a property such as "sasl.jaas.config", if it is set. A broker resolves the
    // prefixes of listener and mechanism in here. It is called only while something is made.
    std::function<std::optional<std::string>(std::string_view name)> find;
    // The JVM options of the process (KAFKA_OPTS), which may name a JAAS file and krb5.conf.
    std::string jvm_flags;
    // The sections of that file to look for where sasl.jaas.config is not set, best first.
    std::vector<std::string> sections = {"KafkaClient"};
};

// Errors of both: invalid_argument, malformed, unsupported. They name the property at fault.
// With the sealed file system, a mechanism that needs a file or a URL fails with Errc::sealed.
Result<std::unique_ptr<Login>> make_kafka_login(runtime::Loop& loop, runtime::Network& network,
                                                runtime::FileSystem& files,
                                                std::string_view mechanism,
                                                const KafkaProperties& properties);

// Finds an account for one of the SCRAM mechanisms, as ScramAccounts does.
using ScramDirectory = std::function<std::optional<ScramAccount>(
    const ScramKind& kind, const std::string& name, bool is_token)>;

// Unlike make_gssapi_server, GSSAPI gives the user by sasl.kerberos.principal.to.local.rules.
Result<std::unique_ptr<ServerMechanism>> make_kafka_server(
    runtime::Loop& loop, runtime::Network& network, runtime::FileSystem& files,
    std::string_view mechanism, const KafkaProperties& properties, ScramDirectory directory);

}  // namespace millrace::sasl
