#include "broker/server/planned_stop.h"

#include "broker/backup/service/backup_service.h"

namespace millrace::broker::server {

// Without the coordinators there will be no cut, and no other controller.
void PlannedStop::begin(std::function<void()> then) {
    x_then = std::move(then);
    x_session.client().connected() ? x_backups.announce_stop([this] { hand_over(); }) : hand_over();
}

void PlannedStop::controller_changed() {
    if (x_shutdown) {
        x_shutdown->controller_changed();
    }
}

void PlannedStop::hand_over() {
    const settings::BrokerSettings& values = x_config.values();
    if (!values.controlled_shutdown) {
        take_last_cut();
        return;
    }
    // The epoch is 0 between a restore of the coordinators and the next registration.
    if (const std::int64_t epoch = x_session.identity().broker_epoch; epoch > 0) {
        x_options.broker_epoch = epoch;
    }
    x_options.attempts = x_session.client().connected() ? values.controlled_shutdown_attempts : 1;
    x_options.backoff = values.controlled_shutdown_backoff;
    x_shutdown.emplace(x_runtime, x_options, [this] { take_last_cut(); });
}

void PlannedStop::take_last_cut() {
    x_session.client().connected() ? x_backups.take_last_cut(x_then) : x_then();
}

}  // namespace millrace::broker::server
