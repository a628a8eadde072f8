#include "operator/api/cluster_node.h"

#include "operator/api/shared_fields.h"

namespace millrace::kube_operator::api {

void describe(FieldVisitor& v, ClusterNodeSpec& spec) {
    describe_reference(v, "clusterRef", spec.cluster,
                       "The KafkaCluster or CoordinatorEnsemble that the node belongs to. Cannot "
                       "be changed.",
                       true);
    v.text("pool", spec.pool,
           {.doc = "The name of the BrokerPool that the broker belongs to. Unset for a "
                   "coordinator.",
            .length_max = 63});
    v.text("role", spec.role,
           {.doc = "The role of the node: broker or coordinator. Cannot be changed.",
            .allowed = {"broker", "coordinator"},
            .required = true});
    v.integer("nodeId", spec.node_id,
              {.doc = "The broker.id of a broker, or the myid of a coordinator. Cannot be "
                      "changed.",
               .min = 0,
               .max = 1000000,
               .required = true});
}

void describe(FieldVisitor& v, ClusterNodeStatus& status) {
    v.text("phase", status.phase,
           {.doc = "The lifecycle phase of the node: Pending, Starting, Running, Outdated, "
                   "Restarting, Stuck, Lost, Stopping, Stopped, Draining or Drained. Outdated "
                   "means that it runs an earlier configuration.",
            .length_max = 32});
    v.text("pod", status.pod, {.doc = "The name of the pod that runs the node."});
    v.text("address", status.address, {.doc = "The address of the node's pod."});
    v.text("rack", status.rack,
           {.doc = "The rack that the broker has taken from the label of its Kubernetes node."});
    v.text("observedHash", status.observed_hash,
           {.doc = "A hash of the configuration that the node is running.", .length_max = 64});
    v.text("servedHash", status.served_hash,
           {.doc = "A hash of the configuration with which the node was last ready.",
            .length_max = 64});
    v.text("liveKeys", status.live_keys,
           {.doc = "The settings that the operator applies to the running broker as dynamic "
                   "configuration.",
            .length_max = 65536});
    v.text("liveHash", status.live_hash,
           {.doc = "A hash of the configuration that the broker has applied without a "
                   "restart.",
            .length_max = 64});
    v.text("restartHash", status.restart_hash,
           {.doc = "A hash of the settings that the broker can only apply by restarting.",
            .length_max = 64});
    v.integer("claimGeneration", status.claim_generation,
              {.doc = "The number of times that the node's PersistentVolumeClaims were replaced "
                      "because their Kubernetes node was lost."});
    v.text("version", status.version, {.doc = "The Millrace version that the node is running."});
    v.integer("leaders", status.leaders,
              {.doc = "The number of partitions that the broker leads."});
    v.integer("restarts", status.restarts, {.doc = "The restart count of the node's container."});
    v.text("lastRestartReason", status.last_restart_reason,
           {.doc = "The reason for the most recent restart.", .length_max = 512});
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
