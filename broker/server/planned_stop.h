// What a running broker does before it closes its logs: the controlled shutdown, with a cut of the
// backup before and after it.
#pragma once

#include "broker/cluster/controlled_shutdown.h"
#include "broker/server/zk_session.h"

namespace millrace::broker::backup {
class BackupService;
}

namespace millrace::broker::server {

class PlannedStop {
 public:
    // The references outlive this object. It fills in the epoch and the attempts of the options.
    PlannedStop(const runtime::Runtime& runtime, const settings::BrokerConfig& config,
                ZkSession& session, backup::BackupService& backups,
                ControlledShutdown::Options options)
        : x_runtime(runtime),
          x_config(config),
          x_session(session),
          x_backups(backups),
          x_options(std::move(options)) {}

    // It may call then at once.
    void begin(std::function<void()> then);
    void controller_changed();

 private:
    void hand_over();
    void take_last_cut();

    runtime::Runtime x_runtime;
    const settings::BrokerConfig& x_config;
    ZkSession& x_session;
    backup::BackupService& x_backups;
    ControlledShutdown::Options x_options;
    std::function<void()> x_then;
    std::optional<ControlledShutdown> x_shutdown;
};

}  // namespace millrace::broker::server
