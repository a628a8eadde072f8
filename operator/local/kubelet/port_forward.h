// Ports of 127.0.0.1 that lead into pods, so that localhost:9092 and localhost:2181 mean here what they mean in every tutorial. Each
// connection goes to the first pod, by name, that declares the port and is ready at that moment.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "lib/runtime/runtime.h"
#include "operator/local/apiserver/store.h"

namespace millrace::kube_operator::local {

struct ForwardedPort {
    std::uint16_t local = 0;  // of 127.0.0.1
    std::uint16_t pod = 0;    // as a container declares it

    // "9092" or "19092:9092", as kubectl port-forward reads it.
    static std::optional<ForwardedPort> parse(std::string_view text);
};

class PortForward {
 public:
    // A further connection replaces the oldest one that has sent nothing, or is closed.
    static constexpr std::size_t kConnectionsMax = 1000;

    // Both outlive it. Destroying it closes the connections.
    PortForward(runtime::Runtime& runtime, const Store& store);
    ~PortForward();
    PortForward(const PortForward&) = delete;
    PortForward& operator=(const PortForward&) = delete;

    // Errors: address_in_use, io_error.
    Status open(ForwardedPort port);

 private:
    struct Connection;
    void accept(std::uint16_t pod_port, std::unique_ptr<runtime::Stream> client);

    runtime::Runtime& x_runtime;
    const Store& x_store;
    std::vector<std::unique_ptr<runtime::Listener>> x_listeners;
    std::map<std::uint64_t, std::shared_ptr<Connection>> x_connections;
    std::uint64_t x_next = 0;
};

}  // namespace millrace::kube_operator::local
