#include "operator/api/shared_fields.h"

#include <array>

namespace millrace::kube_operator::api {

constexpr std::string_view kSizePattern = "^[1-9][0-9]*(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$";
constexpr std::string_view kClassPattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$";

void describe(FieldVisitor& v, Volume& volume) {
    v.integer("id", volume.id, {.doc = "Number of the volume.", .min = 1, .max = kVolumesMax});
    v.text("size", volume.size,
           {.doc = "Size of its claims. They grow like those of storage.",
            .pattern = kSizePattern,
            .length_max = 20,
            .required = true});
    v.text(
        "storageClass", volume.storage_class,
        {.doc = "Storage class of new claims; absent: that of storage.", .pattern = kClassPattern});
}

void describe(FieldVisitor& v, Storage& storage) {
    const ObjectField field{
        .doc = "Where the data of each node lies.",
        .present = true,
        .rules = {
            {"self.type == oldSelf.type", "storage.type cannot change: it would abandon the data"},
            {"has(self.storageClass) == has(oldSelf.storageClass) && "
             "(!has(self.storageClass) || self.storageClass == oldSelf.storageClass)",
             "storage.storageClass cannot change: claims keep theirs"}}};
    if (!v.begin_object("storage", field)) {
        return;
    }
    v.text("type", storage.type,
           {.doc = "PersistentClaim keeps the data across pods; Ephemeral loses it with the pod.",
            .default_value = "PersistentClaim",
            .allowed = {"PersistentClaim", "Ephemeral"}});
    v.text(
        "size", storage.size,
        {.doc =
             "Size of the claim. A larger one grows claims whose class allows it; they never shrink.",
         .default_value = "1Gi",
         .pattern = kSizePattern,
         .length_max = 20});
    v.text("storageClass", storage.storage_class,
           {.doc = "Storage class; absent: the default of the cluster.", .pattern = kClassPattern});
    v.boolean("deleteClaim", storage.delete_claim,
              "Delete the claim, and with it the data, when the resource is deleted.", false);
    v.end_object();
}

namespace {

struct PodField {
    std::string_view name;
    std::string_view type;
    std::string_view doc;
};
// Where pods run, and what lets them. Containers, volumes and accounts are not among them: whoever may make a resource may not make any pod by that.
constexpr std::array<PodField, 7> kPodFields{
    {{"nodeSelector", "object", "Labels of the machines that may run them."},
     {"affinity", "object",
      "What they are to be near, and what not. Without podAntiAffinity the nodes of one role keep "
      "away from each other where they can."},
     {"tolerations", "array", "Taints of machines that do not keep them away."},
     {"topologySpreadConstraints", "array", "How they are spread over machines and zones."},
     {"priorityClassName", "string", "Which pods go first when there is no room."},
     {"imagePullSecrets", "array", "Secrets with logins of image registries."},
     {"securityContext", "object",
      "In place of the operator's, which runs them as user and group 10001."}}};

void describe_window(FieldVisitor& v, MaintenanceWindow& window) {
    v.text("days", window.days,
           {.doc = "Days on which it opens, such as Sat,Sun; absent: every day.",
            .pattern = "^(Mon|Tue|Wed|Thu|Fri|Sat|Sun)(,(Mon|Tue|Wed|Thu|Fri|Sat|Sun))*$",
            .length_max = 27});
    v.text("start", window.start,
           {.doc = "When it opens, in UTC, such as 02:30.",
            .pattern = "^([01][0-9]|2[0-3]):[0-5][0-9]$",
            .length_max = 5,
            .required = true});
    v.integer("durationMinutes", window.minutes,
              {.doc = "How long it stays open.", .min = 1, .max = 10080, .required = true});
}

}  // namespace

void describe(FieldVisitor& v, PodTemplate& pod) {
    const ObjectField object{
        .doc = "For the pods of the nodes. A change restarts them.",
        .rules = {
            {"(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && "
             "(!has(self.annotations) || !self.annotations.exists(k, "
             "k.startsWith('millrace.dev/')))",
             "podTemplate holds a label or annotation of millrace.dev, which the operator sets"}}};
    if (!v.begin_object("podTemplate", object)) {
        return;
    }
    v.text_map("labels", pod.labels, {.doc = "More labels."});
    v.text_map("annotations", pod.annotations, {.doc = "More annotations."});
    for (const PodField& field : kPodFields) {
        v.passthrough(field.name, pod.spec[std::string(field.name)], field.type, field.doc);
    }
    v.end_object();
}

void describe(FieldVisitor& v, Rollout& rollout) {
    if (!v.begin_object("rollout", {.doc = "How nodes are restarted when a setting changes."})) {
        return;
    }
    v.text("strategy", rollout.strategy,
           {.doc = "Auto restarts one node after the other. Supervised leaves the controller or "
                   "leader, and OnDelete every node, until its pod is deleted or annotated "
                   "millrace.dev/restart.",
            .default_value = "Auto",
            .allowed = {"Auto", "Supervised", "OnDelete"}});
    v.integer("stallTimeoutSeconds", rollout.stall_timeout_s,
              {.doc = "Seconds without progress after which a roll is reported as stalled.",
               .default_value = 600,
               .min = 10,
               .max = 86400});
    v.objects(
        "maintenanceWindows", rollout.windows,
        {.doc = "When a roll may restart nodes that serve; absent: at any time.", .items_max = 16},
        describe_window);
    v.end_object();
}

void describe(FieldVisitor& v, LostNodes& lost) {
    if (!v.begin_object("lostNodes", {.doc = "What is done when the machine of a node is lost."})) {
        return;
    }
    v.text("policy", lost.policy,
           {.doc = "Replace starts the node on another machine, with new claims if its volumes "
                   "cannot follow and other nodes have all its data. Wait leaves it to you.",
            .default_value = "Replace",
            .allowed = {"Replace", "Wait"}});
    v.integer(
        "afterSeconds", lost.after_s,
        {.doc = "How long the machine may take to come back.", .default_value = 600, .min = 0});
    v.end_object();
}

void describe(FieldVisitor& v, RolloutStatus& rollout) {
    if (!v.begin_object("rollout", {.doc = "Progress of the present or the last roll."})) {
        return;
    }
    v.text("phase", rollout.phase,
           {.doc = "Idle, Rolling, Waiting, Deferred (for a person or a window) or Stalled.",
            .length_max = 32});
    v.text("reason", rollout.reason, {.doc = "Why nodes are restarted.", .length_max = 256});
    v.integer("total", rollout.total, {.doc = "Nodes to restart."});
    v.integer("done", rollout.done, {.doc = "Nodes that run the wanted settings."});
    v.text("waitingFor", rollout.waiting_for,
           {.doc = "What the next step waits for.", .length_max = 512});
    v.text("lastProgress", rollout.last_progress,
           {.doc = "When a node was restarted or served again.", .date_time = true});
    v.text("summary", rollout.summary, {.doc = "done/total while it goes on.", .length_max = 32});
    v.end_object();
}

void describe(FieldVisitor& v, MoveLimits& limits) {
    v.integer(
        "throttleBytesPerSecond", limits.throttle,
        {.doc =
             "What each broker may send, and fetch, for moves; 0: no limit. May change at any time.",
         .default_value = 100'000'000,
         .min = 0});
    v.integer("maxMovesPerBroker", limits.moves_per_broker,
              {.doc = "Partitions that a broker sends or receives at once.",
               .default_value = 5,
               .min = 1,
               .max = 1000});
}

void describe_resources(FieldVisitor& v, std::string& resources) {
    v.passthrough("resources", resources, "object",
                  "Resource requests and limits of the container.");
}

void describe_excluded_topics(FieldVisitor& v, std::vector<std::string>& topics) {
    v.text_list(
        "excludedTopics", topics,
        {.doc = "Topics that stay as they are; a name that ends with * is a prefix.",
         .items_max = 256},
        {.doc = "A name or a prefix.", .pattern = "^[a-zA-Z0-9._-]+[*]?$", .length_max = 250});
}

void describe_image(FieldVisitor& v, std::string& image) {
    v.text(
        "image", image,
        {.doc =
             "Container image; absent: the one in use stays, and a new resource takes that of the "
             "operator.",
         .pattern = "^[^ ]+$",
         .length_max = 512});
}

void describe_paused(FieldVisitor& v, bool& paused) {
    v.boolean("paused", paused, "True: the operator watches and changes nothing.", false);
}

void describe_reference(FieldVisitor& v, std::string_view field, std::string& name,
                        std::string_view doc, bool required) {
    if (!v.begin_object(field, {.doc = doc, .required = required})) {
        return;
    }
    v.text("name", name,
           {.doc = "Name, in the same namespace.",
            .pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
            .length_max = 63,
            .required = true});
    v.end_object();
}

}  // namespace millrace::kube_operator::api
