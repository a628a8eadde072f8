// The variables and folders by which the images of Kafka are given their key stores.
#pragma once

#include "cli/container/container_facts.h"

namespace millrace::cli {

// Replaces them by KAFKA_SSL_* variables that are settings of the broker; those that are set already stay.
//   apache/kafka, cp-kafka: KAFKA_SSL_{KEY,TRUST}STORE_FILENAME and KAFKA_SSL_*_CREDENTIALS, files in /etc/kafka/secrets
//   bitnami: KAFKA_TLS_*, KAFKA_CERTIFICATE_PASSWORD, and kafka.keystore.* in its folder of certificates
// Errors: invalid_argument, with the variable whose file cannot be read.
Status translate_tls_variables(std::map<std::string, std::string>& variables,
                               const Container::ReadFile& read_file);

}  // namespace millrace::cli
