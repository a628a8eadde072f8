// The options of a broker's services, as far as its settings decide them.
#pragma once

#include "broker/cluster/controller_driver.h"
#include "broker/replica/replication.h"
#include "broker/settings/broker_settings.h"

namespace millrace::broker::server {

replica::Replication::Options replication_options(const settings::BrokerSettings& settings,
                                                  std::int32_t broker_id);
ControllerDriverOptions controller_options(const settings::BrokerSettings& settings,
                                           std::int32_t broker_id, const std::string& listener);

}  // namespace millrace::broker::server
