#include "operator/api/shared_fields.h"

namespace millrace::kube_operator::api {

constexpr std::string_view kSizePattern = "^[1-9][0-9]*(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$";
constexpr std::string_view kClassPattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$";

void describe(FieldVisitor& v, Volume& volume) {
    v.integer("id", volume.id,
              {.doc = "The ID of the volume, which is unique within the pool.",
               .min = 1,
               .max = kVolumesMax});
    v.text("size", volume.size,
           {.doc = "The size of the volume's PersistentVolumeClaims, such as 100Gi. "
                   "Increasing it expands the claims if their storage class allows it.",
            .pattern = kSizePattern,
            .length_max = 20,
            .required = true});
    v.text("storageClass", volume.storage_class,
           {.doc = "The storage class of new claims for this volume. Defaults to "
                   "storage.storageClass.",
            .pattern = kClassPattern});
}

void describe(FieldVisitor& v, Storage& storage, bool can_grow) {
    const ObjectField field{
        .doc = "Storage settings for the data of each node.",
        .present = true,
        .rules = {{"self.type == oldSelf.type",
                   "storage.type cannot change: the existing data would be lost"},
                  {"has(self.storageClass) == has(oldSelf.storageClass) && "
                   "(!has(self.storageClass) || self.storageClass == oldSelf.storageClass)",
                   "storage.storageClass cannot change: existing claims keep their storage "
                   "class"}}};
    v.begin_object("storage", field);
    v.text("type", storage.type,
           {.doc = "The storage type. PersistentClaim (the default) stores the data in a "
                   "PersistentVolumeClaim, which outlives the pod. With Ephemeral, the data "
                   "is lost when the pod is deleted. Cannot be changed.",
            .default_value = "PersistentClaim",
            .allowed = {"PersistentClaim", "Ephemeral"}});
    constexpr std::string_view kClaimSize = "1Gi";
    v.text("size", storage.size,
           {.doc = "The size of each PersistentVolumeClaim, 1Gi by default. Increasing it "
                   "expands the claims if their storage class allows it. Claims never shrink. "
                   "With Ephemeral, it is the limit above which a pod is evicted; by default "
                   "there is none, and a change restarts the pods.",
            .pattern = kSizePattern,
            .length_max = 20,
            .object_default = kClaimSize});
    if (storage.size.empty() && storage.type != "Ephemeral") {
        storage.size = kClaimSize;
    }
    v.text("storageClass", storage.storage_class,
           {.doc = "The storage class of the claims. Defaults to the default storage class "
                   "of the Kubernetes cluster. Cannot be changed.",
            .pattern = kClassPattern});
    v.boolean("deleteClaim", storage.delete_claim,
              "Whether the claims and their data are deleted when this resource is "
              "deleted. Defaults to false.",
              false);
    if (can_grow) {
        v.begin_object("autoGrow", {.doc = "Enlarges each claim, also those of volumes, when it is "
                                           "75 % full or will be full within six hours."});
        v.text("limit", storage.grow_limit,
               {.doc = "The size up to which each claim may grow, such as 2Ti.",
                .pattern = kSizePattern,
                .length_max = 20,
                .required = true});
        v.end_object();
    }
    v.end_object();
}

namespace {

void describe_window(FieldVisitor& v, MaintenanceWindow& window) {
    v.text("days", window.days,
           {.doc = "The days on which the window opens, separated by commas, such as "
                   "Sat,Sun. Defaults to every day.",
            .pattern = "^(Mon|Tue|Wed|Thu|Fri|Sat|Sun)(,(Mon|Tue|Wed|Thu|Fri|Sat|Sun))*$",
            .length_max = 27});
    v.text("start", window.start,
           {.doc = "The time at which the window opens, as HH:MM in UTC, such as 02:30.",
            .pattern = "^([01][0-9]|2[0-3]):[0-5][0-9]$",
            .length_max = 5,
            .required = true});
    v.integer(
        "durationMinutes", window.minutes,
        {.doc = "The length of the window in minutes.", .min = 1, .max = 10080, .required = true});
}

}  // namespace

void describe(FieldVisitor& v, Rollout& rollout) {
    v.begin_object("rollout", {.doc = "Settings for the rolling restarts that apply a change."});
    v.text("strategy", rollout.strategy,
           {.doc = "The rollout strategy. Auto (the default) restarts the nodes one at a "
                   "time. Supervised does the same, but restarts the controller or the "
                   "ensemble's leader only when you delete its pod or annotate it with "
                   "millrace.dev/restart. OnDelete waits for that action for every node.",
            .default_value = "Auto",
            .allowed = {"Auto", "Supervised", "OnDelete"}});
    v.integer("stallTimeoutSeconds", rollout.stall_timeout_s,
              {.doc = "The number of seconds without progress after which a rollout is reported "
                      "as stalled. Defaults to 600.",
               .default_value = 600,
               .min = 10,
               .max = 86400});
    v.objects("maintenanceWindows", rollout.windows,
              {.doc = "The time windows in which a rollout may restart ready nodes. If unset, "
                      "it may restart them at any time.",
               .items_max = 16},
              describe_window);
    v.end_object();
}

void describe(FieldVisitor& v, LostNodes& lost) {
    v.begin_object("lostNodes",
                   {.doc = "How the operator reacts when the Kubernetes node of a pod is lost."});
    v.text("policy", lost.policy,
           {.doc = "Replace (the default) starts the pod on another Kubernetes node. If its "
                   "volumes cannot move and other replicas have all its data, it gets new "
                   "claims. Wait leaves the recovery to you.",
            .default_value = "Replace",
            .allowed = {"Replace", "Wait"}});
    v.integer("afterSeconds", lost.after_s,
              {.doc = "The number of seconds to wait for a lost Kubernetes node to return "
                      "before the policy applies. Defaults to 600.",
               .default_value = 600,
               .min = 0});
    v.end_object();
}

void describe(FieldVisitor& v, RolloutStatus& rollout) {
    v.begin_object("rollout", {.doc = "The progress of the current or the most recent rollout."});
    v.text("phase", rollout.phase,
           {.doc = "The phase of the rollout: Idle, Rolling, Waiting, Deferred or Stalled. "
                   "Deferred means that it waits for a manual restart or a maintenance "
                   "window.",
            .length_max = 32});
    v.text("reason", rollout.reason, {.doc = "The reason for the rollout.", .length_max = 256});
    v.integer("total", rollout.total, {.doc = "The number of nodes in the rollout."});
    v.integer("done", rollout.done,
              {.doc = "The number of nodes that run the desired configuration."});
    v.text("waitingFor", rollout.waiting_for,
           {.doc = "The condition that the next step of the rollout is waiting for.",
            .length_max = 512});
    v.text("lastProgress", rollout.last_progress,
           {.doc = "The last time at which a node was restarted or became ready again.",
            .date_time = true});
    v.text("summary", rollout.summary,
           {.doc = "The progress as done/total while a rollout is running.", .length_max = 32});
    v.end_object();
}

void describe(FieldVisitor& v, MoveLimits& limits) {
    v.integer("throttleBytesPerSecond", limits.throttle,
              {.doc = "The replication throttle for partition moves, in bytes per second that "
                      "each broker may send and fetch. 0 means no throttle. It can be changed "
                      "during a move. Defaults to 100000000. In a scale-up with autoscale and in "
                      "a run of balancing.mode, that value adapts to the measured load.",
               .default_value = kDefaultThrottle,
               .min = 0});
    v.integer("maxMovesPerBroker", limits.moves_per_broker,
              {.doc = "The maximum number of partitions that a broker sends or receives at the "
                      "same time. Defaults to 5.",
               .default_value = 5,
               .min = 1,
               .max = 1000});
}

void describe_resources(FieldVisitor& v, std::string& resources) {
    v.passthrough("resources", resources, "object",
                  "The CPU and memory requests and limits of the container.");
}

void describe_excluded_topics(FieldVisitor& v, std::vector<std::string>& topics) {
    v.text_list("excludedTopics", topics,
                {.doc = "Topics that are excluded from rebalancing. A name that ends with * "
                        "matches every topic with that prefix.",
                 .items_max = 256},
                {.doc = "A topic name, or a prefix followed by *.",
                 .pattern = "^[a-zA-Z0-9._-]+[*]?$",
                 .length_max = 250});
}

void describe_image(FieldVisitor& v, std::string& image) {
    v.text("image", image,
           {.doc = "The container image. If unset, an existing resource keeps its current image, "
                   "a new one uses the image that existing claims record, or else the operator's "
                   "default image.",
            .pattern = "^[^ ]+$",
            .length_max = 512});
}

void describe_paused(FieldVisitor& v, bool& paused) {
    v.boolean("paused", paused,
              "Pauses reconciliation. If true, the operator still reports the status "
              "but changes nothing. Defaults to false.",
              false);
}

void describe_reference(FieldVisitor& v, std::string_view field, std::string& name,
                        std::string_view doc, bool required) {
    v.begin_object(field, {.doc = doc, .required = required});
    v.text("name", name,
           {.doc = "The name of the resource, which must be in the same namespace.",
            .pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
            .length_max = 63,
            .required = true});
    v.end_object();
}

}  // namespace millrace::kube_operator::api
