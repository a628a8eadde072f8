#include "broker/server/election_inquiry.h"

#include <algorithm>

#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"

namespace millrace::broker::server {

namespace {

using ElectionsFound = std::function<void(const replica::PastElections&)>;

// Kafka's controller keeps the mark of an unclean election only until a second replica is in sync.
void check_controller(ZkSession& session, std::int32_t controller_id, replica::PastElections found,
                      const ElectionsFound& then) {
    if (session.reads() == nullptr) {
        return;
    }
    session.reads()->get_data(controller::paths::broker(controller_id), {},
                              [found, then](const zk::Answer<zk::NodeData>& answer) mutable {
                                  const auto broker = controller::decode_broker(answer.value.data);
                                  found.may_be_forgotten = broker && !broker->millrace;
                                  then(found);
                              });
}

}  // namespace

replica::ElectionInquiry election_inquiry(
    ZkSession& session, const controller::MetadataCache& metadata,
    std::function<settings::TopicSettings(const std::string&)> settings_of) {
    return [&session, &metadata, settings_of = std::move(settings_of)](
               const kafka::TopicPartition& id, const ElectionsFound& then) {
        const auto take = [&session, then, controller_id = metadata.controller_id(),
                           allows = settings_of(id.topic).unclean_leader_election](
                              const zk::Answer<zk::NodeData>& answer) {
            const auto state = controller::decode_partition_state(answer.value.data, 0);
            if (!answer.ok() || !state) {
                return;
            }
            const replica::PastElections found{.leader_epoch = state->leader_epoch,
                                               .unclean_epoch = state->last_unclean_epoch(),
                                               .allows_unclean = allows};
            if (state->isr.size() > 1 &&
                std::ranges::count(state->isr, session.identity().broker_id) == 0) {
                check_controller(session, controller_id, found, then);
            } else {
                then(found);
            }
        };
        if (session.reads() != nullptr) {
            session.reads()->get_data(
                controller::paths::partition_state(id.topic, id.partition.value()), {}, take);
        }
    };
}

}  // namespace millrace::broker::server
