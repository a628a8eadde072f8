// Turns changes of the znodes below /config into events: settings, quotas and SCRAM credentials.
#pragma once

#include <map>
#include <string>

#include "broker/events/event.h"
#include "broker/metadata/zk_records.h"

namespace millrace::broker::server {

class SettingsEvents {
 public:
    using Values = controller::ConfigMap;

    explicit SettingsEvents(events::Sink sink) : x_sink(sink) {}

    void written(const std::string& entity, const Values& before, const Values& after,
                 const events::Asker& by);
    // Reports nothing if this broker has written these values.
    void read(const std::string& entity, const Values& before, const Values& after);

 private:
    // Emits the event for each setting that differs, with its subject and its text.
    void report(const std::string& entity, const Values& before, const Values& after,
                events::Event event) const;

    events::Sink x_sink;
    std::map<std::string, Values> x_written;  // and not read yet
};

}  // namespace millrace::broker::server
