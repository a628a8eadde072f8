// Share groups and their state on this broker: the share coordinators, the client that reaches them,
// and the changes of a share group that need both its group coordinator and share coordinators.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "broker/drivers/features.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/share_state_client.h"
#include "broker/group/share_group.h"
#include "broker/settings/broker_config.h"

namespace millrace::broker::api {

class ShareService {
 public:
    // All references but peers outlive the service. create_topic creates __share_group_state.
    ShareService(const Peers& peers, const settings::BrokerConfig& config, Features& features,
                 replica::ReplicaSet& replicas, const controller::MetadataCache& metadata,
                 GroupService& groups, std::function<void()> create_topic);

    ShareStateService& coordinator() { return x_coordinator; }
    const ShareStateService& coordinator() const { return x_coordinator; }
    ShareStateClient& client() { return x_client; }
    // For asking leaders where their partitions end.
    BrokerClients& leaders() { return x_leaders; }

    // The request has passed check_share_request.
    void heartbeat(const kafka::ShareGroupHeartbeatRequest& request, const std::string& client_id,
                   const std::string& client_host,
                   std::function<void(kafka::ShareGroupHeartbeatResponse)> then);

    // Alters or deletes state of a group without members. `choose` runs at most once, when no other
    // change is under way. Unless the response has an error, the change has one for each partition.
    struct Administration {
        std::string group_id;
        group::ShareStateChange::Kind kind = group::ShareStateChange::Kind::remove;
        std::function<group::ShareTopics::Partitions(const group::ShareTopics&,
                                                     const group::ClusterView&)>
            choose;
        std::function<void(const group::StoredResponse&, const group::ShareStateChange&)> then;
        bool overrides_members = false;  // they are removed first
    };
    void administer(Administration task);
    // Deletes the state of a share group, and then the group.
    void delete_group(const std::string& group_id, const events::Asker& by,
                      GroupService::Reply reply);

    // The controller has deleted these topics.
    void forget_topics(const std::set<kafka::Uuid>& topic_ids);

 private:
    using Stored = std::function<void(const group::StoredResponse&)>;
    using Change = std::shared_ptr<group::ShareStateChange>;

    void change(const std::string& group_id, bool create,
                const std::function<void(group::ShareGroup&, group::Step&)>& step, Stored then);
    // Takes a change to the share coordinators if its records were stored, and finishes it.
    void perform(const std::string& group_id, const Change& state_change,
                 const group::StoredResponse& stored, Stored then);
    void finish(const std::string& group_id, const Change& state_change, Stored then);
    // Asks the share coordinators for the group's state, and has what they lack created again.
    void audit(const std::string& group_id, std::uint64_t id);
    struct Audit;
    void continue_audit(const std::shared_ptr<Audit>& audit);
    void finish_audit(const std::string& group_id, std::uint64_t id,
                      const group::ShareTopics::Partitions& lost, bool is_complete);
    // Null unless this broker coordinates such a share group.
    const group::ShareGroup* find(const std::string& group_id) const;
    bool is_performing(const std::string& group_id, const group::ShareStateChange& change) const;
    std::vector<std::string> group_ids() const;
    void report(kafka::Dependents& out) const;
    void clean_up();

    runtime::Loop& x_loop;
    const Features& x_features;
    GroupService& x_groups;
    ShareStateService x_coordinator;
    ShareStateClient x_client;
    BrokerClients x_leaders;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
