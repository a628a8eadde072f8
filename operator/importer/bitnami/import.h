// Converts the objects of Bitnami's kafka and zookeeper charts into our resources.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "operator/importer/conversion/losses.h"

namespace millrace::kube_operator::bitnami {

// Each line has the form "Kind name: what".
struct Remarks {
    std::vector<std::string> notes;        // what was changed or left out
    std::vector<std::string> errors;       // why the result must not be used
    std::vector<conversion::Loss> losses;  // of a take-over; otherwise they are among the notes
};

// objects: what `helm get manifest` prints, or the live StatefulSets, ConfigMaps, Secrets
// and Services.
// takes_over: the resources use the claims of the StatefulSets; otherwise they start empty.
std::vector<nlohmann::json> import_release(const std::vector<nlohmann::json>& objects,
                                           bool takes_over, Remarks& remarks);

}  // namespace millrace::kube_operator::bitnami
