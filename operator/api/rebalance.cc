#include "operator/api/rebalance.h"

namespace millrace::kube_operator::api {
namespace {

void describe_proposal(FieldVisitor& v, Proposal& proposal) {
    if (!v.begin_object("proposal", {.doc = "The plan."})) {
        return;
    }
    v.integer("revision", proposal.revision,
              {.doc = "Number of the plan, for spec.approvedRevision."});
    v.integer("bytes", proposal.bytes, {.doc = "Bytes to copy."});
    v.text("before", proposal.before, {.doc = "The least and the most that a broker had."});
    v.text("after", proposal.after, {.doc = "The least and the most that a broker will have."});
    v.text("blocked", proposal.blocked,
           {.doc = "Partitions that have to move and cannot, and why.", .length_max = 1024});
    v.boolean("partial", proposal.is_partial, "True: another revision follows with more moves.",
              false);
    v.objects(
        "moves", proposal.moves,
        {.doc = "The partitions that change.", .items_max = kProposalMovesMax},
        [](FieldVisitor& item, PartitionMove& move) {
            item.text("topic", move.topic, {.doc = "Name of the topic."});
            item.integer("partition", move.partition, {.doc = "Number of the partition."});
            item.integer_list("from", move.from, {.doc = "Replicas before.", .items_max = 1024});
            item.integer_list("to", move.to,
                              {.doc = "Replicas afterwards, the leader first.", .items_max = 1024});
            item.text("directory", move.directory,
                      {.doc = "In the mode Disks: the log directory that it goes to.",
                       .length_max = 1024});
        });
    v.end_object();
}

}  // namespace

void describe(FieldVisitor& v, RebalanceSpec& spec) {
    describe_reference(v, "clusterRef", spec.cluster, "The KafkaCluster to rebalance.", true);
    v.text(
        "mode", spec.mode,
        {.doc =
             "Full moves any replica; AddBrokers fills spec.brokers; RemoveBrokers empties them; Leaders moves no data; Disks evens out the volumes of each broker; Replicas gives spec.topic another replication factor.",
         .default_value = "Full",
         .allowed = {"Full", "AddBrokers", "RemoveBrokers", "Leaders", "Disks", "Replicas"}});
    v.integer_list("brokers", spec.brokers,
                   {.doc = "broker.id of those to fill or to empty.", .items_max = 1024});
    v.text("topic", spec.topic,
           {.doc = "The topic of the mode Replicas.",
            .pattern = "^[a-zA-Z0-9._-]{1,249}$",
            .length_max = 249});
    v.integer("replicas", spec.replicas,
              {.doc = "The replication factor that it is to have.", .min = 1, .max = 32767});
    describe_excluded_topics(v, spec.excluded_topics);
    v.integer("maxBytes", spec.bytes_max,
              {.doc = "What the plan may copy; absent: no limit.",
               .min = 0,
               .max = std::int64_t{1} << 50});
    v.text("approval", spec.approval,
           {.doc = "Manual waits for approvedRevision; Auto carries out every plan.",
            .default_value = "Manual",
            .allowed = {"Manual", "Auto"}});
    v.integer("approvedRevision", spec.approved_revision,
              {.doc = "The status.proposal.revision that may be carried out.", .min = 0});
    v.text("action", spec.action,
           {.doc = "Stop cancels the moves under way; Run resumes the plan.",
            .default_value = "Run",
            .allowed = {"Run", "Stop"}});
    describe(v, spec.limits);
}

void describe(FieldVisitor& v, RebalanceStatus& status) {
    v.integer("observedGeneration", status.observed_generation,
              {.doc = "Generation of the spec that this status belongs to."});
    v.text(
        "phase", status.phase,
        {.doc = "Planning, Blocked, Proposed, Executing, Stopped or Completed.", .length_max = 32});
    describe_proposal(v, status.proposal);
    if (v.begin_object("progress", {.doc = "How far the plan is carried out."})) {
        v.text("moves", status.progress.moves, {.doc = "Finished moves of all.", .length_max = 32});
        v.integer("bytesLeft", status.progress.bytes_left, {.doc = "Bytes still to copy."});
        v.integer("secondsLeft", status.progress.seconds_left,
                  {.doc = "How long that will take at the speed so far."});
        v.text("measuredSince", status.progress.measured_since,
               {.doc = "When the measurement of the speed began.", .date_time = true});
        v.integer("measuredFrom", status.progress.measured_from,
                  {.doc = "bytesLeft at that time."});
        v.integer("throttleBytesPerSecond", status.progress.throttle,
                  {.doc = "The throttle that is set on the brokers; 0: none."});
        v.end_object();
    }
    describe(v, status.conditions);
}

}  // namespace millrace::kube_operator::api
