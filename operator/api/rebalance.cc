#include "operator/api/rebalance.h"

namespace millrace::kube_operator::api {
namespace {

void describe_load(FieldVisitor& v, BrokerLoad& load) {
    v.integer("id", load.id, {.doc = "The ID of the broker."});
    v.integer("replicas", load.replicas, {.doc = "The number of its replicas."});
    v.integer("leaders", load.leaders, {.doc = "The number of its preferred leaders."});
    v.integer("bytes", load.bytes, {.doc = "The size of its logs."});
    v.integer("bytesIn", load.bytes_in, {.doc = "Bytes per second from producers and leaders."});
    v.integer("bytesOut", load.bytes_out, {.doc = "Bytes per second to consumers and followers."});
    v.integer("busyPercent", load.busy_percent, {.doc = "How busy its event loop is."});
    v.integer("fillPercent", load.fill_percent, {.doc = "How full its disks are."});
}

void describe_proposal(FieldVisitor& v, Proposal& proposal) {
    v.begin_object("proposal", {.doc = "The reassignment plan that the operator has computed."});
    v.integer("revision", proposal.revision,
              {.doc = "The revision of the proposal. To approve the proposal, set "
                      "spec.approvedRevision to this value."});
    v.integer("bytes", proposal.bytes, {.doc = "The number of bytes that the proposal copies."});
    v.text("before", proposal.before,
           {.doc = "The lowest and the highest load of a broker before the moves."});
    v.text("after", proposal.after,
           {.doc = "The lowest and the highest expected load of a broker after the moves."});
    v.text("load", proposal.load, {.doc = "Whether the rates are Measured, Estimated or Unknown."});
    v.text("loadProblem", proposal.load_problem,
           {.doc = "Why the rates are not measured over a whole window.", .length_max = 1024});
    v.objects("brokersBefore", proposal.brokers_before,
              {.doc = "Each broker before the moves.", .items_max = 1024}, describe_load);
    v.objects("brokersAfter", proposal.brokers_after,
              {.doc = "Each broker as expected after the moves.", .items_max = 1024},
              describe_load);
    v.text(
        "blocked", proposal.blocked,
        {.doc = "The partitions that must move but cannot, with the reasons.", .length_max = 1024});
    v.boolean("partial", proposal.is_partial,
              "Whether another revision with more moves follows this one.", false);
    v.objects("moves", proposal.moves,
              {.doc = "The partition moves of the proposal.", .items_max = kProposalMovesMax},
              [](FieldVisitor& item, PartitionMove& move) {
                  item.text("topic", move.topic, {.doc = "The name of the topic."});
                  item.integer("partition", move.partition, {.doc = "The partition number."});
                  item.integer_list("from", move.from,
                                    {.doc = "The broker IDs of the replicas before the move.",
                                     .items_max = 1024});
                  item.integer_list(
                      "to", move.to,
                      {.doc = "The broker IDs of the replicas after the move. The first is the "
                              "preferred leader.",
                       .items_max = 1024});
                  item.text("directory", move.directory,
                            {.doc = "In mode Disks, the log directory that the replica moves to.",
                             .length_max = 1024});
              });
    v.end_object();
}

}  // namespace

void describe(FieldVisitor& v, RebalanceSpec& spec) {
    describe_reference(v, "clusterRef", spec.cluster,
                       "The KafkaCluster to rebalance. Cannot be changed.", true);
    v.text("mode", spec.mode,
           {.doc = "The kind of rebalance. Full (the default) moves replicas between all "
                   "brokers. AddBrokers moves replicas to the brokers in spec.brokers. "
                   "RemoveBrokers moves all replicas off the brokers in spec.brokers. "
                   "Leaders balances leadership and copies no data. Disks balances the "
                   "volumes within each broker. Replicas changes the replication factor of "
                   "spec.topic. Cannot be changed.",
            .default_value = "Full",
            .allowed = {"Full", "AddBrokers", "RemoveBrokers", "Leaders", "Disks", "Replicas"}});
    v.integer_list("brokers", spec.brokers,
                   {.doc = "The IDs of the brokers to fill or to drain. Required for the modes "
                           "AddBrokers and RemoveBrokers, and not allowed for other modes.",
                    .items_max = 1024});
    v.text("topic", spec.topic,
           {.doc = "The topic whose replication factor is changed. Required for mode "
                   "Replicas, and not allowed for other modes.",
            .pattern = "^[a-zA-Z0-9._-]{1,249}$",
            .length_max = 249});
    v.integer("replicas", spec.replicas,
              {.doc = "The new replication factor of spec.topic. Required for mode Replicas, "
                      "and not allowed for other modes.",
               .min = 1,
               .max = 32767});
    describe_excluded_topics(v, spec.excluded_topics);
    v.integer("maxBytes", spec.bytes_max,
              {.doc = "The maximum number of bytes that the proposal may copy. If unset, there "
                      "is no limit. Not allowed for the modes RemoveBrokers and Replicas.",
               .min = 0,
               .max = std::int64_t{1} << 50});
    v.text("approval", spec.approval,
           {.doc = "How proposals are approved. Manual (the default) waits until "
                   "approvedRevision matches the proposal. Auto executes every proposal "
                   "without approval.",
            .default_value = "Manual",
            .allowed = {"Manual", "Auto"}});
    v.integer(
        "approvedRevision", spec.approved_revision,
        {.doc = "Approves the proposal whose status.proposal.revision has this value.", .min = 0});
    v.text("action", spec.action,
           {.doc = "Run (the default) executes or resumes an approved proposal. Stop cancels "
                   "the moves that are in progress.",
            .default_value = "Run",
            .allowed = {"Run", "Stop"}});
    describe(v, spec.limits);
    v.text("reason", spec.reason, {.doc = "Why the rebalance was requested.", .length_max = 1024});
}

void describe(FieldVisitor& v, RebalanceStatus& status) {
    v.text("phase", status.phase,
           {.doc = "The phase of the rebalance: Planning, Blocked, Proposed, Executing, "
                   "Stopped or Completed.",
            .length_max = 32});
    describe_proposal(v, status.proposal);
    v.begin_object("progress", {.doc = "The progress of the proposal's execution."});
    v.text(
        "moves", status.progress.moves,
        {.doc = "The number of completed moves and the total number of moves.", .length_max = 32});
    v.integer("bytesLeft", status.progress.bytes_left,
              {.doc = "The number of bytes that remain to be copied."});
    v.integer("secondsLeft", status.progress.seconds_left,
              {.doc = "The estimated number of seconds until completion, at the average rate so "
                      "far."});
    v.text("measuredSince", status.progress.measured_since,
           {.doc = "The time from which the average copy rate is measured.", .date_time = true});
    v.integer("measuredFrom", status.progress.measured_from,
              {.doc = "The value of bytesLeft at the time measuredSince."});
    v.integer("throttleBytesPerSecond", status.progress.throttle,
              {.doc = "The replication throttle that is currently set on the brokers, in bytes "
                      "per second. 0 means no throttle."});
    v.end_object();
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
