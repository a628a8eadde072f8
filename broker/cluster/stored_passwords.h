// The passwords among a broker's dynamic settings, after a change of password.encoder.secret.
#pragma once

#include <cstdint>

#include "broker/api/call/services.h"

namespace millrace::broker::server {

// Stores the passwords that only password.encoder.old.secret opens under the present secret.
void renew_stored_passwords(const settings::BrokerConfig& config, std::int32_t broker_id,
                            api::Cluster& cluster);

}  // namespace millrace::broker::server
