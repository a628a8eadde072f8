// The variables and the files of a container, as the kubelet makes them from ConfigMaps and Secrets.
#pragma once

#include <map>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

namespace millrace::kube_operator::bitnami {

// The value of a variable or a setting, or the text of a file.
struct Content {
    std::string text{};
    std::string source{};    // the object that has it, such as "Secret a"; empty: the StatefulSet
    std::string unread{};    // why the text is unknown, and what to do; empty: it is known
    bool is_secret = false;  // all or part of it comes from a Secret
};

struct Environment {
    std::map<std::string, Content> variables;
    std::vector<std::string> unread;  // for each entry of envFrom that the input lacks, why
};

// The objects of the input in one namespace.
class Objects {
 public:
    // `all` outlives this view. An empty namespace matches every namespace.
    Objects(const std::vector<nlohmann::json>& all, std::string name_space)
        : x_all(&all), x_namespace(std::move(name_space)) {}

    // The last object of this kind and name, as with kubectl apply. Null JSON if there is none.
    const nlohmann::json& find(std::string_view kind, const std::string& name) const;
    std::vector<const nlohmann::json*> of_kind(std::string_view kind) const;

    // Resolves envFrom, valueFrom and references such as $(NAME).
    Environment environment_of(const nlohmann::json& container) const;
    // A file of a volume that is made of ConfigMaps and Secrets. Nothing if there is no such file,
    // or if the volume is of another type.
    std::optional<Content> file_in(const nlohmann::json& volume, const std::string& path) const;

 private:
    std::optional<Content> entry_of(std::string_view kind, const std::string& name,
                                    const std::string& key) const;
    Content value_from(const nlohmann::json& reference) const;
    std::optional<Content> projected_file(const nlohmann::json& source,
                                          const std::string& path) const;

    const std::vector<nlohmann::json>* x_all;
    std::string x_namespace;
};

// Whether the kubelet fills the volume from ConfigMaps and Secrets.
bool is_projection(const nlohmann::json& volume);

}  // namespace millrace::kube_operator::bitnami
