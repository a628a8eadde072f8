#include "operator/server/definitions.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/check.h"
#include "lib/base/log.h"
#include "operator/api/kinds.h"
#include "operator/kube/json_text.h"
#include "operator/state/resource_reader.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

using kube::JsonPtr;
using nlohmann::json;

constexpr Duration kRetry = 200ms;

kube::ObjectName definition_name(const api::Kind& kind) {
    return {"", fmt::format("{}.{}", kind.plural, api::kGroup)};
}

// The path of the first field that a schema lacks of the wanted one; empty: none. A status with a field that the API does not know is
// refused as a whole.
std::string missing_field(const json& schema, const json& wanted) {
    for (const auto& [name, field] : kube::value_at(wanted, {"properties"}).items()) {
        const json& present = kube::value_at(schema, {"properties", name});
        if (present.is_null()) {
            return name;
        }
        if (const std::string below = missing_field(present, field); !below.empty()) {
            return name + "." + below;
        }
    }
    const json& items = kube::value_at(wanted, {"items"});
    return items.is_null() ? "" : missing_field(kube::value_at(schema, {"items"}), items);
}

// The schema of the version that this operator speaks; null when there is none.
const json& schema_of(const json& definition) {
    const json& version =
        kube::item_named(value_at(definition, {"spec", "versions"}), {"name"}, api::kVersion);
    return value_at(version, {"schema", "openAPIV3Schema"});
}

json own_definition(const api::Kind& kind) {
    Result<json> definition = kube::parse_json(api::crd_json(kind));
    CHECK(definition.has_value(), "definitions are well-formed");
    return std::move(*definition);
}

}  // namespace

Definitions::Definitions(runtime::Loop& loop, kube::Client& client, DefinitionPolicy policy)
    : x_loop(loop), x_client(client), x_policy(policy) {}

Definitions::~Definitions() {
    x_loop.cancel(x_timer);
}

void Definitions::start(std::function<void()> on_established) {
    x_on_established = std::move(on_established);
    next();
}

void Definitions::next() {
    if (x_policy == DefinitionPolicy::assume) {
        x_on_established();
    } else if (x_at == api::all_kinds().size()) {
        log_info("operator", "the API serves all required kinds of {}", api::kGroup);
        x_on_established();
    } else if (x_policy == DefinitionPolicy::apply && !x_applied) {
        apply();
    } else {
        check();
    }
}

void Definitions::apply() {
    // Whoever installed an older version by hand used another manager: the operator's own version wins.
    x_client.apply(type_of("CustomResourceDefinition"),
                   std::make_shared<const json>(own_definition(api::all_kinds()[x_at])),
                   {kube::Subresource::none, true}, [this](const Result<JsonPtr>& stored) {
                       if (!stored) {
                           later(stored.error().message);
                           return;
                       }
                       x_applied = true;
                       next();
                   });
}

void Definitions::check() {
    const api::Kind& kind = api::all_kinds()[x_at];
    x_client.get(
        type_of("CustomResourceDefinition"), definition_name(kind),
        [this, &kind](const Result<JsonPtr>& found) {
            if (!found && kind.is_optional && x_policy == DefinitionPolicy::expect) {
                ++x_at;
                next();
            } else if (!found) {
                later(found.error().message);
            } else if (kube::text_at(condition_of(**found, "Established"), {"status"}) != "True") {
                later("it is not established yet");
            } else if (const std::string missing =
                           missing_field(schema_of(**found), schema_of(own_definition(kind)));
                       !missing.empty()) {
                later(
                    fmt::format("it is older than this operator and lacks {}; install "
                                "the definitions of this release",
                                missing));
            } else {
                ++x_at;
                x_applied = false;
                next();
            }
        });
}

void Definitions::later(const std::string& why) {
    if (why != x_last_reason) {
        log_warning("operator", "waiting for the definition {}: {}",
                    definition_name(api::all_kinds()[x_at]).name, why);
        x_last_reason = why;
    }
    x_timer = x_loop.run_after(kRetry, [this] { next(); });
}

}  // namespace millrace::kube_operator::server
