// Converts names, namespaces, labels and annotations.
#pragma once

#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

std::string name_of(const Source& resource);
std::string namespace_of(const Source& resource);
// The value of the label strimzi.io/cluster.
std::string cluster_of(const Source& resource);
Source annotation_of(const Source& resource, const std::string& key);
// Whether the spec of a live resource has changed since Strimzi last applied it.
bool has_newer_spec(const nlohmann::json& resource);

// A resource of ours with an empty spec, and the name, labels and annotations of the source.
// namespace_name may be empty.
nlohmann::json resource_like(const Source& source, std::string_view kind,
                             const std::string& namespace_name);

// Adds the entries of a map of labels or annotations to the map at the path. Entries that Strimzi
// reads, and those by which a deployment tool recognizes its objects, are left out.
void import_entries(const Source& entries, nlohmann::json& object, Source::Path path);

// Adds `labels` and `annotations` of a template's metadata to the object at the path.
void import_metadata(const Source& metadata, nlohmann::json& object, Source::Path path);

}  // namespace millrace::kube_operator::strimzi
