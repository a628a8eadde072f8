// What one look at a cluster has found, for people and as JSON. Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "console/verdict.h"

namespace millrace::cli {

struct Findings {
    std::string cluster;
    std::vector<console::Problem> problems{};
    std::vector<std::string> unknown{};  // the checks that have failed
    std::vector<std::string> notes{};    // the checks that this kind of cluster does not offer

    bool is_healthy() const { return problems.empty() && unknown.empty(); }
    std::string text(const console::ClusterState& state) const;
    nlohmann::json document(const console::ClusterState& state) const;
};

using StateView = void (*)(console::Call&, const console::ClusterState&);
// The console's overview without its problems.
nlohmann::json overview_of(const console::ClusterState& state);

}  // namespace millrace::cli
