// Changes the settings of topics, brokers and quota entities in the znodes below /config.
#pragma once

#include <functional>
#include <string>

#include "broker/api/call/services.h"
#include "broker/cluster/settings_events.h"
#include "broker/cluster/znodes.h"
#include "broker/metadata/topic_writes.h"

namespace millrace::broker::server {

class ConfigWriter {
 public:
    ConfigWriter(Znodes znodes, SettingsEvents& events)
        : x_znodes(std::move(znodes)), x_events(events) {}

    // Implements api::Cluster::alter_config.
    void alter(std::string entity, api::ConfigChanges changes, bool replace,
               std::function<void(kafka::ErrorCode, std::string)> then, const events::Asker& by);

 private:
    jobs::Job<> change(std::string entity, api::ConfigChanges changes, bool replace,
                       events::Asker by);
    // Removes the znode and its parents if they are empty. A failure is harmless.
    jobs::Job<> remove_if_empty(std::string entity);

    Znodes x_znodes;
    SettingsEvents& x_events;
    jobs::Jobs x_jobs;
};

}  // namespace millrace::broker::server
