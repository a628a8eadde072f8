// Backups and restores on one broker. Without its settings and its feature level it does nothing.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/cluster/node_feature.h"

namespace millrace::broker::backup {

class BackupService : public api::Backups, public server::NodeFeature {
 public:
    // The services and the tier outlive the result.
    static std::unique_ptr<BackupService> make(const api::Peers& peers, api::Services& services,
                                               const server::Znodes& znodes,
                                               const tier::TierService& tier, BackupHooks hooks);
    // Errors: invalid_argument, if a backup needs the bucket and its settings are wrong.
    static Status check_settings(const Config& config);

    // A planned stop calls these before and after the controlled shutdown, to have a last cut taken.
    // Together they take about ten seconds at most. Without a backup they call then at once.
    virtual void announce_stop(std::function<void()> then) = 0;
    virtual void take_last_cut(std::function<void()> then) = 0;
};

// The floor of the leader epochs of a topic that is being restored, given its own settings. It is 0
// for every other topic.
std::int32_t restore_floor(const controller::ConfigMap& topic);

}  // namespace millrace::broker::backup
