#include "operator/local/apiserver/object_meta.h"

#include <nlohmann/json.hpp>

#include "lib/base/text.h"
#include "operator/api/names.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::local {
namespace {

using Json = nlohmann::json;

constexpr std::size_t kAnnotationBytesMax = 256 * 1024;
constexpr const char* kQualifiedNameRule =
    "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end "
    "with an alphanumeric character";

// Kinds of access control use names like "system:node": only what breaks a path is refused.
bool is_path_segment(std::string_view text) {
    return !text.empty() && text != "." && text != ".." && text.size() <= api::kSubdomainMax &&
           text.find_first_of("/%") == std::string_view::npos;
}

void check_labels(const Json& labels, Causes& causes) {
    if (labels.is_null()) {
        return;
    }
    if (!labels.is_object()) {
        causes.push_back(invalid_value("metadata.labels", labels, "must be a map of strings"));
        return;
    }
    for (const auto& [key, value] : labels.items()) {
        if (!api::is_qualified_name(key)) {
            causes.push_back(invalid_value("metadata.labels", key, kQualifiedNameRule));
        }
        if (!value.is_string() || !api::is_label_value(value.get_ref<const std::string&>())) {
            causes.push_back(invalid_value(
                "metadata.labels", value,
                "a valid label must be an empty string or consist of at most 63 "
                "alphanumeric characters, '-', '_' or '.', and must start and end with an "
                "alphanumeric character"));
        }
    }
}

void check_annotations(const Json& annotations, Causes& causes) {
    if (annotations.is_null()) {
        return;
    }
    if (!annotations.is_object()) {
        causes.push_back(
            invalid_value("metadata.annotations", annotations, "must be a map of strings"));
        return;
    }
    std::size_t bytes = 0;
    for (const auto& [key, value] : annotations.items()) {
        if (!api::is_qualified_name(lower_case(key))) {
            causes.push_back(invalid_value("metadata.annotations", key, kQualifiedNameRule));
        }
        if (!value.is_string()) {
            causes.push_back(
                invalid_value("metadata.annotations." + key, value, "must be a string"));
            continue;
        }
        bytes += key.size() + value.get_ref<const std::string&>().size();
    }
    if (bytes > kAnnotationBytesMax) {
        causes.push_back(too_long("metadata.annotations", kAnnotationBytesMax));
    }
}

}  // namespace

void check_metadata(const ResourceInfo& resource, const nlohmann::json& object, Causes& causes) {
    const std::string name = text_at(object, {"metadata", "name"});
    if (name.empty()) {
        causes.push_back(required_value("metadata.name", "name or generateName is required"));
        return;
    }
    const bool loose = resource.group == "rbac.authorization.k8s.io";
    if (loose ? !is_path_segment(name) : !api::is_subdomain(name)) {
        causes.push_back(invalid_value(
            "metadata.name", name,
            "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric "
            "characters, '-' or '.', and must start and end with an alphanumeric character"));
    }
    check_labels(value_at(object, {"metadata", "labels"}), causes);
    check_annotations(value_at(object, {"metadata", "annotations"}), causes);
    const Json& finalizers = value_at(object, {"metadata", "finalizers"});
    for (std::size_t i = 0; finalizers.is_array() && i < finalizers.size(); ++i) {
        if (!finalizers[i].is_string() ||
            !api::is_qualified_name(finalizers[i].get_ref<const std::string&>())) {
            causes.push_back(invalid_value(
                fmt::format("metadata.finalizers[{}]", i), finalizers[i],
                "name is neither a standard finalizer name nor is it fully qualified"));
        }
    }
    const Json& owners = value_at(object, {"metadata", "ownerReferences"});
    for (std::size_t i = 0; owners.is_array() && i < owners.size(); ++i) {
        for (const char* field : {"apiVersion", "kind", "name", "uid"}) {
            if (text_at(owners[i], {field}).empty()) {
                causes.push_back(
                    required_value(fmt::format("metadata.ownerReferences[{}].{}", i, field)));
            }
        }
    }
}

std::string generated_name(const std::string& base, Random& random) {
    constexpr std::string_view kLetters = "bcdfghjklmnpqrstvwxz2456789";
    constexpr std::size_t kSuffix = 5;
    std::string name = base.substr(0, api::kDnsLabelMax - kSuffix);
    for (std::size_t i = 0; i < kSuffix; ++i) {
        name += kLetters[random.below(kLetters.size())];
    }
    return name;
}

std::string new_uid(Random& random) {
    const std::uint64_t high = (random.next() & ~0xF000ULL) | 0x4000ULL;
    const std::uint64_t low = (random.next() & ~(3ULL << 62)) | (1ULL << 63);
    return fmt::format("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", high >> 32, (high >> 16) & 0xFFFF,
                       high & 0xFFFF, low >> 48, low & 0xFFFFFFFFFFFFULL);
}

void keep_server_metadata(const nlohmann::json* live, nlohmann::json& object) {
    Json& metadata = object["metadata"];
    for (const char* own : {"uid", "creationTimestamp", "deletionTimestamp",
                            "deletionGracePeriodSeconds", "generation", "selfLink"}) {
        metadata.erase(own);
        if (live != nullptr) {
            if (const Json& kept = value_at(*live, {"metadata", own}); !kept.is_null()) {
                metadata[own] = kept;
            }
        }
    }
    if (live != nullptr) {
        metadata["resourceVersion"] = value_at(*live, {"metadata", "resourceVersion"});
    } else {
        metadata.erase("resourceVersion");
    }
    for (const char* optional : {"labels", "annotations", "finalizers", "ownerReferences"}) {
        auto found = metadata.find(optional);
        if (found != metadata.end() &&
            (found->is_null() || (found->is_structured() && found->empty()))) {
            metadata.erase(found);
        }
    }
}

bool has_finalizers(const nlohmann::json& object) {
    const Json& finalizers = value_at(object, {"metadata", "finalizers"});
    const Json& of_spec = value_at(object, {"spec", "finalizers"});
    const bool name_space = text_at(object, {"kind"}) == "Namespace";
    return (finalizers.is_array() && !finalizers.empty()) ||
           (name_space && of_spec.is_array() && !of_spec.empty());
}

bool is_being_deleted(const nlohmann::json& object) {
    return !value_at(object, {"metadata", "deletionTimestamp"}).is_null();
}

}  // namespace millrace::kube_operator::local
