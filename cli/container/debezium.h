// The variables and commands of debezium/kafka.
#pragma once

#include <string>
#include <vector>

#include "cli/container/container_facts.h"

namespace millrace::cli {

// Replaces the variables without a prefix, such as NODE_ID, by KAFKA_… ones. Returns the directory
// in which that image keeps the broker's data.
std::string translate_debezium_variables(const Container& container, Variables& variables);

// The tool that create-topic, list-topics or watch-topic stands for. Any other command is returned
// as it is. Errors: invalid_argument, with the usage.
Result<std::vector<std::string>> translate_debezium_command(const Container& container);

}  // namespace millrace::cli
