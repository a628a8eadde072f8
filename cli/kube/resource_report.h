// What `kubectl millrace` makes of the custom resources of a namespace. Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "lib/base/result.h"

namespace millrace::cli {

using Resources = std::vector<const nlohmann::json*>;

// The value at a JSON pointer; null when there is none.
const nlohmann::json& field_at(const nlohmann::json& object, const char* pointer);
// The text, number or boolean at a JSON pointer; empty when there is none.
std::string field_text(const nlohmann::json& object, const char* pointer);
// "kafkacluster/demo".
std::string title_of(const nlohmann::json& resource);

// The items of a list that a word names: NAME, or KIND/NAME with any spelling of the kind that kubectl takes. An empty word names all.
// Errors: not_found.
Result<Resources> find_resources(const nlohmann::json& list, std::string_view word);

// These resources and all that they depend on: the ensemble, pools, nodes and rebalances of a cluster; the cluster of a topic or a user.
Resources with_dependencies(const nlohmann::json& list, const Resources& chosen);

// Each ensemble and cluster among them, with its addresses, nodes, rolls and rebalances, and how many of its topics and users are ready.
std::string status_text(const nlohmann::json& list, const Resources& chosen);

// What is wrong or waits, causes before their effects, with the latest warnings among events. Empty: nothing.
std::string trouble_text(const Resources& resources, const nlohmann::json& events);

}  // namespace millrace::cli
