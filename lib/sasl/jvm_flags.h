// The JVM options of a Kafka broker or tool. They name the JAAS file and krb5.conf.
#pragma once

#include <string>

namespace millrace::sasl {

// KAFKA_OPTS and the other environment variables that Kafka's scripts pass to the JVM or that the
// JVM reads itself, joined by blanks. Of two -D options with one name the later counts.
std::string kafka_jvm_flags();

}  // namespace millrace::sasl
