// The options of a broker's services, as far as its settings decide them.
#pragma once

#include "broker/api/call/services.h"
#include "broker/cluster/controller_driver.h"
#include "broker/replica/replication.h"
#include "broker/settings/broker_settings.h"

namespace millrace::broker::server {

replica::Surroundings replica_surroundings(const settings::BrokerSettings& settings,
                                           std::int32_t broker_id, runtime::Loop& loop);
replica::Replication::Options replication_options(const settings::BrokerSettings& settings,
                                                  std::int32_t broker_id);
ControllerDriverOptions controller_options(const settings::BrokerSettings& settings,
                                           std::int32_t broker_id, const std::string& listener);

// These two change while the broker runs.
void set_throttle_rates(api::Services& services);
void set_throttled_replicas(api::Services& services, const std::string& topic,
                            const settings::TopicSettings& settings);

}  // namespace millrace::broker::server
