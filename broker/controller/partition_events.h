// Turns changes of a partition's leader, ISR and replicas into events.
#pragma once

#include "broker/controller/control_context.h"

namespace millrace::broker::controller {

// A state has been stored. Without a cause, the reason is derived from the state of the brokers.
void report_state(ControlContext& context, const kafka::TopicPartition& at,
                  const std::optional<PartitionState>& before, const Cause& cause);
// Called before the state is written, because a successor could not know whether it was reported.
void report_if_unclean(ControlContext& context, const kafka::TopicPartition& at,
                       const PartitionState& next, const Cause& cause);
// An assignment has been stored.
void report_assignment(ControlContext& context, const kafka::TopicPartition& at,
                       const PartitionAssignment& before, const Cause& cause);

}  // namespace millrace::broker::controller
