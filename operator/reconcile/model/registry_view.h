// What exists of a cluster's schema registry, besides its pods.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace millrace::kube_operator::reconcile {

struct RegistryView {
    struct Object {
        std::string kind;
        std::string name;
        std::string uid;
    };

    std::vector<Object> objects;
    std::map<std::string, std::string> access;  // resources::kAnnotationAccess, by pod
    std::string secret_version;                 // empty: the Secret does not exist
    std::string template_problem;               // why spec.registry.podTemplate is refused
    std::string certificate_problem{};          // why spec.registry.certificate cannot be read
};

}  // namespace millrace::kube_operator::reconcile
