// Decides whether a replica whose log may have lost records takes the role that LeaderAndIsr gives it.
#pragma once

#include "broker/api/call/services.h"

namespace millrace::broker::api {

// The partitions of the request for which refuses_as_suspect needs the facts.
std::vector<kafka::TopicPartition> electable_suspects(Services& services,
                                                      const kafka::LeaderAndIsrRequest& request);
// Adds the topics whose settings have to be read first: they let a suspect lead, but are in doubt.
void add_doubted_settings(Services& services, const kafka::LeaderAndIsrRequest& request,
                          std::vector<std::string>& entities);
// If it returns true, the controller has to take the replica offline (call/suspect_gate.h).
bool refuses_as_suspect(Services& services, const kafka::TopicPartition& id,
                        const kafka::LeaderAndIsrPartition& state, const ElectionFacts& facts);

// A member of the ISR that has no log has lost it, as with a replaced disk.
bool has_lost_log(const Services& services, const kafka::TopicPartition& id,
                  const kafka::LeaderAndIsrPartition& state);
// Such a member gets no log before a live broker leads, so that it can tell the controller of the
// loss, also after another restart (controller/log_comparison.h).
bool stays_without_log(Services& services, const kafka::TopicPartition& id,
                       const kafka::LeaderAndIsrPartition& state);

// Only the first leadership of a log from before the start is in doubt (replica/epoch_gate.h).
bool is_admitted(Services& services, const kafka::TopicPartition& id,
                 const kafka::LeaderAndIsrPartition& state);

}  // namespace millrace::broker::api
