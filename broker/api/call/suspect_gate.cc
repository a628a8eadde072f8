#include "broker/api/call/suspect_gate.h"

namespace millrace::broker::api {

// Our controller compares the logs only while the partition has no leader. So a refusal holds until
// this broker has seen that state, and the elections of an earlier controller prove nothing.
bool SuspectGate::refuses(const kafka::TopicPartition& id, const Offer& offer,
                          const ElectionFacts& facts) {
    const bool is_ours = facts.controller == ControllerKind::millrace;
    const bool is_uncompared =
        offer.leads ? has_refused(id) || ((!is_ours || offer.is_repeated) && !offer.is_unclean)
                    : facts.controller == ControllerKind::kafka || (!is_ours && has_refused(id));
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
