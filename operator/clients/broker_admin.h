// Sends what a cluster's plan asks of its brokers over the Kafka protocol: settings, the cordon, moves between log directories,
// elections, feature levels and restores.
#pragma once

#include <functional>
#include <memory>

#include "operator/clients/topic_link.h"
#include "operator/reconcile/model/broker_requests.h"

namespace millrace::kube_operator::server {

// All at once; then gets the answers that came. Failures are logged. moves_max: copies between directories at once on a broker.
void send_requests(const std::shared_ptr<TopicLink>& link,
                   const reconcile::BrokerRequests& requests, std::size_t moves_max,
                   std::move_only_function<void(reconcile::BrokerAnswers)> then);

}  // namespace millrace::kube_operator::server
