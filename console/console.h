// The web console of one cluster: an HTTP server for the page and for the API behind it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "console/access.h"
#include "console/operator_view.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/zk/client.h"
#include "registry/client/client_settings.h"

namespace millrace::console {

struct Options {
    std::string name;  // of the cluster, for the header of the page; may be empty
    std::vector<runtime::Endpoint> bootstrap;
    kafka::ClusterClientOptions kafka;
    std::string command_config;  // the file behind `kafka`, for the commands that changes show
    std::optional<zk::ClientOptions> zookeeper;
    std::optional<OperatorOptions> kubernetes;
    std::optional<registry::ClientSettings> registry;
    AccessRules access;
};

// They differ where one of them speaks TLS. All of them outlive the console.
struct Networks {
    runtime::Network& browsers;
    runtime::Network& kafka;
    runtime::Network& zookeeper;
    runtime::Network& registry;
};

// It sends nothing to the cluster until a page asks. No callback runs after the destructor.
class Console {
 public:
    virtual ~Console() = default;

    // Returns the address with the port that was chosen. Errors: address_in_use, invalid_argument.
    virtual Result<runtime::Endpoint> listen(const runtime::Endpoint& at) = 0;
};

std::unique_ptr<Console> make_console(runtime::Loop& loop, const Networks& networks,
                                      Options options);

}  // namespace millrace::console
