#include "broker/api/call/suspect_gate.h"

namespace millrace::broker::api {

// Our controller compares the logs only while the partition has no leader, so a refusal holds until
// it has sent that state, and a follower in the ISR has not been compared. It repeats the elections
// of earlier controllers, which may be Kafka's.
bool SuspectGate::refuses(const kafka::TopicPartition& id, const Offer& offer,
                          const ElectionFacts& facts) {
    if (facts.controller == ControllerKind::millrace) {
        x_comparing_epochs.insert(offer.sender_epoch);
    } else if (facts.controller == ControllerKind::unknown && !offer.leads) {
        return false;  // no later epoch would bring the replica online again
    }
    const bool is_uncompared =
        offer.leads
            ? has_refused(id) || offer.has_followed || x_followers_without_log.contains(id) ||
                  !(offer.is_unclean || x_comparing_epochs.contains(offer.writer_epoch))
            : facts.controller == ControllerKind::kafka;
    if (!is_uncompared || facts.deleted_topics.contains(id.topic) ||
        facts.new_partitions.contains(id)) {
        forget(id);
        return false;
    }
    x_refused[id] = offer.leader_epoch;
    return true;
}

bool SuspectGate::must_ask_again(const controller::MetadataCache& metadata) {
    bool has_changed = false;
    for (auto& [id, leader_epoch] : x_refused) {
        const auto* const now = metadata.partition(id.topic, id.partition.value());
        if (now != nullptr && now->leader_epoch > leader_epoch) {
            leader_epoch = now->leader_epoch;
            has_changed = true;
        }
    }
    return has_changed;
}

}  // namespace millrace::broker::api
