// What the parts of the controller's side share, for one session and one controller epoch.
#pragma once

#include "broker/backup/context/record_watch.h"
#include "lib/base/collections.h"

namespace millrace::broker::backup {

class ControlContext {
 public:
    ControlContext(BackupContext& own_broker, RecordWatch& own_watch, Znodes own_znodes);

    BackupContext& broker;
    api::Services& services = broker.services;
    RecordWatch& watch;
    Znodes znodes;

    // Whether the settings ask for cuts, and no lowering of the level has ended them.
    bool wants_cuts() const;
    std::vector<std::int32_t> live_brokers() const {
        return key_vector(services.metadata.all_brokers());
    }
    // Sends work to a broker, which may be this one, and returns the body of its response.
    Future<Bytes> call(std::int32_t broker_id, Work kind, Bytes body);
    // The bytes that bulk work may still write to a broker. An error means that they are not known.
    Job<std::int64_t> room_of(std::int32_t broker_id);

 private:
    using Done = std::function<void(Result<Bytes>)>;
    void fail_when_gone(std::int32_t broker_id, const std::weak_ptr<Done>& waiting);

    std::int32_t x_controller_epoch = services.controller_epoch;
    api::BrokerClients x_quick;
    api::BrokerClients x_uploads;
    api::BrokerClients x_copies;
    runtime::Life x_life;
};

}  // namespace millrace::broker::backup
