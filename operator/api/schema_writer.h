// Writes the OpenAPI v3 schema of a described struct, in the structural form that a CRD asks for.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <span>

#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

// Returns the schema of an object with the fields that `describe` names.
nlohmann::json object_schema(void (*describe)(FieldVisitor&), std::string_view doc,
                             std::span<const Rule> rules);

// Appends the rules to x-kubernetes-validations.
void add_rules(nlohmann::json& schema, std::span<const Rule> rules);

}  // namespace millrace::kube_operator::api
