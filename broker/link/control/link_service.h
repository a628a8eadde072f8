// The links of one broker: it follows their records and sources, keeps its mirror partitions going,
// and has a LinkControl while it is the controller.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "broker/api/call/links.h"
#include "broker/api/call/services.h"
#include "broker/cluster/node_feature.h"
#include "broker/drivers/share_state_client.h"

namespace millrace::broker::link {

class LinkService : public api::Links, public server::NodeFeature {
 public:
    struct Hooks {
        // Makes the controller compare a topic's floor of leader epochs with the one that it knows.
        std::function<void(const std::string& topic)> check_epoch_floor;
        // This cluster has, or has had, a link.
        std::function<void()> on_used;
    };

    // The services outlive the result.
    static std::unique_ptr<LinkService> make(const api::Peers& peers, api::Services& services,
                                             const server::Znodes& znodes, Hooks hooks);

    // The settings of a topic have been read. apply gives them to its logs, which need set_role.
    virtual void settings_changed(const std::string& topic, const std::function<void()>& apply) = 0;
    virtual void set_role(const std::string& topic, log::LogConfig& config) const = 0;
    // Passes on the request of a queue's leader, unless a cut-over has yet to lower that queue.
    virtual void submit(share_state::Request request, api::ShareStateClient::Done done) = 0;
};

}  // namespace millrace::broker::link
