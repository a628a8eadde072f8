// The order in which a Node stops.
#include <algorithm>

#include "broker/backup/service/backup_service.h"
#include "broker/server/exit_code.h"
#include "broker/server/node.h"
#include "broker/server/service_options.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

void Node::stop() {
    if (x_stopping) {
        return;
    }
    x_stopping = true;
    log_info("broker", "stopping");
    const BrokerState before = std::exchange(x_state, BrokerState::pending_shutdown);
    x_session.stop();
    x_deleted_topics.stop();
    // A broker that no controller has contacted yet leads no partitions.
    if (before != BrokerState::running || controller_epoch() == 0) {
        finish_stop();
    } else if (x_session.client().connected()) {
        x_backups->announce_stop([this] { hand_over(); });
    } else {
        hand_over();
    }
}

void Node::hand_over() {
    if (!settings().controlled_shutdown) {
        take_last_cut();
        return;
    }
    x_shutdown_epoch = controller_epoch();
    ControlledShutdown::Options options;
    options.broker_id = broker_id();
    // The epoch is 0 between a restore of the coordinators and the next registration.
    if (const std::int64_t epoch = x_session.identity().broker_epoch; epoch > 0) {
        options.broker_epoch = epoch;
    }
    // Without the coordinators there will be no other controller.
    options.attempts = x_session.client().connected() ? settings().controlled_shutdown_attempts : 1;
    options.backoff = settings().controlled_shutdown_backoff;
    options.controller = [this] { return address_of(x_metadata.controller_id()); };
    options.client = peer_client();
    x_shutdown = std::make_unique<ControlledShutdown>(x_runtime, std::move(options),
                                                      [this] { take_last_cut(); });
}

// A cut needs the coordinators.
void Node::take_last_cut() {
    if (x_session.client().connected()) {
        x_backups->take_last_cut([this] { finish_stop(); });
    } else {
        finish_stop();
    }
}

void Node::finish_stop() {
    x_state = BrokerState::shutting_down;
    x_session.abandon();
    x_directories.stop_cleaner();
    x_listeners.stop();
    detach_znodes();
    if (x_replication != nullptr) {
        x_dead_letters.reset();
        std::ranges::for_each(x_node_features, &NodeFeature::stop);
        x_replication->stop();
        x_transactions->stop();
        x_replicas->mover().stop();
    }
    const auto close_directories = x_life.guard([this] {
        x_directories.close([this](bool all_closed) {
            if (x_state != BrokerState::not_running) {
                end(all_closed ? kExitOk : kExitDisk);
            }
        });
    });
    x_history.finish([this, close_directories] {
        x_session.close([this, close_directories] { x_history.when_idle(close_directories); });
    });
}

void Node::end(int exit_code) {
    x_stopping = true;
    x_state = BrokerState::not_running;
    x_session.abandon();
    x_on_end(exit_code);
}

}  // namespace millrace::broker::server
