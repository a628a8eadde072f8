// The SASL mechanisms of a listener and the broker's own login, from its settings. A setting is
// looked up as listener.name.<listener>.<mechanism>.<key>, listener.name.<listener>.<key>, <key>.
#pragma once

#include <memory>
#include <string>

#include "broker/server/authenticator.h"
#include "broker/server/listeners.h"
#include "lib/base/config.h"
#include "lib/sasl/kafka_properties.h"

namespace millrace::broker::server {

// Errors of both: invalid_argument, malformed, unsupported. They name the listener and the setting.
Result<ListenerLogins> make_listener_logins(runtime::Runtime runtime, const Config& config,
                                            const std::string& listener,
                                            const sasl::ScramDirectory& accounts);

// How this broker logs in at others over that listener: by sasl.mechanism.inter.broker.protocol.
Result<std::shared_ptr<sasl::Login>> make_inter_broker_login(runtime::Runtime runtime,
                                                             const Config& config,
                                                             const std::string& listener);

// Makes what a start would make by the two functions above, and drops it. Errors: theirs.
Status check_logins(runtime::Runtime runtime, const Config& config, const Listeners& listeners);

}  // namespace millrace::broker::server
