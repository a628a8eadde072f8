// Checks the settings of a broker against each other, as Kafka 3.9 does in KafkaConfig and DynamicBrokerConfig.
#pragma once

#include <string_view>

#include "broker/settings/broker_config.h"

namespace millrace::broker::settings {

// Checks the configuration that a broker starts with. Errors: invalid_argument.
Status check_consistency(const Config& config);

// Checks the configuration that would result if the coordinators held these settings for all brokers
// and for this one. A conflict that `config` already has is accepted, so that it does not stand in
// the way of other changes or of its own removal. Errors: invalid_argument.
Status check_change(const BrokerConfig& config, const ConfigMap& for_all, const ConfigMap& own);

// Whether max.connections.per.ip leaves no address that may connect.
bool refuses_every_address(const Config& config);

// Whether the result of these checks for another setting depends on this one.
bool is_checked_with_others(std::string_view key);

}  // namespace millrace::broker::settings
