// Shows what the operator reports in the custom resources of one KafkaCluster.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "console/call.h"
#include "lib/http/http_client.h"

namespace millrace::console {

struct OperatorOptions {
    runtime::HttpClientOptions api;  // of Kubernetes
    std::string namespace_name;
    std::string cluster;
};

// Pure. `resources` has the fields cluster, ensemble, nodes and rebalances as the API server sent
// them, or null where it did not.
void show_resources(Call& call, const nlohmann::json& resources);

class OperatorView {
 public:
    OperatorView(runtime::Loop& loop, OperatorOptions options);

    void show_operator(const CallPtr& call);
    void show_rebalance(const CallPtr& call);

 private:
    // Passes null if there is trouble.
    void get(const std::string& resource, const std::string& selector,
             std::function<void(nlohmann::json, const Trouble&)> then);

    OperatorOptions x_options;
    std::unique_ptr<runtime::HttpClient> x_client;
};

}  // namespace millrace::console
