// What one pass is about: a resource by kind and name, and its text form as the work queue keeps it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "operator/kube/client.h"

namespace millrace::kube_operator::server {

// A pass over rebalances or load, or for the drift of topics, is about all those of one cluster, and has the name of that.
enum class Subject { ensemble, cluster, topic, user, link, schema, rebalance, load, drift };
std::string_view name_of(Subject subject);

struct WorkKey {
    Subject subject{};
    kube::ObjectName name;

    auto operator<=>(const WorkKey&) const = default;
    // "cluster/namespace/name".
    std::string to_string() const;
    static std::optional<WorkKey> parse(std::string_view text);
};

}  // namespace millrace::kube_operator::server
