// Brokers that get no new partitions, because they are about to leave: millrace.cordoned.brokers.
#pragma once

#include <set>

#include "lib/base/config.h"
#include "lib/kafka/replica_placement.h"

namespace millrace::broker::settings {

inline constexpr std::string_view kCordonedBrokers = "millrace.cordoned.brokers";

// Whether every element of a list is a broker.id.
bool is_broker_list(std::string_view text);

std::set<std::int32_t> cordoned_brokers(const Config& config);

// The brokers that partitions with so many replicas are placed on: those that are not cordoned, or all when these are too few.
kafka::BrokerRacks placement_brokers(const kafka::BrokerRacks& live, const Config& config,
                                     std::int64_t replicas);

}  // namespace millrace::broker::settings
