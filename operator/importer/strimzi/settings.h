// Converts the `config` maps of brokers, ZooKeeper and topics into spec.config.
#pragma once

#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

void import_broker_settings(const Source& config, nlohmann::json& spec);
void import_coordinator_settings(const Source& config, nlohmann::json& spec);
// `properties` is the list jvmOptions.javaSystemProperties, in which ZooKeeper has settings too.
void import_coordinator_properties(const Source& properties, nlohmann::json& spec);
void import_topic_settings(const Source& config, nlohmann::json& spec);

}  // namespace millrace::kube_operator::strimzi
