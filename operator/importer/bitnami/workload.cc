#include "operator/importer/bitnami/workload.h"

#include <fmt/format.h>

#include <charconv>
#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "operator/api/kinds.h"
#include "operator/importer/conversion/sizes.h"
#include "operator/kube/json_text.h"
#include "operator/resources/pod_template.h"

namespace millrace::kube_operator::bitnami {
namespace {

using kube::item_named;
using nlohmann::json;

// The new pods run with the IDs that own the files.
void keep_file_owner(const json& pod, const json& container, json& spec) {
    for (const json* owner : {&pod, &container}) {
        for (const char* field : {"runAsUser", "runAsGroup", "fsGroup"}) {
            if (const json& id = value_at(*owner, {"securityContext", field}); id.is_number()) {
                spec["podTemplate"]["securityContext"][field] = id;
            }
        }
    }
    if (kube::number_at(spec, {"podTemplate", "securityContext", "runAsUser"}, -1) == 0) {
        spec["podTemplate"]["securityContext"]["runAsNonRoot"] = false;
    }
}

}  // namespace

bool is_container_of_chart(std::string_view name) {
    return name == "kafka-init" || name == "volume-permissions" || name == "auto-discovery" ||
           name == "init-certs" || name == "jmx-exporter";
}

std::string value_of(const Settings& settings, const std::string& key,
                     const std::string& otherwise) {
    return value_or(settings, key, otherwise);
}

Workload::Workload(const json& set, const json& container, const std::vector<json>& objects,
                   Remarks& remarks)
    : x_set(&set),
      x_container(&container),
      x_objects(objects, text_at(set, {"metadata", "namespace"})),
      x_environment(x_objects.environment_of(container)),
      x_remarks(&remarks) {}

std::string Workload::name() const {
    return text_at(*x_set, {"metadata", "name"});
}

std::string Workload::name_space() const {
    return text_at(*x_set, {"metadata", "namespace"});
}

std::string Workload::image() const {
    return text_at(*x_container, {"image"});
}

std::int64_t Workload::replicas() const {
    constexpr std::int64_t kMost = 1000;  // our definitions refuse far fewer
    return std::clamp<std::int64_t>(kube::number_at(*x_set, {"spec", "replicas"}, 1), 0, kMost);
}

const json& Workload::pod() const {
    return value_at(*x_set, {"spec", "template", "spec"});
}

const json& Workload::volume_named(std::string_view name) const {
    return item_named(value_at(pod(), {"volumes"}), {"name"}, name);
}

Content Workload::variable(const std::string& name) const {
    return value_or(x_environment.variables, name, {});
}

std::string Workload::init_variable(const std::string& name) const {
    for (const json& container : value_at(pod(), {"initContainers"})) {
        Environment environment = x_objects.environment_of(container);
        if (const Content& value = environment.variables[name];
            !value.text.empty() && value.unread.empty()) {
            return value.text;
        }
    }
    return "";
}

const json& Workload::find(std::string_view kind, const std::string& name) const {
    return x_objects.find(kind, name);
}

std::optional<Content> Workload::file_at(const std::string& path) const {
    const Place place = place_of(path).value_or(Place());
    const json& volume = volume_named(place.volume);
    const bool is_mounted =
        !item_named(value_at(*x_container, {"volumeMounts"}), {"mountPath"}, path).is_null();
    if (is_mounted && !is_projection(volume)) {
        return Content{.unread = fmt::format("it is on the volume {}; put it into a ConfigMap in "
                                             "the input",
                                             place.volume)};
    }
    return x_objects.file_in(volume, place.directory);
}

bool Workload::is_written_file(const std::string& path) const {
    const json& mount = item_named(value_at(*x_container, {"volumeMounts"}), {"mountPath"}, path);
    const json& volume = volume_named(text_at(mount, {"name"}));
    return !mount.is_null() && (volume.is_null() || volume.contains("emptyDir"));
}

std::vector<std::string> Workload::init_containers_with(const std::string& path) const {
    const std::optional<Place> place = place_of(path);
    std::vector<std::string> names;
    for (const json& container : value_at(pod(), {"initContainers"})) {
        for (const json& mount : value_at(container, {"volumeMounts"})) {
            if (place && text_at(mount, {"name"}) == place->volume &&
                place->directory.starts_with(text_at(mount, {"subPath"})) &&
                !kube::flag_at(mount, {"readOnly"}) &&
                !is_projection(volume_named(place->volume))) {
                names.push_back(text_at(container, {"name"}));
                break;
            }
        }
    }
    return names;
}

std::optional<Content> Workload::file_in(std::string_view volume, const std::string& name) const {
    if (const json& named = volume_named(volume); !named.is_null()) {
        return x_objects.file_in(named, name);
    }
    for (const json& other : value_at(pod(), {"volumes"})) {
        if (auto file = x_objects.file_in(other, name); file && file->unread.empty()) {
            return file;
        }
    }
    return std::nullopt;
}

std::optional<std::int64_t> Workload::first_id_in_script(std::string_view before) const {
    const std::string text = script("setup.sh").value_or(Content()).text;
    const std::size_t at = text.find(before);
    std::int32_t id = 0;
    if (at == std::string::npos ||
        std::from_chars(text.data() + at + before.size(), text.data() + text.size(), id).ec !=
            std::errc()) {
        return std::nullopt;
    }
    return id;
}

json Workload::resource(std::string_view kind, const std::string& name) const {
    json made = {{"apiVersion", api::kApiVersion}, {"kind", kind}, {"spec", json::object()}};
    made["metadata"]["name"] = name;
    if (!name_space().empty()) {
        made["metadata"]["namespace"] = name_space();
    }
    return made;
}

std::string Workload::carry_container(const json& container, const char* field, json& spec) const {
    json wanted = value_at(spec, {"podTemplate"});
    wanted[field].push_back(container);
    for (const json& mount : value_at(container, {"volumeMounts"})) {
        const std::string volume = text_at(mount, {"name"});
        if (volume_named(volume).is_null() ||
            !item_named(value_at(*x_container, {"volumeMounts"}), {"name"}, volume).is_null()) {
            return fmt::format("it uses the volume {} of the Apache server", volume);
        }
        if (item_named(wanted["volumes"], {"name"}, volume).is_null()) {
            wanted["volumes"].push_back(volume_named(volume));
        }
    }
    api::PodTemplate screened;
    for (const auto& [key, value] : wanted.items()) {
        screened.spec[key] = kube::to_text(value);
    }
    std::string problem = resources::screen_template(screened, "");
    if (problem.empty()) {
        spec["podTemplate"] = std::move(wanted);
    }
    return problem;
}

void Workload::add_pod_settings(json& spec) const {
    if (const json& resources = value_at(*x_container, {"resources"}); !resources.empty()) {
        spec["resources"] = resources;
    }
    for (const char* field : {"nodeSelector", "tolerations", "priorityClassName"}) {
        if (const json& value = value_at(pod(), {field}); !value.empty()) {
            spec["podTemplate"][field] = value;
        }
    }
    if (const json& affinity = value_at(pod(), {"affinity", "nodeAffinity"}); !affinity.empty()) {
        spec["podTemplate"]["affinity"]["nodeAffinity"] = affinity;
    }
    for (const auto& [list, field] :
         {std::pair("initContainers", "initContainers"), {"containers", "sidecars"}}) {
        for (const json& container : value_at(pod(), {list})) {
            const std::string own = text_at(container, {"name"});
            if (own == text_at(*x_container, {"name"}) || is_container_of_chart(own)) {
                continue;
            }
            const std::string problem = carry_container(container, field, spec);
            note(problem.empty()
                     ? fmt::format("the container {} is in podTemplate.{}; check that it needs no "
                                   "JMX, no token and no object of the release",
                                   own, field)
                     : fmt::format("the container {} is left out: {}", own, problem));
        }
    }
    note(
        "of the pods, only resources, nodeSelector, nodeAffinity, tolerations, priorityClassName "
        "and your own containers are carried over; set anything else in podTemplate");
}

std::optional<Workload::Place> Workload::place_of(const std::string& directory) const {
    const std::vector<std::string> steps = words_of(directory, "/");
    std::optional<Place> place;
    std::size_t longest = 0;
    for (const json& mount : value_at(*x_container, {"volumeMounts"})) {
        const std::vector<std::string> above = words_of(text_at(mount, {"mountPath"}), "/");
        if (above.size() > longest && std::ranges::mismatch(above, steps).in1 == above.end()) {
            longest = above.size();
            std::vector<std::string> inside = words_of(text_at(mount, {"subPath"}), "/");
            inside.insert(inside.end(), steps.begin() + std::ssize(above), steps.end());
            place = {text_at(mount, {"name"}), fmt::format("{}", fmt::join(inside, "/"))};
        }
    }
    return place;
}

const json& Workload::claim_template(const std::string& volume) const {
    return item_named(value_at(*x_set, {"spec", "volumeClaimTemplates"}), {"metadata", "name"},
                      volume);
}

std::string Workload::shared_claim(const std::string& volume) const {
    return text_at(volume_named(volume), {"persistentVolumeClaim", "claimName"});
}

json Workload::claim_settings(const std::string& directory) const {
    const std::string volume = place_of(directory).value_or(Place()).volume;
    const std::string shared = shared_claim(volume);
    const json& claim =
        shared.empty() ? claim_template(volume) : find("PersistentVolumeClaim", shared);
    if (volume.empty() || (shared.empty() && claim.is_null())) {
        return nullptr;
    }
    const json& request = value_at(claim, {"spec", "resources", "requests", "storage"});
    const std::string size =
        conversion::whole_size(request.is_number() ? request.dump() : text_at(request, {}));
    if (size.empty()) {
        note(fmt::format("the size of the claim for {} is unknown, so new claims get 1Gi",
                         directory));
    }
    json settings = {{"size", size.empty() ? "1Gi" : size}};
    if (const std::string name = text_at(claim, {"spec", "storageClassName"}); !name.empty()) {
        settings["storageClass"] = name;
    }
    return settings;
}

void Workload::check_scaling() const {
    if (text_at(*x_set, {"spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"}) ==
        "Delete") {
        refuse(
            "stopping it would delete its claims; set "
            "persistentVolumeClaimRetentionPolicy.whenScaled to Retain first");
    }
    for (const json* scaler : x_objects.of_kind("HorizontalPodAutoscaler")) {
        if (text_at(*scaler, {"spec", "scaleTargetRef", "name"}) == name()) {
            refuse(
                "an autoscaler decides the number of its pods, so the data of some could be left "
                "behind; turn autoscaling off with the present number as replicaCount first");
        }
    }
}

void Workload::add_take_over(const std::vector<std::string>& directories, std::int64_t first_id,
                             std::int64_t nodes, json& spec) const {
    check_scaling();
    std::vector<std::string> volumes;
    for (const std::string& directory : directories) {
        const Place place = place_of(directory).value_or(Place());
        const std::string shared = shared_claim(place.volume);
        if (place.volume.empty() || (shared.empty() && claim_template(place.volume).is_null())) {
            refuse(
                fmt::format("{} is on no claim, so its data ends with the pods; copy the data "
                            "to a new cluster instead",
                            directory));
            return;
        }
        if ((!shared.empty() && nodes > 1) || std::ranges::count(volumes, place.volume) > 0) {
            refuse(
                fmt::format("{} shares its claim with another data directory; move the data to "
                            "a claim of its own first",
                            directory));
            return;
        }
        for (std::int64_t ordinal = 0; ordinal < nodes; ++ordinal) {
            json& claim = spec["takeOver"]["claims"].emplace_back();
            claim["name"] =
                shared.empty() ? fmt::format("{}-{}-{}", place.volume, name(), ordinal) : shared;
            claim["nodeId"] = first_id + ordinal;
            if (!volumes.empty()) {
                claim["volume"] = volumes.size();
            }
            if (!place.directory.empty()) {
                claim["directory"] = place.directory;
            }
        }
        volumes.push_back(place.volume);
    }
    keep_file_owner(pod(), *x_container, spec);
}

void Workload::check_service(const std::string& name) const {
    const json& spec = value_at(find("Service", name), {"spec"});
    if (const std::string type = text_at(spec, {"type"}); !type.empty() && type != "ClusterIP") {
        lose(conversion::LossKind::addresses,
             fmt::format("the Service {} becomes one of type ClusterIP, so it loses the addresses "
                         "of its type {}",
                         name, type));
    }
    if (const std::string headless = text_at(*x_set, {"spec", "serviceName"}); !headless.empty()) {
        note(
            fmt::format("the Service {} keeps its name, but {} and the names of single pods "
                        "below it end",
                        name, headless));
    }
}

void Workload::lose(conversion::LossKind kind, std::string_view what) const {
    std::string text = fmt::format("StatefulSet {}: {}", name(), what);
    if (std::ranges::count(x_remarks->losses, text, &conversion::Loss::text) == 0) {
        x_remarks->losses.push_back({kind, std::move(text)});
    }
}

void Workload::note(std::string_view what) const {
    x_remarks->notes.push_back(fmt::format("StatefulSet {}: {}", name(), what));
}

void Workload::refuse(std::string_view why) const {
    x_remarks->errors.push_back(fmt::format("StatefulSet {}: {}", name(), why));
}

}  // namespace millrace::kube_operator::bitnami
