// How links, tiered storage and backups take part in the life of a broker.
#pragma once

#include "broker/api/call/services.h"
#include "broker/cluster/znodes.h"

namespace millrace::broker::server {

class NodeFeature {
 public:
    virtual ~NodeFeature() = default;

    // The broker's Znodes have got a session, or have lost it.
    virtual void attach() = 0;
    virtual void detach() = 0;
    // The settings of topics are known, and the broker is about to serve.
    virtual void start() {}
    // This broker may have become the controller, or ceased to be it.
    virtual void controller_changed() {}
    // Follows the last detach. Nothing is read or written any more: the logs are about to be closed.
    virtual void stop() = 0;
};

// A controller that did not know all topics would take the others for deleted.
inline bool is_informed_controller(const api::Services& services) {
    return services.cluster.is_controller() && services.metadata.has_all_topics() &&
           services.metadata.controller_id() == services.broker_id;
}

}  // namespace millrace::broker::server
