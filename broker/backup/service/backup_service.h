// Backups and restores on one broker. Without its settings and its feature level it does nothing.
#pragma once

#include "broker/backup/context/backup_context.h"

namespace millrace::broker::backup {

class BackupService : public api::Backups {
 public:
    // The services and the tier outlive the result.
    static std::unique_ptr<BackupService> make(const api::Peers& peers, api::Services& services,
                                               const tier::TierService& tier, BackupHooks hooks);
    // Errors: invalid_argument, if a backup needs the bucket and its settings are wrong.
    static Status check_settings(const Config& config);

    // Both references stay valid until detach.
    virtual void attach(zk::Client& client, server::CoordinatorReads& reads) = 0;
    virtual void detach() = 0;
    // This broker may have become the controller, or ceased to be it.
    virtual void controller_changed() = 0;
    // Nothing is read or written any more: the logs are about to be closed.
    virtual void stop() = 0;
};

// The floor of the leader epochs of a topic that is being restored, given its own settings. It is 0
// for every other topic.
std::int32_t restore_floor(const controller::ConfigMap& topic);

}  // namespace millrace::broker::backup
