#include "operator/importer/bitnami/import.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "lib/base/text.h"
#include "operator/importer/bitnami/kafka.h"
#include "operator/importer/bitnami/settings.h"
#include "operator/importer/bitnami/zookeeper.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::bitnami {
namespace {

using nlohmann::json;

std::vector<Workload> find_workloads(const std::vector<json>& objects, std::string_view server,
                                     Remarks& remarks) {
    std::vector<Workload> workloads;
    for (const json& object : objects) {
        for (const json& container :
             kube::value_at(object, {"spec", "template", "spec", "containers"})) {
            if (text_at(object, {"kind"}) == "StatefulSet" &&
                text_at(container, {"name"}) == server) {
                workloads.emplace_back(object, container, objects, remarks);
            }
        }
    }
    return workloads;
}

// Whether the first host of a connect string is a Service or a pod of the ZooKeeper.
bool connects_to(const std::string& connect, const Workload& kafka, const Workload& zookeeper) {
    std::vector<std::string> labels =
        words_of(connect.substr(0, connect.find_first_of(":,/")), ".");
    if (labels.size() > 1 && labels[1] == zookeeper.name() + "-headless") {
        labels.erase(labels.begin());
    }
    return !labels.empty() && kafka.name_space() == zookeeper.name_space() &&
           (labels[0] == zookeeper.name() || labels[0] == zookeeper.name() + "-headless") &&
           (labels.size() == 1 || zookeeper.name_space().empty() ||
            labels[1] == zookeeper.name_space());
}

void note_other_objects(const std::vector<json>& objects, Remarks& remarks) {
    const std::set<std::string> read{"StatefulSet", "ConfigMap", "Service", "Secret",
                                     "PersistentVolumeClaim"};
    for (const json& object : objects) {
        if (const std::string kind = text_at(object, {"kind"}); !read.contains(kind)) {
            remarks.notes.push_back(
                fmt::format("{} {}: left out", kind, text_at(object, {"metadata", "name"})));
        }
    }
}

}  // namespace

std::vector<json> import_release(const std::vector<json>& objects, bool takes_over,
                                 Remarks& remarks) {
    const std::vector<Workload> zookeepers = find_workloads(objects, "zookeeper", remarks);
    std::set<const Workload*> used;
    std::vector<json> clusters;
    std::vector<Workload> kafkas = find_workloads(objects, "kafka", remarks);
    // The chart may render the StatefulSet of its KRaft controllers without any pod.
    std::erase_if(kafkas, [](const Workload& kafka) {
        return kafka.replicas() == 0 && kafka.name().ends_with("-controller");
    });
    for (const Workload& kafka : kafkas) {
        const Settings settings = kafka_settings(kafka);
        const std::string connect = value_of(settings, "zookeeper.connect");
        std::string ensemble;
        for (const Workload& zookeeper : zookeepers) {
            if (connects_to(connect, kafka, zookeeper)) {
                ensemble = zookeeper.name();
                used.insert(&zookeeper);
            }
        }
        std::ranges::move(import_kafka(kafka, settings,
                                       {.ensemble = ensemble,
                                        .takes_over = takes_over,
                                        .has_neighbors = kafkas.size() > 1}),
                          std::back_inserter(clusters));
    }
    std::vector<json> made;
    made.reserve(zookeepers.size() + clusters.size());
    for (const Workload& zookeeper : zookeepers) {
        made.push_back(import_zookeeper(
            zookeeper, {.takes_over = takes_over, .serves_kafka = used.contains(&zookeeper)}));
    }
    std::ranges::move(clusters, std::back_inserter(made));
    note_other_objects(objects, remarks);
    if (!takes_over) {
        for (conversion::Loss& loss : std::exchange(remarks.losses, {})) {
            remarks.notes.push_back(std::move(loss.text));
        }
    }
    if (made.empty()) {
        remarks.errors.emplace_back(
            "the input has no StatefulSet of Bitnami's kafka or zookeeper chart; import what "
            "`helm get manifest` prints");
    }
    return made;
}

}  // namespace millrace::kube_operator::bitnami
