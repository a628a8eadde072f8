#include "operator/state/resource_reader.h"

#include <fmt/format.h>

#include <charconv>
#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "operator/kube/json_text.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/resources/registry.h"
#include "operator/state/machine_reader.h"
#include "operator/state/origin_reader.h"

namespace millrace::kube_operator::server {
namespace {

using nlohmann::json;

std::string label(const json& object, std::string_view name) {
    return text_at(object, {"metadata", "labels", name});
}

std::map<std::string, std::string> texts_in(const json& object) {
    std::map<std::string, std::string> texts;
    if (object.is_object()) {
        for (const auto& [key, value] : object.items()) {
            texts[key] = value.is_string() ? value.get<std::string>() : kube::to_text(value);
        }
    }
    return texts;
}

api::Metadata read_metadata(const json& from) {
    api::Metadata metadata{.name = text_at(from, {"name"}),
                           .namespace_name = text_at(from, {"namespace"}),
                           .uid = text_at(from, {"uid"}),
                           .resource_version = text_at(from, {"resourceVersion"}),
                           .generation = kube::number_at(from, {"generation"}),
                           .deletion_timestamp = text_at(from, {"deletionTimestamp"}),
                           .labels = texts_in(value_at(from, {"labels"})),
                           .annotations = texts_in(value_at(from, {"annotations"}))};
    if (const json& finalizers = value_at(from, {"finalizers"}); finalizers.is_array()) {
        for (const json& item : finalizers) {
            metadata.finalizers.push_back(text_at(item, {}));
        }
    }
    return metadata;
}

std::int64_t integer_in(std::string_view text) {
    std::int64_t value = -1;
    std::from_chars(text.data(), text.data() + text.size(), value);
    return value;
}

// A container's last words are the end of its log. The last line says why it ended; a line of JSON says it in its "message".
std::string last_line(std::string_view log) {
    while (log.ends_with('\n')) {
        log.remove_suffix(1);
    }
    const std::string line(log.substr(log.rfind('\n') + 1));
    const Result<json> entry = kube::parse_json(line);
    return entry && entry->is_object() ? text_at(*entry, {"message"}) : line;
}

// How a container ended, in a few words.
std::string end_of(const json& terminated) {
    if (!terminated.is_object()) {
        return "";
    }
    const std::string message = last_line(text_at(terminated, {"message"}));
    if (!message.empty()) {
        return message;
    }
    return fmt::format("{} (exit code {})", text_at(terminated, {"reason"}),
                       kube::number_at(terminated, {"exitCode"}));
}

void read_container(const json& status, reconcile::PodView& view) {
    view.restarts = kube::number_at(status, {"restartCount"});
    view.waiting_reason = text_at(status, {"state", "waiting", "reason"});
    const std::string ended = end_of(value_at(status, {"state", "terminated"}));
    const std::string ended_before = end_of(value_at(status, {"lastState", "terminated"}));
    const std::string waiting = text_at(status, {"state", "waiting", "message"});
    view.message = !ended.empty() ? ended : !ended_before.empty() ? ended_before : waiting;
}

// An init container that fails keeps the server from starting. A sidecar that fails only keeps the
// pod from being ready.
void read_added_container(const json& status, bool is_server_ready, reconcile::PodView& view) {
    reconcile::PodView own;
    read_container(status, own);
    const std::string title = "container " + text_at(status, {"name"});
    const std::string detail = own.message.empty() ? "" : fmt::format(": {:.250}", own.message);
    if (is_server_ready) {
        view.sidecar_problem = title + " is not ready" + detail;
        // A pod is pending until all of its images are pulled, but its server can be asked already.
        view.phase = view.phase == "Pending" ? "Running" : view.phase;
    } else if (view.waiting_reason == "PodInitializing" && !own.waiting_reason.empty() &&
               own.waiting_reason != view.waiting_reason) {
        view.waiting_reason = own.waiting_reason;
        view.message = title + detail;
    } else if (view.waiting_reason == "PodInitializing" && own.waiting_reason.empty()) {
        view.init_container = text_at(status, {"name"});
    }
}

// The template may add containers to a pod, and so may others, such as a service mesh.
void read_containers(const json& pod, reconcile::PodView& view) {
    const std::string_view server =
        label(pod, resources::kLabelRegistry).empty() ? name_of(view.role) : "registry";
    bool is_server_ready = false;
    for (const json& container : value_at(pod, {"status", "containerStatuses"})) {
        if (text_at(container, {"name"}) == server) {
            read_container(container, view);
            is_server_ready = kube::flag_at(container, {"ready"});
        }
    }
    for (const char* list : {"initContainerStatuses", "containerStatuses"}) {
        for (const json& container : value_at(pod, {"status", list})) {
            if (!view.ready && text_at(container, {"name"}) != server &&
                !kube::flag_at(container, {"ready"})) {
                read_added_container(container, is_server_ready, view);
            }
        }
    }
}

// What keeps a whole pod back: no machine takes it, or its machine refused it or put it out.
void read_refusal(const json& pod, reconcile::PodView& view) {
    const json& scheduled = condition_of(pod, "PodScheduled");
    const json& refusal =
        text_at(scheduled, {"status"}) == "False" ? scheduled : value_at(pod, {"status"});
    const std::string reason = text_at(refusal, {"reason"});
    if (!reason.empty()) {
        view.waiting_reason = reason;
        view.message = text_at(refusal, {"message"});
    }
}

// The node controller takes Ready from the pods of a silent machine, and leaves their containers as the kubelet reported them last.
bool is_machine_silent(const json& pod) {
    const json& ready = condition_of(pod, "Ready");
    return text_at(ready, {"status"}) == "False" &&
           text_at(ready, {"reason"}) != "ReadinessGatesNotReady" &&
           text_at(condition_of(pod, "ContainersReady"), {"status"}) == "True";
}

std::int64_t claim_generation(const json& object) {
    return std::max<std::int64_t>(integer_in(label(object, resources::kLabelClaimGeneration)), 0);
}

// Without the admin port.
std::vector<resources::Port> ports_of(const json& pod, resources::Role role) {
    std::vector<resources::Port> ports;
    for (const json& container : value_at(pod, {"spec", "containers"})) {
        for (const json& port : value_at(container, {"ports"})) {
            if (text_at(container, {"name"}) == name_of(role) &&
                text_at(port, {"name"}) != "admin") {
                ports.push_back(
                    {text_at(port, {"name"}), kube::number_at(port, {"containerPort"})});
            }
        }
    }
    return ports;
}

// Expands a host in a broker's arguments as the kubelet does. It is empty while that is not known.
std::string expanded_host(std::string host, const reconcile::PodView& view) {
    if (host == resources::kHostAddress) {
        return view.host_ip;
    }
    if (host.starts_with("$(")) {
        host = value_or(view.machine.values, std::string(trim_text(host, "$()")), "");
    }
    return std::string(trim_text(host, "[]"));
}

void read_certified_hosts(const json& container, reconcile::PodView& view) {
    constexpr std::string_view kAdvertised = "advertised.listeners=";
    const auto words = to_set<std::string>(value_at(container, {"args"}),
                                           [](const json& word) { return text_at(word, {}); });
    for (const std::string& word : words) {
        if (!word.starts_with(kAdvertised)) {
            continue;
        }
        for (const std::string& entry : words_of(word.substr(kAdvertised.size()), ",")) {
            const std::string name = lower_case(entry.substr(0, entry.find(':')));
            const std::string address = entry.substr(entry.rfind('/') + 1);
            if (words.contains(resources::certificate_wait_setting(name))) {
                view.certified_hosts.push_back(
                    expanded_host(address.substr(0, address.rfind(':')), view));
            }
        }
    }
}

// What was asked of a pod beside its settings.
void read_requests(const json& pod, reconcile::PodView& view) {
    const json& annotations = value_at(pod, {"metadata", "annotations"});
    view.is_restart_requested = !value_at(annotations, {api::kAnnotationRestart}).is_null();
    if (value_at(annotations, {resources::kAnnotationResources}).is_string()) {
        view.resources = text_at(annotations, {resources::kAnnotationResources});
    }
    if (const json& pending = condition_of(pod, "PodResizePending");
        text_at(pending, {"status"}) == "True") {
        view.resize_problem = fmt::format("{} ({:.300})", text_at(pending, {"reason"}),
                                          text_at(pending, {"message"}));
    }
    view.cluster_restart = text_at(annotations, {resources::kAnnotationClusterRestart});
    view.pool_restart = text_at(annotations, {resources::kAnnotationPoolRestart});
    view.encoder_version = text_at(annotations, {resources::kAnnotationEncoder});
    const auto& steps = resources::kTlsStepNames;
    const auto step = std::ranges::find(steps, text_at(annotations, {resources::kAnnotationTls}));
    if (step != steps.end()) {
        view.tls = static_cast<resources::TlsStep>(step - steps.begin());
    }
    for (const json& volume : value_at(pod, {"spec", "volumes"})) {
        const std::string name = text_at(volume, {"name"});
        view.has_coordinator_secret |= name == resources::kCoordinatorVolume;
        if (name.starts_with(resources::kVolumePrefix)) {
            view.volumes.insert(integer_in(name.substr(resources::kVolumePrefix.size())));
        }
    }
}

}  // namespace

Status read_object_parts(const json& object, api::Metadata& metadata, const api::Describe& spec,
                         const api::Describe& status) {
    const json& from = value_at(object, {"metadata"});
    if (!from.is_object()) {
        return fail(Errc::malformed, "not an object with metadata");
    }
    metadata = read_metadata(from);
    for (const auto& [name, describe] : {std::pair("spec", &spec), {"status", &status}}) {
        const Status read = api::read_parsed_fields(value_at(object, {name}), *describe);
        if (!read) {
            return fail(read.error().code, fmt::format("{} {}: {}", text_at(object, {"kind"}),
                                                       metadata.name, read.error().message));
        }
    }
    return {};
}

const json& condition_of(const json& object, std::string_view type) {
    return kube::item_named(value_at(object, {"status", "conditions"}), {"type"}, type);
}

const json& controller_of(const json& object) {
    static const json kNone;
    for (const json& owner : value_at(object, {"metadata", "ownerReferences"})) {
        if (kube::flag_at(owner, {"controller"})) {
            return owner;
        }
    }
    return kNone;
}

reconcile::PodView read_pod(const json& pod) {
    reconcile::PodView view;
    view.name = text_at(pod, {"metadata", "name"});
    view.uid = text_at(pod, {"metadata", "uid"});
    view.role = label(pod, resources::kLabelRole) == name_of(resources::Role::broker)
                    ? resources::Role::broker
                    : resources::Role::coordinator;
    view.cluster = label(pod, resources::kLabelCluster);
    view.pool = label(pod, resources::kLabelPool);
    view.node_id = integer_in(label(pod, resources::kLabelNodeId));
    view.created =
        api::parse_time(text_at(pod, {"metadata", "creationTimestamp"})).value_or(WallTime{});
    view.phase = text_at(pod, {"status", "phase"});
    view.ready = text_at(condition_of(pod, "Ready"), {"status"}) == "True";
    const std::string gone_by = text_at(pod, {"metadata", "deletionTimestamp"});
    view.deleting = !gone_by.empty();
    view.gone_by = api::parse_time(gone_by);
    view.ip = text_at(pod, {"status", "podIP"});
    view.host_ip = text_at(pod, {"status", "hostIP"});
    view.ports = ports_of(pod, view.role);
    view.settings_hash = text_at(pod, {"metadata", "annotations", resources::kAnnotationHash});
    view.claim_generation = claim_generation(pod);
    view.is_machine_silent = is_machine_silent(pod);
    read_requests(pod, view);
    read_origin(pod, view);
    read_containers(pod, view);
    read_refusal(pod, view);
    read_pod_machine(pod, view);
    for (const json& container : value_at(pod, {"spec", "containers"})) {
        if (text_at(container, {"name"}) == name_of(resources::Role::broker)) {
            read_certified_hosts(container, view);
        }
    }
    constexpr std::size_t kStatusMessageMax = 400;  // status fields take 512 characters
    view.message.resize(std::min(view.message.size(), kStatusMessageMax));
    return view;
}

reconcile::ClaimView read_claim(const json& claim) {
    const json& resized = condition_of(claim, "FileSystemResizePending");
    reconcile::ClaimView view{
        .pool = label(claim, resources::kLabelPool),
        .node_id = integer_in(label(claim, resources::kLabelNodeId)),
        .size = text_at(claim, {"spec", "resources", "requests", "storage"}),
        .data_since = text_at(claim, {"metadata", "annotations", resources::kAnnotationDataSince}),
        .members = text_at(claim, {"metadata", "annotations", resources::kAnnotationMembers}),
        .resized_at = text_at(resized, {"status"}) == "True"
                          ? api::parse_time(text_at(resized, {"lastTransitionTime"}))
                          : std::nullopt,
        .is_drained =
            text_at(claim, {"metadata", "annotations", resources::kAnnotationDrained}) == "true",
        .volume_id = std::max<std::int64_t>(integer_in(label(claim, resources::kLabelVolume)), 0),
        .storage_class = text_at(claim, {"spec", "storageClassName"}),
        .generation = claim_generation(claim),
        .is_abandoned =
            text_at(claim, {"metadata", "annotations", resources::kAnnotationAbandoned}) == "true"};
    read_claim_volume(claim, view);
    view.uid = text_at(claim, {"metadata", "uid"});
    view.taken_over_at = text_at(claim, {"metadata", "annotations", api::kAnnotationTakenOver});
    view.directory = text_at(claim, {"metadata", "annotations", api::kAnnotationDirectory});
    read_origin(claim, view);
    return view;
}

reconcile::ServiceView read_service(const json& service) {
    reconcile::ServiceView view;
    view.uid = text_at(service, {"metadata", "uid"});
    view.listener = label(service, resources::kLabelListener);
    if (const std::int64_t id = integer_in(label(service, resources::kLabelNodeId)); id >= 0) {
        view.node_id = id;
    }
    for (const json& port : value_at(service, {"spec", "ports"})) {
        view.node_port = kube::number_at(port, {"nodePort"});
    }
    for (const json& ingress : value_at(service, {"status", "loadBalancer", "ingress"})) {
        const std::string name = text_at(ingress, {"hostname"});
        if (view.ingress.empty()) {
            view.ingress = name.empty() ? text_at(ingress, {"ip"}) : name;
        }
    }
    return view;
}

namespace {

void read_storage_troubles(const json& answer, reconcile::BrokerReport& report) {
    report.damaged_segments = kube::number_at(answer, {"damagedSegments"});
    report.logs_set_aside = kube::number_at(answer, {"logsSetAside"});
    report.awaiting_replicas = kube::number_at(answer, {"partitionsAwaitingReplicas"});
    report.knows_cloud_buckets = kube::flag_at(answer, {"knowsCloudBuckets"});
    report.bucket_problem = text_at(answer, {"bucket", "problem"});
    for (const json& warning : value_at(answer, {"bucket", "warnings"})) {
        report.bucket_warnings +=
            (report.bucket_warnings.empty() ? "" : "; ") + text_at(warning, {});
    }
    if (const json& all = value_at(answer, {"tier", "problems"}); all.is_array() && !all.empty()) {
        report.tier_problem =
            fmt::format("{}-{}: {}", text_at(all[0], {"topic"}),
                        kube::number_at(all[0], {"partition"}), text_at(all[0], {"message"}));
    }
    report.has_tiered_nothing = kube::flag_at(answer, {"bucket", "isUnused"});
    report.expiry_hold = text_at(answer, {"expiryHeld"});
}

}  // namespace

reconcile::BrokerReport read_broker_report(const json& answer) {
    reconcile::BrokerReport report;
    report.broker_id = kube::number_at(answer, {"brokerId"}, -1);
    const std::int64_t controller = kube::number_at(answer, {"controllerId"}, -1);
    report.controller_id = controller < 0 ? std::nullopt : std::optional(controller);
    report.cluster_id = kube::text_at(answer, {"clusterId"});
    report.version = kube::text_at(answer, {"version"});
    report.leaders = std::max<std::int64_t>(kube::number_at(answer, {"leaders"}), 0);
    report.offline_partitions =
        std::max<std::int64_t>(kube::number_at(answer, {"offlinePartitions"}), 0);
    report.under_replicated =
        std::max<std::int64_t>(kube::number_at(answer, {"underReplicated"}), 0);
    if (const json& ids = kube::value_at(answer, {"cordoned"}); ids.is_array()) {
        report.cordoned.emplace();
        for (const json& id : ids) {
            report.cordoned->push_back(kube::number_at(id, {}, -1));
        }
    }
    report.knows_admin_tls = kube::flag_at(answer, {"knowsAdminTls"});
    for (const auto& [path, names] : value_at(answer, {"certificateNames"}).items()) {
        if (path.substr(path.rfind('/') + 1) == reconcile::kKeyStoreEntry) {
            report.served_names = to_set<std::string>(
                names, [](const json& name) { return java_address(text_at(name, {})); });
        }
    }
    if (const json& features = kube::value_at(answer, {"features"}); features.is_object()) {
        api::FeaturesStatus& status = report.features.emplace();
        for (const kafka::FeatureInfo& info : kafka::kFeatures) {
            status.levels.set(info.feature, static_cast<std::int16_t>(
                                                kube::number_at(features, {info.name, "level"})));
            if (kube::flag_at(features, {info.name, "lowering"})) {
                report.lowering.insert(info.feature);
            }
        }
        report.knows_tier = features.contains(kafka::info_of(kafka::Feature::tier).name);
        status.is_lowering = !report.lowering.empty();
    }
    const auto paths = [&answer](std::string_view key) {
        return to_set<std::string>(value_at(answer, {key}),
                                   [](const json& path) { return text_at(path, {}); });
    };
    report.full_directories = paths("fullDirectories");
    report.hanging_directories = paths("hangingDirectories");
    read_storage_troubles(answer, report);
    if (const json& hold = value_at(answer, {"retentionHold"}); hold.is_object()) {
        const auto figure = [&hold](std::string_view name) {
            const std::int64_t bytes = kube::number_at(hold, {name}, -1);
            return bytes < 0 ? std::nullopt : std::optional(bytes);
        };
        report.held = {figure("retentionBytes"), figure("compactionBytes")};
    }
    return report;
}

std::optional<reconcile::RestartRisk> read_restart_risk(const json& answer) {
    bool is_complete = true;
    const auto count = [&](std::initializer_list<std::string_view> path) {
        const std::int64_t number = kube::number_at(answer, path, -1);
        is_complete = is_complete && number >= 0;
        return number;
    };
    const auto sample = [&](std::string_view key) {
        reconcile::PartitionSample read{.count = count({key, "count"})};
        for (const json& name : value_at(answer, {key, "partitions"})) {
            read.names.push_back(text_at(name, {}));
        }
        return read;
    };
    reconcile::RestartRisk risk{.registered = count({"registered"}),
                                .replicas = count({"replicas"}),
                                .unavailable = sample("unavailable"),
                                .acks_all_refused = sample("acksAllRefused"),
                                .single_replica = sample("singleReplica"),
                                .no_spare_replica = sample("noSpareReplica"),
                                .catching_up = sample("catchingUp")};
    return is_complete ? std::optional(std::move(risk)) : std::nullopt;
}

}  // namespace millrace::kube_operator::server
