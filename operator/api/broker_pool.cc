#include "operator/api/broker_pool.h"

#include "operator/api/config_field.h"

namespace millrace::kube_operator::api {

void describe(FieldVisitor& v, BrokerPoolSpec& spec) {
    describe_reference(v, "clusterRef", spec.cluster,
                       "The KafkaCluster that this pool belongs to. Cannot be changed.", true);
    v.integer("replicas", spec.replicas,
              {.doc = "The number of brokers in the pool. When it is lowered, the operator "
                      "moves all partitions off the surplus brokers and then removes them. "
                      "With autoscale, it is only the size of a new pool. Defaults to 1.",
               .default_value = 1,
               .min = 0,
               .max = kPoolReplicasMax});
    v.begin_object("autoscale",
                   {.doc = "Lets the operator choose the number of brokers from the measured load.",
                    .rules = {{"self.max >= self.min", "max must not be below min"}}});
    v.integer("min", spec.replicas_min,
              {.doc = "The fewest brokers.", .min = 1, .max = kPoolReplicasMax, .required = true});
    v.integer("max", spec.replicas_max,
              {.doc = "The most brokers.", .min = 1, .max = kPoolReplicasMax, .required = true});
    v.end_object();
    v.integer_list("removeNodeIds", spec.remove_node_ids,
                   {.doc = "The IDs of the brokers to remove first when replicas is lowered. After "
                           "these, the brokers with the highest IDs are removed.",
                    .items_max = 100});
    v.integer_list("drainNodeIds", spec.drain_node_ids,
                   {.doc = "The IDs of brokers to drain. They keep running, but their partitions "
                           "move to other brokers and they receive no new ones.",
                    .items_max = 100});
    v.begin_object("nodeIdRange",
                   {.doc = "The range from which the brokers of this pool get their broker.id.",
                    .rules = {{"self.end >= self.start", "end must not be below start"}}});
    v.integer("start", spec.first_id,
              {.doc = "The lowest ID of the range, inclusive. Defaults to 0.",
               .default_value = 0,
               .min = 0,
               .max = 1000000});
    v.integer("end", spec.last_id,
              {.doc = "The highest ID of the range, inclusive. Defaults to 999.",
               .default_value = 999,
               .min = 0,
               .max = 1000000});
    v.end_object();
    describe_broker_config(v, spec.config, spec.structured_key,
                           "Broker settings for this pool, named as in server.properties. They "
                           "override spec.config of the KafkaCluster. Settings that the operator "
                           "manages, such as listeners and log.dirs, are rejected.");
    describe(v, spec.storage, /*can_grow=*/true);
    v.objects("volumes", spec.volumes,
              {.doc = "Additional data volumes for each broker (JBOD). A volume that is removed "
                      "from the list is drained first. Requires storage.type PersistentClaim.",
               .items_max = kVolumesMax,
               .map_keys = {"id"}},
              [](FieldVisitor& item, Volume& volume) { describe(item, volume); });
    describe_broker_take_over(v, spec.take_over);
    describe_resources(v, spec.resources);
    describe(v, spec.pod);
    describe(v, spec.storage.claim);
}

void describe(FieldVisitor& v, BrokerPoolStatus& status) {
    v.integer("replicas", status.replicas, {.doc = "The current number of brokers in the pool."});
    v.integer("readyReplicas", status.ready_replicas,
              {.doc = "The number of brokers in the pool that are ready."});
    v.text("selector", status.selector,
           {.doc = "The label selector of the pool's pods, for the scale subresource.",
            .length_max = 512});
    v.integer_list("nodeIds", status.node_ids,
                   {.doc = "The IDs of the brokers in the pool.", .items_max = 1024});
    v.text("nodeIdsText", status.node_ids_text,
           {.doc = "The broker IDs as one string, for the output of kubectl get.",
            .length_max = 8192});
    v.integer_list("draining", status.draining,
                   {.doc = "The IDs of the brokers that are being removed or are listed in "
                           "spec.drainNodeIds.",
                    .items_max = 1024});
    v.integer("drainBytesLeft", status.drain_bytes_left,
              {.doc = "The number of bytes that remain to be copied from the brokers that are "
                      "being removed."});
    v.integer("drainSecondsLeft", status.drain_seconds_left,
              {.doc = "The estimated number of seconds until the drain completes, at the "
                      "average rate so far."});
    v.integer("autoscaledReplicas", status.autoscaled_replicas,
              {.doc = "The number of brokers that autoscale has chosen."});
    v.integer("scalingFrom", status.scaling_from,
              {.doc = "The number of brokers to return to if the current step cannot complete."});
    v.integer("recommendedReplicas", status.recommended_replicas,
              {.doc = "The next number of brokers that the load calls for, if the load is known."});
    v.text("recommendation", status.recommendation,
           {.doc = "The reason for recommendedReplicas.", .length_max = 4096});
    v.text_list("drainedClaims", status.drained_claims,
                {.doc = "The claims of removed brokers. They stay until you delete them.",
                 .items_max = kPoolReplicasMax},
                {});
    v.text_map("grownSizes", status.grown_sizes,
               {.doc = "With autoGrow, the size of new claims by volume ID. 0 is spec.storage."});
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
