#include "operator/importer/strimzi/result_check.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <set>

#include "lib/base/check.h"
#include "lib/base/unicode.h"
#include "operator/api/kinds.h"
#include "operator/api/names.h"
#include "operator/kube/json_text.h"
#include "operator/local/apiserver/cel_rules.h"
#include "operator/local/apiserver/object_meta.h"
#include "operator/local/apiserver/schema_check.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

struct Definition {
    json schema;
    local::CelRules rules;
};

std::map<std::string, Definition> compile_definitions() {
    std::map<std::string, Definition> definitions;
    for (const api::Kind& kind : api::all_kinds()) {
        Result<json> crd = kube::parse_json(api::crd_json(kind));
        CHECK(crd.has_value());
        json& schema = (*crd)["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
        Result<local::CelRules> rules = local::CelRules::compile(schema);
        CHECK(rules.has_value());
        definitions[std::string(kind.kind)] = {std::move(schema), std::move(*rules)};
    }
    return definitions;
}

local::Causes refusals(const Definition& definition, json resource) {
    local::Causes causes;
    for (std::string& path : local::prune_unknown(definition.schema, resource)) {
        causes.push_back(local::forbidden_field(std::move(path), "unknown field"));
    }
    local::apply_defaults(definition.schema, resource);
    local::validate_value(definition.schema, resource, "", causes);
    if (causes.empty()) {
        definition.rules.evaluate(definition.schema, std::make_shared<const json>(resource),
                                  nullptr, causes);
    }
    local::check_metadata(local::ResourceInfo(), resource, causes);
    if (const std::string name = kube::name_of(resource).name_space;
        !name.empty() && !api::is_dns_label(name)) {
        causes.push_back(local::invalid_value(
            "metadata.namespace", name, "must be at most 63 characters from a-z, 0-9 and '-'"));
    }
    return causes;
}

}  // namespace

void check_resources(Outcome& outcome) {
    static const std::map<std::string, Definition> definitions = compile_definitions();
    std::set<std::string> seen;
    for (const json& resource : outcome.resources) {
        const std::string kind = kube::text_at(resource, {"kind"});
        const kube::ObjectName name = kube::name_of(resource);
        const std::string title = fmt::format("{} {}", kind, name.name);
        if (!seen.insert(name.name_space + "/" + title).second) {
            outcome.errors.push_back(unicode::visible(
                title +
                ": metadata.name: two resources would get this name in one namespace; "
                "rename one, or import them into different namespaces"));
        }
        const auto definition = definitions.find(kind);
        if (definition == definitions.end()) {
            continue;
        }
        for (const local::Cause& cause : refusals(definition->second, resource)) {
            outcome.errors.push_back(unicode::visible(
                fmt::format("{}: {}{}", title, cause.field == "<nil>" ? "" : cause.field + ": ",
                            cause.message)));
        }
    }
}

}  // namespace millrace::kube_operator::strimzi
