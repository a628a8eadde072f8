// Reads the settings that brokers have in force, with the overrides behind them.
#pragma once

#include <functional>
#include <memory>

#include "operator/clients/topic_link.h"

namespace millrace::kube_operator::server {

using SettingsByBroker = std::map<std::int64_t, reconcile::BrokerSettings>;

// Asks all brokers at once; there is at least one. Those that do not answer within two seconds are
// left out, because a pass waits for the result.
void describe_brokers(runtime::Loop& loop, const std::shared_ptr<TopicLink>& link,
                      const reconcile::NodeIds& brokers,
                      std::move_only_function<void(SettingsByBroker)> then);

}  // namespace millrace::kube_operator::server
