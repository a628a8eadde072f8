#include "operator/api/coordinator_ensemble.h"

#include "operator/api/config_field.h"

namespace millrace::kube_operator::api {

void describe(FieldVisitor& v, CoordinatorEnsembleSpec& spec) {
    v.integer("members", spec.members,
              {.doc = "The number of voting members: 1, 3, 5 or 7. The ensemble is available "
                      "while a majority of them is running. Defaults to 3.",
               .default_value = 3,
               .min = 1,
               .max = 7});
    v.integer("observers", spec.observers,
              {.doc = "The number of observers. Observers serve clients like members, but they "
                      "do not vote, so writes do not wait for them. Defaults to 0.",
               .default_value = 0,
               .min = 0,
               .max = kObserversMax});
    describe_image(v, spec.image);
    describe_coordinator_config(
        v, spec.config, spec.structured_key,
        "Coordinator settings, named as in ZooKeeper's zoo.cfg. Settings that the "
        "operator manages, such as dataDir and clientPort, are rejected.");
    describe(v, spec.storage);
    describe_member_take_over(v, spec.take_over);
    describe_bucket_spec(v, spec.bucket, "The object store for spec.backup and spec.restoreFrom.");
    describe_ensemble_backup(v, spec.backup, spec.restore_from);
    describe(v, spec.rollout);
    describe(v, spec.lost_nodes);
    describe_resources(v, spec.resources);
    describe(v, spec.pod);
    describe(v, spec.storage.claim);
    v.passthrough("networkPolicyPeers", spec.peers, "array",
                  "The peers that may connect to the client port, in the format of the from "
                  "field of a NetworkPolicy. The operator and the brokers in the namespace "
                  "are always allowed. An empty list allows no other peers. If unset, all "
                  "peers are allowed.");
    describe_service_templates(v, spec.services, "client");
    v.text("tls", spec.tls,
           {.doc = "The mutual TLS mode of the ensemble. Required accepts only TLS "
                   "connections. Optional uses TLS between members and accepts both TLS and "
                   "plaintext clients. Disabled turns TLS off. Auto (the default) turns TLS "
                   "on when a KafkaCluster with TLS, authentication or authorization uses "
                   "the ensemble, and stops accepting plaintext once no client uses it.",
            .default_value = "Auto",
            .allowed = {"Auto", "Required", "Optional", "Disabled"}});
    begin_certificates(v, spec.terms);
    describe_authority(v, "ca", spec.ca,
                       "The CA that issues the certificates of the members and their clients. It "
                       "is stored in the Secrets <name>-coordinator-ca (ca.key) and "
                       "<name>-coordinator-ca-cert (ca.crt).");
    v.end_object();
    v.boolean("stopped", spec.stopped,
              "Stops all pods of the ensemble once its KafkaClusters are stopped, and keeps its "
              "volumes, IDs and Services. Defaults to false.",
              false);
    v.boolean("keepRunning", spec.keeps_running,
              "Whether the ensemble keeps running when all of its KafkaClusters are stopped. Set "
              "it if the ensemble has other clients. Defaults to false.",
              false);
    describe_paused(v, spec.paused);
}

void describe(FieldVisitor& v, CoordinatorEnsembleStatus& status) {
    v.text("membersSummary", status.members_summary,
           {.doc = "The number of ready members and the total number of members, such as "
                   "2/3."});
    v.text("observersSummary", status.observers_summary,
           {.doc = "The number of ready observers and the total number of observers, such as "
                   "1/2."});
    v.text("leader", status.leader, {.doc = "The name of the leader's pod."});
    v.text("image", status.image,
           {.doc = "The container image that the coordinators should run.", .length_max = 512});
    v.text("version", status.version,
           {.doc = "The Millrace version that the members are running."});
    v.text("clientEndpoint", status.client_endpoint,
           {.doc = "The address that clients connect to.", .length_max = 512});
    v.integer_list("memberIds", status.member_ids,
                   {.doc = "The myid of each voting member, including members that are joining or "
                           "leaving.",
                    .items_max = 14});
    v.integer_list("observerIds", status.observer_ids,
                   {.doc = "The myid of each observer, including observers that are joining or "
                           "leaving.",
                    .items_max = kObserversMax});
    v.integer_list(
        "usedIds", status.used_ids,
        {.doc = "Every myid that has been assigned in this ensemble.", .items_max = 1024});
    v.text("bootstrappedAt", status.bootstrapped_at,
           {.doc = "The time at which the first member became ready. After this time, a "
                   "member with an empty volume syncs from the other members and never "
                   "starts a new data tree.",
            .date_time = true});
    v.text("tls", status.tls,
           {.doc = "The current TLS state. Clients should use TLS when it is Offered or "
                   "Required, and plaintext when it is Off, Preparing or Ending."});
    describe_ensemble_backup(v, status.backup, status.restore);
    describe(v, status.rollout);
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
