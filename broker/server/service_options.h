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

// These three change while the broker runs. The first is for the replicas of one topic, or for all.
void set_replica_configs(
    api::Services& services, const std::optional<std::string>& only,
    const std::function<settings::TopicSettings(const std::string&)>& settings_of);
void set_throttle_rates(api::Services& services);
void set_throttled_replicas(api::Services& services, const std::string& topic,
                            const settings::TopicSettings& settings);

}  // namespace millrace::broker::server
