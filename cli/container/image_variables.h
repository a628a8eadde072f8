// Brings the variables of the different images into one spelling, and tells which image they are for.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/container/container_facts.h"

namespace millrace::cli {

// The family of the image that a container was written for. `official` is apache/kafka or zookeeper.
enum class Image : std::uint8_t { unknown, official, confluent, bitnami, wurstmeister, debezium };

// The image that MILLRACE_REPLACES names; unknown if it is not set. Errors: invalid_argument.
Result<Image> stated_image(const Variables& variables);

// The image of a container that runs a broker, judged by its variables and mounts.
Image guess_broker_image(const Container& container, const Variables& variables);

// Replaces each NAME_FILE of Bitnami's images by NAME, with the content of the file.
// Errors: invalid_argument.
Status read_variable_files(const Container& container, Variables& variables);

// Removes what Kubernetes and Docker's links tell of other containers, such as
// KAFKA_PORT=tcp://10.0.0.1:9092.
void drop_service_variables(Variables& variables);

// The "host:port,…" of the containers that are linked with `docker run --link` and have this port.
std::string linked_addresses(const Variables& environment, std::string_view port);

// Runs HOSTNAME_COMMAND and the other lines of shell, and puts their output into the settings.
// Errors: invalid_argument.
Status run_command_variables(const Container& container, Variables& variables);

// Replaces KAFKA_CFG_… by KAFKA_…, and the names of Bitnami's older releases by today's.
void respell_bitnami_variables(Variables& variables, Image image);

// Applies the values of the server.properties that Kafka ships, if the image starts from that file.
void apply_broker_defaults(Variables& variables, Image image, Notices& notices);

// Sets MILLRACE_LOG_LEVEL from the variable of an image, which it removes.
void translate_log_level(Variables& variables, const std::string& name);

// Names each variable that the images use and that has no effect here.
void note_unused_variables(const Variables& variables, Notices& notices);

}  // namespace millrace::cli
