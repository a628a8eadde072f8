#include "broker/replica/epoch_gate.h"

namespace millrace::broker::replica {

EpochGate::Verdict EpochGate::judge(const kafka::TopicPartition& id, const Offer& offer) {
    const bool is_behind = offer.leader_epoch < offer.log_epoch;
    if (is_behind && (offer.log_epoch >= x_floor || offer.controller_epoch <= x_controller_epoch)) {
        return Verdict::behind;
    }
    // A controller that has seen the crash first says that another broker leads, or none.
    if (offer.leads_after_crash &&
        offer.leader_epoch <= x_spent.try_emplace(id, offer.leader_epoch).first->second) {
        return Verdict::spent;
    }
    x_spent.erase(id);
    return is_behind ? Verdict::admitted_behind : Verdict::admitted;
}

void EpochGate::floor_raised(std::int32_t floor, std::int32_t controller_epoch) {
    x_floor = floor;
    x_controller_epoch = controller_epoch;
}

}  // namespace millrace::broker::replica
